/**
 * A copy of what the scripts in .ci read, so that a test can choose the changelog and the programs that they find.
 */
import { execFile } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { promisify } from "node:util";
import { VERSION } from "../../controller/api/version.ts";
import { isolatedEnv } from "../support/isolation.ts";
import { ROOT } from "../support/process/run-decant.ts";
import { withTemporaryFolder } from "../support/system/temporary-folder.ts";

export interface ReleaseTree {
  /** `bin` is first on PATH. */
  readonly at: (file: string) => string;
  /** @returns the standard output */
  readonly run: (...command: string[]) => Promise<string>;
}

const COPIED = [".ci", "deploy", "package.json", "images/manifest.json", "images/qcow2/two-partitions.qcow2"];

export async function withReleaseTree<T>(use: (tree: ReleaseTree) => Promise<T>, date = "2030-01-31"): Promise<T> {
  return await withTemporaryFolder(async (cwd) => {
    const at = (file: string): string => path.join(cwd, file);
    for (const file of COPIED) fs.cpSync(path.join(ROOT, file), at(file), { recursive: true });
    fs.writeFileSync(at("CHANGELOG.md"), `## ${VERSION} - ${date}\nNew.\n## 0.0.1 - 2020-01-01\nOld.\n`);
    fs.mkdirSync(at("bin"));
    const PATH = [at("bin"), path.dirname(process.execPath), process.env["PATH"]].join(":");
    const env = { ...isolatedEnv(), HOME: cwd, PATH };
    return await use({
      at,
      run: async (...command) => (await promisify(execFile)("env", command, { cwd, env })).stdout,
    });
  });
}
