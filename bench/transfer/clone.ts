/**
 * The copy strategy against sparse tar over mutual TLS. Each sender listens already; the receiver's start and flush are timed.
 */
import { execFile, execFileSync } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { promisify } from "node:util";
import { makeSparseDisk } from "../../test/support/builders/sparse-disk.ts";
import {
  CLONE_COMPLETE,
  assertEnding,
  loggedNumber,
  withTransferSite,
} from "../../test/support/process/transfer-workers.ts";
import { withServerProcess } from "../../test/support/servers/server-process.ts";
import { PeakMemory, race, rounded, secondsOf } from "./figures.ts";

const MIB = 1024 * 1024;
const SIZE = { virtualSize: 10 * 1024 * MIB, dataBytes: 954 * MIB };
const SOCAT_BUFFER = "-b262144";

export async function benchmarkClone(place: string): Promise<object> {
  return await withTransferSite(async (site) => {
    const [source, target] = [site.directory(), site.place()];
    const [from, to] = [path.join(source, "disk.img"), path.join(target.data, "disk.img")];
    makeSparseDisk(from, SIZE);
    const checked = (copy: () => Promise<unknown>) => async (): Promise<number> => {
      const seconds = await secondsOf(copy);
      execFileSync("qemu-img", ["compare", "-q", "-f", "raw", "-F", "raw", from, to]);
      fs.rmSync(to);
      return seconds;
    };

    const memory = { sender: new PeakMemory(), receiver: new PeakMemory(), oneProcess: new PeakMemory() };
    const sender = await site.sender(source, "disk", { maxMs: 3_600_000 });
    memory.sender.watch(sender.child);
    let sent = 0;
    const { directory } = site.identity("tar.test");
    const tls = `cert=${directory}/tls.crt,key=${directory}/tls.key,cafile=${directory}/ca.crt`;
    const listen = (port: number): string[] => [
      SOCAT_BUFFER,
      "-U",
      `OPENSSL-LISTEN:${port},bind=127.0.0.1,fork,${tls}`,
      `EXEC:tar -cS -b 512 -C ${source} disk.img`,
    ];
    const seconds = await withServerProcess("socat", listen, async ({ port }) => {
      const line = `socat ${SOCAT_BUFFER} -u OPENSSL:127.0.0.1:${port},commonname=tar.test,${tls} - | tar -x -B -b 512 && sync disk.img`;
      return await race({
        twoProcesses: checked(async () => {
          const receiver = site.receiver(target, sender.port);
          memory.receiver.watch(receiver.child);
          assertEnding(await receiver.ended, CLONE_COMPLETE);
          sent = loggedNumber(receiver.log(), "bytesReceived");
        }),
        oneProcess: checked(async () => {
          const worker = site.start(target, ["clone", "--source", source, "--content", "disk"]);
          memory.oneProcess.watch(worker.child);
          assertEnding(await worker.ended, CLONE_COMPLETE);
        }),
        tarOverTls: checked(() => promisify(execFile)("sh", ["-c", line], { cwd: target.data })),
      });
    });
    return {
      ...SIZE,
      seconds,
      speedOverTar: rounded(seconds.tarOverTls / seconds.twoProcesses),
      sentOverData: rounded(sent / SIZE.dataBytes),
      memory,
    };
  }, place);
}
