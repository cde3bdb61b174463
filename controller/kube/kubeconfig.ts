/**
 * Reads and merges kubeconfig files as kubectl does. They hold secrets, so no message quotes their text.
 */
import fs from "node:fs";
import path from "node:path";
// oxlint-disable-next-line no-restricted-imports -- one decoder for every text file that users write
import { requireText } from "../../formats/helpers/text.ts";
import { isMap } from "../api/merge-patch.ts";
import { Refusal } from "./refusal.ts";

type Fields = Readonly<Record<string, unknown>>;

/** Paths are absolute, and `Data` fields are base64. */
export interface Cluster {
  readonly server: string;
  readonly caFile?: string | undefined;
  readonly caData?: string | undefined;
  readonly skipTLSVerify?: boolean;
  readonly tlsServerName?: string | undefined;
  readonly proxyUrl?: string | undefined;
  /** The cluster's settings for a login plug-in. */
  readonly pluginConfig?: unknown;
}

export interface User {
  readonly certFile?: string | undefined;
  readonly certData?: string | undefined;
  readonly keyFile?: string | undefined;
  readonly keyData?: string | undefined;
  readonly token?: string | undefined;
  readonly tokenFile?: string | undefined;
  readonly username?: string | undefined;
  readonly password?: string | undefined;
  readonly plugin?: LoginPlugin | undefined;
  readonly authProvider?: Fields | undefined;
  readonly impersonation?: Impersonation | undefined;
}

export interface LoginPlugin {
  readonly apiVersion: string | undefined;
  readonly command: string;
  readonly args: readonly string[];
  readonly env: Readonly<Record<string, string>>;
  readonly mayPrompt: boolean;
  readonly needsCluster: boolean;
  readonly installHint: string | undefined;
}

export interface Impersonation {
  readonly user: string;
  readonly uid: string | undefined;
  readonly groups: readonly string[];
  readonly extra: readonly (readonly [key: string, values: readonly string[]])[];
}

export interface KubeContext {
  readonly cluster: Cluster;
  readonly user: User;
  readonly namespace: string | undefined;
}

/** A file's content, or one cluster, user or context in it. */
interface Entry {
  readonly file: string;
  readonly fields: Fields;
}

const MAX_KUBECONFIG_BYTES = 4 * 1024 * 1024;
const PLUGIN_EXTENSION = "client.authentication.k8s.io/exec";

/**
 * Of several definitions of a name, that of the first file wins.
 * @param chosen the context; by default the current one
 * @throws Refusal
 */
export async function readKubeconfig(
  files: readonly string[],
  chosen: string | undefined,
  warnings: string[],
): Promise<KubeContext> {
  const configs = await Promise.all(files.filter((file) => file !== "").map(parseFile));
  const find = (kind: string, name: string | undefined): Entry | undefined =>
    configs.flatMap(({ file, fields }) =>
      named(fields[`${kind}s`], name).map((one) => ({ file, fields: fieldsOf(one[kind]) })),
    )[0];
  const current = chosen ?? configs.map(({ fields }) => textOf(fields["current-context"])).find(Boolean);
  const context = find("context", current)?.fields ?? {};
  const cluster = find("cluster", textOf(context["cluster"]));
  const userName = textOf(context["user"]);
  const user = find("user", userName);
  if (cluster === undefined || (user === undefined && userName !== undefined)) {
    const which = chosen === undefined ? "the current context" : `the context ${chosen}`;
    throw new Refusal(`${files.join(", ")}: ${which}, its cluster or its user is missing`);
  }
  return {
    cluster: clusterOf(cluster),
    user: user === undefined ? {} : userOf(user, warnings),
    namespace: textOf(context["namespace"]),
  };
}

async function parseFile(file: string): Promise<Entry> {
  const text = readTextFile(file, "kubeconfig");
  const { CORE_SCHEMA, loadAll, mergeTag, YAMLException } = await import("js-yaml");
  let first: unknown;
  try {
    // With `json`, the last of two equal keys wins, as in kubectl.
    [first] = loadAll(text, { schema: CORE_SCHEMA.withTags(mergeTag), json: true });
  } catch (error) {
    // The parser's message shows the lines around the fault, and even its reason may quote a value.
    const mark = error instanceof YAMLException ? error.mark : undefined;
    throw new Refusal(`${file} is not valid YAML${mark ? ` at line ${mark.line + 1}, column ${mark.column + 1}` : ""}`);
  }
  if (!isMap(first ?? {})) throw new Refusal(`${file} is not a valid kubeconfig`);
  return { file, fields: fieldsOf(first) };
}

/** @throws Refusal */
export function readTextFile(file: string, kind: "kubeconfig" | "token"): string {
  let bytes: Buffer | undefined;
  try {
    if (fs.statSync(file).size <= MAX_KUBECONFIG_BYTES) bytes = fs.readFileSync(file);
  } catch (error) {
    throw new Refusal(`cannot read the ${kind} file ${file} (${(error as NodeJS.ErrnoException).code})`);
  }
  if (bytes === undefined) throw new Refusal(`${file} is too large for a ${kind} file`);
  return requireText(bytes, (problem) => new Refusal(`the ${kind} file ${file} ${problem}`));
}

function clusterOf({ file, fields }: Entry): Cluster {
  return {
    server: textOf(fields["server"]) ?? "",
    caFile: pathOf(fields["certificate-authority"], file),
    caData: textOf(fields["certificate-authority-data"]),
    skipTLSVerify: isTrue(fields["insecure-skip-tls-verify"]),
    tlsServerName: textOf(fields["tls-server-name"]),
    proxyUrl: textOf(fields["proxy-url"]),
    pluginConfig: named(fields["extensions"], PLUGIN_EXTENSION)[0]?.["extension"],
  };
}

function userOf({ file, fields }: Entry, warnings: string[]): User {
  const provider = fieldsOf(fields["auth-provider"]);
  // The official JavaScript client also takes a provider's `exec`, and without a token its `tokenFile` or `token-file`.
  const config = fieldsOf(provider["config"]);
  const exec = fields["exec"] ?? config["exec"];
  const token = textOf(fields["token"]);
  const otherFile = token === undefined ? textOf(config["tokenFile"] ?? fields["token-file"]) : undefined;
  return {
    certFile: pathOf(fields["client-certificate"], file),
    certData: textOf(fields["client-certificate-data"]),
    keyFile: pathOf(fields["client-key"], file),
    keyData: textOf(fields["client-key-data"]),
    token,
    tokenFile: pathOf(fields["tokenFile"], file) ?? otherFile,
    username: textOf(fields["username"]),
    password: textOf(fields["password"]),
    plugin: isMap(exec) ? pluginOf({ file, fields: exec }) : undefined,
    authProvider: provider["name"] === undefined || isMap(exec) || config["tokenFile"] ? undefined : provider,
    impersonation: impersonationOf({ file, fields }, warnings),
  };
}

function pluginOf({ file, fields }: Entry): LoginPlugin {
  const command = textOf(fields["command"]);
  if (command === undefined) throw new Refusal(`${file}: the login plug-in has no command`);
  const variables = listOf(fields["env"]).map(fieldsOf);
  return {
    apiVersion: textOf(fields["apiVersion"]),
    command: command.includes("/") ? path.resolve(path.dirname(file), command) : command,
    args: textsOf(fields["args"]),
    env: Object.fromEntries(variables.map(({ name, value }) => [textOf(name) ?? "", textOf(value) ?? ""])),
    mayPrompt: fields["interactiveMode"] !== "Never",
    needsCluster: isTrue(fields["provideClusterInfo"]),
    installHint: textOf(fields["installHint"]),
  };
}

function impersonationOf({ file, fields }: Entry, warnings: string[]): Impersonation | undefined {
  const user = textOf(fields["as"]);
  const uid = textOf(fields["as-uid"]);
  const groups = textsOf(fields["as-groups"]);
  const extra = Object.entries(fieldsOf(fields["as-user-extra"])).map(([key, list]) => [key, textsOf(list)] as const);
  if (user !== undefined) return { user, uid, groups, extra };
  if (uid !== undefined || groups.length + extra.length > 0)
    warnings.push(`${file}: as-groups, as-uid and as-user-extra are ignored, because "as" names no user`);
  return undefined;
}

function named(list: unknown, name: string | undefined): Fields[] {
  return listOf(list)
    .map(fieldsOf)
    .filter((one) => name !== undefined && textOf(one["name"]) === name);
}

function fieldsOf(value: unknown): Fields {
  return isMap(value) ? value : {};
}

function listOf(value: unknown): readonly unknown[] {
  return Array.isArray(value) ? value : [];
}

/** Undefined for an empty value, a list or a map. */
function textOf(value: unknown): string | undefined {
  if (typeof value === "number" || typeof value === "boolean") return String(value);
  return typeof value === "string" && value !== "" ? value : undefined;
}

function textsOf(list: unknown): string[] {
  return listOf(list).map((one) => textOf(one) ?? "");
}

/** kubectl reads YAML 1.1, which has more words for true. */
function isTrue(value: unknown): boolean {
  return value === true || /^(?:y|yes|on)$/i.test(textOf(value) ?? "");
}

function pathOf(value: unknown, file: string): string | undefined {
  const name = textOf(value);
  return name && path.resolve(path.dirname(file), name);
}

/** The content of a field that may be given as a file or as base64. */
export function fileOrData(file: string | undefined, base64: string | undefined): string | undefined {
  if (file !== undefined) return fs.readFileSync(file, "utf8");
  return base64 && Buffer.from(base64, "base64").toString();
}
