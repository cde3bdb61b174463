/**
 * Refuses a target whose name promises something other than what would be written.
 */
import { isBareDisk, outputFormats } from "../../formats/output/registry.ts";
import { advise, type Remedy } from "../../formats/remedy.ts";
import { UsageError } from "../errors.ts";
import { OPTION } from "../options.ts";
import { formatsAdvice } from "../targets/output/output.ts";
import type { ConvertOptions } from "./types.ts";

/** How qemu-img, Proxmox VE and container tools name storage. To decant they would be relative paths. */
const STORAGE_NAMES: readonly (readonly [pattern: RegExp, remedy: string])[] = [
  [/^rbd:/, "For a Ceph image, specify the device that rbd map POOL/NAME prints."],
  [/^nbds?(?:\+\w+)?:/, "For an NBD export, attach it with nbd-client, and specify its device."],
  [/^[\w.-]+:(?:\d+\/)?(?:vm|base)-\d+-/, "For a Proxmox VE volume, specify what pvesm path STORAGE:VOLUME prints."],
  [
    /^(?:oci(?:-archive)?|docker(?:-archive|-daemon)?|containers-storage|oras):/i,
    "For a container image, write a file, and build the image from that.",
  ],
  [/^[a-z][\w+]*:\/\//, "Specify the path of a file or a block device."],
];

/** No output format is a compressed file or an archive. */
const WRAPPER_SUFFIX = /\.(?:ova|gz|xz|zst|zstd|bz2|lz4|lzma|zip|7z|tar|tgz|txz)$/i;

/** Says how to get the storage's device. Undefined for an ordinary path. */
export function storageRemedy(target: string): string | undefined {
  return STORAGE_NAMES.find(([pattern]) => pattern.test(target))?.[1];
}

/** @throws UsageError */
export function checkTargetName(target: string, format: ConvertOptions["outputFormat"]): void {
  const ofStorage = storageRemedy(target);
  if (ofStorage !== undefined) {
    // The message omits the rest of the name, which can hold a password or a Ceph key.
    const start = target.slice(0, target.indexOf(":") + 1);
    throw new UsageError(`a target that starts with "${start}" is neither a local file nor a block device`, {
      remedy: `${ofStorage} If a local path is meant, start it with ./`,
      context: { path: target.replace(/(?<=\/\/).*@|:key=.*|\?.*/gs, "") },
    });
  }
  if (WRAPPER_SUFFIX.test(target)) {
    throw new UsageError(`${target} is named like a compressed file or an archive, which decant does not write`, {
      remedy: "Choose another name, and then compress or pack the disk.",
      context: { path: target },
    });
  }
  const remedy = formatRemedy(target);
  // VMware's flat extents are raw.
  if (format !== undefined || remedy === undefined || /-flat\.vmdk$/i.test(target)) return;
  throw new UsageError(`${target} is named like another format, but would be a raw disk`, {
    remedy: advise`${remedy} For a raw disk under this name, use ${OPTION.raw}.`,
    context: { path: target },
  });
}

/** How to get the format that a suffix promises. Undefined for a suffix that suits a raw disk. */
function formatRemedy(target: string): Remedy | undefined {
  const suffix = /\.(\w+)$/
    .exec(target)?.[1]
    ?.toLowerCase()
    .replace(/^qcow$/, "qcow2");
  const named = outputFormats.filter((one) => !isBareDisk(one) && (one.suffix === suffix || one.name === suffix));
  if (named.length > 0) return formatsAdvice(named);
  return suffix === "qed" ? "Write a raw disk under another name, and give that to qemu-img convert." : undefined;
}
