/**
 * Finds the user's stored credentials for a registry: in podman's auth file, then in docker's, running a credential
 * helper if the file names one.
 * @see containers-auth.json(5) for the order; docker-credential-helpers for the protocol
 */
import { execFile } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { quoted } from "../../../formats/archives/shown-names.ts";
import { amended, FormatError } from "../../../formats/errors.ts";
import { requireText } from "../../../formats/helpers/text.ts";
import { SourceError } from "../../errors.ts";
import { plainText } from "../../network/redact.ts";
import { isReadable } from "../../system/is-readable.ts";
import { findLogin, MAX_CONFIG_LENGTH, parseHelperOutput, type Finding } from "./docker-config.ts";
import type { RegistryReference } from "./reference.ts";
import type { RegistryLogin } from "./token-auth.ts";

type Environment = Readonly<Record<string, string | undefined>>;

/** The time limit for a credential helper. It is long, because a keychain may prompt the user. */
const HELPER_TIMEOUT_MS = 60_000;

/** The limit on a helper's output. */
const MAX_RESPONSE_LENGTH = 64 * 1024;

/** A helper's output if it has no entry for the registry, which is not an error. */
const NOT_FOUND = /credentials not found|no credentials|not found in/i;

/**
 * Runs `use` with each stored login in turn, until the registry does not refuse one. So neither an expired login nor a
 * faulty file or helper hides a later login.
 * @returns the settled result of `use`, whose errors are no fault of a login; undefined if there are no credentials
 * @throws SourceError SOURCE_DENIED for the first such fault, if no login was accepted
 */
export async function tryStoredLogins<T>(
  reference: RegistryReference,
  env: Environment,
  use: (login: RegistryLogin) => Promise<T>,
  refusedLogins = new Map<string, SourceError>(),
): Promise<{ readonly result: Promise<T> } | undefined> {
  let failure: SourceError | undefined;
  for await (const found of storedLogins(reference, env)) {
    if (found instanceof SourceError) {
      failure ??= found;
      continue;
    }
    const key = JSON.stringify([reference.registry, reference.repository, found.login]);
    let refusal = refusedLogins.get(key);
    if (refusal === undefined) {
      const result = use(found.login);
      refusal = await result.then(() => undefined, asRefusal);
      if (refusal === undefined) return { result };
      refusedLogins.set(key, refusal);
    }
    failure ??= amended(refusal, { message: `${refusal.message}; the login came from ${found.origin}` });
  }
  if (failure !== undefined) throw failure;
  return undefined;
}

/** A proxy or a mirror has not seen the login. */
function asRefusal(error: unknown): SourceError | undefined {
  if (!(error instanceof SourceError) || error.code !== "SOURCE_DENIED") return undefined;
  return error.context.status === 407 || error.context.mirror !== undefined ? undefined : error;
}

/** A helper runs only when its turn has come, because it may prompt the user. */
async function* storedLogins(
  reference: RegistryReference,
  env: Environment,
): AsyncGenerator<{ readonly login: RegistryLogin; readonly origin: string } | SourceError> {
  for (const file of [sessionlessFile(env) ?? [], configFiles(env)].flat()) {
    let finding: Finding;
    try {
      finding = foundIn(file, reference);
      if (finding !== undefined && "helper" in finding) {
        const login = await queryHelper(finding.helper, finding.server, env);
        if (login !== undefined) yield { login, origin: `the helper that ${file} names` };
      }
    } catch (error) {
      if (!(error instanceof SourceError)) throw error;
      yield error;
    }
    if (finding?.login !== undefined) yield { login: finding.login, origin: file };
  }
}

/**
 * Where skopeo and podman keep logins without XDG_RUNTIME_DIR, as under sudo. Only root can usually enter that
 * directory, so a file that cannot be seen is no error. An environment without HOME has no default files.
 */
function sessionlessFile(env: Environment): string | undefined {
  if (env["REGISTRY_AUTH_FILE"] || env["XDG_RUNTIME_DIR"] || !env["HOME"]) return undefined;
  const file = `/run/containers/${process.getuid?.()}/auth.json`;
  return isReadable(file) ? file : undefined;
}

/** The auth files in order of precedence. If REGISTRY_AUTH_FILE is set, only that file is used. */
function configFiles(env: Environment): string[] {
  const { REGISTRY_AUTH_FILE, XDG_RUNTIME_DIR, XDG_CONFIG_HOME, DOCKER_CONFIG, HOME } = env;
  if (REGISTRY_AUTH_FILE) return [REGISTRY_AUTH_FILE];
  const folders: readonly (readonly [folder: string | undefined, file: string])[] = [
    [XDG_RUNTIME_DIR, "containers/auth.json"],
    [XDG_CONFIG_HOME || (HOME && `${HOME}/.config`), "containers/auth.json"],
    [DOCKER_CONFIG || (HOME && `${HOME}/.docker`), "config.json"],
  ];
  return folders.flatMap(([folder, file]) => (folder ? [path.join(folder, file)] : []));
}

/** Undefined if the file does not exist. */
function readConfig(file: string): Buffer | undefined {
  try {
    const { size } = fs.statSync(file);
    if (size > MAX_CONFIG_LENGTH) throw new Error("too long");
    return fs.readFileSync(file);
  } catch (error) {
    const code = (error as NodeJS.ErrnoException).code;
    if (code === "ENOENT" || code === "ENOTDIR") return undefined;
    throw new SourceError("SOURCE_DENIED", `cannot read the credentials in ${file} (${code ?? "file too large"})`);
  }
}

function foundIn(file: string, reference: RegistryReference): Finding {
  const bytes = readConfig(file);
  const text = bytes && requireText(bytes, (problem) => new SourceError("SOURCE_DENIED", `${file} ${problem}`));
  if (text === undefined || text.trim() === "") return undefined;
  try {
    return findLogin(text, reference, file, true);
  } catch (error) {
    if (error instanceof FormatError) throw new SourceError("SOURCE_DENIED", error.message);
    throw error;
  }
}

async function queryHelper(helper: string, server: string, env: Environment): Promise<RegistryLogin | undefined> {
  const name = `docker-credential-${helper}`;
  if (!/^[A-Za-z0-9_][A-Za-z0-9_.-]*$/.test(helper)) {
    throw new SourceError("SOURCE_DENIED", `invalid credential helper name ${quoted(helper)}`);
  }
  const { failure, output, errors } = await runHelper(name, server, env);
  if (failure === undefined) return outputOf(output, name);
  if (NOT_FOUND.test(output)) return undefined;
  const reason = failure === "ENOENT" ? ": it is not on PATH" : reasonIn(output, errors);
  throw new SourceError("SOURCE_DENIED", `the credential helper ${name} failed for ${server} (${failure})${reason}`, {
    remedy: "Log in with skopeo login, or set REGISTRY_AUTH_FILE to a file with the credentials.",
    // An exit code means that the helper ran. It may have failed to reach its own service, so it is retried.
    context: /^\d+$/.test(failure) ? { transient: true } : {},
  });
}

/**
 * Docker's helpers print their reason on standard output, and others on standard error. A line that may be a login is
 * left out: JSON, or a single word on standard output.
 */
function reasonIn(output: string, errors: string): string {
  const lines = [...output.split("\n").filter((line) => /\S \S/.test(line)), ...errors.split("\n")];
  const text = lines.filter((line) => !/"(?:Secret|Username)"/i.test(line)).join(" ");
  const reason = plainText(text.trim());
  return reason === "" ? "" : `: ${reason}`;
}

function runHelper(
  name: string,
  server: string,
  env: Environment,
): Promise<{ readonly failure: string | undefined; readonly output: string; readonly errors: string }> {
  return new Promise((resolve) => {
    const options = { env: { ...env }, timeout: HELPER_TIMEOUT_MS, maxBuffer: MAX_RESPONSE_LENGTH };
    const child = execFile(name, ["get"], options, (error, output, errors) => {
      resolve({ failure: error === null ? undefined : String(error.code ?? error.signal), output, errors });
    });
    // The helper may exit without reading its input.
    child.stdin?.on("error", () => undefined);
    child.stdin?.end(server);
  });
}

function outputOf(output: string, name: string): RegistryLogin | undefined {
  try {
    return parseHelperOutput(output, `the output of ${name}`);
  } catch (error) {
    if (error instanceof FormatError) throw new SourceError("SOURCE_DENIED", error.message);
    throw error;
  }
}
