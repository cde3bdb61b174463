/**
 * Owner references.
 */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { controllerOf, controllerReference, isControlledBy } from "../../../controller/api/ownership.ts";
import { claim, dataVolume, notYetCreated } from "../../support/cluster/objects.ts";

describe("ownership", () => {
  it("controllerReference names the owner and sets controller and blockOwnerDeletion", () => {
    assert.deepEqual(controllerReference(dataVolume()), {
      apiVersion: "cdi.kubevirt.io/v1beta1",
      kind: "DataVolume",
      name: "fedora",
      uid: "dv-uid",
      controller: true,
      blockOwnerDeletion: true,
    });
  });

  it("an object without a UID cannot be an owner", () => {
    assert.throws(() => controllerReference(notYetCreated(dataVolume())), /does not exist yet/);
    assert.equal(isControlledBy(claim({ owner: dataVolume() }), notYetCreated(dataVolume())), false);
  });

  it("isControlledBy compares UIDs, not names", () => {
    const owned = claim({ owner: dataVolume() });
    assert.equal(isControlledBy(owned, dataVolume()), true);
    assert.equal(isControlledBy(owned, dataVolume({ uid: "another" })), false);
    assert.equal(isControlledBy(claim(), dataVolume()), false);
  });

  it("controllerOf ignores an owner reference with controller=false", () => {
    const reference = { ...controllerReference(dataVolume()), controller: false };
    const owned = claim({ metadata: { ownerReferences: [reference] } });
    assert.equal(controllerOf(owned), undefined);
  });
});
