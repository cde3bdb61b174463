/**
 * The package as users get it: packed from a copy of the checkout, installed elsewhere, and run without the checkout.
 */
import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import { before, describe, it } from "node:test";
import { ROOT } from "../support/process/run-decant.ts";
import { missingFromRelease } from "../support/manual.ts";
import { requireTools } from "../support/tools.ts";
import { packedCheckout } from "./packed-checkout.ts";

const CONSUMER = `
import { compare, convert, inspect, map, SourceError, type ConvertResult, type ErrorCode, type Progress } from "decant";

const image = "../image.qcow2";
const seen: Progress[] = [];
const result: ConvertResult = await convert(image, "library.raw", { threads: 2, onProgress: (now) => seen.push(now) });
const code: ErrorCode | false = await inspect("missing").then(() => false, (error) => error instanceof SourceError && error.code);
const { equal } = await compare(image, "library.raw");
console.log(result.format, seen.at(-1)?.phase, code, equal, (await map(image)).rows[0]?.start);
// @ts-expect-error the options are typed
export const wrong = () => convert(image, "null:", { threads: "2" });
`;

describe("the installed package", { skip: requireTools("qemu-img", "git") }, () => {
  const { at, run, install, converts, tarball } = packedCheckout();
  before(async () => await install("project", tarball()));

  it("holds only launchers, built code, declarations, and the manual with its examples", async () => {
    const packed = (await run(".", "tar", "-tf", tarball())).trim().split("\n");
    const expected =
      /^package\/(bin\/decant|dist\/.*\.(c?js|js\.cache|d\.ts)|(docs\/(\w+\/)?)?[\w-]+\.(md|svg)|deploy\/.*\.yaml|images\/qcow2\/two-partitions\.qcow2|LICENSE|NOTICE|package\.json)$/;
    assert.deepEqual(
      packed.filter((file) => !expected.test(file)),
      [],
    );
    assert.deepEqual(missingFromRelease(at("project/node_modules/decant")), []);
  });

  it("converts in an empty project, within 1.2 times the checkout's memory", async () => {
    const [installed, checkout] = [await converts("project"), await converts("clone", "bin/decant")];
    assert.ok(
      installed.maxRssBytes < 1.2 * checkout.maxRssBytes,
      `${installed.maxRssBytes} and ${checkout.maxRssBytes}`,
    );
    assert.notDeepEqual(fs.readdirSync(at("home/.cache/decant")), [], "it has a compile cache");
  });

  it("type-checks and converts in a TypeScript project", async () => {
    fs.writeFileSync(at("project/main.ts"), CONSUMER);
    const tsc = path.join(ROOT, "node_modules/typescript/bin/tsc");
    await run("project", process.execPath, tsc, "--strict", "--module", "nodenext", "--target", "es2022", "main.ts");
    assert.equal(await run("project", process.execPath, "main.js"), "qcow2 Complete SOURCE_NOT_FOUND true 0\n");
    assert.match(await run("project", "qemu-img", "compare", "../image.qcow2", "library.raw"), /identical/);
  });

  it("can be required from CommonJS", async () => {
    assert.equal(await run("project", process.execPath, "-p", 'typeof require("decant").convert'), "function\n");
  });

  it("converts although V8 rejects its code cache, as another release of Node.js does", async () => {
    const cache = at("project/node_modules/decant/dist/convert.bundle.js.cache");
    // The second word is the hash of V8's version.
    fs.writeFileSync(cache, fs.readFileSync(cache).fill(0xff, 4, 8));
    await converts("project");
  });

  it("fails to pack when the build fails", async () => {
    fs.appendFileSync(at("clone/cmd/convert.ts"), 'import "./missing.ts";');
    await assert.rejects(run("clone", "npm", "pack"), /Could not resolve "\.\/missing\.ts"/);
  });
});
