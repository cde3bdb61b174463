/**
 * Real Helm, with its settings and caches in a temporary folder.
 */
import { execFile } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { promisify } from "node:util";
import { isolatedEnv } from "../support/isolation.ts";
import { ROOT } from "../support/process/run-decant.ts";
import { withTemporaryFolder } from "../support/system/temporary-folder.ts";
import { helmProgram } from "./programs.ts";

export const CHART = path.join(ROOT, "deploy", "chart");
export const RELEASED_MANIFESTS = path.join(import.meta.dirname, "deploy-of-0.18.0.yaml");
/** They have fewer objects than today's. */
export const OLD_MANIFESTS = path.join(import.meta.dirname, "deploy-of-0.1.0.yaml");

/** @returns its standard output */
export async function helm(kubeconfig: string, args: readonly string[], values?: object): Promise<string> {
  const program = await helmProgram();
  return await withTemporaryFolder(async (HOME) => {
    const file = path.join(HOME, "values.json");
    fs.writeFileSync(file, JSON.stringify(values ?? {}));
    const env = { ...isolatedEnv(), HOME, KUBECONFIG: kubeconfig };
    const all = values === undefined ? args : [...args, "--values", file];
    return (await promisify(execFile)(program.path, all, { env })).stdout;
  });
}
