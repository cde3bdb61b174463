import assert from "node:assert/strict";
import fs from "node:fs";
import { describe, it } from "node:test";
import { MIB } from "../../../../formats/helpers/bytes.ts";
import { convert } from "../../../../importer/index.ts";
import { noise } from "../../../support/builders/noise.ts";
import { withNbdServer } from "../../../support/servers/nbd-server.ts";
import { withRelay } from "../../../support/servers/tcp-relay.ts";
import { makeNbdCertificates, withNbdkit } from "../../../support/servers/warm-vmware.ts";
import { withTemporaryFolder } from "../../../support/system/temporary-folder.ts";
import { requireTools } from "../../../support/tools.ts";

const DISK = noise(0, 8 * MIB).fill(0, MIB, 3 * MIB);

function withDisk(use) {
  return withTemporaryFolder((folder) => {
    const file = `${folder}/raw`;
    fs.writeFileSync(file, DISK);
    const { server, client } = makeNbdCertificates(folder);
    const pems = {
      cacert: `${client}/ca-cert.pem`,
      cert: `${client}/client-cert.pem`,
      key: `${client}/client-key.pem`,
    };
    const read = async (uri: string, options = {}) => {
      const { target, notes } = await convert(uri, `${folder}/out`, { force: true, threads: 1, ...pems, ...options });
      assert.ok(fs.readFileSync(target).equals(DISK));
      assert.ok(!notes.some(({ code }) => code === "OPTION_UNUSED"));
    };
    return use({ folder, file, server, read });
  });
}

describe("an NBD source with TLS", { skip: requireTools("nbdkit", "qemu-nbd", "openssl") }, () => {
  it("is read from nbdkit only if each side accepts the other", () =>
    withDisk(({ folder, file, server, read }) =>
      withNbdkit(server, ["file", file], async (port) => {
        const uri = `nbds://127.0.0.1:${port}`;
        const cacert = `${makeNbdCertificates(folder).client}/ca-cert.pem`;
        await read(uri);
        await read(`${uri}?tls-hostname=host.test`);
        await read(uri, { cacert, insecure: true });
        const refused = (message: RegExp, remedy: RegExp) => ({ code: "SOURCE_TLS", message, remedy });
        await assert.rejects(read(uri, { cacert }), refused(/handshake .* failed/, /issuing CA/));
        await assert.rejects(read(`${uri}?tls-hostname=other.test`), refused(/not for other\.test$/, /host name/));
        await assert.rejects(read(uri, { cert: undefined, key: undefined }), refused(/closed/, /client certificate/));
        await assert.rejects(read(uri.replace("nbds", "nbd")), refused(/requires TLS$/, /nbds/));
      }),
    ));

  it("is read from qemu-nbd on a Unix socket", () =>
    withDisk(({ folder, file, server, read }) => {
      const tls = ["--object", `tls-creds-x509,id=t,endpoint=server,dir=${server}`, "--tls-creds", "t"];
      return withNbdServer(folder, ["qemu-nbd", "-r", "-t", "-f", "raw", ...tls, file], (socket) =>
        read(`nbds+unix:///?socket=${socket}&tls-hostname=host.test`),
      );
    }));

  for (const flag of ["--tls=off", "--oldstyle", "--mask-handshake=0"]) {
    it(`never falls back to plain text with nbdkit ${flag}`, () =>
      withDisk(({ file, read }) =>
        withNbdkit(undefined, [flag, "file", file], (port) =>
          assert.rejects(read(`nbds://127.0.0.1:${port}`), { code: "SOURCE_TLS", message: /does not offer TLS$/ }),
        ),
      ));
  }

  it("is not resumed, since the export may have changed", () =>
    withDisk(({ file, server, read }) =>
      withNbdkit(server, ["file", file], (port) =>
        withRelay({ port: () => port, counts: "to-client", cuts: [4 * MIB] }, (relay) =>
          assert.rejects(read(`nbds://127.0.0.1:${relay.port}`), { code: "SOURCE_TRUNCATED" }),
        ),
      ),
    ));
});
