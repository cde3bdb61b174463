/**
 * Finishes a file by writing its format's own structures, such as a header or a footer.
 */
import { hex } from "../../../formats/helpers/bytes.ts";
import { TargetError } from "../../errors.ts";
import type { Target } from "../target.ts";

/**
 * Writes the structures, ends the file after the last, and flushes it.
 * @param structures yields them in file order
 * @param verifies also read them back, since verifying the disk's content does not cover them
 * @throws TargetError
 */
export async function writeStructures(
  file: Target,
  structures: () => Iterable<readonly [hostOffset: number, bytes: Uint8Array]>,
  verifies: boolean,
): Promise<void> {
  let end = 0;
  for (const [hostOffset, bytes] of structures()) {
    await file.writeAt(bytes, hostOffset);
    end = hostOffset + bytes.length;
  }
  await file.resize(end);
  await file.flush(verifies);
  for (const [offset, bytes] of verifies ? structures() : []) {
    const stored = Buffer.alloc(bytes.length);
    if (stored.subarray(0, file.readAt(stored, offset)).equals(bytes)) continue;
    const message = `verification failed: the metadata at ${hex(offset)} of ${file.name} differs from what was written`;
    throw new TargetError("TARGET_IO", message, { context: { offset } });
  }
}
