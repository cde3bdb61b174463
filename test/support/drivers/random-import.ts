/**
 * One import from a server that a seed describes, by the code of this checkout or of another.
 */
import fs from "node:fs";
import path from "node:path";
import { versionsOf, DOWNLOADS } from "../builders/downloads.ts";
import { dice } from "../builders/mutated-images.ts";
import { withServer } from "../servers/misbehaving-server.ts";
import { drawBehaviour, faultsOf, isSound, pick, servesPlainGets, type Behaviour } from "../servers/random-server.ts";

/** Long enough for a checkpoint, at which they are interrupted. */
const RESUMED = ["long raw", "long VHD", "long fragmented qcow2"];
const SLOW = [...RESUMED, "qcow2 with 98,304 fragments", "qcow2 that a stream must spill"];
const USUAL = DOWNLOADS.filter((name) => !SLOW.includes(name));

export interface Case {
  readonly seed: number;
  readonly kind: string;
  readonly behaviour: Behaviour;
}

export function drawCase(seed: number): Case {
  const roll = dice(seed);
  const kinds = pick(roll, [
    ["raw"],
    ["gzip"],
    ["qcow2 with its table last"],
    USUAL,
    USUAL,
    USUAL,
    USUAL,
    USUAL,
    RESUMED,
  ]);
  return { seed, kind: pick(roll, roll(100) === 0 ? SLOW : kinds), behaviour: drawBehaviour(roll) };
}

async function importOnce(root: string, url: string, target: string, stallMs: number, stopsAtCheckpoint: boolean) {
  const { ImportAttempts } = await import(`${root}/importer/processor/attempts.ts`);
  const { SavedProgress } = await import(`${root}/importer/resume/saved-progress.ts`);
  const { openHttp } = await import(`${root}/importer/sources/http.ts`);
  const { openTarget } = await import(`${root}/importer/targets/open-target.ts`);
  const { plainRun } = await import(`${root}/test/support/drivers/run-options.ts`);
  const { withClient } = await import(`${root}/test/support/fakes/http-client.ts`);
  const stop = new AbortController();
  const checkpoint = path.join(path.dirname(target), ".disk.raw.decant-resume");
  using _ = setInterval(() => stopsAtCheckpoint && fs.existsSync(checkpoint) && stop.abort(), 1);
  const open = () => openTarget(target, { resume: true });
  const { warnings } = plainRun;
  const saved = new SavedProgress({ isExplicit: false }, warnings);
  // The raw disks have no layout that would show their end.
  const accept = "SOURCE_END_UNCONFIRMED";
  const options = { ...plainRun, accept, threads: 1, spillFolder: path.dirname(target), saved, warnings };
  return await withClient({ stallMs }, async (client) => {
    const source = await openHttp(url, client);
    const report = await new ImportAttempts({ source, target: open(), reopenTarget: open }, options, stop.signal).run();
    return { report: { ...report, ...warnings?.shown() } };
  }).catch((error: unknown) => ({ error }));
}

/** @param root a checkout with its dependencies */
export async function runCase({ seed, kind, behaviour }: Case, root: string, folder: string) {
  const { files, disks } = versionsOf(kind);
  const roll = dice(seed + 1);
  const expires = behaviour.refuses === "an expired link";
  // A server that queues requests is noticed only by a timeout.
  const queues = behaviour.refuses !== "nothing" && behaviour.refusal.stallAfter !== undefined;
  using own = fs.mkdtempDisposableSync(path.join(folder, "run-"));
  const target = path.join(own.path, "disk.raw");
  const origin = faultsOf(behaviour, files, roll);
  // A passing refusal waits for the run that has a checkpoint to lose.
  let isSpared = RESUMED.includes(kind) && isSound(behaviour);
  const fault = (number, request) => (isSpared ? { headers: { etag: '"0"' } } : origin.fault(number, request));
  return await withServer({ bytes: files[0], fault }, async (server) => {
    // Nothing in the URL tells that it expires: some services sign the path.
    const url = `${server.origin}/disk${!expires && roll(4) === 0 ? "?token=1" : ""}`;
    const run = (stops: boolean) => importOnce(root, url, target, queues ? 250 : 60_000, stops);
    const first = await run(RESUMED.includes(kind));
    isSpared = false;
    const wasInterrupted = first.error?.name === "Interrupted";
    const { error, report } = wasInterrupted ? await run(false) : first;
    const disk = fs.existsSync(target) ? fs.readFileSync(target) : undefined;
    // Another version restarts the import, and so does an interrupt, which takes a link that still works.
    const needsLiveLink = behaviour.changesAfter !== Infinity || wasInterrupted;
    // A server with one slot looks the same, and a 7z gives up its first GET to that one.
    const seemsBusy = kind === "7z" && behaviour.refusal?.status !== 403;
    return {
      error,
      report,
      wasInterrupted,
      hasDisk: disk !== undefined,
      isRight: disks.some((version) => disk?.equals(version)),
      // On a busy machine the short timeout may hit the first GET too.
      mustSucceed: servesPlainGets(behaviour) && !(expires && (needsLiveLink || seemsBusy)) && !queues,
      size: files[0].length,
      sent: server.served(),
      requests: server.requests.length,
      coldRequests: origin.coldRequests(),
    };
  });
}
