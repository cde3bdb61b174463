/**
 * Looks in a local file's directory for other numbered pieces of the same split file, such as `disk.002`.
 */
import fs from "node:fs";
import path from "node:path";
import { piecesAmong, type PieceNames } from "../../formats/identify/piece-names.ts";
import { isDescriptorPath } from "./standard-input.ts";

export function piecesAround(file: string): PieceNames | undefined {
  if (isDescriptorPath(file)) return undefined;
  return piecesAmong(path.basename(file), (name) => isFile(`${path.dirname(file)}/${name}`));
}

function isFile(file: string): boolean {
  try {
    return fs.statSync(file).isFile();
  } catch {
    return false;
  }
}
