/**
 * The file that keeps the first bytes of a download for a later process: a header, and then whole blocks, each followed
 * by a CRC-32. The CRC also covers the block's offset and the header's random ID, so no block counts unless it was
 * written completely, at this place and into this file. Nothing depends on the order in which writes reach the storage.
 *
 * A new file is a draft, with `~` after its name. It replaces an earlier copy only when it is published.
 */
import { randomBytes } from "node:crypto";
import fs from "node:fs";
import { promisify } from "node:util";
import { crc32 } from "node:zlib";
import { isZero, MIB } from "../../../formats/helpers/bytes.ts";
import { loadKernel } from "../../system/kernel.ts";
import { osPath } from "../../system/os-path.ts";
import type { SourceVersion } from "../../targets/checkpoint-store.ts";
import { leadsTo } from "../../targets/file/partial-file.ts";
import { isOwnFile } from "../../targets/own-file.ts";
import { writeFully, writeFullyAsync } from "../../system/positioned-io.ts";

export const BLOCK = MIB / 2;
/** One sync runs while the next interval is written, so at most two intervals are dirty, or lost with the power. */
export const SYNC_INTERVAL = 24 * MIB;

const CRC_LENGTH = 4;
const RECORD = BLOCK + CRC_LENGTH;
const MAGIC = "decant copy 2";
/** The magic, the download's key, the file's ID and, since version 2, the stamp of the remote file's version. */
const HEADER = /^decant copy [12] ([0-9a-f]{64}) [0-9a-f]{32}(?: (\S+))?\n/;
const ID_OFFSET = MAGIC.length + 1 + 64 + 1;
const MAX_HEADER_LENGTH = 256;

const { O_NOFOLLOW, O_NONBLOCK, O_RDWR } = fs.constants;
const fdatasync = promisify(fs.fdatasync);

/** Methods that change the file throw the errors of node:fs. */
export class CopyFile {
  /** How many bytes of the download the file holds: a multiple of BLOCK. */
  length: number;
  readonly #fd: number;
  #header: string;
  readonly #path: string;
  #isDraft: boolean;
  #syncing: Promise<void> | undefined;
  #writing: Promise<void> | undefined;
  #isClosed = false;
  #unsynced = 0;

  private constructor(path: string, fd: number, header: string, isDraft: boolean) {
    this.#path = path;
    this.#fd = fd;
    this.#header = header;
    this.#isDraft = isDraft;
    this.length = Math.max(0, Math.floor((fs.fstatSync(fd).size - header.length) / RECORD)) * BLOCK;
  }

  /** @returns undefined unless the path holds a copy that this user made */
  static open(path: string): CopyFile | undefined {
    using opening = new DisposableStack();
    try {
      const fd = opening.adopt(fs.openSync(osPath(path), O_RDWR | O_NOFOLLOW | O_NONBLOCK), fs.closeSync);
      const stat = fs.fstatSync(fd);
      if (!stat.isFile() || stat.nlink !== 1 || !isOwnFile(path, stat)) return undefined;
      const bytes = Buffer.alloc(MAX_HEADER_LENGTH);
      fs.readSync(fd, bytes, 0, bytes.length, 0);
      const file = new CopyFile(path, fd, HEADER.exec(bytes.toString("latin1"))?.[0] ?? "", false);
      if (file.key === undefined) return undefined;
      opening.move();
      return file;
    } catch {
      return undefined;
    }
  }

  /** @param key a SHA-256 that identifies the download */
  static draft(path: string, key: string, stamp: string): CopyFile {
    fs.rmSync(osPath(`${path}~`), { force: true });
    const header = `${MAGIC} ${key} ${randomBytes(16).toString("hex")} ${stamp}\n`;
    return new CopyFile(path, fs.openSync(osPath(`${path}~`), "wx+", 0o600), header, true);
  }

  get key(): string | undefined {
    return HEADER.exec(this.#header)?.[1];
  }

  isOf(version: SourceVersion): boolean {
    return version.matches(HEADER.exec(this.#header)?.[2], fs.fstatSync(this.#fd).mtimeMs);
  }

  get isDraft(): boolean {
    return this.#isDraft;
  }

  /** Reads one block. @returns false if it is missing, unreadable or damaged */
  read(block: Uint8Array, offset: number): boolean {
    const crc = Buffer.alloc(CRC_LENGTH);
    try {
      return (
        fs.readvSync(this.#fd, [block, crc], this.#placeOf(offset)) === RECORD && crc.equals(this.#crcOf(block, offset))
      );
    } catch {
      return false;
    }
  }

  /** The length up to the first damage among the blocks that may never have been synced. */
  syncedLength(): number {
    const block = Buffer.allocUnsafe(BLOCK);
    let offset = Math.max(0, this.length - 2 * SYNC_INTERVAL);
    while (offset < this.length && this.read(block, offset)) offset += BLOCK;
    return offset;
  }

  /** Calls must not overlap. */
  async append(block: Uint8Array): Promise<void> {
    const offset = this.length;
    this.length += BLOCK;
    await (this.#writing = this.#writeRecord(block, offset));
    if (this.#isClosed) return;
    this.#unsynced += BLOCK;
    if (this.#unsynced < SYNC_INTERVAL) return;
    this.#unsynced = 0;
    const previous = this.#syncing;
    this.#syncing = this.#sync(previous);
    this.#syncing.catch(() => undefined); // the next interval awaits it
    await previous;
  }

  truncate(length: number): void {
    fs.ftruncateSync(this.#fd, this.#placeOf(length));
    this.length = length;
  }

  /** Hands the file to another download. It syncs, so that no later block can survive under the old key. */
  setKey(key: string): void {
    if (key === this.key) return;
    this.#header = `${this.#header.slice(0, MAGIC.length)} ${key} ${this.#header.slice(ID_OFFSET)}`;
    writeFully(this.#fd, Buffer.from(this.#header), 0);
    fs.fdatasyncSync(this.#fd);
  }

  publish(): void {
    if (!this.#isDraft || !leadsTo(this.#name, this.#fd)) return;
    fs.renameSync(osPath(this.#name), osPath(this.#path));
    this.#isDraft = false;
  }

  /** Frees the space at once, although a sync may hold the file open. */
  remove(): void {
    if (leadsTo(this.#name, this.#fd)) fs.unlinkSync(osPath(this.#name));
    fs.ftruncateSync(this.#fd, 0);
  }

  /** Does not wait for a sync, which would delay an interrupt. Errors are ignored, since the CRCs reveal lost writes. */
  close(): void {
    const close = (): void => fs.closeSync(this.#fd);
    this.#isClosed = true;
    Promise.allSettled([this.#writing, this.#syncing])
      .then(close)
      .catch(() => undefined);
  }

  get #name(): string {
    return this.#isDraft ? `${this.#path}~` : this.#path;
  }

  async #sync(previous: Promise<void> | undefined): Promise<void> {
    await previous;
    await fdatasync(this.#fd);
    loadKernel()?.dropCleanPages(this.#fd);
  }

  async #writeRecord(block: Uint8Array, offset: number): Promise<void> {
    if (offset === 0) await writeFullyAsync(this.#fd, Buffer.from(this.#header), 0);
    if (!isZero(block)) await writeFullyAsync(this.#fd, block, this.#placeOf(offset));
    await writeFullyAsync(this.#fd, this.#crcOf(block, offset), this.#placeOf(offset) + BLOCK);
  }

  #placeOf(offset: number): number {
    return this.#header.length + (offset / BLOCK) * RECORD;
  }

  #crcOf(block: Uint8Array, offset: number): Buffer {
    const crc = Buffer.alloc(CRC_LENGTH);
    crc.writeUInt32BE(crc32(block, crc32(`${this.#header.slice(ID_OFFSET)}${offset}`)));
    return crc;
  }
}
