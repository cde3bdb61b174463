/**
 * The same files and variables lead the AWS command line and decant to the same host, with the same key and region.
 * Every request goes through the test's proxy, so none reaches Amazon.
 */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { clientProgram } from "../cluster/programs.ts";
import { runWorker, workerPlace } from "../support/process/worker.ts";
import { DECANT, withRecordingNetwork } from "../support/servers/recording-network.ts";
import { requireTools } from "../support/tools.ts";

const aws = await clientProgram("aws");
const GET_OBJECT = [aws.path, "s3api", "get-object", "--bucket", "images", "--key", "disk", "theirs"];
const CONVERT = [...DECANT, "convert", "--force", "--strict", "s3://images/disk", "ours"];

const AMAZON = "images.s3.eu-west-1.amazonaws.com";
const KEYS = { AWS_ACCESS_KEY_ID: "ENV", AWS_SECRET_ACCESS_KEY: "made-up" };
const keys = (id) => `aws_access_key_id = ${id}\naws_secret_access_key = made-up\n`;
const store = (name) => `endpoint_url = https://${name}.test\nregion = ${name}-1\n`;
const TWO_PROFILES = [
  `[default]\n${store("a")}[profile lab]\n${store("b")}`,
  `[default]\n${keys("A")}[lab]\n${keys("B")}`,
];

/** The config file, the credentials file, the variables, and the request that they lead to. */
const CASES = {
  "keys in the environment": [...TWO_PROFILES, KEYS, "a.test ENV a-1"],
  "keys in the environment, and AWS_PROFILE": [...TWO_PROFILES, { ...KEYS, AWS_PROFILE: "lab" }, "b.test ENV b-1"],
  AWS_DEFAULT_PROFILE: [...TWO_PROFILES, { AWS_DEFAULT_PROFILE: "lab" }, "b.test B b-1"],
  "both profile variables": [...TWO_PROFILES, { AWS_DEFAULT_PROFILE: "lab", AWS_PROFILE: "default" }, "a.test A a-1"],
  "settings in both files": [`[default]\n${store("a")}`, `[default]\n${keys("A")}${store("b")}`, {}, "b.test A b-1"],
  "a quoted profile name": [
    `[profile 'my lab']\n${store("b")}`,
    `[my lab]\n${keys("B")}`,
    { AWS_PROFILE: "my lab" },
    "b.test B b-1",
  ],
  "a comment after a section's name": [
    `[profile lab]# minio\n${store("b")}`,
    `[lab] ; minio\n${keys("B")}`,
    { AWS_PROFILE: "lab" },
    "b.test B b-1",
  ],
  colons: [
    `[default]\n${store("a").replaceAll(" =", ":")}`,
    `[default]\n${keys("A").replaceAll(" = ", ":")}`,
    {},
    "a.test A a-1",
  ],
  "an empty profile": [
    "[profile lab]\n",
    "",
    { ...KEYS, AWS_PROFILE: "lab", AWS_REGION: "eu-west-1" },
    `${AMAZON} ENV eu-west-1`,
  ],
  "an empty [profile default] before [default]": [
    `[profile default]\n[default]\n${store("a")}`,
    `[default]\n${keys("A")}`,
    {},
    "a.test A a-1",
  ],
  "only an empty [profile default]": [
    "[profile default]\n",
    "",
    { ...KEYS, AWS_PROFILE: "default", AWS_REGION: "eu-west-1" },
    `${AMAZON} ENV eu-west-1`,
  ],
  "brackets in a name": [
    `[profile lab[1]] # minio\n${store("b")}`,
    `[lab[1]]\n${keys("B")}`,
    { AWS_PROFILE: "lab[1]" },
    "b.test B b-1",
  ],
  "variables beside a profile": [
    ...TWO_PROFILES,
    { AWS_ENDPOINT_URL: "https://b.test", AWS_REGION: "c-1" },
    "b.test A c-1",
  ],
  "empty variables": [
    ...TWO_PROFILES,
    { AWS_ENDPOINT_URL: "", AWS_ENDPOINT_URL_S3: "", AWS_ACCESS_KEY_ID: "" },
    "a.test A a-1",
  ],
  "ca_bundle, in a file named with ~": [
    "[default]\nca_bundle = ~/ca.pem\nregion = eu-west-1\n",
    "",
    { ...KEYS, AWS_CA_BUNDLE: undefined, AWS_CONFIG_FILE: "~/.aws/config" },
    `${AMAZON} ENV eu-west-1`,
  ],
  "the switch that ignores endpoints": [
    ...TWO_PROFILES,
    { ...KEYS, AWS_IGNORE_CONFIGURED_ENDPOINT_URLS: "true", AWS_REGION: "eu-west-1" },
    `${AMAZON} ENV eu-west-1`,
  ],
};

/** The store refuses the key WRONG. */
function withStore(config, credentials, use) {
  const respond = ({ headers }) => (headers.authorization?.includes("=WRONG/") ? [403] : [200, Buffer.alloc(4096)]);
  const names = ["DNS:a.test", "DNS:b.test", `DNS:${AMAZON}`, "DNS:images.s3.us-east-1.amazonaws.com"];
  return withRecordingNetwork(names, respond, async ({ run, write, proxy, folder }) => {
    write(".aws/config", config);
    write(".aws/credentials", credentials);
    const common = { https_proxy: `http://${proxy}`, http_proxy: `http://${proxy}`, AWS_CA_BUNDLE: `${folder}/ca.pem` };
    await use((command, env) => run(command, { ...common, ...env }), { folder, common });
  });
}

function observed({ status, stderr, requests }) {
  assert.equal(status, 0, stderr);
  const { host, authorization } = requests[0].headers;
  const [, key, region] = /Credential=(\w+)\/\d+\/([\w-]+)/.exec(authorization);
  return `${host} ${key} ${region}`;
}

describe("as in the AWS command line", { skip: aws.skip || requireTools("openssl") }, () => {
  for (const [name, [config, credentials, env, expected]] of Object.entries(CASES)) {
    it(name, () =>
      withStore(config, credentials, async (run) => {
        assert.equal(observed(await run(GET_OBJECT, env)), expected);
        assert.equal(observed(await run(CONVERT, env)), expected);
      }),
    );
  }
});

describe("an AWS profile", { skip: requireTools("openssl") }, () => {
  it("applies if the variables are empty", () =>
    withStore(...TWO_PROFILES, async (run) => {
      const env = { AWS_REGION: "", AWS_DEFAULT_REGION: "", AWS_PROFILE: "", AWS_DEFAULT_PROFILE: "" };
      assert.equal(observed(await run(CONVERT, env)), "a.test A a-1");
    }));

  it("may have a comment with brackets after its name", () =>
    withStore(`[default] # see [lab]\n${store("a")}`, "", async (run) =>
      assert.equal(observed(await run(CONVERT, KEYS)), "a.test ENV a-1"),
    ));

  it("is refused before any request if it is unknown, even with keys in variables", () =>
    withStore(...TWO_PROFILES, async (run) => {
      for (const variable of ["AWS_PROFILE", "AWS_DEFAULT_PROFILE"]) {
        const result = await run(CONVERT, { ...KEYS, AWS_REGION: "eu-west-1", [variable]: "typo" });
        assert.match(result.stderr, new RegExp(`profile "typo".* unset ${variable}\\. \\[USAGE]`));
      }
    }));

  for (const [settings, region] of [
    ["region = eu-west-1", "eu-west-1"],
    ["region = eu-west-1\nendpoint_url = https://a.test", "us-east-1"],
    ["region = auto", "us-east-1"],
  ]) {
    it(`leads a URL of Amazon to ${region} with ${settings.replace("\n", " and ")}`, () =>
      withStore(`[default]\n${settings}\n`, "", async (run) => {
        const command = [...DECANT, "convert", "--source", "s3", "https://images.s3.amazonaws.com/disk", "ours"];
        assert.equal(observed(await run(command, KEYS)), `images.s3.${region}.amazonaws.com ENV ${region}`);
      }));
  }

  it("fails no import if its files cannot be read", () =>
    withStore("[default]\nca_bundle = missing\n", "", async (run) => {
      const env = { ...KEYS, AWS_SHARED_CREDENTIALS_FILE: ".aws", AWS_REGION: "eu-west-1" };
      const trust = { AWS_CA_BUNDLE: "", SSL_CERT_FILE: "ca.pem" };
      assert.equal(observed(await run(CONVERT, { ...env, ...trust })), `${AMAZON} ENV eu-west-1`);
    }));

  it("applies to a standalone worker's keys, but not under a controller", () =>
    withStore(...TWO_PROFILES, async (_, { folder, common }) => {
      const env = {
        ...common,
        HOME: folder,
        AWS_REGION: "eu-west-1",
        IMPORTER_SOURCE: "s3",
        IMPORTER_ENDPOINT: "s3://images/disk",
        IMPORTER_CONTENTTYPE: "kubevirt",
        IMPORTER_ACCESS_KEY_ID: "WRONG",
        IMPORTER_SECRET_KEY: "made-up",
        PREALLOCATION: "false",
      };
      assert.match((await runWorker(workerPlace(folder), { env })).log, new RegExp(`at ${AMAZON}`));
      assert.match((await runWorker(workerPlace(folder), { env, args: ["--standalone"] })).log, /at a\.test/);
    }));
});
