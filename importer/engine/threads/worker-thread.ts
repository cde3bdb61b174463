/**
 * The entry point of a worker thread: hosts objects, and calls their methods as the main thread asks.
 */
import { parentPort } from "node:worker_threads";
import { MemberCalls } from "../../extract/member-calls.ts";
import { describeError } from "../../system/threads/thread-error.ts";
import { STOP } from "../../system/threads/thread.ts";
import type { HostedKind, Reply, Request } from "../../system/threads/thread.ts";
import { Qcow2Calls } from "../../targets/qcow2/qcow2-calls.ts";
import { StorageCalls } from "../../targets/storage-calls.ts";
import { JobExecutor } from "../jobs/executor.ts";

const CLASSES: Record<HostedKind, new (spec: never) => object> = {
  jobs: JobExecutor,
  storage: StorageCalls,
  qcow2: Qcow2Calls,
  members: MemberCalls,
};

if (parentPort === null) throw new Error("runs in a worker thread only");
const port = parentPort;
const objects = new Map<number, object>();

port.on("message", (request: Request | typeof STOP) => {
  if (request === STOP) port.close();
  else port.postMessage(reply(request));
});

function reply({ id, create, method, args = [], moved }: Request): Reply {
  try {
    if (create !== undefined) objects.set(id, new CLASSES[create.kind](create.spec as never));
    const object = objects.get(id) as Record<string, unknown> & Partial<Disposable>;
    if (method !== undefined) return { result: (object[method] as (...args: unknown[]) => unknown)(...args) };
    objects.delete(id);
    return { result: object[Symbol.dispose]?.() };
  } catch (error) {
    return { error: describeError(error) };
  } finally {
    // The garbage collector would free it late.
    moved?.transfer(0);
  }
}
