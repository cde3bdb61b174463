/**
 * The disk as it is.
 */
import type { OutputFormat } from "./output-format.ts";

export const rawOutput = {
  name: "raw",
  title: "raw disk",
  suffix: "raw",
  maxSize: () => Infinity,
  sizeUnit: 1,
  options: {},
  layout: { kind: "flat" },
} as const satisfies OutputFormat;
