import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import { readOwnCertificates, tlsOptions } from "../../../importer/network/tls-trust.ts";
import { withTrustVariables } from "../../../importer/network/trust-variables.ts";
import { makeAuthority } from "../../support/servers/certificates.ts";
import { withTemporaryFolder } from "../../support/system/temporary-folder.ts";
import { requireTools } from "../../support/tools.ts";

describe("readOwnCertificates", { skip: requireTools("openssl") }, () => {
  it("reads PEM and DER files of any name, follows symlinks and skips dotfiles", async () => {
    await withTemporaryFolder(async (folder) => {
      const [one, two] = ["one", "two"].map((name) => {
        fs.mkdirSync(path.join(folder, name));
        return makeAuthority(path.join(folder, name), name).certificate;
      }) as [string, string];
      const trusted = path.join(folder, "trusted");
      // As a ConfigMap is mounted.
      fs.mkdirSync(path.join(trusted, "..data"), { recursive: true });
      fs.writeFileSync(path.join(trusted, "..data", "ca.pem"), one);
      fs.symlinkSync("..data/ca.pem", path.join(trusted, "ca.pem"));
      fs.writeFileSync(path.join(trusted, "bundle"), `# two of them\n${one}\nand\n${two}`);
      fs.writeFileSync(path.join(trusted, "two.der"), new X509Certificate(two).raw);
      fs.writeFileSync(path.join(trusted, ".hidden"), "nothing");
      const { certificates, warnings } = readOwnCertificates({ folders: [trusted] });
      assert.deepEqual(
        certificates.map((pem) => new X509Certificate(pem).subject),
        ["CN=one", "CN=two", "CN=one", "CN=two"],
      );
      assert.deepEqual(warnings, []);
    });
  });

  it("reads individual files, and warns about a missing one", async () => {
    await withTemporaryFolder(async (folder) => {
      const file = path.join(folder, "ca.pem");
      const { certificate } = makeAuthority(folder);
      const { certificates, warnings } = readOwnCertificates({ folders: [], files: [file, path.join(folder, "no")] });
      assert.deepEqual(certificates, [certificate]);
      assert.match(warnings.join("\n"), /^skipped the certificates in \S+\/no: ENOENT[^\n]*$/);
    });
  });

  it("warns about unusable files and reads the rest", async () => {
    await withTemporaryFolder(async (folder) => {
      const { certificate } = makeAuthority(folder);
      const trusted = path.join(folder, "trusted");
      fs.mkdirSync(trusted);
      fs.writeFileSync(path.join(trusted, "damaged"), certificate.replace(/[A-Z]{3}/, "AAA").replace(/\n.{20}/, "\n"));
      fs.writeFileSync(path.join(trusted, "empty"), "");
      fs.symlinkSync("nowhere", path.join(trusted, "gone"));
      fs.writeFileSync(path.join(trusted, "good"), certificate);
      fs.writeFileSync(path.join(trusted, "huge"), "");
      fs.truncateSync(path.join(trusted, "huge"), 5 * 1024 * 1024);
      const { certificates, warnings } = readOwnCertificates({ folders: [trusted, path.join(folder, "missing")] });
      assert.equal(certificates.length, 1);
      const starts = ["damaged", "empty", "gone", "huge"].map(
        (name) => `skipped the certificates in ${path.join(trusted, name)}: `,
      );
      starts.unshift(`skipped the certificates in ${path.join(folder, "missing")}: ENOENT`);
      assert.equal(warnings.length, starts.length);
      for (const [i, start] of starts.entries()) assert.ok(warnings[i]?.startsWith(start), warnings[i]);
    });
  });

  it("keeps the certificates around a damaged one, and warns", async () => {
    await withTemporaryFolder(async (folder) => {
      const { certificate } = makeAuthority(folder);
      const file = path.join(folder, "bundle");
      fs.writeFileSync(
        file,
        `${certificate}${certificate.replace(/\n.{20}/, "\n")}${certificate.slice(0, 99)}\n${certificate}`,
      );
      const { certificates, warnings } = readOwnCertificates({ folders: [], files: [file] });
      assert.deepEqual(certificates, [certificate, certificate]);
      assert.match(warnings.join("\n"), /^skipped 2 of the certificates in \S+\/bundle: [^\n]+$/);
    });
  });

  it("is given the system's directory if Node.js is told to use the system's CAs", () => {
    for (const [env, folders] of [
      [{}, []],
      [{ NODE_USE_SYSTEM_CA: "1" }, ["/etc/ssl/certs"]],
      [{ NODE_OPTIONS: "--use-system-ca" }, ["/etc/ssl/certs"]],
      [{ NODE_USE_SYSTEM_CA: "1", SSL_CERT_DIR: "/other" }, ["/other"]],
    ])
      assert.deepEqual(withTrustVariables({ folders: [], insecure: false }, env).sharedFolders, folders);
  });

  it("tlsOptions reads no certificates and disables verification in insecure mode", () => {
    assert.deepEqual(tlsOptions({ folders: ["/nowhere"], insecure: true }, []), { rejectUnauthorized: false });
  });
});
