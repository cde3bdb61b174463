/**
 * docs/reference/commands.md, made from the help texts. It prints each option, and the exit codes, once.
 */
import { exitCodesHelp } from "../../cmd/options/image-options.ts";
import { exitMeanings } from "../../importer/contract/outcome.ts";
import { runDecant } from "./process/run-decant.ts";

/** The commands that the page has, each with the page that has its examples. */
const COMMANDS = {
  convert: "tasks/convert.md",
  import: "start/first-pod.md",
  controller: "operating/controller.md",
};
const LIST = new Intl.ListFormat("en");
const EXAMPLES = /^Examples:\n(?: {2}.*\n)+/m;
const OPTION = /^ {2}(?:-\w, )?(-[\w-]+).*\n(?: {8}.*\n)*/gm;

// The manual has fuller versions of these two parts of the help: in worker.md, and at the top of this page.
const WORKER_EXIT_CODES = /^With --standalone, the exit codes.*\n(?: {2}.*\n)+/m;
const CREDENTIAL_VARIABLES = /^Passwords and tokens come from(?:.+\n)+/m;

export async function generatedCommands(): Promise<string> {
  const exitCodes = exitMeanings.map(([code, meaning]) => `${String(code).padEnd(5)}${meaning}\n`).join("");
  let page = `## Exit codes\n\nA command has these exit codes, unless its help lists others.\n\n\`\`\`text\n${exitCodes}\`\`\`\n`;
  const convert = await help("convert");
  const ofConvert = new Set(convert.match(OPTION)?.map(oneLine));
  const flagsOf = (group: string) =>
    Array.from(
      new RegExp(`^${group} options:.*?\n\n`, "ims").exec(convert)[0].matchAll(OPTION),
      ([, flag]) => `\`${flag}\``,
    );
  for (const [command, guide] of Object.entries(COMMANDS)) {
    const shared: string[] = [];
    const text = (await help(command))
      .replace(exitCodesHelp(), "")
      .replace(WORKER_EXIT_CODES, "")
      .replace(CREDENTIAL_VARIABLES, "")
      .replace(EXAMPLES, "")
      .replace(/^ {2}-h, --help.*\n/m, "")
      .replaceAll(OPTION, (entry, flag) => {
        if (command === "convert" || !ofConvert.has(oneLine(entry))) return entry;
        shared.push(`\`${flag}\``);
        return "";
      })
      .replaceAll(/^[\w ]*[Oo]ptions:\n(?! )/gm, "");
    page += `\n## decant ${command}\n\n${block(text)}`;
    if (shared.length > 0) page += `\nIt also takes these options of \`convert\`: ${byGroup(shared, flagsOf)}.\n`;
    page += `\nSee the [examples](../${guide}).\n`;
    if (command === "import") page += "\nThe worker has [its own exit codes](../worker.md#exit-codes).\n";
  }
  return page;
}

/** Names a group instead of its flags, if most of them are in the list. */
function byGroup(flags: string[], flagsOf: (group: string) => string[]): string {
  const groups = ["network", "source"].flatMap((group) => {
    const all = flagsOf(group);
    const missing = all.filter((flag) => !flags.includes(flag));
    if (missing.length > all.length / 2) return [];
    flags = flags.filter((flag) => !all.includes(flag));
    return `all ${group} options${missing.length === 0 ? "" : ` except ${LIST.format(missing)}`}`;
  });
  return LIST.format([...flags, ...groups]);
}

const help = async (...command: string[]) =>
  (await runDecant([...command, "--help"], { env: { COLUMNS: "110" } })).stdout;

const oneLine = (entry: string) => entry.replaceAll(/\s+/g, " ");

const block = (text: string) => `\`\`\`text\n${text.replaceAll(/\n{3,}/g, "\n\n").trim()}\n\`\`\`\n`;
