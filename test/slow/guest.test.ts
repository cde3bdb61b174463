/**
 * Tests that need a kernel of their own: runs the scripts of guest/ under QEMU.
 */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import path from "node:path";
import { it } from "node:test";
import { GUEST_CACHE, requireGuest } from "./guest/fetch-guest.ts";

const BOOT = path.join(import.meta.dirname, "guest", "boot.sh");

for (const [title, script, ...options] of [
  ["writes to NFS, SMB, dm-thin and RAID1 in a guest", "cases.ts"],
  ["follows the manual's recipe for a rescue system in a guest", "rescue.ts"],
  ["keeps to the limits of cgroup v2 in a guest", "limits.ts", "-smp", "2", "-m", "4096"],
]) {
  it(title, { skip: requireGuest() }, (context) => {
    const args = [BOOT, GUEST_CACHE, `test/slow/guest/${script}`, ...options];
    const { stdout, stderr } = spawnSync("bash", args, { encoding: "utf8", timeout: 14 * 60_000 });
    assert.ok(/^exit status 0\b/m.test(stdout), stderr + stdout);
    context.diagnostic(stdout);
  });
}
