/**
 * decant doctor --cluster on a real API server with the objects of a running CDI, and the manual's handover of the CRDs.
 */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import * as doctor from "../../cmd/doctor.ts";
import { allCrds } from "../../controller/crds/all-crds.ts";
import { runCommand } from "../support/process/command-io.ts";
import { ROOT } from "../support/process/run-decant.ts";
import { provideApiServer, runKubectl } from "./api-server.ts";
import { requireControlPlane } from "./control-plane.ts";
import { apiPathOf, changed, createCrds, goodObject } from "./crds/good-objects.ts";

const skip = await requireControlPlane();

const DECANT = "registry.example.org/decant:1";

describe("a cluster with CDI", { skip }, () => {
  let api;
  let controlPlane;
  const kubectl = (line, object?) => runKubectl(controlPlane, line.split(" "), JSON.stringify(object));
  const setImage = (variable, image) => kubectl(`set env deployment/cdi-deployment ${variable}=${image}`);
  const setVersion = async (observedVersion) =>
    await api.request("PATCH", `${apiPathOf("CDI")}/cdi/status`, { status: { observedVersion } });
  const report = async () => await runCommand(doctor, ["--cluster", "--kubeconfig", controlPlane.kubeconfig]);
  const create = async (kind, patch) => await api.request("POST", apiPathOf(kind), changed(goodObject(kind), patch));

  provideApiServer(async (server) => {
    ({ api, controlPlane } = server);
    await createCrds(api);
    kubectl("label crd --all decant.dev/owner-");
    addKind("OpenstackVolumePopulator", "forklift.cdi.kubevirt.io");
    addKind("Plan", "forklift.konveyor.io");
    await create("CDI", { metadata: { name: "cdi" } });
    await setVersion("v1.60.0");
    kubectl("create deployment cdi-deployment --image=cdi-controller");
    setImage("IMPORTER_IMAGE", "decant.example.org/cdi-importer:1");
  });

  function addKind(kind, group) {
    const plural = `${kind.toLowerCase()}s`;
    const schema = { openAPIV3Schema: { type: "object", "x-kubernetes-preserve-unknown-fields": true } };
    const versions = [{ name: "v1beta1", served: true, storage: true, schema }];
    kubectl("create -f -", {
      apiVersion: "apiextensions.k8s.io/v1",
      kind: "CustomResourceDefinition",
      metadata: { name: `${plural}.${group}` },
      spec: { group, scope: "Namespaced", names: { kind, plural }, versions },
    });
    kubectl(`wait --for=condition=Established crd/${plural}.${group}`);
  }

  async function assertUnsafe(line) {
    const { status, stdout } = await report();
    assert.equal(status, 1, stdout);
    assert.match(stdout, line);
    assert.match(stdout, /^ {2}decant as the importer +not safe$/m);
  }

  it("is told that the swap is safe, and what blocks a switch", async () => {
    const { status, stdout } = await report();
    assert.match(stdout, /^ {2}importer image +\S+ \(not decant\)$/m);
    assert.match(stdout, /^ {2}decant as the importer +safe/m);
    assert.match(stdout, /^! CRDs of another installation/m);
    assert.equal(status, 1);
  });

  it("has no problem once decant is its importer", async () => {
    setImage("IMPORTER_IMAGE", DECANT);
    const { status, stdout } = await report();
    assert.equal(status, 0, stdout);
    assert.doesNotMatch(stdout, /^!|not installed/m);
    assert.match(stdout, /^ {2}CRDs of another installation/m);
  });

  it("is told of larger disks only before CDI 1.63", async () => {
    await setVersion("v1.62.0");
    assert.match((await report()).stdout, /^ {2}disks on filesystem volumes +0\.3 % larger/m);
    await setVersion("v1.63.0");
    assert.doesNotMatch((await report()).stdout, /0\.3 % larger/);
  });

  it("is called safe only up to the newest CDI that was tried", async () => {
    for (const [version, verdict] of [
      ["v1.68.0", "not tried"],
      ["v2.0.0", "not tried"],
      ["4.18.2", "not tried"],
      ["v1.67.3", "safe"],
    ]) {
      await setVersion(version);
      const { status, stdout } = await report();
      assert.match(stdout, new RegExp(`^ {2}decant as the importer +${verdict}`, "m"));
      assert.equal(status, 0, stdout);
    }
  });

  it("is warned of a CDI that is too old, and of decant as the oVirt populator", async () => {
    await setVersion("v1.58.5");
    await assertUnsafe(/^! CDI version +v1.58.5$/m);
    await setVersion("4.18.2");
    assert.equal((await report()).status, 0);
    setImage("OVIRT_POPULATOR_IMAGE", DECANT);
    await assertUnsafe(/^! oVirt populators/m);
    setImage("OVIRT_POPULATOR_IMAGE", "cdi-importer");
  });

  it("is told which objects need CDI's own importer", async () => {
    const add = (group, kind, name, spec) =>
      kubectl("create -f -", { apiVersion: `${group}/v1beta1`, kind, metadata: { name }, spec });
    add("forklift.cdi.kubevirt.io", "OpenstackVolumePopulator", "glance", {});
    for (const [name, spec] of Object.entries({
      cold: {},
      done: { warm: true, archived: true },
      warm: { type: "warm" },
    }))
      add("forklift.konveyor.io", "Plan", name, spec);
    const vddk = {
      url: "https://vcenter.example.org/sdk",
      uuid: "u",
      backingFile: "b",
      secretRef: "s",
      thumbprint: "t",
    };
    const spec = { source: { http: null, vddk }, checkpoints: [{ previous: "", current: "1" }] };
    await create("DataVolume", { metadata: { name: "staged" }, spec });
    const annotations = { "cdi.kubevirt.io/storage.import.vddk.nbdConnection": "nbd://nbd.example.org" };
    await create("DataVolume", { metadata: { name: "nbd", annotations }, spec });
    await setVersion("v1.66.1");
    await assertUnsafe(/^! warm imports that need VDDK .* used by default\/nbd, default\/staged$/m);
    assert.doesNotMatch((await report()).stdout, /with an NBD server/);
    await setVersion("v1.67.0");
    await assertUnsafe(/^! warm imports that need VDDK .* used by default\/staged$/m);
    assert.match((await report()).stdout, /^ {2}warm imports that need VDDK +default\/staged$/m);
    await assertUnsafe(/^! OpenStack populators .* default\/glance$/m);
    await assertUnsafe(/^! warm plans +default\/warm$/m);
    const advice = async () => (await report()).stdout.replaceAll(/\s+/g, " ");
    assert.match(await advice(), /glance Give CDI its own importer back, \S+ in \S+ but first let decant finish/);
    assert.match(await advice(), /staged Give CDI .* but first let decant finish .* again with an NBD server/);
    setImage("IMPORTER_IMAGE", "cdi-importer");
    assert.match(await advice(), /glance Keep CDI's own importer .* default\/staged Keep CDI's own importer/);
    setImage("IMPORTER_IMAGE", DECANT);
  });

  it("hands over exactly decant's CRDs with the manual's command", () => {
    const page = fs.readFileSync(path.join(ROOT, "docs/switching-from-cdi.md"), "utf8");
    const [command] = /kubectl get crd .*decant\.dev\/owner=decant$/m.exec(page);
    const PATH = `${path.dirname(controlPlane.kubectl)}:${process.env["PATH"]}`;
    execFileSync("sh", ["-c", command], {
      env: { PATH, HOME: path.dirname(controlPlane.kubeconfig), KUBECONFIG: controlPlane.kubeconfig },
    });
    assert.deepEqual(
      kubectl("get crd -l decant.dev/owner -o jsonpath={.items[*].metadata.name}").split(" "),
      allCrds()
        .map(({ metadata }) => metadata.name)
        .sort(),
    );
  });

  it("is told after the switch which objects CDI could not take back", async () => {
    kubectl("scale deployment/cdi-deployment --replicas=0");
    const annotated = (name, annotation) => ({ metadata: { name, annotations: { [annotation]: "1" } } });
    await create("DataVolume", annotated("member", "decant.dev/member"));
    await create("DataVolume", annotated("patient", "decant.dev/stall-timeout"));
    const sources = {
      http: { registry: null, http: { url: "https://example.org/os" } },
      layer: { registry: { layer: { matchAnnotations: { a: "b" } } } },
      plain: {},
      private: { registry: { secretRef: "login" } },
    };
    for (const [name, source] of Object.entries(sources))
      await create("DataImportCron", { metadata: { name }, spec: { template: { spec: { source } } } });
    const sizeless = { pvc: null, storage: { resources: null } };
    await create("DataVolume", { metadata: { name: "sizeless" }, spec: sizeless });
    const zoned = { schedule: "CRON_TZ=Europe/Berlin 0 0 * * *", template: { spec: sizeless } };
    await create("DataImportCron", { metadata: { name: "zoned" }, spec: zoned });
    const { stdout } = await report();
    assert.match(stdout, /DataVolumes without a size +default\/sizeless\n {2}crons without a size +default\/zoned\n/);
    assert.match(stdout, /crons with a Secret or CA +default\/private\n/);
    assert.doesNotMatch(stdout, /importer image/);
    assert.match(
      stdout,
      /take back\n {2}unfinished DataVolumes +default\/member\n {2}DataImportCrons +default\/http, default\/layer, default\/zoned\n/,
    );
  });
});
