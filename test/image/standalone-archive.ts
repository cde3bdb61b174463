/**
 * The archive of `.ci/release archive` in a bare Debian, which has no Node.js, xz or CA store, as a user without a home.
 * image.test.ts runs these tests, because they share its layers and would disturb its count of mounts.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { after, before, it } from "node:test";
import { VERSION } from "../../controller/api/version.ts";
import { IMAGES_FOLDER, samples } from "../support/builders/sample-images.ts";
import { missingFromRelease, testedCommands, withoutMeasurements } from "../support/manual.ts";
import { CONTAINER_USER, runContainer } from "../support/process/container.ts";
import { buildArchive, withBaseRoot } from "../support/process/decant-image.ts";

const NAME = `decant-${VERSION}-linux-${process.arch}`;
const HOME = `/opt/with space/${NAME}`;
const SAMPLES = ["qcow2/two-partitions.qcow2", "gzip/patterned.raw.gz", "xz/sha256-x86.raw.xz"];
/** Older systems use their own decoders, and koffi in place of the O_DIRECT addon. */
const NEED_NEWER_GLIBC = { "binding.node": 33, "liblzma.so.5": 34, "libzstd.so.1": 34 };
const OLDEST_GLIBC = 28;

export function standaloneArchiveTests(): void {
  let folder = "";
  const unpacked = (file: string): string => path.join(folder, "with space", NAME, file);

  async function sh(script: string): Promise<string> {
    const command = ["sh", "-ec", `unset HOME; cd /opt; ${script}`];
    const { status, output } = await withBaseRoot((root) =>
      runContainer({ root, command, volumes: { "/opt": folder } }),
    );
    assert.equal(status, 0, output);
    return output;
  }

  before(async () => {
    folder = fs.mkdtempSync(path.join(os.tmpdir(), "decant-archive-"));
    await buildArchive(folder);
    for (const name of SAMPLES) fs.cpSync(path.join(IMAGES_FOLDER, name), path.join(folder, name));
    execFileSync("chown", ["-R", String(CONTAINER_USER), folder]);
    await sh(
      `mkdir "with space"; tar -xf ${NAME}.tar.gz -C "with space"; ln -s "${HOME}/bin/decant" .; chmod -R a-w .`,
    );
  });
  after(() => fs.rmSync(folder, { recursive: true, force: true }));

  for (const name of SAMPLES) {
    it(`converts ${name} through a link, from a read-only directory`, async () => {
      const output = await sh(`./decant convert --threads 2 ${name} /tmp/disk >/dev/null; sha256sum /tmp/disk`);
      assert.ok(output.includes(samples().find((sample) => sample.name === name).contentSha256), output);
    });
  }

  it("holds every file that its manual needs", () => assert.deepEqual(missingFromRelease(unpacked(".")), []));

  it("runs the first tutorial", async () => {
    const steps = testedCommands("docs/start/first-conversion.md");
    const commands = steps.map(({ command }) => command).join("");
    // The other tests need the unpacked archive read-only.
    const output = await sh(`exec 2>&1; PATH=/opt:$PATH; cp -r "${HOME}/images" /tmp; cd /tmp\n${commands}`);
    assert.equal(withoutMeasurements(output), withoutMeasurements(steps.map((step) => step.output).join("")));
  });

  it("has all fast decoders, and takes none from the system", async () => {
    const output = await sh("LD_DEBUG=libs ./decant doctor 2>/tmp/log; grep 'calling init' /tmp/log");
    assert.match(output, /koffi\) +yes\n +O_DIRECT +yes\n/);
    for (const library of ["isal", "deflate", "zstd", "lzma", "bz2", "lz4"])
      assert.match(output, new RegExp(` lib${library}\\S+ \\(`));
    for (const file of fs.readdirSync(unpacked("dist/decoders")))
      assert.ok(output.includes(`init: ${HOME}/dist/decoders/${file}`), output);
  });

  it("asks for a kubeconfig, although the user is not in /etc/passwd", async () => {
    assert.match(await sh(`./decant upload ${SAMPLES[0]} disk 2>&1 || echo "exit $?"`), /kubeconfig.*^exit 2$/ms);
  });

  it("needs no newer glibc than the manual says", () => {
    const files = ["dist/decoders/*", "node_modules/**/*.node", "node/{bin,lib}/*"].map(unpacked);
    const needs = fs.globSync(files).map((file): [string, number] => {
      const minors = fs.readFileSync(file, "latin1").match(/(?<=\0GLIBC_2\.)\d+/g) ?? [];
      return [path.basename(file), Math.max(...minors.map(Number))];
    });
    assert.deepEqual(Object.fromEntries(needs.filter(([, minor]) => minor > OLDEST_GLIBC)), NEED_NEWER_GLIBC);
  });

  it("can load every dependency", async () => {
    const names = 'Object.keys(require("./package.json").dependencies).filter((name) => name !== "zlib-streams")';
    // This package has only submodules.
    const entries = `${names}.map((name) => name.replace("@exodus/bytes", "@exodus/bytes/encoding-lite.js"))`;
    const load = `Promise.all(${entries}.map((name) => import(name))).then(() => console.log("loaded"))`;
    assert.match(await sh(`cd "${HOME}"; node/bin/node -r reflect-metadata -e '${load}'`), /^loaded$/m);
  });

  it("has the licences of Node.js, the packages and each decoder", () => {
    const list = fs.readFileSync(unpacked("licenses/npm.txt"), "utf8");
    assert.ok(fs.existsSync(unpacked("node/LICENSE")));
    for (const name of ["commander", "koffi"]) assert.ok(list.includes(`\tnode_modules/${name}/LICENSE`), name);
    for (const file of fs.readdirSync(unpacked("dist/decoders")))
      assert.equal(fs.globSync(unpacked(`licenses/${file.split(".")[0]}*`)).length, 1, file);
  });

  it("uses the system's decoder if its own does not load", async () => {
    fs.truncateSync(unpacked("dist/decoders/liblzma.so.5"));
    assert.match(await sh("./decant doctor"), / liblzma5 \(\d/);
  });
}
