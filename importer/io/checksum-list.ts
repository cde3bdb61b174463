/**
 * Lists of checksums such as SHA256SUMS, in the forms of GNU coreutils, BSD, OpenSSL and PowerShell, plain or
 * clearsigned.
 */
import { extname } from "node:path";
import { listed, quoted } from "../../formats/archives/shown-names.ts";
import { advise } from "../../formats/remedy.ts";
import { CODEC_SUFFIX } from "../../formats/wrappers.ts";
import { OPTION } from "../options.ts";
import { UsageError } from "../errors.ts";
import { HEX_LENGTHS, type Checksum } from "./checksum.ts";

export interface ChecksumList {
  readonly entries: readonly ChecksumEntry[];
  readonly isSigned: boolean;
}

interface ChecksumEntry extends Checksum {
  /** The file name; empty if the line has only a checksum. */
  readonly name: string;
}

/**
 * Leaves room for a path of PATH_MAX. Longer lines are skipped, which bounds the time that the regular expressions
 * take.
 */
const MAX_LINE_LENGTH = 4400;
const MAX_ENTRIES = 50_000;

/** Matches the file name of a specific build, or of an alias for the newest build. */
const BUILD_OR_ALIAS = /(?:build|snapshot)[._-]?\d|current|latest/i;

export const PIECE_SUFFIX = /(?:[._-]part)?[._-]?(?:\d+|aa+)$/i;

const SEPARATOR = /[/\\]/;

const GNU_LINE = /^(?<hex>[\da-f]{32,128})(?:[ \t]+\*?(?<name>.*))?$/is;
const BSD_LINE = /^(?<tag>[\w-]+) ?\((?<name>.*)\) ?= ?(?<hex>[\da-f]{32,128})$/is;
/** The output of PowerShell's Get-FileHash: as a table, and through Export-Csv. */
const TABLE_LINE = /^(?<tag>\w+) +(?<hex>[\da-f]{32,128})(?: +(?<name>.*))?$/is;
const CSV_LINE = /^"(?<tag>\w+)"[,;]"(?<hex>[\da-f]{32,128})"[,;]"(?<name>.*)"$/is;
/** A record of Get-FileHash through Format-List. The match ends where the path begins. */
const LIST_RECORD = /^Algorithm +: (\w+) *\r?\nHash +: (\w+) *\r?\nPath +: /gm;

/**
 * Gentoo names the algorithm in a comment above GNU lines. These unsupported algorithms have the same digest lengths as
 * supported ones, so only the heading tells them apart.
 */
const FOREIGN_HEADING = /^# (?:BLAKE|WHIRLPOOL|SHA3[-_]|RMD|STREEBOG)\w* HASH/i;

/** Lines that do not hold a checksum of a supported algorithm are skipped. @throws UsageError */
export function parseChecksumList(text: string): ChecksumList {
  const signed = signedText(text);
  const entries: ChecksumEntry[] = [];
  let isForeign = false;
  for (const [line] of (signed ?? text).replaceAll(LIST_RECORD, "$1 $2 ").matchAll(/[^\r\n]+/g)) {
    if (line.startsWith("#")) isForeign = FOREIGN_HEADING.test(line);
    const entry = line.length > MAX_LINE_LENGTH ? undefined : entryOf(line.trim(), isForeign);
    if (entry !== undefined && entries.push(entry) > MAX_ENTRIES) {
      throw new UsageError(`the checksum file has more than ${MAX_ENTRIES} entries`);
    }
  }
  return { entries, isSigned: signed !== undefined };
}

/**
 * Finds the strongest checksum of a file. If several entries have its name, those that match most of its directories
 * are used, and if none has, those of the unpacked file. A list that names only other files is refused here, since a mismatch would show only after the target is
 * overwritten.
 * @param file the file's path; if the source has none, undefined, and the list must then name only one file
 * @param listName the list's name for messages, without secrets
 * @throws UsageError
 */
export function findChecksum(
  { entries }: ChecksumList,
  file: string | undefined,
  listName: string,
  isUrl = false,
): Checksum {
  if (entries.length === 0) throw new UsageError(`${listName} contains no MD5, SHA-1, SHA-256 or SHA-512 checksum`);
  const names = [...new Set(entries.map(({ name }) => name))];
  const remedy = advise`Pass the checksum itself to ${OPTION.checksum}.`;
  if (file === undefined && names.length > 1) {
    throw new UsageError(`${listName} lists several files, and the source has no file name`, { remedy });
  }
  const wanted = file?.split(SEPARATOR).reverse() ?? [];
  // SourceForge's links end in NAME/download.
  if (isUrl && wanted[0] === "download" && wanted[1] && entriesFor(entries, wanted).length === 0) wanted.shift();
  const shown = file === undefined ? "the source" : quoted(wanted[0] ?? "");
  const named = entriesFor(entries, wanted);
  // The list may name the file differently. openSUSE lists its "Current" image under the name of a specific build, and
  // sha256sum prints the name "-" for input from a pipe.
  const isRenamed = names.length === 1 && BUILD_OR_ALIAS.test(`${names[0]} ${wanted[0]}`);
  const isForAny = file === undefined || isRenamed || names.every((name) => name === "" || name === "-");
  const unpacked = named.length === 0 ? unpackedEntries(entries, wanted, isRenamed) : [];
  const [first, ...others] = unpacked.length > 0 ? unpacked : isForAny ? strongest(entries) : named;
  if (first === undefined) {
    throw new UsageError(`${listName} has no checksum for ${shown}, only for ${listed(names)}`, {
      remedy: advise`${remedy} It must be that of this very file, not of a packed or unpacked copy.`,
    });
  }
  if (others.some(({ hex }) => hex !== first.hex)) {
    throw new UsageError(`${listName} has different checksums for ${shown}`, { remedy });
  }
  return { algorithm: first.algorithm, hex: first.hex, ...(unpacked.length > 0 && { isUnpacked: true }) };
}

/** @param wanted the parts of a path, last first */
function entriesFor(entries: readonly ChecksumEntry[], wanted: readonly string[]): ChecksumEntry[] {
  return strongest(best(entries, ({ name }) => closeness(name, wanted)));
}

function strongest(entries: readonly ChecksumEntry[]): ChecksumEntry[] {
  return best(entries, ({ hex }) => hex.length);
}

/** The entries for the file that a compressed file, zip or 7z is named after. */
function unpackedEntries(
  entries: readonly ChecksumEntry[],
  [name = "", ...folders]: readonly string[],
  isRenamed: boolean,
): ChecksumEntry[] {
  const unpacked = name.replace(CODEC_SUFFIX.test(name) ? CODEC_SUFFIX : /\.(?:zip|7z)$/i, "");
  if (unpacked === name) return [];
  // An alias and its build have different names, but the same ending.
  const isAlike = (other: string): boolean => extname(other) !== "" && extname(other) === extname(unpacked);
  const ofBuild = isRenamed ? strongest(entries).filter((one) => isAlike(one.name)) : [];
  return [...entriesFor(entries, [unpacked, ...folders]), ...ofBuild];
}

/**
 * For a file that was split into pieces, returns the name to look up in the list: the name before the split if the list
 * has it, or else `first`, the name of the first piece.
 * @throws UsageError if the list has only checksums of the single pieces
 */
export function joinedName(
  { entries }: ChecksumList,
  first: string,
  pieces: readonly string[],
  listName: string,
): string {
  const has = (file: string): boolean =>
    entries.some(({ name }) => closeness(name, file.split(SEPARATOR).reverse()) > 0);
  const whole = first.replace(PIECE_SUFFIX, "");
  if (whole !== first && has(whole)) return whole;
  if (!has(pieces[1] ?? "")) return first;
  throw new UsageError(`${listName} has a checksum for each piece, but decant hashes them as one file`, {
    remedy: advise`Check the pieces first, as with sha256sum -c, and then omit ${OPTION.checksumFile}.`,
  });
}

/**
 * Text outside the signed part is ignored: someone who checked the signature has not checked that text (RFC 9580, 7).
 */
function signedText(text: string): string | undefined {
  const start = text.search(/^-----BEGIN PGP SIGNED MESSAGE-----/m);
  if (start < 0) return undefined;
  const rest = text.slice(start);
  const headersEnd = rest.search(/\n[ \t\r]*\n/);
  const end = rest.search(/^-----BEGIN PGP SIGNATURE-----/m);
  return rest.slice(Math.max(0, headersEnd), end < 0 ? undefined : end).replaceAll(/^- /gm, "");
}

/**
 * @param isForeign true under a heading that names an unsupported algorithm. A line is then skipped unless it names its
 *   own algorithm.
 */
function entryOf(line: string, isForeign: boolean): ChecksumEntry | undefined {
  // coreutils starts a line with a backslash if it has escaped the name.
  const isEscaped = line.startsWith("\\");
  const plain = isEscaped ? line.slice(1) : line;
  const {
    tag,
    name = "",
    hex = "",
  } = (GNU_LINE.exec(plain) ?? BSD_LINE.exec(plain) ?? TABLE_LINE.exec(plain) ?? CSV_LINE.exec(plain))?.groups ?? {};
  const algorithms = Object.keys(HEX_LENGTHS) as Checksum["algorithm"][];
  const algorithm = algorithms.find((known) => HEX_LENGTHS[known] === hex.length);
  if (algorithm === undefined || (isForeign && tag === undefined)) return undefined;
  if (tag !== undefined && tag.toLowerCase().replace(/^sha2?-/, "sha") !== algorithm) return undefined;
  return { algorithm, hex: hex.toLowerCase(), name: isEscaped ? unescaped(name) : name };
}

function unescaped(name: string): string {
  return name.replaceAll(/\\(.)/g, (_, letter: string) => ({ n: "\n", r: "\r" })[letter] ?? letter);
}

/**
 * Scores how well an entry's name matches a path, by their common trailing components; 0 if the file names differ. A
 * name that matches completely ranks above a longer name with as many matching components.
 * @param wanted the parts of a path, last first
 */
function closeness(name: string, wanted: readonly string[]): number {
  const parts = name
    .split(SEPARATOR)
    .filter((part) => part !== "." && part !== "")
    .reverse();
  const shared = parts.findIndex((part, index) => part !== wanted[index]);
  return shared < 0 ? 2 * parts.length : Math.max(0, 2 * shared - 1);
}

/** The items with the highest score above 0. */
function best<T>(items: readonly T[], score: (item: T) => number): T[] {
  const highest = items.reduce((most, item) => Math.max(most, score(item)), 1);
  return items.filter((item) => score(item) === highest);
}
