import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import * as map from "../../cmd/map.ts";
import type { MapRow } from "../../importer/api/types.ts";
import { sampleBytes, samples } from "../support/builders/sample-images.ts";
import { golden } from "../support/golden.ts";
import { runCommand } from "../support/process/command-io.ts";
import { withFolder } from "../support/system/loop-device.ts";
import { requireTools } from "../support/tools.ts";

async function onSample<T>(name: string, body: (file: string) => Promise<T>): Promise<T> {
  return await withFolder(async (folder) => {
    const file = path.join(folder, path.basename(name));
    fs.writeFileSync(file, sampleBytes(name));
    return await body(file);
  });
}

describe("decant map --json", { skip: requireTools("qemu-img") }, () => {
  for (const { name, format } of samples().filter(
    ({ wrappers, refused }) => wrappers.length === 0 && refused === undefined,
  )) {
    it(`matches qemu-img map for ${name}`, async () => {
      await onSample(name, async (file) => {
        const { status, stdout } = await runCommand(map, ["--json", file]);
        assert.equal(status, 0);
        const theirs = execFileSync("qemu-img", ["map", "-f", format, "--output=json", file], { encoding: "utf8" });
        let rows = JSON.parse(stdout) as MapRow[];
        // qemu-img reports no host offsets for VHDX.
        if (format === "vhdx") rows = rows.map(({ offset: _offset, ...row }) => row);
        assert.deepEqual(split(rows, theirs), split(JSON.parse(theirs) as MapRow[], stdout));
      });
    });
  }
});

/** Splits `rows` at the other map's boundaries too, because qemu-img merges fewer extents. */
function split(rows: readonly MapRow[], other: string): MapRow[] {
  const borders = (JSON.parse(other) as MapRow[]).map(({ start }) => start);
  return rows.flatMap((row) => {
    const cuts = [
      row.start,
      ...borders.filter((at) => at > row.start && at < row.start + row.length),
      row.start + row.length,
    ];
    return cuts.slice(0, -1).map((start, i): MapRow => {
      const { start: _, length: __, offset, ...kind } = row;
      const place = offset === undefined ? {} : { offset: offset + start - row.start };
      return { start, length: (cuts[i + 1] ?? 0) - start, ...kind, ...place };
    });
  });
}

describe("decant map", () => {
  it("prints a table of the allocated extents", async () => {
    const texts = await Promise.all(
      ["qcow2/zlib.qcow2", "qcow2/plain.qcow2", "vmdk/stream-optimized.vmdk"].map(async (name) => {
        const { status, stdout } = await onSample(name, (file) => runCommand(map, [file]));
        assert.equal(status, 0);
        return `${name}\n${stdout}`;
      }),
    );
    const text = texts.join("\n");
    assert.equal(
      text,
      golden("cmd/map.txt", () => text),
    );
  });

  it("maps the disk inside a gzip file", async () => {
    const plain = await onSample("raw/patterned.raw", (file) => runCommand(map, ["--json", file]));
    const wrapped = await onSample("gzip/patterned.raw.gz", (file) => runCommand(map, ["--json", file]));
    assert.equal(wrapped.status, 0);
    const size = (text: string): number => (JSON.parse(text) as MapRow[]).reduce((sum, { length }) => sum + length, 0);
    assert.equal(size(wrapped.stdout), size(plain.stdout));
  });

  it("writes an SVG file with --svg", async () => {
    await onSample("qcow2/zlib.qcow2", async (file) => {
      const picture = `${file}.svg`;
      const { status, stdout } = await runCommand(map, ["--svg", picture, file]);
      assert.deepEqual([status, stdout], [0, ""]);
      assert.match(fs.readFileSync(picture, "utf8"), /^<svg .*<\/svg>\n$/s);
    });
  });

  it("replaces an earlier SVG file, but no image or descriptor", async () => {
    await onSample("qcow2/zlib.qcow2", async (file) => {
      for (const [content, expected] of [
        ["<svg/>", 0],
        [sampleBytes("qcow2/zlib.qcow2"), 2],
        [Buffer.alloc(512), 2],
        [Buffer.alloc(1 << 17, 0xff), 2],
        ['# Disk DescriptorFile\nversion=1\ncreateType="monolithicFlat"\n', 2],
      ] as const) {
        fs.writeFileSync(`${file}.old`, content);
        const { status } = await runCommand(map, ["--svg", `${file}.old`, file]);
        assert.deepEqual(
          [status, fs.readFileSync(`${file}.old`).equals(Buffer.from(content))],
          [expected, expected === 2],
        );
      }
    });
  });

  it("does not replace an OVF descriptor", async () => {
    await onSample("qcow2/zlib.qcow2", async (file) => {
      fs.writeFileSync(`${file}.ovf`, "<Envelope/>");
      assert.equal((await runCommand(map, ["--svg", `${file}.ovf`, file])).status, 2);
    });
  });

  it("exits 3 for an image with a backing file", async () => {
    const { status, stderr } = await onSample("qcow2/backing-file.qcow2", (file) => runCommand(map, [file]));
    assert.equal(status, 3);
    assert.match(stderr, /FORMAT_UNSUPPORTED/);
  });
});
