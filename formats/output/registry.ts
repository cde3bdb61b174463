/**
 * The formats that decant writes. The command's and the library's choices, suffixes and limits all derive from this list.
 */
import type { OutputFormat } from "./output-format.ts";
import { qcow2Output } from "./qcow2.ts";
import { rawOutput } from "./raw.ts";
import { sparseVmdkOutput } from "./sparse-vmdk.ts";
import { streamVmdkOutput } from "./stream-vmdk.ts";
import { vdiOutput } from "./vdi.ts";
import { dynamicVhdOutput, fixedVhdOutput } from "./vhd.ts";
import { vhdxOutput } from "./vhdx.ts";

/** Of several formats with one name, the first is the default, as in qemu-img. */
const FORMATS = [
  rawOutput,
  qcow2Output,
  vhdxOutput,
  dynamicVhdOutput,
  fixedVhdOutput,
  sparseVmdkOutput,
  streamVmdkOutput,
  vdiOutput,
] as const;

export type OutputFormatName = (typeof FORMATS)[number]["name"];

export const outputFormats: readonly OutputFormat[] = FORMATS;

export const OUTPUT_FORMAT_NAMES: readonly OutputFormatName[] = [...new Set(FORMATS.map(({ name }) => name))];

export const DEFAULT_OUTPUT_FORMAT = rawOutput.name;

/** Whether the file is the disk and nothing else. Only such a format can go to a device, or be resumed. */
export function isBareDisk({ layout }: OutputFormat): boolean {
  return layout.kind === "flat" && layout.trailer === undefined;
}
