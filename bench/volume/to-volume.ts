/**
 * Converts an image to a model of a network volume.
 */
import { execFileSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import fs from "node:fs";
import path from "node:path";
import { measure } from "../../cmd/bench/measure.ts";
import { GIB, KIB } from "../../formats/helpers/bytes.ts";
import { makeAuthority } from "../../test/support/servers/certificates.ts";
import { tlsDirectives, withNginx } from "../../test/support/servers/nginx.ts";
import { withTemporaryFolder } from "../../test/support/system/temporary-folder.ts";
import { openCpuQuota } from "../cpu-quota.ts";
import { DECANT, IN_MEMORY, race } from "../race.ts";
import { runOf, type RowResult, type Run, type RunContext, type Workload } from "../row.ts";
import { buildModel, MODEL, withModelledDevice } from "./modelled-device.ts";

const QEMU = "qemu-img convert -n -W -m 16 -t none -O raw";

const MAKE_FILESYSTEM = `
  mkdir tree
  (tar -c /usr/bin /usr/lib | head -c 300M | tar -xC tree) 2>/dev/null || true
  truncate -s 1G disk.raw
  mkfs.ext4 -q -d tree disk.raw
  rm -r tree`;

/** Grows the disk to $1 GiB, and stores it as the image $2. */
const MAKE_IMAGE = `
  truncate -s $1G disk.raw
  qemu-img convert -f raw -O qcow2 disk.raw $2
  touch -d yesterday $2
  sync -f .`;

type Image = "fresh.qcow2" | "trimmed.qcow2";

interface Conditions {
  /** In cores. With a limit, the image is downloaded over HTTPS, as in a pod. */
  readonly cpuLimit?: number;
}

export function toVolume(image: Image, gibibytes: number, conditions: Conditions = {}): Workload {
  const { cpuLimit } = conditions;
  const raceIn = async (folder: string, url: string, context: RunContext): Promise<RowResult> => {
    using memory = fs.mkdtempDisposableSync(path.join(IN_MEMORY, "decant-volume-"));
    using quota = cpuLimit === undefined ? undefined : openCpuQuota(cpuLimit);
    const backing = path.join(memory.path, "volume");
    const checked = (command: string) => async (): Promise<Run> => {
      const run = await withModelledDevice(folder, backing, MODEL, gibibytes * GIB, (DEVICE) =>
        measure(command, { DEVICE, DECANT, CPU_GROUP: quota?.procsFile ?? "" }, folder, { signal: context.io.signal }),
      );
      execFileSync("qemu-img", ["compare", "-f", "raw", "-F", "raw", "disk.raw", backing], { cwd: folder });
      return runOf(run);
    };
    const source = quota ? `--cacert ca.pem ${url}` : image;
    const download = `curl -sSf ${source} > scratch && ${QEMU} scratch $DEVICE && rm scratch`;
    return await race(context, `${quota ? "curl; " : ""}qemu-img -W -m 16 -t none`, {
      decant: checked(`"$DECANT" convert -q --force ${source} $DEVICE`),
      peer: checked(quota ? download : `${QEMU} ${image} $DEVICE`),
    });
  };
  return {
    measure: (context) =>
      withTemporaryFolder(async (folder) => {
        buildModel(folder);
        makeImage(folder, image, gibibytes);
        const directives = tlsDirectives(folder, makeAuthority(folder).issue("IP:127.0.0.1"));
        return await withNginx(folder, { directives, listen: "ssl" }, ({ port }) =>
          raceIn(folder, `https://127.0.0.1:${port}/${image}`, context),
        );
      }),
  };
}

function makeImage(cwd: string, image: Image, gibibytes: number): void {
  if (image.startsWith("trimmed")) makeTrimmedDisk(path.join(cwd, "disk.raw"));
  else execFileSync("sh", ["-ec", MAKE_FILESYSTEM], { cwd });
  execFileSync("sh", ["-ec", MAKE_IMAGE, "sh", String(gibibytes), image], { cwd });
}

/** 3,000 separate extents of data, as a used filesystem has after fstrim. */
function makeTrimmedDisk(file: string): void {
  const fd = fs.openSync(file, "w");
  for (let extent = 0; extent < 3000; extent++) {
    const data = randomBytes((1 + (extent % 2)) * 64 * KIB);
    fs.writeSync(fd, data, 0, data.length, extent * 320 * KIB);
  }
  fs.closeSync(fd);
}
