/**
 * Packs the files of a volume as a tar. Symbolic links are stored, never followed.
 */
import { pack } from "tar-stream";
import { isUtf8 } from "node:buffer";
import fs from "node:fs";
import path from "node:path";
import { SourceError, asError } from "../../errors.ts";
import { quoted } from "../../../formats/archives/shown-names.ts";
import { pipeline } from "node:stream/promises";

type Pack = ReturnType<typeof pack>;

interface TreeEntry {
  readonly name: string;
  readonly stat: fs.BigIntStats;
}

/** @param excluded paths relative to `root` */
export function* walkTree(root: string, excluded: readonly string[], directory = ""): Generator<TreeEntry> {
  for (const bytes of fs.readdirSync(path.join(root, directory), "buffer")) {
    const name = path.join(directory, bytes.toString());
    if (excluded.includes(name)) continue;
    if (!isUtf8(bytes)) throw new SourceError("SOURCE_UNAVAILABLE", `the file name ${quoted(name)} is not UTF-8`);
    const stat = fs.lstatSync(path.join(root, name), { bigint: true });
    if (!stat.isSocket()) yield { name, stat };
    if (stat.isDirectory()) yield* walkTree(root, excluded, name);
  }
}

export async function* packTree(root: string, excluded: readonly string[]): AsyncGenerator<Uint8Array> {
  const tar = pack();
  addEntries(tar, root, excluded).catch((error: unknown) => tar.destroy(asError(error)));
  yield* tar as AsyncIterable<Uint8Array>;
}

async function addEntries(tar: Pack, root: string, excluded: readonly string[]): Promise<void> {
  const hardLinks = new Map<bigint, string>();
  for (const { name, stat } of walkTree(root, excluded)) {
    const file = path.join(root, name);
    const header = { name, mode: Number(stat.mode), mtime: stat.mtime };
    const add = (fields: { type: "directory" | "symlink" | "link" | "fifo"; linkname?: string }): Promise<void> =>
      new Promise((resolve, reject) => {
        tar.entry({ ...header, ...fields }, (error) => (error ? reject(error) : resolve())).on("error", reject);
      });
    const linkname = hardLinks.get(stat.ino);
    if (stat.isDirectory()) await add({ type: "directory" });
    else if (stat.isSymbolicLink()) await add({ type: "symlink", linkname: linkTarget(file) });
    else if (stat.isFIFO()) await add({ type: "fifo" });
    else if (linkname !== undefined) await add({ type: "link", linkname });
    else if (stat.isFile()) {
      if (stat.nlink > 1) hardLinks.set(stat.ino, name);
      const fd = fs.openSync(file, fs.constants.O_RDONLY | fs.constants.O_NOFOLLOW);
      const entry = tar.entry({ ...header, type: "file", size: Number(stat.size) });
      await pipeline(fs.createReadStream(file, { fd }), entry as unknown as NodeJS.WritableStream);
    } else throw new SourceError("SOURCE_UNAVAILABLE", `${quoted(name)} is a device, which cannot be copied`);
  }
  tar.finalize();
}

function linkTarget(file: string): string {
  const bytes = fs.readlinkSync(file, "buffer");
  if (isUtf8(bytes)) return bytes.toString();
  throw new SourceError("SOURCE_UNAVAILABLE", `the target of the link ${quoted(file)} is not UTF-8`);
}
