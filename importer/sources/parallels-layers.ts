/**
 * A Parallels image does not show that it is one layer of a disk with snapshots, but its folder does.
 */
import fs from "node:fs";
import path from "node:path";
import { quoted } from "../../formats/archives/shown-names.ts";
import type { Warning } from "../../formats/disk-format.ts";

export function otherLayerWarnings(file: string): Warning[] {
  // Unlike a listing, this does not fail in a folder that cannot be read.
  const layers = file.endsWith(".hds") ? fs.globSync("*.hds", { cwd: path.dirname(file) }) : [];
  const other = layers.find((name) => name !== path.basename(file));
  if (other === undefined) return [];
  const message = `${quoted(other)} lies beside the image and was not read; if the VM has snapshots, merge them first`;
  return [{ code: "PARALLELS_OTHER_LAYERS", message }];
}
