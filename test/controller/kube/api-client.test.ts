import assert from "node:assert/strict";
import http from "node:http";
import { after, before, describe, it } from "node:test";
import { CACHED_KINDS } from "../../../controller/api/kinds.ts";
import { ApiClient } from "../../../controller/kube/api-client.ts";
import { ApiError } from "../../../controller/kube/api-error.ts";
import type { Connection } from "../../../controller/kube/cluster.ts";
import { connectionTo, FakeApiServer } from "../../support/cluster/fake-api-server.ts";
import { NAMESPACE } from "../../support/cluster/objects.ts";

const CLAIM = CACHED_KINDS.PersistentVolumeClaim;
const claimOf = (name: string) => ({ apiVersion: "v1", kind: CLAIM.kind, metadata: { name, namespace: NAMESPACE } });

describe("ApiClient", () => {
  const server = new FakeApiServer();
  let connection: Connection;
  before(async () => {
    await server.start();
    connection = server.connect();
  });
  after(async () => {
    connection.close();
    await server.stop();
  });

  it("lists in pages, and sets apiVersion and kind on each item", async () => {
    for (let number = 0; number < 260; number++) server.create(claimOf(`claim-${number}`));
    const { items, resourceVersion } = await new ApiClient(connection).list(CLAIM);
    assert.equal(items.length, 260);
    assert.equal(server.calls.filter(({ verb }) => verb === "list").length, 2);
    assert.deepEqual([items[259]?.apiVersion, items[259]?.kind], ["v1", CLAIM.kind]);
    assert.match(resourceVersion, /^\d+$/);
  });

  it("watches from a list's resourceVersion without missing events", async () => {
    const client = new ApiClient(connection);
    const { resourceVersion } = await client.list(CLAIM);
    const created = server.create(claimOf("watched"));
    const stop = new AbortController();
    const events: string[] = [];
    for await (const { type, object } of client.watch(CLAIM, resourceVersion, stop.signal)) {
      events.push(`${type} ${object.metadata.name}`);
      if (events.length === 1) server.delete(created);
      if (events.length === 2) break;
    }
    stop.abort();
    assert.deepEqual(events, ["ADDED watched", "DELETED watched"]);
  });

  it("reports the verb, kind, name and body of each call to its hook", async () => {
    const calls: unknown[] = [];
    const client = new ApiClient(connection, (verb, kind, { name, sent } = {}) => calls.push([verb, kind, name, sent]));
    const claim = claimOf("told");
    const { metadata } = await client.create(claim);
    const patch = { metadata: { labels: { app: "told" } } };
    await client.patch({ ...claim, ...claim.metadata }, patch, { uid: metadata.uid ?? "" });
    await client.find(CLAIM, "told", NAMESPACE);
    await client.delete({ ...claim, ...claim.metadata }, { uid: metadata.uid ?? "" });
    await client.list(CLAIM, { namespace: "nowhere" });
    assert.deepEqual(calls, [
      ["create", CLAIM.kind, "told", claim],
      ["patch", CLAIM.kind, "told", patch],
      ["get", CLAIM.kind, "told", undefined],
      ["delete", CLAIM.kind, "told", undefined],
      ["list", CLAIM.kind, undefined, undefined],
    ]);
  });

  it("fails a watch from an expired resourceVersion with isExpired", async () => {
    server.expireWatches();
    const watch = new ApiClient(connection).watch(CLAIM, "1", new AbortController().signal);
    await assert.rejects(watch.next(), (error) => error instanceof ApiError && error.isExpired);
  });

  it("maps NotFound and AlreadyExists responses to ApiError", async () => {
    const client = new ApiClient(connection);
    await assert.rejects(
      client.get(CLAIM, "nobody", NAMESPACE),
      (error) => error instanceof ApiError && error.isNotFound,
    );
    assert.equal(await client.find(CLAIM, "nobody", NAMESPACE), undefined);
    const object = claimOf("twice");
    await client.create(object);
    await assert.rejects(client.create(object), (error) => error instanceof ApiError && error.alreadyExists);
  });
});

describe("ApiClient against a misbehaving server", () => {
  const cases: readonly (readonly [string, (response: http.ServerResponse) => void, RegExp])[] = [
    ["invalid JSON", (response) => response.end("<html>"), /JSON/],
    ["JSON that is not an object", (response) => response.end("[1]"), /no object/],
    ["a closed connection", (response) => response.destroy(), /socket hang up|ECONNRESET|aborted/],
    ["an HTML 502 page", (response) => response.writeHead(502).end("<html>bad gateway"), /answered 502/],
    ["a 500 with a 1 MB body", (response) => response.writeHead(500).end("x".repeat(1e6)), /answered 500/],
  ];
  for (const [what, answer, expected] of cases) {
    it(`rejects on ${what}`, async () => {
      await withServer(answer, async (client) => {
        await assert.rejects(client.get(CLAIM, "a", NAMESPACE), (error: Error) => expected.test(error.message));
      });
    });
  }

  it("retries a 429 with Retry-After, for at most 10 attempts", async () => {
    for (const [throttled, calls] of [
      [2, 3],
      [Infinity, 10],
    ]) {
      let seen = 0;
      const answer = (response) =>
        seen++ < throttled ? response.writeHead(429, { "retry-after": "0" }).end() : response.end("{}");
      await withServer(answer, async (client) => {
        const status = await client.get(CLAIM, "a", NAMESPACE).then(
          () => 200,
          (error) => error.status,
        );
        assert.deepEqual([status, seen], [throttled === Infinity ? 429 : 200, calls]);
      });
    }
  });

  it("passes on a BOOKMARK event, which has no name", async () => {
    const bookmark = { type: "BOOKMARK", object: { metadata: { resourceVersion: "999" } } };
    await withServer(
      (response) => response.end(`${JSON.stringify(bookmark)}\n`),
      async (client) =>
        assert.deepEqual(await Array.fromAsync(client.watch(CLAIM, "1", new AbortController().signal)), [bookmark]),
    );
  });

  it("yields each item of a list before the page is complete", async () => {
    const [first, second] = [claimOf("first"), claimOf("second")];
    let sendRest = (): void => undefined;
    await withServer(
      (response) => {
        response.write(`{"items":[${JSON.stringify(first)}`);
        sendRest = () => void response.end(`,${JSON.stringify(second)}],"metadata":{"resourceVersion":"7"}}`);
      },
      async (client) => {
        const listed = await client.list(CLAIM, {}, (object) => {
          if (object.metadata.name === "first") sendRest();
          return object;
        });
        assert.deepEqual(listed, { items: [first, second], resourceVersion: "7" });
      },
    );
  });

  it("aborts a list with an item over the size limit", async () => {
    await withServer(
      (response) => response.write(`{"items":[{"a":"${"x".repeat(9 * 1024 * 1024)}`),
      async (client) => await assert.rejects(client.list(CLAIM), /exceeds 8388608 bytes/),
    );
  });

  it("aborts a watch with a line over the size limit", async () => {
    await withServer(
      (response) => response.write(Buffer.alloc(9 * 1024 * 1024, "x")),
      async (client) => {
        const watch = client.watch(CLAIM, "1", new AbortController().signal);
        await assert.rejects(watch.next(), /exceeds 8388608 bytes/);
      },
    );
  });
});

async function withServer(
  answer: (response: http.ServerResponse, url: URL) => void,
  use: (client: ApiClient) => Promise<void>,
): Promise<void> {
  const server = http.createServer((request, response) => answer(response, new URL(request.url ?? "", "http://a")));
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const connection = connectionTo(server);
  try {
    await use(new ApiClient(connection));
  } finally {
    connection.close();
    server.closeAllConnections();
    await new Promise((resolve) => server.close(resolve));
  }
}
