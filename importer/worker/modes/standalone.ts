/**
 * The rules of a worker that runs without a controller, as in a Job. Nobody interprets its termination message, and
 * nobody has checked that its volume is new.
 */
import { FormatError } from "../../../formats/errors.ts";
import { requireSource, SOURCE_KINDS, unpacksArchive } from "../../contract/config.ts";
import type { Environment, WorkerConfig } from "../../contract/config.ts";
import { EXIT_OK } from "../../contract/outcome.ts";
import { standaloneEnding } from "../../contract/termination.ts";
import { UsageError } from "../../errors.ts";
import { sourceTypeOf } from "../../sources/registry.ts";
import type { SourceTypeName } from "../../sources/registry.ts";
import type { Mode } from "./mode.ts";

export function standalone(force: boolean): Mode {
  return {
    audience: "job",
    withDefaults,
    sourceOf,
    takesVmUrl: true,
    existingDisk: force ? "replace" : "refuse",
    resumesOn: [],
    failure: (error, _, secrets) => standaloneEnding(error, secrets),
    refuseScratch: ({ message }, directory) =>
      new FormatError("FORMAT_UNSUPPORTED", message, {
        remedy: `Mount a volume with room for the image at ${directory}, or name a directory with DECANT_SCRATCH_DIR.`,
      }),
    exitWithoutMessage: EXIT_OK,
  };
}

function withDefaults(env: Environment): Environment {
  const endpoint = env["IMPORTER_ENDPOINT"] ?? "";
  if (endpoint === "" && env["IMPORTER_SOURCE"] !== "none")
    throw new UsageError("IMPORTER_ENDPOINT is not set", { remedy: "Set it to the image's URL." });
  return {
    ...env,
    IMPORTER_SOURCE: env["IMPORTER_SOURCE"] || sourceTypeOf(endpoint),
    IMPORTER_CONTENTTYPE: env["IMPORTER_CONTENTTYPE"] || "kubevirt",
    PREALLOCATION: env["PREALLOCATION"] || "false",
  };
}

/** A Job's author chooses the pod's mounts, and so may also name the sources that a DataVolume must not, such as a path. */
function sourceOf(config: WorkerConfig): SourceTypeName | "none" {
  if (config.contentType === "archive" && !unpacksArchive(config))
    throw new UsageError("IMPORTER_CONTENTTYPE=archive needs an http or https URL");
  const type = SOURCE_KINDS.some((kind) => kind === config.source) ? undefined : sourceTypeOf(config.endpoint);
  return type === config.source ? type : requireSource(config);
}
