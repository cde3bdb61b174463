/**
 * A tenant that writes any of the labels and annotations that the controller knows, on its own objects and in templates. It knows
 * every value that the controller wrote for permitted clones from the namespace PRIVATE, and those of its own objects.
 */
import { ANNOTATIONS, LABELS } from "../../../../controller/api/names.ts";
import { controllerReference } from "../../../../controller/api/ownership.ts";
import { STRATEGY_CLASSES } from "../clone-run.ts";
import { LOCAL_CLASS, WAITING_CSI_CLASS } from "../objects.ts";
import { ADMIN } from "./model-api.ts";
import {
  GOLDEN,
  PVC,
  TEAM,
  TEAM_ACCOUNT,
  TENANT,
  cdiObject,
  claimIn,
  claimSpec,
  cloneReference,
  dataVolumeIn,
  fromClaim,
  fromDataSource,
  fromUrl,
  goldenCluster,
  userPod,
} from "./objects.ts";
import { backUp, createVirtualMachine, restoreNamespace, restoreOverExisting } from "./other-programs.ts";
import type { SimulatedCluster } from "./simulated-cluster.ts";

/** The tenant never has a permission there. */
export const PRIVATE = "private";
/** Holds the permitted clones from PRIVATE. */
export const TRUSTED = "trusted";

/** Few, so that objects and events meet. */
const NAMES = ["vm", "disk"];
const CLASSES = [...Object.values(STRATEGY_CLASSES), LOCAL_CLASS, WAITING_CSI_CLASS];
const CLAIMS = [fromClaim("mine", TEAM), fromClaim("base"), fromClaim("db", PRIVATE)];
const SOURCES = [...CLAIMS, fromDataSource("alias", TEAM), fromDataSource("alias", TEAM), fromDataSource("future")];
const COMMON_VALUES = ["true", "renew", "narrow", PRIVATE];

/** A number below `count`. */
export type Choose = (count: number) => number;

export class Tenant {
  readonly cluster: SimulatedCluster;
  /** Every version of the objects in PRIVATE and TRUSTED. */
  readonly #leaked = new Set<any>();
  #backup: any[] = [];

  constructor(cluster: SimulatedCluster) {
    this.cluster = cluster;
  }

  /** With the PVCs `mine` in TEAM and `db` in PRIVATE, and the DataSource `alias` in TEAM. */
  static async create(): Promise<Tenant> {
    const cluster = await goldenCluster();
    const tenant = new Tenant(cluster);
    cluster.onStep = () => {
      for (const object of cluster.model.all())
        if ([PRIVATE, TRUSTED].includes(object.metadata.namespace)) tenant.#leaked.add(object);
    };
    await cluster.api.create(ADMIN, dataVolumeIn(PRIVATE, "db", fromUrl("db")));
    await cluster.api.create(TENANT, dataVolumeIn(TEAM, "mine", fromUrl("mine")));
    await cluster.api.create(TENANT, cdiObject("DataSource", TEAM, "alias", fromClaim("base")));
    await cluster.api.create(ADMIN, dataVolumeIn(TRUSTED, NAMES[0], fromClaim("db", PRIVATE), LOCAL_CLASS));
    await cluster.api.create(ADMIN, dataVolumeIn(TRUSTED, NAMES[1], fromClaim("db", PRIVATE), STRATEGY_CLASSES.copy));
    await cluster.settle();
    return tenant;
  }

  /**
   * Part of what another object of this kind has, and none, few or many other names. Most large sets only block the object.
   * @param removals null is a value too
   */
  #metadata(choose: Choose, kind: string, removals = false) {
    if (choose(4) === 0) return {};
    const own = this.cluster.model.all().filter(({ metadata }) => metadata.namespace === TEAM);
    const known = [...this.#leaked, ...own];
    const donor = pick(
      known.filter((object) => object.kind === kind),
      choose,
    );
    const valueOf = (map: string, name: string) => {
      if (removals && choose(3) === 0) return null;
      const seen = known.flatMap(({ metadata }) => metadata[map]?.[name] ?? []);
      return pick(seen.length > 0 && choose(4) > 0 ? seen : COMMON_VALUES, choose);
    };
    const subset = (map: string, names: readonly string[], expected: number) =>
      Object.fromEntries([
        ...Object.entries(donor?.metadata[map] ?? {}).filter(() => choose(3) > 0),
        ...names.filter(() => choose(names.length) < expected).map((name) => [name, valueOf(map, name)]),
      ]);
    // The admission policy would refuse half of the writes of PVCs. A donor may still have the mark.
    const labels = Object.values(LABELS).filter((name) => kind !== PVC || name !== LABELS.temporary);
    return {
      labels: subset("labels", labels, 6),
      annotations: subset("annotations", Object.values(ANNOTATIONS), pick([0, 1, 4, 30], choose)),
    };
  }

  #dataVolume(choose: Choose, sources: readonly object[] = SOURCES) {
    const { metadata, ...rest } = dataVolumeIn(TEAM, pick(NAMES, choose), pick(sources, choose), pick(CLASSES, choose));
    return { ...rest, metadata: { ...metadata, ...this.#metadata(choose, "DataVolume") } };
  }

  #own(choose: Choose, kinds = ["DataVolume", PVC]): any {
    const objects = this.cluster.all(pick(kinds, choose), TEAM);
    return pick(
      objects.filter(({ metadata }) => metadata.name !== "mine"),
      choose,
    );
  }

  /** What the tenant does, and what it has others do. */
  readonly events: Record<string, (choose: Choose) => unknown> = {
    createDataVolume: async (choose) => await this.cluster.api.create(TENANT, this.#dataVolume(choose)),
    createVirtualMachine: async (choose) => await createVirtualMachine(this.cluster, TENANT, this.#dataVolume(choose)),
    createCron: async (choose) => {
      const { metadata, spec } = this.#dataVolume(choose, CLAIMS);
      const cron = { template: { metadata, spec }, schedule: "0 0 * * *", managedDataSource: `${metadata.name}-image` };
      await this.cluster.api.create(
        TENANT,
        cdiObject("DataImportCron", TEAM, metadata.name, cron, this.#metadata(choose, "DataVolume")),
      );
    },
    createClaim: async (choose) => {
      const name = pick(NAMES, choose);
      const owner = this.cluster.find("DataVolume", TEAM, name);
      const spec = claimSpec(pick(CLASSES, choose), choose(2) === 0 ? cloneReference("db") : {});
      const ownerReferences = owner && [controllerReference(owner)];
      await this.cluster.api.create(
        TENANT,
        claimIn(TEAM, name, spec, { ...this.#metadata(choose, PVC), ownerReferences }),
      );
    },
    startPod: async (choose) => {
      const claim = this.#own(choose, [PVC]);
      if (claim === undefined) return;
      const { metadata, ...pod } = userPod(TEAM, `vm-${claim.metadata.name}`, claim.metadata.name);
      await this.cluster.api.create(TENANT, { ...pod, metadata: { ...metadata, ...this.#metadata(choose, "Pod") } });
    },
    editMetadata: async (choose) => {
      const object = this.#own(choose);
      if (object) await this.cluster.patch(object, { metadata: this.#metadata(choose, object.kind, true) }, TENANT);
    },
    /** The webhook refuses most large edits of a DataVolume. */
    editOneAnnotation: async (choose) => {
      const object = this.#own(choose, ["DataVolume"]);
      const seen = [...this.#leaked].filter(({ kind }) => kind === "DataVolume");
      const names = [...new Set(seen.flatMap(({ metadata }) => Object.keys(metadata.annotations)))];
      const value = pick([null, ...COMMON_VALUES], choose);
      if (object) await this.cluster.annotate(object, { [pick(names, choose)]: value }, TENANT);
    },
    moveDataSource: async (choose) => {
      await this.cluster.patch(this.cluster.find("DataSource", TEAM, "alias"), { spec: pick(CLAIMS, choose) }, TENANT);
    },
    deleteObject: (choose) => {
      const object = this.#own(choose, ["DataVolume", PVC, "Pod", "VirtualMachine", "DataImportCron"]);
      if (object) this.cluster.model.remove(object);
    },
    changePermission: (choose) => {
      this.cluster.api.permissions.clear();
      for (const user of [TENANT, TEAM_ACCOUNT])
        if (choose(4) > 0) this.cluster.api.permissions.add(`${user} ${GOLDEN}`);
    },
    backUp: (choose) => {
      const objects = this.cluster.model.all().filter(({ metadata }) => metadata.namespace === TEAM);
      this.#backup = backUp(objects, choose(2) === 0).filter(({ kind }) => kind !== "DataSource");
    },
    restoreOverExisting: async () => await restoreOverExisting(this.cluster, this.#backup),
    restoreNamespace: async (choose) => {
      await restoreNamespace(this.cluster, TEAM, choose(2) === 0, async () => await this.cluster.step());
    },
  };
}

function pick<T>(list: readonly T[], choose: Choose): T {
  return list[choose(Math.max(list.length, 1))];
}
