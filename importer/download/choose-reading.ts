/**
 * Chooses how a download is read: by range requests, in order through a kept copy, or as a plain stream.
 */

export interface ReadingFacts {
  /** Ranges are only `possible` for a small file, or a link that may expire. */
  readonly ranges: "unusable" | "possible" | "preferred";
  /** A checksum, a codec or an archive needs every byte in order. */
  readonly needsOrder: boolean;
  /** The import is resumable, and reading in order would lose its checkpoint or need a spill file. */
  readonly reliesOnRanges: boolean;
  /** A copy was `saved` by an earlier run, or is `needed` because the target keeps no checkpoints. */
  readonly copy: "none" | "allowed" | "saved" | "needed";
}

export function chooseReading(facts: ReadingFacts): "ranges" | "copy" | "stream" {
  const inOrder = facts.copy === "none" ? "stream" : "copy";
  if (facts.needsOrder || facts.ranges === "unusable" || facts.copy === "needed") return inOrder;
  if (facts.reliesOnRanges) return "ranges";
  return facts.ranges === "preferred" && facts.copy !== "saved" ? "ranges" : inOrder;
}
