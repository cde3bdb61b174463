import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import { findChecksum, parseChecksumList } from "../../../importer/io/checksum-list.ts";
import { withFolder } from "../../support/system/loop-device.ts";
import { requireTools } from "../../support/tools.ts";

const [A, B] = ["a".repeat(64), "b".repeat(64)];

function find(text: string, file: string | undefined): string {
  return findChecksum(parseChecksumList(text), file, "SUMS").hex;
}

describe("a checksum list", () => {
  it("is parsed in the coreutils and OpenSSL formats", { skip: requireTools("openssl") }, async () => {
    await withFolder((folder) => {
      const names = ["disk.img", "disk.img.xz", "a (1) = b.img", "back\\slash"];
      for (const name of names) fs.writeFileSync(path.join(folder, name), name);
      for (const [algorithm, program, ...options] of [
        ["sha256", "sha256sum"],
        ["sha512", "sha512sum", "--binary"],
        ["md5", "md5sum", "--tag"],
        ["sha256", "sha256sum", "--tag"],
        ["sha256", "openssl", "dgst", "-sha256"],
      ] as const) {
        const text = execFileSync(program, [...options, ...names], { cwd: folder, encoding: "utf8" });
        for (const name of names) {
          assert.equal(find(text, `/images/${name}`), createHash(algorithm).update(name).digest("hex"), text);
        }
      }
    });
  });

  it("yields the strongest checksum of the best-matching path, skipping comments and unknown algorithms", () => {
    assert.equal(
      find(`# d: 5 bytes\r\nMD5 (d) = ${"c".repeat(32)}\r\nSHA3-256 (d) = ${B}\r\n${A.toUpperCase()} *./d\r\n`, "d"),
      A,
    );
    assert.equal(find(`${B}  arm64/d\n${A}  amd64/d\n${B}  d\n`, "/x/amd64/d"), A);
    assert.equal(find(`${B}  old/d\n${A}  d\n`, "/x/d"), A);
    assert.equal(find(`${A}  /build/d\n${B}  e\n`, "/x/d"), A);
  });

  it("applies to any source if it names no file or only one build", () => {
    for (const text of [`${A}\n`, `${A}  -\n`, `${A}  d-Build6.63\n`]) assert.equal(find(text, "d"), A);
    assert.equal(find(`${A}  d\n`, undefined), A);
  });

  it("skips the algorithms that Gentoo's comments name, although they have the length of SHA-512", () => {
    const section = (name: string, hex: string): string => `# ${name} HASH\n${hex}${hex}  d\n${B}${B}  e\n`;
    assert.equal(find(section("BLAKE2B", B) + section("SHA512", A) + section("WHIRLPOOL", B), "d"), A + A);
    assert.throws(() => find(section("BLAKE2B", B), "d"), { code: "USAGE", message: /contains no/ });
  });

  it("is parsed as PowerShell's Get-FileHash writes it: a table, a list or CSV", () => {
    for (const [heading, record] of [
      ["Algorithm       Hash     Path\r\n---------       ----     ----\r\n", "SHA256          HEX       NAME  \r\n"],
      ["\r\n", "Algorithm : SHA256\r\nHash      : HEX\r\nPath      : NAME\r\n\r\n"],
      ['"Algorithm","Hash","Path"\r\n', '"SHA256","HEX","NAME"\r\n'],
    ] as const) {
      const entry = (hex: string, name: string): string =>
        record.replace("HEX", hex.toUpperCase()).replace("NAME", name);
      assert.equal(find(heading + entry(B, "C:\\My VMs\\e") + entry(A, "C:\\My VMs\\d"), "/x/d"), A);
    }
  });

  it("is read only inside its PGP-signed part, if it has one", () => {
    const text = `${B}  d\n-----BEGIN PGP SIGNED MESSAGE-----\nHash: SHA256\n\n- ${A}  d\n-----BEGIN PGP SIGNATURE-----\n\nAAAA\n-----END PGP SIGNATURE-----\n${B}  e\n`;
    assert.deepEqual(parseChecksumList(text), {
      entries: [{ algorithm: "sha256", hex: A, name: "d" }],
      isSigned: true,
    });
  });

  it("is rejected if the checksum is missing or ambiguous, or the list is too long", () => {
    for (const [text, file, message] of [
      ["<html>", "d", /contains no/],
      [`${A}  old-d\n${B}  e\n`, "d", /no checksum for "d", only for "old-d", "e"/],
      [`${A}  a.img\n`, "b.img", /no checksum for "b.img", only for "a.img"/],
      [`${A}  d\n${B}  d\n`, "d", /different checksums/],
      [`${A}  a/d\n${B}  b/d\n`, "/c/d", /different checksums/],
      [`${A}  d\n${B}  e\n`, undefined, /no file name/],
      [`${A}\n`.repeat(50_001), "d", /more than 50000/],
    ] as const) {
      assert.throws(() => find(text, file), { code: "USAGE", message });
    }
  });
});
