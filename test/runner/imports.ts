/**
 * What a test file imports, which says what it needs.
 */
import { readFileSync } from "node:fs";
import path from "node:path";

const known = new Map<string, string[]>();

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
