/** Which backing file names agree with the order of a chain. */
import assert from "node:assert/strict";
import fs from "node:fs";
import { describe, it } from "node:test";
import { checkOrder } from "../../../../importer/processor/overlays/order.ts";
import { openBlank } from "../../../../importer/sources/blank.ts";
import { withTemporaryFolder } from "../../../support/system/temporary-folder.ts";

type Link = readonly [name: string, parent?: string];

function check(base: string, ...links: Link[]): string[] {
  const named = (name: string) => ({ name, path: name.includes("://") ? undefined : name });
  const open = () => Promise.resolve(openBlank("blank:1Mi"));
  const source = { ...openBlank("blank:1Mi"), ...named(base), file: undefined, ...(base !== "-" && { reopen: open }) };
  return checkOrder(
    source,
    links.map(([name, parent]) => ({ ...named(name), parent, open, size: 1, virtualSize: 512, warnings: [] })),
  ).map(({ code }) => code);
}

describe("checkOrder", () => {
  it("accepts files that were moved, compressed or percent-encoded", () => {
    check("/backups/full.qcow2", ["mon.qcow2", "/var/lib/libvirt/images/full.qcow2"]);
    check("https://a.test/my%20disk.qcow2.tar.zst", ["mon.qcow2.gz", "my disk.qcow2"], ["tue.qcow2", "./mon.qcow2"]);
  });

  it("tells files of one name apart by their directories", () => {
    const [second, third]: Link[] = [
      ["2/disk", "../1/disk"],
      ["3/disk", "../2/disk"],
    ];
    check("1/disk", second, third);
    assert.throws(() => check("1/disk", third, second), { code: "FORMAT_INVALID" });
    assert.throws(() => check("1/disk", third), { code: "FORMAT_INVALID" });
  });

  it("tells them apart by a directory further up", () => {
    const third: Link = ["3/disks/root", "../../2/disks/root"];
    assert.deepEqual(check("1/disks/root", ["2/disks/root", "../../1/disks/root"], third), []);
    assert.throws(() => check("1/disks/root", third), { code: "FORMAT_INVALID" });
  });

  it("warns if the name leads to another directory", () => {
    for (const root of ["/backups", "https://a.test"]) {
      for (const parent of ["full", "/old/week2/full"]) {
        assert.deepEqual(check(`${root}/week1/full`, [`${root}/week2/mon`, parent]), ["OVERLAY_PARENT_MOVED"]);
        assert.deepEqual(check(`${root}/week2/full.zst`, [`${root}/week2/mon`, parent]), []);
      }
      assert.deepEqual(check(`${root}/db/sun/d`, [`${root}/web/mon/d`, "../sun/d"]), ["OVERLAY_PARENT_MOVED"]);
      assert.deepEqual(check(`${root}/full`, [`${root}/daily/mon`, "../full"]), []);
      assert.deepEqual(check(`${root}/sun/root`, [`${root}/mon/root`, "/old/sun/root"]), []);
    }
  });

  it("warns if the name is that of another local file", () => {
    const [existing, name] = [import.meta.filename, "order.test.ts"];
    assert.deepEqual(check(`/copy/${name}`, ["/copy/mon", existing]), ["OVERLAY_PARENT_MOVED"]);
    assert.deepEqual(check(`https://a.test/${name}`, ["https://a.test/mon", existing]), []);
  });

  it("resolves a symlink before `..`, as the kernel does", async () => {
    await withTemporaryFolder(async (root) => {
      fs.mkdirSync(`${root}/week1/daily`, { recursive: true });
      fs.mkdirSync(`${root}/week2`);
      fs.symlinkSync("../week1/daily", `${root}/week2/daily`);
      const overlay = [`${root}/week2/daily/mon`, "../full"] as const;
      assert.deepEqual(check(`${root}/week1/full`, overlay), []);
      assert.deepEqual(check(`${root}/week2/full`, overlay), ["OVERLAY_PARENT_MOVED"]);
      const above = [`${root}/week2/daily/../mon`, "full"] as const;
      assert.deepEqual(check(`${root}/week1/full`, above), []);
      assert.deepEqual(check(`${root}/week2/full`, above), ["OVERLAY_PARENT_MOVED"]);
    });
  });

  it("tells directories apart whose names are not UTF-8", async () => {
    await withTemporaryFolder(async (root) => {
      for (const byte of [0xe4, 0xf6]) {
        fs.mkdirSync(Buffer.concat([Buffer.from(`${root}/`), Buffer.of(byte)]));
        fs.symlinkSync(Buffer.of(byte), `${root}/${byte}`);
      }
      assert.deepEqual(check(`${root}/228/full`, [`${root}/246/mon`, "full"]), ["OVERLAY_PARENT_MOVED"]);
    });
  });

  it("takes a pipe for any backing file but another overlay", () => {
    check("-", ["mon", "full"]);
    assert.throws(() => check("-", ["tue", "mon"], ["mon"]), { code: "FORMAT_INVALID" });
    assert.throws(() => check("-", ["mon"], ["wed", "tue"]), { code: "FORMAT_INVALID" });
  });

  it("does not show a backing file name that may hold a password", () => {
    for (const parent of ["https://me:secret@a.test/other", 'json:{"password":"secret"}'])
      assert.throws(() => check("full", ["mon", parent]), {
        message: "the overlay mon names a remote backing file, but follows full",
      });
  });
});
