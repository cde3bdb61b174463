/**
 * The entry point of a worker thread: hosts objects, and calls their methods as the main thread asks.
 */
import { workerData, type MessagePort } from "node:worker_threads";
import { MemberCalls } from "../../extract/member-calls.ts";
import { loadKernel } from "../../system/kernel.ts";
import { runCalls, type Control, type HostedKind, type Reply, type Request } from "../../system/threads/request.ts";
import { describeError } from "../../system/threads/thread-error.ts";
import { openWriter } from "../../targets/writer/open-writer.ts";
import { JobDecoder } from "../jobs/job-decoder.ts";

const CREATE: Record<HostedKind, (spec: never, control: Control) => object> = {
  decoder: (spec, control) => new JobDecoder(spec, control),
  writer: openWriter,
  members: () => new MemberCalls(),
};

const port = workerData as MessagePort;
const objects = new Map<number, { readonly object: Partial<Disposable>; readonly control: Control }>();
let last = Promise.resolve();

port.on("message", (request: Request & { readonly number: number }) => {
  last = last.then(async () => port.postMessage({ ...(await reply(request)), number: request.number }, []));
});
port.on("close", () => {
  for (const { object } of objects.values()) object[Symbol.dispose]?.();
  // This ends only the thread, whatever else is on its event loop.
  process.exit();
});
port.postMessage({ result: loadKernel() !== undefined, number: 0 }, []);

async function reply({ objectId, create, calls, moved }: Request): Promise<Reply> {
  try {
    if (create !== undefined)
      objects.set(objectId, { ...create, object: CREATE[create.kind](create.spec as never, create.control) });
    const hosted = objects.get(objectId);
    if (calls === undefined) {
      objects.delete(objectId);
      hosted?.object[Symbol.dispose]?.();
      return { result: undefined };
    }
    if (hosted === undefined) throw new Error("a worker thread could not create the object that is called");
    return { result: await runCalls(hosted.object, calls, hosted.control) };
  } catch (error) {
    return { error: describeError(error) };
  } finally {
    // The garbage collector would free it late.
    moved?.transfer(0);
  }
}
