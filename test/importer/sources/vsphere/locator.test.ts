import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { convert } from "../../../../importer/index.ts";
import { chooseLogin, parseLocator } from "../../../../importer/sources/vsphere/locator.ts";

describe("parseLocator", () => {
  for (const [text, url, vm] of [
    ["vi://vc.test/dc/vm/a b", "https://vc.test/sdk", { path: ["dc", "vm", "a b"] }],
    ["VI://[::1]:8443//web/", "https://[::1]:8443/sdk", { path: ["web"] }],
    ["vi://vc.test/../50%/a%2Fb%25/c?d#e", "https://vc.test/sdk", { path: ["..", "50%", "a/b%", "c?d#e"] }],
    ["vi://me@vsphere.local@vc.test/?uuid=42-ab", "https://vc.test/sdk", { uuid: "42-ab" }],
    ["vi://vc.test?uuid=42-ab", "https://vc.test/sdk", { uuid: "42-ab" }],
    ["vi://vc.test:444?bios=42-ab", "https://vc.test:444/sdk", { uuid: "42-ab", isBios: true }],
    ["vi://vc.test?moref=vim.VirtualMachine:vm-7", "https://vc.test/sdk", { id: "vm-7" }],
    ["vi://vc.test/?moref=7", "https://vc.test/sdk", { id: "7" }],
    ["vi://vc.test/dc?ds=[a%20b]/c/d.vmx", "https://vc.test/sdk", { vmxFile: "[a b] c/d.vmx", datacenter: ["dc"] }],
    ["vi://vc.test/a%3Fds=b", "https://vc.test/sdk", { path: ["a?ds=b"] }],
  ] as const) {
    it(`finds server and VM in ${text}`, () => {
      const locator = parseLocator(text);
      assert.deepEqual([locator.url.href, locator.vm], [url, vm]);
    });
  }

  for (const text of [
    "vi://vc.test",
    "vi:///web",
    "vi://me:hunter2/x@vc.test/web",
    "vi://me:1#hunter2@vc.test/web",
    "vi://me:1?ds=[hunter2]x@vc.test/web",
    "vi://vc.test?moref=vim.VirtualApp:7",
  ]) {
    it(`rejects ${text} without quoting it`, () => {
      assert.throws(() => parseLocator(text), { code: "USAGE", message: "the vi:// URL is invalid" });
    });
  }

  it("names the equivalent of a search by the guest's address", () => {
    assert.throws(() => parseLocator("vi://vc.test?ip=192.0.2.1"), { code: "USAGE", remedy: /path or UUID/ });
  });
});

describe("chooseLogin", () => {
  const govc = { GOVC_USERNAME: "env", GOVC_PASSWORD: "of env" };
  const netrc = { user: "netrc", password: "of netrc" };

  for (const [what, userInfo, env, expected] of [
    ["prefers the URL's login", "a%40b:p%2Fw@", govc, { user: "a@b", password: "p/w" }],
    ["takes a Windows account", "CORP\\me:pw@", govc, { user: "CORP\\me", password: "pw" }],
    ["prefers govc's variables to netrc", "", govc, { user: "env", password: "of env" }],
    ["falls back to netrc", "", {}, netrc],
    ["takes the password of the user that the URL names", "netrc@", govc, netrc],
    ["joins the URL's user and GOVC_PASSWORD", "me@", { GOVC_PASSWORD: "pw" }, { user: "me", password: "pw" }],
  ] as const) {
    it(what, () => assert.deepEqual(chooseLogin(parseLocator(`vi://${userInfo}vc.test/web`), env, netrc), expected));
  }

  it("does not try another user's password", () => {
    assert.throws(() => chooseLogin(parseLocator("vi://me@vc.test/web"), govc, netrc), { code: "USAGE" });
  });
});

describe("the snapshot option", () => {
  it("is refused for a source that is no VM, instead of being ignored", async () => {
    await assert.rejects(convert("blank:1Mi", "null:", { snapshot: "one" }), { code: "USAGE", message: /only to vi:/ });
  });
});
