/**
 * Notes the options of a conversion that had no effect on its kinds of source and target. An option that is not listed
 * here always applies, or is refused or reported where it is used.
 */
import type { Warning } from "../../formats/disk-format.ts";
import { advise, wordRemedy, type Remedy } from "../../formats/remedy.ts";
import { OPTION, readLimitOption } from "../options.ts";
import { sourceTypeOf, type SourceTypeName } from "../sources/registry.ts";
import type { BaseTarget } from "../targets/target.ts";
import { pathOrUrl, type Call, type PendingSource } from "./call.ts";
import type { ConvertOptions } from "./types.ts";

/** What a conversion has used. A `layout` is a container image in local files, and a `url` starts with http. */
type Trait = SourceTypeName | "layout" | "stream" | "url" | "nbds" | "archive" | `to ${BaseTarget["kind"]}`;
type Key = keyof ConvertOptions & keyof typeof OPTION;
type Rule = readonly [keys: readonly Key[], needs: string, anyOf: readonly Trait[]];

const WEB = ["http", "s3", "gcs", "registry"] as const;
const SERVERS = [...WEB, "imageio", "vddk"] as const;
const LOCAL = ["file", "stdin", "layout"] as const;

const RULES: readonly Rule[] = [
  [["service"], "an http(s) URL", ["url"]],
  [["region"], "an S3 source", ["s3"]],
  [["architecture"], "a container image", ["registry", "layout"]],
  [["thumbprint"], "a vi:// source", ["vddk"]],
  [["cacert", "cert", "key", "insecure"], "a server with TLS", [...SERVERS, "nbds"]],
  [["headers"], "a web server, an object store or a registry", WEB],
  [["netrcFile"], "a plain http(s) or vi:// source", ["http", "vddk"]],
  [["outageTimeout", "connections"], "an HTTP server", SERVERS],
  [["stallTimeout"], "a server", [...SERVERS, "nbd"]],
  [["limitRate"], "a source with data", [...SERVERS, "nbd", ...LOCAL, "stream"]],
  [["follow", "followDir"], "the path of a local image", ["file"]],
  [["forceShare", "fileOrder"], "a local disk image", ["file", "stdin"]],
  [["directSource"], "a local source", LOCAL],
  [["member"], "an archive, a container image or a VM", ["archive", "registry", "layout", "vddk"]],
  [["configuration"], "an OVA or OVF", ["archive"]],
  [["assumeZero", "unwrittenIsZero"], "a device as the target", ["to block-device"]],
  [["direct", "preallocate"], "a file or a device as the target", ["to file", "to block-device"]],
];

const ARCHIVES = ["tar", "zip", "7z"];

interface Conversion {
  readonly source: PendingSource;
  readonly wrappers: readonly string[];
  readonly target: BaseTarget["kind"];
  /** The options that get no note. */
  readonly unnoted?: readonly string[] | undefined;
}

export function unusedOptionNotes(
  options: ConvertOptions,
  { source, wrappers, target, unnoted = [] }: Conversion,
  access?: Call["access"],
): Warning[] {
  const { overlays = [], checksumFile, service } = options;
  const traitsOf = (name: PendingSource): Trait[] => {
    if (typeof name !== "string") return ["stream"];
    const type = access?.typeOf(name) ?? sourceTypeOf(name, service);
    if (/^https?:/i.test(name)) return [type, "url"];
    if (type === "nbd" && /^nbds/i.test(name)) return [type, "nbds"];
    return [type === "registry" && !/^\w+:\/\/[^/]/.test(name) ? "layout" : type];
  };
  const traits = new Set<Trait>([
    ...[source, ...overlays.map(pathOrUrl)].flatMap(traitsOf),
    // A list of checksums uses only the network options.
    ...(checksumFile === undefined ? [] : traitsOf(pathOrUrl(checksumFile)).filter((trait) => trait !== "file")),
    `to ${target}`,
  ]);
  if (wrappers.some((name) => ARCHIVES.includes(name))) traits.add("archive");
  const isGiven = (key: Key): boolean => {
    if (unnoted.includes(key)) return false;
    const value = options[key] ?? false;
    return typeof value === "object" ? Object.keys(value).length > 0 : value !== false && value !== "off";
  };
  return RULES.filter(([, , anyOf]) => !anyOf.some((trait) => traits.has(trait))).flatMap(([keys, needs]) =>
    keys.filter(isGiven).map((key) => noteOn(key === "limitRate" ? readLimitOption(options) : OPTION[key], needs)),
  );
}

function noteOn(option: Remedy, needs: string): Warning {
  // A Job was given the flag, although advice names its variable.
  const given = { local: option, pod: option, job: wordRemedy(option, "command") ?? option };
  return { code: "OPTION_UNUSED", message: "", advice: advise`${given} has no effect: it needs ${needs}` };
}
