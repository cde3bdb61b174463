/**
 * SIGUSR1 asks for the progress, as in qemu-img and dd.
 *
 * The launcher's --disable-sigusr1 keeps the signal from opening Node.js's debugger, and leaves it blocked. It is
 * unblocked only when there is progress to show, because that takes a native call.
 */
import { constants } from "node:os";
import { loadKernel } from "../../importer/system/kernel.ts";

const RT_SIGPROCMASK: Readonly<Record<string, number>> = { x64: 14, arm64: 135 };
const SIG_UNBLOCK = 1;
const SIGNAL_SET = new Uint8Array(BigUint64Array.of(1n << BigInt(constants.signals.SIGUSR1 - 1)).buffer);

/** Takes the signal over for the rest of the process. @returns a function that adds a listener */
export function progressRequests(): (listener: () => void) => Disposable {
  process.on("SIGUSR1", () => undefined);
  return (listener) => {
    process.on("SIGUSR1", listener);
    const [kernel, call] = [loadKernel(), RT_SIGPROCMASK[process.arch]];
    if (call !== undefined) kernel?.syscall(call, SIG_UNBLOCK, kernel.address(SIGNAL_SET), 0, SIGNAL_SET.length);
    return { [Symbol.dispose]: () => void process.off("SIGUSR1", listener) };
  };
}
