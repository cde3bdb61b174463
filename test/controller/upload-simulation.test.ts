import { describe, it } from "node:test";
import * as fc from "fast-check";
import { CSI_CLASS, LOCAL_CLASS, WAITING_CSI_CLASS } from "../support/cluster/objects.ts";
import { checkSequences } from "../support/cluster/simulation/random-sequences.ts";
import { UPLOAD_EVENTS, simulateUploads } from "../support/cluster/simulation/uploads.ts";

const delay = fc.constantFrom(0, 0, 2, 5);
const setups = fc.record({
  className: fc.constantFrom(LOCAL_CLASS, CSI_CLASS, WAITING_CSI_CLASS),
  volumeModes: fc.array(fc.constantFrom("Filesystem", "Block"), { minLength: 1, maxLength: 3 }),
  spareGib: fc.constantFrom(0, 0, 1, 3),
  watchDelays: fc.record({ Pod: delay, PersistentVolumeClaim: delay, DataVolume: delay }),
});
const events = fc.array(
  fc.tuple(
    fc.constantFrom(...Object.keys(UPLOAD_EVENTS), "setQuota", "addImport"),
    fc.nat(7),
    fc.oneof(fc.nat(30), fc.constant("settle")),
  ),
  { minLength: 3, maxLength: 12, size: "max" },
);

describe("uploads among random attempts, quotas, disks, clones, plain PVCs and restarts", () => {
  it("come to rest, keep every busy worker, and hold scratch space only as the rule says", async (context) => {
    await checkSequences(context, fc.property(setups, events, simulateUploads), 100);
  });
});
