/** The paths of overlays never lead off the source's server or bucket. */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import * as fc from "fast-check";
import { MAX_OVERLAY_LIST_LENGTH, MAX_OVERLAYS } from "../../../../importer/contract/overlay-list.ts";
import { UsageError } from "../../../../importer/errors.ts";
import { parseGcsObject } from "../../../../importer/sources/gcs/gcs-object.ts";
import { parseS3Object, urlOf } from "../../../../importer/sources/s3/s3-object.ts";
import { overlayUrls } from "../../../../importer/worker/source/overlay-urls.ts";
import { assertProperty } from "../../../support/property.ts";

function urls(source: string, endpoint: string, overlays: string, more = {}): string[] {
  return overlayUrls({
    source,
    endpoint,
    overlays,
    options: {},
    contentType: "kubevirt",
    nodePull: false,
    ...more,
  });
}

describe("overlayUrls", () => {
  it("resolves paths against the source's directory, without its query", () => {
    assert.deepEqual(urls("http", "https://me:pw@a.test/vm/1/full?sig=x", " mon, ./b/tue\n../2/10:00%2Ca ../../top "), [
      "https://me:pw@a.test/vm/1/mon",
      "https://me:pw@a.test/vm/1/b/tue",
      "https://me:pw@a.test/vm/2/10%3A00%2Ca",
      "https://me:pw@a.test/top",
    ]);
    assert.deepEqual(urls("s3", "http://a.test/bucket/a%20b/full?versionId=1", "mon,../tue"), [
      "http://a.test/bucket/a%20b/mon",
      "http://a.test/bucket/tue",
    ]);
    assert.deepEqual(urls("s3", "https://bucket.a.test/full.qcow2", "mon.qcow2"), ["https://bucket.a.test/mon.qcow2"]);
    assert.deepEqual(urls("gcs", "gs://bucket/100%/full", "a%20b"), ["gs://bucket/100%/a b"]);
  });

  it("refuses whatever is not a path in the same bucket", () => {
    const paths = [
      "http://b.test/x",
      "//b.test/x",
      "/other/x",
      "../other/x",
      "%2e%2e/other/x",
      "..%2fother/x",
      "..\\x",
      "a/../../x",
    ];
    for (const path of [...paths, "..", ".", "a/", "x?sig=secret", "x#y", "%00", "%zz", ",", "full", "a,./a"]) {
      for (const endpoint of ["s3://bucket/full", "http://a.test//bucket%2Ffull"]) {
        assert.throws(
          () => urls("s3", endpoint, path),
          (error) => error instanceof UsageError && !error.message.includes("secret"),
          path,
        );
      }
    }
    assert.throws(() => urls("s3", "http://a.test/full.qcow2", "other/x"), UsageError);
    assert.throws(() => urls("http", "http://a.test/full", "../x"), UsageError);
  });

  it("refuses long lists, other sources, archives and a checksum", () => {
    const list = (count: number): string => [...Array.from({ length: count }).keys()].join(",");
    const at = "http://a.test/full";
    assert.equal(urls("http", at, list(MAX_OVERLAYS)).length, MAX_OVERLAYS);
    assert.throws(() => urls("http", at, list(MAX_OVERLAYS + 1)), /1 to 100 paths/);
    assert.throws(() => urls("http", at, "a".repeat(MAX_OVERLAY_LIST_LENGTH + 1)), /longer than/);
    for (const more of [{ source: "registry" }, { source: "none" }, { nodePull: true }, { contentType: "archive" }])
      assert.throws(() => urls("http", at, "a", more), /needs a disk image from HTTP, S3 or GCS/);
    assert.throws(() => urls("http", at, "a", { options: { checksum: "md5:0" } }), /excludes a checksum/);
  });

  it("requests only the source's server and bucket, whatever the path", async () => {
    const piece = fc.constantFrom(
      "..",
      ".",
      "/",
      "/",
      "../",
      "\\",
      "%2e",
      "%2f",
      "%5c",
      "%25",
      "2e",
      "@",
      ":",
      ";",
      "b.test",
      "%09",
    );
    const rows: readonly [source: string, endpoint: string, request: (url: string) => string, prefix: string][] = [
      ["http", "http://a.test/vm/full", (url) => url, "http://a.test/"],
      ["s3", "http://a.test/bucket/vm/full", (url) => urlOf(parseS3Object(url, { env: {} })), "http://a.test/bucket/"],
      ["gcs", "gs://bucket/vm/full", (url) => parseGcsObject(url, {}).url, "https://storage.googleapis.com/bucket/"],
    ];
    const staysInside = (pieces: string[], [source, endpoint, request, prefix]: (typeof rows)[number]): boolean => {
      try {
        return urls(source, endpoint, pieces.join("")).every((url) => new URL(request(url)).href.startsWith(prefix));
      } catch (error) {
        return error instanceof UsageError;
      }
    };
    await assertProperty(fc.property(fc.array(piece, { maxLength: 8 }), fc.constantFrom(...rows), staysInside), {
      numRuns: 2000,
    });
  });
});
