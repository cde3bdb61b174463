/**
 * Joins a file that was split into numbered pieces into one source.
 */
import path from "node:path";
import { quoted } from "../../formats/archives/shown-names.ts";
import { EXTRACT_VOLUMES } from "../../formats/archives/tar/volumes.ts";
import { requiredSize } from "../../formats/identify/required-size.ts";
import { advise, type Remedy } from "../../formats/remedy.ts";
import type { Severity } from "../../formats/warning-codes.ts";
import { OPTION } from "../options.ts";
import { SourceError, UsageError } from "../errors.ts";
import { FileStream } from "../io/file-stream.ts";
import { JoinedFiles } from "../io/joined-files.ts";
import type { RandomAccess } from "../io/random-access.ts";
import { readHead } from "../unwrap/detect-image.ts";
import { ImageDirectory, quotedFileName, type FollowOptions } from "../unwrap/image-directory.ts";
import { judgePieces } from "./piece-evidence.ts";
import { piecesAround } from "./pieces-around.ts";
import type { Source } from "./source.ts";
import { firstTarVolume, type VolumeOptions } from "./tar-volumes.ts";
import type { Warnings } from "../warnings.ts";

/**
 * @param first the path of `source`
 * @param file random access to the bytes of `source`
 * @returns the joined source, or `source` with a warning that it may be a piece; undefined if `source` is to be read
 *   alone without a warning
 * @throws SourceError if a piece is missing or short; UsageError if it is unclear what to join; any error of
 *   `ImageDirectory.open`
 */
export async function joinPieces(
  source: Source,
  first: string,
  file: RandomAccess,
  options: FollowOptions & VolumeOptions & { readonly join?: boolean | undefined; readonly warnings: Warnings },
): Promise<Source | undefined> {
  const withWarning = (read: Source, message: string, advice: Remedy, severity: Severity = "disk-warning"): Source => {
    options.warnings.add({ code: "SOURCE_MAY_BE_PIECE", message, advice, severity });
    return read;
  };
  const found = piecesAround(first);
  if (found === undefined && options.join === true)
    throw new UsageError(advise`${OPTION.join} found no other numbered piece beside ${source.name}`);
  if (found === undefined) return undefined;
  const { names, gap } = found;
  const verdict = options.join === true ? "pieces" : await judgePieces(path.dirname(first), found);
  const [start = "", second = gap?.next ?? ""] = names;
  if (start !== path.basename(first)) {
    if (verdict === "whole" || verdict === "may-be-whole") return undefined;
    if (verdict !== "pieces")
      return withWarning(
        source,
        `only ${source.name} was read`,
        advise`; if it continues ${quoted(start)}, give that as the source with ${OPTION.join}, else use ${OPTION.noJoin}`,
        "refusal",
      );
    throw new UsageError(`${source.name} is not the first piece`, {
      remedy: advise`Give ${quoted(start)} as the source, or use ${OPTION.noJoin} to read this file alone.`,
    });
  }
  if (verdict === "whole") return undefined;
  if (verdict === "may-be-whole")
    return withWarning(
      source,
      `only ${source.name} was read`,
      advise`; if ${quoted(second)} continues it, use ${OPTION.join}, else ${OPTION.noJoin}`,
    );
  if (verdict === "unclear") {
    throw new UsageError(`cannot tell whether ${quoted(second)} continues ${source.name} or is another disk`, {
      remedy: advise`Use ${OPTION.join} to join them, or ${OPTION.noJoin} to read this file alone.`,
    });
  }
  const directory = new ImageDirectory(first, options);
  const pieces = names.map((name) => directory.open(`./${name}`, first));
  const volume = await firstTarVolume(pieces, options);
  if (volume !== undefined)
    return withWarning(
      { ...source, size: volume.size, file: volume, stream: () => new FileStream(volume) },
      `only ${source.name} was read`,
      `; the tar's later volumes may hold a snapshot or a newer copy. To see them, ${EXTRACT_VOLUMES}`,
    );
  if (gap !== undefined) throw incomplete(`the piece ${quoted(gap.missing)} is missing`);
  // All pieces but the last must be as long as the first, give or take one byte: if the size does not divide evenly,
  // `split -n` makes some pieces one byte longer.
  const odd = pieces.slice(0, -1).find(({ size }) => size === 0 || Math.abs(size - file.size) > 1);
  if (odd !== undefined)
    throw incomplete(`${quotedFileName(odd)} has ${odd.size} bytes, but the first piece has ${file.size}`);
  if (directory.parts.length < pieces.length) throw incomplete("two of the pieces are the same file");

  for (const piece of pieces.slice(1)) source.locks?.add(piece.fd, quotedFileName(piece));
  const name = `${source.name} to ${names.at(-1)}`;
  const size = pieces.reduce((sum, piece) => sum + piece.size, 0);
  const joined = new JoinedFiles({ name, size, parts: directory.parts }, directory.parts);
  const required = requiredSize(await readHead(joined));
  // The image's header describes more bytes than the pieces have. Blame a missing piece only if the last file is as
  // long as the first, since a shorter file would be the final piece.
  if (required !== undefined && required.minSize > size && pieces.at(-1)?.size === file.size)
    throw incomplete(
      `the last piece is missing: the ${required.name} describes ${required.minSize} bytes, not ${size}`,
    );
  const whole = { ...source, name, size, pieces: names, file: joined, stream: () => new FileStream(joined) };
  return verdict === "pieces"
    ? whole
    : withWarning(
        whole,
        `${name} were joined`,
        advise`; use ${OPTION.noJoin} if they are separate disks, else ${OPTION.join}`,
      );
}

function incomplete(message: string): SourceError {
  return new SourceError("SOURCE_TRUNCATED", message, {
    remedy: advise`Put every piece, whole, into the same directory, or use ${OPTION.noJoin} to read one file alone.`,
  });
}
