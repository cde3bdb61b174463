import assert from "node:assert/strict";
import dns from "node:dns";
import { describe, it } from "node:test";
import { isReconnecting, outagePolicy } from "../../../../importer/http/timing/outage.ts";
import { openHttp } from "../../../../importer/sources/http.ts";
import { readAll, withClient } from "../../../support/fakes/http-client.ts";
import { withServer, type Fault } from "../../../support/servers/misbehaving-server.ts";

const bytes = Buffer.alloc(300_000, "outage");

/** The server fails until the client's simulated clock has passed `seconds`. */
function download(failure: Fault, seconds: number, first: Fault = { cutAfter: 100_000 }, given?: number) {
  const outage = outagePolicy(given);
  return withClient({ outage }, (client) => {
    const waited = () => Number(client.clock.ticks()) / 1e9;
    let wasReported = false;
    const fault = (number: number) => {
      wasReported ||= isReconnecting(outage);
      return number === 1 ? first : waited() < seconds ? failure : undefined;
    };
    return withServer({ bytes, etag: '"1"', fault }, async ({ origin, requests }) => {
      const result = await openHttp(origin, client)
        .then((source) => readAll(source.stream()))
        .catch((error) => error.code);
      assert.equal(isReconnecting(outage), false);
      return { result, waited: waited(), wasReported, requests: requests.length };
    });
  });
}

describe("Retry-After", () => {
  const slowDown = (after: string, date?: string) => ({ status: 429, headers: { "retry-after": after, date } });

  it("is waited for in full up to the outage limit, before the first byte too", async () => {
    for (const first of [undefined, slowDown("300")]) {
      const { result, waited } = await download(slowDown("300"), 300, first);
      assert.ok(bytes.equals(result) && waited >= 300 && waited < 301);
    }
  });

  it("ends after a few minutes if the server keeps asking", async () => {
    const { result, waited } = await download(slowDown("200"), Infinity, slowDown("200"));
    assert.ok(result === "SOURCE_UNAVAILABLE" && waited > 300 && waited <= 560, `${waited} s`);
  });

  it("fails at once beyond that limit before the first byte, and with a limit of 0", async () => {
    for (const [first, given] of [[slowDown("301")], [undefined, 0]]) {
      const { result, waited } = await download(slowDown("301"), 300, first, given);
      assert.ok(result === "SOURCE_UNAVAILABLE" && waited < 1);
    }
  });

  it("is cut to that limit once, if the download has data or the user has given the limit", async () => {
    for (const [first, given, before] of [
      [undefined, undefined, 2],
      [slowDown("3600"), 300, 1],
    ]) {
      assert.ok(bytes.equals((await download(slowDown("3600"), 3, first, given)).result));
      const { result, waited, requests } = await download(slowDown("3600"), Infinity, first, given);
      assert.deepEqual([result, Math.floor(waited), requests], ["SOURCE_UNAVAILABLE", 300, before + 1]);
    }
  });

  it("is compared with the server's clock if it is a date", async () => {
    const first = slowDown("Fri, 01 Jan 2100 00:00:20 GMT", "Fri, 01 Jan 2100 00:00:00 GMT");
    assert.equal((await download({}, 0, first)).waited, 20);
  });
});

describe("a server outage during a download", () => {
  for (const failure of [...[404, 429, 502, 503, 522].map((status) => ({ status })), { hangsUp: true }]) {
    it(`of almost five minutes is waited out: ${JSON.stringify(failure)}`, async () => {
      const { result, wasReported } = await download(failure, 290);
      assert.ok(bytes.equals(result) && wasReported);
    });
  }

  it("in which the host's name is unknown is waited out, unless no byte has arrived", (context) => {
    let failures = 0;
    context.mock.method(dns, "lookup", (_name, { all }, done) => {
      const error = failures-- > 0 ? Object.assign(new Error("unknown"), { code: "ENOTFOUND" }) : null;
      process.nextTick(done, error, all ? [{ address: "127.0.0.1", family: 4 }] : "127.0.0.1", 4);
    });
    return withServer({ bytes, etag: '"1"', fault: () => ({ cutAfter: 200_000 }) }, ({ origin }) =>
      withClient({ outage: outagePolicy() }, async (client) => {
        const url = origin.replace("127.0.0.1", "images.test");
        failures = 1;
        await assert.rejects(openHttp(url, client), { code: "SOURCE_UNAVAILABLE" });
        const source = await openHttp(url, client);
        failures = 20;
        assert.ok(bytes.equals(await readAll(source.stream())) && failures < 0);
      }),
    );
  });

  it("fails the download after five minutes", async () => {
    const { result, waited } = await download({ status: 502 }, Infinity);
    assert.equal(result, "SOURCE_UNAVAILABLE");
    assert.ok(waited >= 300 && waited < 311);
  });

  it("is waited out before the first byte if the user has given the limit, but a 404 or a 500 is not", async () => {
    assert.ok(bytes.equals((await download({ status: 502 }, 100, { status: 500 }, 120)).result));
    assert.ok((await download({ status: 404 }, Infinity, { status: 404 }, 120)).waited < 1);
    assert.ok((await download({ status: 500 }, Infinity, { status: 500 }, 120)).waited < 10);
  });

  it("is not waited out before the first byte or after a 410", async () => {
    assert.ok((await download({ status: 502 }, Infinity, { status: 502 })).waited < 10);
    assert.ok((await download({ status: 404 }, Infinity, { status: 404 })).waited < 1);
    assert.ok((await download({ status: 410 }, Infinity)).waited < 1);
  });
});
