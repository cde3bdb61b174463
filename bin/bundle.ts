/**
 * Builds dist/: the programs, their threads, the library and its declarations. `npm ci` and `npm pack` run it.
 *
 * The code is bundled because Node.js takes about a millisecond for each file that it loads.
 */
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { fileURLToPath } from "node:url";
import { build } from "esbuild";
import type { BuildOptions, Plugin } from "esbuild";
import { usedExports } from "./used-exports.ts";

const HOME = path.dirname(import.meta.dirname);

/** What a command does not need stays in files of its own, which it does not load. */
const PROGRAMS = ["cmd/decant.ts", "cmd/importer.ts", "cmd/size-detection.ts"];

/** Each lies beside whatever starts it. Bundled by themselves, for that makes fewer files: a thread shares no code with others. */
const THREADS = ["importer/engine/worker-thread.ts", "importer/worker/certificate-thread.ts"];

/** They import `node:http` (used-exports.ts), so they are part of the bundle, with all that they need. Others are loaded as they are. */
const BUNDLED = new Set(["node-fetch", "http-proxy-agent", "https-proxy-agent"]);

const others: Plugin = {
  name: "others",
  setup(build) {
    build.onResolve({ filter: /^[^./]/ }, ({ path: name, importer }) =>
      BUNDLED.has(name) || !isOurs(importer) ? null : { external: true },
    );
  },
};

const made = path.join(HOME, `.dist-${process.pid}`);
const dist = path.join(HOME, "dist");
try {
  await bundle(PROGRAMS);
  await bundle(THREADS);
  // Older versions must be able to parse all of the library, or they would never reach the check.
  await bundle(["bin/check-node-version.ts"], { target: "node18" });
  await bundle(["importer/index.ts"], { target: "node18", banner: { js: 'import "./check-node-version.js";' } });
  emitDeclarations();
  fs.rmSync(dist, { recursive: true, force: true });
  fs.renameSync(made, dist);
} finally {
  fs.rmSync(made, { recursive: true, force: true });
}

/** Split: in one file, what is imported late would be loaded at once, node:http for instance, which takes 200 ms of CPU. */
async function bundle(entryPoints: string[], overrides: BuildOptions = {}): Promise<void> {
  await build({
    absWorkingDir: HOME,
    entryPoints,
    entryNames: "[name]",
    outdir: made,
    bundle: true,
    splitting: true,
    format: "esm",
    platform: "node",
    target: "node24",
    plugins: [usedExports, others],
    logLevel: "warning",
    ...overrides,
  });
}

function emitDeclarations(): void {
  const tsc = fileURLToPath(new URL("bin/tsc", import.meta.resolve("typescript/package.json")));
  const args = [tsc, "--project", "tsconfig.build.json", "--outDir", path.join(made, "types")];
  execFileSync(process.execPath, args, { cwd: HOME, stdio: "inherit" });
}

/** Not a package's, wherever npm has put that. */
function isOurs(file: string): boolean {
  return !/^(?:\.\.|node_modules)/.test(path.relative(HOME, file));
}
