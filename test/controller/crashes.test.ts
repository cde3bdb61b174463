import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  assertFilled,
  IMMEDIATE,
  storageDataVolume,
  untilSucceeded,
  withFakeCluster,
  WRITES,
} from "../support/cluster/fake-cluster.ts";
import { CSI_CLASS, LOCAL_CLASS } from "../support/cluster/objects.ts";
import { startController } from "../support/cluster/run-controller.ts";

describe("a controller that is killed before any one write", () => {
  for (const [path, storageClass, annotations] of [
    ["populator", CSI_CLASS, {}],
    ["in place", LOCAL_CLASS, IMMEDIATE],
  ] as const) {
    it(`is replaced by one that completes the import: ${path}`, async () => {
      let round = 1;
      while (await killAndRestart(round, storageClass, annotations)) round += 1;
      assert.ok(round > 8, `${round} rounds`);
    });
  }
});

/**
 * Kills the controller instead of its write of this number.
 * @returns false if it made fewer
 */
async function killAndRestart(killAt: number, storageClass: string, annotations: object): Promise<boolean> {
  let writes = 0;
  await withFakeCluster(async ({ server, nodes }) => {
    server.create(storageDataVolume(storageClass, annotations as Record<string, string>));
    const { promise: killed, resolve: onKilled } = Promise.withResolvers<void>();
    const first = startController(server.connect(), {
      onCall: (verb) => {
        if (!WRITES.has(verb) || ++writes < killAt) return;
        onKilled();
        throw new Error("killed");
      },
    });
    await Promise.race([killed, untilSucceeded(server)]);
    await first.kill();
    const second = startController(server.connect());
    await untilSucceeded(server);
    await second.stop();
    assertFilled(server, nodes);
  });
  return writes >= killAt;
}
