/** Runs the built library in a separate process, to count its descriptors, threads, handlers and output. */
import assert from "node:assert/strict";
import { execFile, execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import { promisify } from "node:util";
import { threadedImage } from "../../support/builders/qemu-images.ts";
import { ROOT } from "../../support/process/run-decant.ts";
import { withServer } from "../../support/servers/misbehaving-server.ts";
import { memoryFolder, withTemporaryFolder } from "../../support/system/temporary-folder.ts";
import { requireTools } from "../../support/tools.ts";

const REPEATED_CONVERSIONS = `
  const [folder, origin, digest] = process.argv.slice(1);
  process.chdir(folder);
  const options = { threads: 2, force: true, digest: true, signal: new AbortController().signal };
  const works = async (source, target) => assert.equal((await convert(source, target, options)).digest, digest);
  const round = () => Promise.all([
    works("image", "1"),
    works(fs.createReadStream("image"), "2"),
    works(origin + "/image", "3"),
    convert("small.xz", "4", { ...options, threads: 1 }),
    convert(origin + "/small", "5", { ...options, threads: 1 }),
    assert.rejects(convert("cut.xz", "6", options), { code: "FORMAT_CORRUPT" }),
    assert.rejects(convert("small.xz", "7", { ...options, format: "vdi" }), { code: "FORMAT_UNRECOGNISED" }),
    assert.rejects(convert(origin + "/missing", "8", options), { code: "SOURCE_NOT_FOUND" }),
    assert.rejects(convert("image", "small.xz"), { code: "USAGE" }),
    assert.rejects(convert("/dev/zero", "10", { threads: 1, signal: AbortSignal.timeout(20) }), { code: "INTERRUPTED" }),
    inspect("small.xz"), map("small.xz"), compare("image", "small.xz"),
  ]);
  const usage = () => [fs.readdirSync("/proc/self/fd").length, fs.readdirSync("/proc/self/task").length];
  const handlers = process.eventNames();
  await round();
  const before = usage();
  for (let count = 0; count < 4; count++) await round();
  // Once the event loop is empty, every close has finished.
  process.once("beforeExit", () => {
    assert.ok(usage().every((now, at) => now <= before[at]), "descriptors and threads: " + before + " then " + usage());
    assert.deepEqual(process.eventNames(), handlers);
    console.log("done");
  });`;

const ABORTED_REQUESTS = `
  const net = await import("node:net");
  for (const service of ["http", "s3", "gcs", "registry"]) {
    const controller = new AbortController();
    const server = net.createServer((socket) => socket.on("data", () => controller.abort()).on("error", () => {}));
    await new Promise((resolve) => server.listen(0, "127.0.0.1", resolve));
    const url = "http://127.0.0.1:" + server.address().port + "/bucket/disk";
    await assert.rejects(convert(url, "null:", { service, signal: controller.signal, stallTimeout: 3600 }), { code: "INTERRUPTED" });
    await new Promise((resolve) => server.close(resolve));
  }
  console.log("done");`;

/** Asserts that the script exits by itself and prints only "done". */
async function runHost(script: string, ...args: string[]): Promise<void> {
  const imports = `import assert from "node:assert/strict"; import fs from "node:fs";
    import { compare, convert, inspect, map } from "decant";`;
  const flags = ["--input-type=module", "--eval", imports + script];
  const output = await promisify(execFile)(process.execPath, [...flags, ...args], { cwd: ROOT, timeout: 300_000 });
  assert.deepEqual(output, { stdout: "done\n", stderr: "" });
}

describe("the library in a long-lived process", () => {
  it(
    "leaks no descriptors, threads or handlers over rounds of concurrent conversions",
    { skip: requireTools("qemu-img", "xz") },
    async () => {
      const { image, disk } = threadedImage();
      const small = execFileSync("xz", ["-0", "-T2", "--block-size=128KiB"], { input: disk.subarray(512, 1 << 19) });
      const fault = (_: number, { url = "" }: { url?: string | undefined }) =>
        ({ "/small": { bytes: small }, "/missing": { status: 404 } })[url];
      await withTemporaryFolder(
        async (folder) => {
          for (const [name, bytes] of Object.entries({ image, "small.xz": small, "cut.xz": small.subarray(0, -99) })) {
            fs.writeFileSync(path.join(folder, name), bytes);
          }
          await withServer({ bytes: image, etag: '"a"', fault }, async ({ origin }) => {
            await runHost(REPEATED_CONVERSIONS, folder, origin, createHash("sha256").update(disk).digest("hex"));
          });
          assert.deepEqual(fs.readdirSync(folder).sort(), ["1", "2", "3", "4", "5", "cut.xz", "image", "small.xz"]);
        },
        memoryFolder(256 << 20),
      );
    },
  );

  it("closes the connection if the first request is aborted", () => runHost(ABORTED_REQUESTS));
});
