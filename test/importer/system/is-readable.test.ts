import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import os from "node:os";
import { it } from "node:test";
import { isolatedEnv } from "../../support/isolation.ts";
import { ROOT } from "../../support/process/run-decant.ts";

it("default files that the permission model hides count as missing", () => {
  const program = `
    const { withProfileSettings } = await import("${ROOT}/importer/sources/s3/aws-profile.ts");
    const { tryStoredLogins } = await import("${ROOT}/importer/sources/oci/stored-login.ts");
    const env = { HOME: "/hidden", XDG_CONFIG_HOME: "${ROOT}", DOCKER_CONFIG: "${ROOT}" };
    const logins = await tryStoredLogins({ registry: "registry.test", repository: "a" }, env);
    console.log(logins, (await withProfileSettings(env)).AWS_ENDPOINT_URL);`;
  // The network guard is in the temporary directory.
  const args = [
    "--permission",
    `--allow-fs-read=${ROOT}`,
    `--allow-fs-read=${os.tmpdir()}`,
    "--input-type=module",
    "--eval",
    program,
  ];
  assert.equal(execFileSync(process.execPath, args, { env: isolatedEnv(), encoding: "utf8" }), "undefined undefined\n");
});
