/**
 * decant convert of container images, from a real registry and from OCI archives.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { before, describe, it } from "node:test";
import zlib from "node:zlib";
import { baseDisk } from "../support/builders/base-disk.ts";
import {
  buildArtifact,
  buildImage,
  buildIndex,
  buildLayer,
  digestOf,
  file,
  symbolicLink,
  writeLayout,
  type BuiltImage,
  type BuiltLayer,
} from "../support/builders/container-image.ts";
import { imageOf } from "../support/builders/qemu-images.ts";
import { runDecant } from "../support/process/run-decant.ts";
import { makeAuthority } from "../support/servers/certificates.ts";
import {
  HTPASSWD,
  pushImage,
  signToken,
  withDockerRegistry,
  type DockerRegistry,
  type RegistrySettings,
} from "../support/servers/docker-registry.ts";
import { withServer } from "../support/servers/misbehaving-server.ts";
import { withTemporaryFolder } from "../support/system/temporary-folder.ts";
import { requireTools } from "../support/tools.ts";

const DISK = baseDisk(8 * 1024 * 1024);
const MIB = 1024 * 1024;

const skip = requireTools("docker-registry", "qemu-img");
const skopeo = requireTools("skopeo");

interface Outcome {
  readonly status: number | null;
  readonly stderr: string;
  /** The disk that was written; undefined: there is none. */
  readonly disk: Buffer | undefined;
}

async function convert(
  source: string,
  options: readonly string[] = [],
  env: Record<string, string> = {},
): Promise<Outcome> {
  return await withTemporaryFolder(async (folder) => {
    const target = path.join(folder, "disk.raw");
    // Hides the developer's own registry credentials.
    const home = { HOME: folder, XDG_RUNTIME_DIR: folder, DOCKER_CONFIG: folder, REGISTRY_AUTH_FILE: "" };
    const { status, stderr } = await runDecant(["convert", ...options, source, target], { env: { ...home, ...env } });
    return { status, stderr, disk: fs.existsSync(target) ? fs.readFileSync(target) : undefined };
  });
}

async function assertConverts(
  source: string,
  options: readonly string[] = [],
  env: Record<string, string> = {},
): Promise<void> {
  const { status, stderr, disk } = await convert(source, options, env);
  assert.equal(status, 0, stderr);
  assert.ok(disk?.equals(DISK), "the disk differs");
  assert.ok(!stderr.includes("hunter2"), stderr);
}

async function assertFails(
  source: string,
  status: number,
  text: RegExp,
  options: readonly string[] = [],
  env: Record<string, string> = {},
): Promise<void> {
  const outcome = await convert(source, options, env);
  assert.match(outcome.stderr, text);
  assert.equal(outcome.status, status, outcome.stderr);
  assert.equal(outcome.disk, undefined);
  assert.ok(!outcome.stderr.includes("hunter2"), outcome.stderr);
}

/** Pushes the images without authentication, then restarts the registry with `settings`. */
async function withImages(
  images: Readonly<Record<string, BuiltImage>>,
  settings: RegistrySettings,
  use: (registry: DockerRegistry, folder: string) => Promise<void>,
): Promise<void> {
  await withTemporaryFolder(async (folder) => {
    await withDockerRegistry(folder, {}, async (registry) => {
      for (const [name, image] of Object.entries(images)) {
        const [repository = "", tag = ""] = name.split(":");
        await pushImage(registry.host, repository, tag, image);
      }
      if (Object.keys(settings).length === 0) await use(registry, folder);
    });
    if (Object.keys(settings).length > 0)
      await withDockerRegistry(folder, settings, async (registry) => await use(registry, folder));
  });
}

describe("decant convert docker://", { skip }, () => {
  let qcow2: Buffer;
  let image: BuiltImage;

  before(() => {
    qcow2 = imageOf(DISK, "qcow2");
    image = buildImage([buildLayer([{ name: "disk/", type: "5" }, file("disk/my disk ü.qcow2", qcow2)])]);
  });

  it("converts a containerDisk by tag and by digest, and exits 5 for an unknown tag", async () => {
    await withImages({ "team/disk:v1": image }, {}, async ({ host }) => {
      await assertConverts(`docker://${host}/team/disk:v1`);
      await assertConverts(`http://${host}/team/disk@${image.digest}`, ["--source", "registry"]);
      const { stdout } = await runDecant(["convert", "--json", `docker://${host}/team/disk:v1`, "null:"]);
      const result = JSON.parse(stdout) as { readonly bytesRead: number; readonly format: string };
      assert.equal(result.format, "qcow2");
      assert.equal(result.bytesRead, [...image.blobs.values()][0]?.length);
      const inspected = await runDecant(["inspect", "--json", `docker://${host}/team/disk:v1`]);
      assert.equal(
        (JSON.parse(inspected.stdout) as { virtualSize: number }).virtualSize,
        DISK.length,
        inspected.stderr,
      );
      const missing = /reading manifest v2 in 127\.0\.0\.1:\d+\/team\/disk: manifest unknown/;
      await assertFails(`docker://${host}/team/disk:v2`, 5, missing);
    });
  });

  it("uses the top layer's file, follows symlinks, and needs --member for two disks", async () => {
    const old = buildLayer([file("disk/x.qcow2", "old"), file("disk/y.qcow2", "old too")]);
    const images = {
      "replaced:v1": buildImage([
        old,
        buildLayer([file("./disk/x.qcow2", qcow2), file("./disk/.wh.y.qcow2", "")]),
        buildLayer([]),
      ]),
      "linked:v1": buildImage([
        buildLayer([file("srv/x.qcow2", qcow2)]),
        buildLayer([symbolicLink("disk/x", "../../srv/x.qcow2")]),
      ]),
      "two:v1": buildImage([buildLayer([file("disk/a.qcow2", qcow2), file("disk/b.qcow2", qcow2)])]),
      "astray:v1": buildImage([buildLayer([symbolicLink("disk/x", "../../../../etc/passwd")])]),
    };
    await withImages(images, {}, async ({ host }) => {
      await assertConverts(`docker://${host}/replaced:v1`);
      await assertConverts(`docker://${host}/linked:v1`);
      await assertFails(
        `docker://${host}/two:v1`,
        3,
        /2 files in its \/disk directory: "disk\/a.qcow2", "disk\/b.qcow2".*--member/,
      );
      await assertConverts(`docker://${host}/two:v1`, ["--member", "b.qcow2"]);
      await assertFails(`docker://${host}/astray:v1`, 3, /has no file "\/etc\/passwd"/);
    });
  });

  it("detects a layer's compression from its content, and decompresses the disk inside", async () => {
    const zstd = buildLayer([file("disk/x.qcow2", qcow2)], "zstd", "application/vnd.oci.image.layer.v1.tar+gzip");
    const packed = buildLayer([file("disk/x.qcow2.gz", zlib.gzipSync(qcow2))]);
    const images = {
      "zstd:v1": buildImage([zstd]),

      "packed:v1": buildImage([packed]),
    };
    await withImages(images, {}, async ({ host }) => {
      for (const name of Object.keys(images)) await assertConverts(`docker://${host}/${name}`);
    });
  });

  it("selects the platform with --architecture, and exits 3 if the image lacks it", async () => {
    const other = buildImage([buildLayer([file("disk/x", "other")])], { architecture: "arm64" });
    const platform = (architecture: string) => ({ platform: { os: "linux", architecture } });
    const index = buildIndex([
      { image: other, fields: platform("arm64") },
      { image, fields: platform("amd64") },
    ]);
    await withImages({ "a:v1": index, "b:v1": image }, {}, async ({ host }) => {
      await assertConverts(`docker://${host}/a:v1`, ["--architecture", "amd64"]);
      const none =
        /no image found in image index for architecture "s390x", variant "", OS "linux"\. Available platforms: "linux\/arm64", "linux\/amd64"/;
      await assertFails(`docker://${host}/a:v1`, 3, none, ["--architecture", "s390x"]);
      const wrong =
        /Error validating architecture: manifest image architecture: "amd64" doesn't match requested architecture: "arm64"/;
      await assertFails(`docker://${host}/b:v1`, 3, wrong, ["--architecture", "arm64"]);
    });
  });

  it("converts OCI artifacts, compressed or not, and needs --member for two disks", async () => {
    const blob = (bytes: Buffer, title: string): BuiltLayer => {
      return {
        bytes,
        diffId: "",
        mediaType: "application/vnd.test.disk",
        annotations: { "org.opencontainers.image.title": title },
      };
    };
    const images = {
      "raw:v1": buildArtifact([blob(DISK, "disk.raw")]),
      "zstd:v1": buildArtifact([blob(zlib.zstdCompressSync(DISK), "disk.raw.zst")]),
      "noted:v1": buildArtifact([blob(qcow2, "disk.qcow2"), blob(Buffer.from("read me"), "README")]),
      "two:v1": buildArtifact([blob(qcow2, "disk.qcow2"), blob(DISK, "disk.raw")]),
    };
    await withImages(images, {}, async ({ host }) => {
      for (const name of ["raw:v1", "zstd:v1", "noted:v1"]) await assertConverts(`docker://${host}/${name}`);
      await assertFails(`docker://${host}/two:v1`, 3, /the artifact contains 2 files: "disk.qcow2", "disk.raw"/);
      await assertConverts(`docker://${host}/two:v1`, ["--member", "disk.qcow2"]);
      await assertConverts(`docker://${host}/raw@${images["raw:v1"].digest}`);
    });
  });

  it("refuses bootc images", async () => {
    const bootc = buildImage([buildLayer([file("disk/x.qcow2", qcow2)])], { labels: { "containers.bootc": "1" } });
    await withImages({ "bootc:v1": bootc }, {}, async ({ host }) => {
      await assertFails(`docker://${host}/bootc:v1`, 3, /bootc image detected: /);
    });
  });

  it("authenticates with the password in REGISTRY_AUTH_FILE", async () => {
    await withImages({ "a:v1": image }, { htpasswd: HTPASSWD }, async ({ host }, folder) => {
      const config = path.join(folder, "auth.json");
      const auth = (password: string): void => {
        fs.writeFileSync(
          config,
          JSON.stringify({ auths: { [host]: { auth: Buffer.from(`me:${password}`).toString("base64") } } }),
        );
      };
      auth("hunter2");
      await assertConverts(`docker://${host}/a:v1`, [], { REGISTRY_AUTH_FILE: config });
      auth("wrong");
      await assertFails(`docker://${host}/a:v1`, 5, /unauthorized.*Check the credentials/, [], {
        REGISTRY_AUTH_FILE: config,
      });
    });
  });

  it("fetches a bearer token with the repository's scope", { skip: requireTools("openssl") }, async () => {
    await withTemporaryFolder(async (keys) => {
      const authority = makeAuthority(keys);
      const signer = authority.issue("DNS:localhost");
      const fault = () => ({ bytes: Buffer.from(JSON.stringify({ token: signToken("a", signer) })) });
      await withServer({ bytes: Buffer.alloc(0), fault }, async (tokens) => {
        const token = { realm: `${tokens.origin}/token`, authority: authority.certificate };
        await withImages({ "a:v1": image, "b:v1": image }, { token }, async ({ host }) => {
          await assertConverts(`docker://${host}/a:v1`);
          assert.match(tokens.requests[0]?.path ?? "", /service=decant\+test\+registry&scope=repository%3Aa%3Apull/);
          await assertFails(`docker://${host}/b:v1`, 5, /unauthorized|denied/);
        });
      });
    });
  });

  it("trusts a private CA only with --cacert or --insecure", { skip: requireTools("openssl") }, async () => {
    await withTemporaryFolder(async (keys) => {
      const authority = makeAuthority(keys);
      await withImages({ "a:v1": image }, { tls: authority.issue("IP:127.0.0.1") }, async ({ host }) => {
        await assertFails(`docker://${host}/a:v1`, 5, /TLS handshake .* failed/);
        await assertConverts(`docker://${host}/a:v1`, ["--cacert", path.join(keys, "ca.pem")]);
        await assertConverts(`docker://${host}/a:v1`, ["--insecure"]);
      });
    });
  });

  it("writes a sparse file when the layer stores the zeros", { skip: requireTools("tar", "zstd") }, async () => {
    await withTemporaryFolder(async (folder) => {
      fs.mkdirSync(path.join(folder, "disk"));
      const raw = path.join(folder, "disk", "disk.img");
      fs.writeFileSync(raw, DISK);
      fs.truncateSync(raw, 256 * MIB);
      execFileSync("sh", ["-c", "tar cf layer.tar disk && zstd -q -1 layer.tar"], { cwd: folder });
      const bytes = fs.readFileSync(path.join(folder, "layer.tar.zst"));
      const diffId = digestOf(fs.readFileSync(path.join(folder, "layer.tar")));
      await withImages({ "a:v1": buildImage([{ bytes, diffId }]) }, {}, async ({ host }) => {
        const target = path.join(folder, "target.raw");
        const { status, stderr } = await runDecant(["convert", `docker://${host}/a:v1`, target]);
        assert.equal(status, 0, stderr);
        const { size, blocks } = fs.statSync(target);
        assert.equal(size, 256 * MIB);
        assert.ok(blocks * 512 <= DISK.length + MIB, `${blocks * 512} bytes are allocated`);
      });
    });
  });
});

describe("decant convert oci-archive:", { skip: skip || skopeo }, () => {
  it("converts an archive that skopeo wrote, with or without a tag", async () => {
    await withTemporaryFolder(async (folder) => {
      const image = buildImage([buildLayer([file("disk/x.raw", DISK)])]);
      writeLayout(path.join(folder, "layout"), [{ tag: "v1", image }]);
      const archive = path.join(folder, "image.tar");
      execFileSync("skopeo", [
        "--insecure-policy",
        "copy",
        "-q",
        `oci:${folder}/layout:v1`,
        `oci-archive:${archive}:v1`,
      ]);
      await assertConverts(`oci-archive:${archive}`);
      await assertConverts(`oci-archive:${archive}:v1`);
      await assertFails(`oci-archive:${archive}:v2`, 3, /contains no image "v2".*Available images: "v1"/);
      const zstd = ["--dest-compress-format", "zstd", "--dest-compress"];
      await withDockerRegistry(folder, {}, async ({ host }) => {
        const pushed = `docker://${host}/a:v1`;
        execFileSync("skopeo", [
          "--insecure-policy",
          "copy",
          "-q",
          "--dest-tls-verify=false",
          ...zstd,
          `oci-archive:${archive}:v1`,
          pushed,
        ]);
        await assertConverts(pushed);
      });
    });
  });

  it("honours the whiteouts that umoci writes", { skip: requireTools("umoci", "tar") }, async () => {
    await withTemporaryFolder(async (folder) => {
      const run = (...args: string[]): void => {
        execFileSync("umoci", args, { cwd: folder, stdio: ["ignore", "ignore", "pipe"] });
      };
      fs.writeFileSync(path.join(folder, "old.raw"), "old");
      fs.writeFileSync(path.join(folder, "disk.raw"), DISK);
      run("init", "--layout", "layout");
      run("new", "--image", "layout:v1");
      run("insert", "--rootless", "--image", "layout:v1", "old.raw", "/disk/old.raw");
      run("insert", "--rootless", "--image", "layout:v1", "disk.raw", "/disk/disk.raw");
      run("insert", "--rootless", "--image", "layout:v1", "--tag", "gone", "--whiteout", "/disk/disk.raw");
      run("insert", "--rootless", "--image", "layout:gone", "--whiteout", "/disk");
      execFileSync("tar", ["cf", "../image.tar", "."], { cwd: path.join(folder, "layout") });
      const archive = path.join(folder, "image.tar");
      await assertFails(`oci-archive:${archive}:v1`, 3, /chose "disk\/disk.raw".*IMAGE_DISK_IGNORED/);
      await assertFails(`oci-archive:${archive}:gone`, 3, /Failed to find VM disk image file/);
    });
  });
});
