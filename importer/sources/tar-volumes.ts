/**
 * Keeps the volumes of `tar -M` from being joined like pieces, since their headers would end up in the disk.
 */
import { startsAsTar } from "../../formats/archives/tar/header.ts";
import { continuedVolume, startsAsVolume, VOLUME_HEAD_LENGTH } from "../../formats/archives/tar/volumes.ts";
import { SERIAL } from "../../formats/codecs/budget.ts";
import type { DecodeOptions } from "../../formats/codecs/codec.ts";
import { FormatError } from "../../formats/errors.ts";
import { readFully } from "../../formats/helpers/byte-stream.ts";
import { detectWrapper } from "../../formats/wrappers.ts";
import { FileStream } from "../io/file-stream.ts";
import { JoinedFiles } from "../io/joined-files.ts";
import { readHead } from "../unwrap/detect-image.ts";
import { nameOf } from "../unwrap/image-directory.ts";
import type { ImageFilePart } from "../unwrap/image-directory.ts";

/** @throws FormatError FORMAT_UNSUPPORTED */
export async function refuseTarVolumes(
  [first, ...later]: readonly ImageFilePart[],
  decoding: DecodeOptions,
): Promise<void> {
  for (const piece of later) {
    if (
      startsAsVolume(await decodedHead(piece, decoding)) &&
      first !== undefined &&
      startsAsTar(await decodedHead(first, decoding))
    )
      throw continuedVolume(nameOf(piece));
  }
}

/** Each volume may have been compressed by itself. */
async function decodedHead(piece: ImageFilePart, decoding: DecodeOptions): Promise<Uint8Array> {
  const parts = [{ ...piece, start: 0 }];
  const file = new JoinedFiles({ name: nameOf(piece), size: piece.size, parts }, parts);
  const head = await readHead(file, VOLUME_HEAD_LENGTH);
  const wrapper = detectWrapper(head);
  if (wrapper === undefined || !("decode" in wrapper)) return head;
  const stream = wrapper.decode(new FileStream(file), { ...decoding, ...SERIAL });
  const decoded = new Uint8Array(VOLUME_HEAD_LENGTH);
  try {
    return decoded.subarray(0, await readFully(stream, decoded));
  } catch (error) {
    // A piece of a disk may start with a codec's magic number by chance.
    if (error instanceof FormatError) return head;
    throw error;
  } finally {
    await stream.close();
  }
}
