/**
 * Runs the shared suite for a caller's stream and for remote sources. Files and standard input run it in their own tests.
 */
import fs from "node:fs";
import { Readable } from "node:stream";
import { DEFAULT_DECODING } from "../../../formats/codecs/codec.ts";
import { defaultHttpOptions } from "../../../importer/http/http-options.ts";
import { openReadable } from "../../../importer/sources/readable.ts";
import { openSource } from "../../../importer/sources/registry.ts";
import { describeSource } from "../../suites/source.ts";
import { buildImage, buildLayer, file } from "../../support/builders/container-image.ts";
import { sourceFacts } from "../../support/drivers/source-facts.ts";
import { withServer } from "../../support/servers/misbehaving-server.ts";
import { withNbdServer } from "../../support/servers/nbd-server.ts";
import { DISK_ID, PASSWORD, USER, withOvirt } from "../../support/servers/ovirt-engine.ts";
import { withStubRegistry } from "../../support/servers/stub-registry.ts";
import { withTemporaryFolder } from "../../support/system/temporary-folder.ts";
import { requireTools } from "../../support/tools.ts";

const OPTIONS = {
  env: {},
  http: defaultHttpOptions,
  signal: new AbortController().signal,
  s3: { region: "us-east-1", credentials: { accessKeyId: "a", secretAccessKey: "b" } },
  gcs: { usesMachine: false },
  registry: { insecure: true, architecture: "amd64", decoding: DEFAULT_DECODING },
  imageio: { user: USER, password: PASSWORD, diskId: DISK_ID, checkpoint: {} },
};
const REMOTE = { isRemote: true, passesOnce: false };

async function factsOf(type, name) {
  const source = await openSource(name, OPTIONS, type);
  try {
    return await sourceFacts(source);
  } finally {
    await source.finish?.(true);
  }
}

describeSource("a caller's stream", {
  passesOnce: true,
  facts: (bytes) => sourceFacts(openReadable(Readable.from([bytes]))),
});

for (const type of ["http", "s3", "gcs"]) {
  describeSource(type, {
    ...REMOTE,
    facts: (bytes) => withServer({ bytes, etag: '"1"' }, ({ origin }) => factsOf(type, `${origin}/bucket/disk`)),
  });
}

describeSource("registry", {
  ...REMOTE,
  facts(bytes) {
    const images = { "vm:1": buildImage([buildLayer([file("disk/image", bytes)], "none")]) };
    return withStubRegistry({ images }, ({ host }) => factsOf("registry", `docker://${host}/vm:1`));
  },
});

describeSource("imageio", {
  ...REMOTE,
  unit: 512,
  facts: (disk) => withOvirt({ disk }, ({ endpoint }) => factsOf("imageio", endpoint)),
});

describeSource("nbd", {
  ...REMOTE,
  skip: requireTools("nbdkit"),
  unit: 512,
  facts: (bytes) =>
    withTemporaryFolder((folder) => {
      fs.writeFileSync(`${folder}/disk`, bytes);
      return withNbdServer(folder, ["nbdkit", "file", `${folder}/disk`], (socket) =>
        factsOf("nbd", `nbd+unix:///?socket=${socket}`),
      );
    }),
});
