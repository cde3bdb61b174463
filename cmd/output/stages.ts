/**
 * Formats a run's time per stage, separating work from waiting.
 */
import type { Stages } from "../../importer/api/types.ts";

/** The display name and kind of each stage. */
export const STAGES: readonly {
  readonly key: keyof Stages;
  readonly name: string;
  readonly kind: "wait" | "work";
}[] = [
  { key: "sourceWaitMs", name: "source", kind: "wait" },
  { key: "readMs", name: "read", kind: "work" },
  { key: "unwrapMs", name: "unwrap", kind: "work" },
  { key: "decodeMs", name: "decode", kind: "work" },
  { key: "zeroSearchMs", name: "zero search", kind: "work" },
  { key: "compressMs", name: "compress", kind: "work" },
  { key: "writeMs", name: "write", kind: "work" },
  { key: "flushMs", name: "flush", kind: "wait" },
];

/** For example `worked: read 0.10 s, write 0.50 s; waited: flush 0.20 s`. Stages under 5 ms are omitted. */
export function stagesText(stages: Stages): string {
  const ms = { compressMs: 0, ...stages };
  const parts = (["work", "wait"] as const).map((kind) => {
    const rows = STAGES.filter((stage) => stage.kind === kind && ms[stage.key] >= 5);
    const list = rows.map(({ name, key }) => `${name} ${(ms[key] / 1000).toFixed(2)} s`).join(", ");
    return list === "" ? "" : `${kind}ed: ${list}`;
  });
  return parts.filter((part) => part !== "").join("; ");
}
