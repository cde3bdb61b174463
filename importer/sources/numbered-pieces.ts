/**
 * A file that was cut into numbered pieces, as one source.
 */
import { classifyHead, mayBeDisk } from "../../formats/archives/classify-member.ts";
import { quoted } from "../../formats/archives/shown-names.ts";
import { SourceError } from "../errors.ts";
import { FileStream } from "../io/file-stream.ts";
import { JoinedFiles } from "../io/joined-files.ts";
import type { RandomAccess } from "../io/random-access.ts";
import { readHead } from "../unwrap/detect-image.ts";
import { accessTo, nameOf } from "../unwrap/follow.ts";
import { ImageDirectory } from "../unwrap/image-directory.ts";
import type { FollowOptions, ImageFilePart } from "../unwrap/image-directory.ts";
import { piecesFrom } from "./piece-names.ts";
import type { Source } from "./source.ts";

/**
 * @param first the path of `source`, whose bytes `file` has
 * @returns undefined unless it is the first of several pieces
 * @throws SourceError if a piece is missing or short; FormatError and UsageError as `ImageDirectory.open`
 */
export async function joinPieces(
  source: Source,
  first: string,
  file: RandomAccess,
  options: FollowOptions,
): Promise<Source | undefined> {
  const found = piecesFrom(first);
  if (found === undefined) return undefined;
  const { names, missing } = found;
  const directory = new ImageDirectory(first, options);
  const pieces = names.map((name) => directory.open(`./${name}`, first));
  if (pieces[1] !== undefined && (await areAlike(file, pieces[1]))) return undefined;
  if (missing !== undefined) throw incomplete(`the piece ${quoted(missing)} is missing`);
  // `split -n` spreads the remainder, so lengths may differ by one byte.
  const odd = pieces.slice(0, -1).find(({ size }) => size === 0 || Math.abs(size - file.size) > 1);
  if (odd !== undefined) throw incomplete(`${nameOf(odd)} has ${odd.size} bytes, but the first piece has ${file.size}`);
  if (directory.parts.length < pieces.length) throw incomplete("two of the pieces are the same file");

  const name = `${source.name} to ${names.at(-1)}`;
  const size = pieces.reduce((sum, piece) => sum + piece.size, 0);
  const joined = new JoinedFiles({ name, size, parts: directory.parts }, directory.parts);
  return { ...source, name, size, file: joined, stream: () => new FileStream(joined) };
}

/** Numbered files that each begin a disk of the same kind are separate images. */
async function areAlike(first: RandomAccess, second: ImageFilePart): Promise<boolean> {
  const one = classifyHead(await readHead(first));
  const other = classifyHead(await readHead(accessTo(second)));
  return mayBeDisk(one) && one.kind === other.kind && one.isCertain === other.isCertain;
}

function incomplete(message: string): SourceError {
  return new SourceError("SOURCE_TRUNCATED", message, { remedy: "Put every piece, whole, into the same directory." });
}
