import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import { ensureFolder } from "./cached-folder.ts";
import { withTemporaryFolder } from "./system/temporary-folder.ts";

const write = (name) => (folder) => fs.writeFileSync(path.join(folder, name), "");
const listing = (cache) => fs.readdirSync(cache, { recursive: true });

describe("a folder of the tests' cache", () => {
  it("is filled only once", () =>
    withTemporaryFolder((cache) => {
      ensureFolder(`${cache}/tool`, write("first"));
      ensureFolder(`${cache}/tool`, () => assert.fail("filled again"));
      assert.deepEqual(listing(cache), ["tool", "tool/first"]);
    }));

  it("keeps the files of another run that finishes first", () =>
    withTemporaryFolder((cache) => {
      ensureFolder(`${cache}/tool`, (unfinished) => {
        write("slow")(unfinished);
        ensureFolder(`${cache}/tool`, write("fast"));
      });
      assert.deepEqual(listing(cache), ["tool", "tool/fast"]);
    }));

  it("does not exist after a failure", () =>
    withTemporaryFolder((cache) => {
      const fail = (unfinished) => {
        write("half")(unfinished);
        throw new Error("no network");
      };
      assert.throws(() => ensureFolder(`${cache}/tool`, fail), /no network/);
      assert.deepEqual(listing(cache), []);
    }));
});
