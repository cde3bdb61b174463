/**
 * The library's options for each output format of the registry, so that a new format is tested without further work.
 */
import { outputFormats } from "../../../formats/output/registry.ts";

export const OUTPUTS = outputFormats.flatMap((format) => {
  const { name: outputFormat, subformat, title, compression } = format;
  const options = { outputFormat, formatOptions: subformat === undefined ? {} : { subformat } };
  const compressed = {
    format,
    title: `compressed ${title}`,
    options: { ...options, compression: compression?.types[0] },
  };
  return [{ format, title, options }, ...(compression === undefined || compression.isAlways ? [] : [compressed])];
});

export const VHD = { outputFormat: "vpc", formatOptions: { subformat: "fixed" } };
export const VMDK = { outputFormat: "vmdk", formatOptions: { subformat: "streamOptimized" } };
