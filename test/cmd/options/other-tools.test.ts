import assert from "node:assert/strict";
import { it } from "node:test";
import { runDecant } from "../../support/process/run-decant.ts";

it("names what to use instead of qemu-img's other commands", async () => {
  for (const [command, advice] of Object.entries({ resize: /--size/, create: /blank:/, check: /null:/ })) {
    const { status, stderr } = await runDecant([command, "disk"]);
    assert.equal(status, 2);
    assert.match(stderr, advice);
  }
});
