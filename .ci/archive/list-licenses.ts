/**
 * Lists the npm packages under the current directory, each with the files that hold its licence. Fails if one has none.
 */
import fs from "node:fs";
import path from "node:path";

interface Package {
  readonly name: string;
  readonly version: string;
  readonly license?: string;
  readonly author?: string | { readonly name: string };
}

for (const file of fs.globSync("**/node_modules/{*,@*/*}/package.json").sort()) {
  const { name, version, license, author } = JSON.parse(fs.readFileSync(file, "utf8")) as Package;
  const folder = path.dirname(file);
  const own = fs.readdirSync(folder).filter((entry) => /licen[cs]e|copying/i.test(entry));
  // Some packages only name a standard licence.
  const texts = own.length > 0 ? own.map((entry) => `${folder}/${entry}`) : [`licenses/common-licenses/${license}`];
  if (!texts.every((text) => fs.existsSync(text))) throw new Error(`${name} lacks the text of its licence, ${license}`);
  const holder = typeof author === "object" ? author.name : author;
  process.stdout.write(`${[name, version, license, holder, ...texts].join("\t")}\n`);
}
