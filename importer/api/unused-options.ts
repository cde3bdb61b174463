/**
 * Notes the options of a conversion that had no effect on its kinds of source and target. An option that is not listed
 * here always applies, or is refused or reported where it is used.
 */
import type { Warning } from "../../formats/disk-format.ts";
import { sourceTypeOf } from "../sources/registry.ts";
import type { SourceTypeName } from "../sources/registry.ts";
import type { BaseTarget } from "../targets/target.ts";
import { nameOf } from "./call.ts";
import type { Call, PendingSource } from "./call.ts";
import type { ConvertOptions } from "./types.ts";

/** What a conversion has used. A `layout` is a container image in local files, and a `url` starts with http. */
type Trait = SourceTypeName | "layout" | "stream" | "url" | "archive" | `to ${BaseTarget["kind"]}`;
type Rule = readonly [
  flags: { readonly [Key in keyof ConvertOptions]: string },
  needs: string,
  anyOf: readonly Trait[],
];

const WEB = ["http", "s3", "gcs", "registry"] as const;
const SERVERS = [...WEB, "imageio", "vddk"] as const;
const LOCAL = ["file", "stdin", "layout"] as const;

const RULES: readonly Rule[] = [
  [{ service: "--source" }, "an http(s) URL", ["url"]],
  [{ region: "--region" }, "an S3 source", ["s3"]],
  [{ architecture: "--architecture" }, "a container image", ["registry", "layout"]],
  [{ thumbprint: "--thumbprint" }, "a vi:// source", ["vddk"]],
  [{ cacert: "--cacert", cert: "--cert", key: "--key", insecure: "--insecure" }, "an HTTPS server", SERVERS],
  [{ headers: "--header-file" }, "a web server, an object store or a registry", WEB],
  [{ netrcFile: "--netrc-file" }, "a plain http(s) or vi:// source", ["http", "vddk"]],
  [{ outageTimeout: "--outage-timeout" }, "an HTTP server", SERVERS],
  [{ stallTimeout: "--stall-timeout" }, "a server", [...SERVERS, "nbd"]],
  [{ limitRate: "--limit-rate" }, "a source with data", [...SERVERS, "nbd", ...LOCAL, "stream"]],
  [{ follow: "--follow", followDir: "--follow-dir" }, "the path of a local image", ["file"]],
  [{ forceShare: "--force-share" }, "a local disk image", ["file", "stdin"]],
  [{ directSource: "-T" }, "a local source", LOCAL],
  [{ member: "--member" }, "an archive, a container image or a VM", ["archive", "registry", "layout", "vddk"]],
  [{ configuration: "--configuration" }, "an OVA or OVF", ["archive"]],
  [
    { assumeZero: "--assume-zero", unwrittenIsZero: "--unwritten-is-zero" },
    "a device as the target",
    ["to block-device"],
  ],
  [
    { direct: "--direct", preallocate: "--preallocate", compression: "-c" },
    "a target other than null:",
    ["to file", "to block-device"],
  ],
];

/** A worker has variables for these, and reports them with its other settings. */
const WORKER_SETTINGS = ["service", "architecture", "thumbprint"];

const ARCHIVES = ["tar", "zip", "7z"];

interface Conversion {
  readonly source: PendingSource;
  readonly wrappers: readonly string[];
  readonly target: BaseTarget["kind"];
}

export function unusedOptionNotes(
  options: ConvertOptions,
  { source, wrappers, target }: Conversion,
  access?: Call["access"],
): Warning[] {
  const { overlays = [], checksumFile, service } = options;
  const traitsOf = (name: PendingSource): Trait[] => {
    if (typeof name !== "string") return ["stream"];
    const type = access?.typeOf(name) ?? sourceTypeOf(name, service);
    if (/^https?:/i.test(name)) return [type, "url"];
    return [type === "registry" && !/^\w+:\/\/[^/]/.test(name) ? "layout" : type];
  };
  const traits = new Set<Trait>([
    ...[source, ...overlays.map(nameOf)].flatMap(traitsOf),
    // A list of checksums uses only the network options.
    ...(checksumFile === undefined ? [] : traitsOf(nameOf(checksumFile)).filter((trait) => trait !== "file")),
    `to ${target}`,
  ]);
  if (wrappers.some((name) => ARCHIVES.includes(name))) traits.add("archive");
  const isGiven = (key: string): boolean => {
    if (access !== undefined && WORKER_SETTINGS.includes(key)) return false;
    const value = options[key as keyof ConvertOptions] ?? false;
    return typeof value === "object" ? Object.keys(value).length > 0 : value !== false && value !== "off";
  };
  return RULES.filter(([, , anyOf]) => !anyOf.some((trait) => traits.has(trait))).flatMap(([flags, needs]) =>
    Object.entries(flags)
      .filter(([key]) => isGiven(key))
      .map(([, flag]) => ({ code: "OPTION_UNUSED", message: `${flag} has no effect: it needs ${needs}` })),
  );
}
