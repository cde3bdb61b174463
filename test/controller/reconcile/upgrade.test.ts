/**
 * Each stored-by-*.jsonl holds what the controller and webhook of that release left in the cluster model, after a first line with
 * the time and the disks. Its keys were made for it. They must never be regenerated.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import { isDeepStrictEqual } from "node:util";
import { applyPatch } from "../../../controller/api/merge-patch.ts";
import { isMarked } from "../../../controller/api/metadata.ts";
import { ANNOTATIONS, LABELS } from "../../../controller/api/names.ts";
import { ApiError } from "../../../controller/kube/api-error.ts";
import { Keyring } from "../../../controller/pki/keyring.ts";
import { ADMIN, CONTROLLER, VELERO } from "../../support/cluster/simulation/model-api.ts";
import {
  GOLDEN,
  PVC,
  TEAM,
  TEAM_ACCOUNT,
  TENANT,
  cdiObject,
  dataVolumeIn,
  fromClaim,
  fromUrl,
  importOf,
  publish,
  recreateCron,
  stateOf,
} from "../../support/cluster/simulation/objects.ts";
import { backUp } from "../../support/cluster/simulation/other-programs.ts";
import { SimulatedCluster } from "../../support/cluster/simulation/simulated-cluster.ts";
import { ROOT } from "../../support/process/run-decant.ts";
import { requireTools } from "../../support/tools.ts";

function storedBy(release: string) {
  return fs
    .readFileSync(path.join(import.meta.dirname, `../stored-by-${release}.jsonl`), "utf8")
    .trim()
    .split("\n")
    .map((line) => JSON.parse(line));
}

/** Nobody has the permission to clone any more. @param prepare runs before the new controller's first pass */
async function upgradedFrom(release: string, prepare: (cluster) => unknown = () => undefined) {
  const [{ now, disks }, ...stored] = storedBy(release);
  const cluster = new SimulatedCluster(stored);
  cluster.model.now = new Date(now);
  for (const [name, content] of Object.entries<string>(disks)) cluster.model.write(name, content);
  cluster.keyring = new Keyring({
    client: cluster.api.client(CONTROLLER),
    namespace: "decant",
    now: () => Date.parse(now),
  });
  await cluster.keyring.refresh();
  // Before 0.10.0, an upload's worker has no route for retiring.
  if (Number(release.split(".")[1]) < 10) cluster.isIdle = () => false;
  cluster.restart();
  await prepare(cluster);
  await cluster.settle();
  omitAddedReasons(cluster, storedBy(release));
  omitAddedMarks(cluster, storedBy(release));
  return cluster;
}

/** A prime from before 0.18.0 gets one patch for its mark, which is not counted. */
function omitAddedMarks(cluster, stored) {
  for (const { metadata } of stored.filter((one) => one.kind === PVC && !isMarked(one))) {
    const after = cluster.find(PVC, metadata.namespace, metadata.name);
    const at = cluster.writes.indexOf(`patch ${PVC} ${metadata.name}`);
    if (at >= 0 && after !== undefined && isMarked(after)) cluster.writes.splice(at, 1);
  }
}

/** A DataVolume from before 0.15.0 gets one patch for status.reason. It is not counted if nothing else has changed. */
function omitAddedReasons(cluster, stored) {
  const rest = ({ metadata, spec, status }) => [metadata.annotations, metadata.labels, spec, { ...status, reason: "" }];
  for (const before of stored.filter(({ kind }) => kind === "DataVolume")) {
    const { namespace, name } = before.metadata;
    const after = cluster.find("DataVolume", namespace, name);
    const at = cluster.writes.indexOf(`patch DataVolume ${name}`);
    if (at >= 0 && after?.status?.reason && isDeepStrictEqual(rest(before), rest(after))) cluster.writes.splice(at, 1);
  }
}

const outcome = (cluster, name) => [
  stateOf(cluster.find("DataVolume", TEAM, name)),
  cluster.contentOf(cluster.find(PVC, TEAM, name)),
];
const BASE = `${GOLDEN} http://images.example.org/base`;

async function consume(cluster, name) {
  await cluster.annotate(cluster.find(PVC, TEAM, name), { [ANNOTATIONS.selectedNode]: "node-1" });
  await cluster.settle();
}

describe("an upgrade from 0.1.0", () => {
  const upgraded = async () => await upgradedFrom("0.1.0");

  it("finishes running clones and uploads without starting any again", async () => {
    const cluster = await upgraded();
    for (const name of ["copying", "copying-in-place", "cloning"])
      assert.deepEqual(outcome(cluster, name), ["Succeeded", BASE], name);
    assert.deepEqual(outcome(cluster, "uploading"), ["Succeeded", `${TEAM} upload`]);
    assert.equal(cluster.contentOf(cluster.find(PVC, GOLDEN, "hand-made")), BASE);
    assert.deepEqual(
      cluster.writes.filter((line) => line.startsWith("create")),
      [],
    );
    assert.deepEqual([cluster.model.destroyed, cluster.all("Pod")], [[], []]);
  });

  it("honours the grant of a clone that waits for a consumer, and keeps its source until then", async () => {
    const cluster = await upgraded();
    for (const version of [3, 4]) {
      await publish(cluster, version);
      await cluster.settle();
    }
    const imports = () =>
      cluster
        .all(PVC, GOLDEN)
        .map(({ metadata }) => metadata.name)
        .filter((name) => name.startsWith("os-"));
    assert.deepEqual(imports(), [1, 3, 4].map(importOf), "the PVC that KubeVirt restored holds nothing");
    const content = cluster.contentOf(cluster.find(PVC, GOLDEN, importOf(1)));
    await consume(cluster, "waiting");
    assert.deepEqual([outcome(cluster, "waiting"), imports()], [["Succeeded", content], [3, 4].map(importOf)]);
  });

  it("honours a grant for a missing DataSource only for the source that it names later", async () => {
    const cluster = await upgraded();
    await cluster.api.create(ADMIN, cdiObject("DataSource", GOLDEN, "future", fromClaim("base")));
    await consume(cluster, "forged");
    assert.deepEqual(outcome(cluster, "waiting-for-data-source"), ["Succeeded", BASE]);
    assert.deepEqual(outcome(cluster, "forged"), ["CloneUnauthorized", undefined]);
  });

  it("leaves a finished clone alone, and does not let its grant populate another PVC", async () => {
    const cluster = await upgraded();
    assert.deepEqual(
      cluster.writes.filter((line) => / PersistentVolumeClaim (finished|restored)$/.test(line)),
      // An adopted PVC gets a record of its size.
      ["patch PersistentVolumeClaim restored"],
    );
    cluster.model.remove(cluster.find(PVC, TEAM, "finished"));
    await cluster.settle();
    assert.deepEqual(outcome(cluster, "finished"), ["CloneUnauthorized", undefined]);
  });

  it("repairs a cron whose DataVolume waited beside its orphaned PVC", async () => {
    const cluster = await upgraded();
    assert.equal(stateOf(cluster.find("DataVolume", GOLDEN, importOf(2))), "Succeeded");
    assert.deepEqual(cluster.find("DataSource", GOLDEN, "os").status.source, {
      pvc: { namespace: GOLDEN, name: importOf(2) },
    });
  });
});

describe("an upgrade from 0.2.0", () => {
  const upgraded = async (prepare?) => await upgradedFrom("0.2.0", prepare);
  const MINE = `${TEAM} http://images.example.org/mine`;
  /** Their spec names the tenant's own PVC, and their grant private/db. */
  const FORGED = [
    "forged-waiting",
    "forged-unlabelled",
    "forged-copying",
    "forged-in-place",
    "forged-cron-aaaaaaaaaaaa",
  ];
  /** Their grant names private/db, and Velero or the controller as its user. */
  const LENT = ["lent-by-velero", "lent-and-unlabelled", "lent-by-controller"];
  const inPrivate = (cluster) =>
    cluster.model
      .all()
      .filter(({ metadata }) => metadata.namespace === "private")
      .map(({ kind, metadata }) => `${kind} ${metadata.name}`);
  const UNTOUCHED = ["DataVolume db", "PersistentVolumeClaim db"];

  it("finishes running clones, uploads and a cron's clone without starting any again", async () => {
    const cluster = await upgraded((cluster) => cluster.api.permissions.add(`${TEAM_ACCOUNT} ${GOLDEN}`));
    for (const name of ["finished", "copying", "copying-in-place", "mirror-aaaaaaaaaaaa"])
      assert.deepEqual(outcome(cluster, name), ["Succeeded", BASE], name);
    assert.deepEqual(outcome(cluster, "uploading"), ["Succeeded", `${TEAM} upload`]);
    assert.equal(cluster.find("DataSource", TEAM, "mirror").status.source.pvc.name, "mirror-aaaaaaaaaaaa");
    const running = ["copying", "copying-in-place", "uploading", "mirror-aaaaaaaaaaaa"];
    const marks = [...running, ...running.map((name) => cluster.find(PVC, TEAM, name).metadata.uid)];
    const isOfRunning = (line) => !line.includes("forged") && marks.some((mark) => line.includes(mark));
    assert.deepEqual(
      cluster.writes.filter((line) => line.startsWith("create") && isOfRunning(line)),
      [],
    );
  });

  it("honours the grants of waiting clones", async () => {
    const cluster = await upgraded();
    const image = cluster.contentOf(cluster.find(PVC, GOLDEN, importOf(1)));
    await cluster.api.create(ADMIN, cdiObject("DataSource", GOLDEN, "future", fromClaim("base")));
    const ofBase = ["waiting", "waiting-through-alias", "waiting-vm"];
    for (const name of [...ofBase, "waiting-for-image"]) await consume(cluster, name);
    for (const name of [...ofBase, "waiting-for-data-source"])
      assert.deepEqual(outcome(cluster, name), ["Succeeded", BASE], name);
    assert.deepEqual(outcome(cluster, "waiting-for-image"), ["Succeeded", image]);
  });

  it("honours a grant that was signed for a restore only while the service account has the permission", async () => {
    const cluster = await upgraded();
    const names = ["restored", "restored-and-renewed", "restored-for-data-source"];
    await cluster.api.create(ADMIN, cdiObject("DataSource", GOLDEN, "future", fromClaim("base")));
    for (const name of names) {
      const dataVolume = cluster.find("DataVolume", TEAM, name);
      await cluster.patch(dataVolume, { metadata: { labels: { [LABELS.restoreName]: null } } }, TENANT);
    }
    for (const name of ["restored", "restored-and-renewed"]) await consume(cluster, name);
    for (const name of names) assert.deepEqual(outcome(cluster, name), ["CloneUnauthorized", undefined], name);
    cluster.api.permissions.add(`${TEAM_ACCOUNT} ${GOLDEN}`);
    await cluster.settle();
    await consume(cluster, "restored-for-data-source");
    for (const name of names) assert.deepEqual(outcome(cluster, name), ["Succeeded", BASE], name);
  });

  it("copies nothing with a forged grant, and gives such a clone the source of its spec", async () => {
    const cluster = await upgraded();
    for (const name of ["forged-waiting", "forged-unlabelled", "forged-through-alias"]) await consume(cluster, name);
    for (const name of FORGED) assert.deepEqual(outcome(cluster, name), ["Succeeded", MINE], name);
    assert.deepEqual(outcome(cluster, "forged-through-alias"), ["CloneUnauthorized", undefined]);
    assert.deepEqual(inPrivate(cluster), UNTOUCHED);
  });

  it("does not refill a PVC on the permission that Velero or the controller lent in an update", async () => {
    const cluster = await upgraded();
    for (const name of LENT) {
      const dataVolume = cluster.find("DataVolume", TEAM, name);
      const annotations = {
        [ANNOTATIONS.cloneGrantUsed]: `${dataVolume.metadata.annotations[ANNOTATIONS.cloneGrantUsed]}x`,
      };
      await cluster.patch(dataVolume, { metadata: { labels: { [LABELS.restoreName]: null }, annotations } }, TENANT);
      cluster.model.remove(cluster.find(PVC, TEAM, name));
    }
    await cluster.settle();
    for (const name of LENT) assert.deepEqual(outcome(cluster, name), ["CloneUnauthorized", undefined], name);
  });

  it("does not trust such a grant when a backup from before its use is restored", async () => {
    const cluster = await upgraded();
    const stored = storedBy("0.2.0").filter(
      ({ kind, metadata }) => kind === "DataVolume" && LENT.includes(metadata.name),
    );
    for (const name of LENT) cluster.model.remove(cluster.find("DataVolume", TEAM, name));
    await cluster.settle();
    for (const saved of backUp(stored, false))
      await cluster.api.create(
        VELERO,
        applyPatch(saved, { metadata: { annotations: { [ANNOTATIONS.cloneGrantUsed]: null } } }),
      );
    await cluster.settle();
    for (const name of LENT) assert.deepEqual(outcome(cluster, name), ["CloneUnauthorized", undefined], name);
  });

  for (const [what, prepare] of Object.entries({
    "its tenant marks the target as populated": async (cluster) =>
      await cluster.annotate(cluster.find(PVC, TEAM, "forged-in-place"), { [ANNOTATIONS.populatedFor]: "any" }),
    "every change of the tenant's objects is refused": (cluster) => {
      const patch = cluster.api.patch.bind(cluster.api);
      cluster.api.patch = async (user, key, ...rest) => {
        if (key.namespace === TEAM && rest[2] !== "status") throw new ApiError(422, "Invalid", "annotations too long");
        return await patch(user, key, ...rest);
      };
    },
  })) {
    it(`stops the sender of a forged grant although ${what}`, async () => {
      const cluster = await upgraded(async (cluster) => {
        await prepare(cluster);
        // The copies never end by themselves, so only the controller can stop them.
        cluster.model.write(cluster.find(PVC, "private", "db").spec.volumeName, undefined);
        // A refused change is retried for ever.
        cluster.settle = async () => {
          for (let steps = 0; steps < 1000; steps++) await cluster.step();
        };
      });
      assert.deepEqual(inPrivate(cluster), UNTOUCHED);
    });
  }

  it("the security notice's command lists the forged and restored grants", { skip: requireTools("jq") }, () => {
    const [, filter] = /\| jq -r '([^']+)'/.exec(fs.readFileSync(path.join(ROOT, "docs/advisories.md"), "utf8"));
    const items = storedBy("0.2.0").filter(({ kind }) => kind === "DataVolume");
    const lines = execFileSync("jq", ["-r", filter], { input: JSON.stringify({ items }), encoding: "utf8" });
    assert.deepEqual(
      lines.trim().split("\n").sort(),
      [
        ...FORGED.map((name) => `forged team/${name} from private/db`),
        ...LENT.map((name) => `check team/${name} from private/db`),
        "check team/forged-through-alias from private/db",
        "check team/restored from golden/base",
        "check team/restored-and-renewed from golden/base",
        "check team/restored-for-data-source from golden/*",
      ].sort(),
    );
  });
});

describe("an upgrade from 0.4.0", () => {
  it("resizes no PVC, restarts no pod and changes only an upload's advice", async () => {
    const cluster = await upgradedFrom("0.4.0");
    assert.equal(cluster.all("Pod").length, 4);
    assert.deepEqual(
      cluster.writes.filter((one) => !/over-quota|CDI/.test(one)),
      ["patch DataVolume upload"],
    );
  });

  it("applies a size that a quota had held back", async () => {
    const cluster = await upgradedFrom("0.4.0");
    assert.equal(cluster.find(PVC, TEAM, "over-quota").spec.resources.requests.storage, String(20 * 2 ** 30));
    assert.equal(cluster.find("DataVolume", TEAM, "over-quota").status.appliedSize, undefined);
  });
});

describe("an upgrade from 0.5.0", () => {
  it("imports nothing again, polls nothing early and restarts no pod", async () => {
    const cluster = await upgradedFrom("0.5.0");
    assert.equal(cluster.all("Pod").length, 1);
    assert.deepEqual(
      cluster.writes.filter((one) => !/CDI/.test(one)),
      ["patch PersistentVolumeClaim helm", "patch PersistentVolumeClaim helm-in-place"],
    );
  });

  it("takes Helm's marks off the PVCs, and keeps the user's label", async () => {
    const { labels, annotations } = (await upgradedFrom("0.5.0")).find(PVC, TEAM, "helm").metadata;
    assert.deepEqual([labels.backup, Object.keys(annotations).filter((name) => name.includes("helm"))], ["daily", []]);
  });

  it("imports again for a cron that is then created with another layer", async () => {
    const cluster = await upgradedFrom("0.5.0");
    await recreateCron(cluster, {
      spec: { source: { registry: { layer: { matchAnnotations: { "io.kubevirt.disk.name": "data" } } } } },
    });
    await cluster.settle();
    const { name } = cluster.find("DataSource", GOLDEN, "os").spec.source.pvc;
    assert.match(JSON.stringify(cluster.find("DataVolume", GOLDEN, name).spec.source), /"data"/);
  });
});

describe("an upgrade from 0.6.0", () => {
  const upgraded = async () => await upgradedFrom("0.6.0");
  const published = (cluster) => cluster.find("DataSource", GOLDEN, "os").spec.source.pvc.name;

  it("accepts the selections that crons recorded, so it imports nothing again, and restarts no pod", async () => {
    const cluster = await upgraded();
    const uids = ["DataVolume", PVC].map((kind) => cluster.find(kind, TEAM, "full-pool").metadata.uid);
    assert.deepEqual(
      cluster.writes.filter((one) => !new RegExp(`CDI|full-pool|${uids.join("|")}|PersistentVolume `).test(one)),
      [],
    );
  });

  it("returns to the earlier import for a cron that is created again with the earlier selection", async () => {
    const cluster = await upgraded();
    assert.notEqual(published(cluster), importOf(1));
    await recreateCron(cluster, { spec: { source: { registry: { layer: null } } } });
    await cluster.settle();
    assert.equal(published(cluster), importOf(1));
    assert.ok(!cluster.writes.some((one) => one.startsWith("create DataVolume")));
  });

  it("finishes a waiting clone with its grant, and an import whose pool was full", async () => {
    const cluster = await upgraded();
    await consume(cluster, "waiting");
    assert.deepEqual(outcome(cluster, "waiting"), ["Succeeded", BASE]);
    assert.deepEqual(outcome(cluster, "full-pool"), ["Succeeded", `${TEAM} http://images.example.org/os`]);
    assert.doesNotMatch(JSON.stringify(cluster.find(PVC, TEAM, "full-pool")), /the pool is full/);
  });
});

describe("an upgrade from 0.11.0", () => {
  const scratchClaims = (cluster) =>
    cluster
      .all(PVC)
      .flatMap(({ metadata }) => /^(.*)-scratch$/.exec(metadata.name)?.[1] ?? [])
      .sort();
  const upgraded = async () =>
    await upgradedFrom("0.11.0", (cluster) => {
      cluster.model.imageFor = () => undefined;
      cluster.api.claimQuotas.set(TEAM, 10 * 2 ** 30);
      cluster.isIdle = ({ metadata }) => metadata.name !== "cdi-upload-receiving";
    });

  it("replaces no worker, and lets no disk take the scratch volume of a busy or failed attempt", async () => {
    const cluster = await upgraded();
    assert.doesNotMatch(cluster.writes.join(), /Pod|PersistentVolume/);
    await cluster.api.create(ADMIN, dataVolumeIn(TEAM, "new", fromUrl("os")));
    await cluster.settle(10);
    assert.deepEqual(
      [outcome(cluster, "new")[0], scratchClaims(cluster)],
      ["ErrExceededQuota", ["receiving", "retrying"]],
    );
  });

  it("gives no new quota to an idle upload, and returns a yielded volume when the other disk ends", async () => {
    const cluster = await upgraded();
    cluster.api.claimQuotas.clear();
    await cluster.settle();
    assert.deepEqual(scratchClaims(cluster), ["receiving", "retrying"]);
    cluster.model.remove(cluster.find("DataVolume", TEAM, "importing"));
    await cluster.settle();
    const names = ["over-quota", "receiving", "retrying", "yielded"];
    assert.deepEqual(scratchClaims(cluster), names.slice(1));
    cluster.model.imageFor = () => "image";
    await cluster.settle();
    for (const name of names) assert.deepEqual(outcome(cluster, name), ["Succeeded", "image"]);
  });
});

describe("an upgrade from 0.10.0", () => {
  const upgraded = async () =>
    await upgradedFrom("0.10.0", (cluster) => {
      cluster.model.imageFor = () => undefined;
      cluster.isIdle = ({ metadata }) => metadata.name !== "cdi-upload-receiving";
    });

  it("replaces no worker, and names the disk that an upload has yielded to", async () => {
    const cluster = await upgraded();
    assert.doesNotMatch(cluster.writes.join(), /Pod|PersistentVolume/);
    assert.match(JSON.stringify(cluster.find("DataVolume", TEAM, "yielded").status), /the disk importing needed/);
  });

  it("returns a yielded scratch volume", async () => {
    const cluster = await upgraded();
    assert.equal(cluster.find(PVC, TEAM, "yielded-scratch"), undefined);
    cluster.model.remove(cluster.find("DataVolume", TEAM, "importing"));
    await cluster.settle();
    assert.equal(cluster.find(PVC, TEAM, "yielded-scratch").status.phase, "Bound");
    cluster.model.imageFor = () => "image";
    await cluster.settle();
    for (const name of ["yielded", "receiving"]) assert.deepEqual(outcome(cluster, name), ["Succeeded", "image"]);
  });
});

describe("an upgrade from 0.9.0", () => {
  const names = ["importing", "uploading", "uploading-in-place"];

  it("interrupts no import and no upload", async () => {
    const cluster = await upgradedFrom("0.9.0", ({ model }) => (model.imageFor = () => undefined));
    assert.deepEqual(
      cluster.writes.filter((one) => !/CDI|^patch PersistentVolume /.test(one)),
      [],
    );
  });

  it("retains the scratch volumes in disks' directories, even if their workers have finished meanwhile", async () => {
    const cluster = await upgradedFrom("0.9.0", (one) => {
      one.model.imageFor = () => "image";
      one.runWithoutController(100);
    });
    for (const name of names) assert.deepEqual(outcome(cluster, name), ["Succeeded", "image"]);
    assert.equal(cluster.all("PersistentVolume").filter(({ status }) => status.phase === "Released").length, 3);
  });
});

describe("an upgrade from 0.8.0", () => {
  it("interrupts no import, and no upload although it has no scratch volume", async () => {
    const cluster = await upgradedFrom("0.8.0", ({ model }) => (model.imageFor = () => undefined));
    assert.deepEqual(
      cluster.writes.filter((one) => !one.includes("CDI")),
      [],
    );
    cluster.model.imageFor = () => "image";
    await cluster.settle();
    for (const name of ["importing", "uploading", "uploading-in-place"])
      assert.deepEqual(outcome(cluster, name), ["Succeeded", "image"]);
  });
});

describe("an upgrade from 0.7.0", () => {
  const upgraded = async () => await upgradedFrom("0.7.0");

  it("imports nothing again and restarts no pod", async () => {
    const cluster = await upgraded();
    const uids = ["DataVolume", PVC].map((kind) => cluster.find(kind, TEAM, "handing-over").metadata.uid);
    const expected = new RegExp(`^(patch|delete) .*(CDI|handing-over|${uids.join("|")}|PersistentVolume )`);
    assert.deepEqual(
      cluster.writes.filter((one) => !expected.test(one)),
      [],
    );
  });

  it("finishes a handover, and reports the throughput that was recorded for it", async () => {
    const cluster = await upgraded();
    assert.deepEqual(outcome(cluster, "handing-over"), ["Succeeded", `${TEAM} http://images.example.org/os`]);
    assert.match(
      cluster.events.join("\n"),
      /handing-over in 20 s: read 10.0 MB\/s, wrote 25.0 MB\/s; limited by the CPU/,
    );
  });

  it("finishes a waiting clone with its grant", async () => {
    const cluster = await upgraded();
    await consume(cluster, "waiting");
    assert.deepEqual(outcome(cluster, "waiting"), ["Succeeded", BASE]);
  });
});
