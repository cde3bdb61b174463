import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { describe, it } from "node:test";
import { ROOT } from "../../support/process/run-decant.ts";

/** The built-in Node.js modules that importing `modules` loads. */
function loadedBy(...modules: readonly string[]): string[] {
  const imports = modules.map((module) => `await import("./${module}");`).join("");
  const script = `${imports} console.log(process.moduleLoadList.join("\\n"));`;
  const args = ["--input-type=module", "--eval", script];
  const loaded = execFileSync(process.execPath, args, { cwd: ROOT, encoding: "utf8" }).split("\n");
  assert.ok(loaded.includes("NativeModule fs"));
  return loaded.flatMap((name) => (name.startsWith("NativeModule ") ? [name.slice("NativeModule ".length)] : []));
}

describe("module loading", () => {
  it("cmd/convert.ts does not load the HTTP or TLS modules", () => {
    const loaded = loadedBy("cmd/convert.ts");
    assert.deepEqual(
      loaded.filter((name) => /^(http|https|http2|tls|_http_\w+)$/.test(name)),
      [],
    );
  });
});
