/**
 * What stops a release. Scripts stand in for buildah and npm, to deliver broken builds; test/image has the real ones.
 */
import assert from "node:assert/strict";
import fs from "node:fs";
import { describe, it } from "node:test";
import { VERSION } from "../../controller/api/version.ts";
import { withReleaseTree } from "./release-tree.ts";

const script = (file: string, text: string): void => fs.writeFileSync(file, `#!/bin/sh\n${text}\n`, { mode: 0o755 });
const WRONG_DECANT = 'for disk; do :; done; echo wrong > "$disk"';

describe("a release", () => {
  it("has the notes of its dated section", async () => {
    await withReleaseTree(async ({ run }) => assert.equal(await run(".ci/release", "notes", `v${VERSION}`), "New.\n"));
  });

  for (const step of [`notes v${VERSION}`, "push 127.0.0.1:1/decant", "push-chart 127.0.0.1:1/decant"]) {
    it(`fails at ${step} if the changelog is undated`, async () => {
      await withReleaseTree(async ({ run }) => {
        await assert.rejects(run(".ci/release", ...step.split(" ")), /has no date/);
      }, "unreleased");
    });
  }

  it("fails if the tests on nodes cannot run, which other runs only report", async () => {
    await withReleaseTree(async ({ at, run }) => {
      script(at("bin/npm"), '[ "$2" != cluster:up ] || exit 3');
      assert.match(await run("REQUIRE_NODES=", ".ci/run"), /on nodes did not run/);
      await assert.rejects(run("REQUIRE_NODES=true", ".ci/run"), { code: 1, stdout: /on nodes did not run/ });
    });
  });

  for (const [step, fault, buildah, message] of [
    ["image", "writes a wrong disk", 'case $1 in build) echo id > "$4" ;; run) sha256sum ;; esac', /does not convert/],
    ["archive", "writes a wrong disk", 'mkdir "$6" && tar -czf "$6/a.tar.gz" decant-0', /does not convert/],
    ["archive", "is too large", 'mkdir "$6" && truncate -s 60000001 "$6/a.tar.gz"', /larger than/],
  ] as const) {
    it(`keeps no ${step} that ${fault}`, async () => {
      await withReleaseTree(async ({ at, run }) => {
        script(at("bin/buildah"), buildah);
        fs.mkdirSync(at("decant-0/bin"), { recursive: true });
        script(at("decant-0/bin/decant"), WRONG_DECANT);
        await assert.rejects(run(".ci/release", step), message);
        assert.deepEqual(fs.readdirSync(at("release")), []);
      });
    });
  }

  it("fails if a nested package has no licence text", async () => {
    await withReleaseTree(async ({ at, run }) => {
      const folder = "node_modules/a/node_modules/@b/c";
      fs.mkdirSync(at(folder), { recursive: true });
      fs.writeFileSync(at(`${folder}/package.json`), '{ "name": "@b/c", "version": "1.0.0", "license": "Zlib" }');
      await assert.rejects(run("node", ".ci/archive/list-licenses.ts"), /@b\/c lacks the text of its licence, Zlib/);
      fs.writeFileSync(at(`${folder}/COPYING`), "");
      assert.equal(await run("node", ".ci/archive/list-licenses.ts"), `@b/c\t1.0.0\tZlib\t\t${folder}/COPYING\n`);
    });
  });
});
