import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { defined } from "../../../controller/api/defined.ts";
import { httpOptionsOf } from "../../../importer/api/connection.ts";
import {
  hasOwnController,
  readConfig,
  secretsOf,
  type Environment,
  type WorkerConfig,
} from "../../../importer/contract/config.ts";
import {
  refuseContentType,
  requireChecksum,
  requireEndpoint,
  requireSource,
  SOURCE_KINDS,
} from "../../../importer/contract/validate-config.ts";
import { UsageError } from "../../../importer/errors.ts";

function read(env: Environment = {}, secretHeaders: readonly string[] = []): WorkerConfig {
  return readConfig({ PREALLOCATION: "false", ...env }, secretHeaders);
}

function withSetOptions(config) {
  return { ...config, options: defined(config.options) };
}

function usageErrorOf(work: () => unknown): string {
  try {
    work();
  } catch (error) {
    assert.ok(error instanceof UsageError);
    return error.message;
  }
  return assert.fail("not refused");
}

describe("readConfig", () => {
  it("has a default for everything except PREALLOCATION", () => {
    const nothing = undefined;
    assert.deepEqual(withSetOptions(read()), {
      source: "",
      endpoint: "",
      contentType: "",
      imageSize: nothing,
      ownerUid: nothing,
      filesystemOverhead: 0,
      preallocation: false,
      directIo: false,
      unwrittenIsZero: false,
      accessKey: nothing,
      secretKey: nothing,
      sessionToken: nothing,
      secretDir: nothing,
      googleCredentials: nothing,
      certDir: nothing,
      proxyCertDir: "/proxycerts/",
      proxies: { http: nothing, https: nothing, except: "" },
      extraHeaders: [],
      layer: nothing,
      overlays: nothing,
      nodePull: false,
      imageRoot: nothing,
      envFile: nothing,
      readyFile: nothing,
      doneFile: nothing,
      diskId: nothing,
      uuid: nothing,
      backingFile: nothing,
      checkpoint: { current: nothing, previous: nothing, final: nothing },
      lastStage: undefined,
      nbdConnection: undefined,
      nbdCertDir: "/nbd-certs",
      nbdkitSocket: undefined,
      options: {},
    });
  });

  it("reads every variable", () => {
    const config = read(
      {
        IMPORTER_SOURCE: "http",
        IMPORTER_ENDPOINT: "https://host/disk.img",
        IMPORTER_CONTENTTYPE: "kubevirt",
        IMPORTER_IMAGE_SIZE: "1Gi",
        OWNER_UID: "uid",
        FILESYSTEM_OVERHEAD: "0.06",
        INSECURE_TLS: "true",
        PREALLOCATION: "true",
        CACHE_MODE: "TRYNONE",
        DECANT_UNWRITTEN_IS_ZERO: "true",
        IMPORTER_ACCESS_KEY_ID: "user",
        IMPORTER_SECRET_KEY: " pass word ",
        IMPORTER_SESSION_TOKEN: "lent",
        DECANT_SECRET_DIR: "/secret",
        GOOGLE_APPLICATION_CREDENTIALS: "/google/credentials.json",
        IMPORTER_CERT_DIR: "/certs",
        IMPORTER_PROXY_CERT_DIR: "/other/",
        http_proxy: "http://proxy:1",
        https_proxy: "http://proxy:2",
        no_proxy: "*",
        IMPORTER_EXTRA_HEADER_0: "X-Kind: disk",
        IMPORTER_CHECKSUM: "md5:00",
        IMPORTER_REGISTRY_IMAGE_ARCHITECTURE: "arm64",
        DECANT_FORMAT: " Raw",
        DECANT_MEMBER: "a.img",
        DECANT_LAYER: '{"a":"b"}',
        DECANT_OVERLAYS: "mon.qcow2",
        IMPORTER_PULL_METHOD: "node",
        IMPORTER_IMAGE_ROOT_DIR: "/image",
        IMPORTER_ENV_FILE: "/shared/env",
        IMPORTER_READY_FILE: "/shared/ready",
        IMPORTER_DONE_FILE: "/shared/done",
        IMPORTER_DISK_ID: "disk",
        IMPORTER_UUID: "machine",
        IMPORTER_BACKING_FILE: "[store] disk.vmdk",
        IMPORTER_THUMBPRINT: "AA:BB",
        IMPORTER_CURRENT_CHECKPOINT: "now",
        IMPORTER_PREVIOUS_CHECKPOINT: "before",
        IMPORTER_FINAL_CHECKPOINT: "true",
        DECANT_LAST_STAGE: "{}",
        IMPORTER_VDDK_NBD_CONNECTION: "nbds://appliance",
        DECANT_NBD_CERT_DIR: "/pem",
        DECANT_NBDKIT_SOCKET: "/nbd/vddk.sock",
        DECANT_STALL_SECONDS: "12.5",
        DECANT_OUTAGE_SECONDS: "0",
        DECANT_CONTROLLER: "1",
      },
      ["X-Secret: s"],
    );
    assert.deepEqual(withSetOptions(config), {
      source: "http",
      endpoint: "https://host/disk.img",
      contentType: "kubevirt",
      imageSize: 2 ** 30,
      ownerUid: "uid",
      filesystemOverhead: 0.06,
      preallocation: true,
      directIo: true,
      unwrittenIsZero: true,
      accessKey: "user",
      secretKey: " pass word ",
      sessionToken: "lent",
      secretDir: "/secret",
      googleCredentials: "/google/credentials.json",
      certDir: "/certs",
      proxyCertDir: "/other/",
      proxies: { http: "http://proxy:1", https: "http://proxy:2", except: "*" },
      extraHeaders: [
        { name: "X-Kind", value: "disk", secret: false },
        { name: "X-Secret", value: "s", secret: true },
      ],
      layer: '{"a":"b"}',
      overlays: "mon.qcow2",
      nodePull: true,
      // Only a registry's image is mounted.
      imageRoot: undefined,
      envFile: "/shared/env",
      readyFile: "/shared/ready",
      doneFile: "/shared/done",
      diskId: "disk",
      uuid: "machine",
      backingFile: "[store] disk.vmdk",
      checkpoint: { current: "now", previous: "before", final: "true" },
      lastStage: "{}",
      nbdConnection: "nbds://appliance",
      nbdCertDir: "/pem",
      nbdkitSocket: "/nbd/vddk.sock",
      options: {
        format: "raw",
        member: "a.img",
        checksum: "md5:00",
        architecture: "arm64",
        thumbprint: "AA:BB",
        insecure: true,
        stallTimeout: 12.5,
        outageTimeout: 0,
      },
    });
  });

  it("accepts DECANT_STALL_SECONDS from 0.001 to 86400, and otherwise uses the default", () => {
    const rows = [
      ["0.001", 1],
      ["86400", 86_400_000],
      ["86401", 60_000],
      ["0", 60_000],
      ["0.0001", 60_000],
      ["-5", 60_000],
      ["1e3", 60_000],
      ["soon", 60_000],
    ] as const;
    for (const [text, ms] of rows)
      assert.equal(httpOptionsOf(read({ DECANT_STALL_SECONDS: text }).options, {}).stallMs, ms, text);
  });

  it("treats an empty variable as unset, and rejects an empty or missing PREALLOCATION", () => {
    assert.deepEqual(read({ OWNER_UID: "", IMPORTER_IMAGE_SIZE: "", IMPORTER_CHECKSUM: "", http_proxy: "" }), read());
    assert.equal(
      usageErrorOf(() => readConfig({ PREALLOCATION: "" })),
      `PREALLOCATION "" is neither true nor false`,
    );
    assert.equal(
      usageErrorOf(() => readConfig({})),
      "PREALLOCATION is not set",
    );
  });

  it("parses booleans like Go's strconv.ParseBool", () => {
    for (const [expected, words] of [
      [true, ["1", "t", "T", "TRUE", "true", "True"]],
      [false, ["0", "f", "F", "FALSE", "false", "False"]],
    ] as const) {
      for (const word of words) {
        const { preallocation, options } = read({ PREALLOCATION: word, INSECURE_TLS: word });
        assert.deepEqual([preallocation, options.insecure], [expected, expected], word);
      }
    }
    for (const word of ["maybe", "yes", "no", "on", "tRUE", " true", "true ", "2", "constructor"]) {
      assert.match(
        usageErrorOf(() => read({ PREALLOCATION: word })),
        /^PREALLOCATION "/,
      );
      assert.equal(httpOptionsOf(read({ INSECURE_TLS: word }).options, {}).trust.insecure, false, word);
    }
  });

  const sizes: readonly [text: string, size: number][] = [
    ["1138166334", 1138166334],
    ["1G", 1e9],
    ["1.5Ki", 1536],
    ["1e3", 1000],
    ["0", 0],
    ["100m", 1],
    ["8Ei", Number.MAX_SAFE_INTEGER],
  ];
  for (const [text, size] of sizes) {
    it(`accepts IMPORTER_IMAGE_SIZE=${text}`, () => assert.equal(read({ IMPORTER_IMAGE_SIZE: text }).imageSize, size));
  }

  it("rejects an invalid IMPORTER_IMAGE_SIZE with a short message", () => {
    for (const text of ["xx", "1 Gi", "-1", "1GiB", "9".repeat(1000)]) {
      const message = usageErrorOf(() => read({ IMPORTER_IMAGE_SIZE: text }));
      assert.match(message, /^IMPORTER_IMAGE_SIZE "/);
      assert.ok(message.length < 200);
    }
  });

  const overheads: readonly [text: string, overhead: number][] = [
    ["0.06", 0.06],
    [".5", 0.5],
    ["1", 1],
    ["6e-2", 0.06],
    ["+0.1", 0.1],
    ["", 0],
    ["6%", 0],
    ["-0.5", 0],
    [" 0.06", 0],
    ["0,06", 0],
    ["NaN", 0],
    ["Infinity", 0],
    ["1e999", 0],
  ];
  for (const [text, overhead] of overheads) {
    it(`reads FILESYSTEM_OVERHEAD="${text}" as ${overhead}`, () => {
      assert.equal(read({ FILESYSTEM_OVERHEAD: text }).filesystemOverhead, overhead);
    });
  }

  it("matches CACHE_MODE, IMPORTER_PULL_METHOD and DECANT_CONTROLLER exactly", () => {
    for (const text of ["trynone", "none", "TRYNONE "]) assert.equal(read({ CACHE_MODE: text }).directIo, false);
    for (const text of ["pod", "NODE"]) assert.equal(read({ IMPORTER_PULL_METHOD: text }).nodePull, false);
    for (const text of ["0", "true", ""]) assert.equal(hasOwnController({ DECANT_CONTROLLER: text }), false);
    assert.equal(hasOwnController({ DECANT_CONTROLLER: "1", PREALLOCATION: "maybe" }), true);
  });

  it("prefers upper-case proxy variables to lower-case ones", () => {
    const lower = { http_proxy: "http://a", https_proxy: "http://b", no_proxy: "c" };
    const upper = { HTTP_PROXY: "http://A", HTTPS_PROXY: "http://B", NO_PROXY: "C" };
    assert.deepEqual(read(upper).proxies, { http: "http://A", https: "http://B", except: "C" });
    assert.deepEqual(read({ ...lower, ...upper }).proxies, read(upper).proxies);
    assert.deepEqual(read({ ...lower, HTTP_PROXY: "" }).proxies, { http: "http://a", https: "http://b", except: "c" });
  });

  it("lists extra headers in order, before the secret headers, and skips malformed ones", () => {
    const { extraHeaders } = read(
      {
        IMPORTER_EXTRA_HEADER_1: "X-One: a:b ",
        IMPORTER_EXTRA_HEADER_0: "no header",
        IMPORTER_EXTRA_HEADER_: "X-Two:",
        IMPORTER_EXTRA_HEADERS: "X-Other: 1",
        IMPORTER_EXTRA_HEADER_2: "authorization: Bearer t",
      },
      ["X-Three: c\n", "nothing", "X-Four:d"],
    );
    assert.deepEqual(
      extraHeaders.map(({ name, value, secret }) => [name, value, secret]),
      [
        ["X-One", "a:b", false],
        ["X-Two", "", false],
        ["authorization", "Bearer t", true],
        ["X-Three", "c", true],
        ["X-Four", "d", true],
      ],
    );
  });

  it("returns a deeply frozen object", () => {
    const assertFrozen = (value: unknown): void => {
      if (typeof value !== "object" || value === null) return;
      assert.ok(Object.isFrozen(value));
      for (const inner of Object.values(value)) assertFrozen(inner);
    };
    assertFrozen(read({ IMPORTER_EXTRA_HEADER_0: "a: b" }));
  });
});

describe("requireSource", () => {
  it("accepts each source kind and rejects any other", () => {
    for (const source of SOURCE_KINDS) {
      assert.equal(requireSource(read({ IMPORTER_SOURCE: source, IMPORTER_CONTENTTYPE: "kubevirt" })), source);
    }
    assert.equal(
      usageErrorOf(() => requireSource(read({ IMPORTER_SOURCE: "glance" }))),
      "Unknown data source: glance",
    );
    assert.equal(
      usageErrorOf(() => requireSource(read())),
      "Unknown data source: ",
    );
    assert.equal(
      usageErrorOf(() => requireSource(read({ IMPORTER_SOURCE: "toString" }))),
      "Unknown data source: toString",
    );
  });

  it("rejects a blank disk with content type archive", () => {
    const config = read({ IMPORTER_SOURCE: "none", IMPORTER_CONTENTTYPE: "archive" });
    assert.equal(
      usageErrorOf(() => requireSource(config)),
      "Cannot create empty disk with content type archive",
    );
  });
});

describe("refuseContentType", () => {
  it("rejects content types other than kubevirt for registry and imageio sources only", () => {
    for (const source of ["http", "s3", "gcs", "registry", "imageio", "vddk", "none", "glance"]) {
      for (const contentType of ["kubevirt", "archive", ""]) {
        const config = read({ IMPORTER_SOURCE: source, IMPORTER_CONTENTTYPE: contentType });
        const isRefused = contentType !== "kubevirt" && (source === "registry" || source === "imageio");
        if (isRefused)
          assert.match(
            usageErrorOf(() => refuseContentType(config)),
            /^content type ".*" is not supported/,
          );
        else refuseContentType(config);
      }
    }
  });
});

describe("requireEndpoint", () => {
  it("returns the endpoint, or fails with CDI's message if it is missing", () => {
    assert.equal(requireEndpoint(read({ IMPORTER_ENDPOINT: "docker://host/image" })), "docker://host/image");
    assert.equal(
      usageErrorOf(() => requireEndpoint(read())),
      'unable to parse endpoint "": endpoint "IMPORTER_ENDPOINT" is missing or blank',
    );
  });
});

describe("requireChecksum", () => {
  it("returns undefined if unset, and otherwise the trimmed lower-case checksum", () => {
    assert.equal(requireChecksum(read()), undefined);
    const hex = "AB".repeat(16);
    const expected = { algorithm: "md5", hex: hex.toLowerCase() };
    assert.deepEqual(requireChecksum(read({ IMPORTER_CHECKSUM: ` MD5 : ${hex} ` })), expected);
  });

  it("rejects a malformed checksum with CDI's message", () => {
    const rows: readonly [text: string, message: RegExp][] = [
      [
        `sha256:${"0".repeat(65)}`,
        /^invalid checksum: invalid sha256 hash length: expected 64 hex characters, got 65$/,
      ],
      ["md5:", /^invalid checksum: invalid md5 hash length: expected 32 hex characters, got 0$/],
      [`md5:${"g".repeat(32)}`, /^invalid checksum: md5 checksums have 32 hexadecimal digits$/],
      [`sha384:${"0".repeat(96)}`, /^invalid checksum: checksum "sha384:0+" is not of the form/],
      ["abc", /^invalid checksum: checksum "abc" is not of the form/],
    ];
    for (const [text, message] of rows) {
      assert.match(
        usageErrorOf(() => requireChecksum(read({ IMPORTER_CHECKSUM: text }))),
        message,
      );
    }
  });
});

describe("secretsOf", () => {
  it("collects passwords, tokens, secret header values and URL queries", () => {
    const config = read(
      {
        IMPORTER_ENDPOINT: "https://user:p%40ss@host/disk?X-Amz-Signature=abc",
        IMPORTER_ACCESS_KEY_ID: "key-id",
        IMPORTER_SECRET_KEY: "secret-key",
        IMPORTER_SESSION_TOKEN: "lent-token",
        https_proxy: "http://user:proxy%zz@proxy:3128",
        IMPORTER_EXTRA_HEADER_0: "X-Kind: disk",
        IMPORTER_EXTRA_HEADER_1: "Cookie: crumb",
      },
      ["X-Any: hidden"],
    );
    const expected = [
      "secret-key",
      "lent-token",
      "crumb",
      "hidden",
      "p%40ss",
      "p@ss",
      "X-Amz-Signature=abc",
      "proxy%zz",
    ];
    assert.deepEqual([...secretsOf(config)].sort(), expected.sort());
    assert.deepEqual(secretsOf(read({ IMPORTER_ENDPOINT: "docker://host/image" })), []);
  });
});
