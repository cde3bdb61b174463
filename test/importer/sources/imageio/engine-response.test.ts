import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { faultOf, parseDisk, parseTransfer } from "../../../../importer/sources/imageio/engine-response.ts";

const URLS =
  "<proxy_url>https://proxy/images/t</proxy_url><transfer_url>https://host/images/t?a=1&amp;b=2</transfer_url>";

function transfer(inside: string, id = "d4a1-b2"): Uint8Array {
  return Buffer.from(`<?xml version="1.0"?>\n<image_transfer href="/x" id="${id}">${inside}</image_transfer>`);
}

describe("parsing of oVirt engine responses", () => {
  it("returns a transfer's phase and URLs, the host's before the proxy's", () => {
    const url = "https://host/images/t?a=1&b=2";
    assert.deepEqual(parseTransfer(transfer(`<phase>transferring</phase>${URLS}`)), {
      id: "d4a1-b2",
      phase: "transferring",
      urls: [url, "https://proxy/images/t"],
    });
    const proxied = transfer("<phase>\n resuming </phase><proxy_url>https://proxy/t</proxy_url>");
    assert.deepEqual(parseTransfer(proxied), { id: "d4a1-b2", phase: "resuming", urls: ["https://proxy/t"] });
    assert.deepEqual(parseTransfer(transfer("<phase>initializing</phase>"))?.urls, []);
  });

  it("returns undefined for a transfer with a missing or invalid field", () => {
    for (const odd of [
      transfer(""),
      transfer("<phase/>"),
      transfer("<phase><deep>transferring</deep></phase>"),
      transfer("<phase>rm -rf</phase>"),
      transfer("<phase>transferring</phase>", "../../vms"),
      transfer("<phase>transferring</phase>", ""),
      Buffer.from("<image_transfer/>"),
      Buffer.from("<error/>"),
      Buffer.from('{"phase":"transferring"}'),
      Buffer.from('<!DOCTYPE x [<!ENTITY e "e">]><image_transfer id="a"><phase>&e;</phase></image_transfer>'),
      Buffer.from(""),
      Buffer.from([0, 255, 60]),
    ]) {
      assert.equal(parseTransfer(odd), undefined, odd.toString());
    }
  });

  it("detects a disk element", () => {
    const domains = '<storage_domains><storage_domain id="a"/><storage_domain/></storage_domains>';
    const disk = `<disk href="/x" id="1"><image_id>9</image_id>${domains}</disk>`;
    assert.deepEqual(parseDisk(Buffer.from(disk)), { imageId: "9", storageDomains: ["a"] });
    for (const other of ["<error/>", "<disks><disk id='1'/></disks>", "<html>", ""]) {
      assert.equal(parseDisk(Buffer.from(other)), undefined, other);
    }
  });

  it("extracts the reason and detail of a fault", () => {
    const fault = "<fault><detail>[Disk is locked &lt;1&gt;]</detail><reason>Operation Failed</reason></fault>";
    assert.equal(faultOf(Buffer.from(fault)), "Operation Failed: [Disk is locked <1>]");
    assert.equal(faultOf(Buffer.from("<fault><reason>Failed</reason></fault>")), "Failed");
    assert.equal(faultOf(Buffer.from("Bad Gateway")), "");
  });
});
