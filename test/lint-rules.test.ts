/**
 * A lint rule that matches nothing looks like a clean tree. So each layering rule is broken once here, in a copy of the
 * layout, and must be reported.
 */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { copyFileSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import os from "node:os";
import path from "node:path";
import { after, before, describe, it } from "node:test";

const ROOT = path.join(import.meta.dirname, "..");
const IMPORT_RULE = "eslint(no-restricted-imports)";

/** A file, its one line, and the rule that must report it; undefined: it is allowed. */
const LINES: readonly (readonly [file: string, line: string, rule: string | undefined])[] = [
  ["formats/files.ts", 'import fs from "node:fs";', IMPORT_RULE],
  ["formats/sockets.ts", 'import net from "node:net";', IMPORT_RULE],
  ["formats/children.ts", 'import children from "node:child_process";', IMPORT_RULE],
  ["formats/zlib.ts", 'import zlib from "node:zlib";', undefined],
  ["formats/importer.ts", 'import { run } from "../importer/processor/run-options.ts";', IMPORT_RULE],
  ["formats/codecs/importer.ts", 'import { run } from "../../importer/run.ts";', IMPORT_RULE],
  ["formats/native.ts", 'import koffi from "koffi";', IMPORT_RULE],
  ["formats/process.ts", "export const id = process.pid;", "eslint(no-restricted-globals)"],
  ["formats/codecs/system/native.ts", 'import koffi from "koffi";', undefined],
  ["formats/codecs/system/files.ts", 'import fs from "node:fs";', IMPORT_RULE],
  ["importer/command.ts", 'import { convert } from "../cmd/convert.ts";', IMPORT_RULE],
  ["importer/controller.ts", 'import { plan } from "../controller/plan.ts";', IMPORT_RULE],
  ["importer/engine/format.ts", 'import { qcow2 } from "../../formats/qcow2/qcow2.ts";', IMPORT_RULE],
  ["importer/registry.ts", 'import { diskFormats } from "../formats/registry.ts";', undefined],
  ["importer/native.ts", 'import koffi from "koffi";', IMPORT_RULE],
  ["importer/system/kernel.ts", 'import koffi from "koffi";', undefined],
  ["importer/aligned.ts", 'import directIo from "@ronomon/direct-io";', IMPORT_RULE],
  ["importer/system/direct-io.ts", 'import directIo from "@ronomon/direct-io";', undefined],
  ["importer/environment.ts", 'export const home = process.env["HOME"];', "node(no-process-env)"],
  ["controller/formats.ts", 'import { raw } from "../formats/raw.ts";', IMPORT_RULE],
  ["controller/engine.ts", 'import { run } from "../importer/processor/run-options.ts";', IMPORT_RULE],
  ["controller/contract.ts", 'import { outcomeOf } from "../importer/contract/outcome.ts";', undefined],
  ["importer/errors.ts", 'import { a } from "./io/a.ts";', IMPORT_RULE],
  ["importer/system/up.ts", 'import { a } from "../io/a.ts";', IMPORT_RULE],
  ["importer/io/up.ts", 'import type { A } from "../http/a.ts";', IMPORT_RULE],
  ["importer/io/down.ts", 'import { a } from "../system/a.ts";', undefined],
  ["importer/http/service.ts", 'await import("../sources/s3/s3.ts");', IMPORT_RULE],
  ["importer/sources/s3/up.ts", 'import { a } from "../../engine/a.ts";', IMPORT_RULE],
  ["importer/engine/up.ts", 'import { a } from "../processor/a.ts";', IMPORT_RULE],
  ["importer/processor/steps/device.ts", 'import { a } from "../../targets/device/a.ts";', IMPORT_RULE],
  ["importer/processor/download.ts", "export const { download } = source;", "eslint(no-restricted-properties)"],
  ["importer/api/sibling.ts", 'import { a } from "../worker/a.ts";', IMPORT_RULE],
  ["importer/api/print.ts", 'console.log("a");', "eslint(no-console)"],
  ["importer/io/hen.ts", 'import type { Egg } from "./egg.ts"; export type Hen = Egg[];', "import(no-cycle)"],
  ["importer/io/egg.ts", 'import type { Hen } from "./hen.ts"; export type Egg = Hen[];', "import(no-cycle)"],
  ["controller/plan/worker/impure.ts", 'import { a } from "../../kube/a.ts";', IMPORT_RULE],
  ["controller/kube/up.ts", 'import { a } from "../plan/a.ts";', IMPORT_RULE],
  ["controller/reconcile/down.ts", 'import { a } from "../plan/a.ts";', undefined],
  ["cmd/convert.ts", 'import { a } from "../importer/engine/a.ts";', IMPORT_RULE],
  ["importer/parallels.ts", 'import { parallels } from "../formats/parallels.ts";', IMPORT_RULE],
  ["cmd/native.ts", 'import koffi from "koffi";', IMPORT_RULE],
  ["cmd/tests.ts", 'import { answer } from "../test/support/helper.ts";', IMPORT_RULE],
  ["cmd/memory.ts", "process.availableMemory();", "eslint(no-restricted-properties)"],
  ["importer/processor/cores.ts", "os.availableParallelism();", "eslint(no-restricted-properties)"],
  ["importer/api/memory.ts", 'import { totalmem } from "node:os";', IMPORT_RULE],
  ["importer/api/cgroup.ts", 'import { a } from "../system/machine/cgroup.ts";', IMPORT_RULE],
  ["controller/kube/network.ts", 'import { a } from "../../importer/network/a.ts";', undefined],
  ["controller/kube/http.ts", 'import { a } from "../../importer/http/a.ts";', IMPORT_RULE],
  ["cmd/upload/agent.ts", "export const agent = new https.Agent();", "eslint(no-restricted-properties)"],
  ["importer/processor/tls.ts", "tls.connect();", "eslint(no-restricted-properties)"],
  ["controller/kube/agent.ts", 'import { Agent } from "node:https";', IMPORT_RULE],
  ["controller/kube/proxy.ts", 'await import("https-proxy-agent");', IMPORT_RULE],
  ["importer/network/proxy.ts", 'import { HttpProxyAgent } from "http-proxy-agent";', undefined],
  ["importer/sources/fetch.ts", 'await fetch("a");', "eslint(no-restricted-globals)"],
  ["test/seedless.ts", "fc.assert();", "eslint(no-restricted-properties)"],
  ["cmd/camelCase.ts", "export const a = 1;", "unicorn(filename-case)"],
  ["cmd/default.ts", "export default 1;", "import(no-default-export)"],
  ["cmd/promise.ts", "export function f(p: Promise<void>): void { p; }", "typescript(no-floating-promises)"],
];

describe("lint rules", () => {
  let folder = "";
  let report = "";
  before(() => {
    folder = mkdtempSync(path.join(os.tmpdir(), "decant-lint-"));
    mkdirSync(path.join(folder, "formats"));
    for (const name of ["oxlint.config.ts", "formats/disk-format.ts", "package.json", "tsconfig.json"])
      copyFileSync(path.join(ROOT, name), path.join(folder, name));
    symlinkSync(path.join(ROOT, "node_modules"), path.join(folder, "node_modules"));
    for (const [file, line] of LINES) {
      mkdirSync(path.dirname(path.join(folder, file)), { recursive: true });
      writeFileSync(path.join(folder, file), `${line}\n`);
    }
    const oxlint = path.join(ROOT, "node_modules", "oxlint", "bin", "oxlint");
    report = spawnSync(process.execPath, [oxlint, "-f", "unix"], { cwd: folder, encoding: "utf8" }).stdout;
  });
  after(() => rmSync(folder, { recursive: true, force: true }));

  for (const [file, line, rule] of LINES) {
    it(`${rule === undefined ? "allows" : "refuses"} in ${file}: ${line}`, () => {
      const found = report.split("\n").filter((text) => text.startsWith(`${file}:`));
      const matching = found.filter((text) => text.includes(rule ?? IMPORT_RULE));
      assert.equal(matching.length > 0, rule !== undefined, found.join("\n"));
    });
  }
});
