import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { describe, it } from "node:test";
import { isolatedEnv } from "../support/isolation.ts";
import { probe } from "../support/skip.ts";
import { toolsOf } from "./install.ts";
import { testFiles } from "./test-files.ts";

const requireHelpers = probe("needs the init-system-helpers of Debian 12 or later", () =>
  assert.match(fs.readFileSync("/usr/sbin/update-rc.d", "utf8"), /DPKG_ROOT/),
);

/** Installs as root would, with `script` as apt-get. Debian's own helpers act on a temporary root with one service. */
function install(script, variables = {}) {
  using root = fs.mkdtempDisposableSync(path.join(os.tmpdir(), "decant-test-"));
  const write = (file, text) => {
    fs.mkdirSync(path.dirname(`${root.path}/${file}`), { recursive: true });
    fs.writeFileSync(`${root.path}/${file}`, text, { mode: 0o755 });
  };
  write("log", "");
  write("apt-get", `#!/bin/sh\nexec >> "$DPKG_ROOT/log"\n${script}`);
  write("lib/systemd/system/decant-test.service", "[Install]\nWantedBy=multi-user.target\n");
  write("etc/init.d/decant-test", "### BEGIN INIT INFO\n# Default-Start: 2\n### END INIT INFO\n");
  const program = `process.getuid = () => 0; require("./test/runner/install.ts").installTools(["test/formats/vdi.test.ts"])`;
  const env = { ...isolatedEnv(), PATH: root.path, DPKG_ROOT: root.path, ...variables };
  const { status, stderr } = spawnSync(process.execPath, ["-e", program], { env, encoding: "utf8" });
  assert.equal(status, 0, stderr);
  const links = fs.globSync("etc/{rc*,systemd/*/*}/*", { cwd: root.path });
  return { stderr, links, log: fs.readFileSync(`${root.path}/log`, "utf8") };
}

describe("toolsOf", () => {
  it("is empty for tests that run no program", () => assert.deepEqual(toolsOf(testFiles(["test/controller/api"])), []));

  it("leaves out the other tiers' large packages for the fast tier", () => {
    assert.doesNotMatch(toolsOf(testFiles([])).join(), /buildah|chromium|containerd|etcd|qemu-system|squid/);
  });
});

describe("installTools", { skip: requireHelpers() }, () => {
  it("asks only for the file's packages, and survives a failure", () => {
    const { log, stderr } = install('echo "$@"; echo "E: no mirror" >&2; exit 100');
    assert.match(log, /^update\n.* install .*--no-upgrade --no-remove .*qemu-utils/);
    assert.doesNotMatch(log, /nginx/);
    assert.match(stderr, /apt-get failed:\nE: no mirror/);
  });

  it("does nothing with DECANT_TEST_NO_INSTALL=1", () => {
    assert.equal(install('echo "$@"', { DECANT_TEST_NO_INSTALL: "1" }).log, "");
  });

  it("leaves a new service stopped, and disabled also for the next upgrade", () => {
    const { log, links } = install(`[ "$1" = -o ] || exit 0
      export PATH="\${2#DPkg::Path=}" DPKG_MAINTSCRIPT_PACKAGE=decant-test
      deb-systemd-helper enable decant-test.service
      update-rc.d decant-test defaults
      deb-systemd-helper was-enabled decant-test.service 2>&1
      for name in invoke-rc.d deb-systemd-invoke systemctl; do command -v $name; done`);
    assert.deepEqual(links, ["etc/rc2.d/K01decant-test"]);
    assert.match(log, /^disabled\n(?:.*\/service-wrappers\/.*\n){3}$/);
  });
});
