import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { isHtmlPage } from "../../../formats/identify/html-page.ts";

describe("isHtmlPage", () => {
  it("recognises HTML after a doctype, BOM, whitespace, XML declaration or comments", () => {
    for (const page of [
      "<!DOCTYPE html>",
      "<!doctype HTML PUBLIC",
      "\r\n  <html lang=en>",
      "\uFEFF<html>",
      '<?xml version="1.0"?>\n<!DOCTYPE html>',
      "<!-- a --> <!-- b --><head>",
      "<html\n>",
    ]) {
      assert.equal(isHtmlPage(Buffer.from(page)), true, page);
    }
  });

  it("does not match other text, other XML or a disk that contains HTML", () => {
    const descriptor = "# Disk DescriptorFile\nversion=1\n";
    for (const other of [
      "",
      "<",
      "<htmlish>",
      descriptor,
      '<?xml version="1.0"?><Envelope>',
      "QFI\u00fb",
      "text <html>",
    ]) {
      assert.equal(isHtmlPage(Buffer.from(other)), false, other);
    }
    assert.equal(isHtmlPage(Buffer.alloc(4096)), false);
    assert.equal(
      isHtmlPage(Buffer.concat([Buffer.alloc(512), Buffer.from("<html>")])),
      false,
      "a disk with a page on it",
    );
  });

  it("does not backtrack on megabytes of comments or whitespace", () => {
    // A backtracking expression would hang here until the test times out.
    for (const part of ["<!--", "<!---->", " ", "<?xml ", "<!-- -->"]) {
      assert.equal(isHtmlPage(Buffer.from(part.repeat(1_000_000))), false);
    }
  });
});
