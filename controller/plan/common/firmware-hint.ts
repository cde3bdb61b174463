/** The firmware annotation of a PVC or snapshot, to be copied to its clones and snapshots. */
import { knownFirmware } from "../../../importer/contract/termination.ts";
import type { KubeObject, StringMap } from "../../api/kube.ts";
import { annotationsOf } from "../../api/metadata.ts";
import { ANNOTATIONS } from "../../api/names.ts";

export function firmwareHint(holder: KubeObject | undefined): StringMap {
  const hint = knownFirmware(annotationsOf(holder)[ANNOTATIONS.firmware]);
  return hint === undefined ? {} : { [ANNOTATIONS.firmware]: hint };
}
