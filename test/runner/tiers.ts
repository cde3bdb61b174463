/**
 * The test tiers. Every test file is in exactly one; a file that no pattern names is in `fast`.
 */
import path from "node:path";

export const TIERS = ["fast", "integration", "package", "cluster", "slow", "virtctl"] as const;

export type Tier = (typeof TIERS)[number];

/** The first match decides. */
const PATTERNS: readonly (readonly [pattern: string, tier: Tier])[] = [
  ["test/cluster/**", "cluster"],
  ["test/slow/**", "slow"],
  // test/formats streams small images of each kind.
  ["test/oracle/streams.test.ts", "slow"],
  ["test/virtctl/**", "virtctl"],
  // A sample of whole processes, so that the fast tier covers the command line and the worker.
  ["test/e2e/{urls,interrupted,threads}.test.ts", "fast"],
  ["test/worker/{formats,archive,progress,signals,transfer-sample}.test.ts", "fast"],
  ["test/{package,image,companions}/**", "package"],
  // Every output format, warning and piece of advice.
  [
    "test/e2e/{output-formats,table-formats,qcow2-output,disk-warnings,advice,advised-options,real-images}.test.ts",
    "integration",
  ],
  ["test/e2e/**", "integration"],
  // They need a Go program, a registry or a browser.
  ["test/{importer/sources/s3/s3,importer/sources/gcs/gcs,bench/servers,cmd/bench/result-page}.test.ts", "integration"],
  // Slow whole processes.
  ["test/{hostile/bombs,regressions/{target,s3}-cases}.test.ts", "integration"],
  // A sample of the collections of cases.
  ["test/{inputs/user-input,regressions/vmdk-cases,oracle/tar-stream,hostile/aliasing}.test.ts", "fast"],
  // Slow, but indifferent to other load, so CI runs them while the cluster tests wait.
  ["test/worker/**", "integration"],
  ["test/controller/{isolation,simulation,upload-simulation,crashes,reconcile/storage-classes}.test.ts", "integration"],
  ["test/controller/plan/data-volume/{crash,clone/crash,hostile-annotations}.test.ts", "integration"],
  ["test/{bench/corpus,cmd/bench/peers}.test.ts", "integration"],
  // Large collections of inputs.
  ["test/{inputs,regressions,oracle,hostile}/**", "integration"],
  ["test/formats/codecs/{skipped-zeros,xz/zero-blocks}.test.ts", "integration"],
  ["test/importer/download/random-server.test.ts", "integration"],
];

export function tierOf(file: string): Tier {
  return PATTERNS.find(([pattern]) => path.matchesGlob(file, pattern))?.[1] ?? "fast";
}
