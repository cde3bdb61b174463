/**
 * What is remembered of an archive's members until its end, and the refusals that list them.
 */
import { FormatError, type FormatErrorContext } from "../errors.ts";
import type { MemberClass } from "./classify-member.ts";
import type { ArchiveEntry } from "./compressed-archive.ts";
import type { ClassifiedMember } from "./member-doubts.ts";
import { MAX_LISTED, severalFiles } from "./several-files.ts";
import { listed, quoted } from "./shown-names.ts";
import { SELECT_MEMBER } from "../remedy.ts";

/** Names are kept to the end because the descriptor may come last. This allows 65,536 names of 128 characters. */
const MAX_NAMES_LENGTH = 8 * 1024 * 1024;

/** There may be 65,536 of these, so they are small and share one shape. */
export class IndexedMember implements ClassifiedMember {
  readonly name: string;
  readonly kind: MemberClass["kind"];
  readonly minSize: number | undefined;
  readonly isCertain: boolean | undefined;
  readonly isCompanion: true | undefined;
  readonly isFirmware: true | undefined;
  readonly extent: MemberClass["extent"];
  readonly index: number;
  /** The member itself while its size is unknown: a zip may store sizes after the data. */
  readonly #size: number | ArchiveEntry["member"];

  constructor(member: ArchiveEntry["member"], content: MemberClass, index: number) {
    this.name = member.name;
    this.#size = member.size ?? member;
    this.index = index;
    this.kind = content.kind;
    this.minSize = content.minSize;
    this.isCertain = content.isCertain;
    this.isCompanion = content.isCompanion;
    this.isFirmware = content.isFirmware;
    this.extent = content.extent;
  }

  get size(): number {
    return typeof this.#size === "number" ? this.#size : (this.#size.size ?? 0);
  }

  /** False while the size is unknown. */
  isWithin(limit: number): boolean {
    return (typeof this.#size === "number" ? this.#size : (this.#size.size ?? Infinity)) <= limit;
  }
}

/** If a name occurs twice the later member wins, as in tar. */
export class MemberIndex {
  readonly #members = new Map<string, IndexedMember>();
  #namesLength = 0;

  /** @throws FormatError FORMAT_OUT_OF_BOUNDS for too many names */
  add(member: IndexedMember): void {
    if (!this.#members.has(member.name)) this.#namesLength += member.name.length;
    if (this.#namesLength > MAX_NAMES_LENGTH) {
      const message = `the file names in the archive exceed the limit of ${MAX_NAMES_LENGTH} characters in total`;
      throw new FormatError("FORMAT_OUT_OF_BOUNDS", message, { remedy: SELECT_MEMBER });
    }
    this.#members.set(member.name, member);
  }

  get(name: string): IndexedMember | undefined {
    return this.#members.get(name);
  }

  all(): IndexedMember[] {
    return [...this.#members.values()];
  }
}

/** The first few names that are not the wanted one. */
export class OtherNames {
  readonly #names: string[] = [];

  get names(): readonly string[] {
    return this.#names;
  }

  add(name: string): void {
    if (this.#names.length < MAX_LISTED) this.#names.push(name);
  }

  /** @param count the number of members in the archive */
  noSuchFile(wanted: string, count: number): FormatError {
    const more = count > this.#names.length ? " and more" : "";
    const message = `the archive has no file ${quoted(wanted)}; it contains ${listed(this.#names) || "no files"}${more}`;
    return new FormatError("FORMAT_UNRECOGNISED", message, { context: { members: this.#names } });
  }
}

/** The names for an error's context. */
export function listedMembers(members: readonly IndexedMember[]): string[] {
  return members.slice(0, MAX_LISTED).map(({ name }) => name);
}

export function ambiguous(
  what: string,
  members: readonly IndexedMember[],
  context: FormatErrorContext = {},
): FormatError {
  const kinds = new Map(members.map(({ name, kind }) => [name, kind]));
  return severalFiles(what, [...kinds.keys()], SELECT_MEMBER, context, (name) => kinds.get(name));
}
