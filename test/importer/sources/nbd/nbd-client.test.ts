import assert from "node:assert/strict";
import net from "node:net";
import path from "node:path";
import { describe, it, mock } from "node:test";
import { Interrupted, SourceError } from "../../../../importer/errors.ts";
import { NbdClient } from "../../../../importer/sources/nbd/nbd-client.ts";
import { withTemporaryFolder } from "../../../support/system/temporary-folder.ts";

const GREETING = Buffer.from("NBDMAGICIHAVEOPT\0\x03", "latin1");
const DISK_SIZE = 4096;
/** Length of the client flags that open the handshake. */
const FLAGS_LENGTH = 4;

function numbers(...parts: (readonly [bits: 16 | 32 | 64, value: number])[]): Buffer {
  return Buffer.concat(
    parts.map(([bits, value]) => {
      const bytes = Buffer.alloc(8);
      bytes.writeBigUInt64BE(BigInt(value));
      return bytes.subarray(8 - bits / 8);
    }),
  );
}

/** An option reply. */
function reply(option: number, type: number, data: Uint8Array = Buffer.alloc(0)): Buffer {
  return Buffer.concat([
    Buffer.from("0003e889045565a9", "hex"),
    numbers([32, option], [32, type], [32, data.length]),
    data,
  ]);
}

const STRUCTURED = reply(8, 1);
const ALLOCATION = Buffer.concat([reply(10, 4, Buffer.from("\0\0\0\x09base:allocation", "latin1")), reply(10, 1)]);
const EXPORT = Buffer.concat([reply(7, 3, numbers([16, 0], [64, DISK_SIZE], [16, 1])), reply(7, 1)]);

/** A chunk of a structured reply to the first request. */
function chunk(type: number, payload: Buffer, flags = 1): Buffer {
  const head = numbers([32, 0x668e33ef], [16, flags], [16, type], [64, 1], [32, payload.length]);
  return Buffer.concat([head, payload]);
}

/** A server that sends the next of `answers` for each request. */
async function withAnswers<T>(
  answers: readonly Buffer[],
  use: (connect: (options?: { signal?: AbortSignal; stallMs?: number }) => Promise<NbdClient>) => Promise<T>,
): Promise<T> {
  return await withTemporaryFolder(async (folder) => {
    const socket = path.join(folder, "nbd.sock");
    const connections = new Set<net.Socket>();
    const server = net.createServer((connection) => {
      connections.add(connection);
      const left = [...answers];
      let asked: Buffer = Buffer.alloc(0);
      let at = FLAGS_LENGTH;
      connection.on("error", () => undefined);
      connection.write(left.shift() ?? "");
      connection.on("data", (piece: Buffer) => {
        asked = Buffer.concat([asked, piece]);
        for (let end = endOfRequest(asked, at); end <= asked.length; end = endOfRequest(asked, at)) {
          at = end;
          const next = left.shift();
          if (next === undefined) connection.end();
          else connection.write(next);
        }
      });
    });
    await new Promise<void>((resolve) => server.listen(socket, resolve));
    const clients: NbdClient[] = [];
    try {
      return await use(async ({ signal = new AbortController().signal, stallMs = 60_000 } = {}) => {
        const client = await NbdClient.connect({ path: socket }, { stallMs, signal });
        clients.push(client);
        return client;
      });
    } finally {
      for (const client of clients) client.close();
      for (const connection of connections) connection.destroy();
      await new Promise((resolve) => server.close(resolve));
    }
  });
}

/** End of the option or command at `at`; Infinity if its header is incomplete. */
function endOfRequest(bytes: Buffer, at: number): number {
  if (bytes.length < at + 16) return Infinity;
  return bytes.toString("latin1", at, at + 8) === "IHAVEOPT" ? at + 16 + bytes.readUInt32BE(at + 12) : at + 28;
}

function handshake(...rest: readonly Buffer[]): Buffer[] {
  return [GREETING, STRUCTURED, ALLOCATION, EXPORT, ...rest];
}

function fails(code: string, words: RegExp) {
  return (error: unknown): boolean => {
    assert.ok(error instanceof SourceError, String(error));
    assert.equal(error.code, code, error.message);
    assert.match(error.message, words);
    return true;
  };
}

describe("NbdClient", () => {
  it("assembles a read from data and hole chunks in any order", async () => {
    const data = Buffer.concat([numbers([64, 1024]), Buffer.alloc(512, 7)]);
    const answer = Buffer.concat([
      chunk(1, data, 0),
      chunk(2, numbers([64, 0], [32, 1024]), 0),
      chunk(2, numbers([64, 1536], [32, 512]), 0),
      chunk(0, Buffer.alloc(0)),
    ]);
    await withAnswers(handshake(answer), async (connect) => {
      const client = await connect();
      assert.equal(client.size, DISK_SIZE);
      assert.ok(
        (await client.read(0, 2048, (length) => Buffer.alloc(length, 9))).equals(
          Buffer.concat([Buffer.alloc(1024), Buffer.alloc(512, 7), Buffer.alloc(512)]),
        ),
      );
    });
  });

  it("takes a read's buffer only when its reply arrives", async () => {
    const answer = chunk(1, Buffer.concat([numbers([64, 0]), Buffer.alloc(512, 7)]));
    await withAnswers(handshake(answer), async (connect) => {
      const allocate = mock.fn((length) => Buffer.alloc(length));
      const reading = (await connect()).read(0, 512, allocate);
      assert.equal(allocate.mock.callCount(), 0);
      assert.equal(await reading, allocate.mock.calls[0].result);
      assert.equal(allocate.mock.callCount(), 1);
    });
  });

  it("returns block status for base:allocation only", async () => {
    const status = chunk(5, numbers([32, 9], [32, 512], [32, 3], [32, 8192], [32, 0]));
    await withAnswers(handshake(status), async (connect) => {
      assert.deepEqual(await (await connect()).blockStatus(0, 4096), [
        { length: 512, isZero: true },
        { length: 8192, isZero: false },
      ]);
    });
    await withAnswers(handshake(chunk(5, numbers([32, 8], [32, 512], [32, 3]))), async (connect) => {
      assert.equal(await (await connect()).blockStatus(0, 4096), undefined);
    });
  });

  it("accepts the longest block status reply and keeps its first 65,536 extents", async () => {
    const status = Buffer.concat([numbers([32, 9]), Buffer.alloc(8 << 20, numbers([32, 512], [32, 3]))]);
    await withAnswers(handshake(chunk(5, status)), async (connect) => {
      assert.equal((await (await connect()).blockStatus(0, 4096))?.length, 65_536);
    });
  });

  it("chooses the export by its name if the server lacks NBD_OPT_GO", async () => {
    const answers = [GREETING, reply(8, 0x80000001), reply(7, 0x80000001), numbers([64, DISK_SIZE], [16, 1])];
    await withAnswers(answers, async (connect) => assert.equal((await connect()).size, DISK_SIZE));
  });

  it("passes on the text of the server's error", async () => {
    const answer = chunk(0x8001, Buffer.concat([numbers([32, 5], [16, 9]), Buffer.from("bad\nblock")]));
    await withAnswers(handshake(answer), async (connect) => {
      await assert.rejects((await connect()).read(0, 512), /error 5 .*: bad block$/);
    });
  });

  it("takes ESHUTDOWN for a lost connection, and sends nothing more", async () => {
    await withAnswers(handshake(chunk(0x8001, numbers([32, 108], [16, 0]))), async (connect) => {
      const client = await connect();
      for (const offset of [0, 512])
        await assert.rejects(client.read(offset, 512), fails("SOURCE_TRUNCATED", /shutting down/));
    });
  });

  it("reports why a handshake is invalid", async () => {
    const cases: [answers: Buffer[], code: string, words: RegExp][] = [
      [[Buffer.from("SSH-2.0-OpenSSH_9.2p1 Debian")], "SOURCE_UNAVAILABLE", /invalid greeting/],
      [[Buffer.from("NBDMAGICIHAVEOPT\0\0", "latin1")], "SOURCE_NOT_FOUND", /by closing the connection/],
      [
        handshake().with(3, Buffer.concat([reply(7, 3, numbers([16, 3], [32, 3], [32, 512], [32, 512])), EXPORT])),
        "SOURCE_UNAVAILABLE",
        /minimum block size 3 is invalid/,
      ],
      [handshake().with(1, reply(8, 1, Buffer.alloc(70_000))), "SOURCE_UNAVAILABLE", /invalid option reply/],
      [handshake().with(1, reply(9, 1)), "SOURCE_UNAVAILABLE", /invalid option reply/],
      [
        handshake().with(2, Buffer.concat(Array<Buffer>(300).fill(reply(10, 3)))),
        "SOURCE_UNAVAILABLE",
        /too many replies/,
      ],
      [handshake().with(2, reply(10, 4, Buffer.alloc(3))), "SOURCE_UNAVAILABLE", /without an ID/],
      [handshake().with(3, reply(7, 1)), "SOURCE_UNAVAILABLE", /export size is missing/],
      [
        handshake().with(3, reply(7, 0x80000006, Buffer.from("no\nsuch export"))),
        "SOURCE_NOT_FOUND",
        /refused the default export: no such export$/,
      ],
      [handshake().with(3, reply(7, 0x80000002)), "SOURCE_UNAVAILABLE", /refused the default export$/],
      [handshake().with(1, reply(8, 0x80000005)), "SOURCE_TLS", /requires TLS/],
      [
        handshake().with(3, Buffer.concat([reply(7, 3, numbers([16, 3], [32, 1], [32, 512], [32, 0])), EXPORT])),
        "SOURCE_UNAVAILABLE",
        /block size 0 is too small/,
      ],
      [handshake().slice(0, 3), "SOURCE_TRUNCATED", /closed the connection/],
      [
        handshake().with(3, Buffer.concat([reply(7, 3, numbers([16, 0], [64, 2 ** 53], [16, 1])), reply(7, 1)])),
        "SOURCE_UNAVAILABLE",
        /export size 9007199254740992 is too large/,
      ],
    ];
    for (const [answers, code, words] of cases) {
      await withAnswers(answers, async (connect) => await assert.rejects(connect(), fails(code, words)));
    }
  });

  it("rejects a malformed or mismatched reply to a read", async () => {
    const cases: [answer: Buffer, words: RegExp][] = [
      [Buffer.from("HTTP/1.1 400 Bad Request\r\n"), /invalid reply magic/],
      [chunk(1, Buffer.concat([numbers([64, 0]), Buffer.alloc(600)])), /more data than requested/],
      [chunk(1, numbers([64, 5000])), /data outside the requested range/],
      [chunk(1, Buffer.alloc(4)), /without an offset/],
      [chunk(1, Buffer.concat([numbers([64, 0]), Buffer.alloc(100)])), /read reply has the wrong length/],
      [chunk(2, numbers([64, 0], [32, 1000])), /hole outside/],
      [Buffer.concat([0, 1].map((flags) => chunk(2, numbers([64, 0], [32, 256]), flags))), /overlapping chunks/],
      [
        Buffer.concat(Array.from({ length: 4097 }, (_, at) => chunk(2, numbers([64, at % 2], [32, 0]), 0))),
        /too many chunks/,
      ],
      [chunk(2, numbers([64, 0])), /invalid hole chunk length/],
      [chunk(0, Buffer.alloc(1)), /unexpected reply type 0/],
      [chunk(77, Buffer.alloc(0)), /unexpected reply type 77/],
      [chunk(0x8001, numbers([32, 28], [16, 0])), /cannot read at 0: error 28/],
      [chunk(0x8001, Buffer.alloc(5000)), /invalid error chunk length/],
      [chunk(5, Buffer.alloc(8)), /invalid block status length/],
      [chunk(5, numbers([32, 9], [32, 0], [32, 0])), /zero-length extent/],
      [numbers([32, 0x67446698], [32, 0], [64, 2]), /reply to an unknown request/],
      [numbers([32, 0x67446698], [32, 5], [64, 1]), /error 5/],
    ];
    for (const [answer, words] of cases) {
      await withAnswers(handshake(answer), async (connect) => {
        const client = await connect();
        await assert.rejects(client.read(0, 512), fails("SOURCE_UNAVAILABLE", words));
      });
    }
  });

  it("rejects pending and later reads when the connection closes", async () => {
    await withAnswers(handshake(), async (connect) => {
      const client = await connect();
      const both = [client.read(0, 512), client.read(512, 512)];
      for (const read of both) await assert.rejects(read, fails("SOURCE_TRUNCATED", /closed the connection/));
      await assert.rejects(client.read(0, 512), fails("SOURCE_TRUNCATED", /closed the connection/));
    });
  });

  it("times out if the greeting or a reply stays incomplete", async () => {
    for (const answers of [[Buffer.from("NBDM")], handshake(chunk(0, Buffer.alloc(0), 0))]) {
      await withAnswers(answers, async (connect) => {
        const reading = connect({ stallMs: 300 }).then((client) => client.read(0, 512));
        await assert.rejects(reading, {
          code: "SOURCE_UNAVAILABLE",
          message: /no data for 0.3 seconds/,
          remedy: undefined,
        });
      });
    }
  });

  it("fails with Interrupted if aborted while connecting", async () => {
    const stop = new AbortController();
    await withAnswers([GREETING.subarray(0, 4)], async (connect) => {
      setTimeout(() => stop.abort(), 30);
      await assert.rejects(connect({ signal: stop.signal }), Interrupted);
      await assert.rejects(connect({ signal: stop.signal }), Interrupted);
    });
  });

  it("names the socket if nothing listens on it", async () => {
    await withTemporaryFolder(async (folder) => {
      const socket = path.join(folder, "none.sock");
      await assert.rejects(
        NbdClient.connect({ path: socket }, { stallMs: 60_000, signal: new AbortController().signal }),
        {
          code: "SOURCE_UNAVAILABLE",
          message: /^cannot connect to the NBD server at .*none\.sock$/,
          remedy: undefined,
        },
      );
    });
  });
});
