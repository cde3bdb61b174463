import assert from "node:assert/strict";
import { it } from "node:test";
import { expiredAt, mayExpire, withoutSignature } from "../../../../importer/http/request/signed-url.ts";

const NOW = Date.parse("2030-01-02T03:04:05Z");
const expires = (query: string, size: number) => mayExpire(new URL(`https://host.test/a?${query}`), size, NOW);

it("mayExpire is false for 1 GB and true for 10 GB with a URL signed for an hour", () => {
  for (const query of [
    "X-Amz-Date=20300102T030405Z&X-Amz-Expires=3600",
    "x-goog-date=20300102T020405Z&x-goog-expires=7200",
    `Expires=${NOW / 1000 + 3600}`,
    "se=2030-01-02T04%3A04%3A05Z",
  ])
    assert.deepEqual([expires(query, 1e9), expires(query, 1e10)], [false, true], query);
});

it("mayExpire is false for an unsigned URL and true for an unreadable expiry", () => {
  assert.deepEqual([expires("a=1", 1e13), expires("X-Amz-Expires=9999", 1), expires("se=x", 1)], [false, true, true]);
});

it("expiredAt is set only for a signed URL whose time has passed", () => {
  const at = (query) => expiredAt(new URL(`https://host.test/a?${query}`), NOW)?.toISOString();
  assert.equal(at("temp_url_sig=a&temp_url_expires=2030-01-01T00:00:00Z"), "2030-01-01T00:00:00.000Z");
  assert.equal(at("X-Goog-Date=20300101T000000Z&X-Goog-Expires=60&X-Goog-Signature=a"), "2030-01-01T00:01:00.000Z");
  const hugelyNegative = "X-Amz-Date=20300101T000000Z&X-Amz-Expires=-1e30&X-Amz-Signature=a";
  for (const query of ["expires=3600", "sig=a", "sv=1&sig=a&se=x", "sv=1&sig=a&se=2031-01-01", hugelyNegative])
    assert.equal(at(query), undefined, query);
});

it("expiredAt reads only the parameters of a known signature, and in UTC", (context) => {
  const zone = process.env.TZ;
  context.after(() => (zone === undefined ? delete process.env.TZ : (process.env.TZ = zone)));
  process.env.TZ = "Asia/Tokyo";
  for (const [query, expected] of [
    ["expires=3600&signature=a", undefined],
    ["sv=1&sig=a&se=2031-01-01&expires=3600", undefined],
    ["sv=1&sig=a&se=2030-01-02T04:00:00", undefined],
    ["sv=1&sig=a&se=2030-01-02T03:00", "2030-01-02T03:00:00.000Z"],
    ["sv=1&sig=a&se=2031-01-01&ske=2030-01-01T00:00:00Z", "2030-01-01T00:00:00.000Z"],
    ["sv=1&sig=a&se=2029-01-01&ske=2030-01-01T00:00:00Z", "2029-01-01T00:00:00.000Z"],
    ["Expires=86400&Signature=a&Key-Pair-Id=a", "1970-01-02T00:00:00.000Z"],
    ["x-oss-date=20300101T000000Z&x-oss-expires=60&x-oss-signature=a", "2030-01-01T00:01:00.000Z"],
    ...["OSSAccessKeyId", "AccessKeyId", "KeyName"].map((key) => [
      `${key}=a&Expires=1700000000&Signature=a`,
      "2023-11-14T22:13:20.000Z",
    ]),
  ])
    assert.equal(expiredAt(new URL(`https://host.test/a?${query}`), NOW)?.toISOString(), expected, query);
});

const unsigned = (query) => withoutSignature(new URL(`https://host.test/a?${query}`));

it("withoutSignature removes each cloud's signature, and keeps what may select an object", () => {
  const selectors = "versionId=1&snapshot=2&generation=3&rsce=gzip&x-amz-other=4";
  for (const query of [
    "X-Amz-Algorithm=a&X-Amz-Credential=a&X-Amz-Date=a&X-Amz-Expires=1&X-Amz-SignedHeaders=host&X-Amz-Security-Token=a&X-Amz-Signature=a",
    "X-Goog-Algorithm=a&X-Goog-Credential=a&X-Goog-Date=a&X-Goog-Expires=1&X-Goog-SignedHeaders=host&x-goog-signature=a",
    "AWSAccessKeyId=a&Expires=1&Signature=a%3D&x-amz-security-token=a",
    "GoogleAccessId=a&Expires=1&Signature=a=",
    "Expires=1&Signature=a&Key-Pair-Id=a",
    "Policy=a&Signature=a&Key-Pair-Id=a&Hash-Algorithm=SHA256",
    "temp_url_sig=a&temp_url_expires=1&temp_url_prefix=a",
    "sv=2018-03-28&sr=b&si=a&sig=a",
    "sp=r&st=a&se=a&skoid=a&sktid=a&skt=a&ske=a&sks=b&skv=a&sip=a&spr=https&sv=a&sr=b&sig=a",
  ])
    assert.equal(unsigned(`${query}&${selectors}`), `https://host.test/a?${selectors}`, query);
});

it("withoutSignature takes no parameter for part of a signature that the URL lacks", () => {
  for (const query of ["", "policy=a&expires=1", "signature=a", "sig=a&si=1", "x-oss-signature=a"])
    assert.equal(unsigned(query), undefined);
  assert.equal(unsigned("temp_url_sig=a&si=1&policy=2"), "https://host.test/a?si=1&policy=2");
});
