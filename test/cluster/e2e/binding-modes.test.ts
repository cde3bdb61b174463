/**
 * When an import starts and on which node its volume is created, by binding mode, feature gate and annotation, on the
 * real scheduler. Each row is one DataVolume. The disks are checked in wait-for-first-consumer.test.ts, and PVCs
 * without a DataVolume in hand-made-claims.test.ts.
 */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { Claim, Pod, StringMap } from "../../../controller/api/kube.ts";
import { ANNOTATIONS, GATE_HONOR_WAIT_FOR_FIRST_CONSUMER } from "../../../controller/api/names.ts";
import { requireRunningCluster } from "../cluster.ts";
import { CSI_IMMEDIATE, CSI_WAIT, LOCAL_PATH } from "../setup/storage.ts";
import { createConsumer } from "./consumer.ts";
import { clusterWithController, withFeatureGates } from "./controller.ts";
import { withHistory, type History } from "./history.ts";
import { Imports } from "./imports.ts";
import { withStaticVolumes } from "./static-volumes.ts";

const skip = requireRunningCluster();
const NODE = "node-2";
/** Immediate, like csi-immediate, but its volumes come when the test makes them. */
const STATIC = "static";

const IN_PLACE = { [ANNOTATIONS.usePopulator]: "false" };
const ON_NODE = { [ANNOTATIONS.selectedNode]: NODE };
const immediate = (value: string): StringMap => ({ [ANNOTATIONS.immediateBind]: value });

interface Row {
  readonly name: string;
  /** Decides the binding mode and the path: CSI classes use a prime PVC. */
  readonly storageClass: string;
  /** On the DataVolume, which passes them to its PVC. */
  readonly annotations?: StringMap;
  /** Shown until the import is scheduled, and no other of these: Pending, WaitForFirstConsumer, PendingPopulation. */
  readonly phase: string;
  /** No prime PVC or worker is created until a consumer on node 2, or a PV, exists. */
  readonly waits?: "for a consumer" | "for a volume";
  /** The node of the volume, if one was selected. */
  readonly node?: string;
  /** In place: the worker is created before its PVC is bound, so that it can be the first consumer. */
  readonly early?: boolean;
}

const GATE_ON: readonly Row[] = [
  // Populator, Immediate: the annotations make no difference.
  { name: "any", storageClass: CSI_IMMEDIATE, phase: "Pending" },
  { name: "any-both", storageClass: CSI_IMMEDIATE, annotations: { ...immediate(""), ...ON_NODE }, phase: "Pending" },
  // Populator, WaitForFirstConsumer: waits for a selected node unless the annotation is present, with any value.
  { name: "node", storageClass: CSI_WAIT, phase: "PendingPopulation", waits: "for a consumer", node: NODE },
  { name: "empty", storageClass: CSI_WAIT, annotations: immediate(""), phase: "Pending" },
  { name: "yes", storageClass: CSI_WAIT, annotations: immediate("true"), phase: "Pending" },
  { name: "no", storageClass: CSI_WAIT, annotations: immediate("false"), phase: "Pending" },
  {
    name: "both",
    storageClass: CSI_WAIT,
    annotations: { ...immediate(""), ...ON_NODE },
    phase: "Pending",
    node: NODE,
  },
  // In place, Immediate: the worker waits for the PVC to be bound unless the annotation is present.
  { name: "bound", storageClass: CSI_IMMEDIATE, annotations: IN_PLACE, phase: "Pending" },
  { name: "unbound", storageClass: STATIC, phase: "Pending", waits: "for a volume" },
  { name: "unbound-yes", storageClass: STATIC, annotations: immediate(""), phase: "Pending", early: true },
  // In place, WaitForFirstConsumer: without and with the annotation. CDI shows WaitForFirstConsumer for both.
  { name: "consumer", storageClass: LOCAL_PATH, phase: "WaitForFirstConsumer", waits: "for a consumer" },
  { name: "worker", storageClass: LOCAL_PATH, annotations: immediate("false"), phase: "Pending", early: true },
  {
    name: "worker-on-node",
    storageClass: LOCAL_PATH,
    annotations: { ...immediate(""), ...ON_NODE },
    phase: "Pending",
    node: NODE,
  },
];

const GATE_OFF: readonly Row[] = [
  // Populator: the target gets the annotation, or keeps its own.
  { name: "none", storageClass: CSI_WAIT, phase: "Pending" },
  { name: "own", storageClass: CSI_WAIT, annotations: immediate("true"), phase: "Pending" },
  // In place: the worker never waits.
  { name: "unbound", storageClass: STATIC, phase: "Pending", early: true },
  { name: "unbound-yes", storageClass: STATIC, annotations: immediate(""), phase: "Pending", early: true },
  { name: "worker", storageClass: LOCAL_PATH, phase: "Pending", early: true },
  { name: "worker-yes", storageClass: LOCAL_PATH, annotations: immediate(""), phase: "Pending", early: true },
];

/** Before an import is scheduled. */
const UNSCHEDULED = ["Pending", "WaitForFirstConsumer", "PendingPopulation"];

interface Given {
  readonly imports: Imports;
  readonly history: History;
}

describe(
  "an import starts at the right time and on the right node for each binding mode and annotation",
  { skip },
  () => {
    const cluster = clusterWithController();

    it("with the HonorWaitForFirstConsumer gate", async () =>
      await runTable(GATE_ON, [GATE_HONOR_WAIT_FOR_FIRST_CONSUMER]));

    it("without the HonorWaitForFirstConsumer gate", async () => await runTable(GATE_OFF, []));

    /** Runs all rows at once. Waiting imports get their consumer or PV after the others have their workers. */
    async function runTable(rows: readonly Row[], featureGates: readonly string[]): Promise<void> {
      await withFeatureGates(cluster, featureGates, async () => {
        await withStaticVolumes(cluster, async ({ storageClass, add }) => {
          await withImports(async (given) => {
            const { imports } = given;
            for (const row of rows) {
              const options = { ...row, storageClass: row.storageClass === STATIC ? storageClass : row.storageClass };
              await imports.start(row.name, { blank: {} }, options);
            }
            for (const { name, waits } of rows) if (waits === undefined) await madeWorker(given, name);
            for (const row of rows) if (row.waits !== undefined) await assertWaiting(given, row);
            for (const row of rows) {
              if (row.storageClass === STATIC) await add(imports.namespace, row.name);
              if (row.waits === "for a consumer") await consume(given, row);
            }
            for (const { name } of rows) await imports.untilSucceeded(name);
            for (const row of rows) await assertMatchesRow(given, row, featureGates.length > 0);
          });
        });
      });
    }

    async function madeWorker({ imports, history }: Given, name: string): Promise<Pod> {
      return await history.untilMade("pods", await imports.workerName(name));
    }

    async function withImports(use: (given: Given) => Promise<void>): Promise<void> {
      await cluster.withNamespace(async (namespace) => {
        const imports = new Imports(cluster, namespace);
        await withHistory(cluster, namespace, async (history) => await use({ imports, history }));
      });
    }

    /** Imports that were created later have their workers by now, so this one is not merely slow. */
    async function assertWaiting({ imports, history }: Given, { name, phase, ...row }: Row): Promise<void> {
      await imports.until(name, ({ status }) => status?.phase === phase);
      if (usesPrime(row))
        assert.deepEqual(history.states("persistentvolumeclaims", await imports.primeName(name)), [], name);
      else assert.deepEqual(history.states("pods", `importer-${name}`), [], name);
    }

    /** Uses the PVC from a pod on node 2 until the import has reacted. */
    async function consume({ imports, history }: Given, { name, ...row }: Row): Promise<void> {
      const { namespace } = imports;
      const pod = `uses-${name}`;
      await createConsumer(cluster, pod, { namespace, claims: [name], node: NODE, use: "holds" });
      if (usesPrime(row)) await history.untilMade("persistentvolumeclaims", await imports.primeName(name));
      else {
        // If a bound PVC still showed WaitForFirstConsumer, KubeVirt would create a pod every second.
        await imports.until(name, ({ status }) => status?.phase === "PVCBound");
        await imports.untilStopped(name, "ImportTargetInUse", new RegExp(`^pod ${namespace}/${pod} using `));
      }
      await imports.remove("pods", pod);
    }

    async function assertMatchesRow(given: Given, row: Row, hasGate: boolean): Promise<void> {
      const { imports, history } = given;
      const { name, annotations = {}, phase, node, early = false } = row;
      await history.untilPhase(name, "Succeeded");
      const [first, ...others] = history.phases(name).filter((one) => UNSCHEDULED.includes(one));
      const shown = first === "Pending" || first === undefined ? others : [first, ...others];
      assert.deepEqual(shown, phase === "Pending" ? [] : [phase], `${name}: ${history.phases(name).join()}`);

      const target = await imports.claim(name);
      const byController = usesPrime(row) && !hasGate ? "" : undefined;
      const asked = annotations[ANNOTATIONS.immediateBind] ?? byController;
      assert.equal(target.metadata.annotations?.[ANNOTATIONS.immediateBind], asked, name);
      const pod = await madeWorker(given, name);
      if (usesPrime(row)) {
        const made = await history.untilMade("persistentvolumeclaims", await imports.primeName(name));
        assert.equal(made.metadata.annotations?.[ANNOTATIONS.selectedNode], node, name);
        assert.equal(pod.spec.nodeName, node, name);
      } else if (node === undefined) {
        // With a selected node the provisioner does not wait for the worker, so either may come first.
        const states = history.states("persistentvolumeclaims", name);
        const bound = states.find(({ status }) => status?.phase === "Bound");
        assert.equal(
          versionOf(pod) < versionOf(bound),
          early,
          `${name}: whether its worker is made before it is bound`,
        );
      }
      if (node === undefined && row.waits !== "for a consumer") return;
      const { spec } = await imports.volumeOf(target);
      assert.match(JSON.stringify(spec.nodeAffinity), /"node-2"/, name);
    }
  },
);

function usesPrime({ storageClass, annotations = {} }: Omit<Row, "name" | "phase">): boolean {
  return storageClass.startsWith("csi-") && annotations[ANNOTATIONS.usePopulator] !== "false";
}

/** An etcd revision, which orders the writes of different objects. */
function versionOf(object: Claim | Pod | undefined): number {
  return Number(object?.metadata.resourceVersion);
}
