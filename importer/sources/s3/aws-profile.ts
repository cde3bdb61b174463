/**
 * The endpoint, region and CA bundle of an AWS profile. As for the AWS command line, they apply wherever the keys come
 * from. If they were ignored, keys meant for MinIO or Ceph would sign a request to Amazon.
 */
import os from "node:os";
import path from "node:path";
import { quoted } from "../../../formats/archives/shown-names.ts";
import type { Environment } from "../../contract/config.ts";
import { UsageError } from "../../errors.ts";
import { isReadable } from "../../system/is-readable.ts";
import { inSdkDialect, sdkProfileName } from "./aws-files.ts";
import { isAmazonRegion, isAmazonUrl } from "./s3-object.ts";

type Sections = Readonly<Record<string, Readonly<Record<string, string | undefined>> | undefined>>;

/**
 * A variable wins over the profile unless it is empty. An unreadable file counts as empty.
 * @param source the object's name or URL
 * @returns the given variables, and those that stand for the profile's settings
 * @throws UsageError if the profile does not exist
 */
export async function withProfileSettings(env: Environment, source = ""): Promise<Environment> {
  const { configFile, credentialsFile } = await readFiles(env);
  const exists = (name: string): boolean =>
    [configFile, credentialsFile].some((file) => Object.hasOwn(file, sdkProfileName(name)));
  const name = env["AWS_PROFILE"] || env["AWS_DEFAULT_PROFILE"] || undefined;
  if (name !== undefined && !exists(name)) {
    throw new UsageError(`the AWS profile ${quoted(name)} is in neither the config nor the credentials file`, {
      remedy: `Correct or unset ${env["AWS_PROFILE"] ? "AWS_PROFILE" : "AWS_DEFAULT_PROFILE"}.`,
    });
  }
  const section = sdkProfileName(name ?? "default");
  const profile = { ...configFile[section], ...credentialsFile[section] };
  const services = configFile[`services.${profile["services"] ?? ""}`] ?? {};
  const ownEndpoint = services["s3.endpoint_url"] || profile["endpoint_url"];
  const endpoint = env["AWS_ENDPOINT_URL_S3"] || env["AWS_ENDPOINT_URL"] || ownEndpoint;
  // A region becomes part of Amazon's host name, where that of another store leads nowhere.
  const isOfAmazon = isAmazonRegion(profile["region"] ?? "") && (ownEndpoint === undefined || isAmazonUrl(ownEndpoint));
  const region = isAmazonUrl(source) && !isOfAmazon ? undefined : profile["region"];
  const ignoresEndpoint = env["AWS_IGNORE_CONFIGURED_ENDPOINT_URLS"] || profile["ignore_configured_endpoint_urls"];
  return {
    ...env,
    AWS_PROFILE: name,
    AWS_ENDPOINT_URL_S3: undefined,
    AWS_ENDPOINT_URL: ignoresEndpoint?.toLowerCase() === "true" ? undefined : endpoint,
    AWS_DEFAULT_REGION: env["AWS_DEFAULT_REGION"] || region,
    AWS_CA_BUNDLE: expandHome(env["AWS_CA_BUNDLE"] || profile["ca_bundle"] || "", env),
  };
}

async function readFiles(env: Environment): Promise<Record<"configFile" | "credentialsFile", Sections>> {
  const existing = (name: string): string | undefined => {
    const file = expandHome(name, env);
    return isReadable(file) ? file : undefined;
  };
  const config = existing(env["AWS_CONFIG_FILE"] || "~/.aws/config");
  const credentials = existing(env["AWS_SHARED_CREDENTIALS_FILE"] || "~/.aws/credentials");
  if ((config ?? credentials) === undefined) return { configFile: {}, credentialsFile: {} };
  const { loadSharedConfigFiles } = await import("@smithy/shared-ini-file-loader");
  return await loadSharedConfigFiles({
    configFilepath: await inSdkDialect(config ?? os.devNull),
    filepath: await inSdkDialect(credentials ?? os.devNull),
    ignoreCache: true,
  });
}

/** Returns no path for `~/…` if `env` has no home directory. */
function expandHome(file: string, { HOME }: Environment): string {
  if (!file.startsWith("~/")) return file;
  return HOME ? path.join(HOME, file.slice(2)) : "";
}
