/**
 * Reads a local file on libuv's threads.
 */
import fs from "node:fs";
import { promisify } from "node:util";
import { partAt } from "./joined-files.ts";
import { cannotRead, FileSegments, truncatedWhileRead } from "./random-access.ts";
import type { RandomAccess, ReadSpec } from "./random-access.ts";

const read = promisify(fs.read);

export function openBackgroundAccess(spec: ReadSpec): RandomAccess {
  if (spec.remote !== undefined) throw new Error("a remote file has no descriptor");
  const { segments, size } = spec;
  const parts = spec.parts ?? [{ fd: spec.fd, start: 0, size: segments === undefined ? size : Infinity }];
  const name = spec.parts === undefined ? spec.name : `a file of ${spec.name}`;
  const readAt = async (into: Uint8Array, offset: number): Promise<number> => {
    let done = 0;
    while (done < into.length) {
      const part = partAt(parts, offset + done);
      if (part === undefined) break;
      const position = offset + done - part.start;
      const length = Math.min(into.length - done, part.size - position);
      const { bytesRead } = await read(part.fd, into, done, length, position).catch((error: unknown) => {
        throw cannotRead(name, position, error);
      });
      if (bytesRead === 0) throw truncatedWhileRead(name);
      done += bytesRead;
    }
    return done;
  };
  const whole = { spec, size, readAt, close: () => undefined };
  return segments === undefined ? whole : new FileSegments(spec, whole, segments);
}
