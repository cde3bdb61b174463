/**
 * Conversions to formats other than raw, against qemu-img.
 */
import { execFileSync } from "node:child_process";
import path from "node:path";
import { measure } from "../../cmd/bench/measure.ts";
import { withTemporaryFolder } from "../../test/support/system/temporary-folder.ts";
import { DECANT, race } from "../race.ts";
import { runOf, type Run, type Workload } from "../row.ts";

const QCOW2 = { format: "qcow2", flags: "" };
const QEMU = "qemu-img convert -W -m 16";

export const ovaToQcow2 = to(QCOW2, "vm.ova", "tar; qemu-img -W -m 16", `tar -xf "$IMAGE" && ${QEMU} *.vmdk`);
export const compressQcow2 = to({ ...QCOW2, flags: "-c" }, "plain.qcow2", "qemu-img -c -W -m 16", `${QEMU} "$IMAGE"`);
/** Grains must ascend, so the peer may not reorder its writes. */
export const streamVmdk = to(
  { format: "vmdk", flags: "-o subformat=streamOptimized" },
  "plain.qcow2",
  "qemu-img",
  `qemu-img convert "$IMAGE"`,
);

/** @param peerCommand the peer's command, without its output options and its target */
function to(
  { format, flags }: { readonly format: string; readonly flags: string },
  image: string,
  peerName: string,
  peerCommand: string,
): Workload {
  const output = `-O ${format} ${flags} disk`;
  return {
    source: { image, place: "local" },
    measure: async (context) => {
      const { corpus, folder, io } = context;
      const checked = (command: string) => (): Promise<Run> =>
        withTemporaryFolder(async (target) => {
          const run = await measure(command, { IMAGE: corpus.make(image), DECANT }, target, { signal: io.signal });
          const disks = [corpus.make("disk.raw"), path.join(target, "disk")];
          execFileSync("qemu-img", ["compare", "-q", "-f", "raw", "-F", format, ...disks]);
          return runOf(run);
        }, folder);
      return await race(context, peerName, {
        decant: checked(`"$DECANT" convert -q "$IMAGE" ${output}`),
        peer: checked(`${peerCommand} ${output} && sync disk`),
      });
    },
  };
}
