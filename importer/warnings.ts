/**
 * Collects the warnings and notes of one call. Whatever finds one adds it here, and each front end shows what is here.
 */
import type { Warning } from "../formats/disk-format.ts";
import { FormatError } from "../formats/errors.ts";
import { advise, wordWarnings, type Audience, type ShownWarning } from "../formats/remedy.ts";
import { howToAccept, OPTION } from "./options.ts";
import { acceptedCodes, isDiskWarning, isNote, severityOf, type Accepted } from "../formats/warning-codes.ts";

/** Which warnings about the disk are allowed. By default, all but those of the severity `refusal` are. */
export interface Tolerance {
  /** Allow only the accepted codes. */
  readonly strict?: boolean | undefined;
  readonly accept?: Accepted;
}

export class Warnings {
  readonly audience: Audience;
  /** Gets the notes that are announced. */
  onNote: ((note: ShownWarning) => void) | undefined;
  #lists: (() => Iterable<Warning>)[] = [];
  #scopes: Warnings[] = [];

  constructor(audience: Audience = "command") {
    this.audience = audience;
  }

  add(...found: readonly Warning[]): void {
    this.watch(() => found);
  }

  /** Adds a list that may still grow, as that of a streamed archive does until its end. */
  watch(list: () => Iterable<Warning>): void {
    this.#lists.push(list);
  }

  /** Adds a note that cannot wait, since the call may never get to its result. A repetition is ignored. */
  readonly announce = (note: Warning): void => {
    if (this.all.some((known) => this.#textOf(known) === this.#textOf(note))) return;
    this.add({ ...note, severity: "note" });
    for (const shown of wordWarnings([note], this.audience)) this.onNote?.(shown);
  };

  /** A part that can be shown or dropped alone, for one attempt or one disk. Its items follow this collector's own. */
  scope(): Warnings {
    const scope = new Warnings(this.audience);
    this.#scopes.push(scope);
    return scope;
  }

  drop(): void {
    this.#lists = [];
    this.#scopes = [];
  }

  /** Keeps the present items in their order, and lets go of the scopes and watched lists, which may hold buffers. */
  settle(): void {
    const { all } = this;
    this.drop();
    this.add(...all);
  }

  /** Each item once. Two are the same only if their reader would see the same text. */
  get all(): Warning[] {
    const all = [...this.#lists.flatMap((list) => [...list()]), ...this.#scopes.flatMap((scope) => scope.all)];
    return [...new Map(all.map((one) => [`${one.code} ${severityOf(one)} ${this.#textOf(one)}`, one])).values()];
  }

  shown(): { warnings: ShownWarning[]; notes: ShownWarning[] } {
    const { warnings = [], notes = [] } = Object.groupBy(this.all, (one) => (isNote(one) ? "notes" : "warnings"));
    return { warnings: wordWarnings(warnings, this.audience), notes: wordWarnings(notes, this.audience) };
  }

  /** @throws FormatError FORMAT_INVALID for the warnings that `tolerance` does not allow */
  check({ strict, accept }: Tolerance): void {
    const accepted = acceptedCodes(accept);
    const doubts = this.all.filter((one) => isDiskWarning(one) && !accepted.includes(one.code));
    const refusals = doubts.filter((one) => severityOf(one) === "refusal");
    const refused = strict === true ? [...refusals, ...doubts] : refusals;
    const [first] = wordWarnings(refused, this.audience);
    if (first === undefined) return;
    const codes = [...new Set([...accepted, ...refused.map(({ code }) => code)])].join();
    throw new FormatError("FORMAT_INVALID", `${first.message} [${first.code}]`, {
      remedy: refusals.length > 0 ? howToAccept(codes) : advise`Without ${OPTION.strict} this is a warning.`,
      context: { warnings: this.shown().warnings.map(({ code }) => code) },
    });
  }

  #textOf(item: Warning): string | undefined {
    return wordWarnings([item], this.audience)[0]?.message;
  }
}
