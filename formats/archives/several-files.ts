/**
 * The refusal of an archive, artifact or container image that has several files where one disk was expected.
 */
import { FormatError, type FormatErrorContext } from "../errors.ts";
import { piecesAmong } from "../identify/piece-names.ts";
import { advise, orUnderCdi, USE_MEMBER, type Remedy } from "../remedy.ts";
import { isDiskName, type MemberClass } from "./classify-member.ts";
import { listed, quoted } from "./shown-names.ts";

/** The maximum number of names that an error keeps. */
export const MAX_LISTED = 20;

const IF_SEPARATE = orUnderCdi(
  advise`If they are separate disks and no pieces of one, select one ${USE_MEMBER}.`,
  "Publish the disk as one file, and import that.",
);

/**
 * @param select how to choose one. It is not given for numbered pieces, each of which is only a part of the disk.
 * @param kindOf what a file's first bytes show, if they were read
 */
export function severalFiles(
  what: string,
  names: readonly string[],
  select: Remedy,
  more: FormatErrorContext = {},
  kindOf: (name: string) => MemberClass["kind"] | undefined = () => undefined,
): FormatError {
  const [all, members] = [new Set(names), names.slice(0, MAX_LISTED)];
  const numbered = members
    .flatMap((name) => piecesAmong(name, (other) => all.has(other)) ?? [])
    .filter((set) => set.style !== "other" && set.names.some((name) => kindOf(name) !== "image"));
  const isWhole = (name: string): boolean => mayBeWhole(name, kindOf(name));
  const piece = numbered.find((set) => set.style === "split" && !set.names.every(isWhole))?.names[0];
  const [message, context] = [`${what}: ${listed(names)}`, { members, ...more }];
  if (piece !== undefined)
    return new FormatError(
      "FORMAT_UNSUPPORTED",
      `${message}; ${quoted(piece)} is named like a piece of a split file, and only local files can be joined`,
      { context },
    );
  return new FormatError("FORMAT_UNSUPPORTED", message, {
    remedy: numbered.length > 0 ? IF_SEPARATE : select,
    context,
  });
}

function mayBeWhole(name: string, kind: MemberClass["kind"] | undefined): boolean {
  return kind === "image" || kind === "raw" || ((kind === undefined || kind === "wrapped") && isDiskName(name));
}
