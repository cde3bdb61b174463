/**
 * What to do about an error, as plain data that each front end words for its own user.
 */

/**
 * `cluster` is a DataVolume's owner, `upload` its client, and `underCdi` a DataVolume's owner under CDI, who can set
 * nothing of decant's. `job` runs the worker without a controller, and sets its variables.
 */
export type Audience = "command" | "library" | "cluster" | "upload" | "underCdi" | "job";

/** Advice that differs by audience. `local` stands for the command and the library, and `pod` for the others. */
export type Choice = { readonly [To in Audience | "local" | "pod"]?: Remedy };

/** A list is read in order. It is left out as a whole for an audience that one of its choices does not cover. */
export type Remedy = string | Choice | readonly Remedy[];

export const option = (command: string, library: string, inPods: Choice = {}): Choice => ({
  command,
  library: `the option ${library}`,
  ...inPods,
});

/** An option that a standalone worker takes too. */
export const shared = (command: string, library: string): Choice => option(command, library, { job: command });

/** An option that a pod takes as an annotation or a variable. */
export const override = (name: string): Choice =>
  option(`--${name}`, name, {
    cluster: `the annotation decant.dev/${name}`,
    job: `DECANT_${name.toUpperCase()} or --${name}`,
    upload: `decant upload --${name} or the annotation decant.dev/${name}`,
  });

/** What each audience calls the options that parsers advise. importer/options.ts has all others. */
export const PARSER_OPTION = {
  /** For advice that other commands give too. */
  convertAllDisks: { command: "convert --all-disks", library: "convertAllDisks()" },
  follow: shared("--follow", "follow"),
  format: override("format"),
  member: override("member"),
  memoryLimit: option("--memory-limit", "memoryLimit"),
} as const satisfies Readonly<Record<string, Choice>>;

/** For an uploader, who has to convert the image first: `decant convert --follow`. */
export function convertWith({ command }: Choice): Remedy {
  return ["decant convert ", { upload: command ?? "" }];
}

/** Builds a remedy from a template: advise`Raise ${PARSER_OPTION.memoryLimit}.` */
export function advise(texts: TemplateStringsArray, ...parts: readonly Remedy[]): Remedy {
  return texts.flatMap((text, at) => [text, parts[at] ?? ""]);
}

/** The same advice, with another option in the place of `old`. Unchanged parts stay the same objects. */
export function replaceOption(remedy: Remedy, old: Choice, other: Choice): Remedy {
  if (remedy === old) return other;
  if (typeof remedy === "string") return remedy;
  const before = Object.values<Remedy>(remedy);
  const parts = before.map((part) => replaceOption(part, old, other));
  if (parts.every((part, at) => part === before[at])) return remedy;
  return "length" in remedy ? parts : Object.fromEntries(Object.keys(remedy).map((to, at) => [to, parts[at]]));
}

/** For a remedy that needs a setting of decant's. @param instead what a user of CDI can do */
export function orUnderCdi(remedy: Remedy, instead: string): Remedy {
  return { local: remedy, pod: remedy, underCdi: instead };
}

/** The advice of two options. Each is one object, so that `replaceOption` finds it if the option was given already. */
export const USE_FOLLOW: Choice = {
  command: "run decant convert --follow",
  library: advise`use ${PARSER_OPTION.follow}`,
  job: advise`pass ${PARSER_OPTION.follow}`,
  upload: advise`run ${convertWith(PARSER_OPTION.follow)}`,
};
export const USE_MEMBER: Choice = {
  local: advise`with ${PARSER_OPTION.member}`,
  pod: advise`with ${PARSER_OPTION.member}`,
};

export const SELECT_MEMBER = orUnderCdi(advise`Select one ${USE_MEMBER}.`, "Publish the disk alone, and import that.");

/** Continues a warning about a guessed member. */
export const NAME_MEMBER = orUnderCdi(advise`; select the disk ${USE_MEMBER}`, "");

/** 7-Zip's own builds and Debian 12 call the program 7zz. */
export function extractWith7z(file: string): string {
  return `7z x ${file} (or 7zz)`;
}

/** A warning or note as it is shown: its message includes the advice for its reader. */
export interface ShownWarning {
  readonly code: string;
  readonly message: string;
}

export function wordWarnings(
  warnings: readonly (ShownWarning & { readonly advice?: Remedy | undefined })[],
  to: Audience,
): ShownWarning[] {
  return warnings.map(({ code, message, advice }) => ({ code, message: message + (wordRemedy(advice, to) ?? "") }));
}

/** @returns undefined if this audience cannot follow it */
export function wordRemedy(remedy: Remedy | undefined, to: Audience): string | undefined {
  if (remedy === undefined || typeof remedy === "string") return remedy;
  if (!("length" in remedy))
    return wordRemedy(remedy[to] ?? remedy[to === "command" || to === "library" ? "local" : "pod"], to);
  const words = remedy.map((part) => wordRemedy(part, to));
  return words.includes(undefined) ? undefined : words.join("");
}
