/**
 * The annotations that a user can edit on a DataVolume, and that reach its worker as variables.
 */
import { MAX_OVERLAY_LIST_LENGTH } from "../../importer/contract/overlay-list.ts";
import type { SettingName } from "../../importer/contract/settings.ts";
import type { ANNOTATIONS, Operation } from "./names.ts";

interface WorkerAnnotation {
  /** Its key in ANNOTATIONS. Stored request hashes include it, so it cannot be renamed. */
  readonly key: keyof typeof ANNOTATIONS;
  readonly variable: SettingName;
  readonly operations: readonly Operation[];
  /** If so, an edit replaces any worker and drops its result. Otherwise it replaces only one that fails. */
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
  // A list that was cut must still be too long for the worker, which would otherwise restore an older state.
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

/** The values of these annotations. */
export type Overrides = { readonly [key in Key]?: string | undefined };

export const WORKER_ANNOTATIONS: readonly (WorkerAnnotation & { readonly key: Key })[] = ROWS;
