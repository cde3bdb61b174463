/**
 * What the user of each front end sees of a doubtful disk. A DataVolume is a real worker, with the environment that the
 * controller gives it, in the cluster model.
 */
import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import { ANNOTATIONS } from "../../controller/api/names.ts";
import { compare, convert, map } from "../../importer/index.ts";
import { inputBuilder, partitionedDisk, skip as skipTools } from "../inputs/input-builder.ts";
import { noise } from "../support/builders/noise.ts";
import { CSI_CLASS } from "../support/cluster/objects.ts";
import { fromDataSource, goldenCluster, publish, stateOf } from "../support/cluster/simulation/objects.ts";
import { messages, outcome, start, target, vm } from "../support/cluster/simulation/one-disk.ts";
import { SimulatedCluster } from "../support/cluster/simulation/simulated-cluster.ts";
import { NAME, withUploadCluster } from "../support/cluster/upload-cluster.ts";
import { runDecant } from "../support/process/run-decant.ts";
import { runWorker, volumeFiles, workerPlace } from "../support/process/worker.ts";
import { withServer } from "../support/servers/misbehaving-server.ts";
import { withTemporaryFolder } from "../support/system/temporary-folder.ts";
import { requireTools } from "../support/tools.ts";

const skip = skipTools || requireTools("openssl");
const make = inputBuilder(partitionedDisk(4 << 20, 2 << 20));
const MARK_CORRUPT = String.raw`printf '\2' | dd of=out bs=1 seek=79 conv=notrunc`;
const MARK_UNCLEAN = String.raw`printf '\1' | dd of=out bs=1 seek=72 conv=notrunc`;
const SNAPSHOT = "image vmdk web.vmdk; qemu-img create -f vmdk -b web.vmdk -F vmdk web-000001.vmdk";
const SPLIT = "split -b 2M -a3 --numeric-suffixes=1 noise disk.raw.";

/** `found`: by the headers, only at the end of the data, or by the files beside it, which a pod does not see. */
const DOUBTFUL = [
  { code: "RAW_SHORTER_THAN_LAYOUT", found: "early", line: "head -c 2M disk.img > out" },
  { code: "RAW_SHORTER_THAN_LAYOUT", found: "late", line: "head -c 2M disk.img | gzip > out" },
  { code: "QCOW2_CORRUPT", found: "early", line: `image qcow2 out; ${MARK_CORRUPT}` },
  { code: "VMDK_UNCLEAN", found: "early", line: `image vmdk out; ${MARK_UNCLEAN}`, isWarning: true },
  { code: "RAW_UNRECOGNISED", found: "early", line: "cp noise out", isNote: true },
  { code: "SOURCE_HAS_SNAPSHOT", found: "beside", line: SNAPSHOT, name: "web.vmdk" },
  { code: "SOURCE_MAY_BE_PIECE", found: "beside", line: SPLIT, name: "disk.raw.001", also: ["RAW_UNRECOGNISED"] },
];

const codesIn = (text) => [...text.matchAll(/\[([A-Z0-9_]+)]/g)].map(([, code]) => code);
const codesOf = ({ warnings = [], notes = [] }) =>
  [...warnings, ...notes.filter(({ code }) => code === "RAW_UNRECOGNISED")].map(({ code }) => code);

function made(line, name = "out") {
  return path.join(path.dirname(make(`${line}; touch -d yesterday *`, { noise: noise(0, 4 << 20) })), name);
}

function inPod(start) {
  return withTemporaryFolder(async (folder) => {
    const place = workerPlace(folder);
    return { ...(await runWorker(place, start)), files: volumeFiles(place) };
  });
}

function served(file, use) {
  return withServer({ bytes: fs.readFileSync(file) }, ({ origin }) => use(`${origin}/image`));
}

async function asDataVolume(url, annotations = {}) {
  const cluster = new SimulatedCluster();
  const runPod = async () => {
    cluster.model.imageFor = () => undefined;
    await cluster.settle();
    const variables = cluster.all("Pod")[0].spec.containers[0].env.map(({ name, value }) => [name, value]);
    const ended = await inPod({ env: { ...Object.fromEntries(variables), IMPORTER_IMAGE_SIZE: "16Mi" } });
    cluster.model.endingOf = () => ({ message: ended.message });
    cluster.model.imageFor = () => "image";
    await cluster.settle(10);
    return ended;
  };
  await start(cluster, { source: { http: { url } } }, CSI_CLASS, { annotations });
  const { files } = await runPod();
  const warnings = () => cluster.events.filter((event) => event.startsWith("Warning"));
  return { cluster, files, runPod, warnings };
}

for (const { code, found, line, name, isNote = false, isWarning = false, also = [] } of DOUBTFUL) {
  describe(`${code}, found ${found}`, { skip }, () => {
    const codes = [code, ...also];
    const isRefusal = !isNote && !isWarning;
    const accept = isRefusal ? code : undefined;
    const accepting = isRefusal ? [`--accept=${code}`] : [];
    const inEnv = isRefusal ? { DECANT_ACCEPT: code } : {};

    if (isRefusal)
      it("is refused by the command, the library and a Job, each with its own way out", async () => {
        const file = made(line, name);
        const { status, stderr } = await runDecant(["convert", file, "null:"]);
        assert.deepEqual([status, codesIn(stderr)], [3, [code, "FORMAT_INVALID"]]);
        assert.match(stderr, new RegExp(`pass --accept ${code}`));
        await assert.rejects(convert(file, "null:"), { remedy: new RegExp(`option accept to "${code}"`) });
        const job = await inPod({ args: ["--standalone", file] });
        assert.deepEqual([job.status, job.files], [3, []]);
        assert.match(job.message, new RegExp(`DECANT_ACCEPT=${code}`));
      });

    it("is shown by the command, the library and a Job, which refuse a warning in strict mode", async () => {
      const file = made(line, name);
      assert.deepEqual(
        new Set(codesIn((await runDecant(["convert", ...accepting, file, "null:"])).stderr)),
        new Set(codes),
      );
      const result = await convert(file, "null:", { accept });
      assert.deepEqual(codesOf(result), codes);
      assert.doesNotMatch(JSON.stringify([result.warnings, result.notes]), / --/);
      const job = await inPod({ args: ["--standalone", ...accepting, file] });
      assert.deepEqual(codesOf(JSON.parse(job.message)), codes);
      assert.match(job.log, new RegExp(`"code":"${code}"`));

      assert.equal((await runDecant(["convert", "--strict", file, "null:"])).status, isNote ? 0 : 3);
      const strict = await inPod({
        args: ["--standalone", file],
        env: { DECANT_STRICT: "true", FILESYSTEM_OVERHEAD: "0" },
      });
      assert.deepEqual([strict.status, strict.files], isNote ? [0, ["disk.img"]] : [3, []]);
    });

    it("is shown by compare and map, which keep their exit codes", async () => {
      const file = made(line, name);
      const warned = isNote ? [] : [code];
      const compared = await runDecant(["compare", "--strict", file, file]);
      assert.deepEqual([compared.status, new Set(codesIn(compared.stderr))], [0, new Set(warned)]);
      const mapped = await runDecant(["map", file]);
      assert.deepEqual([mapped.status, codesIn(mapped.stderr)], [0, warned]);
      const { warnings } = await convert(file, "null:", { accept });
      assert.deepEqual((await map(file)).warnings, warnings);
      assert.deepEqual((await compare(file, "blank:1Mi")).warnings, warnings);
      const prefix = found === "beside" ? "" : "second image: ";
      const ofSecond = warnings.map((one) => ({ ...one, message: prefix + one.message }));
      assert.deepEqual((await compare("blank:1Mi", file)).warnings, ofSecond);
    });

    it("outlasts a failure of the command, the library and a Job", async () => {
      const [file, checksum] = [made(line, name), `sha256:${"0".repeat(64)}`];
      const warned = isNote ? [] : [code];
      const args = ["convert", ...accepting, `--checksum=${checksum}`, file, "null:"];
      const text = await runDecant(args);
      assert.deepEqual([text.status, codesIn(text.stderr)], [6, [...warned, "SOURCE_CHECKSUM"]]);
      assert.deepEqual(codesOf(JSON.parse((await runDecant([...args, "--json"])).stdout)), warned);
      const error = await convert(file, "null:", { checksum, accept }).catch((failure) => failure);
      assert.deepEqual([error.code, codesOf(error)], ["SOURCE_CHECKSUM", warned]);
      const job = await inPod({ args: ["--standalone", `--checksum=${checksum}`, file], env: inEnv });
      assert.deepEqual([job.status, job.log.includes(`"code":"${code}"`)], [6, !isNote]);
      if (!isNote) {
        const { stderr } = await runDecant(["convert", "--strict", file, "null:"]);
        assert.deepEqual(codesIn(stderr), [code, "FORMAT_INVALID"], "strict mode names its warning once");
      }
    });

    it("is shown once by decant upload, which refuses a warning in strict mode", () =>
      withUploadCluster(async (cluster) => {
        const upload = (...args) => cluster.decant("upload", "--size=1Gi", ...args, made(line, name), NAME).ended;
        if (!isNote) {
          const refused = await upload(...(isWarning ? ["--strict"] : []));
          assert.deepEqual([refused.status, cluster.dataVolume !== undefined], [3, found === "late"], refused.stderr);
          assert.match(
            refused.stderr,
            new RegExp(isWarning ? `${code}.*Without .*--strict` : `decant upload --accept ${code}`),
          );
        }
        const { status, stdout, stderr } = await upload("--json", ...(isNote ? ["--strict"] : accepting));
        assert.deepEqual([status, codesIn(stderr), codesOf(JSON.parse(stdout))], [0, codes, codes], stderr);
        if (found !== "late") assert.ok(stderr.indexOf(code) < stderr.indexOf("Created the DataVolume"), stderr);
        const { warnings } = JSON.parse((await cluster.worker.ended).message);
        assert.deepEqual(codesOf({ warnings }), found === "beside" ? also : codes);
      }));

    if (found === "beside") return;

    it("is in a DataVolume's event, status and PVC, and in the message that CDI shows", () =>
      served(made(line), async (url) => {
        const { cluster, warnings } = await asDataVolume(url, accept && { [ANNOTATIONS.accept]: accept });
        assert.equal(stateOf(vm(cluster)), "Succeeded");
        assert.match(
          warnings().join("\n"),
          new RegExp(String.raw`^Warning DiskHasWarnings DataVolume: .{50,} \[${code}]$`),
        );
        assert.match(messages(cluster), new RegExp(`written with warnings: ${code}`));
        assert.equal(target(cluster).metadata.annotations[ANNOTATIONS.warnings], code);

        const { message } = await inPod({ env: { ...inEnv, IMPORTER_SOURCE: "http", IMPORTER_ENDPOINT: url } });
        const keys = { scratchSpaceRequired: false, preallocationApplied: false };
        assert.deepEqual(JSON.parse(message), { ...keys, message: `Import Complete, with warnings: ${code}` });
      }));

    for (const format of ["pvc", "snapshot"])
      it(`stays with a golden ${format} and its clones, which refuse a warning in strict mode`, () =>
        served(made(line), async (url) => {
          const { message } = await inPod({
            env: { ...inEnv, DECANT_CONTROLLER: "1", IMPORTER_SOURCE: "http", IMPORTER_ENDPOINT: url },
          });
          const cluster = await goldenCluster({}, [], format);
          cluster.model.endingOf = () => ({ message });
          await publish(cluster, 1);
          await cluster.settle();
          await start(cluster, fromDataSource("os"), CSI_CLASS, { annotations: { [ANNOTATIONS.strict]: "true" } });
          assert.equal((await outcome(cluster))[0], isNote ? "Succeeded" : "CloneValidationFailed");
          await cluster.annotate(vm(cluster), { [ANNOTATIONS.strict]: "false" });
          assert.equal((await outcome(cluster))[0], "Succeeded");
          assert.match(messages(cluster), new RegExp(`written with warnings: ${code}`));
        }));

    if (isRefusal)
      it("stops a DataVolume, without a retry, until its code is accepted", () =>
        served(made(line), async (url) => {
          const { cluster, files, runPod } = await asDataVolume(url);
          assert.deepEqual(
            [stateOf(vm(cluster)), cluster.all("Pod"), files.includes("disk.img")],
            ["Error", [], false],
          );
          assert.match(messages(cluster), new RegExp(`set the annotation decant.dev/accept=${code}`));
          await cluster.annotate(vm(cluster), { [ANNOTATIONS.accept]: code });
          await runPod();
          assert.equal(stateOf(vm(cluster)), "Succeeded");
        }));

    if (!isWarning) return;

    it("stops a strict DataVolume until the annotation is removed", () =>
      served(made(line), async (url) => {
        const { cluster, files, runPod } = await asDataVolume(url, { [ANNOTATIONS.strict]: "true" });
        assert.deepEqual([stateOf(vm(cluster)), cluster.all("Pod"), files.includes("disk.img")], ["Error", [], false]);
        assert.match(messages(cluster), new RegExp(`${code}.*Without the annotation decant.dev/strict`));
        await cluster.annotate(vm(cluster), { [ANNOTATIONS.strict]: null });
        await runPod();
        assert.equal(stateOf(vm(cluster)), "Succeeded");
      }));
  });
}

describe("a sound image", { skip }, () => {
  for (const format of ["raw", "qcow2", "vmdk", "vpc -o force_size", "vhdx", "vdi"]) {
    it(`passes a strict DataVolume without a word: ${format}`, () =>
      served(made(`image ${format} out`), async (url) => {
        const { cluster, warnings } = await asDataVolume(url, { [ANNOTATIONS.strict]: "true" });
        assert.deepEqual([stateOf(vm(cluster)), warnings()], ["Succeeded", []]);
        assert.doesNotMatch(JSON.stringify([vm(cluster), target(cluster)]), /warning/i);
      }));
  }

  it("is not imported if the annotation's value is mistyped", () =>
    served(made("cp disk.img out"), async (url) => {
      const { cluster } = await asDataVolume(url, { [ANNOTATIONS.strict]: "yes" });
      assert.match(messages(cluster), /must be true or false, not .yes.*decant.dev\/strict/);
    }));
});

describe("a strict upload", { skip }, () => {
  it("cannot be made lenient by its client", () =>
    withUploadCluster(async (cluster) => {
      await cluster.startWorker({ DECANT_STRICT: "true" });
      const file = made(`image vmdk out; ${MARK_UNCLEAN}`);
      const { status, stderr } = await cluster.decant("upload", "--accept=VMDK_UNCLEAN", file, NAME).ended;
      assert.equal(status, 3, stderr);
      assert.match(stderr, /Without .*the annotation decant.dev\/strict/);
    }));

  it("is refused by the command for what only that can see", () =>
    withUploadCluster(async (cluster) => {
      await cluster.startWorker();
      cluster.claim.metadata.annotations[ANNOTATIONS.strict] = "true";
      const { status, stderr } = await cluster.decant(
        "upload",
        "--accept=SOURCE_HAS_SNAPSHOT",
        made(SNAPSHOT, "web.vmdk"),
        NAME,
      ).ended;
      assert.deepEqual([status, cluster.tokens], [3, []], stderr);
      assert.match(stderr, /--accept does not apply.*SOURCE_HAS_SNAPSHOT/s);
    }));

  it("gives a link only for a DataVolume that is strict itself", () =>
    withUploadCluster(async (cluster) => {
      const link = () => cluster.decant("upload", "--link", "--strict", "--size=1Gi", NAME).ended;
      assert.equal((await link()).status, 0);
      assert.equal(cluster.dataVolume.metadata.annotations[ANNOTATIONS.strict], "true");
      assert.equal((await link()).status, 0);
      cluster.dataVolume.metadata.annotations = {};
      assert.match((await link()).stderr, /Annotate it with decant.dev\/strict=true/);
    }));
});
