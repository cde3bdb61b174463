/**
 * Has the kernel read a scattered image's next window into the page cache, in file order, while the jobs of the current
 * window run in disk order. Slow storage then gets fewer and longer requests, and a hard disk seeks less.
 */
import { KIB, MIB } from "../../../formats/helpers/bytes.ts";
import type { Span } from "../../io/pieces.ts";
import { readMachine } from "../../system/machine/machine.ts";
import type { LocalJob } from "./local-jobs.ts";

/** Windows start short, so that writing starts at once, and then double. */
const FIRST_WINDOW = 16 * MIB;
const MAX_WINDOW = 256 * MIB;
/** Two windows and their gaps must stay cached beside the target's dirty pages. */
const MEMORY_SHARE = 1 / 8;

/** A network volume transfers about this much in the time that another request would cost. */
const MAX_PREFETCH_GAP = 128 * KIB;
/** A read of this length is efficient as it is. */
const LONG_READ = 512 * KIB;

/** Yields the same jobs. With each, it passes a share of the next window's ranges to `advise`. */
export function* prefetching(
  jobs: Iterator<LocalJob>,
  advise: (range: Span) => void,
  freeMemory = readMachine().freeMemory,
): Generator<LocalJob> {
  const longest = Math.max(FIRST_WINDOW, Math.min(MAX_WINDOW, freeMemory * MEMORY_SHARE));
  let window = takeWindow(jobs, FIRST_WINDOW);
  for (const range of scatteredRanges(window, longest)) advise(range);
  for (let length = FIRST_WINDOW; window.length > 0;) {
    length = Math.min(longest, 2 * length);
    const next = takeWindow(jobs, length);
    const ranges = scatteredRanges(next, longest);
    const share = Math.ceil(ranges.length / window.length);
    for (const [index, job] of window.entries()) {
      for (const range of ranges.slice(index * share, (index + 1) * share)) advise(range);
      yield job;
    }
    window = next;
  }
}

function takeWindow(jobs: Iterator<LocalJob>, length: number): LocalJob[] {
  const window: LocalJob[] = [];
  for (let taken = 0; taken < length;) {
    const next = jobs.next();
    if (next.done === true) break;
    window.push(next.value);
    taken += next.value.length;
  }
  return window;
}

/** The short reads in file order, joined if they are close. @param mostGaps limits the bytes between joined reads */
function scatteredRanges(window: readonly LocalJob[], mostGaps: number): Span[] {
  const short = window.flatMap(({ reads }) => reads.filter(({ length }) => length < LONG_READ));
  const ranges: { offset: number; length: number }[] = [];
  let gaps = 0;
  for (const { offset, length } of short.sort((a, b) => a.offset - b.offset)) {
    const last = ranges.at(-1);
    const gap = last === undefined ? Infinity : Math.max(0, offset - last.offset - last.length);
    if (last !== undefined && last.length < LONG_READ && gap <= Math.min(MAX_PREFETCH_GAP, mostGaps - gaps)) {
      gaps += gap;
      last.length = Math.max(last.length, offset + length - last.offset);
    } else ranges.push({ offset, length });
  }
  return ranges;
}
