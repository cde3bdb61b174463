/**
 * Runs the import engine on one upload.
 */
import type { UploadOptions } from "../../contract/upload-http.ts";
import { acceptedCodes } from "../../../formats/warning-codes.ts";
import type { Worker } from "../worker.ts";
import { noScratchReasonOf } from "../../contract/config.ts";
import { withAlgorithm } from "../../io/checksum.ts";
import { importInto } from "../import-image.ts";
import { Call } from "../../api/call.ts";
import { CONVERT_RULES } from "../../api/check-options.ts";
import { Resources } from "../../system/resources.ts";
import { importOptions } from "../source/worker-call.ts";
import { probeVolume, removeLeftovers, volumeKind } from "../volume/volume.ts";
import { diskPath, openWorkerTarget } from "../volume/worker-target.ts";
import { syncDisk } from "../volume/sync-disk.ts";
import type { AnyTarget } from "../../extract/directory-target.ts";
import type { Source } from "../../sources/source.ts";
import { SourceError, UsageError } from "../../errors.ts";
import { ScratchNeeded } from "../../engine/stream/spill-file.ts";
import { FormatError } from "../../../formats/errors.ts";
import { quoted } from "../../../formats/archives/shown-names.ts";
import { SparseDecoder } from "../../io/sparse-stream.ts";
import { asRead, readSparse, type ByteStream } from "../../../formats/helpers/byte-stream.ts";
import { parseStrict, readImportRequest } from "../request.ts";
import { Warnings } from "../../warnings.ts";
import type { Warning } from "../../../formats/disk-format.ts";
import type { Report } from "../../processor/report.ts";

export interface UploadRequest extends UploadOptions {
  /** The body's length, if known. */
  readonly length: number | undefined;
}

/** The image needs a scratch volume, and the worker has none. */
export class ScratchLacking extends FormatError {}

export type Uploaded = Report & { readonly warnings: readonly Warning[] };

/** @throws FormatError, SourceError, TargetError, UsageError, Interrupted */
export async function convertUpload(body: ByteStream, request: UploadRequest, worker: Worker): Promise<Uploaded> {
  const { paths, log } = worker;
  const base = readImportRequest(worker);
  const { checksum, format = base.options.format, member = base.options.member } = request;
  const strict = base.options.strict === true || parseStrict(request.strict);
  // An uploader cannot loosen the strict mode of a DataVolume.
  const accept = acceptedCodes(base.options.accept, base.options.strict === true ? undefined : request.accept);
  const config = {
    ...base,
    options: { ...base.options, strict, accept, format, member, checksum: checksum && withAlgorithm(checksum) },
  };
  const kind = volumeKind(paths);
  const options = importOptions(worker, config);
  await using resources = new Resources();
  const warnings = new Warnings(worker.mode.audience);
  const call = new Call(options, CONVERT_RULES, resources, warnings, diskPath(kind, paths, config));
  const source = resources.use(uploadSource(body, request));

  // If the volume already has a disk.img, keep it for now, so that a failed upload does not destroy it.
  removeLeftovers(paths, { keepsDisk: true, needed: config.imageSize });
  const settings = { ...worker, config, volume: probeVolume(kind, paths, config) };
  const openTarget = (): AnyTarget => openWorkerTarget(kind, worker, config);
  const { report } = await importInto(openTarget, { call, source, options }, settings).catch((error: unknown) =>
    explainScratch(error, worker),
  );
  syncDisk(diskPath(kind, paths, config), log);
  return { ...report, warnings: warnings.all };
}

/**
 * Turns a request for scratch space into a refusal, because a pod that restarts with a scratch volume could not replay
 * the upload.
 */
function explainScratch(error: unknown, { env }: Worker): never {
  if (!(error instanceof ScratchNeeded)) throw error;
  const cause = noScratchReasonOf(env);
  throw new ScratchLacking("FORMAT_UNSUPPORTED", `${error.message}. This upload has no scratch volume: ${cause}`, {
    remedy: "Correct that cause, and send the image again. It can take two attempts.",
  });
}

function uploadSource(body: ByteStream, { encoding, length, size }: UploadRequest): Source {
  if (encoding !== undefined && encoding !== "sparse") throw new UsageError(`unknown encoding ${quoted(encoding)}`);
  if (size !== undefined && !/^\d{1,15}$/.test(size)) throw new UsageError(`invalid size ${quoted(size)}`);
  const decodedSize = size === undefined ? undefined : Number(size);
  const stream = encoding === undefined ? body : decodedBody(body, decodedSize);
  return {
    name: "the upload",
    path: undefined,
    size: encoding === undefined ? length : decodedSize,
    file: undefined,
    stream: () => stream,
    async confirm(): Promise<undefined> {
      const rest = new Uint8Array(64 * 1024);
      while ((await readSparse(stream, rest)) !== 0);
    },
    close: () => void stream.close(),
  };
}

/** Ends only when the body does. A reader may close a stream at its end, which would cancel an unfinished upload. */
function decodedBody(body: ByteStream, size: number | undefined): ByteStream {
  const decoder = new SparseDecoder(body);
  const read = async (into: Uint8Array, maxZeros?: number): Promise<number> => {
    const count = await decoder.readSparse(into, maxZeros);
    if (count !== 0) return count;
    if ((await body.read(into)) > 0) throw new UsageError("data follows the end of the sparse stream");
    if (decoder.position !== (size ?? decoder.position))
      throw new SourceError("SOURCE_CHANGED", `the client announced ${size} bytes and sent ${decoder.position}`);
    return 0;
  };
  return { read: (into) => asRead(read(into), into), readSparse: read, close: () => decoder.close() };
}
