/**
 * The whole capability table, one line per kind of storage. A changed line gives PVCs other access modes than CDI gives them.
 */
import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import { describe, it } from "node:test";
import { capabilitiesOf, isKnownProvisioner } from "../../../../controller/plan/storage-profile/capabilities.ts";
import { storageClass } from "../../../support/cluster/objects.ts";
import { ROOT } from "../../../support/process/run-decant.ts";

const SHORT: Readonly<Record<string, string>> = {
  ReadWriteMany: "RWX",
  ReadWriteOnce: "RWO",
  ReadOnlyMany: "ROX",
  Block: "Block",
  Filesystem: "FS",
};

const FILESYSTEM_TYPE = "csi.storage.k8s.io/fstype";

/** Provisioner, parameters, and what its line in the golden file adds to its name; undefined: it has no line. */
const CLASSES: readonly [string, Record<string, string>, string | undefined][] = [
  ["rancher.io/local-path", { type: "nfs" }, ""],
  ["kubevirt.io.hostpath-provisioner", {}, ""],
  ["kubevirt.io.hostpath-provisioner", { overlayCSI: "" }, "/overlay"],
  ["kubernetes.io/portworx-volume", {}, ""],
  ["kubernetes.io/portworx-volume", { sharedv4_mount_options: "vers=3.0,nolock" }, "/nfs"],
  ["kubernetes.io/portworx-volume", { sharedv4_mount_options: "vers=3.0" }, ""],
  ["kubernetes.io/portworx-volume", { backend: "pure_block" }, ""],
  ["pxd.portworx.com", { sharedv4_mount_options: "nolock,vers=3.0", backend: "pure_block" }, "/nfs"],
  ["pxd.portworx.com", { backend: "pure_block" }, "/pure_block"],
  ["pxd.portworx.com", { backend: "pure_fa_file" }, "/pure_fa_file"],
  ["pxd.portworx.com", { backend: "another" }, ""],
  ["csi.trident.netapp.io", { backendType: "ontap-nas-economy" }, "/ontap-nas"],
  ["csi.trident.netapp.io", { backendType: "ontap-san" }, "/ontap-san"],
  [
    "csi.trident.netapp.io",
    { backendType: "google-cloud-netapp-volumes", selector: "zone=a; performance=flex" },
    "/gcnv-flex",
  ],
  [
    "csi.trident.netapp.io",
    { backendType: "google-cloud-netapp-volumes", selector: "performance=flexible" },
    undefined,
  ],
  ["csi.trident.netapp.io", {}, undefined],
  ["infinibox-csi-driver", { storage_protocol: "iscsi" }, "/iscsiorfibrechannel"],
  ["infinibox-csi-driver", { storage_protocol: "fc" }, "/iscsiorfibrechannel"],
  ["infinibox-csi-driver", { storage_protocol: "nvme" }, "/nvme"],
  ["infinibox-csi-driver", { storage_protocol: "nfs" }, "/nfs"],
  ["infinibox-csi-driver", { storage_protocol: "nfs_treeq" }, "/nfs"],
  ["infinibox-csi-driver", {}, undefined],
  ["csi.vsphere.vmware.com", { [FILESYSTEM_TYPE]: "nfs4" }, "/nfs"],
  ["csi.vsphere.vmware.com", { [FILESYSTEM_TYPE]: "ext4" }, ""],
  ["csi-unity.dellemc.com", { protocol: "NFS" }, "/nfs"],
  ["csi-unity.dellemc.com", { protocol: "iSCSI" }, ""],
  ["csi.huawei.com", { protocol: "nfs" }, "/nfs"],
  ["csi.huawei.com", { protocol: "NFS" }, ""],
  ["csi-powerstore.dellemc.com", { [FILESYSTEM_TYPE]: "nfs" }, "/nfs"],
  ["csi-vxflexos.dellemc.com", { [FILESYSTEM_TYPE]: "nfs" }, "/nfs"],
  ["csi-powermax.dellemc.com", { [FILESYSTEM_TYPE]: "nfs" }, "/nfs"],
  ["csi-powermax.dellemc.com", { [FILESYSTEM_TYPE]: "nfs4" }, ""],
  ["driver.longhorn.io", { migratable: "true", nfsOptions: "x", fsType: "ext4" }, "/migratable"],
  ["driver.longhorn.io", { migratable: "false", nfsOptions: "x", fsType: "ext4" }, "/nfs"],
  ["driver.longhorn.io", { fsType: "ext4" }, "/fs"],
  ["driver.longhorn.io", {}, ""],
  ["ebs.csi.aws.com", { type: "io1" }, "/io1"],
  ["ebs.csi.aws.com", { type: "io2" }, "/io2"],
  ["ebs.csi.aws.com", { type: "gp2" }, "/gp"],
  ["ebs.csi.aws.com", { type: "gp3" }, "/gp"],
  ["ebs.csi.aws.com", { type: "st1" }, ""],
  ["pd.csi.storage.gke.io", { type: "hyperdisk-balanced" }, "/hyperdisk"],
  ["pd.csi.storage.gke.io", { type: "hyperdisk-balanced-high-availability" }, "/hyperdisk"],
  ["io.openebs.csi-mayastor", { rwxBlock: "false" }, ""],
  ["io.openebs.csi-mayastor", { rwxBlock: "true" }, "/rwx-block"],
  ["pd.csi.storage.gke.io", { type: "pd-ssd" }, ""],
  ["csi.san.synology.com", {}, "/iscsi"],
  ["csi.san.synology.com", { protocol: "iscsi" }, "/iscsi"],
  ["csi.san.synology.com", { protocol: "smb" }, "/smb"],
  ["csi.san.synology.com", { protocol: "nfs" }, "/nfs"],
  ["csi.san.synology.com", { protocol: "nfs_treeq" }, "/nfs"],
  ["csi.san.synology.com", { protocol: "nvme" }, undefined],
  ["vpc.file.csi.ibm.io", {}, ""],
  ["vpc.file.csi.ibm.io", { profile: "rfs" }, "/rfs"],
  ["vpc.file.csi.ibm.io", { profile: "dp2" }, "/dp2"],
  ["vpc.file.csi.ibm.io", { profile: "rfs", vmState: "true" }, "/rfs-rwo"],
  ["vpc.file.csi.ibm.io", { profile: "dp2", vmState: "true" }, "/dp2-rwo"],
  ["vpc.file.csi.ibm.io", { profile: "other", vmState: "true" }, ""],
];

function lineOf(name: string, provisioner: string, parameters = {}): string {
  const found = capabilitiesOf(storageClass({ provisioner, parameters }));
  const sets = (found?.sets ?? []).map(({ accessModes = [], volumeMode = "" }) => {
    return `${accessModes.map((mode) => SHORT[mode]).join(",")}/${SHORT[volumeMode]}`;
  });
  const columns = [
    sets.join(" "),
    found?.cloneStrategy,
    found?.cronFormat,
    found?.minimumSize,
    found?.readWriteOnceForCron === true ? "yes" : "",
  ];
  return [name, ...columns.map((column) => column || "-")].join(" | ");
}

const nameOf = (line: string) => line.split(" | ")[0];

describe("capabilitiesOf", () => {
  const file = path.join(ROOT, "test/golden/storage-capabilities.txt");
  const lines = fs.readFileSync(file, "utf8").trimEnd().split("\n");

  it("matches the golden table", () => {
    const found = lines.map(nameOf).map((name) => {
      const [provisioner = name, parameters] = CLASSES.find(([one, , suffix]) => one + suffix === name) ?? [];
      return lineOf(name, provisioner, parameters);
    });
    assert.deepEqual(found, lines);
  });

  for (const [provisioner, parameters, suffix] of CLASSES) {
    it(`${suffix === undefined ? "does not know" : "knows"} ${provisioner} with ${JSON.stringify(parameters)}`, () => {
      assert.ok(isKnownProvisioner(provisioner));
      if (suffix === undefined) assert.equal(capabilitiesOf(storageClass({ provisioner, parameters })), undefined);
      else assert.ok(lines.includes(lineOf(provisioner + suffix, provisioner, parameters)));
    });
  }

  it("does not know any other provisioner", () => {
    for (const provisioner of ["example.org/unknown", "toString"]) {
      assert.equal(capabilitiesOf(storageClass({ provisioner })), undefined);
      assert.ok(!isKnownProvisioner(provisioner));
    }
  });
});
