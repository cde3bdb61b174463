import assert from "node:assert/strict";
import { performance } from "node:perf_hooks";
import { describe, it } from "node:test";
import { MIB } from "../../../../formats/helpers/bytes.ts";
import { DeviceZeroing } from "../../../../importer/targets/device/device-zeroing.ts";

/** Requests are logged in MiB. */
function deviceWith(commands, found) {
  const requests = [];
  const log = (name, [start, end]) => start < end && requests.push(`${name} ${start / MIB}-${end / MIB}`) > 0;
  const zeroing = new DeviceZeroing({
    command(range, mayAllocate) {
      const name = mayAllocate ? "fill" : "unmap";
      return commands.includes(name) && log(name, range);
    },
    write: (range) => (log("write", range) ? [["written", range[1] - range[0]]] : []),
    findData: found && (() => found.map((hasData) => ({ length: 34.25 * MIB, hasData }))),
  });
  return { zeroing, requests };
}

describe("DeviceZeroing", () => {
  const holes = [
    [0.5 * MIB, 1.5 * MIB],
    [2 * MIB, 70 * MIB],
  ];
  for (const [title, commands, found, expected, allocated] of [
    [
      "unmaps long holes and writes short ones",
      ["unmap"],
      undefined,
      "unmap 2-8, unmap 8-32, unmap 32-70, write 1-1.5",
      0.5,
    ],
    ["has the kernel fill long holes", ["fill"], undefined, "write 1-1.5, fill 2-8, fill 8-32, fill 32-70", 68.5],
    ["writes without a command", [], undefined, "write 1-1.5, write 2-70", 68.5],
    ["leaves holes that stay zero", ["fill"], [false, false], "", 0],
    [
      "fills all holes if one holds data",
      ["fill"],
      [false, true, false],
      "write 1-1.5, fill 2-8, fill 8-32, fill 32-70",
      68.5,
    ],
  ]) {
    it(title, async (t) => {
      t.mock.method(performance, "now", () => 0);
      const { zeroing, requests } = deviceWith(commands, found);
      const steps = await Array.fromAsync(zeroing.clear(holes));
      assert.equal(
        steps.reduce((sum, [how, bytes]) => sum + (how === "undone" ? -bytes : bytes), 0),
        69 * MIB,
      );
      assert.equal(requests.shift(), "write 0.5-1", "the held head");
      assert.equal(requests.join(", "), expected);
      assert.equal(zeroing.allocatedBytes, allocated * MIB);
    });
  }

  it("continues with the next method where the device starts to refuse a command", async (t) => {
    t.mock.method(performance, "now", () => 0);
    const commands = ["unmap", "fill"];
    const { zeroing, requests } = deviceWith(commands);
    for await (const [, bytes] of zeroing.clear([[4 * MIB, 99 * MIB]])) if (bytes > 0) commands.shift();
    assert.deepEqual(requests, ["unmap 4-8", "fill 8-12", "write 12-99"]);
    assert.equal(zeroing.canZeroAhead, false);
  });

  it("does not zero ahead by a command that allocates", async () => {
    const { zeroing, requests } = deviceWith(["fill"]);
    assert.deepEqual(
      [await Array.fromAsync(zeroing.ahead([0, 99 * MIB])), requests, zeroing.canZeroAhead],
      [[], [], false],
    );
  });

  for (const command of ["unmap", "fill"]) {
    it(`counts as slow once its command has taken seconds, but not as writing: ${command}`, async (t) => {
      const { zeroing, requests } = deviceWith([command]);
      zeroing.hasCommand = true;
      t.mock.method(performance, "now", () => 1500 * requests.length);
      const seen = [];
      for await (const [how, bytes] of zeroing.clear([[4 * MIB, 12 * MIB]]))
        if (bytes > 0) seen.push(how, zeroing.isSlow);
      assert.deepEqual(seen, ["cleared", false, "cleared", true]);
    });
  }

  it("stops zeroing ahead on a slow device", async (t) => {
    const { zeroing, requests } = deviceWith(["unmap"]);
    t.mock.method(performance, "now", () => 1500 * requests.length);
    assert.equal((await Array.fromAsync(zeroing.ahead([0, 999 * MIB]))).length, 2);
    assert.deepEqual(requests, ["unmap 1-8", "unmap 8-12"]);
  });
});
