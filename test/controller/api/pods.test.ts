import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { Pod } from "../../../controller/api/kube.ts";
import { LABELS } from "../../../controller/api/names.ts";
import { DECANT_COMMAND, POD_ROLES, writtenClaims } from "../../../controller/api/pods.ts";
import { trim } from "../../../controller/kube/trim.ts";
import { pod } from "../../support/cluster/objects.ts";

const mount = (readOnly?: boolean) => ({ volumeMounts: [{ name: "disk", mountPath: "/disk", readOnly }] });
const device = (...command: string[]) => ({ command, volumeDevices: [{ name: "disk", devicePath: "/dev/disk" }] });
const SENDER = [DECANT_COMMAND, "worker", "clone-source", "--source=/dev/disk"];

describe("writtenClaims", () => {
  for (const [what, spec, isWritten] of [
    ["a read-only mount", { containers: [mount(true), {}] }, false],
    ["a read-only and a writable mount", { containers: [mount(true), mount()] }, true],
    ["a writable mount in an init container", { containers: [mount(true)], initContainers: [mount()] }, true],
    ["a writable mount in a debug container", { containers: [mount(true)], ephemeralContainers: [mount()] }, true],
    ["a volume that no container mounts", { containers: [{}] }, true],
    ["a device of another program", { containers: [device("dd", "--source=/dev/disk")] }, true],
    ["a device that decant reads", { containers: [device(...SENDER)] }, false],
    ["a device that decant reads through a wrapper", { containers: [device("/inject", ...SENDER)] }, false],
    ["a device that is not decant's source", { containers: [device(DECANT_COMMAND, "--source=/dev/other")] }, true],
    ["a device that decant shares with a shell", { containers: [device(...SENDER), device("sh")] }, true],
  ] as const) {
    it(`${isWritten ? "includes" : "omits"} ${what}, whatever the labels, also in the cache`, () => {
      const volumes = [{ name: "disk", persistentVolumeClaim: { claimName: "source" } }];
      for (const labels of [{}, { [LABELS.workerRole]: POD_ROLES.sender }]) {
        const whole = pod({ labels, spec: { ...spec, volumes } as Pod["spec"] });
        // A listed object is trimmed twice.
        for (const one of [whole, trim("Pod", trim("Pod", whole)) as Pod])
          assert.deepEqual(writtenClaims(one), isWritten ? ["source"] : []);
      }
    });
  }
});
