import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { connectionFailure, statusFailure } from "../../../importer/http/failure.ts";
import { SourceLocation } from "../../../importer/http/request/source-location.ts";

const PLACE = SourceLocation.parse("http://host/disk?sig=secret");

function systemError(code: string): Error {
  return Object.assign(new Error(`request to ${PLACE.first.href} failed, reason: it failed`), { code });
}

describe("connectionFailure", () => {
  it("advises a CA certificate only if the issuer is unknown", () => {
    const codes = [
      "UNABLE_TO_VERIFY_LEAF_SIGNATURE",
      "ERR_TLS_CERT_ALTNAME_INVALID",
      "CERT_HAS_EXPIRED",
      "CERT_NOT_YET_VALID",
      "ERR_SSL_TLSV1_ALERT_PROTOCOL_VERSION",
      "CERT_REVOKED",
    ];
    const advised = codes.map(
      (code) => /cacert|host name|clock/.exec(connectionFailure(systemError(code), PLACE).error.remedy)?.[0],
    );
    assert.deepEqual(advised, ["cacert", "host name", "clock", "clock", undefined, undefined]);
  });

  for (const [error, code, mayRetry] of [
    ["ECONNRESET", "SOURCE_UNAVAILABLE", true],
    ["EAI_AGAIN", "SOURCE_UNAVAILABLE", true],
    ["ENOTFOUND", "SOURCE_UNAVAILABLE", false],
    ["HPE_INVALID_CONSTANT", "SOURCE_UNAVAILABLE", false],
    ["CERT_HAS_EXPIRED", "SOURCE_TLS", false],
    ["SELF_SIGNED_CERT_IN_CHAIN", "SOURCE_TLS", false],
    ["UNABLE_TO_VERIFY_LEAF_SIGNATURE", "SOURCE_TLS", false],
    ["ERR_SSL_WRONG_VERSION_NUMBER", "SOURCE_TLS", false],
    ["EPROTO", "SOURCE_TLS", false],
    ["PROXY_STATUS_407", "SOURCE_DENIED", false],
    ["PROXY_STATUS_502", "SOURCE_UNAVAILABLE", true],
    ["PROXY_STATUS_403", "SOURCE_UNAVAILABLE", false],
  ] as const) {
    it(`maps ${error} to ${code}`, () => {
      const failure = connectionFailure(systemError(error), PLACE);
      assert.deepEqual([failure.error.code, failure.error.context.transient === true], [code, mayRetry]);
    });
  }

  it("gives OpenSSL's reason without its codes and source path", () => {
    const message =
      "request to x failed, reason: 00E8:error:0A00010B:SSL routines:tls_validate_record_header:wrong version number:../ssl/x.c:77:\n";
    const { error } = connectionFailure(
      Object.assign(new Error(message), { code: "ERR_SSL_WRONG_VERSION_NUMBER" }),
      PLACE,
    );
    assert.match(error.message, /failed: wrong version number$/);
  });

  it("suggests http, and no certificate, for a port without TLS", () => {
    const { error } = connectionFailure(systemError("ERR_SSL_WRONG_VERSION_NUMBER"), PLACE);
    assert.match(error.remedy, /does not use TLS.* http:/);
  });

  it("names the proxy without its password", () => {
    const { error } = connectionFailure(systemError("ECONNREFUSED"), PLACE, new URL("http://me:secret@proxy:3128/"));
    assert.equal(error.message, "cannot read http://host/disk through the proxy proxy:3128");
    assert.deepEqual(error.context, { errno: "ECONNREFUSED", proxy: true, transient: true });
  });
});

describe("statusFailure", () => {
  it("uses the standard reason phrase, and honours Retry-After only for a retryable status", () => {
    const headers = new Headers({ "retry-after": "9" });
    const failure = statusFailure({ status: 503, headers }, PLACE, 0);
    assert.deepEqual(
      [failure.error.message, failure.error.context.transient === true, failure.error.context.retryAfterMs],
      ["http://host/disk returned 503 Service Unavailable", true, 9000],
    );
    assert.deepEqual(failure.error.context, { status: 503, transient: true, retryAfterMs: 9000 });
    assert.equal(statusFailure({ status: 404, headers }, PLACE, 0).error.context.retryAfterMs, undefined);
    assert.equal(statusFailure({ status: 999, headers }, PLACE, 0).error.message, "http://host/disk returned 999");
  });
});
