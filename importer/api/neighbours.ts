/**
 * What the files beside a local source reveal about it.
 */
import path from "node:path";
import { advise, convertWith, type Remedy } from "../../formats/remedy.ts";
import type { Severity } from "../../formats/warning-codes.ts";
import { OPTION } from "../options.ts";
import { piecesAround } from "../sources/pieces-around.ts";
import type { Source } from "../sources/source.ts";
import { refuseEncryptedExtent } from "../unwrap/encrypted-extent.ts";
import { newerSnapshotWarnings } from "../unwrap/newer-snapshots.ts";
import { parallelsWarnings } from "../unwrap/parallels-files.ts";
import type { Call } from "./call.ts";
import type { ConvertOptions } from "./types.ts";

const OTHER_PIECES = "If the numbered files beside it are its other pieces,";
const CHOOSE = advise`${OTHER_PIECES} use ${OPTION.join}, else ${OPTION.noJoin}.`;

export const JOIN_PIECES: Remedy = {
  local: CHOOSE,
  job: CHOOSE,
  upload: advise`${OTHER_PIECES} join them with ${convertWith(OPTION.join)}, and upload the result.`,
};

type Reading = Pick<ConvertOptions, "format" | "join" | "overlays">;

/**
 * Adds its warnings to the call's.
 * @returns whether the source may be one piece of a split file
 * @throws FormatError for an extent of an encrypted VMDK
 */
export async function checkNeighbours(source: Source, options: Reading, call: Call): Promise<boolean> {
  if (source.path !== undefined && options.format === undefined) await refuseEncryptedExtent(source.path);
  return await warnOfNeighbours(source, options, call);
}

/** Like `checkNeighbours`, but refuses nothing. */
export async function warnOfNeighbours({ name, path: file }: Source, options: Reading, call: Call): Promise<boolean> {
  if (file === undefined) return false;
  const piece = call.follows || options.join !== undefined ? undefined : await pieceSeverity(file);
  const message = `only ${name} was read. `;
  if (piece !== undefined)
    call.warnings.add({ code: "SOURCE_MAY_BE_PIECE", message, advice: JOIN_PIECES, severity: piece });
  call.warnings.add(...(await newerSnapshotWarnings(file, (options.overlays ?? []).length > 0)));
  call.warnings.add(...parallelsWarnings(file));
  return piece !== undefined;
}

async function pieceSeverity(file: string): Promise<Severity | undefined> {
  const found = piecesAround(file);
  if (found === undefined) return undefined;
  const { beginsLikeDisk, judgePieces } = await import("../sources/piece-evidence.ts");
  const verdict = await judgePieces(path.dirname(file), found);
  if (verdict !== "may-be-whole") return verdict === "whole" ? undefined : "refusal";
  if (found.style !== "split") return undefined;
  return (await beginsLikeDisk(file)) ? "disk-warning" : "refusal";
}
