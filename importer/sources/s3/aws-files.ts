/**
 * The AWS command line ignores the case of a setting's name in its config and credentials files, but the SDK does not.
 *
 * The SDK marks `externalDataInterceptor` as internal, so an upgrade may change it without notice. The test of names in
 * upper case in aws-credentials.test.ts then fails.
 */
import fs from "node:fs/promises";
import path from "node:path";

/** Returns a path from which the SDK reads `file` with those names in lower case. Nothing is written. */
export async function withLowerCaseNames(file: string): Promise<string> {
  const { externalDataInterceptor, getHomeDir } = await import("@smithy/shared-ini-file-loader");
  // Another spelling of the path, so that other users of the SDK in this process still read the file itself.
  const alias = `/.${path.resolve(file.replace(/^~(?=\/)/, getHomeDir))}`;
  // The SDK too takes an unreadable file for an empty one.
  const text = await fs.readFile(alias, "utf8").catch(() => "");
  externalDataInterceptor.interceptFile(
    alias,
    text.replaceAll(/^[ \t]*\w+/gm, (name) => name.toLowerCase()),
  );
  return alias;
}
