/**
 * Refuses the flat extent of an encrypted VMDK. It looks like a raw disk, and only the descriptor next to it shows that
 * it is encrypted.
 */
import fs from "node:fs";
import { FormatError } from "../../formats/errors.ts";
import { SourceError } from "../errors.ts";
import { Resources } from "../system/resources.ts";
import { detectInFile, readHead } from "./detect-image.ts";
import { identify } from "./find-parent.ts";
import { ImageDirectory } from "./image-directory.ts";
import { descriptorOf } from "./snapshot-names.ts";

/** @throws FormatError FORMAT_UNSUPPORTED */
export async function refuseEncryptedExtent(image: string): Promise<void> {
  const descriptor = descriptorOf(image);
  if (descriptor === image || !fs.existsSync(descriptor)) return;
  await using resources = new Resources();
  try {
    await new ImageDirectory(descriptor, { resources }).peek(
      descriptor,
      async (file) => await identify(file, await detectInFile(file, await readHead(file), { format: undefined })),
    );
  } catch (error) {
    // Rethrow the refusal of an encrypted disk, and unexpected errors. A descriptor that is damaged or unreadable is
    // ignored, since that does not affect the extent.
    if (error instanceof FormatError ? error.context.encrypted === true : !(error instanceof SourceError)) throw error;
  }
}
