/**
 * The packed library inside other programs. Each host makes the same conversions, large enough for threads.
 */
import assert from "node:assert/strict";
import fs from "node:fs";
import { before, describe, it } from "node:test";
import { gunzipSync } from "node:zlib";
import { ROOT } from "../support/process/run-decant.ts";
import { withServer } from "../support/servers/misbehaving-server.ts";
import { requireTools } from "../support/tools.ts";
import { hostTools } from "./host-tools.ts";
import { packedCheckout } from "./packed-checkout.ts";

const { jest, yarn, pnpm } = hostTools();
const node = process.execPath;

const FILES = {
  "work.js": `
    import fs from "node:fs";
    import { convert } from "decant";
    export async function work() {
      const results = [];
      for (const { source, target, outputFormat } of JSON.parse(fs.readFileSync("jobs.json", "utf8")))
        results.push(await convert(source, target, { outputFormat, threads: 2 }).catch((error) => ({ ...error, error: error.stack })));
      fs.writeFileSync("results.json", JSON.stringify(results));
    }`,
  "main.js": 'import { work } from "./work.js"; work().then(() => process.exit());',
  "watched.js": 'import { work } from "./work.js"; await work(); process.kill(process.ppid);',
  "work.test.js": 'import { work } from "./work.js"; test("work", work, 100_000);',
  "jest.config.json": '{ "transform": {}, "watchman": false, "cacheDirectory": "../jest" }',
  // Real monitoring agents would dial their collectors.
  "agent.cjs": 'setInterval(() => require("node:worker_threads").parentPort?.postMessage({}), 5);',
};

const bundled = (format, file) =>
  `${ROOT}/node_modules/.bin/esbuild main.js --bundle --platform=node --format=${format} --outfile=../${file} && ${node} ../${file}`;

/** `slow` is the remedy in the note about threads. `refuses` matches the sources that fail, with `remedy` or `slow`. */
const HOSTS = [
  { name: "watch mode", command: `${node} --watch watched.js` },
  { name: "a preload", command: `NODE_OPTIONS="$NODE_OPTIONS --require ./agent.cjs" ${node} main.js` },
  { name: "Jest", command: `${node} --experimental-vm-modules ${jest}` },
  { name: "pnpm", project: "pnpm", command: `${node} ${pnpm} exec ${node} main.js` },
  { name: "Yarn's Plug'n'Play", project: "yarn", command: `${node} ${yarn} node main.js`, slow: /nodeLinker/ },
  { name: "an ES module bundle", command: bundled("esm", "bundle.mjs"), slow: /external/, refuses: /ova$/ },
  { name: "a CommonJS bundle", command: bundled("cjs", "bundle.cjs"), slow: /external/, refuses: /ova$/ },
  {
    name: "the permission model",
    command: `${node} --permission '--allow-fs-read=*' '--allow-fs-write=*' --allow-worker --allow-addons main.js`,
    refuses: /./,
    remedy: /without --permission/,
  },
];

describe("the installed library", { skip: requireTools("qemu-img", "git", "tar") }, () => {
  const { at, run, install, converts, tarball } = packedCheckout();
  // `timeout` ends the whole process group.
  const shell = (project, command) => run(project, "timeout", "-s", "KILL", "150", "sh", "-c", command);

  async function add(project, command) {
    fs.mkdirSync(at(project));
    fs.writeFileSync(at(project, "package.json"), JSON.stringify({ type: "module" }));
    await shell(project, command);
  }

  before(async () => {
    const yarnrc =
      "{ npmRegistryServer: $npm_config_registry, unsafeHttpWhitelist: [127.0.0.1], npmMinimalAgeGate: 0, enableTelemetry: false, enableScripts: false }";
    await Promise.all([
      install("npm", "--ignore-scripts", tarball()),
      add("pnpm", `${node} ${pnpm} add --ignore-scripts ${tarball()}`),
      add("yarn", `echo "${yarnrc}" > .yarnrc.yml && touch yarn.lock && ${node} ${yarn} add decant@${tarball()}`),
    ]);
    fs.writeFileSync(at("sample.ova"), gunzipSync(fs.readFileSync(`${ROOT}/images/ova/sample.ova.gz`)));
    await shell(".", "tar -xOf sample.ova --wildcards '*.vmdk' > sample.vmdk");
    await shell(".", "qemu-img convert -O qcow2 image.qcow2 plain.qcow2 && touch -d yesterday *.qcow2 *.ova");
  });

  for (const { name, project = "npm", command, slow, refuses, remedy = slow } of HOSTS)
    it(`gives the right disk or a remedy under ${name}`, () =>
      withServer({ bytes: fs.readFileSync(at("image.qcow2")), etag: '"1"' }, async ({ origin }) => {
        const jobs = ["../plain.qcow2", "../image.qcow2", `${origin}/image`, "../sample.ova"].flatMap((source, n) =>
          ["raw", "qcow2"].map((outputFormat) => ({ source, outputFormat, target: `out/${n}.${outputFormat}` })),
        );
        for (const [file, text] of Object.entries({ ...FILES, "jobs.json": JSON.stringify(jobs) }))
          fs.writeFileSync(at(project, file), text);
        await shell(project, `rm -rf out results.json && mkdir out && ${command}`);
        const results = JSON.parse(fs.readFileSync(at(project, "results.json"), "utf8"));
        for (const [index, { source, target, outputFormat }] of jobs.entries()) {
          const { error, notes, ...result } = results[index];
          if (refuses?.test(source)) {
            assert.match(result.remedy ?? "", remedy, `${source}: ${error}`);
            assert.equal(fs.existsSync(at(project, target)), false);
            continue;
          }
          assert.equal(error, undefined);
          const isSmall = source.endsWith(".ova");
          const original = isSmall ? "../sample.vmdk" : "../image.qcow2";
          await run(project, "qemu-img", "compare", "-F", outputFormat, original, target);
          const note = notes.find(({ code }) => code === "THREAD_NOT_STARTED");
          if (!isSmall) assert.match(note?.message ?? "", slow ?? /^$/);
        }
      }));

  it("has a command that pnpm can run", () => converts("pnpm"));

  it("says how to run its command under Yarn", () =>
    assert.rejects(shell("yarn", `${node} ${yarn} decant --version`), /run node_modules\/\.bin\/decant/));
});
