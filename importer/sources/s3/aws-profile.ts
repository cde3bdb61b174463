/**
 * The endpoint and region of an AWS profile. If they were ignored, keys meant for MinIO or Ceph would sign a request to
 * Amazon.
 */
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import type { Environment } from "../../contract/config.ts";
import { withLowerCaseNames } from "./aws-files.ts";

/**
 * Adds the profile's endpoint and region to `env`, unless it sets them already. If `env` has an access key, no profile
 * is in use and `env` is returned unchanged.
 */
export async function withProfileSettings(env: Environment): Promise<Environment> {
  const configFilepath = env["AWS_CONFIG_FILE"] || (env["HOME"] && path.join(env["HOME"], ".aws", "config"));
  if (env["AWS_ACCESS_KEY_ID"] || !configFilepath || !fs.existsSync(configFilepath)) return env;
  const { loadSharedConfigFiles } = await import("@smithy/shared-ini-file-loader");
  const { configFile } = await loadSharedConfigFiles({
    configFilepath: await withLowerCaseNames(configFilepath),
    filepath: os.devNull,
    ignoreCache: true,
  });
  const profile = configFile[env["AWS_PROFILE"] || "default"] ?? {};
  const services = configFile[`services.${profile["services"] ?? ""}`] ?? {};
  return {
    ...env,
    AWS_ENDPOINT_URL: env["AWS_ENDPOINT_URL"] || services["s3.endpoint_url"] || profile["endpoint_url"],
    AWS_DEFAULT_REGION: env["AWS_DEFAULT_REGION"] || profile["region"],
  };
}
