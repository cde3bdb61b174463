import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import net from "node:net";
import { describe, it } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import type { TLSSocket } from "node:tls";
import type { HttpClient } from "../../../../importer/http/http-client.ts";
import { SourceLocation } from "../../../../importer/http/request/source-location.ts";
import { proxySettings } from "../../../../importer/network/proxies.ts";
import { readAll, withClient } from "../../../support/fakes/http-client.ts";
import { makeAuthority } from "../../../support/servers/certificates.ts";
import { withProxy } from "../../../support/servers/http-proxy.ts";
import { withServer } from "../../../support/servers/misbehaving-server.ts";
import { withRawServer, write } from "../../../support/servers/raw-server.ts";
import { withTemporaryFolder } from "../../../support/system/temporary-folder.ts";
import { requireTools } from "../../../support/tools.ts";

const HELLO = "HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\nhello";

/** Status and body, or the error's code. */
async function outcome(client: HttpClient, origin: string, isBulk = true): Promise<string> {
  try {
    const { status, body } = await client.get(SourceLocation.parse(origin), {
      statuses: [200],
      repeats: false,
      isBulk,
    });
    const text = await readAll(body).finally(() => body.close());
    return `${status} ${text.toString("latin1")}`;
  } catch (error) {
    return (error as { code: string }).code;
  }
}

describe("bulk requests", () => {
  it("parse a response split at any byte, and reuse the connection", async () => {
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

  const CHUNKED = "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n";
  const withHeader = (line: string) => HELLO.replace("\r\n\r\n", `\r\n${line}\r\n\r\n`);
  const [CUT, INVALID] = ["ERR_STREAM_PREMATURE_CLOSE", "ERR_HTTP_INVALID_RESPONSE"];
  for (const [what, response, expected] of [
    ["a chunked body", `${CHUNKED}2\r\nhe\r\n3\r\nllo\r\n0\r\n\r\n`, "200 hello"],
    ["chunk extensions and trailers", `${CHUNKED}05;a=b\r\nhello\r\n0\r\nA: b\r\n\r\n`, "200 hello"],
    ["no Content-Length", "HTTP/1.0 200 OK\r\n\r\nhello", "200 hello"],
    ["103 Early Hints", `HTTP/1.1 103 Early Hints\r\n\r\n${HELLO}`, "200 hello"],
    ["a folded header", withHeader("A: b\r\n c"), "200 hello"],
    ["17 KiB of headers", withHeader(`A: ${"b".repeat(17 * 1024)}`), "200 hello"],
    ["a repeated Content-Length", withHeader("Content-Length: 5"), "200 hello"],
    ["bare line feeds", HELLO.replaceAll("\r", ""), "200 hello"],
    ["a missing last chunk", `${CHUNKED}2\r\nhe\r\n`, CUT],
    ["a truncated chunk", `${CHUNKED}3\r\nhe`, CUT],
    ["a truncated body", HELLO.slice(0, -1), CUT],
    ["a chunk that is too long", `${CHUNKED}2\r\nhello\r\n0\r\n\r\n`, INVALID],
    ["a malformed chunk size", `${CHUNKED}-5\r\nhello\r\n0\r\n\r\n`, INVALID],
    ["oversized trailers", `${CHUNKED}0\r\n${"A: b\r\n".repeat(5000)}\r\n`, INVALID],
    ["truncated headers", HELLO.slice(0, 20), "SOURCE_UNAVAILABLE"],
    ["chunks beside a length", `${CHUNKED.slice(0, -2)}Content-Length: 2\r\n\r\n5\r\nhello\r\n0\r\n\r\n`, "200 hello"],
    ["the identity coding beside a length", withHeader("Transfer-Encoding: identity"), "200 hello"],
    ["another coding beside a length", withHeader("Transfer-Encoding: gzip"), "SOURCE_UNAVAILABLE"],
    ["a control character in a cookie", withHeader("Set-Cookie: a=\x01b"), "200 hello"],
    ["a line without a colon", withHeader("Status 200"), "SOURCE_UNAVAILABLE"],
    ["a space after Content-Length, and a truncated body", "HTTP/1.1 200 OK\r\nContent-Length : 5\r\n\r\nhe", CUT],
    [
      "a control character in Content-Length",
      "HTTP/1.1 200 OK\r\nContent-Length: 5\x01\r\n\r\nhe",
      "SOURCE_UNAVAILABLE",
    ],
    ["conflicting Content-Lengths", withHeader("Content-Length: 4"), "SOURCE_UNAVAILABLE"],
    ["oversized headers", withHeader(`A: ${" ".repeat(140_000)}b`), "SOURCE_UNAVAILABLE"],
    ["5,000 interim responses", "HTTP/1.1 103 Early Hints\r\n\r\n".repeat(5000) + HELLO, "SOURCE_UNAVAILABLE"],
    ["a non-HTTP response", "SSH-2.0-OpenSSH\r\n", "SOURCE_UNAVAILABLE"],
    ["a 404", "HTTP/1.1 404 Not Found\r\nContent-Length: 0\r\n\r\n", "SOURCE_NOT_FOUND"],
  ] as const) {
    it(`give ${expected} for ${what}, without a retry`, async () => {
      await withRawServer({ answer: (socket) => void socket.end(response) }, (server) =>
        withClient({}, async (client) => {
          assert.equal(await outcome(client, server.origin), expected);
          assert.equal(server.requests.length, 1);
        }),
      );
    });
  }

  it("decode chunks that are split at any byte, over one connection", async () => {
    const response = `${CHUNKED}2\r\nhe\r\n3\r\nllo\r\n0\r\n\r\n`;
    const answer = async (socket: net.Socket, number: number) => {
      await write(socket, response.slice(0, number));
      await nextTurn();
      await nextTurn();
      await write(socket, response.slice(number));
    };
    await withRawServer({ answer }, (server) =>
      withClient({}, async (client) => {
        for (let i = 1; i < response.length; i++) assert.equal(await outcome(client, server.origin), "200 hello");
        assert.equal(server.connections(), 1);
      }),
    );
  });

  for (const length of [5, 600_000]) {
    for (const isProxied of [false, true]) {
      it(`fail if a body without a length is reset after ${length} bytes${isProxied ? " by a proxy" : ""}`, async () => {
        const reset = Promise.withResolvers<void>();
        const answer = async (socket: net.Socket) => {
          await write(socket, `HTTP/1.0 200 OK\r\n\r\n${"x".repeat(length)}`);
          socket.resetAndDestroy().on("close", reset.resolve);
        };
        await withRawServer({ answer }, ({ origin }) =>
          withClient({ proxies: proxySettings({ http_proxy: origin }) }, async (client) => {
            const location = SourceLocation.parse(isProxied ? "http://images.test/" : origin);
            const { body } = await client.get(location, { statuses: [200], isBulk: true });
            await reset.promise;
            await assert.rejects(readAll(body), { code: "ECONNRESET" });
          }),
        );
      });
    }
  }

  it("accept a certificate for the Host header or the URL, and no other", { skip: requireTools("openssl") }, () =>
    withTemporaryFolder(async (folder) => {
      const authority = makeAuthority(folder);
      const trust = { folders: [], files: [`${folder}/ca.pem`], insecure: false };
      for (const [name, expected] of [
        ["DNS:images.test", "200 images.test"],
        ["IP:127.0.0.1", "200 images.test"],
        ["DNS:other.test", "SOURCE_TLS"],
      ] as const) {
        const answer = (socket: net.Socket) =>
          void socket.end(`HTTP/1.0 200 OK\r\n\r\n${(socket as TLSSocket).servername}`);
        await withRawServer({ answer, tls: authority.issue(name) }, ({ origin }) =>
          withClient({ trust, headers: [["Host", "images.test:8443"]] }, async (client) => {
            assert.equal(await outcome(client, origin), expected, name);
          }),
        );
      }
    }),
  );

  it("never parse surplus bytes after a body as the next response", async () => {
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

  it("retry on a new connection if the server closed the keep-alive one", async () => {
    const answer = (socket: net.Socket, number: number) =>
      number === 2 ? void socket.destroy() : write(socket, HELLO);
    await withRawServer({ answer }, (server) =>
      withClient({}, async (client) => {
        for (let i = 0; i < 2; i++) assert.equal(await outcome(client, server.origin), "200 hello");
        assert.equal(server.connections(), 2);
      }),
    );
  });

  it("reject a header value that contains CRLF before sending", async () => {
    await withRawServer({ answer: (socket) => write(socket, HELLO) }, (server) =>
      withClient({ auth: { kind: "bearer", token: "a\r\nX-Evil: 1" } }, async (client) => {
        assert.equal(await outcome(client, server.origin), "SOURCE_UNAVAILABLE");
        assert.deepEqual(server.requests, []);
      }),
    );
  });

  for (const route of ["directly", "through a tunnel"]) {
    it(
      `deliver every byte over TLS ${route} to a slow reader, and verify the certificate`,
      { skip: requireTools("openssl") },
      async () => {
        const bytes = randomBytes(9_000_001);
        await withTemporaryFolder((folder) =>
          withServer({ bytes, tls: makeAuthority(folder).issue("IP:127.0.0.1", "DNS:images.test") }, (server) =>
            withProxy({ leadsTo: Number(new URL(server.origin).port) }, async (proxy) => {
              const origin = route === "directly" ? server.origin : server.origin.replace("127.0.0.1", "images.test");
              const proxies = proxySettings({ https_proxy: proxy.host });
              await withClient({ proxies }, async (client) =>
                assert.equal(await outcome(client, origin), "SOURCE_TLS"),
              );
              const trust = { folders: [], files: [`${folder}/ca.pem`], insecure: false };
              await withClient({ proxies, trust }, async (client) => {
                const { body } = await client.get(SourceLocation.parse(origin), { statuses: [200], isBulk: true });
                const read = async (into: Uint8Array) => await nextTurn().then(() => body.read(into.subarray(0, 9973)));
                assert.ok((await readAll({ read, close: () => undefined })).equals(bytes));
              });
            }),
          ),
        );
      },
    );
  }

  it("allow 2 s per address in family autoselection, as other requests do", async (context) => {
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
