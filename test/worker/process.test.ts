/**
 * The worker as a process: flags, signals, the termination log, metrics and HTTP behaviour.
 */
import assert from "node:assert/strict";
import fs from "node:fs";
import https from "node:https";
import path from "node:path";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { baseDisk } from "../support/builders/base-disk.ts";
import { sampleBytes } from "../support/builders/sample-images.ts";
import { runDecant } from "../support/process/run-decant.ts";
import { until } from "../support/process/start-decant.ts";
import {
  volumeFiles,
  runWorker,
  startWorker,
  workerPlace,
  withoutWarning,
  type WorkerPlace,
  type WorkerResult,
} from "../support/process/worker.ts";
import { makeAuthority } from "../support/servers/certificates.ts";
import {
  withServer,
  type MisbehavingServer,
  type Fault,
  type ServerSettings,
} from "../support/servers/misbehaving-server.ts";
import { withNginx } from "../support/servers/nginx.ts";
import { freePort } from "../support/servers/server-process.ts";
import { withTemporaryFolder } from "../support/system/temporary-folder.ts";
import { requireTools } from "../support/tools.ts";

const MIB = 1024 * 1024;
const COMPLETE = '{"scratchSpaceRequired":false,"preallocationApplied":false,"message":"Import Complete"}';

const disk = baseDisk(8 * MIB);
const image = sampleBytes("qcow2/zlib.qcow2");
const imageDisk = sampleBytes("raw/patterned.raw");

async function withPlace<T>(use: (place: WorkerPlace) => Promise<T>): Promise<T> {
  return await withTemporaryFolder(async (folder) => await use(workerPlace(folder)));
}

/** Imports from a server with `settings`, then calls `check`. */
async function importFrom(
  settings: Partial<ServerSettings>,
  env: (server: MisbehavingServer, place: WorkerPlace) => Readonly<Record<string, string>>,
  check: (result: WorkerResult, server: MisbehavingServer, place: WorkerPlace) => void,
): Promise<void> {
  await withPlace(async (place) => {
    await withServer({ bytes: image, etag: '"v1"', ...settings }, async (server) => {
      const source = { IMPORTER_SOURCE: "http", IMPORTER_ENDPOINT: `${server.origin}/disk` };
      check(await runWorker(place, { env: { ...source, ...env(server, place) } }), server, place);
    });
  });
}

function checkDisk(place: WorkerPlace, expected: Buffer): void {
  assert.deepEqual(volumeFiles(place), ["disk.img"]);
  assert.ok(fs.readFileSync(path.join(place.data, "disk.img")).equals(expected), "the disk differs");
}

describe("the worker's flags", { concurrency: 2 }, () => {
  it("an unknown flag exits 2 without a termination message", async () => {
    await withPlace(async (place) => {
      const { status, message, log } = await runWorker(place, { args: ["-fancy"] });
      assert.deepEqual([status, message], [2, undefined]);
      assert.match(log, /flag provided but not defined: -fancy/);
    });
  });

  it("the fsync line is logged at -v=3 but not at -v=2", async () => {
    await importFrom(
      {},
      () => ({}),
      ({ lines }) => assert.match(lines.join("\n"), /fsync/),
    );
    await withPlace(async (place) => {
      const { status, lines } = await runWorker(place, {
        env: { IMPORTER_SOURCE: "none", IMPORTER_IMAGE_SIZE: "2Mi" },
        args: ["-v=2"],
      });
      assert.equal(status, 0);
      assert.doesNotMatch(lines.join("\n"), /fsync/);
    });
  });

  it("--explain prints the phase table, and marks the path that an import took", async () => {
    const { status, stdout } = await runDecant(["import", "--explain"], { env: { IMPORTER_SOURCE: "" } });
    assert.equal(status, 0);
    assert.match(stdout, /^ {2}Info {6}stream → Transfer · random-access → Convert/);
    await withPlace(async (place) => {
      await withServer({ bytes: image }, async ({ origin }) => {
        const env = { IMPORTER_SOURCE: "http", IMPORTER_ENDPOINT: `${origin}/disk` };
        const result = await runWorker(place, { env, args: ["--explain"] });
        assert.match(result.stdout, /^\* Info {6}\[stream → Transfer\] .*\n\* Transfer {2}\[on-target → Resize\]/);
      });
    });
  });
});

describe("an unhandled rejection in the worker", () => {
  it("exits 1 with a coded message, and logs no secret", async () => {
    const env = ({ origin }: MisbehavingServer, { folder }: WorkerPlace): Record<string, string> => {
      const preload = path.join(folder, "preload.mjs");
      const bug = "Promise.reject(new Error('GET http://host/?sig=hunter2'))";
      fs.writeFileSync(preload, `setTimeout(() => ${bug}, 1500);`);
      return {
        IMPORTER_ENDPOINT: `${origin}/disk?sig=hunter2`,
        NODE_OPTIONS: `${process.env["NODE_OPTIONS"] ?? ""} --import=${preload}`,
      };
    };
    await importFrom({ fault: () => ({ stallAfter: 0 }) }, env, ({ status, message, lines, log }) => {
      assert.deepEqual([status, message], [1, "the worker crashed; its log has the cause [INTERNAL]"], log);
      assert.ok(lines.includes("uncaught exception"), log);
      assert.doesNotMatch(log, /hunter2/);
    });
  });
});

describe("the termination log", () => {
  it("is created with mode 0600 and holds the result", async () => {
    await importFrom(
      {},
      () => ({}),
      ({ message }, _, place) => {
        assert.equal(withoutWarning(message), COMPLETE);
        assert.equal(fs.statSync(path.join(place.folder, "termination-log")).mode & 0o777, 0o600);
      },
    );
  });

  it("fails an otherwise successful import when it cannot be written", async () => {
    const nowhere = { DECANT_TERMINATION_LOG: "/nowhere/termination-log" };
    await importFrom(
      {},
      () => nowhere,
      ({ status, lines }) => {
        assert.equal(status, 1);
        assert.ok(lines.includes("cannot write the termination message"));
      },
    );
  });
});

describe("SIGTERM to the worker", { concurrency: 2 }, () => {
  for (const [name, fault] of [
    ["during the transfer", { stallAfter: 5 * MIB }],
    ["before the first byte", { stallAfter: 0 }],
  ] as const) {
    it(`${name}: exits 143 with an empty volume and no termination message`, async () => {
      await withPlace(async (place) => {
        await withServer(
          { bytes: disk, etag: '"v1"', fault: () => ({ ...fault, ignoresRange: true }) },
          async (server) => {
            const env = { IMPORTER_SOURCE: "http", IMPORTER_ENDPOINT: `${server.origin}/disk` };
            const { child, ended } = startWorker(place, { env });
            const partial = path.join(place.data, ".disk.img.decant-partial");
            await until(() => server.requests.length > 0);
            if (fault.stallAfter > 0) await until(() => fs.existsSync(partial) && fs.statSync(partial).blocks > 0);
            child.kill("SIGTERM");
            const { status, signal, message, log } = await ended;
            assert.deepEqual([status, signal, message], [143, null, undefined], log);
            assert.deepEqual(volumeFiles(place), []);
          },
        );
      });
    });
  }
});

describe("SIGKILL to the worker", () => {
  it("leaves a partial disk that the next attempt removes", async () => {
    await withPlace(async (place) => {
      const fault = (number: number): Fault => ({
        ignoresRange: true,
        ...(number === 1 ? { stallAfter: 5 * MIB } : {}),
      });
      await withServer({ bytes: disk, etag: '"v1"', fault }, async (server) => {
        const env = { IMPORTER_SOURCE: "http", IMPORTER_ENDPOINT: `${server.origin}/disk` };
        const { child, ended } = startWorker(place, { env });
        const partial = path.join(place.data, ".disk.img.decant-partial");
        await until(() => fs.existsSync(partial) && fs.statSync(partial).blocks > 0);
        child.kill("SIGKILL");
        assert.equal((await ended).signal, "SIGKILL");
        assert.deepEqual(volumeFiles(place), [".disk.img.decant-partial"]);
        const { status, lines, log } = await runWorker(place, { env });
        assert.equal(status, 0, log);
        assert.ok(lines.includes("removed a leftover of an earlier attempt"));
        checkDisk(place, disk);
      });
    });
  });
});

describe("the throughput of a slow import", { concurrency: 2 }, () => {
  // The pause is a lower bound, so a slow machine does not change the result.
  const fault = (number) => ({ ignoresRange: true, ...(number === 1 ? { cutAfter: MIB } : { after: sleep(3100) }) });

  it("is in the termination message under decant's controller", () =>
    importFrom(
      { bytes: disk, fault },
      () => ({ DECANT_CONTROLLER: "1" }),
      ({ message, log }) => {
        assert.equal(JSON.parse(message).throughput?.bytesRead, disk.length, log);
      },
    ));

  it("is only in the log under CDI's controller", () =>
    importFrom(
      { bytes: disk, fault },
      () => ({}),
      ({ message, log }) => {
        const warned = "Import Complete, with warnings: RAW_UNRECOGNISED";
        assert.deepEqual(JSON.parse(message), { ...JSON.parse(COMPLETE), message: warned });
        assert.match(log, /"text":"read \S+ MB\/s.*"sourceWaitMs".*"msg":"throughput"/);
      },
    ));
});

describe("the worker's metrics endpoint", () => {
  it("reports progress labelled with the owner's UID during the transfer", async () => {
    await withPlace(async (place) => {
      await withServer(
        { bytes: disk, etag: '"v1"', fault: () => ({ stallAfter: 4 * MIB, ignoresRange: true }) },
        async (server) => {
          const port = await freePort();
          const env = {
            IMPORTER_SOURCE: "http",
            IMPORTER_ENDPOINT: `${server.origin}/disk`,
            OWNER_UID: "uid-1",
            DECANT_METRICS_PORT: String(port),
          };
          const { child, ended } = startWorker(place, { env });
          const partial = path.join(place.data, ".disk.img.decant-partial");
          await until(() => fs.existsSync(partial) && fs.statSync(partial).blocks > 0);
          const page = await getPage(port);
          const percent = /^kubevirt_cdi_import_progress_total\{ownerUID="uid-1"\} (\d{1,3}\.?\d*)$/m.exec(page)?.[1];
          assert.ok(Number(percent) > 0 && Number(percent) <= 50, page);
          assert.match(page, /^decant_worker_read_bytes_total [1-9]/m);
          assert.match(page, /^decant_worker_written_bytes_total \d/m);
          assert.match(page, /^decant_worker_stage_seconds_total\{stage="source_wait"\} \d/m);
          child.kill("SIGTERM");
          assert.equal((await ended).status, 143);
        },
      );
    });
  });

  it("logs an error but does not fail the import when its port is taken", async () => {
    await withServer(
      { bytes: disk, fault: (number) => (number === 1 ? { stallAfter: MIB } : {}) },
      async ({ origin }) => {
        await withPlace(async (place) => {
          const env = {
            IMPORTER_SOURCE: "http",
            IMPORTER_ENDPOINT: `${origin}/disk`,
            DECANT_METRICS_PORT: new URL(origin).port,
          };
          const { child, ended, log } = startWorker(place, { env });
          await until(() => log().includes("cannot start the metrics server"));
          child.kill("SIGTERM");
          assert.equal((await ended).status, 143);
          const { status, message } = await runWorker(place, { env });
          assert.deepEqual([status, withoutWarning(message)], [0, COMPLETE]);
        });
      },
    );
  });
});

/** Retries until the metrics server is up. */
async function getPage(port: number): Promise<string> {
  for (let tries = 0; ; tries++) {
    try {
      return await askForPage(port);
    } catch (error) {
      if (tries === 100) throw error;
      await sleep(100);
    }
  }
}

async function askForPage(port: number): Promise<string> {
  return await new Promise((resolve, reject) => {
    https
      .get({ port, host: "127.0.0.1", path: "/metrics", rejectUnauthorized: false }, (response) => {
        let page = "";
        response.setEncoding("utf8").on("data", (text: string) => (page += text));
        response.on("end", () => resolve(page));
      })
      .on("error", reject);
  });
}

describe("the worker as an HTTP client", { concurrency: 2 }, () => {
  it("sends CDI's User-Agent, basic auth, and extra headers from variables and Secrets", async () => {
    const env = (_: MisbehavingServer, { folder }: WorkerPlace): Record<string, string> => {
      const secrets = path.join(folder, "extraheaders", "0");
      fs.mkdirSync(path.join(secrets, "..data"), { recursive: true });
      fs.writeFileSync(path.join(secrets, "..data", "token"), "X-Token: hunter4\n");
      fs.symlinkSync(path.join("..data", "token"), path.join(secrets, "token"));
      return {
        IMPORTER_ACCESS_KEY_ID: "user",
        IMPORTER_SECRET_KEY: "hunter2",
        IMPORTER_EXTRA_HEADER_0: "X-Kind: disk",
        IMPORTER_EXTRA_HEADER_1: "no header",
      };
    };
    await importFrom({}, env, ({ status, log }, { requests }) => {
      assert.equal(status, 0, log);
      const headers = requests[0]?.headers ?? {};
      assert.equal(requests[0]?.method, "GET");
      assert.equal(headers["user-agent"], "cdi-golang-importer");
      assert.equal(headers["authorization"], `Basic ${Buffer.from("user:hunter2").toString("base64")}`);
      assert.deepEqual([headers["x-kind"], headers["x-token"]], ["disk", "hunter4"]);
      assert.doesNotMatch(log, /hunter/);
    });
  });

  it("sends no Authorization header when the password is missing", async () => {
    await importFrom(
      {},
      () => ({ IMPORTER_ACCESS_KEY_ID: "user" }),
      ({ status }, { requests }) => {
        assert.equal(status, 0);
        assert.equal(requests[0]?.headers["authorization"], undefined);
      },
    );
  });

  it("imports from a server that forbids HEAD, has no ranges and answers 503 three times out of four", async () => {
    const fault: ServerSettings["fault"] = (number, { method }) => {
      if (method === "HEAD") return { status: 403 };
      return number % 4 === 0 ? { ignoresRange: true, headers: { "accept-ranges": undefined } } : { status: 503 };
    };
    await importFrom(
      { fault },
      () => ({}),
      ({ status, log }, { requests }, place) => {
        assert.equal(status, 0, log);
        assert.ok(requests.every(({ method }) => method === "GET"));
        checkDisk(place, imageDisk);
      },
    );
  });

  it("resumes after the connection drops", async () => {
    const fault = (number: number): object => (number <= 2 ? { cutAfter: 100_000 } : {});
    await importFrom(
      { fault },
      () => ({}),
      ({ status, lines }, { requests }, place) => {
        assert.equal(status, 0);
        assert.equal(requests.length, 3);
        assert.ok(lines.includes("the connection was interrupted and resumed"));
        checkDisk(place, imageDisk);
      },
    );
  });

  it("fails and empties the volume when the file disappears during the transfer", async () => {
    const fault = (number: number): object => (number === 1 ? { cutAfter: 100_000 } : { status: 410 });
    await importFrom(
      { fault },
      () => ({}),
      ({ status, message }, _, place) => {
        assert.equal(status, 1);
        assert.match(message ?? "", /^Unable to process data: .*failed to pull image: .* \[SOURCE_NOT_FOUND\]$/);
        assert.deepEqual(volumeFiles(place), []);
      },
    );
  });

  it("fails after DECANT_STALL_SECONDS when the server stalls", async () => {
    const fault = (): object => ({ stallAfter: 100_000, ignoresRange: true });
    await importFrom(
      { fault },
      () => ({ DECANT_STALL_SECONDS: "0.2" }),
      ({ status, message }, _, place) => {
        assert.equal(status, 1);
        assert.match(message ?? "", /failed to pull image: /);
        assert.deepEqual(volumeFiles(place), []);
      },
    );
  });

  it("trusts a private CA only through IMPORTER_CERT_DIR, IMPORTER_PROXY_CERT_DIR or INSECURE_TLS", async () => {
    await withTemporaryFolder(async (keys) => {
      const authority = makeAuthority(keys);
      const { key, cert } = authority.issue("IP:127.0.0.1");
      const certs = path.join(keys, "certs");
      fs.mkdirSync(certs);
      fs.writeFileSync(path.join(certs, "my odd name"), authority.certificate);
      for (const [env, isTrusted] of [
        [{ IMPORTER_CERT_DIR: certs }, true],
        [{ IMPORTER_PROXY_CERT_DIR: certs }, true],
        [{ INSECURE_TLS: "true" }, true],
        [{}, false],
      ] as const) {
        await importFrom(
          { tls: { key, cert } },
          () => env,
          ({ status, message }) => {
            assert.equal(status, isTrusted ? 0 : 1, message);
            if (!isTrusted)
              assert.match(
                message ?? "",
                /^Unable to connect to http data source: HTTP request errored: .* \[SOURCE_TLS\]$/,
              );
          },
        );
      }
    });
  });

  it('fails with CDI\'s "no such host" message when the name does not resolve', async () => {
    const env = { IMPORTER_ENDPOINT: "http://decant.invalid/disk.img?key=hunter2", DECANT_CONTROLLER: "1" };
    await importFrom(
      {},
      () => env,
      ({ status, message, log }) => {
        assert.equal(status, 1);
        assert.match(
          message ?? "",
          /^cannot read .* \(CDI: Unable to connect to http data source: HTTP request errored: Get "http:\/\/decant\.invalid\/disk\.img": dial tcp: lookup decant\.invalid: no such host\) \[SOURCE_UNAVAILABLE\]$/,
        );
        assert.doesNotMatch(log, /hunter2/);
      },
    );
  });
});

describe("the worker with nginx", { skip: requireTools("nginx") }, () => {
  it("imports a raw disk with GET requests only", async () => {
    await withPlace(async (place) => {
      fs.writeFileSync(path.join(place.folder, "disk.raw"), disk);
      await withNginx(place.folder, {}, async ({ port, log }) => {
        const env = { IMPORTER_SOURCE: "http", IMPORTER_ENDPOINT: `http://127.0.0.1:${port}/disk.raw` };
        const { status, message, log: workerLog } = await runWorker(place, { env });
        assert.deepEqual([status, withoutWarning(message)], [0, COMPLETE], workerLog);
        checkDisk(place, disk);
        assert.ok(log().every((line) => line.startsWith("GET ")));
      });
    });
  });
});

describe("node pull", { concurrency: 2 }, () => {
  const served = (files: Readonly<Record<string, Buffer>>): Partial<ServerSettings> => ({
    bytes: Buffer.alloc(0),
    fault: (_, { url }) => {
      const bytes = files[url ?? ""];
      return bytes === undefined ? { status: 404 } : { bytes };
    },
  });

  it("waits for the ready file, reports the image's labels and creates the done file", async () => {
    const info = JSON.stringify({ env: ["INSTANCETYPE_KUBEVIRT_IO_DEFAULT_PREFERENCE=fedora", "PATH=/bin"] });
    const files = { "/my%20disk.img": image, "/info": Buffer.from(info) };
    const env = ({ origin }: MisbehavingServer, { folder }: WorkerPlace): Record<string, string> => {
      setTimeout(() => fs.writeFileSync(path.join(folder, "ready"), "my disk.img"), 300);
      return {
        IMPORTER_ENDPOINT: `${origin}/disk.img`,
        IMPORTER_PULL_METHOD: "node",
        IMPORTER_READY_FILE: path.join(folder, "ready"),
        IMPORTER_DONE_FILE: path.join(folder, "done"),
      };
    };
    await importFrom(served(files), env, ({ status, message, log }, _, place) => {
      assert.equal(status, 0, log);
      assert.equal(
        message,
        '{"scratchSpaceRequired":false,"preallocationApplied":false,' +
          '"labels":{"instancetype.kubevirt.io/default-preference":"fedora"},"message":"Import Complete"}',
      );
      assert.ok(fs.existsSync(path.join(place.folder, "done")));
      checkDisk(place, imageDisk);
    });
  });

  it("succeeds without labels, and creates no done file after a failure", async () => {
    for (const [files, status] of [
      [{ "/disk.img": image }, 0],
      [{}, 1],
    ] as const) {
      const env = ({ origin }: MisbehavingServer, { folder }: WorkerPlace): Record<string, string> => ({
        IMPORTER_ENDPOINT: `${origin}/disk.img`,
        IMPORTER_PULL_METHOD: "node",
        IMPORTER_DONE_FILE: path.join(folder, "done"),
      });
      await importFrom(served(files), env, (result, _, place) => {
        assert.equal(result.status, status, result.log);
        if (status === 0) assert.equal(withoutWarning(result.message), COMPLETE);
        assert.equal(fs.existsSync(path.join(place.folder, "done")), status === 0);
      });
    }
  });
});
