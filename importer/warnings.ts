/**
 * Collects the warnings and notes of one call. Whatever finds one adds it here, and each front end shows what is here.
 */
import type { Warning } from "../formats/disk-format.ts";
import { FormatError } from "../formats/errors.ts";
import { advise, wordWarnings, type Audience, type ShownWarning } from "../formats/remedy.ts";
import { OPTION } from "./options.ts";
import { isNote, severityOf } from "../formats/warning-codes.ts";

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

  /** @throws FormatError FORMAT_INVALID if `strict` is set and there is a warning about the disk */
  checkStrict({ strict }: { readonly strict?: boolean | undefined }): void {
    if (strict !== true) return;
    const refused = this.all.filter((one) => severityOf(one) === "disk-warning");
    const [first] = wordWarnings(refused, this.audience);
    if (first === undefined) return;
    throw new FormatError("FORMAT_INVALID", `${first.message} [${first.code}]`, {
      remedy: advise`Without ${OPTION.strict} this is a warning.`,
      context: { warnings: this.shown().warnings.map(({ code }) => code) },
    });
  }

  #textOf(item: Warning): string | undefined {
    return wordWarnings([item], this.audience)[0]?.message;
  }
}
