/** The annotations that a user can edit on a DataVolume, and that reach its worker as environment variables. */
import { MAX_OVERLAY_LIST_LENGTH } from "../../importer/contract/overlay-list.ts";
import type { SettingName } from "../../importer/contract/settings.ts";
import type { ANNOTATIONS, Operation } from "./names.ts";

interface WorkerAnnotation {
  /**
   * The annotation's key in ANNOTATIONS. It cannot be renamed, because it goes into hashes that are stored on pods and
   * PVCs.
   */
  readonly key: keyof typeof ANNOTATIONS;
  readonly variable: SettingName;
  readonly operations: readonly Operation[];
  /**
   * If true, editing the annotation replaces the worker and drops its result. If false, an edit replaces the worker
   * only while it is failing.
   */
  readonly affectsDisk: boolean;
  /** In bytes. A longer value is cut. */
  readonly maxLength: number;
}

const PATH_MAX = 4096;

/** An annotation that selects the disk of an import or upload. */
const SELECTOR = { operations: ["import", "upload"], affectsDisk: true, maxLength: PATH_MAX } as const;
/** A number or truth value that leaves the disk as it is. */
const TUNING = { ...SELECTOR, affectsDisk: false, maxLength: 16 } as const;

const ROWS = [
  { ...SELECTOR, key: "format", variable: "DECANT_FORMAT" },
  { ...SELECTOR, key: "member", variable: "DECANT_MEMBER" },
  { ...SELECTOR, key: "strict", variable: "DECANT_STRICT", maxLength: 16 },
  { ...SELECTOR, key: "accept", variable: "DECANT_ACCEPT" },
  // A cut list would import an older state of the disk, so it is cut at twice the length that the worker accepts.
  {
    ...SELECTOR,
    key: "overlays",
    variable: "DECANT_OVERLAYS",
    operations: ["import"],
    maxLength: 2 * MAX_OVERLAY_LIST_LENGTH,
  },
  { ...TUNING, key: "stallTimeout", variable: "DECANT_STALL_SECONDS" },
  { ...TUNING, key: "limitRate", variable: "DECANT_LIMIT_RATE" },
] as const satisfies readonly WorkerAnnotation[];

type Key = (typeof ROWS)[number]["key"];

/** The values of the annotations in WORKER_ANNOTATIONS, by key. */
export type Overrides = { readonly [key in Key]?: string | undefined };

export const WORKER_ANNOTATIONS: readonly (WorkerAnnotation & { readonly key: Key })[] = ROWS;
