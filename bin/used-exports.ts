/**
 * Lets a bundle take from Node.js's own modules what it uses, and no more.
 *
 * An import of such a module reads all that it exports, and some of that is made when it is first read: `node:http` has a whole
 * second client behind one name, `node:crypto` another library. Of `import http from "node:http"` by itself that was 60 ms and
 * 13 MB, in each thread that did it.
 */
import { builtinModules } from "node:module";
import path from "node:path";
import type { Plugin } from "esbuild";

const HOME = path.dirname(import.meta.dirname);

const BUILTIN = new RegExp(`^(?:node:)?(?:${builtinModules.join("|").replaceAll("/", "\\/")})$`);

/** A namespace for each way to ask: who requires a module gets it as it is. */
const IMPORTED = "imported-builtin";
const REQUIRED = "required-builtin";

export const usedExports: Plugin = {
  name: "used-exports",
  setup(build) {
    build.onResolve({ filter: BUILTIN }, ({ path: asked, kind, importer }) => {
      const name = asked.replace(/^(?:node:)?/, "node:");
      if (kind === "require-call") return { path: name, namespace: REQUIRED };
      // To each its own: out of one module for all, everybody would read what a single one needs.
      return { path: name, suffix: `?${path.relative(HOME, importer)}`, namespace: IMPORTED };
    });
    build.onLoad({ filter: /^/, namespace: IMPORTED }, (file) => ({ contents: moduleOf(file.path) }));
    build.onLoad({ filter: /^/, namespace: REQUIRED }, (file) => ({
      contents: `module.exports = ${taken(file.path)};`,
    }));
  },
};

/** A module of the same exports, of which esbuild leaves out those that nobody imports. */
function moduleOf(name: string): string {
  const constants = Object.keys(process.getBuiltinModule(name) ?? {})
    .filter((key) => key !== "default")
    .map((key) => `export const ${key} = /* @__PURE__ */ (() => ${taken(name)}.${key})();`);
  return [`export default /* @__PURE__ */ (() => ${taken(name)})();`, ...constants].join("\n");
}

function taken(name: string): string {
  return `process.getBuiltinModule(${JSON.stringify(name)})`;
}
