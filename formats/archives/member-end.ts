/**
 * Detects truncated members, which the headers alone cannot reveal.
 *
 * The walk ends without an error if the archive stops right after a header or between two members. So once a driver
 * knows the length of the file or stream, it must check every member against it, including those it did not read.
 */
import type { Member } from "./archive.ts";
import { FormatError, REMEDY } from "../errors.ts";

/** The offset in the outer file at which the member's content ends; 0 if it has no stored content. */
export function memberEnd(member: Member): number {
  const last = member.extents.at(-1);
  return last === undefined ? 0 : last.hostOffset + last.length;
}

/**
 * @param fileLength the length of the outer file or stream
 * @throws FormatError FORMAT_CORRUPT if the member's content extends beyond it
 */
export function checkMemberEnd(member: Member, fileLength: number): void {
  const end = memberEnd(member);
  if (end <= fileLength) return;
  throw new FormatError(
    "FORMAT_CORRUPT",
    `the archive is truncated at offset ${fileLength}, inside a member that ends at ${end}`,
    {
      remedy: REMEDY.truncated,
      context: { member: member.name, offset: fileLength },
    },
  );
}
