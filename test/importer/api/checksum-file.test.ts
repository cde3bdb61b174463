import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import * as convertCommand from "../../../cmd/convert.ts";
import { convert } from "../../../importer/index.ts";
import { sampleBytes } from "../../support/builders/sample-images.ts";
import { isolatedEnv } from "../../support/isolation.ts";
import { runCommand } from "../../support/process/command-io.ts";
import { withServer } from "../../support/servers/misbehaving-server.ts";
import { withFolder } from "../../support/system/loop-device.ts";

const image = sampleBytes("qcow2/zlib.qcow2");
const line = `${createHash("sha256").update(image).digest("hex")}  my disk\n`;

describe("--checksum with a list", () => {
  it("verifies a path and standard input against a local list, and notes that its signature is unchecked", async () => {
    await withFolder(async (folder) => {
      const [file, list] = [path.join(folder, "my disk"), path.join(folder, "SHA256SUMS")];
      fs.writeFileSync(list, `-----BEGIN PGP SIGNED MESSAGE-----\n\n${line}-----BEGIN PGP SIGNATURE-----\n`);
      for (const source of [file, "-"]) {
        const args = ["--threads", "1", "--checksum", list, source, "null:"];
        fs.writeFileSync(file, image);
        const { status, stderr } = await runCommand(convertCommand, args, { standardInput: file });
        assert.equal(status, 0, stderr);
        assert.match(stderr, /signature was not verified/);
        fs.appendFileSync(file, "x");
        assert.equal((await runCommand(convertCommand, args, { standardInput: file })).status, 6);
      }
      const missing = await runCommand(convertCommand, ["--checksum", `${list}.txt`, file, "null:"]);
      assert.deepEqual([missing.status, /no file has that name/.test(missing.stderr)], [2, true]);
      await assert.rejects(convert(file, "null:", { checksum: list }), { code: "USAGE" });
      await assert.rejects(convert(file, "null:", { checksumFile: "/dev/zero" }), /larger than the limit/);
    });
  });

  it("takes the line of the file that `..` after a symlink leads to", async () => {
    await withFolder(async (folder) => {
      fs.mkdirSync(`${folder}/week/day`, { recursive: true });
      fs.symlinkSync("week/day", `${folder}/latest`);
      fs.writeFileSync(`${folder}/week/my disk`, image);
      fs.writeFileSync(`${folder}/SUMS`, `${"0".repeat(64)}  my disk\n${line.replace("my disk", "week/my disk")}`);
      const args = ["--checksum", `${folder}/SUMS`, `${folder}/latest/../my disk`, "null:"];
      assert.equal((await runCommand(convertCommand, args)).status, 0);
    });
  });

  it("finds a URL's name in a remote list, and sends headers to the source's server only", async () => {
    const bytes = Buffer.from(`${"0".repeat(64)}  other\n${line}`);
    await withServer({ bytes }, (other) =>
      withServer({ bytes: image, fault: (_, { url }) => (url === "/SUMS" ? { bytes } : undefined) }, async (own) => {
        const options = { env: isolatedEnv(), threads: 1, headers: { "x-token": "secret" } };
        for (const { origin } of [own, other]) {
          await convert(`${own.origin}/my%20disk?a=b`, "null:", { ...options, checksumFile: `${origin}/SUMS` });
        }
        assert.ok(own.requests.every(({ headers }) => headers["x-token"] === "secret"));
        assert.deepEqual(
          other.requests.map(({ headers }) => headers["x-token"]),
          [undefined],
        );
        const wrong = convert(`${own.origin}/other`, "null:", { ...options, checksumFile: `${other.origin}/SUMS` });
        await assert.rejects(wrong, { code: "SOURCE_CHECKSUM" });
      }),
    );
  });
});
