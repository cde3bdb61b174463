import assert from "node:assert/strict";
import { it } from "node:test";
import { prepareCase } from "../../../cmd/bench/bench-case.ts";
import { choosePeers } from "../../../cmd/bench/peers.ts";

const storage = { direct: true, T: "none", preallocate: "falloc" } as const;

it("gives decant the storage flags, and its steps only that of the source", async () => {
  const options = { threads: [1], peers: [], storage, measuresSteps: true };
  const { own, steps } = await prepareCase({ name: "blank:1Mi" }, "file", options, { env: {} });
  assert.match(own[0].command, /json -T none -t none --preallocate falloc --threads/);
  assert.match(steps[1][1].command, /json -T none --threads/);
});

it("gives qemu-img the matching flags, and skips a peer that has none", () => {
  for (const [sink, given, flags, reason] of [
    ["file", storage, "-T none -t none -o preallocation=falloc", "cannot be given -T none"],
    ["device", { preallocate: "full" }, "-S 0", "cannot be given --preallocate"],
    ["file", { t: "directsync" }, "-t directsync", "cannot be given --direct"],
    ["file", { t: "writeback" }, "-t writeback", undefined],
    ["null", { direct: true }, "-n", undefined],
  ]) {
    const subject = { place: "file", wrappers: [], format: "raw", virtualSize: 512, storage: given };
    const { contenders, leftOut } = choosePeers(subject, sink, ["qemu-img", "nbdcopy"], () => true);
    assert.deepEqual([/convert (.*) -f raw/.exec(contenders[0].command)[1], leftOut[0]?.reason], [flags, reason]);
  }
});
