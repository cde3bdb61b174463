/**
 * What the storage behind a StorageClass can do: one table of provisioners, conditions on their parameters, and capabilities.
 *
 * The facts were collected from storage vendors by KubeVirt's Containerized Data Importer (CDI), so a class gets the same
 * defaults under either controller.
 */
import type { ClaimPropertySet, CloneStrategy } from "../../api/cdi.ts";
import type { StorageClass } from "../../api/kube.ts";

export interface Capabilities {
  /** The supported combinations of access modes and volume mode, in order of preference. */
  readonly sets: readonly ClaimPropertySet[];
  readonly cloneStrategy?: CloneStrategy;
  /** The format in which a DataImportCron keeps its imports. The default is a PVC. */
  readonly cronFormat?: "snapshot";
  /** The smallest volume size, as a Kubernetes quantity. */
  readonly minimumSize?: string;
  /** If true, a DataImportCron's imports default to ReadWriteOnce, whatever `sets` prefers. */
  readonly readWriteOnceForCron?: boolean;
  /** If true, the driver binds a clone before it has copied the data, and only attaching the volume waits for that. */
  readonly copiesAfterBinding?: boolean;
}

/**
 * A condition on a StorageClass parameter: a pattern that it must match, or a list of allowed values, in which
 * undefined means unset.
 */
type Condition = RegExp | readonly (string | undefined)[];

type Row = readonly [
  provisioners: string | readonly string[],
  parameters: Readonly<Record<string, Condition>>,
  capabilities: Capabilities,
];

const RWX_BLOCK: ClaimPropertySet = { accessModes: ["ReadWriteMany"], volumeMode: "Block" };
const RWO_BLOCK: ClaimPropertySet = { accessModes: ["ReadWriteOnce"], volumeMode: "Block" };
const ROX_BLOCK: ClaimPropertySet = { accessModes: ["ReadOnlyMany"], volumeMode: "Block" };
const RWX_FILE: ClaimPropertySet = { accessModes: ["ReadWriteMany"], volumeMode: "Filesystem" };
const RWO_FILE: ClaimPropertySet = { accessModes: ["ReadWriteOnce"], volumeMode: "Filesystem" };
const ROX_FILE: ClaimPropertySet = { accessModes: ["ReadOnlyMany"], volumeMode: "Filesystem" };

/** The usual kinds of storage. */
const DISK = { sets: [RWO_BLOCK, RWO_FILE] };
const SHARED_DISK = { sets: [RWX_BLOCK, RWO_BLOCK, RWO_FILE] };
const SHARED_FILES = { sets: [RWX_FILE, RWO_FILE] };
const SAN = { sets: [RWX_BLOCK, RWO_BLOCK, RWO_FILE, ROX_BLOCK, ROX_FILE] };
const NAS = { sets: [RWX_FILE, RWO_FILE, ROX_FILE] };
const PORTWORX = { sets: [RWX_BLOCK, RWX_FILE, RWO_BLOCK, RWO_FILE] };

const CLONES = { cloneStrategy: "csi-clone" } as const;
const COPIES = { cloneStrategy: "copy" } as const;
const SNAPSHOTS = { cloneStrategy: "snapshot", cronFormat: "snapshot" } as const;
/** Longhorn's CreateVolume returns at once, and its ControllerPublishVolume waits (longhorn-manager, csi/controller_server.go). */
const LATE = { copiesAfterBinding: true };

const ANY = {};
const FS_TYPE = "csi.storage.k8s.io/fstype";
const NFS_V3 = { sharedv4_mount_options: /^(?=.*vers=3\.0)(?=.*nolock)/s };

/** The first row that matches decides. */
// oxfmt-ignore
const TABLE: readonly Row[] = [
  // Local volumes and plain NFS
  ["kubevirt.io.hostpath-provisioner", { overlayCSI: /^/ }, { sets: [RWX_FILE] }],
  [["kubevirt.io.hostpath-provisioner", "kubevirt.io/hostpath-provisioner"], ANY, { sets: [RWO_FILE] }],
  [["k8s.io/minikube-hostpath", "microk8s.io/hostpath", "docker.io/hostpath"], ANY, { sets: [RWO_FILE] }],
  [["rancher.io/local-path", "openebs.io/local", "directpv-min-io"], ANY, { sets: [RWO_FILE] }],
  [["topolvm.io", "topolvm.cybozu.com"], ANY, { ...DISK, ...COPIES }],
  [["nfs.csi.k8s.io", "k8s-sigs.io/nfs-subdir-external-provisioner"], ANY, { sets: [RWX_FILE] }],

  // Software-defined storage
  ["kubernetes.io/rbd", ANY, SHARED_DISK],
  ["rbd.csi.ceph.com", ANY, { ...SHARED_DISK, ...CLONES }],
  [["rook-ceph.rbd.csi.ceph.com", "openshift-storage.rbd.csi.ceph.com"], ANY, { ...SHARED_DISK, ...CLONES, cronFormat: "snapshot" }],
  [["cephfs.csi.ceph.com", "rook-ceph.cephfs.csi.ceph.com", "openshift-storage.cephfs.csi.ceph.com"], ANY, { ...SHARED_FILES, ...CLONES }],
  ["driver.longhorn.io", { migratable: ["true"] }, { sets: [RWX_BLOCK, RWO_BLOCK], ...LATE }],
  ["driver.longhorn.io", { nfsOptions: /./s }, { ...SHARED_FILES, ...LATE }],
  ["driver.longhorn.io", { fsType: /./s }, { sets: [RWO_FILE], ...LATE }],
  ["driver.longhorn.io", ANY, { sets: [RWO_BLOCK], ...LATE }],
  ["kubesan.gitlab.io", ANY, { sets: [RWX_BLOCK, ROX_BLOCK, RWO_BLOCK, RWO_FILE], ...CLONES }],
  ["linstor.csi.linbit.com", ANY, SAN],
  ["io.openebs.csi-mayastor", { rwxBlock: ["true"] }, SHARED_DISK],
  ["io.openebs.csi-mayastor", ANY, DISK],
  ["kubernetes.io/portworx-volume", NFS_V3, SHARED_FILES],
  ["kubernetes.io/portworx-volume", ANY, PORTWORX],
  ["pxd.portworx.com", NFS_V3, { ...SHARED_FILES, ...CLONES }],
  ["pxd.portworx.com", { backend: ["pure_fa_file"] }, { ...SHARED_FILES, ...CLONES }],
  ["pxd.portworx.com", { backend: ["pure_block"] }, { ...SHARED_DISK, ...CLONES }],
  ["pxd.portworx.com", ANY, { ...PORTWORX, ...CLONES }],
  [["storageos", "kubernetes.io/storageos"], ANY, { sets: [RWO_FILE] }],

  // Clouds and hypervisors
  ["ebs.csi.aws.com", { type: ["gp2", "gp3"] }, { ...DISK, minimumSize: "1Gi" }],
  ["ebs.csi.aws.com", { type: ["io1"] }, { sets: [RWO_BLOCK], minimumSize: "4Gi" }],
  ["ebs.csi.aws.com", { type: ["io2"] }, { ...SHARED_DISK, minimumSize: "4Gi" }],
  [["ebs.csi.aws.com", "kubernetes.io/aws-ebs"], ANY, { sets: [RWO_BLOCK] }],
  ["efs.csi.aws.com", ANY, SHARED_FILES],
  [["disk.csi.azure.com", "kubernetes.io/azure-disk"], ANY, { sets: [RWO_BLOCK] }],
  [["file.csi.azure.com", "kubernetes.io/azure-file"], ANY, { sets: [RWX_FILE] }],
  ["pd.csi.storage.gke.io", { type: ["hyperdisk-balanced", "hyperdisk-balanced-high-availability"] }, { ...SHARED_DISK, ...SNAPSHOTS, minimumSize: "4Gi", readWriteOnceForCron: true }],
  ["pd.csi.storage.gke.io", ANY, { ...DISK, ...SNAPSHOTS, readWriteOnceForCron: true }],
  ["kubernetes.io/gce-pd", ANY, DISK],
  ["vpc.block.csi.ibm.io", ANY, { ...DISK, ...COPIES }],
  ["vpc.file.csi.ibm.io", { profile: ["dp2"], vmState: ["true"] }, { sets: [RWO_FILE], ...SNAPSHOTS, minimumSize: "10Gi" }],
  ["vpc.file.csi.ibm.io", { profile: ["dp2"] }, { ...SHARED_FILES, ...SNAPSHOTS, minimumSize: "10Gi" }],
  ["vpc.file.csi.ibm.io", { profile: ["rfs"], vmState: ["true"] }, { sets: [RWO_FILE], ...SNAPSHOTS, minimumSize: "1Gi" }],
  ["vpc.file.csi.ibm.io", { profile: ["rfs"] }, { ...SHARED_FILES, ...SNAPSHOTS, minimumSize: "1Gi" }],
  ["vpc.file.csi.ibm.io", ANY, { ...SHARED_FILES, ...SNAPSHOTS }],
  ["blockvolume.csi.oraclecloud.com", ANY, { ...SHARED_DISK, ...CLONES }],
  [["cinder.csi.openstack.org", "csi.ovirt.org"], ANY, DISK],
  ["manila.csi.openstack.org", ANY, { sets: [RWX_FILE] }],
  ["csi.vsphere.vmware.com", { [FS_TYPE]: /nfs/ }, { sets: [RWX_FILE, RWO_BLOCK, RWO_FILE] }],
  ["csi.vsphere.vmware.com", ANY, DISK],

  // Storage arrays
  ["csi-isilon.dellemc.com", ANY, { ...NAS, ...CLONES }],
  [["csi-powermax.dellemc.com", "csi-powerstore.dellemc.com", "csi-vxflexos.dellemc.com"], { [FS_TYPE]: ["nfs"] }, NAS],
  ["csi-powermax.dellemc.com", ANY, { sets: [RWX_BLOCK, RWO_BLOCK, RWO_FILE, ROX_BLOCK], ...CLONES }],
  ["csi-powerstore.dellemc.com", ANY, { sets: [RWX_BLOCK, RWO_BLOCK, RWO_FILE, ROX_BLOCK], ...COPIES }],
  ["csi-vxflexos.dellemc.com", ANY, { ...SAN, ...CLONES }],
  ["csi-unity.dellemc.com", { protocol: /^nfs$/i }, NAS],
  ["csi-unity.dellemc.com", ANY, SAN],
  ["hspc.csi.hitachi.com", ANY, { ...SHARED_DISK, ...CLONES, minimumSize: "1Gi" }],
  ["csi.hpe.com", ANY, { ...SHARED_DISK, ...CLONES }],
  ["xspc.csi.hpe.com", ANY, { sets: [], minimumSize: "1Gi" }],
  ["csi.huawei.com", { protocol: ["nfs"] }, NAS],
  ["csi.huawei.com", ANY, SAN],
  ["block.csi.ibm.com", ANY, { ...SHARED_DISK, ...CLONES }],
  ["spectrumscale.csi.ibm.com", ANY, { ...SHARED_FILES, ...CLONES }],
  ["infinibox-csi-driver", { storage_protocol: ["iscsi", "fc", "nvme"] }, { ...SHARED_DISK, ...CLONES }],
  ["infinibox-csi-driver", { storage_protocol: ["nfs", "nfs_treeq"] }, { ...SHARED_FILES, ...CLONES }],
  ["csi.trident.netapp.io", { backendType: /^ontap-nas/ }, { ...SHARED_FILES, ...SNAPSHOTS }],
  ["csi.trident.netapp.io", { backendType: /^ontap-san/ }, { sets: [RWX_BLOCK], ...SNAPSHOTS }],
  ["csi.trident.netapp.io", { backendType: ["google-cloud-netapp-volumes"], selector: /(?:^|[;,])\s*performance=flex\s*(?:[;,]|$)/ }, { ...SHARED_FILES, ...SNAPSHOTS, minimumSize: "1Gi" }],
  ["csi.san.synology.com", { protocol: [undefined, "", "iscsi"] }, { ...SHARED_DISK, ...CLONES, minimumSize: "1Gi" }],
  ["csi.san.synology.com", { protocol: ["smb", "nfs", "nfs_treeq"] }, { ...SHARED_FILES, ...CLONES, minimumSize: "1Gi" }],
];

/** @returns undefined if no row of the table matches the class's provisioner and parameters */
export function capabilitiesOf({ provisioner, parameters = {} }: StorageClass): Capabilities | undefined {
  const holds = ([name, condition]: [string, Condition]): boolean => {
    const value = parameters[name];
    return condition instanceof RegExp ? value !== undefined && condition.test(value) : condition.includes(value);
  };
  return rowsOf(provisioner).find(([, conditions]) => Object.entries(conditions).every(holds))?.[2];
}

export function isKnownProvisioner(provisioner: string): boolean {
  return rowsOf(provisioner).length > 0;
}

function rowsOf(provisioner: string): Row[] {
  return TABLE.filter(([provisioners]) =>
    typeof provisioners === "string" ? provisioners === provisioner : provisioners.includes(provisioner),
  );
}

/**
 * False for provisioners of buckets or snapshots. They provide no disks, so their StorageProfiles may stay incomplete.
 */
export function providesDisks(provisioner: string): boolean {
  return !/\/(?:bucket|obc)$|^stork-snapshot$/.test(provisioner);
}
