/**
 * The kinds of storage that images and disks lie on, as real mounts.
 */
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { MIB } from "../../../formats/helpers/bytes.ts";
import { requireFilesystem, requireFuse, requireLibraries, requireTools } from "../tools.ts";
import { withCleanup } from "./cleanup.ts";
import { unmount, withFolder, withLoopDevice } from "./loop-device.ts";

/** Runs `script` with a blank $DEVICE, to mount a filesystem on `volume`. A FUSE server may log its reads to `reads`. */
function mounted(script) {
  return (body) =>
    withLoopDevice({ size: 600 * MIB, fill: "zeros" }, (DEVICE) =>
      withFolder((cwd) => {
        const volume = path.join(cwd, "volume");
        fs.mkdirSync(volume);
        execFileSync("sh", ["-ec", script], { cwd, env: { ...process.env, DEVICE }, stdio: "pipe" });
        return withCleanup(
          () => body({ volume, file: path.join(volume, "file"), readLog: path.join(cwd, "reads") }),
          () => unmount(volume),
        );
      }),
    );
}

const xfs = (script = "") => ({
  skip: requireTools("mkfs.xfs") || requireFilesystem("xfs"),
  use: mounted(`mkfs.xfs -q $DEVICE; mount $DEVICE volume; ${script}`),
  isTuned: true,
  hasExtents: true,
});

const btrfs = (options) => ({
  skip: requireTools("mkfs.btrfs") || requireFilesystem("btrfs"),
  use: mounted(`mkfs.btrfs -q $DEVICE; mount -o ${options} $DEVICE volume`),
  isTuned: true,
  hasExtents: true,
  hasNocow: true,
});

export const fuse = (options) => ({
  skip: requireLibraries("python3-fusepy") || requireFilesystem("fuse") || requireFuse(),
  use: mounted(
    `mkdir files; /usr/bin/python3 -B '${import.meta.dirname}/passthrough.py' "$PWD/files" volume reads ${options}`,
  ),
  logsReads: true,
});

const LEAVE_150_MIB = "fallocate -l $(($(df -m --output=avail volume | tail -1) - 150))M volume/padding";

/**
 * `isTuned`: prefetching and early flushes are expected. `hints`: the extent size hints in KiB of a disk of 100 MiB that
 * is new, written with --force, and grown beyond the free space.
 */
export const STORAGE_KINDS = {
  ext4: {
    skip: requireTools("mke2fs"),
    use: mounted("mke2fs -q -t ext4 -b 4096 $DEVICE; mount $DEVICE volume"),
    isTuned: true,
    hasExtents: true,
  },
  "roomy XFS": { ...xfs(), hints: [1024, 1024, 0] },
  "tight XFS": { ...xfs(LEAVE_150_MIB), hints: [1024, 0, 0] },
  "XFS with a directory's hint": { ...xfs("xfs_io -c 'extsize 256k' volume"), hints: [256, 256, 256] },
  Btrfs: btrfs("defaults"),
  "Btrfs with nodatacow": btrfs("nodatacow"),
  "compressed Btrfs": btrfs("compress=zstd"),
  tmpfs: { use: mounted("mount -t tmpfs -o size=600m tmpfs volume") },
  // Through FUSE, since many kernels lack the driver.
  exFAT: {
    skip: requireTools("mkfs.exfat", "mount.exfat-fuse") || requireFilesystem("fuseblk") || requireFuse(),
    use: mounted("mkfs.exfat $DEVICE; mount.exfat-fuse $DEVICE volume"),
  },
  "a loop device": {
    use: (body) => withLoopDevice({ size: 100 * MIB }, (file) => body({ file })),
    isTuned: true,
    isDevice: true,
  },
  FUSE: fuse(""),
  "FUSE with direct_io": fuse("direct_io"),
};
