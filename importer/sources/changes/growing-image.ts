/**
 * A running VM appends clusters to its image, so tables that are read later point past the size that the file had when
 * it was opened. The parser is therefore given a far larger size. Data that is really missing still fails its read.
 */
import { FormatError } from "../../../formats/errors.ts";
import { driveParser } from "../../io/drive-parser.ts";
import { openLocalAccess } from "../../io/random-access.ts";
import { throttledFile } from "../../io/throttle.ts";
import type { Unwrapped } from "../../unwrap/unwrap.ts";

/** 256 TiB, which leaves the offsets of backing files exact. */
const MAX_GROWTH = 2 ** 48;

export async function allowGrowth(unwrapped: Unwrapped): Promise<Unwrapped> {
  const { file, format, wrappers } = unwrapped;
  if (file?.spec.fd === undefined || wrappers.length > 0 || format.name === "raw") return unwrapped;
  const growing = openLocalAccess({ ...file.spec, size: file.size + MAX_GROWTH, grows: true });
  try {
    const links = format.links && (await driveParser(format.links(growing.size), growing));
    if (links === undefined) await driveParser(format.open(growing.size), growing);
  } catch (error) {
    // The image needs its true size, for example to find a footer, or is damaged. Opening it as it is will tell.
    if (error instanceof FormatError) return unwrapped;
    throw error;
  }
  return { ...unwrapped, file: throttledFile(growing, file.pace), stream: undefined };
}
