/**
 * Storage that needs a kernel of its own: runs guest/cases.ts under QEMU.
 */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import path from "node:path";
import { it } from "node:test";
import { GUEST_CACHE, requireGuest } from "./guest/fetch-guest.ts";

const BOOT = path.join(import.meta.dirname, "guest", "boot.sh");

it("writes to NFS, SMB, dm-thin and RAID1 in a guest", { skip: requireGuest() }, (context) => {
  const args = [BOOT, GUEST_CACHE, "test/slow/guest/cases.ts"];
  const { stdout, stderr } = spawnSync("bash", args, { encoding: "utf8", timeout: 14 * 60_000 });
  assert.ok(/^exit status 0\b/m.test(stdout), stderr + stdout);
  context.diagnostic(stdout);
});
