/**
 * Removes secrets from text as it leaves the process: standard error, logs, JSON errors and termination messages.
 *
 * A URL's login and query are found by pattern, because the URLs that messages quote are often those that do not parse.
 * A message may also quote only a part of a URL, so the secrets in the process's own input are remembered as well.
 */

const HIDDEN = "***";
/** Redacting shorter secrets would garble ordinary text, and they are easy to guess anyway. */
const MIN_SECRET_LENGTH = 4;
/** A remembered secret is recognised by this many characters, so also if a message has truncated it. */
const PREFIX_LENGTH = 12;
/** The longest part of a URL that is searched, which bounds the time for hostile text. */
const SOME = "{0,4096}";

/** A URL that was resolved as a path has lost one slash. */
const SCHEME = String.raw`(?:\w://|https?:/(?!/))`;
/** The last `@` before the host. The digest of a container image follows no login. */
const AT = String.raw`@(?!sha\d+:|[^\s/?]${SOME}@(?!sha\d+:))`;
/** A password may hold any character unescaped, unless it then reads as a port. */
const LOGIN = new RegExp(String.raw`(${SCHEME})[^\s/?#:[]${SOME}(?::(?!\d+[/?#])\S${SOME}?)?${AT}`, "gi");
/** A password such as `12/x` reads as a port and a path. What gives it away is the host that follows. */
const PORT_LIKE = String.raw`:\d+[/?#][^\s@]${SOME}@(?=[\w.-]+(?::\d+)?/)`;
const PORT_LIKE_LOGIN = new RegExp(String.raw`(${SCHEME})[^\s/?#:[]${SOME}${PORT_LIKE}`, "gi");
/** Servlet containers and some CDNs put a session or a token into a path parameter. */
const PATH_PARAMETER = new RegExp(String.raw`(${SCHEME}[^\s?;]${SOME};[\w.%-]+=)[^\s?/]*[^\s?/"'),.:;]`, "gi");
/** Quotes and punctuation at the end belong to the message. */
const QUERY = new RegExp(String.raw`(${SCHEME}[^\s?]${SOME}\?)\S*[^\s"'),.:;]`, "gi");
/** These queries select a disk, and grant nothing. */
const SELECTOR =
  /\b(?:vi|nbds?\+unix|s3|gs):\/\/[^\s?]*\?(?:uuid|bios|moref|ds|ip|dns|socket|versionId|generation)=[^&@]*$/i;

/** In one argument or variable, a secret may hold spaces, and the scheme may be missing. */
const GIVEN = [
  /:\/\/[^/?#:[]*(:(?!\d+[/?#]).*?@)(?!sha\d+:|[^/?]*@(?!sha\d+:))/s,
  /:\/(\/[^/?#:]+@)(?!sha\d+:|[^/?]*@)/,
  /^[^/:]*(:[^/]+@)(?!sha\d+:)/,
  /^[^/:]*(:(?!\d*\/).+@)[\w.-]+(?::\d+)?\//,
  /(\?[\w.%-]+=.*[^\s"'])/s,
  /(;\w*session\w*=[^/?]+)/i,
];

/** A token before a host, in a URL that lacks its scheme. It has no delimiter at its start. */
const BARE_TOKEN = /^([^\s/:@]+@)(?:[\w-]+(?:\.[\w-]+)+(?::\d+)?|[\w-]+:\d+|localhost)\//;

/** An unescaped password such as `P@ss/word` makes a valid URL, with its parts as the host and the start of the path. */
const SPLIT_PASSWORD = /:\/\/[^/?#:]*:[^/?#]*@([^/?#@]+)([/?#][^@]*@)[\w.-]+(?::\d+)?\//;

/** A name such as `vm-10:30@host.raw` holds no login, since no host name has such an ending. */
export const IMAGE_FILE_NAME = /^[^/?#]*@[\w.+-]*\.(?:raw|img|iso|qcow2|vmdk|vhdx?|vdi|ov[af]|tar|gz|xz|zst|bz2|7z)$/i;

/** Each is kept with its delimiters, as in `:password@`, so that a password such as `disk` hides nothing else. */
let remembered: readonly string[] = [];
let tokens: readonly string[] = [];

/** @param inputs the process's arguments and the values of its variables */
export function rememberUrlSecrets(inputs: readonly string[]): void {
  const found = inputs
    .filter((input) => !IMAGE_FILE_NAME.test(input))
    .map((input) => (SELECTOR.test(input) ? input.slice(0, input.indexOf("?")) : input))
    .flatMap((input) => [...GIVEN.flatMap((pattern) => pattern.exec(input)?.[1] ?? []), ...passwordParts(input)]);
  tokens = inputs.flatMap((input) => BARE_TOKEN.exec(input)?.[1] ?? []);
  remembered = [...new Set(found.flatMap((secret) => [secret, JSON.stringify(secret).slice(1, -1)]))];
}

function passwordParts(input: string): readonly string[] {
  const [, host, rest = ""] = SPLIT_PASSWORD.exec(input) ?? [];
  return host === undefined ? [] : [`/${host.toLowerCase()}`, ` ${host.toLowerCase()}`, rest];
}

/** Replaces the login and query of each URL in `text`, and each of `secrets`, with `***`. */
export function withoutSecrets(text: string, secrets: readonly string[] = []): string {
  // Longest first, because one secret may contain another.
  const known = secrets.filter((secret) => secret.length >= MIN_SECRET_LENGTH).sort((a, b) => b.length - a.length);
  const withoutTokens = tokens.reduce((shown, token) => shown.replaceAll(token, `${HIDDEN}@`), text);
  return known
    .reduce((shown, secret) => shown.replaceAll(secret, HIDDEN), withoutRemembered(withoutTokens))
    .replaceAll(PORT_LIKE_LOGIN, `$1${HIDDEN}@`)
    .replaceAll(PATH_PARAMETER, `$1${HIDDEN}`)
    .replaceAll(LOGIN, `$1${HIDDEN}@`)
    .replaceAll(/\S+/g, (word) => (SELECTOR.test(word) ? word : word.replaceAll(QUERY, `$1${HIDDEN}`)));
}

/** Like `withoutSecrets`, but a line of JSON is redacted string by string, so that it stays valid. */
export function lineWithoutSecrets(line: string, secrets: readonly string[] = []): string {
  if (!line.startsWith('{"')) return withoutSecrets(line, secrets);
  try {
    const redact = (_: string, value: unknown): unknown =>
      typeof value === "string" ? withoutSecrets(value, secrets) : value;
    return `${JSON.stringify(JSON.parse(line), redact)}\n`;
  } catch {
    return withoutSecrets(line, secrets);
  }
}

function withoutRemembered(text: string): string {
  const present = remembered.filter((secret) => text.includes(secret.slice(0, PREFIX_LENGTH)));
  if (present.length === 0) return text;
  let shown = "";
  for (let at = 0; at < text.length;) {
    const length = Math.max(...present.map((secret) => matchLength(text, at, secret)));
    shown += text.charAt(at);
    if (length > 0) shown += text[at + length - 1] === "@" ? `${HIDDEN}@` : HIDDEN;
    at += length || 1;
  }
  return shown;
}

/** How much of the secret is at this place of the text, or 0 if that is too little to tell. */
function matchLength(text: string, at: number, secret: string): number {
  let length = 0;
  while (length < secret.length && text[at + length] === secret[length]) length += 1;
  return length < Math.min(secret.length, PREFIX_LENGTH) ? 0 : length;
}
