/**
 * The option `ifChanged`: decides from the target's record whether a conversion is needed, and makes the next record.
 */
import fs from "node:fs";
import { advise } from "../../../formats/remedy.ts";
import { TargetError, UsageError } from "../../errors.ts";
import { parseChecksum, withAlgorithm, type Checksum } from "../../io/checksum.ts";
import { OPTION } from "../../options.ts";
import type { DiskFacts } from "../../processor/run-options.ts";
import { sourceVersionOf } from "../../sources/source-version.ts";
import type { Source } from "../../sources/source.ts";
import { loadKernel } from "../../system/kernel.ts";
import { osPath } from "../../system/os-path.ts";
import { isPlaceholder } from "../../targets/file/publisher.ts";
import { readRecord, type RecordOptions } from "../../targets/file/record.ts";
import { NULL_TARGET } from "../../targets/null.ts";
import type { Call, PendingSource } from "../call.ts";
import { readChecksumFile, type ChecksumFile } from "../checksum-file.ts";
import { checkExclusive } from "../exclusive-options.ts";
import type { ConvertOptions, ConvertResult } from "../types.ts";
import { hasDigest } from "./read-back.ts";
import { requestKey } from "./request-key.ts";
import { currentVersion, differsPerRequest, versionOf, type Query } from "./current-version.ts";
import { refuseUsedFile } from "./target-use.ts";

/** Stored data: a change of its meaning needs a new version in `record.ts`. Without `keys`, nothing is ever skipped. */
interface Content {
  readonly request?: string;
  /** The source is the same if it has one of these, and matches the stamp. */
  readonly keys?: readonly string[];
  readonly stamp?: string | undefined;
  readonly query?: Query | undefined;
  readonly disk?: DiskFacts;
}

const NO_WORK = {
  bytesRead: 0,
  bytesWritten: 0,
  bytesZeroed: 0,
  spilledBytes: 0,
  resumes: 0,
  phases: [],
  stages: { sourceWaitMs: 0, readMs: 0, unwrapMs: 0, decodeMs: 0, zeroSearchMs: 0, writeMs: 0, flushMs: 0 },
} as const;

export class IfChanged {
  /** The checksum list, which may be a pipe and so is read only here. */
  listed: ChecksumFile | undefined;
  readonly record: RecordOptions;
  readonly #call: Call;
  readonly #source: PendingSource;
  readonly #target: string;
  readonly #options: ConvertOptions;
  readonly #old: Content | undefined;
  #checksum: Checksum | undefined;
  #new: Content = {};

  /** @param target undefined for a pipe @throws UsageError unless the target is a new file, or one that may be replaced */
  constructor(call: Call, source: PendingSource, target: string | undefined, options: ConvertOptions) {
    checkExclusive(options, call.follows);
    if (target === undefined || target === NULL_TARGET || isOtherThanFile(target))
      throw new UsageError(advise`${OPTION.ifChanged} needs a file as the target, to keep its record with`);
    this.#call = call;
    this.#source = source;
    this.#target = target;
    this.#options = options;
    this.#old = readRecord(target, loadKernel());
    if (this.#old === undefined && options.force !== true && fs.existsSync(osPath(target)) && !isPlaceholder(target)) {
      const reason = advise`${OPTION.ifChanged} did not write it, or it was written since, as by a VM`;
      throw new UsageError([`${target} already exists, and `, reason], {
        remedy: advise`Move it away. If its contents may be lost, one run with ${OPTION.force} replaces it.`,
      });
    }
    this.record = { content: () => this.#new, replacesOnlyRecorded: options.force !== true };
  }

  /** Whether the target is as an earlier run has left it, and so may be replaced. */
  get ownsTarget(): boolean {
    return this.#old !== undefined;
  }

  /** A later run can verify the file only against a digest in its record. */
  get needsDigest(): boolean {
    return this.#options.digest === true || this.#options.verify === true;
  }

  /** @returns what the record and the source say, if the target is up to date @throws UsageError, SourceError */
  async unchanged(): Promise<Omit<ConvertResult, "seconds" | "target" | "warnings" | "notes"> | undefined> {
    const name = this.#name;
    if (name === undefined) return undefined;
    const { checksum, checksumFile } = this.#options;
    if (checksumFile !== undefined) this.listed = await readChecksumFile(checksumFile, name, [], this.#call);
    const given = checksum === undefined ? undefined : parseChecksum(withAlgorithm(checksum));
    this.#checksum = this.listed?.checksumOf(name) ?? given;
    const { request, keys, stamp, query, disk } = this.#old ?? {};
    // Asking the server could use up a one-time link, so it is asked only if its answer may save the download.
    if (request !== requestKey(name, this.#options, this.#checksum) || !Array.isArray(keys)) return undefined;
    if (!Array.isArray(disk?.wrappers) || typeof (stamp ?? "") !== "string") return undefined;
    const { wrappers, format, virtualSize, size, firmware, digest } = disk;
    if (this.needsDigest && typeof digest !== "string") return undefined;
    const current = await currentVersion(this.#call, name, this.#checksum !== undefined);
    if (current.stamp?.matches(stamp ?? "", 0) === false) return undefined;
    const isSame =
      current.keys.some((key) => keys.includes(key)) || (await differsPerRequest(this.#call, name, query, current));
    if (!isSame) return undefined;
    if (this.#options.verify === true && !(await this.#isIntact(String(digest)))) return undefined;
    return {
      source: current.name,
      ...sourceVersionOf(current.source, this.#checksum),
      unchanged: true,
      wrappers,
      format,
      virtualSize,
      size,
      firmware,
      ...NO_WORK,
      ...(this.#options.digest === true && digest !== undefined && { digest }),
    };
  }

  /** @throws UsageError, TargetError */
  async requireUnused(): Promise<void> {
    if (this.#old !== undefined && this.#options.force !== true) await refuseUsedFile(this.#target);
  }

  /** @param source that of the last attempt, which may be newer than the one that `unchanged` saw */
  readonly beforeCommit = async (source: Source, disk: DiskFacts): Promise<void> => {
    // A VM may have been created during the download.
    await this.requireUnused();
    const name = this.#name;
    const { keys, stamp, query } = versionOf(source, this.#checksum !== undefined);
    if (name !== undefined && keys.length > 0) {
      this.#new = { request: requestKey(name, this.#options, this.#checksum), keys, stamp: stamp?.stamp, query, disk };
      return;
    }
    const advice = advise`the source has no version, so ${OPTION.ifChanged} converts it each time`;
    this.#call.warnings.add({ code: "SOURCE_UNVERSIONED", message: "", advice });
  };

  /** A file that differs is kept, since it may hold a VM's writes that left its date alone. @throws TargetError */
  async #isIntact(digest: string): Promise<boolean> {
    const isIntact = await hasDigest(this.#target, digest, this.#options, this.#call);
    if (isIntact || this.#options.force === true) return isIntact;
    throw new TargetError(
      "TARGET_IO",
      `verification failed: ${this.#target} no longer holds the disk that was written to it`,
      {
        remedy: advise`Check its storage. If its contents may be lost, one run with ${OPTION.force} replaces it.`,
        context: { path: this.#target },
      },
    );
  }

  /** Undefined for a stream, and for a disk of several files, which one version does not cover. */
  get #name(): string | undefined {
    const { overlays = [], join } = this.#options;
    return typeof this.#source === "string" && overlays.length === 0 && join !== true ? this.#source : undefined;
  }
}

function isOtherThanFile(name: string): boolean {
  return fs.existsSync(osPath(name)) && !fs.statSync(osPath(name)).isFile();
}
