/**
 * The output directory for a VM's disks. The file names are generated, and never come from the source.
 */
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { asError, targetCall, UsageError, toCreationError } from "../../errors.ts";
import { absolutePath, osPath } from "../../system/os-path.ts";
import { isSameStorage } from "../../system/same-storage.ts";
import { refuseMissingDevice } from "../../targets/file/file-path-checks.ts";
import { isPlaceholder, targetExists } from "../../targets/file/publisher.ts";
import { leadsTo } from "../../targets/file/partial-file.ts";
import { NULL_TARGET } from "../../targets/null.ts";
import { chooseOutput } from "../../targets/output/output.ts";
import { takenOver } from "../../targets/taken-over.ts";
import type { Owned, Target } from "../../targets/target.ts";
import type { PendingSource } from "../call.ts";
import { convertOne, type ConvertHooks } from "../convert-one.ts";
import type { AllDisksOptions, ConvertOptions, ConvertResult, Progress } from "../types.ts";
import type { Warnings } from "../../warnings.ts";

type DriveKind = "disk" | "cdrom";

export class DiskDirectory implements Disposable {
  /** The files that have been committed under their final names. */
  readonly complete: string[] = [];
  readonly #name: string;
  readonly #options: AllDisksOptions;
  readonly #warnings: Warnings;
  /** The directory is kept open, so that a new directory of the same name cannot get its inode number. */
  #fd: number | undefined;

  /** @throws UsageError */
  constructor(name: string, options: AllDisksOptions, warnings: Warnings) {
    if (name === "" || name === "-" || (fs.existsSync(osPath(name)) && !fs.existsSync(osPath(`${name}/`))))
      throw new UsageError(`"${name}" is not a directory`);
    this.#name = name;
    this.#options = options;
    this.#warnings = warnings;
  }

  /** The directory for spill files: `scratch` if given, otherwise an existing directory on the disks' filesystem. */
  get spillFolder(): string {
    return this.#options.scratch ?? (this.#name === NULL_TARGET ? os.tmpdir() : this.#nearestFolder());
  }

  /**
   * Checks the output directory before the source is contacted, because a one-time download link would be wasted if the
   * directory then proved unusable.
   * @throws the same errors as `prepare`
   */
  check(): void {
    if (this.#name === NULL_TARGET) return;
    this.#checkFile(this.#fileOf(0), []);
    const folder = this.#nearestFolder();
    targetCall("write to", folder, () => fs.accessSync(osPath(`${folder}/`), fs.constants.W_OK));
  }

  /**
   * Checks the path of every output file before the first disk is read, and creates the directory.
   * @param inputs the local files that are read
   * @throws UsageError, TargetError
   */
  prepare(count: number, inputs: readonly string[], cdroms = 0): void {
    if (this.#name === NULL_TARGET) return;
    for (let index = 0; index < count; index++) this.#checkFile(this.#fileOf(index), inputs);
    for (let index = 0; index < cdroms; index++) this.#checkFile(this.#fileOf(index, "cdrom"), inputs);
    if (fs.existsSync(osPath(this.#fileOf(count)))) {
      throw new UsageError(
        `${this.#fileOf(count)} exists and would be taken for a disk of this VM, which has ${count}`,
        {
          remedy: "Choose another directory.",
        },
      );
    }
    const parent = this.#nearestFolder();
    try {
      fs.mkdirSync(osPath(this.#name), { recursive: true });
    } catch (error) {
      throw toCreationError(error, this.#name, parent);
    }
    this.#fd = targetCall("open the directory", this.#name, () => fs.openSync(osPath(this.#name), "r"));
  }

  /** @param own options for this drive, which override the call's options */
  async convert(
    index: number,
    kind: DriveKind,
    source: PendingSource,
    own: ConvertOptions,
    hooks: ConvertHooks,
  ): Promise<{ result: ConvertResult; scope: Warnings }> {
    const report = this.#options.onProgress;
    const disk = kind === "disk" && { disk: index + 1 };
    const onProgress = report && ((progress: Progress) => report({ ...progress, ...disk }));
    const onTarget = (target: Owned<Target>): void => {
      this.#requireSameDirectory(target);
      hooks.onTarget?.(target);
    };
    try {
      const options = { ...this.#options, ...own, onProgress };
      const [file, scope] = [this.#fileOf(index, kind), this.#warnings.scope()];
      return { result: await convertOne(() => source, file, options, scope, { ...hooks, onTarget }), scope };
    } catch (caught) {
      const error = asError(caught);
      if ("context" in error) error.message = `${kind} ${index + 1}: ${error.message}`;
      throw error;
    }
  }

  [Symbol.dispose](): void {
    if (this.#fd !== undefined) fs.closeSync(this.#fd);
  }

  /** Aborts a target that was opened in a recreated directory, which lacks the earlier disks. */
  #requireSameDirectory(target: Owned<Target>): void {
    if (this.#fd === undefined || leadsTo(`${this.#name}/`, this.#fd)) return;
    target.abort();
    throw takenOver(this.#name);
  }

  #checkFile(file: string, inputs: readonly string[]): void {
    if (!fs.existsSync(osPath(file))) return;
    const shared = inputs.find((input) => isSameStorage(input, file));
    if (shared !== undefined) throw new UsageError(`the target ${file} is the same as ${shared}, which is read`);
    if (!fs.statSync(osPath(file)).isFile()) throw new UsageError(`${file} exists and is not a regular file`);
    if (this.#options.force !== true && !isPlaceholder(file)) throw targetExists(file);
  }

  /**
   * Returns the directory, or its nearest existing parent. Refuses a missing path in /dev, where a mistyped device name
   * would become a directory in memory.
   */
  #nearestFolder(): string {
    let folder = absolutePath(this.#name);
    for (; !fs.existsSync(osPath(folder)); folder = path.dirname(folder))
      if (fs.existsSync(osPath(path.dirname(folder)))) refuseMissingDevice(folder);
    return folder;
  }

  #fileOf(index: number, kind: DriveKind = "disk"): string {
    if (this.#name === NULL_TARGET) return NULL_TARGET;
    const suffix = kind === "cdrom" ? "iso" : chooseOutput(this.#options).format.suffix;
    return `${this.#name.replace(/\/+$/, "")}/${kind}${index + 1}.${suffix}`;
  }
}
