/**
 * The programs that host decant in hosts.test.ts. The runner installs them into its cache, so `npm ci` does not need them.
 */
import { execFileSync } from "node:child_process";
import path from "node:path";
import { ensureFolder } from "../support/cached-folder.ts";
import { TEST_CACHE } from "../support/tools.ts";

const PACKAGES = ["jest@30.5.2", "@yarnpkg/cli-dist@4.19.0", "pnpm@10.34.11"];
const FOLDER = path.join(TEST_CACHE, PACKAGES.join("+").replaceAll(/[@/]/g, "-"));

export function hostTools() {
  ensureFolder(FOLDER, (prefix) =>
    execFileSync("npm", ["install", "--ignore-scripts", "--no-audit", "--prefix", prefix, ...PACKAGES]),
  );
  const modules = `${FOLDER}/node_modules`;
  return {
    jest: `${modules}/jest/bin/jest.js`,
    yarn: `${modules}/@yarnpkg/cli-dist/bin/yarn.js`,
    pnpm: `${modules}/pnpm/bin/pnpm.cjs`,
  };
}
