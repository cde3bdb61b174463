/**
 * The links in a tar. None is followed, but one may stand for the disk, and then no other member may take its place silently.
 */
import type { Warning } from "../disk-format.ts";
import { FormatError } from "../errors.ts";
import { isBystanderName } from "../identify/companion-file.ts";
import type { MemberLink } from "./archive.ts";
import { isDiskName } from "./classify-member.ts";
import type { IndexedMember } from "./member-index.ts";
import { cleaned, isCalled } from "./member-names.ts";
import { listed, quoted } from "./shown-names.ts";
import { advise, NAME_MEMBER, PARSER_OPTION, orUnderCdi } from "../remedy.ts";

/** A name may have 64 KiB. */
const MAX_LINKS = 64;

export class MemberLinks {
  readonly #wanted: string | undefined;
  readonly #links: MemberLink[] = [];

  /** @param wanted `--member` */
  constructor(wanted: string | undefined) {
    this.#wanted = wanted === undefined ? undefined : cleaned(wanted);
  }

  add(link: MemberLink): void {
    const mayBeMeant =
      this.#wanted === undefined
        ? isDiskName(link.name) && !isBystanderName(link.name)
        : isCalled(link.name, this.#wanted);
    if (mayBeMeant && this.#links.length < MAX_LINKS) this.#links.push(link);
  }

  /** @throws FormatError FORMAT_UNSUPPORTED if a link to another file was named, or if `chosen` is hardly the disk */
  check(chosen: IndexedMember): Warning[] {
    const isChosen = (name: string): boolean => name === chosen.name;
    const isAlias = (name: string): boolean => this.#links.some((one) => one.name === name && isChosen(one.target));
    const link = this.#links.find(({ name, target }) => !isChosen(name) && !isChosen(target) && !isAlias(target));
    if (link === undefined || chosen.name === this.#wanted) return [];
    const what = `${quoted(link.name)} is only a link to ${quoted(link.target)}`;
    if (link.name !== this.#wanted && chosen.isCompanion !== true)
      return [
        {
          code: "ARCHIVE_MEMBER_IGNORED",
          message: `chose ${quoted(chosen.name)} as the disk; ${what}`,
          advice: NAME_MEMBER,
        },
      ];
    throw new FormatError("FORMAT_UNSUPPORTED", what, {
      remedy: orUnderCdi(
        advise`If the archive has that file, use ${PARSER_OPTION.member} ${listed([link.target])}; otherwise pack it with tar -h.`,
        "Pack it with tar -h.",
      ),
    });
  }
}
