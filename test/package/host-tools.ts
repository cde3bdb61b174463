/**
 * The programs that host decant in hosts.test.ts. The runner installs them into its cache, so `npm ci` does not need them.
 */
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { TEST_CACHE } from "../support/tools.ts";

const PACKAGES = ["jest@30.5.2", "@yarnpkg/cli-dist@4.19.0", "pnpm@10.34.11"];
const FOLDER = path.join(TEST_CACHE, PACKAGES.join("+").replaceAll(/[@/]/g, "-"));

export function hostTools() {
  // npm writes the lock file last.
  if (!fs.existsSync(`${FOLDER}/package-lock.json`))
    execFileSync("npm", ["install", "--ignore-scripts", "--no-audit", "--prefix", FOLDER, ...PACKAGES]);
  const modules = `${FOLDER}/node_modules`;
  return {
    jest: `${modules}/jest/bin/jest.js`,
    yarn: `${modules}/@yarnpkg/cli-dist/bin/yarn.js`,
    pnpm: `${modules}/pnpm/bin/pnpm.cjs`,
  };
}
