/**
 * The rules of a worker that runs without a controller, as in a Job. Nobody interprets its termination message, and
 * nobody has checked that its volume is new.
 */
import { FormatError } from "../../../formats/errors.ts";
import type { Environment, ParsedSettings } from "../../contract/config.ts";
import { EXIT_OK } from "../../contract/outcome.ts";
import { standaloneEnding } from "../../contract/termination.ts";
import { UsageError } from "../../errors.ts";
import { sourceTypeOf } from "../../sources/registry.ts";
import type { Mode } from "./mode.ts";
import type { VolumePolicy } from "./volume-policy.ts";

const LARGE_SECTOR = 4096;
const UNALIGNED =
  "the disk's size is no multiple of 4 KiB, so QEMU cannot open it on storage with such sectors; there, import it with a larger IMPORTER_IMAGE_SIZE";

export function standalone(volumePolicy: VolumePolicy): Mode {
  return {
    audience: "job",
    withDefaults,
    trustsInput: true,
    warnsOfUnusedSettings: true,
    // The kubelet sets the first variable in every pod. Elsewhere the port would be open to the machine's network.
    servesMetrics: (env) => Boolean(env["KUBERNETES_SERVICE_HOST"] || env["DECANT_METRICS_PORT"]),
    sizeAdvice: (size) => (size % LARGE_SECTOR === 0 ? undefined : UNALIGNED),
    volumePolicy,
    // A block volume has no place for a checkpoint that the next pod could read.
    resumesOn: ["filesystem"],
    cleansUp: true,
    failure: standaloneEnding,
    refuseScratch: ({ message }, directory) =>
      new FormatError("FORMAT_UNSUPPORTED", message, {
        remedy: `Mount a PVC with room for the image at ${directory}, or name a directory with DECANT_SCRATCH_DIR.`,
      }),
    exitWithoutMessage: EXIT_OK,
  };
}

function withDefaults(env: Environment, { source, endpoint = "" }: ParsedSettings = {}): Environment {
  if (endpoint === "" && source !== "none")
    throw new UsageError("IMPORTER_ENDPOINT is not set", {
      remedy: "Set it to the image's URL, or pass that as an argument.",
    });
  return {
    ...env,
    ...(source === undefined && { IMPORTER_SOURCE: sourceTypeOf(endpoint) }),
    IMPORTER_CONTENTTYPE: env["IMPORTER_CONTENTTYPE"] || "kubevirt",
    PREALLOCATION: env["PREALLOCATION"] || "false",
  };
}
