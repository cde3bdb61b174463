import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { FormatError } from "../../../../formats/errors.ts";
import { chooseBlob, isArtifact } from "../../../../importer/sources/oci/artifact.ts";
import { parseManifest, type ImageManifest } from "../../../../importer/sources/oci/manifest.ts";
import {
  buildArtifact,
  buildImage,
  buildLayer,
  digestOf,
  type BuiltImage,
  type BuiltLayer,
} from "../../../support/builders/container-image.ts";

function manifestOf({ manifests, digest }: BuiltImage): ImageManifest {
  const manifest = parseManifest(manifests.get(digest) ?? new Uint8Array(0));
  assert.ok(manifest.kind === "image");
  return manifest;
}

function blob(content: string, title?: string, mediaType = "application/octet-stream"): BuiltLayer {
  const annotations = title === undefined ? {} : { annotations: { "org.opencontainers.image.title": title } };
  return { bytes: Buffer.from(content), diffId: "", mediaType, ...annotations };
}

describe("isArtifact", () => {
  it("distinguishes artifacts from container images", () => {
    const layer = buildLayer([]);
    assert.equal(isArtifact(manifestOf(buildImage([layer]))), false);
    const docker = { ...layer, mediaType: "application/vnd.docker.image.rootfs.diff.tar.gzip" };
    assert.equal(isArtifact(manifestOf(buildImage([docker]))), false);
    assert.equal(isArtifact(manifestOf(buildImage([]))), false);
    assert.equal(isArtifact(manifestOf(buildArtifact([blob("x")]))), true);
    // ORAS gives untyped files the media type of a layer.
    assert.equal(isArtifact(manifestOf(buildArtifact([layer]))), true);
    assert.equal(isArtifact(manifestOf(buildArtifact([blob("x")], { artifactType: "" }))), true);
    const disk = blob("x", undefined, "application/vnd.kubevirt.disk.qcow2");
    assert.equal(isArtifact(manifestOf(buildImage([disk]))), true);
    assert.equal(isArtifact(manifestOf(buildImage([disk, layer]))), false);
  });
});

describe("unnamed layers", () => {
  const choose =
    (...blobs: BuiltLayer[]) =>
    () =>
      chooseBlob(manifestOf(buildArtifact(blobs)), undefined);

  it("are called possible pieces if they share a media type", () => {
    assert.throws(choose(blob("a"), blob("b"), blob("c", undefined, "application/x-nvram")), {
      message: /3 files, of which 2 are unnamed layers of one media type, and may be pieces of one disk: /,
      remedy: /If each is a whole disk, select one with the option member/,
    });
  });

  it("are not if their types differ, and neither are files with names", () => {
    const plain = { message: /contains 2 files: /, remedy: /^Select one with/ };
    assert.throws(choose(blob("a"), blob("b", undefined, "application/x-nvram")), plain);
    assert.throws(choose(blob("a", "root.img"), blob("b", "data.img")), plain);
  });
});

describe("chooseBlob", () => {
  const two = manifestOf(buildArtifact([blob("a", "a.qcow2"), blob("b", "b.qcow2")]));
  const refusal = (manifest: ImageManifest, selector?: string): string => {
    try {
      chooseBlob(manifest, selector);
    } catch (error) {
      assert.ok(error instanceof FormatError);
      return `${error.code}: ${error.message}`;
    }
    return assert.fail("nothing was refused");
  };

  it("selects the only blob, or the one with the given title or digest", () => {
    const one = manifestOf(buildArtifact([blob("a", "a.qcow2")]));
    assert.equal(chooseBlob(one, undefined).digest.text, digestOf(Buffer.from("a")));
    assert.equal(chooseBlob(one, "disk.img").digest.text, digestOf(Buffer.from("a")));
    for (const selector of ["b.qcow2", digestOf(Buffer.from("b"))]) {
      assert.equal(chooseBlob(two, selector).digest.text, digestOf(Buffer.from("b")));
    }
  });

  it("lists the files if there are several or none matches", () => {
    assert.equal(refusal(two), `FORMAT_UNSUPPORTED: the artifact contains 2 files: "a.qcow2", "b.qcow2"`);
    assert.match(
      refusal(two, "c"),
      /^FORMAT_UNRECOGNISED: the artifact has no file "c"; it contains "a.qcow2", "b.qcow2"$/,
    );
  });

  it("ignores the OCI empty blob", () => {
    const empty = blob("{}", undefined, "application/vnd.oci.empty.v1+json");
    assert.match(refusal(manifestOf(buildArtifact([empty]))), /contains no files$/);
    assert.equal(chooseBlob(manifestOf(buildArtifact([empty, blob("a")])), undefined).size, 1);
  });
});
