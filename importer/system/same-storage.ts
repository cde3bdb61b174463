/**
 * Checks whether two paths share storage, so that writing one would change the other.
 *
 * A loop device counts as its backing file. A partition overlaps its disk, and a device-mapper device overlaps the
 * devices below it, but two partitions of one disk do not overlap. Paths count as distinct if sysfs shows no relation.
 */
import fs from "node:fs";
import path from "node:path";
import { orUndefined } from "../../formats/helpers/or-undefined.ts";
import { deviceFolder, deviceNumber } from "./kernel.ts";
import { absolutePath, osPath } from "./os-path.ts";

/** Deeper than any real device stack. */
const MAX_DEPTH = 16;

/** Follows links, and returns false if either path does not exist. */
export function isSameStorage(sourcePath: string, targetPath: string): boolean {
  const source = storageOf(statOrNothing(sourcePath));
  const target = storageOf(statOrNothing(targetPath));
  if (source === undefined || target === undefined) return false;
  return target.liesOn.has(source.identity) || source.liesOn.has(target.identity);
}

interface Backing {
  readonly identity: string;
  /** The identities of this storage and of everything below it. */
  readonly liesOn: ReadonlySet<string>;
}

function storageOf(stat: fs.BigIntStats | undefined): Backing | undefined {
  if (stat === undefined) return undefined;
  const liesOn = new Set<string>();
  if (stat.isBlockDevice()) {
    const identity = addDevice(deviceFolder(Number(stat.rdev)), deviceNumber(Number(stat.rdev)), liesOn, 0);
    return { identity, liesOn };
  }
  const identity = fileIdentity(stat);
  liesOn.add(identity);
  return { identity, liesOn };
}

function fileIdentity(stat: fs.BigIntStats): string {
  return `file ${stat.dev} ${stat.ino}`;
}

/** Adds a device and those below it. Returns its identity, which for a loop device is its backing file's. */
function addDevice(folder: string, number: string, into: Set<string>, depth: number): string {
  const backing = depth > MAX_DEPTH ? undefined : backingFile(folder);
  if (backing?.isBlockDevice() === true) {
    return addDevice(deviceFolder(Number(backing.rdev)), deviceNumber(Number(backing.rdev)), into, depth + 1);
  }
  const identity = backing === undefined ? `device ${number}` : fileIdentity(backing);
  into.add(identity);
  if (depth > MAX_DEPTH) return identity;
  for (const below of devicesBelow(folder)) {
    const belowNumber = readOrNothing(`${below}/dev`);
    if (belowNumber !== undefined) addDevice(below, belowNumber, into, depth + 1);
  }
  return identity;
}

function backingFile(folder: string): fs.BigIntStats | undefined {
  const name = readOrNothing(`${folder}/loop/backing_file`);
  return name === undefined ? undefined : statOrNothing(name);
}

function devicesBelow(folder: string): string[] {
  if (fs.existsSync(`${folder}/partition`)) return [path.dirname(fs.realpathSync(folder))];
  try {
    return fs.readdirSync(`${folder}/slaves`).map((slave) => fs.realpathSync(`${folder}/slaves/${slave}`));
  } catch {
    return [];
  }
}

function readOrNothing(file: string): string | undefined {
  return orUndefined(() => fs.readFileSync(osPath(file), "utf8").replace(/\n$/, ""));
}

function statOrNothing(name: string): fs.BigIntStats | undefined {
  try {
    // If the path does not resolve as given, try it normalised: decant writes a target named `missing/../disk` to
    // `disk`, even if the directory `missing` does not exist.
    const options = { bigint: true, throwIfNoEntry: false } as const;
    return fs.statSync(osPath(name), options) ?? fs.statSync(osPath(absolutePath(name)), options);
  } catch {
    return undefined;
  }
}
