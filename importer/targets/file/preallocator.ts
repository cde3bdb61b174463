/**
 * Allocates a file's space ahead with fallocate. Where that is missing, the disk's zeros have to be written instead.
 */
import fs from "node:fs";
import path from "node:path";
import { advise } from "../../../formats/remedy.ts";
import { TargetError, toTargetError } from "../../errors.ts";
import { OPTION } from "../../options.ts";
import { filesystemAt } from "../../system/filesystem.ts";
import { isUnsupported, kernelError } from "../../system/kernel.ts";
import type { Warnings } from "../../warnings.ts";
import type { Preallocation } from "../target.ts";
import type { FileStorage } from "../writer/file-storage.ts";
import type { WriterHandle } from "../writer/writer-handle.ts";
import type { OpenFile } from "./partial-file.ts";
import { ignoresFallocate } from "./smb.ts";

export class Preallocator {
  /** False if the disk's zeros must be written. */
  startsZeroed: boolean;
  readonly #file: OpenFile;
  readonly #mode: Preallocation;
  readonly #writer: WriterHandle<FileStorage>;
  readonly #warnings: Warnings;
  #reserved = 0;

  constructor(file: OpenFile, mode: Preallocation, writer: WriterHandle<FileStorage>, warnings: Warnings) {
    this.#file = file;
    this.#mode = mode;
    this.#writer = writer;
    this.#warnings = warnings;
    this.startsZeroed = mode !== "full";
  }

  /** Preallocates the part by which the disk has grown. */
  async reserve(size: number): Promise<void> {
    if (this.#mode === "off" || size <= this.#reserved) return;
    this.#checkSpace(size);
    const isProbe = this.#reserved === 0;
    this.#reserved = size;
    if (this.#mode === "full" || !this.startsZeroed) return;
    const errno = ignoresFallocate(path.dirname(this.#file.finalPath))
      ? "ENOSYS"
      : await this.#writer.call("allocate", size);
    if (errno === undefined) return;
    if (!isProbe || !isUnsupported(errno))
      throw toTargetError(kernelError(errno, "fallocate"), `preallocate ${size} bytes for`, this.#file.name);
    const message = `fallocate is not supported for ${this.#file.name}; preallocating by writing zeros`;
    this.#warnings.add({ code: "TARGET_NOTE", message });
    this.startsZeroed = false;
  }

  #checkSpace(size: number): void {
    const allocated = fs.fstatSync(this.#file.fd).blocks * 512;
    const { free } = filesystemAt(path.dirname(this.#file.finalPath));
    if (size - allocated <= free) return;
    throw new TargetError(
      "TARGET_NO_SPACE",
      `${this.#file.name} needs ${size} bytes, and its filesystem has ${free} left`,
      {
        remedy: {
          local: advise`Free up space, choose a target on a larger filesystem, or omit ${OPTION.preallocate}.`,
          job: "Free up space on the volume's filesystem, or unset PREALLOCATION.",
          pod: "Free up space on the volume's filesystem, or create the DataVolume without preallocation.",
        },
        context: { path: this.#file.name, size, free },
      },
    );
  }
}
