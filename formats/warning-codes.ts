/**
 * The code and severity of every warning and note. Programs match on the codes, so they never change.
 */

/**
 * - `refusal`: there is evidence that the disk is wrong. It is refused, unless the user accepts that code
 * - `disk-warning`: the disk may be wrong. Strict mode refuses it, and a PVC records it
 * - `warning`: something did not work as asked, but the disk is right
 * - `disk-note`: a PVC records it, but strict mode accepts it, since a valid disk can cause it
 * - `note`: something was dropped or overruled
 */
export type Severity = "refusal" | "disk-warning" | "warning" | "disk-note" | "note";

/** The usual severity of each code. */
export const WARNING_CODES = {
  ARCHIVE_MEMBER_IGNORED: "refusal",
  ARCHIVE_NOTE: "disk-warning",
  ARCHIVE_UNTERMINATED: "refusal",
  CERTIFICATES_LEFT_OUT: "warning",
  CHANGE_TRACKING_OFF: "warning",
  CHANGE_TRACKING_RESET: "warning",
  CREDENTIALS_UNAVAILABLE: "warning",
  DIGEST_NOT_OF_TARGET: "warning",
  DISK_GROWN: "note",
  IMAGEIO_TRANSFER_LEFT: "warning",
  IMAGE_DISK_IGNORED: "refusal",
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
  SOURCE_UNVERSIONED: "note",
  OVA_DISK_NOT_IN_MANIFEST: "disk-warning",
  OVA_FILE_LEFT_OUT: "disk-warning",
  OVA_ISO_MISSING: "disk-warning",
  OVA_MANIFEST_UNCHECKED: "disk-warning",
  OVA_SIZE_DIFFERS: "disk-warning",
  OVERLAY_APPLIED: "note",
  OVERLAY_PARENT_MOVED: "refusal",
  OVF_BLANK_DISKS: "note",
  OVF_CAPACITY_DIFFERS: "note",
  OVF_CD_LEFT_OUT: "note",
  OVF_DISK_EMPTY: "refusal",
  PARALLELS_IN_USE: "disk-warning",
  PARALLELS_ONE_LAYER: "disk-warning",
  PARALLELS_SEVERAL_FILES: "refusal",
  PARENT_MODIFIED: "disk-warning",
  PARENT_NOT_VERIFIED: "disk-warning",
  PARTITIONS_NOT_REREAD: "warning",
  QCOW2_BITMAPS_DROPPED: "note",
  QCOW2_CORRUPT: "refusal",
  QCOW2_DIRTY: "note",
  QCOW2_PARTIAL_SECTOR: "disk-warning",
  QCOW2_SNAPSHOTS_DROPPED: "note",
  RAW_IS_WEB_PAGE: "refusal",
  RAW_LOOKS_LIKE_IMAGE: "note",
  RAW_PADDED: "note",
  RAW_SHORTER_THAN_LAYOUT: "refusal",
  RAW_UNRECOGNISED: "disk-note",
  RESUMED: "note",
  SECTOR_SIZE_DIFFERS: "disk-warning",
  SIGNATURE_NOT_VERIFIED: "note",
  SIZE_IS_DECIMAL: "warning",
  SOURCE_ENDS_IN_SECTOR: "refusal",
  SOURCE_END_UNCONFIRMED: "refusal",
  SOURCE_HAS_SNAPSHOT: "refusal",
  SOURCE_IN_USE: "refusal",
  SOURCE_MAY_BE_PIECE: "refusal",
  SOURCE_NOT_DIRECT: "note",
  SOURCE_SEEKS_SLOWLY: "note",
  SOURCE_UNFINISHED: "refusal",
  SOURCE_RESTARTED: "disk-warning",
  TARGET_IN_USE: "refusal",
  TARGET_NOTE: "warning",
  THREAD_NOT_STARTED: "note",
  TRANSPORT: "note",
  VHDX_HEADER_DAMAGED: "disk-warning",
  VHDX_LOG_REPLAYED: "disk-warning",
  VHDX_REGION_TABLE_DAMAGED: "disk-warning",
  VMDK_SIZE_DIFFERS: "note",
  VMDK_UNCLEAN: "disk-warning",
  VPC_FOOTER_COPY_DAMAGED: "disk-warning",
  VPC_SIZED_BY_GEOMETRY: "refusal",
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

/** Whether the disk may be wrong. */
export function isDiskWarning(item: Rated): boolean {
  return ["refusal", "disk-warning"].includes(severityOf(item));
}

export function isNote(item: Rated): boolean {
  return severityOf(item).endsWith("note");
}

/** The codes that a user accepts. Each text may hold several, separated by commas. */
export type Accepted = string | readonly string[] | undefined;

export function acceptedCodes(...lists: readonly Accepted[]): string[] {
  return lists.flatMap((list) => [list ?? []].flat()).flatMap((text) => text.toUpperCase().match(/[^\s,]+/g) ?? []);
}
