/**
 * The corpus: disks (disks.ts) in every kind of image (recipes.ts). Each file is made when a workload first needs it,
 * and is cached outside the checkout.
 */
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { digestContent } from "../cmd/bench/content-digest.ts";
import { makeFilesystem } from "./disks.ts";
import { DISKS, RECIPES } from "./recipes.ts";

export interface CorpusSize {
  readonly name: "full" | "quick" | "long";
  /** The size of the disk that holds the filesystem. */
  readonly virtualSize: number;
  /** Bytes of files on it. */
  readonly contentBytes: number;
}

export const FULL: CorpusSize = {
  name: "full",
  virtualSize: 4 * 2 ** 30,
  contentBytes: 600e6,
};
export const QUICK: CorpusSize = { name: "quick", virtualSize: 2 ** 30, contentBytes: 75e6 };
export const LONG: CorpusSize = { name: "long", virtualSize: 8 * 2 ** 30, contentBytes: 2.4e9 };

export class Corpus {
  readonly folder: string;
  /** Where the registry keeps the images that were pushed. */
  readonly registryFolder: string;
  readonly #size: CorpusSize;
  readonly #say: (text: string) => void;
  readonly #digests = new Map<string, Promise<string>>();

  /** @param cache the folder that holds caches, as XDG_CACHE_HOME does */
  constructor(size: CorpusSize, cache: string, say: (text: string) => void) {
    this.folder = path.join(cache, "decant-bench", `${size.name}-${size.contentBytes}`);
    this.registryFolder = path.join(this.folder, "registry");
    this.#size = size;
    this.#say = say;
    fs.mkdirSync(this.folder, { recursive: true });
  }

  /** About the most memory that one run takes for its processes, its target and a temporary copy. */
  get runBytes(): number {
    return 3 * Math.max(this.#size.contentBytes, FULL.contentBytes);
  }

  /** Makes an image or a disk unless it is cached, and returns its path. @throws Error if it has no recipe */
  make(name: string): string {
    const file = path.join(this.folder, name);
    if (fs.existsSync(file)) return file;
    const unfinished = `${file}.part`;
    const recipe = RECIPES[name];
    const from = recipe === undefined ? "" : this.make(recipe.from);
    this.#say(`making ${file}`);
    fs.rmSync(unfinished, { force: true });
    if (recipe === undefined) this.#makeDisk(name, unfinished);
    else
      execFileSync("sh", ["-ec", recipe.command], {
        stdio: "pipe",
        env: { ...process.env, FROM: from, OUT: unfinished },
      });
    fs.renameSync(unfinished, file);
    return file;
  }

  /** The content that every tool must decode the image to. */
  async digestOf(name: string): Promise<string> {
    const disk = this.make(RECIPES[name]?.disk ?? name);
    const digest = this.#digests.get(disk) ?? digestContent(disk, Infinity);
    this.#digests.set(disk, digest);
    return await digest;
  }

  #makeDisk(name: string, file: string): void {
    const share = DISKS[name];
    if (share === undefined) throw new Error(`no recipe makes ${name}`);
    makeFilesystem(file, this.#size.virtualSize * share[0], this.#size.contentBytes * share[1]);
  }
}

export function cacheFolder(env: Readonly<Record<string, string | undefined>>): string {
  return env["XDG_CACHE_HOME"] ?? path.join(os.homedir(), ".cache");
}
