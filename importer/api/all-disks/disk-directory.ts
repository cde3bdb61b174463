/**
 * The directory that gets a VM's disks. Their names never come from the source.
 */
import fs from "node:fs";
import path from "node:path";
import { asError, targetCall, UsageError } from "../../errors.ts";
import { absolutePath, osPath } from "../../system/os-path.ts";
import { isSameStorage } from "../../system/same-storage.ts";
import { refuseMissingDevice } from "../../targets/file/file-path-checks.ts";
import { targetExists } from "../../targets/file/file.ts";
import { NULL_TARGET } from "../../targets/null.ts";
import type { PendingSource } from "../call.ts";
import { convertOne } from "../convert-one.ts";
import type { ConvertHooks } from "../convert-one.ts";
import type { AllDisksOptions, ConvertOptions, ConvertResult, Progress } from "../types.ts";

export class DiskDirectory {
  /** The files that have their final names. */
  readonly complete: string[] = [];
  readonly #name: string;
  readonly #options: AllDisksOptions;

  /** @throws UsageError */
  constructor(name: string, options: AllDisksOptions) {
    if (name === "" || name === "-" || (fs.existsSync(osPath(name)) && !fs.existsSync(osPath(`${name}/`))))
      throw new UsageError(`"${name}" is not a directory`);
    this.#name = name;
    this.#options = options;
  }

  /**
   * Checks every name before the first disk is read, and creates the directory.
   * @param inputs the local files that are read
   * @throws UsageError, TargetError
   */
  prepare(count: number, inputs: readonly string[]): void {
    if (this.#name === NULL_TARGET) return;
    for (let index = 0; index < count; index++) {
      const file = this.#fileOf(index);
      if (!fs.existsSync(osPath(file))) continue;
      const shared = inputs.find((input) => isSameStorage(input, file));
      if (shared !== undefined) throw new UsageError(`the target ${file} is the same as ${shared}, which is read`);
      if (!fs.statSync(osPath(file)).isFile()) throw new UsageError(`${file} exists and is not a regular file`);
      if (this.#options.force !== true) throw targetExists(file);
    }
    if (fs.existsSync(osPath(this.#fileOf(count)))) {
      throw new UsageError(
        `${this.#fileOf(count)} exists and would be taken for a disk of this VM, which has ${count}`,
        {
          remedy: "Choose another directory.",
        },
      );
    }
    // A mistyped device must not become a directory in memory.
    for (let folder = absolutePath(this.#name); !fs.existsSync(osPath(folder)); folder = path.dirname(folder))
      if (fs.existsSync(osPath(path.dirname(folder)))) refuseMissingDevice(folder);
    targetCall("create", this.#name, () => fs.mkdirSync(osPath(this.#name), { recursive: true }));
  }

  /** @param own replaces options of the whole call */
  async convert(
    index: number,
    source: PendingSource,
    own: ConvertOptions,
    hooks: ConvertHooks,
  ): Promise<ConvertResult> {
    const report = this.#options.onProgress;
    const onProgress = report && ((progress: Progress) => report({ ...progress, disk: index + 1 }));
    try {
      return await convertOne(() => source, this.#fileOf(index), { ...this.#options, ...own, onProgress }, hooks);
    } catch (caught) {
      const error = asError(caught);
      if ("context" in error) error.message = `disk ${index + 1}: ${error.message}`;
      throw error;
    }
  }

  #fileOf(index: number): string {
    if (this.#name === NULL_TARGET) return NULL_TARGET;
    return `${this.#name.replace(/\/+$/, "")}/disk${index + 1}.${this.#options.outputFormat ?? "raw"}`;
  }
}
