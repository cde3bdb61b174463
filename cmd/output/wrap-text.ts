/**
 * Fits help text to a terminal.
 */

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
