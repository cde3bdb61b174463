/**
 * Whether decant's image can be the importer of a running CDI, and whether it already is.
 */
import type { Cdi, DataVolume } from "../api/cdi.ts";
import { CACHED_KINDS, DEPLOYMENT, type Kind } from "../api/kinds.ts";
import type { Deployment, KubeObject } from "../api/kube.ts";
import { GROUP } from "../api/names.ts";
import { missingExport } from "../plan/data-volume/target/unsupported.ts";
import { listAll, namesOf, type Check, type Client } from "./check.ts";

const OPENSTACK_POPULATORS: Kind = {
  apiVersion: `forklift.${GROUP}/v1beta1`,
  kind: "OpenstackVolumePopulator",
  plural: "openstackvolumepopulators",
  namespaced: true,
};

/**
 * The kind of Forklift's migration plans. They reveal upcoming multi-stage imports, since Forklift creates the
 * DataVolumes of a warm migration only when its plan starts.
 */
const FORKLIFT_PLANS: Kind = {
  apiVersion: "forklift.konveyor.io/v1beta1",
  kind: "Plan",
  plural: "plans",
  namespaced: true,
};

interface ForkliftPlan extends KubeObject {
  readonly spec?: { readonly warm?: boolean; readonly type?: string; readonly archived?: boolean };
}

/**
 * The oldest supported CDI is 1.60. Earlier versions mistake some of a worker's termination messages, such as a request
 * for scratch space, for success.
 */
const OLDEST_MINOR_VERSION = 60;

/** A later CDI may give its importer another environment, as 1.67 did. */
const NEWEST_MINOR_VERSION = 67;

/** CDI 1.63 changed how it subtracts the filesystem overhead. The worker always uses the new formula. */
const SAME_SIZES_MINOR_VERSION = 63;

const LARGER_DISKS: Check = {
  name: "disks on filesystem volumes",
  found: `0.3 % larger than those of a CDI before 1.${SAME_SIZES_MINOR_VERSION}, which cannot clone them to a block volume of the requested size`,
};

/** A plan does not say whether it will use VDDK. */
const CHECK_PLANS = "Check that those from vSphere use the copy appliance, as in docs/tasks/warm-migration.md";
const KEEP_IMPORTER = "Keep CDI's own importer while you need these";
/** A swap back would hand the remaining stages of every migration to CDI's importer. */
const SWAP_BACK =
  "Give CDI its own importer back, as in docs/try-in-cdi.md, but first let decant finish the warm migrations that it can copy";
const USE_NBD =
  "If CDI has no VDDK, create the listed DataVolumes again with an NBD server instead, as in docs/tasks/warm-migration.md";
/** An older CDI does not pass a DataVolume's NBD address to the importer. */
const NBD_MINOR_VERSION = 67;

const IMAGE_NAME = /^[\w.:/@-]{1,400}/;

/** The Deployment of CDI's controller, unless it is stopped. */
export async function findCdiController(client: Client): Promise<Deployment | undefined> {
  const found = await listAll<Deployment>(client, DEPLOYMENT, { fieldSelector: "metadata.name=cdi-deployment" });
  return found.find(({ spec }) => spec?.replicas !== 0);
}

/** Recognises decant by the image's name alone, so a mirrored image must keep `decant` in its last path segment. */
export function usesDecant(controller: Deployment, variable = "IMPORTER_IMAGE"): boolean {
  return /decant[^/]*$/.test(imageIn(controller, variable));
}

function imageIn({ spec }: Deployment, variable: string): string {
  const env = spec?.template?.spec?.containers?.flatMap((container) => container.env ?? []);
  return IMAGE_NAME.exec(env?.find(({ name }) => name === variable)?.value ?? "")?.[0] ?? "unknown";
}

export async function checkImporter(client: Client, controller: Deployment): Promise<readonly Check[]> {
  const isSwapped = usesDecant(controller);
  const unfinished = (await listAll<DataVolume>(client, CACHED_KINDS.DataVolume)).filter(
    ({ status }) => status?.phase !== "Succeeded",
  );
  const [cdi] = await listAll<Cdi>(client, CACHED_KINDS.CDI);
  const [version = "unknown"] = /^[\w.+-]{1,63}/.exec(cdi?.status?.observedVersion ?? "") ?? [];
  const plans = (await listAll<ForkliftPlan>(client, FORKLIFT_PLANS)).filter(
    ({ spec }) => (spec?.warm === true || spec?.type === "warm") && spec.archived !== true,
  );
  const passesNbd = (minorOf(version) ?? Infinity) >= NBD_MINOR_VERSION;
  const vddkOnly = unfinished.filter((one) => (passesNbd ? needsVddk(one) : missingExport(one.spec, {}) !== undefined));
  const unsupported = (name: string, objects: readonly KubeObject[], afterSwap: string): Check =>
    objects.length === 0
      ? { name, found: "not supported; none in use" }
      : { name, found: `not supported; used by ${namesOf(objects)}`, remedy: isSwapped ? afterSwap : KEEP_IMPORTER };
  const checks = [
    ...checkVersion(version),
    unsupported("OpenStack populators", await listAll(client, OPENSTACK_POPULATORS), SWAP_BACK),
    unsupported("warm imports that need VDDK", vddkOnly, passesNbd ? `${SWAP_BACK}. ${USE_NBD}` : SWAP_BACK),
    ...(plans.length === 0 ? [] : [{ name: "warm plans", found: namesOf(plans), remedy: CHECK_PLANS }]),
    ...(usesDecant(controller, "OVIRT_POPULATOR_IMAGE")
      ? [
          {
            name: "oVirt populators",
            found: "use decant's image",
            remedy: "Set OVIRT_POPULATOR_IMAGE to CDI's importer image",
          },
        ]
      : []),
  ];
  const isSafe = checks.every((check) => check.remedy === undefined);
  const isTried = (minorOf(version) ?? Infinity) <= NEWEST_MINOR_VERSION;
  const verdict = isTried ? "safe" : `not tried with this CDI, only up to 1.${NEWEST_MINOR_VERSION}`;
  return [
    {
      name: "importer image",
      found: `${imageIn(controller, "IMPORTER_IMAGE")} (${isSwapped ? "decant" : "not decant"})`,
    },
    ...checks,
    { name: "decant as the importer", found: isSafe ? `${verdict}; see docs/try-in-cdi.md` : "not safe" },
  ];
}

export function needsVddk({ metadata, spec }: DataVolume): boolean {
  return missingExport(spec, metadata.annotations ?? {}) !== undefined;
}

function minorOf(version: string): number | undefined {
  const minor = /^v?1\.(\d+)\./.exec(version)?.[1];
  return minor === undefined ? undefined : Number(minor);
}

function checkVersion(found: string): readonly Check[] {
  const needed = `1.${OLDEST_MINOR_VERSION} or later`;
  const minor = minorOf(found);
  // A vendor's build has its own version numbers, which cannot be compared with upstream's.
  if (minor === undefined)
    return [{ name: "CDI version", found: `${found}; check that it is based on ${needed}` }, LARGER_DISKS];
  const remedy = `Upgrade CDI to ${needed}. This version can report an empty volume as imported`;
  const version = { name: "CDI version", found, remedy: minor < OLDEST_MINOR_VERSION ? remedy : undefined };
  return minor < SAME_SIZES_MINOR_VERSION ? [version, LARGER_DISKS] : [version];
}
