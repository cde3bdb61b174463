/**
 * The decant program as a process: command dispatch and exit.
 */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { globSync, readFileSync } from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import { sampleBytes } from "../support/builders/sample-images.ts";
import { DECANT_ENTRY, ROOT, runDecant } from "../support/process/run-decant.ts";

describe("decant", () => {
  it("prints the package's version for --version and -V", async () => {
    const { version } = JSON.parse(readFileSync(path.join(ROOT, "package.json"), "utf8")) as { version: string };
    for (const flag of ["--version", "-V"]) {
      const { status, stdout, stderr } = await runDecant([flag]);
      assert.deepEqual([status, stdout, stderr], [0, `decant ${version}\n`, ""]);
    }
  });

  it("lists every command for --help, and on stderr with exit 2 without arguments", async () => {
    const { status, stdout, stderr } = await runDecant(["--help"]);
    assert.deepEqual([status, stderr], [0, ""]);
    const files = globSync("cmd/*.ts", { cwd: ROOT }).filter((file) => {
      return /^export (async )?function run\(args/m.test(readFileSync(path.join(ROOT, file), "utf8"));
    });
    assert.ok(files.length >= 5);
    for (const file of files)
      assert.match(stdout, new RegExp(`^  ${path.basename(file, ".ts").replace("-tasks", "")} `, "m"));
    const none = await runDecant([]);
    assert.deepEqual([none.status, none.stdout, none.stderr], [2, "", stdout]);
  });

  it("prints the same text for help convert and convert --help", async () => {
    const [topic, option] = await Promise.all([runDecant(["help", "convert"]), runDecant(["convert", "--help"])]);
    assert.deepEqual(topic, option);
    assert.equal(option.status, 0);
  });

  it("suggests a command for a misspelt one", async () => {
    const { status, stderr } = await runDecant(["covert"]);
    assert.equal(status, 2);
    assert.match(stderr, /unknown command "covert" \(did you mean convert\?\)/);
  });

  it("exits 2 for an unknown command", async () => {
    for (const name of ["frobnicate", "constructor", "--json"]) {
      const { status, stdout, stderr } = await runDecant([name]);
      assert.deepEqual([status, stdout], [2, ""]);
      assert.equal(stderr, `decant: unknown command "${name}"; see decant --help\n`);
    }
  });

  it("exits after inspecting stdin even if the pipe stays open", async () => {
    const child = spawn(process.execPath, [DECANT_ENTRY, "inspect", "-"], {
      cwd: ROOT,
      stdio: ["pipe", "pipe", "inherit"],
    });
    child.stdin.on("error", () => undefined);
    child.stdin.write(Buffer.concat([sampleBytes("qcow2/plain.qcow2"), Buffer.alloc(4 * 1024 * 1024)]));
    const timer = setTimeout(() => child.kill(), 20_000);
    let text = "";
    child.stdout.on("data", (chunk: Buffer) => (text += chunk.toString()));
    const [status] = (await once(child, "exit")) as [number | null];
    clearTimeout(timer);
    assert.equal(status, 0);
    assert.match(text, /format +qcow2/);
  });

  it("exits 0 silently when stdout is closed early", async () => {
    const child = spawn(process.execPath, [DECANT_ENTRY, "help"], { cwd: ROOT, stdio: ["ignore", "pipe", "pipe"] });
    child.stdout.destroy();
    let stderr = "";
    child.stderr.on("data", (chunk: Buffer) => (stderr += chunk.toString()));
    const [status] = (await once(child, "close")) as [number];
    assert.deepEqual([status, stderr], [0, ""]);
  });
});
