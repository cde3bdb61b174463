/**
 * What a worker is asked to do: its variables, its Secret and its arguments, as one typed object.
 */
import { quoted } from "../../formats/archives/shown-names.ts";
import { advise } from "../../formats/remedy.ts";
import { OPTION } from "../options.ts";
import { acceptedCodes } from "../../formats/warning-codes.ts";
import { acceptedIn, strictnessIn, unpacksArchive, type WorkerConfig } from "../contract/config.ts";
import { readTruth } from "../contract/shared-options.ts";
import { requireSource, SOURCE_KINDS } from "../contract/validate-config.ts";
import { UsageError } from "../errors.ts";
import { sourceTypeOf, type SourceTypeName } from "../sources/registry.ts";
import type { Mode } from "./modes/mode.ts";
import { readSourceConfig } from "./source/source-secret.ts";
import type { Worker, WorkerArguments } from "./worker.ts";

export interface ImportRequest extends WorkerConfig {
  readonly options: WorkerConfig["options"] & Omit<WorkerArguments["options"], keyof WorkerConfig["options"]>;
}

/** @throws UsageError, SourceError SOURCE_DENIED */
export function readImportRequest(worker: Worker): ImportRequest {
  const { mode, args } = worker;
  const env = mode.withDefaults?.(worker.env, args?.settings) ?? worker.env;
  // A tenant gets no option that reads local files, such as `follow`, and no login from a netrc file in the container.
  const flags = mode.trustsInput ? args?.options : { env: { ...env, NETRC: "" } };
  const strictness = parseStrict(strictnessIn(env)) && { strict: true };
  const config = readSourceConfig({ ...worker, env });
  const accept = acceptedCodes(mode.trustsInput ? args?.options.accept : undefined, acceptedIn(env));
  return { ...config, options: { ...flags, ...config.options, ...strictness, ...(accept.length > 0 && { accept }) } };
}

/** A mistyped value is refused, since it would otherwise let a disk with warnings pass. @throws UsageError */
export function parseStrict(text = ""): boolean {
  const value = text === "" ? false : readTruth(text);
  if (value !== undefined) return value;
  throw new UsageError(`strict mode must be true or false, not ${quoted(text)}`, {
    remedy: advise`Correct ${OPTION.strict}.`,
  });
}

/** Only a trusted request may name the sources that a DataVolume lacks, such as a path. @throws UsageError */
export function requestedSourceType(request: ImportRequest, { trustsInput }: Mode): SourceTypeName | "none" {
  if (!trustsInput) return requireSource(request);
  if (request.contentType === "archive" && !unpacksArchive(request))
    throw new UsageError("IMPORTER_CONTENTTYPE=archive needs an http or https URL");
  const { verify, digest, overlays } = request.options;
  if ((unpacksArchive(request) || request.source === "none") && (verify ?? digest ?? overlays) !== undefined)
    throw new UsageError(
      advise`${OPTION.verify}, ${OPTION.digest} and ${OPTION.overlay} need a disk image as the source`,
    );
  if (unpacksArchive(request) && (request.options.extentSizeHint ?? request.options.nocow) !== undefined)
    throw new UsageError("-o applies to a disk, not to the files of an archive");
  const type = SOURCE_KINDS.some((kind) => kind === request.source) ? undefined : sourceTypeOf(request.endpoint);
  return type === request.source ? type : requireSource(request);
}
