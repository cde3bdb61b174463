/**
 * Reads a local file on libuv's threads.
 */
import { tuningOf } from "../system/tuning.ts";
import { JoinedFiles, partAt, partsOf } from "./joined-files.ts";
import { cannotRead, FileSegments, openLocalAccess, truncatedWhileRead } from "./random-access.ts";
import type { FilePart, RandomAccess, ReadSpec } from "./random-access.ts";
import { readSomeInBackground } from "./read-descriptor.ts";

/** Shorter reads are made synchronously, if the storage suits that. */
const MIN_BACKGROUND_READ = 64 * 1024;

export function openBackgroundAccess(spec: ReadSpec): RandomAccess {
  const { segments, size } = spec;
  const parts = partsOf(spec);
  const shortest = parts.every((part) => tuningOf(part).readsInline) ? MIN_BACKGROUND_READ : 0;
  const name = spec.parts === undefined ? spec.name : `a file of ${spec.name}`;
  const readAt = async (into: Uint8Array, offset: number): Promise<number> => {
    let done = 0;
    while (done < into.length) {
      const part = partAt(parts, offset + done);
      if (part === undefined) break;
      const position = offset + done - part.start;
      const length = Math.min(into.length - done, part.size - position);
      const bytesRead = await readSomeInBackground(part, into.subarray(done, done + length), position).catch(
        (error: unknown) => {
          throw cannotRead(name, position, error);
        },
      );
      if (bytesRead === 0 && part.grows === true) break;
      if (bytesRead === 0) throw truncatedWhileRead(name);
      done += bytesRead;
    }
    return done;
  };
  const joined = spec.parts && new JoinedFiles(spec, spec.parts);
  const immediate = joined ?? openLocalAccess({ ...(parts[0] as FilePart), name });
  const whole: RandomAccess = {
    spec,
    size,
    readAt: (into, offset) => (into.length < shortest ? immediate.readAt(into, offset) : readAt(into, offset)),
    close: () => undefined,
  };
  return segments === undefined ? whole : new FileSegments(spec, whole, segments);
}
