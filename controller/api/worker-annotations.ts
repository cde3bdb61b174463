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

const ROWS = [
  {
    key: "format",
    variable: "DECANT_FORMAT",
    operations: ["import", "upload"],
    affectsDisk: true,
    maxLength: PATH_MAX,
  },
  {
    key: "member",
    variable: "DECANT_MEMBER",
    operations: ["import", "upload"],
    affectsDisk: true,
    maxLength: PATH_MAX,
  },
  {
    key: "strict",
    variable: "DECANT_STRICT",
    operations: ["import", "upload"],
    affectsDisk: true,
    maxLength: 16,
  },
  // maxLength is twice the length that the worker accepts, so the worker refuses any list that was cut to maxLength. A
  // cut list lacks its last overlays, and would import an older state of the disk.
  {
    key: "overlays",
    variable: "DECANT_OVERLAYS",
    operations: ["import"],
    affectsDisk: true,
    maxLength: 2 * MAX_OVERLAY_LIST_LENGTH,
  },
  {
    key: "stallTimeout",
    variable: "DECANT_STALL_SECONDS",
    operations: ["import", "upload"],
    affectsDisk: false,
    maxLength: 16,
  },
] as const satisfies readonly WorkerAnnotation[];

type Key = (typeof ROWS)[number]["key"];

/** The values of the annotations in WORKER_ANNOTATIONS, by key. */
export type Overrides = { readonly [key in Key]?: string | undefined };

export const WORKER_ANNOTATIONS: readonly (WorkerAnnotation & { readonly key: Key })[] = ROWS;
