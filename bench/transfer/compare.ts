/**
 * Compares an image on a server with its disk, against curl and qemu-img.
 */
import { execFileSync } from "node:child_process";
import { measure } from "../../cmd/bench/measure.ts";
import { withTemporaryFolder } from "../../test/support/system/temporary-folder.ts";
import { DECANT, race } from "../race.ts";
import { runOf } from "../row.ts";
import type { Run, Workload } from "../row.ts";

const source = { image: "zlib.qcow2", place: "https" } as const;

export const compareUrl: Workload = {
  source,
  measure: (context) => {
    const { corpus, servers, folder, io } = context;
    const variables = { DECANT, SOURCE: servers.urlOf(source.image, source.place), DISK: corpus.make("disk.raw") };
    // Loads both files into the page cache.
    execFileSync("qemu-img", ["compare", "-F", "raw", corpus.make(source.image), variables.DISK]);
    // Both commands fail if the disks differ.
    const timed = (command: string) => (): Promise<Run> =>
      withTemporaryFolder(async (cwd) => runOf(await measure(command, variables, cwd, { signal: io.signal })), folder);
    return race(context, "curl; qemu-img compare", {
      decant: timed(`"$DECANT" compare "$SOURCE" "$DISK"`),
      peer: timed(`curl -sSf "$SOURCE" -o image && qemu-img compare -f qcow2 -F raw image "$DISK"`),
    });
  },
};
