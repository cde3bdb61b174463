/**
 * Conversions whose threads cannot start or crash, and a service that converts many times. test/package has the real hosts.
 */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import fs from "node:fs";
import { describe, it } from "node:test";
import { promisify } from "node:util";
import { threadedImage } from "../support/builders/qemu-images.ts";
import { ROOT, runDecant } from "../support/process/run-decant.ts";
import { requireKoffi } from "../support/system/capabilities.ts";
import { withTemporaryFolder } from "../support/system/temporary-folder.ts";
import { requireTools } from "../support/tools.ts";

/** Runs a program whose last conversion must leave the right disk, and returns the JSON that it prints. */
function host(code, prepare = (_folder) => `${ROOT}/dist`) {
  return withTemporaryFolder(async (cwd) => {
    const { image, disk } = threadedImage();
    fs.writeFileSync(`${cwd}/image`, image);
    fs.utimesSync(`${cwd}/image`, 1, 1);
    const program = `
      import fs from "node:fs";
      import threads from "node:worker_threads";
      const print = (value) => console.log(JSON.stringify(value));
      const run = (options) => import("${prepare(cwd)}/index.js")
        .then(({ convert }) => convert("${cwd}/image", "${cwd}/disk", { threads: 3, force: true, strict: true, ...options }))
        .then(({ notes }) => notes.filter(({ code }) => code === "THREAD_NOT_STARTED").map(({ message }) => message));
      ${code}`;
    const env = { ...process.env, MALLOC_ARENA_MAX: "1", MALLOC_MMAP_THRESHOLD_: "131072", NODE_PATH: "" };
    const args = ["--expose-gc", "--input-type=module", "-e", program];
    const { stdout } = await promisify(execFile)(process.execPath, args, { cwd, env, timeout: 120_000 });
    assert.ok(fs.readFileSync(`${cwd}/disk`).equals(disk));
    return JSON.parse(stdout);
  });
}

function assertOneNote(notes, cause) {
  assert.equal(notes.length, 1);
  assert.match(notes[0], cause);
}

describe("a conversion", { skip: requireTools("qemu-img") || requireKoffi() }, () => {
  it("does without threads in a removed working directory", async () => {
    const code = `fs.mkdirSync("old"); process.chdir("old"); fs.rmdirSync("../old"); print(await run());`;
    assertOneNote(await host(code), /working directory/);
  });

  for (const refused of [[0], [1, 2], [0, 1, 2]])
    it(`continues if threads ${refused.join()} of three are refused`, async () => {
      const code = `
        let count = 0;
        threads.Worker = new Proxy(threads.Worker, {
          construct(Worker, args) {
            if ([${refused.join()}].includes(count++)) throw Object.assign(new Error("EAGAIN"), { code: "ERR_WORKER_INIT_FAILED" });
            return new Worker(...args);
          },
        });
        print(await run({ verify: true }));`;
      assertOneNote(await host(code), /EAGAIN.*limit/);
    });

  it("does without threads that lack the main thread's native calls", async () => {
    const code = `
      (await import("node:module")).registerHooks({
        resolve: (name, context, next) => next(name === "koffi" ? "${ROOT}/node_modules/koffi/index.cjs" : name, context),
      });
      print(await run({ direct: true }));`;
    const withoutPackages = (folder) => {
      fs.cpSync(`${ROOT}/dist`, `${folder}/dist`, { recursive: true });
      fs.writeFileSync(`${folder}/package.json`, '{ "type": "module" }');
      return `${folder}/dist`;
    };
    assertOneNote(await host(code, withoutPackages), /koffi/);
  });

  it("fails if a thread crashes after its first write, and frees the target", async () => {
    const code = `
      let writer;
      process.once("worker", (worker) => (writer = worker));
      const onProgress = ({ done }) => done > 0 && writer.terminate();
      print([await run({ threads: 1, limitWriteRate: 1e6, onProgress }).catch(String), fs.readdirSync("."), await run()]);`;
    assert.deepEqual(await host(code), ["Error: a worker thread has ended", ["image"], []]);
  });

  it("gives back the address space of its threads", async () => {
    const code = `
      async function mibAfter(runs) {
        while (runs--) await run().then(() => gc());
        return /VmSize:\\s+(\\d+)/.exec(fs.readFileSync("/proc/self/status", "utf8"))[1] >> 10;
      }
      const before = await mibAfter(3);
      print((await mibAfter(12)) - before);`;
    const grown = await host(code);
    assert.ok(grown < 70, `${grown} MiB more after 36 threads`);
  });
});

describe("NODE_DISABLE_COMPILE_CACHE", () => {
  it("applies to threads too", () =>
    withTemporaryFolder(async (cwd) => {
      fs.writeFileSync(`${cwd}/image`, Buffer.alloc(9 * 2 ** 20).fill(1, 4096));
      const env = { NODE_COMPILE_CACHE: `${cwd}/cache`, NODE_DISABLE_COMPILE_CACHE: "1" };
      const { status, stderr } = await runDecant(["convert", "image", "disk"], { cwd, env });
      assert.deepEqual([status, fs.readdirSync(cwd).sort()], [0, ["disk", "image"]], stderr);
    }));
});
