/**
 * Fits text to a terminal.
 */
import { lineWithoutSecrets } from "../../importer/contract/without-secrets.ts";
import type { TextOutput } from "./command-io.ts";

/** Writes a message or a summary. Only a terminal gets it wrapped, so that a log has it on one line. */
export function writeWrapped(output: TextOutput, text: string): void {
  if (!output.isTTY) return output.write(text);
  // A secret that a line break has split would not be recognised.
  const lines = lineWithoutSecrets(text).split("\n");
  output.write(lines.map((line) => wrapWords(line, output.columns, line.search(/\S|$/) + 2)).join("\n"));
}

/** Wraps at spaces to at most `columns`, and indents all lines but the first. */
export function wrapWords(text: string, columns: number, indent: number): string {
  const lines: string[] = [];
  let line: string | undefined;
  // A number and its unit stay together.
  for (const word of text.split(/ (?!s(?:[,;]|$))/)) {
    const longer = line === undefined ? word : `${line} ${word}`;
    if (line === undefined || longer.length <= columns || line.trim() === "") {
      line = longer;
      continue;
    }
    lines.push(line);
    line = " ".repeat(indent) + word;
  }
  return [...lines, line].join("\n");
}

/** Joins and wraps the lines of each paragraph. An indented line is a table row, or else a command, which must stay runnable. */
export function wrapText(text: string, columns: number): string {
  const lines = text.replaceAll(/(?<=^\S.*)\n(?=\S)/gm, " ").split("\n");
  return lines.map((line) => wrapLine(line, columns)).join("\n");
}

function wrapLine(line: string, columns: number): string {
  if (line.length <= columns) return line;
  const term = /^ +\S.*? {2,}/.exec(line)?.[0];
  const indent = /^ */.exec(line)?.[0] ?? "";
  const isCommand = term === undefined && indent !== "";
  const start = term ?? indent;
  const separator = isCommand ? ` \\\n${indent}  ` : `\n${" ".repeat(start.length)}`;
  const width = columns - (separator.length - 1);
  const rows: string[] = [];
  for (const word of line.slice(start.length).match(/(?:"[^"]*"|\S)+(?: \\$)?/g) ?? []) {
    const fits = (rows.at(-1)?.length ?? Infinity) + 1 + word.length <= width;
    rows.push(fits ? `${rows.pop()} ${word}` : word);
  }
  return start + rows.join(separator);
}
