import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import { failureText } from "../../../../importer/contract/failure-text.ts";
import { errorCode, workerExit } from "../../../../importer/contract/outcome.ts";
import { Interrupted, SourceError } from "../../../../importer/errors.ts";
import { SourceLocation } from "../../../../importer/http/request/source-location.ts";
import { endpointOfDisk, makeDoneFile, waitForReadyFile } from "../../../../importer/worker/source/ready-file.ts";
import { withClient, readAll } from "../../../support/fakes/http-client.ts";
import { withServer } from "../../../support/servers/misbehaving-server.ts";
import { withTemporaryFolder } from "../../../support/system/temporary-folder.ts";

const NEVER = new AbortController().signal;
const ENDPOINT = "http://localhost:8100/disk.img";

/** A fake delay that records its calls and runs `then` instead of waiting. */
function clock(then: (second: number) => void = () => undefined): {
  delays: number[];
  delay(ms: number): Promise<void>;
} {
  const delays: number[] = [];
  return {
    delays,
    delay: async (ms) => {
      delays.push(ms);
      await Promise.resolve();
      then(delays.length);
    },
  };
}

describe("ready file", () => {
  it("is polled every second until it is not empty", async () => {
    await withTemporaryFolder(async (folder) => {
      const ready = path.join(folder, "ready");
      const seconds = clock((second) => {
        if (second === 3) fs.writeFileSync(ready, "");
        if (second === 5) fs.writeFileSync(ready, "fedora 40%.qcow2\n");
      });
      assert.equal((await waitForReadyFile(ready, seconds, NEVER)).toString(), "fedora 40%.qcow2\n");
      assert.deepEqual(seconds.delays, [1000, 1000, 1000, 1000, 1000]);
    });
  });

  it("may take an hour under decant's controller", async () => {
    await withTemporaryFolder(async (folder) => {
      const ready = path.join(folder, "ready");
      const seconds = clock((second) => void (second === 3600 && fs.writeFileSync(ready, "disk")));
      assert.equal((await waitForReadyFile(ready, seconds, NEVER, true)).toString(), "disk");
    });
  });

  it("otherwise times out after a minute with CDI's message and exit status 1", async () => {
    await withTemporaryFolder(async (folder) => {
      const ready = path.join(folder, "ready");
      const seconds = clock();
      const error = await waitForReadyFile(ready, seconds, NEVER).catch((thrown: unknown) => thrown);
      const site = { stage: "choice", source: "http", contentType: "kubevirt", endpoint: ENDPOINT } as const;
      assert.equal(failureText(error, site), `Timeout waiting for file ${ready}`);
      assert.equal(seconds.delays.length, 59);
      assert.equal(workerExit(errorCode(error), false), 1);
      assert.equal(workerExit(errorCode(error), true), 1);
    });
  });

  it("is no longer polled after an abort", async () => {
    const stop = new AbortController();
    const waiting = waitForReadyFile(
      "/nowhere/ready",
      {
        delay: async (_, signal) => {
          stop.abort();
          await Promise.resolve();
          signal.throwIfAborted();
        },
      },
      stop.signal,
    );
    await assert.rejects(waiting, Interrupted);
  });

  it("is rejected if it is a symlink, a FIFO, a directory or longer than 255 bytes", async () => {
    await withTemporaryFolder(async (folder) => {
      const secret = path.join(folder, "secret");
      fs.writeFileSync(secret, "password");
      const made: [string, (ready: string) => void][] = [
        ["link", (ready) => fs.symlinkSync(secret, ready)],
        ["pipe", (ready) => execFileSync("mkfifo", [ready])],
        ["folder", (ready) => fs.mkdirSync(ready)],
        ["long", (ready) => fs.writeFileSync(ready, "x".repeat(256))],
      ];
      for (const [name, make] of made) {
        const ready = path.join(folder, name);
        make(ready);
        await assert.rejects(waitForReadyFile(ready, clock(), NEVER), SourceError, name);
      }
      const longest = path.join(folder, "longest");
      fs.writeFileSync(longest, "x".repeat(255));
      assert.equal((await waitForReadyFile(longest, clock(), NEVER)).length, 255);
    });
  });
});

describe("endpointOfDisk", () => {
  const endpoint = (name: string | Buffer): string => endpointOfDisk(ENDPOINT, Buffer.from(name));

  it("replaces disk.img with the percent-encoded name", () => {
    assert.equal(endpoint("disk.img"), ENDPOINT);
    assert.equal(endpoint("my disk.qcow2"), "http://localhost:8100/my%20disk.qcow2");
    assert.equal(endpoint("50%.img"), "http://localhost:8100/50%25.img");
    assert.equal(endpoint("a?b#c"), "http://localhost:8100/a%3Fb%23c");
    assert.equal(endpoint("größe"), "http://localhost:8100/gr%C3%B6%C3%9Fe");
    assert.equal(endpoint(Buffer.of(0x61, 0xff)), "http://localhost:8100/a%FF");
    assert.equal(endpointOfDisk("http://localhost:8100/", Buffer.from("x")), "http://localhost:8100/x");
  });

  it("never lets the name change the host or directory", () => {
    for (const name of [
      "../info",
      "/etc/passwd",
      "//other.example/x",
      "@other.example",
      "\\x",
      "x\r\nHost: y",
      "%2e%2e",
    ]) {
      const url = new URL(endpoint(name));
      assert.equal(url.host, "localhost:8100", name);
      assert.equal(decodeURIComponent(url.pathname), `/${name}`);
      assert.equal(url.pathname.indexOf("/", 1), -1, name);
    }
    for (const name of [".", ".."]) assert.throws(() => endpoint(name), SourceError);
  });

  it("reaches the server with the encoded name", async () => {
    await withServer({ bytes: Buffer.from("the disk") }, async ({ origin, requests }) => {
      await withClient({}, async (client) => {
        const url = endpointOfDisk(`${origin}/disk.img`, Buffer.from("50% of a?b#c.img"));
        const { body } = await client.get(SourceLocation.parse(url), { statuses: [200] });
        assert.equal((await readAll(body)).toString(), "the disk");
        assert.equal(requests[0]?.path, "/50%25%20of%20a%3Fb%23c.img");
      });
    });
  });
});

describe("done file", () => {
  it("is created exclusively, and an error is returned instead of thrown", async () => {
    await withTemporaryFolder(async (folder) => {
      const done = path.join(folder, "done");
      assert.equal(makeDoneFile(done), undefined);
      assert.equal(fs.readFileSync(done, "utf8"), "");
      assert.match(makeDoneFile(done)?.message ?? "", /EEXIST/);
      fs.writeFileSync(path.join(folder, "precious"), "content");
      fs.symlinkSync("precious", path.join(folder, "link"));
      assert.match(makeDoneFile(path.join(folder, "link"))?.message ?? "", /EEXIST/);
      assert.match(makeDoneFile(path.join(folder, "no", "done"))?.message ?? "", /ENOENT/);
    });
  });
});
