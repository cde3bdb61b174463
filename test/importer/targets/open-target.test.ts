import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import { openTarget } from "../../../importer/targets/open-target.ts";
import { assertSame, writeDisk } from "../../suites/target.ts";
import { withFolder } from "../../support/system/loop-device.ts";
import { requireRoot } from "../../support/tools.ts";

describe("openTarget", () => {
  const refused: readonly {
    readonly what: string;
    readonly name: string;
    readonly message: RegExp;
    readonly remedy?: RegExp;
  }[] = [
    { what: "a file that exists", name: "file", message: /exists$/, remedy: /option force/ },
    { what: "a directory", name: "folder", message: /is a directory$/ },
    { what: "a name with a trailing slash", name: "new/", message: /is not a file name$/ },
    { what: "a missing directory", name: "missing/disk.raw", message: /the directory .*missing does not exist$/ },
    { what: "a path under a regular file", name: "file/disk.raw", message: /the directory .*file does not exist$/ },
    { what: "a missing directory's own entry", name: "missing/.", message: /is not a file name$/ },
    { what: "a file behind a missing directory", name: "missing/../file", message: /missing\/\.\. does not exist$/ },
    { what: "a dangling symlink", name: "dangling", message: /is a dangling symbolic link$/ },
    { what: "a name behind a dangling symlink", name: "dangling/../file", message: /dangling is a dangling/ },
    { what: "a FIFO", name: "pipe", message: /neither a file nor a block device$/, remedy: /null:/ },
  ];
  for (const { what, name, message, remedy } of refused) {
    it(`rejects ${what} with a usage error and creates nothing`, async () => {
      await withFolder((folder) => {
        fs.writeFileSync(path.join(folder, "file"), "old");
        fs.mkdirSync(path.join(folder, "folder"));
        fs.symlinkSync("nowhere", path.join(folder, "dangling"));
        execFileSync("mkfifo", [path.join(folder, "pipe")]);
        const before = fs.readdirSync(folder);
        assert.throws(
          () => openTarget(`${folder}/${name}`),
          (error: Error & { code?: string; remedy?: string }) => {
            assert.equal(error.code, "USAGE");
            assert.match(error.message, message);
            if (remedy !== undefined) assert.match(error.remedy ?? "", remedy);
            return true;
          },
        );
        assert.deepEqual(fs.readdirSync(folder), before);
      });
    });
  }

  it("replaces the file that a symlink points to, and keeps the symlink", async () => {
    await withFolder(async (folder) => {
      fs.mkdirSync(path.join(folder, "real"));
      fs.writeFileSync(path.join(folder, "real/disk.raw"), "old");
      fs.symlinkSync("real/disk.raw", path.join(folder, "link"));
      const disk = await writeDisk(openTarget(path.join(folder, "link"), { force: true }));
      assert.ok(fs.lstatSync(path.join(folder, "link")).isSymbolicLink());
      assertSame(fs.readFileSync(path.join(folder, "real/disk.raw")), disk);
      assert.deepEqual(fs.readdirSync(path.join(folder, "real")), ["disk.raw"]);
    });
  });

  it("creates a file where `..` after a symlink leads, and leaves the file beside the symlink", async () => {
    await withFolder(async (folder) => {
      fs.mkdirSync(path.join(folder, "week/day"), { recursive: true });
      fs.symlinkSync("week/day", path.join(folder, "latest"));
      fs.writeFileSync(path.join(folder, "disk.raw"), "other");
      const disk = await writeDisk(openTarget(`${folder}/latest/../disk.raw`, { force: true }));
      assertSame(fs.readFileSync(path.join(folder, "week/disk.raw")), disk);
      assert.equal(fs.readFileSync(path.join(folder, "disk.raw"), "utf8"), "other");
    });
  });

  it("fails with TARGET_DENIED in a directory that is not writable", { skip: requireRoot() }, async () => {
    await withFolder((folder) => {
      const name = path.join(folder, "disk.raw");
      fs.chmodSync(folder, 0o755);
      const module = new URL("../../../importer/targets/open-target.ts", import.meta.url).href;
      const script = `
        const { openTarget } = await import(${JSON.stringify(module)});
        process.setegid(65534); process.seteuid(65534);
        try { openTarget(${JSON.stringify(name)}); } catch (error) { console.log(error.code, error.message); }`;
      const args = ["--no-warnings", "--input-type=module", "-e", script];
      const text = execFileSync(process.execPath, args, { encoding: "utf8" });
      assert.match(
        text,
        /^TARGET_DENIED cannot create .*disk\.raw: permission denied: the directory .* is not writable$/m,
      );
    });
  });

  it("opens an absolute name from a deleted working directory", async () => {
    await withFolder((folder) => {
      const before = process.cwd();
      fs.mkdirSync(`${folder}/gone`);
      process.chdir(`${folder}/gone`);
      try {
        fs.rmdirSync(`${folder}/gone`);
        assert.doesNotThrow(() => openTarget(`${folder}/disk.raw`).abort());
      } finally {
        process.chdir(before);
      }
    });
  });
});
