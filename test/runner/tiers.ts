/**
 * The test tiers. Every test file is in exactly one; a file that neither a pattern nor costly-files.ts names is in `fast`.
 */
import path from "node:path";
import { COSTLY_FILES } from "./costly-files.ts";

export const TIERS = ["fast", "integration", "package", "cluster", "slow", "virtctl"] as const;

export type Tier = (typeof TIERS)[number];

/** The first match decides. */
const PATTERNS: readonly (readonly [pattern: string, tier: Tier])[] = [
  ["test/cluster/**", "cluster"],
  ["test/slow/**", "slow"],
  // test/formats streams small images of each kind.
  ["test/oracle/streams.test.ts", "slow"],
  ["test/virtctl/**", "virtctl"],
  ["test/{package,image,companions}/**", "package"],
  // Chromium cancels its requests when a pod adds a network interface, so these cannot run beside the cluster.
  ["test/{e2e/upload-page,cmd/bench/result-page}.test.ts", "package"],
  // A sample of whole processes and of the oracles.
  ["test/{e2e/urls,worker/formats,worker/transfer-sample,oracle/tar-stream}.test.ts", "fast"],
  ["test/{e2e,worker,inputs,regressions,oracle,hostile}/**", "integration"],
];

export const COSTLY = new Set(
  Object.entries(COSTLY_FILES).flatMap(([folder, names]) =>
    names.map((name) => path.join("test", folder, `${name}.test.ts`)),
  ),
);

const known = new Map<string, Tier>();

export function tierOf(file: string): Tier {
  const byPlace = () => PATTERNS.find(([pattern]) => path.matchesGlob(file, pattern))?.[1] ?? "fast";
  return COSTLY.has(file) ? "integration" : known.getOrInsertComputed(file, byPlace);
}
