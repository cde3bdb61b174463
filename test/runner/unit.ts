/**
 * Which files of the fast tier are unit tests. Their place and imports decide, so there is no list to maintain.
 */
import { existsSync, readFileSync } from "node:fs";
import path from "node:path";

const TOOLS = new Set(["test/support/tools.ts", "node:child_process"]);
const SOCKETS = /^node:(?:net|tls|https?|http2)$/;

const known = new Map<string, string[]>();

/** A unit test is named after a source file, needs no other program, and has no test server. */
export function isUnitTest(file: string): boolean {
  if (!existsSync(file.replace(/^test\/(.*)\.test\.ts$/, "$1.ts"))) return false;
  // Sources import node:net just to parse addresses.
  return !importsBelow(file).some(
    ([from, name]) => TOOLS.has(name) || (from.startsWith("test/") && SOCKETS.test(name)),
  );
}

/** Every direct and indirect import of a file, with the file that has it. */
export function* importsBelow(file: string): Generator<readonly [from: string, name: string]> {
  const reached = new Set([file]);
  for (const from of reached) {
    if (!known.has(from)) known.set(from, importsOf(from));
    for (const name of known.get(from) ?? []) {
      yield [from, name];
      if (name.endsWith(".ts")) reached.add(name);
    }
  }
}

function importsOf(file: string): string[] {
  const imports = readFileSync(file, "utf8").matchAll(/^import (?!type )[^";]*"([^"]+)"/gm);
  return [...imports].map(([, name = ""]) => (name.startsWith(".") ? path.join(path.dirname(file), name) : name));
}
