/**
 * Every API write of an import, in order, when the controller sees each state of the worker. A new write changes
 * the golden file and needs a reason. plan/data-volume/crash.test.ts counts the writes for a worker that ends unseen.
 */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { KubeObject } from "../../controller/api/kube.ts";
import type { Call, FakeApiServer, Stored } from "../support/cluster/fake-api-server.ts";
import {
  assertFilled,
  IMMEDIATE,
  isWrite,
  shownCall,
  storageDataVolume,
  untilSucceeded,
  withFakeCluster,
} from "../support/cluster/fake-cluster.ts";
import { CSI_CLASS, LOCAL_CLASS, NAME, NAMESPACE } from "../support/cluster/objects.ts";
import { startController, until } from "../support/cluster/run-controller.ts";
import { golden } from "../support/golden.ts";

/** Including events. Each write after the worker's end delays Succeeded by a round trip. */
const MAX_WRITES = 22;
const MAX_WRITES_AFTER_END = 6;

const SOURCE: KubeObject = {
  apiVersion: "cdi.kubevirt.io/v1beta1",
  kind: "VolumeImportSource",
  metadata: { namespace: NAMESPACE, name: "shared" },
  spec: { source: { http: { url: "http://images.example.org/disk.qcow2" } } },
} as KubeObject;

const CLAIM: KubeObject = {
  apiVersion: "v1",
  kind: "PersistentVolumeClaim",
  metadata: { namespace: NAMESPACE, name: NAME },
  spec: {
    storageClassName: CSI_CLASS,
    accessModes: ["ReadWriteOnce"],
    resources: { requests: { storage: "10Gi" } },
    dataSourceRef: { apiGroup: "cdi.kubevirt.io", kind: SOURCE.kind, name: SOURCE.metadata.name },
  },
} as KubeObject;

const IMPORTS: Readonly<Record<string, readonly KubeObject[]>> = {
  "a DataVolume, through a prime PVC": [storageDataVolume(CSI_CLASS)],
  "a DataVolume, in place": [storageDataVolume(LOCAL_CLASS, IMMEDIATE)],
  "a hand-made PVC": [SOURCE, CLAIM],
};

interface Costs {
  readonly writes: readonly Call[];
  /** Of them, those until the worker ended, and until the import had succeeded. */
  readonly untilEnd: number;
  readonly untilSuccess: number;
  readonly reads: readonly Call[];
}

const costs: Record<string, Costs> = {};
for (const [name, objects] of Object.entries(IMPORTS)) costs[name] = await costsOf(objects);

describe("the writes of an import", () => {
  it("match the golden file", () => {
    const text = Object.entries(costs)
      .map(([name, cost]) => transcript(name, cost))
      .join("\n");
    assert.equal(
      text,
      golden("controller/writes.txt", () => text),
    );
  });

  it("include the worker's throughput in a DataVolume's success event", () => {
    const events = Object.values(costs)
      .flatMap(({ writes }) => writes.map(({ body }) => body))
      .filter((body) => body?.["reason"] === "ImportSucceeded" && body["involvedObject"].kind === "DataVolume");
    const text = `Successfully imported into PVC ${NAME} in 20 s: read 10.0 MB/s, wrote 25.0 MB/s; limited by the target: use a faster storage class`;
    assert.deepEqual(
      events.map(({ message }) => message),
      [text, text],
    );
  });

  for (const [name, { writes, untilEnd, untilSuccess, reads }] of Object.entries(costs)) {
    it(`stay within the budget and include no no-op patch: ${name}`, () => {
      assert.ok(writes.length <= MAX_WRITES, `${writes.length} writes`);
      assert.ok(untilSuccess - untilEnd <= MAX_WRITES_AFTER_END, `${untilSuccess - untilEnd} after the worker's end`);
      const empty = writes.filter(({ isEmpty }) => isEmpty === true);
      assert.deepEqual(empty, []);
      const rereads = [`get PersistentVolumeClaim ${NAME}`, `get DataVolume ${NAME}`];
      // A prime's events are copied to its target.
      assert.deepEqual(reads.map(shownCall), name.includes("in place") ? rereads : ["list Event "]);
    });
  }
});

async function costsOf(objects: readonly KubeObject[]): Promise<Costs> {
  let untilEnd = 0;
  let writesSoFar = (): number => 0;
  const result = Promise.withResolvers<Costs>();
  const endOf = () => {
    untilEnd = writesSoFar();
    const throughput = { bytesRead: 200e6, bytesWritten: 500e6, seconds: 20, bottleneck: "target" };
    return { exitCode: 0, message: JSON.stringify({ throughput, message: "Import Complete" }) };
  };
  await withFakeCluster(
    async ({ server, nodes }) => {
      const controller = startController(server.connect());
      await controller.started;
      const before = server.calls.length;
      const calls = (): Call[] => server.calls.slice(before).filter(({ kind }) => kind !== "Lease");
      writesSoFar = () => calls().filter(isWrite).length;
      for (const object of objects) server.create(object);
      if (objects.includes(CLAIM)) await untilBound(server);
      else await untilSucceeded(server);
      await controller.stop();
      assertFilled(server, nodes);
      const writes = calls().filter(isWrite);
      // Of a claim made by hand, until the last step of the handover.
      const untilSuccess =
        writes.findIndex(saysSucceeded) + 1 || writes.findLastIndex(({ kind }) => kind === "PersistentVolume") + 1;
      result.resolve({ writes, untilEnd, untilSuccess, reads: calls().filter((call) => !isWrite(call)) });
    },
    { oneStepAtATime: true, endOf },
  );
  return await result.promise;
}

async function untilBound(server: FakeApiServer): Promise<void> {
  const claims = (): Stored[] => server.all("PersistentVolumeClaim");
  const isDone = (): boolean => claims().length === 1 && claims()[0]?.["status"].phase === "Bound";
  await until(isDone, () => JSON.stringify(claims()));
}

function saysSucceeded({ kind, body }: Call): boolean {
  return kind === "DataVolume" && body?.["status"]?.phase === "Succeeded";
}

/** The text of the golden file for one import. */
function transcript(name: string, { writes, untilEnd, untilSuccess }: Costs): string {
  const lines = writes.map((call) => `  ${shown(call)}`);
  lines.splice(untilSuccess, 0, "  -- it has succeeded");
  lines.splice(untilEnd, 0, "  -- the worker has ended");
  const kinds = Map.groupBy(writes, ({ verb, kind }) => `${verb} ${kind}`);
  const counts = [...kinds].map(([kind, { length }]) => `${length} ${kind}`).sort();
  return [`${name}: ${writes.length} writes`, ...lines, `  = ${counts.join(", ")}`, ""].join("\n");
}

/** Without UIDs, which differ from run to run; of a patch, what it is about. */
function shown({ verb, kind, name, body }: Call): string {
  if (kind === "Event") return `${verb} ${kind} ${body?.["reason"]} of ${body?.["involvedObject"].kind}`;
  const role = name.startsWith("prime-") ? "prime" : name === NAME ? "target" : "";
  const which = kind === "PersistentVolumeClaim" ? ` ${role}` : "";
  return `${verb} ${kind}${which}${verb === "patch" ? `: ${changed(body)}` : ""}`;
}

function changed(body: Call["body"]): string {
  const { metadata, ...rest } = body ?? ({} as Stored);
  const { uid: _, resourceVersion: __, ...meta } = metadata;
  const status = Object.hasOwn(rest, "status") ? [`status ${rest["status"].phase ?? ""}`.trim()] : [];
  const others = Object.keys(rest).filter((key) => key !== "status");
  const spec = Object.keys(rest["spec"] ?? {});
  return [...Object.keys(meta), ...others.flatMap((key) => (key === "spec" ? spec : key)), ...status].join(", ");
}
