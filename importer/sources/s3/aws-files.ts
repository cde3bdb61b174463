/**
 * Rewrites the AWS config and credentials files in memory, so that the SDK reads them as the AWS command line does.
 *
 * The SDK marks `externalDataInterceptor` as internal, so an upgrade may change it without notice. The test of names in
 * upper case in aws-credentials.test.ts then fails.
 */
import fs from "node:fs/promises";
import path from "node:path";

/** A name ends at the last bracket before any comment. The command line ignores whatever follows. */
const SECTION = /^[ \t]*\[(?:(profile|services|sso-session)[ \t]+)?([^\]\r\n]+(?:\][^#;\r\n]*)?)\].*/gm;
const SETTING = /^([ \t]*\w+)[ \t]*[:=]/gm;
const SOURCE_PROFILE = /^([ \t]*source_profile =[ \t]*)([^#;\r\n]*[^#;\s])/gm;
const QUOTED = /'([^']*)'|"([^"]*)"|\\(.)/g;

/** Returns a path from which the SDK reads `file` in its own dialect. Nothing is written. */
export async function inSdkDialect(file: string): Promise<string> {
  const { externalDataInterceptor, getHomeDir } = await import("@smithy/shared-ini-file-loader");
  // Another spelling of the path, so that other users of the SDK in this process still read the file itself.
  const alias = `/.${path.resolve(file.replace(/^~(?=\/)/, getHomeDir))}`;
  externalDataInterceptor.interceptFile(alias, rewritten(await textOf(alias)));
  return alias;
}

/** The SDK takes no space in a profile's name. */
export function sdkProfileName(name: string): string {
  return name.replaceAll(/[ \t]/g, "%20");
}

/** The SDK too takes an unreadable file for an empty one. */
async function textOf(file: string): Promise<string> {
  try {
    return await fs.readFile(file, "utf8");
  } catch {
    return "";
  }
}

/** The command line ignores the case of a setting's name, and takes a colon for the equals sign. */
function rewritten(text: string): string {
  return text
    .replaceAll(SETTING, (_, name: string) => `${name.toLowerCase()} =`)
    .replaceAll(SOURCE_PROFILE, (_, start: string, name: string) => start + sdkProfileName(name))
    .replaceAll(SECTION, (_, kind: string | undefined, name: string) => {
      const section = sectionName(kind, name);
      // The SDK drops a section without a setting. But an empty [profile default] must not hide [default].
      return `[${section === "profile.default" ? "default" : section}]\nexists = true\n[${section}]`;
    });
}

/** The config file quotes names as a shell does. `KIND.NAME` is the SDK's own form, which may have any character. */
function sectionName(kind: string | undefined, name: string): string {
  if (kind === undefined) return sdkProfileName(name);
  const plain = name.trim().replaceAll(QUOTED, "$1$2$3");
  return `${kind}.${kind === "profile" ? sdkProfileName(plain) : plain}`;
}
