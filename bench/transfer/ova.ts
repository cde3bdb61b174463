/**
 * A stream-optimized OVA to qcow2, against tar and qemu-img.
 */
import { execFileSync } from "node:child_process";
import path from "node:path";
import { ROOT } from "../../test/support/process/run-decant.ts";
import { withTemporaryFolder } from "../../test/support/system/temporary-folder.ts";
import { cacheFolder, Corpus, FULL } from "../corpus.ts";
import { raceQemuImg } from "./figures.ts";

const VMDK = "optimized.vmdk";
const LINES = {
  decant: '"$DECANT" convert -q -O qcow2 "$OVA" disk.qcow2',
  qemuImg: `tar -xf "$OVA" && qemu-img convert -W -m 16 -O qcow2 ${VMDK} disk.qcow2 && sync disk.qcow2`,
};

export async function benchmarkOva(place: string): Promise<object> {
  const vmdk = new Corpus(FULL, cacheFolder(process.env), console.error).make(VMDK);
  return await withTemporaryFolder(async (source) => {
    const variables = { OVA: path.join(source, "vm.ova"), DECANT: path.join(ROOT, "bin", "decant") };
    execFileSync("tar", ["-cf", variables.OVA, "-C", path.dirname(vmdk), VMDK]);
    return await raceQemuImg(LINES, variables, ["-F", "qcow2", vmdk, "disk.qcow2"], place);
  }, place);
}
