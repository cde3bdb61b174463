/**
 * The pages of the manual, and their examples.
 */
import { existsSync, globSync, readFileSync } from "node:fs";
import path from "node:path";
import { ROOT } from "./process/run-decant.ts";

export const PAGES = globSync(["README.md", "docs/**/*.md"], { cwd: ROOT }).sort();

export const readPage = (page: string) => readFileSync(path.join(ROOT, page), "utf8");

/** The commands of the console blocks that follow `<!-- tested -->`, each with the output that is shown. */
export function testedCommands(page: string) {
  const blocks = readPage(page).match(/(?<=^<!-- tested -->\n\n```console\n).*?(?=^```)/gms) ?? [];
  return [...blocks.join("").matchAll(/^\$ (.*\n(?:> .*\n)*)((?:(?!\$ ).*\n)*)/gm)].map(([, command, output]) => ({
    command: command.replaceAll(/^> /gm, ""),
    output,
  }));
}

/** The YAML blocks and here-documents that hold whole objects. */
export function manifests(page: string): string[] {
  const blocks = readPage(page).match(/(?<=(?:```yaml|<<EOF)\n).*?(?=^(?:```|EOF))/gms) ?? [];
  return blocks.filter((block) => /^apiVersion:/m.test(block));
}

/** The manual's commands for a release, as they are run in a clone and without values. */
export function fromSource(commands: string): string {
  return commands
    .replaceAll("-f decant-VERSION.yaml", "-k deploy/")
    .replaceAll("oci://REPOSITORY/charts/decant --version VERSION", "deploy/chart")
    .replaceAll(" -f values.yaml", "");
}

/** The files that the manual in an unpacked release links to or applies, but that the release lacks. */
export function missingFromRelease(root: string): string[] {
  const named = PAGES.filter((page) => page.startsWith("docs/")).flatMap((page) => {
    const text = readFileSync(path.join(root, page), "utf8");
    const links = text.match(/(?<=\]\()[^)#:]+(?=[)#])/g) ?? [];
    const files = text.match(/(?<= )(?:deploy\/examples|images)\/[\w./-]+/g) ?? [];
    return [...links.map((link) => path.join(path.dirname(page), link)), ...files];
  });
  const onlyInSource = ["CONTRIBUTING.md", ".ci/README.md", "bench/README.md", "Dockerfile"];
  return named.filter((file) => !onlyInSource.includes(file) && !existsSync(path.join(root, file)));
}

/** Removes times, rates and memory from a command's output. */
export function withoutMeasurements(output: string): string {
  return output.replaceAll(/[\d.]+ s\b|peak memory .*|  read \S+ MB\/s.*\n/g, "");
}
