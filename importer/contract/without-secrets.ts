/**
 * Redacts secrets from text before it is shown. It is a second defence after http/redact.ts, for messages that come
 * from other programs and libraries.
 */

/** Redacting shorter secrets would garble ordinary text, and they are easy to guess anyway. */
const MIN_SECRET_LENGTH = 4;

/** Replaces each secret in `text` with `***`. */
export function withoutSecrets(text: string, secrets: readonly string[]): string {
  // Longest first, because one secret may contain another.
  const hidden = secrets.filter((secret) => secret.length >= MIN_SECRET_LENGTH).sort((a, b) => b.length - a.length);
  return hidden.reduce((shown, secret) => shown.replaceAll(secret, () => "***"), text);
}
