import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { it } from "node:test";
import { CONVERT_RULES } from "../../../importer/api/check-options.ts";
import { unusedOptionNotes } from "../../../importer/api/unused-options.ts";
import { convert, convertAllDisks } from "../../../importer/index.ts";
import { partitionedDisk } from "../../inputs/input-builder.ts";
import { buildOva } from "../../support/builders/ova.ts";
import { startDecant } from "../../support/process/start-decant.ts";

/** None of them is opened. */
const SOURCES = {
  file: "a",
  stdin: "-",
  stream: {},
  blank: "blank:1Mi",
  layout: "oci-archive:a",
  http: "https://host.test/a",
  s3: "s3://b/a",
  gcs: "gs://b/a",
  registry: "docker://host.test/a",
  nbd: "nbd://host.test/a",
  vi: "vi://host.test/a",
};
const ALL = Object.keys(SOURCES).join(" ");

/** The sources for which an option gets no note, if they hold a bare image and the target is a file. */
const TABLE = {
  "signal env onProgress onNote format unwrap overlays size checksum checksumFile verify digest strict accept": ALL,
  "threads memoryLimit scratch force outputFormat compression compressionLevel direct flush preallocate limitWriteRate":
    ALL,
  // These have their own error, warning or note.
  "snapshot join resume reflink extentSizeHint nocow ifChanged formatOptions": ALL,
  service: "http",
  region: "s3",
  architecture: "layout registry",
  thumbprint: "vi",
  "cacert cert key insecure outageTimeout connections": "http s3 gcs registry vi",
  headers: "http s3 gcs registry",
  netrcFile: "http vi",
  stallTimeout: "http s3 gcs registry nbd vi",
  limitRate: ALL.replace("blank ", ""),
  "follow followDir": "file",
  "forceShare fileOrder": "file stdin",
  directSource: "file stdin layout",
  member: "layout registry vi",
  "configuration assumeZero unwrittenIsZero": "",
};

it("decides for every option and kind of source whether it takes effect", () => {
  for (const option of Object.keys(CONVERT_RULES)) {
    const options = { [option]: option === "overlays" ? ["a"] : "s3" };
    const silent = Object.keys(SOURCES).filter(
      (kind) => unusedOptionNotes(options, { source: SOURCES[kind], wrappers: [], target: "file" }).length === 0,
    );
    const [, expected] = Object.entries(TABLE).find(([names]) => names.split(" ").includes(option)) ?? [];
    assert.equal(silent.join(" "), expected, `${option} is silent for ${silent.join(" ")}`);
  }
});

it("counts overlays, a list of checksums, archives and devices", () => {
  const options = {
    overlays: [SOURCES.s3],
    region: "a",
    checksumFile: SOURCES.http,
    netrcFile: "a",
    member: "a",
    assumeZero: true,
  };
  assert.deepEqual(unusedOptionNotes(options, { source: "a", wrappers: ["zip"], target: "block-device" }), []);
});

it("names -r if that set the unused limit on reads", async () => {
  for (const flag of ["--limit-rate", "-r"]) {
    const { stderr } = await startDecant(["convert", flag, "1M", "blank:1Mi", "null:"]).ended;
    assert.match(stderr, new RegExp(`note: ${flag} has no effect`));
  }
  const { notes } = await convert("blank:1Mi", "null:", { limitRate: 1e6, limitWriteRate: 1e6 });
  assert.match(notes[0].message, /^the option limitRate has no effect/);
});

it("gives the note once, which does not fail strict mode", async () => {
  const ova = () =>
    Readable.from([buildOva({ disks: [{ name: "a.img", content: partitionedDisk(4096), capacity: 4096 }] })]);
  const options = { region: "a", insecure: false, headers: [], strict: true };
  const notes = [{ code: "OPTION_UNUSED", message: "the option region has no effect: it needs an S3 source" }];
  assert.deepEqual((await convert(ova(), "null:", options)).notes, notes);
  const all = await convertAllDisks(ova(), "null:", options);
  assert.deepEqual([all.notes, all.disks[0].notes], [notes, []]);
});
