import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import { findNetrc, netrcAuth } from "../../../importer/api/netrc.ts";
import { UsageError } from "../../../importer/errors.ts";
import { withTemporaryFolder } from "../../support/system/temporary-folder.ts";

describe("netrcAuth", () => {
  const rows: readonly (readonly [what: string, text: string, auth: string | undefined])[] = [
    ["finds an entry on one line", "machine images.example login a password b", "a:b"],
    ["finds an entry on several lines", "machine images.example\n\tlogin a\r\n\tpassword b\n", "a:b"],
    ["ignores the case of hosts and keywords", "MACHINE Images.Example LOGIN a PASSWORD b", "a:b"],
    ["ignores another host", "machine other.example login a password b", undefined],
    ["ignores a parent domain", "machine example login a password b", undefined],
    [
      "skips an entry without a password",
      "machine images.example login a\nmachine images.example login c password d",
      "c:d",
    ],
    ["accepts a password without a login", "machine images.example password b", ":b"],
    ["falls back to the default entry", "machine other.example login a password b\ndefault login c password d", "c:d"],
    [
      "prefers a machine entry to the default",
      "default login c password d machine images.example login a password b",
      "a:b",
    ],
    ["unescapes quoted tokens", 'machine images.example login "a b" password "\\"\\\\\\t"', 'a b:"\\\t'],
    ["keeps a # in a password", "machine images.example login a password #b#", "a:#b#"],
    [
      "skips comments",
      "# machine images.example login c\nmachine images.example # x login c\nlogin a password b",
      "a:b",
    ],
    [
      "skips a macro",
      "macdef init\nmachine images.example login c password d\n\nmachine images.example login a password b",
      "a:b",
    ],
    ["skips a macro at the end of the file", "machine images.example login a password b macdef x\nlogin c", "a:b"],
    ["skips account and port tokens", "machine images.example account x login a port 21 password b", "a:b"],
    ["skips tokens before the first machine", "login c password d machine images.example login a password b", "a:b"],
    ["finds nothing in an empty file", "", undefined],
  ];
  for (const [what, text, wanted] of rows) {
    it(what, () => {
      const auth = netrcAuth(text, "images.example");
      assert.equal(auth === undefined ? undefined : `${auth.user}:${auth.password}`, wanted);
    });
  }

  it("compares an IPv6 address without the URL's brackets", () => {
    assert.equal(netrcAuth("machine ::1 login a password b", "[::1]")?.password, "b");
  });

  it("reports the line of a syntax error without quoting it", () => {
    const wrong: readonly (readonly [text: string, words: RegExp])[] = [
      ['machine images.example\nlogin a password "hunter2', /^unterminated quote on line 2/],
      ["machine images.example login hunter2 password", /^missing value on line 1/],
    ];
    for (const [text, words] of wrong) {
      assert.throws(
        () => netrcAuth(text, "images.example"),
        (error) => error instanceof Error && words.test(error.message) && !error.message.includes("hunter"),
      );
    }
  });
});

describe("findNetrc", () => {
  it("prefers the given file to $NETRC, and that to ~/.netrc", async () => {
    await withTemporaryFolder(async (folder) => {
      await Promise.resolve();
      const [named, other] = ["named", "other"].map((name) => path.join(folder, name)) as [string, string];
      for (const file of [named, other, path.join(folder, ".netrc")]) fs.writeFileSync(file, path.basename(file));
      assert.equal(findNetrc(named, { NETRC: other, HOME: folder })?.text, "named");
      assert.equal(findNetrc(undefined, { NETRC: other, HOME: folder })?.text, "other");
      assert.equal(findNetrc(undefined, { HOME: folder })?.text, ".netrc");
      assert.equal(findNetrc(undefined, {}), undefined);
    });
  });

  it("fails for a missing file only if it was given explicitly, and for an oversized one", async () => {
    await withTemporaryFolder(async (folder) => {
      await Promise.resolve();
      const missing = path.join(folder, "missing");
      assert.equal(findNetrc(undefined, { NETRC: missing, HOME: missing }), undefined);
      assert.throws(() => findNetrc(missing, {}), UsageError);
      const huge = path.join(folder, "huge");
      fs.writeFileSync(huge, "");
      fs.truncateSync(huge, 2 ** 30);
      assert.throws(() => findNetrc(huge, {}), /is larger than the limit of 262144 bytes/);
    });
  });
});
