/**
 * Looks up a host's credentials in a netrc file, as curl, wget and git do.
 *
 * Tokens are separated by white space: `machine HOST`, `default`, `login`, `password`. A `macdef` is skipped up to the
 * next empty line. A token may be quoted, with the escapes \" \\ \n \r \t. A token that starts with `#` begins a
 * comment, except after `login` and `password`. Messages never quote the file.
 */
import path from "node:path";
import type { BasicAuth } from "../network/basic-auth.ts";
import { readSmallFile } from "./small-file.ts";

/** Generous for a hand-written file. */
const MAX_NETRC_BYTES = 256 * 1024;

export interface Netrc {
  readonly file: string;
  /** The file's content, which holds secrets. */
  readonly text: string;
  readonly isOpenToOthers: boolean;
}

/**
 * Reads the given file, else $NETRC, else ~/.netrc.
 * @returns undefined if no file was given and the default is missing or unreadable
 * @throws UsageError if the given file cannot be read
 */
export function findNetrc(
  named: string | undefined,
  env: Readonly<Record<string, string | undefined>>,
): Netrc | undefined {
  const { NETRC, HOME } = env;
  const usual = NETRC ?? (HOME === undefined ? undefined : path.join(HOME, ".netrc"));
  const file = named ?? usual;
  if (file === undefined || file === "") return undefined;
  try {
    const { bytes, isOpenToOthers } = readSmallFile(file, MAX_NETRC_BYTES);
    return { file, text: bytes.toString("utf8"), isOpenToOthers };
  } catch (error) {
    if (named !== undefined) throw error;
    return undefined;
  }
}

interface Entry {
  /** The host name in lower case; undefined for the `default` entry. */
  readonly machine: string | undefined;
  login?: string;
  password?: string;
}

/**
 * Finds a host's credentials. A matching `machine` entry wins over `default`; among several, the first with a password
 * is used.
 * @param user the user in the URL, whose entries alone then count
 */
export function netrcAuth(text: string, host: string, user?: string): BasicAuth | undefined {
  const entries = parseNetrc(text).filter(({ login, password }) => password !== undefined && login === (user ?? login));
  const wanted = host.replace(/^\[(.*)\]$/, "$1").toLowerCase();
  const found =
    entries.find(({ machine }) => machine === wanted) ?? entries.find(({ machine }) => machine === undefined);
  return found === undefined ? undefined : { user: found.login ?? "", password: found.password ?? "" };
}

/** Ignores unknown tokens, as curl does. @throws Error with a line number, but never the line's content */
function parseNetrc(text: string): Entry[] {
  const words = new Words(text);
  const entries: Entry[] = [];
  for (let word = words.next(); word !== undefined; word = words.next()) {
    const entry = entries.at(-1);
    const keyword = word.toLowerCase();
    if (keyword === "machine") entries.push({ machine: words.value().toLowerCase() });
    else if (keyword === "default") entries.push({ machine: undefined });
    else if (keyword === "macdef") words.skipMacro();
    else if (keyword === "login" && entry !== undefined) entry.login = words.value();
    else if (keyword === "password" && entry !== undefined) entry.password = words.value();
  }
  return entries;
}

const ESCAPES: Readonly<Record<string, string>> = { n: "\n", r: "\r", t: "\t" };

class Words {
  readonly #text: string;
  #at = 0;

  constructor(text: string) {
    this.#text = text;
  }

  /** Skips comments, and returns undefined at the end. */
  next(): string | undefined {
    for (;;) {
      const word = this.#word();
      if (word?.startsWith("#") !== true) return word;
      this.#at = this.#text.indexOf("\n", this.#at - 1);
      if (this.#at === -1) this.#at = this.#text.length;
    }
  }

  /** Reads a keyword's value, which may start with #. */
  value(): string {
    const start = this.#at;
    const word = this.#word();
    if (word === undefined) throw new Error(`missing value on line ${this.#lineOf(start)}`);
    return word;
  }

  skipMacro(): void {
    const end = /\n[ \t\r]*(?:\n|$)/g;
    end.lastIndex = this.#at;
    this.#at = end.exec(this.#text) === null ? this.#text.length : end.lastIndex;
  }

  #lineOf(offset: number): number {
    return this.#text.slice(0, offset).split("\n").length;
  }

  #word(): string | undefined {
    const blank = /\s*/y;
    blank.lastIndex = this.#at;
    blank.exec(this.#text);
    this.#at = blank.lastIndex;
    if (this.#at >= this.#text.length) return undefined;
    if (this.#text[this.#at] === '"') return this.#quoted();
    const word = /\S+/y;
    word.lastIndex = this.#at;
    const found = word.exec(this.#text)?.[0] ?? "";
    this.#at += found.length;
    return found;
  }

  #quoted(): string {
    const quoted = /"((?:[^"\\]|\\[^])*)"/y;
    quoted.lastIndex = this.#at;
    const found = quoted.exec(this.#text);
    if (found === null) throw new Error(`unterminated quote on line ${this.#lineOf(this.#at)}`);
    this.#at = quoted.lastIndex;
    return (found[1] ?? "").replaceAll(/\\([^])/g, (_, letter: string) => ESCAPES[letter] ?? letter);
  }
}
