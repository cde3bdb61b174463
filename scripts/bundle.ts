/**
 * Builds dist/: the programs, their threads, the library and its declarations. `npm ci` and `npm pack` run it.
 *
 * The code is bundled because Node.js takes about a millisecond for each file that it loads. Each program is run once, and
 * V8's code cache of that run is saved beside it: Node.js's own compile cache holds only top-level code, and serves the packages
 * and threads. A V8 that rejects the cache compiles as usual.
 */
import { execFileSync, spawnSync } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { fileURLToPath } from "node:url";
import { build, type Plugin } from "esbuild";
import { usedExports } from "./used-exports.ts";

const HOME = path.dirname(import.meta.dirname);

/** The threads' script is bundled separately, and lies beside the program that starts it. */
const THREAD = "importer/engine/threads/decant-thread.ts";

/** Bundled with all that they need: every command loads the first two, and the others import `node:http` (used-exports.ts). */
const BUNDLED = new Set(["commander", "@exodus/bytes/encoding-lite.js", "node-fetch", "http-proxy-agent"]);

const REQUIRED = "required-package";

/** Other packages are loaded as they are: a module imports them, and a program, which is a script, requires them. */
function packages(how: "import" | "require"): Plugin {
  return {
    name: "packages",
    setup(build) {
      build.onResolve({ filter: /^[^./]/ }, ({ path: name, importer }) => {
        if (BUNDLED.has(name) || !isOurs(importer)) return null;
        return how === "import" ? { external: true } : { path: name, namespace: REQUIRED };
      });
      build.onLoad({ filter: /^/, namespace: REQUIRED }, (file) => ({
        contents: `module.exports = requirePackage(${JSON.stringify(file.path)});`,
      }));
    },
  };
}

/** Leaves out the other subcommands. Loading their code takes a tenth of a short conversion, even if none of it runs. */
const onlyConvert: Plugin = {
  name: "only-convert",
  setup(build) {
    build.onResolve({ filter: /^/ }, ({ path: name, importer, kind }) => {
      const isSubcommand = kind === "dynamic-import" && importer === path.join(HOME, "cmd/decant.ts");
      return isSubcommand && name !== "./convert.ts" ? { external: true } : null;
    });
  },
};

const COMMON = {
  absWorkingDir: HOME,
  bundle: true,
  format: "esm",
  platform: "node",
  target: "node26",
  // esbuild would replace `using` with helper functions, although Node.js 26 has it.
  supported: { using: true },
  logLevel: "warning",
} as const;

const made = path.join(HOME, `.dist-${process.pid}`);
const dist = path.join(HOME, "dist");
try {
  await bundleProgram("decant", "decant", convertSample);
  await bundleProgram("convert", "decant", convertSample, [onlyConvert]);
  await writeStarter("decant", 'process.argv[2] === "convert" ? "convert" : "decant"');
  for (const [name, args] of Object.entries({ "cdi-importer": ["--help"], "size-detection": [] })) {
    await bundleProgram(name, name, () => args);
    await writeStarter(name, JSON.stringify(name));
  }
  await bundle([THREAD]);
  await bundle(["importer/index.ts"]);
  emitDeclarations();
  fs.rmSync(dist, { recursive: true, force: true });
  fs.renameSync(made, dist);
} finally {
  fs.rmSync(made, { recursive: true, force: true });
}

function convertSample(scratch: string): string[] {
  return ["convert", path.join(HOME, "images/qcow2/two-partitions.qcow2"), path.join(scratch, "disk")];
}

/** The library is split into chunks, so that lazy imports stay lazy. Loading node:http alone takes 200 ms of CPU. */
async function bundle(entryPoints: string[]): Promise<void> {
  const plugins = [usedExports, packages("import")];
  await build({ ...COMMON, entryPoints, entryNames: "[name]", outdir: made, splitting: true, plugins });
}

/**
 * Writes `NAME.bundle.js` and its code cache. A module that is imported late still runs late.
 * @param program its entry point in cmd/
 * @param training the arguments of the run whose code is cached
 */
async function bundleProgram(
  name: string,
  program: string,
  training: (scratch: string) => string[],
  plugins: readonly Plugin[] = [],
): Promise<void> {
  const file = path.join(made, `${name}.bundle.js`);
  const { outputFiles } = await build({
    ...COMMON,
    entryPoints: [`cmd/${program}.ts`],
    write: false,
    define: { "import.meta": "importMeta" },
    plugins: [...plugins, usedExports, packages("require")],
  });
  // esbuild names each module's initializer after its file, and V8 would create a hidden class for each of these names.
  const code = (outputFiles[0]?.text ?? "")
    .replace(/^#!.*/, "")
    .replace(/(= __esm\(\{\s+(?:async )?)"[^"]+"/g, "$1init");
  // V8 stores ASCII in half the memory. Other characters occur only in comments and regular expressions.
  const ascii = code.replace(/[^\0-\x7f]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`);
  fs.mkdirSync(made, { recursive: true });
  fs.writeFileSync(file, `(async function (importMeta, requirePackage) { "use strict";${ascii}})\n`);
  const scratch = fs.mkdtempSync(path.join(made, "scratch-"));
  const script = path.join(HOME, "scripts/make-code-cache.ts");
  // A run that fails leaves a smaller cache, which is no reason to fail an installation.
  spawnSync(process.execPath, [script, file, ...training(scratch)], { stdio: "ignore" });
  fs.rmSync(scratch, { recursive: true });
}

/**
 * Writes `NAME.cjs`, which starts a bundle with its code cache. CommonJS spares Node.js its module loader.
 * @param choice an expression for the bundle's name
 */
async function writeStarter(name: string, choice: string): Promise<void> {
  const contents = `import { runProgram } from "./scripts/load-program.ts"; runProgram(__dirname + "/" + (${choice}) + ".bundle.js");`;
  const outfile = path.join(made, `${name}.cjs`);
  await build({ ...COMMON, stdin: { contents, resolveDir: HOME }, format: "cjs", outfile });
}

function emitDeclarations(): void {
  const tsc = fileURLToPath(new URL("bin/tsc", import.meta.resolve("typescript/package.json")));
  const args = [tsc, "--project", "tsconfig.build.json", "--outDir", path.join(made, "types")];
  execFileSync(process.execPath, args, { cwd: HOME, stdio: "inherit" });
}

/** Whether the file is ours, and not a package's. */
function isOurs(file: string): boolean {
  return !/^(?:\.\.|node_modules)/.test(path.relative(HOME, file));
}
