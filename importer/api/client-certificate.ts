/**
 * Reads the options `cert` and `key`.
 */
import { MIB } from "../../formats/bytes.ts";
import { UsageError } from "../errors.ts";
import type { ClientCertificate } from "../http/connection/tls-trust.ts";
import { readSmallFile } from "./small-file.ts";
import type { CommonOptions } from "./types.ts";

const MAX_PEM_LENGTH = MIB;

/** @throws UsageError */
export function readClientCertificate(paths: CommonOptions): ClientCertificate | undefined {
  if (paths.cert === undefined && paths.key === undefined) return undefined;
  if (paths.cert === undefined) throw new UsageError("--key needs --cert");
  const cert = readPem("--cert", paths.cert);
  const key = paths.key === undefined ? cert : readPem("--key", paths.key);
  // Loaded here, since most conversions do without it.
  const { createPrivateKey, X509Certificate } = process.getBuiltinModule("node:crypto");
  const certificate = parsed(() => new X509Certificate(cert), "--cert has no certificate in PEM format");
  // Without a passphrase OpenSSL may prompt for one.
  const privateKey = parsed(
    () => createPrivateKey({ key, passphrase: "" }),
    "found no unencrypted private key in PEM format",
  );
  if (!certificate.checkPrivateKey(privateKey)) throw new UsageError("the private key does not belong to --cert");
  return { cert, key };
}

/** The path is not shown: it may be curl's FILE:PASSWORD, or the key itself. */
function readPem(option: string, file: string): string {
  return parsed(() => readSmallFile(file, MAX_PEM_LENGTH).bytes.toString(), `cannot read the file of ${option}`);
}

function parsed<T>(parse: () => T, message: string): T {
  try {
    return parse();
  } catch {
    throw new UsageError(message, {
      remedy: {
        command: "Pass PEM files to --cert and --key. For a key with a passphrase, use --key <(openssl pkey -in FILE).",
        library: "Pass PEM files without a passphrase.",
      },
    });
  }
}
