/**
 * The code and severity of every warning and note. Programs match on the codes, so they never change.
 */

/**
 * - `disk-warning`: the disk may be wrong. Strict mode refuses it, and a PVC records it
 * - `warning`: something did not work as asked, but the disk is right
 * - `disk-note`: a PVC records it, but strict mode accepts it, since a valid disk can cause it
 * - `note`: something was dropped or overruled
 */
export type Severity = "disk-warning" | "warning" | "disk-note" | "note";

/** The usual severity of each code. */
export const WARNING_CODES = {
  ARCHIVE_MEMBER_IGNORED: "disk-warning",
  ARCHIVE_NOTE: "disk-warning",
  CERTIFICATES_LEFT_OUT: "warning",
  CREDENTIALS_UNAVAILABLE: "warning",
  DIGEST_NOT_OF_TARGET: "warning",
  DISK_GROWN: "note",
  IMAGEIO_TRANSFER_LEFT: "warning",
  IMAGE_DISK_IGNORED: "disk-warning",
  IMAGE_LAYER_UNCHECKED: "disk-warning",
  IMAGE_MANIFEST_IGNORED: "disk-warning",
  MIRROR_MAY_CHANGE: "note",
  MODE_NOT_SET: "warning",
  NETRC_DAMAGED: "warning",
  NETRC_OPEN: "warning",
  NOT_RESUMABLE: "note",
  NOT_RESUMED: "note",
  NO_CHECKPOINT: "warning",
  OLD_GPT_REMOVED: "note",
  OLD_SIGNATURE_KEPT: "disk-warning",
  OPENWRT_SIGNATURE_SKIPPED: "note",
  OPTION_UNUSED: "note",
  OVA_DISK_NOT_IN_MANIFEST: "disk-warning",
  OVA_FILE_LEFT_OUT: "disk-warning",
  OVA_ISO_MISSING: "disk-warning",
  OVA_MANIFEST_UNCHECKED: "disk-warning",
  OVA_SIZE_DIFFERS: "disk-warning",
  OVERLAY_APPLIED: "note",
  OVERLAY_PARENT_MOVED: "disk-warning",
  OVF_BLANK_DISKS: "note",
  OVF_CAPACITY_DIFFERS: "note",
  OVF_CD_LEFT_OUT: "note",
  PARALLELS_IN_USE: "disk-warning",
  PARALLELS_ONE_LAYER: "disk-warning",
  PARENT_MODIFIED: "disk-warning",
  PARENT_NOT_VERIFIED: "disk-warning",
  PARTITIONS_NOT_REREAD: "warning",
  PROFILE_NOT_FOUND: "warning",
  QCOW2_BITMAPS_DROPPED: "note",
  QCOW2_CORRUPT: "disk-warning",
  QCOW2_DIRTY: "disk-warning",
  QCOW2_PARTIAL_SECTOR: "disk-warning",
  QCOW2_SNAPSHOTS_DROPPED: "note",
  RAW_IS_WEB_PAGE: "disk-warning",
  RAW_LOOKS_LIKE_IMAGE: "note",
  RAW_PADDED: "note",
  RAW_SHORTER_THAN_LAYOUT: "disk-warning",
  RAW_UNRECOGNISED: "disk-note",
  RESUMED: "note",
  SECTOR_SIZE_DIFFERS: "disk-warning",
  SIGNATURE_NOT_VERIFIED: "note",
  SIZE_IS_DECIMAL: "warning",
  SOURCE_END_UNCONFIRMED: "disk-warning",
  SOURCE_HAS_SNAPSHOT: "disk-warning",
  SOURCE_IN_USE: "disk-warning",
  SOURCE_MAY_BE_PIECE: "disk-warning",
  SOURCE_NOT_DIRECT: "note",
  SOURCE_SEEKS_SLOWLY: "note",
  SOURCE_RESTARTED: "disk-warning",
  TARGET_IS_LOCAL: "warning",
  TARGET_IS_RAW: "warning",
  TARGET_NOTE: "warning",
  THREAD_NOT_STARTED: "note",
  TRANSPORT: "note",
  VHDX_HEADER_DAMAGED: "disk-warning",
  VHDX_LOG_REPLAYED: "disk-warning",
  VHDX_REGION_TABLE_DAMAGED: "disk-warning",
  VMDK_SIZE_DIFFERS: "note",
  VMDK_UNCLEAN: "disk-warning",
  VPC_FOOTER_COPY_DAMAGED: "disk-warning",
  VPC_SIZED_BY_GEOMETRY: "disk-warning",
  VPC_SIZE_DIFFERS: "note",
  VSPHERE_SESSION_LEFT: "warning",
  ZEROS_WRITTEN: "note",
} as const satisfies Record<string, Severity>;

export type WarningCode = keyof typeof WARNING_CODES;

type Rated = { readonly code: string; readonly severity?: Severity | undefined };

/** A code that this release does not know comes from a newer worker, which reports only what concerns the disk. */
export function severityOf({ code, severity }: Rated): Severity {
  return severity ?? (Object.hasOwn(WARNING_CODES, code) ? WARNING_CODES[code as WarningCode] : "disk-warning");
}

export function isNote(item: Rated): boolean {
  return severityOf(item).endsWith("note");
}
