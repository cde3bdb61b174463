/**
 * The words in which phases and events name an operation, as CDI has them.
 */
import type { Operation } from "../../api/names.ts";

export const WORDING = {
  import: { title: "Import", past: "imported" },
  upload: { title: "Upload", past: "uploaded" },
  clone: { title: "Clone", past: "cloned" },
} as const satisfies Record<Operation, { title: string; past: string }>;

export function pausedText(claimName: string): string {
  return `Multistage import into PVC ${claimName} is paused`;
}
