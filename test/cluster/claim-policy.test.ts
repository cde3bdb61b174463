/**
 * The admission policy for temporary PVCs on a real API server, with the chart in another namespace.
 */
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import * as doctor from "../../cmd/doctor.ts";
import { ANNOTATIONS, CLAIM_POLICY, LABELS, PRIME_MARK } from "../../controller/api/names.ts";
import { runCommand } from "../support/process/command-io.ts";
import { provideApiServer, runKubectl } from "./api-server.ts";
import { requireControlPlane, type ControlPlane } from "./control-plane.ts";
import { eventually } from "./e2e/eventually.ts";
import { CHART, helm } from "./helm.ts";
import { untilAllowed } from "./permissions.ts";
import { helmProgram } from "./programs.ts";

const skip = (await requireControlPlane()) || (await helmProgram()).skip;

const NAMESPACE = "virtualization";
const CONTROLLER = `system:serviceaccount:${NAMESPACE}:decant-controller`;
/** A tenant's account with the controller's name, and every right in its own namespace. */
const TENANT = "system:serviceaccount:default:decant-controller";
const REFUSED = /only decant's controller .* raise the DataVolume's size/;
const LARGER = { spec: { resources: { requests: { storage: "2Gi" } } } };
const UNMARK = { metadata: { labels: { [LABELS.temporary]: null } } };

describe("the policy for temporary PVCs", { skip }, () => {
  let controlPlane: ControlPlane;
  const kubectl = (...args: string[]): string => runKubectl(controlPlane, args);
  const patch = (name: string, change: object, ...more: string[]): string =>
    kubectl("patch", "pvc", name, "--type=merge", "-p", JSON.stringify(change), ...more);
  const report = async () => (await runCommand(doctor, ["--cluster", "--kubeconfig", controlPlane.kubeconfig])).stdout;

  provideApiServer(async (server) => {
    ({ controlPlane } = server);
    await helm(controlPlane.kubeconfig, ["install", "decant", CHART, "-n", NAMESPACE, "--create-namespace"]);
    // It has no backend here, and would slow every discovery.
    kubectl("delete", "apiservice", "v1beta1.upload.cdi.kubevirt.io");
    const storageClass = { metadata: { name: "fast" }, provisioner: "csi.test", allowVolumeExpansion: true };
    await server.api.request("POST", "/apis/storage.k8s.io/v1/storageclasses", storageClass);
    kubectl("create", "rolebinding", "tenant", "--clusterrole=cluster-admin", `--user=${TENANT}`);
    for (const username of [CONTROLLER, TENANT])
      await untilAllowed(server.api, { username }, { to: "create persistentvolumeclaims", namespace: "default" });
    await eventually(async () => assert.throws(() => create("probe", PRIME_MARK, "--dry-run=server"), REFUSED));
  });

  function create(name: string, labels: object, ...more: string[]): void {
    const spec = {
      accessModes: ["ReadWriteOnce"],
      storageClassName: "fast",
      resources: { requests: { storage: "1Gi" } },
    };
    const claim = { apiVersion: "v1", kind: "PersistentVolumeClaim", metadata: { name, labels }, spec };
    runKubectl(controlPlane, ["create", "-f", "-", ...more], JSON.stringify(claim));
  }

  /** As Kubernetes' binder does. */
  function bind(name: string): void {
    patch(name, { spec: { volumeName: name } });
    patch(name, { status: { phase: "Bound", capacity: { storage: "1Gi" } } }, "--subresource=status");
  }

  it("lets only the controller create, mark, unmark or change one", () => {
    create("prime-own", PRIME_MARK, `--as=${CONTROLLER}`);
    create("unmarked", {});
    bind("prime-own");
    const emptyClass = { metadata: { annotations: { [ANNOTATIONS.legacyStorageClass]: "" } } };
    for (const user of [[`--as=${TENANT}`], []]) {
      assert.throws(() => create("forged", PRIME_MARK, ...user), REFUSED);
      assert.throws(() => patch("unmarked", { metadata: { labels: PRIME_MARK } }, ...user), REFUSED);
      assert.throws(() => patch("prime-own", UNMARK, "--subresource=status", ...user), REFUSED);
      for (const change of [LARGER, UNMARK, { ...LARGER, ...UNMARK }, emptyClass])
        assert.throws(() => patch("prime-own", change, ...user), REFUSED);
    }
    assert.match(patch("prime-own", LARGER, `--as=${CONTROLLER}`), /patched$/);
    assert.match(patch("unmarked", { metadata: { labels: PRIME_MARK } }, `--as=${CONTROLLER}`), /patched$/);
  });

  it("lets others annotate, label and delete one", () => {
    create("prime-deleted", PRIME_MARK, `--as=${CONTROLLER}`);
    const change = { metadata: { annotations: { note: "x" }, labels: { team: "a" } } };
    assert.match(patch("prime-deleted", change, `--as=${TENANT}`), /patched$/);
    kubectl("delete", "pvc", "prime-deleted", "--wait=false", `--as=${TENANT}`);
    patch("prime-deleted", { metadata: { finalizers: null } });
    assert.equal(kubectl("get", "pvc", "prime-deleted", "--ignore-not-found"), "");
  });

  it("leaves the primes of other populators alone", () => {
    create("prime-0b0e3c1e", {}, `--as=${TENANT}`);
    bind("prime-0b0e3c1e");
    assert.match(patch("prime-0b0e3c1e", LARGER, `--as=${TENANT}`), /patched$/);
  });

  it("is reported by decant doctor, and guards nothing once decant is uninstalled", async () => {
    create("prime-left", PRIME_MARK, `--as=${CONTROLLER}`);
    bind("prime-left");
    assert.match(await report(), /^ {2}admission policy +installed$/m);
    assert.equal(
      kubectl("auth", "can-i", "get", `validatingadmissionpolicybindings/${CLAIM_POLICY}`, `--as=${CONTROLLER}`),
      "yes",
    );
    await helm(controlPlane.kubeconfig, ["uninstall", "decant", "-n", NAMESPACE]);
    assert.match(await report(), /^! admission policy +not installed, so tenants can exceed their storage quotas$/m);
    await eventually(async () =>
      assert.match(patch("prime-left", { ...LARGER, ...UNMARK }, `--as=${TENANT}`), /patched$/),
    );
  });
});
