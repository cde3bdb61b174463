/**
 * The entry point of a worker thread: hosts objects, and calls their methods as the main thread asks.
 */
import { workerData, type MessagePort } from "node:worker_threads";
import { MemberCalls } from "../../extract/member-calls.ts";
import { loadKernel } from "../../system/kernel.ts";
import { describeError } from "../../system/threads/thread-error.ts";
import { StorageCalls } from "../../targets/storage-calls.ts";
import { TableCalls } from "../../targets/table/table-calls.ts";
import { JobExecutor } from "../jobs/executor.ts";
import {
  runCalls,
  type Control,
  type HostedKind,
  type Numbered,
  type Reply,
  type Request,
} from "../../system/threads/request.ts";

const CLASSES: Record<HostedKind, new (spec: never) => object> = {
  jobs: JobExecutor,
  storage: StorageCalls,
  table: TableCalls,
  members: MemberCalls,
};

const port = workerData as MessagePort;
const objects = new Map<number, { readonly object: Partial<Disposable>; readonly control: Control }>();

port.on("message", (request: Numbered<Request>) => port.postMessage({ ...reply(request), number: request.number }, []));
// This ends only the thread, whatever else is on its event loop.
port.on("close", () => process.exit());
port.postMessage({ result: loadKernel() !== undefined, number: 0 }, []);

function reply({ objectId, create, calls, moved }: Request): Reply {
  try {
    if (create !== undefined)
      objects.set(objectId, { object: new CLASSES[create.kind](create.spec as never), control: create.control });
    const hosted = objects.get(objectId);
    if (calls === undefined) {
      objects.delete(objectId);
      return { result: hosted?.object[Symbol.dispose]?.() };
    }
    if (hosted === undefined) throw new Error("a worker thread could not create the object that is called");
    return { result: runCalls(hosted.object, calls, hosted.control) };
  } catch (error) {
    return { error: describeError(error) };
  } finally {
    // The garbage collector would free it late.
    moved?.transfer(0);
  }
}
