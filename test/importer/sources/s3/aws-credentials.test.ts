import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import { after, before, beforeEach, describe, it } from "node:test";
import { inspect } from "node:util";
import { SourceError, UsageError } from "../../../../importer/errors.ts";
import { defaultHttpOptions } from "../../../../importer/http/http-options.ts";
import { findAwsCredentials } from "../../../../importer/sources/s3/aws-credentials.ts";
import { withProfileSettings } from "../../../../importer/sources/s3/aws-profile.ts";
import { makeAuthority } from "../../../support/servers/certificates.ts";
import { withServer } from "../../../support/servers/misbehaving-server.ts";
import { requireTools } from "../../../support/tools.ts";

const SECRET = "hunter2";

/** The chain reads the process's own environment. */
let folder: string;
const original = { ...process.env };

before(() => {
  folder = fs.mkdtempSync("/tmp/decant-test-");
});

beforeEach(() => {
  for (const name of Object.keys(process.env)) if (name.startsWith("AWS_")) delete process.env[name];
  process.env["HOME"] = folder;
  process.env["AWS_EC2_METADATA_DISABLED"] = "true";
});

after(() => {
  process.env = original;
  fs.rmSync(folder, { recursive: true });
});

async function found(env: NodeJS.ProcessEnv = process.env, network = defaultHttpOptions) {
  return await findAwsCredentials(env, "eu-test-1", network);
}

function write(name: string, text: string): string {
  const file = path.join(folder, name);
  fs.mkdirSync(path.dirname(file), { recursive: true });
  fs.writeFileSync(file, text);
  return file;
}

describe("AWS credentials", () => {
  it("come from the environment, with the session token", async () => {
    const pair = { AWS_ACCESS_KEY_ID: "key", AWS_SECRET_ACCESS_KEY: SECRET };
    const expected = { accessKeyId: "key", secretAccessKey: SECRET, expiresAtMs: undefined };
    assert.deepEqual(await found(pair), { ...expected, sessionToken: undefined });
    const token = { AWS_SESSION_TOKEN: "token", AWS_PROFILE: "another" };
    assert.deepEqual(await found({ ...pair, ...token }), { ...expected, sessionToken: "token" });
  });

  it("are rejected, without being revealed, if the key ID or the secret is missing", async () => {
    for (const name of ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"]) {
      await assert.rejects(
        found({ [name]: SECRET }),
        (error) => error instanceof UsageError && !inspect(error).includes(SECRET),
      );
    }
  });

  it("are undefined if none are configured", async () => {
    assert.equal(await found(), undefined);
    assert.equal(await found({ AWS_PROFILE: "absent" }), undefined);
  });

  it("come from a profile in ~/.aws or AWS_SHARED_CREDENTIALS_FILE", async () => {
    // The SDK caches files by path.
    process.env["HOME"] = path.join(folder, "home");
    const profiles = `[default]\naws_access_key_id = one\naws_secret_access_key = ${SECRET}\n`;
    write("home/.aws/credentials", `${profiles}[second]\naws_access_key_id = two\naws_secret_access_key = ${SECRET}\n`);
    assert.equal((await found())?.accessKeyId, "one");
    assert.equal((await found({ AWS_PROFILE: "second" }))?.accessKeyId, "two");
    process.env["AWS_SHARED_CREDENTIALS_FILE"] = write("elsewhere", profiles.replace("one", "three"));
    assert.equal((await found())?.accessKeyId, "three");
  });

  it("may have names in upper case in both files, as may their endpoint", async () => {
    const keys = "AWS_ACCESS_KEY_ID=Key\r\nAws_Secret_Access_Key = Se=Cret\r\n";
    process.env["AWS_SHARED_CREDENTIALS_FILE"] = write("upper", `[One]\r\n${keys}`);
    process.env["AWS_CONFIG_FILE"] = write("upper-config", `[profile Two]\n${keys}ENDPOINT_URL=http://127.0.0.1/A`);
    for (const AWS_PROFILE of ["One", "Two"])
      assert.partialDeepStrictEqual(await found({ AWS_PROFILE }), { accessKeyId: "Key", secretAccessKey: "Se=Cret" });
    const env = await withProfileSettings({ ...process.env, AWS_PROFILE: "Two" });
    assert.equal(env["AWS_ENDPOINT_URL"], "http://127.0.0.1/A");
  });

  it("come from credential_process, whose error output is not revealed", async () => {
    const expires = "2033-05-18T03:33:20Z";
    const answer = { Version: 1, AccessKeyId: "made", SecretAccessKey: SECRET, SessionToken: "t", Expiration: expires };
    const program = write("program", `#!/bin/sh\necho '${JSON.stringify(answer)}'\n`);
    process.env["AWS_CONFIG_FILE"] = write("config", `[default]\ncredential_process = sh ${program}\n`);
    assert.deepEqual(await found(), {
      accessKeyId: "made",
      secretAccessKey: SECRET,
      sessionToken: "t",
      expiresAtMs: Date.parse(expires),
    });
    process.env["AWS_CONFIG_FILE"] = write(
      "broken",
      `[default]\ncredential_process = sh -c 'echo ${SECRET} >&2; exit 1'\n`,
    );
    const failure = await found().catch((error: unknown) => error);
    assert.ok(failure === undefined || failure instanceof SourceError);
    assert.ok(!inspect(failure, { depth: 9 }).includes(SECRET));
  });

  it("come from a web identity via STS, using the configured CA", { skip: requireTools("openssl") }, async () => {
    const tls = makeAuthority(folder).issue("IP:127.0.0.1");
    const body = `<AssumeRoleWithWebIdentityResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/">
      <AssumeRoleWithWebIdentityResult><Credentials><AccessKeyId>role</AccessKeyId>
      <SecretAccessKey>${SECRET}</SecretAccessKey><SessionToken>t</SessionToken>
      <Expiration>2033-05-18T03:33:20Z</Expiration></Credentials></AssumeRoleWithWebIdentityResult>
      </AssumeRoleWithWebIdentityResponse>`;
    const refusal = `<ErrorResponse><Error><Code>InvalidIdentityToken</Code><Message>${SECRET}</Message></Error></ErrorResponse>`;
    let isRefused = false;
    const fault = () => {
      return isRefused ? { status: 400, bytes: Buffer.from(refusal) } : { status: 200, bytes: Buffer.from(body) };
    };
    await withServer({ bytes: Buffer.alloc(0), tls, fault }, async (server) => {
      process.env["AWS_WEB_IDENTITY_TOKEN_FILE"] = write("token", `web-${SECRET}`);
      process.env["AWS_ROLE_ARN"] = "arn:aws:iam::123456789012:role/reader";
      process.env["AWS_ENDPOINT_URL_STS"] = server.origin;
      process.env["AWS_MAX_ATTEMPTS"] = "1";
      const network = {
        ...defaultHttpOptions,
        trust: { ...defaultHttpOptions.trust, folders: [path.join(folder, "ca")] },
      };
      fs.mkdirSync(path.join(folder, "ca"));
      fs.copyFileSync(path.join(folder, "ca.pem"), path.join(folder, "ca", "ca.crt"));
      assert.deepEqual(await found(process.env, network), {
        accessKeyId: "role",
        secretAccessKey: SECRET,
        sessionToken: "t",
        expiresAtMs: Date.parse("2033-05-18T03:33:20Z"),
      });
      isRefused = true;
      await assert.rejects(found(process.env, network), (error) => {
        assert.ok(error instanceof SourceError && error.code === "SOURCE_DENIED");
        assert.match(error.message, /InvalidIdentityToken/);
        assert.ok(!inspect(error, { depth: 9 }).includes(SECRET));
        return true;
      });
    });
  });
});
