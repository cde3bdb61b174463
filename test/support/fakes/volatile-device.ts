/**
 * A block device with a volatile write cache, behind node:fs. It is divided into regions, of which the first is one
 * sector. A power loss leaves each region with any content that it has had since the last flush, which drops, tears and
 * reorders writes. A region's content is a string: the text of the first sector, or the byte that fills another region.
 * A record of leftover.ts follows that byte as `@OFFSET TEXT`, without its sums.
 */
import assert from "node:assert/strict";
import fs from "node:fs";

export class VolatileDevice implements Disposable {
  /** For each region, the flushed content and then each later one. */
  versions: string[][] = [];
  flushes = 0;
  /** Called after each write and flush. */
  onRequest = (_kind: "write" | "flush"): void => undefined;
  readonly #regions: (readonly [start: number, end: number])[];
  readonly #real = { ...fs };
  readonly #replaced: string[];

  /** @param path an empty file is created there, whose reads, writes and flushes go to this device instead */
  constructor(path: string, regionEnds: readonly number[]) {
    this.#regions = regionEnds.map((end, at) => [regionEnds[at - 1] ?? 0, end]);
    fs.writeFileSync(path, "");
    const [real, { ino, dev }] = [this.#real, fs.statSync(path)];
    const divert =
      (call, model) =>
      (fd, ...args) => {
        const stat = fs.fstatSync(fd);
        return stat.ino === ino && stat.dev === dev ? model(...args) : call(fd, ...args);
      };
    // The mocks of node:test would keep every buffer alive.
    const calls = {
      openSync: (name, flags, mode) =>
        real.openSync(name, typeof flags === "number" ? flags & ~fs.constants.O_DIRECT : flags, mode),
      readSync: divert(real.readSync, (bytes, from, length, at) => this.#read(view(bytes, from, length), at)),
      writeSync: divert(real.writeSync, (bytes, from, length, at) => this.#write(view(bytes, from, length), at)),
      fsyncSync: divert(real.fsyncSync, () => this.#flush()),
    };
    this.#replaced = Object.keys(calls);
    Object.assign(fs, calls);
  }

  get content(): string[] {
    return this.versions.map((region) => region.at(-1));
  }

  set content(regions: readonly string[]) {
    this.versions = regions.map((region) => [region]);
  }

  /** Every content that a power loss could leave now. */
  afterPowerLoss(): string[][] {
    return this.versions.reduce(
      (states, region) => states.flatMap((state) => [...new Set(region)].map((version) => [...state, version])),
      [[]],
    );
  }

  [Symbol.dispose](): void {
    for (const name of this.#replaced) fs[name] = this.#real[name];
  }

  *#parts(bytes: Buffer, offset: number) {
    for (const [index, [start, end]] of this.#regions.entries()) {
      const part = bytes.subarray(Math.max(0, start - offset), Math.max(0, end - offset));
      if (part.length > 0) yield { index, part, isWhole: part.length === end - start, at: Math.max(start, offset) };
    }
  }

  #read(into: Buffer, offset: number): number {
    for (const { index, part, at } of this.#parts(into, offset)) {
      const [, filler = this.content[index], recordAt, text] = /^(.)@(\d+) (.*)/s.exec(this.content[index]) ?? [];
      part.fill(filler, "latin1");
      if (text !== undefined && recordAt - at < part.length) part.write(text.padEnd(4096, "\0"), recordAt - at);
    }
    return into.length;
  }

  #write(bytes: Buffer, offset: number): number {
    for (const { index, part, isWhole, at } of this.#parts(bytes, offset)) {
      const [record] = /^decant-wrote \d+/.exec(part.subarray(-4096).toString("latin1", 0, 32)) ?? [];
      if (record !== undefined) {
        const filler = part.length > 4096 ? part.toString("latin1", 0, 1) : this.content[index][0];
        this.versions[index].push(`${filler}@${at + part.length - 4096} ${record}\n`);
        continue;
      }
      const isFilled = part.subarray(1).equals(part.subarray(0, -1));
      assert.ok(isWhole && (isFilled || index === 0), `the model cannot hold ${bytes.length} bytes at ${offset}`);
      this.versions[index].push(part.toString("latin1", 0, isFilled ? 1 : part.length));
    }
    this.onRequest("write");
    return bytes.length;
  }

  #flush(): void {
    this.flushes += 1;
    this.versions = this.versions.map((region) => region.slice(-1));
    this.onRequest("flush");
  }
}

function view(bytes: Uint8Array, from: number, length: number): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset + from, length);
}
