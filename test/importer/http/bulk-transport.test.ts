import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import net from "node:net";
import { describe, it } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import type { HttpClient } from "../../../importer/http/http-client.ts";
import { Place } from "../../../importer/http/place.ts";
import { makeAuthority } from "../../support/certificates.ts";
import { readAll, withClient } from "../../support/http-client.ts";
import { withServer } from "../../support/misbehaving-server.ts";
import { withRawServer, write } from "../../support/raw-server.ts";
import { withTemporaryFolder } from "../../support/temporary-folder.ts";
import { requireTools } from "../../support/tools.ts";

const HELLO = "HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\nhello";

/** Status and body, or the error's code. */
async function outcome(client: HttpClient, origin: string, isBulk = true): Promise<string> {
  try {
    const { status, body } = await client.get(Place.parse(origin), { statuses: [200], repeats: false, isBulk });
    const text = await readAll(body).finally(() => body.close());
    return `${status} ${text.toString("latin1")}`;
  } catch (error) {
    return (error as { code: string }).code;
  }
}

describe("bulk requests", () => {
  it("take a response that is split at any byte, over one connection", async () => {
    const answer = async (socket: net.Socket, number: number) => {
      await write(socket, HELLO.slice(0, number));
      await nextTurn();
      await nextTurn();
      await write(socket, HELLO.slice(number));
    };
    await withRawServer({ answer }, (server) =>
      withClient({}, async (client) => {
        for (let i = 1; i < HELLO.length; i++) assert.equal(await outcome(client, server.origin), "200 hello");
        assert.equal(server.connections(), 1);
      }),
    );
  });

  for (const [what, response] of Object.entries({
    chunks: "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nhe\r\n3\r\nllo\r\n0\r\n\r\n",
    "cut chunks": "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nhe\r\n",
    "chunks and a length": "HTTP/1.1 200 OK\r\nContent-Length: 5\r\nTransfer-Encoding: chunked\r\n\r\n0\r\n\r\n",
    "no length": "HTTP/1.0 200 OK\r\n\r\nhello",
    "two lengths": "HTTP/1.1 200 OK\r\nContent-Length: 5\r\nContent-Length: 4\r\n\r\nhello",
    "a cut body": HELLO.slice(0, -1),
    "a cut head": HELLO.slice(0, 20),
    "early hints": `HTTP/1.1 103 Early Hints\r\n\r\n${HELLO}`,
    "a folded line": HELLO.replace("\r\n\r\n", "\r\nA: b\r\n c\r\n\r\n"),
    "an endless head": `HTTP/1.1 200 OK\r\nA: ${" ".repeat(40_000)}b\r\n\r\n`,
    "another protocol": "SSH-2.0-OpenSSH\r\n",
    "an error": "HTTP/1.1 404 Not Found\r\nContent-Length: 0\r\n\r\n",
  })) {
    it(`end as Node.js's client does after ${what}, with one request`, async () => {
      await withRawServer({ answer: (socket) => void socket.end(response) }, (server) =>
        withClient({}, async (client) => {
          const own = await outcome(client, server.origin);
          assert.equal(server.requests.length, 1);
          assert.equal(
            own.replace("ECONNRESET", "ERR_STREAM_PREMATURE_CLOSE"),
            (await outcome(client, server.origin, false)).replace("ECONNRESET", "ERR_STREAM_PREMATURE_CLOSE"),
          );
        }),
      );
    });
  }

  it("never take bytes behind a body for the next response", async () => {
    const long = `HTTP/1.1 200 OK\r\nContent-Length: 50000\r\n\r\n${"x".repeat(50_000)}`;
    const answer = (socket: net.Socket, number: number) =>
      write(socket, number === 1 ? long + HELLO.replace("hello", "stale") : HELLO);
    await withRawServer({ answer }, (server) =>
      withClient({}, async (client) => {
        await outcome(client, server.origin);
        assert.equal(await outcome(client, server.origin), "200 hello");
      }),
    );
  });

  it("replace a kept connection that the server has closed", async () => {
    const answer = (socket: net.Socket, number: number) =>
      number === 2 ? void socket.destroy() : write(socket, HELLO);
    await withRawServer({ answer }, (server) =>
      withClient({}, async (client) => {
        for (let i = 0; i < 2; i++) assert.equal(await outcome(client, server.origin), "200 hello");
        assert.equal(server.connections(), 2);
      }),
    );
  });

  it("send no header that would be two", async () => {
    await withRawServer({ answer: (socket) => write(socket, HELLO) }, (server) =>
      withClient({ auth: { kind: "bearer", token: "a\r\nX-Evil: 1" } }, async (client) => {
        assert.equal(await outcome(client, server.origin), "SOURCE_UNAVAILABLE");
        assert.deepEqual(server.requests, []);
      }),
    );
  });

  it(
    "lose nothing over TLS while the reader is slow, and verify the certificate",
    { skip: requireTools("openssl") },
    async () => {
      const bytes = randomBytes(9_000_001);
      await withTemporaryFolder((folder) =>
        withServer({ bytes, tls: makeAuthority(folder).issue("IP:127.0.0.1") }, async ({ origin }) => {
          await withClient({}, async (client) => assert.equal(await outcome(client, origin), "SOURCE_TLS"));
          await withClient({ trust: { folders: [], files: [`${folder}/ca.pem`], insecure: false } }, async (client) => {
            const { body } = await client.get(Place.parse(origin), { statuses: [200], isBulk: true });
            const read = async (into: Uint8Array) => await nextTurn().then(() => body.read(into.subarray(0, 9973)));
            assert.ok((await readAll({ read, close: () => undefined })).equals(bytes));
          });
        }),
      );
    },
  );

  it("give each address of a distant host more than Node.js's 250 ms, as other requests do", async (context) => {
    const connect = context.mock.method(net.Socket.prototype, "connect");
    await withRawServer({ answer: (socket) => write(socket, HELLO) }, ({ origin }) =>
      withClient({}, async (client) => {
        for (const isBulk of [true, false]) assert.equal(await outcome(client, origin, isBulk), "200 hello");
      }),
    );
    const options = connect.mock.calls.map((call) => call.arguments.flat()[0] as net.TcpNetConnectOpts);
    assert.deepEqual(
      options.map((one) => one.autoSelectFamilyAttemptTimeout),
      [2000, 2000],
    );
  });
});
