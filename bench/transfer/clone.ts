/**
 * The copy strategy against sparse tar over mutual TLS. Each sender listens already; the receiver's start and flush are timed.
 */
import { execFile, execFileSync } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { promisify } from "node:util";
import { makeSparseDisk } from "../../test/support/builders/sparse-disk.ts";
import { CLONE_COMPLETE, assertEnding, withTransferSite } from "../../test/support/process/transfer-workers.ts";
import { withServerProcess } from "../../test/support/servers/server-process.ts";
import { PeakMemory, race, secondsOf } from "../race.ts";
import type { RowResult, Run, RunContext, Workload } from "../row.ts";

const MIB = 1024 * 1024;
const SIZE = { virtualSize: 10 * 1024 * MIB, dataBytes: 954 * MIB };
const SOCAT_BUFFER = "-b262144";

export const clone: Workload = { measure };

async function measure(context: RunContext): Promise<RowResult> {
  return await withTransferSite(async (site) => {
    const [source, target] = [site.directory(), site.place()];
    const [from, to] = [path.join(source, "disk.img"), path.join(target.data, "disk.img")];
    makeSparseDisk(from, SIZE);
    const checked = async (copy: () => Promise<unknown>): Promise<Run> => {
      const seconds = await secondsOf(copy);
      execFileSync("qemu-img", ["compare", "-q", "-f", "raw", "-F", "raw", from, to]);
      fs.rmSync(to);
      return { seconds };
    };

    const memory = new PeakMemory();
    const sender = await site.sender(source, "disk", { maxMs: 3_600_000 });
    memory.watch(sender.child);
    const { directory } = site.identity("tar.test");
    const tls = `cert=${directory}/tls.crt,key=${directory}/tls.key,cafile=${directory}/ca.crt`;
    const listen = (port: number): string[] => [
      SOCAT_BUFFER,
      "-U",
      `OPENSSL-LISTEN:${port},bind=127.0.0.1,fork,${tls}`,
      `EXEC:tar -cS -b 512 -C ${source} disk.img`,
    ];
    return await withServerProcess("socat", listen, async ({ port }) => {
      const command = `socat ${SOCAT_BUFFER} -u OPENSSL:127.0.0.1:${port},commonname=tar.test,${tls} - | tar -x -B -b 512 && sync disk.img`;
      const receive = async (): Promise<void> => {
        const receiver = site.receiver(target, sender.port);
        memory.watch(receiver.child);
        assertEnding(await receiver.ended, CLONE_COMPLETE);
      };
      return await race(context, "tar -S over TLS", {
        decant: async () => ({ ...(await checked(receive)), peakRssBytes: memory.bytes }),
        peer: () => checked(() => promisify(execFile)("sh", ["-c", command], { cwd: target.data })),
      });
    });
  }, context.folder);
}
