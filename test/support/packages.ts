/**
 * The tools and libraries that tests use, and their Debian packages.
 */
import { existsSync } from "node:fs";
import os from "node:os";
import path from "node:path";
import { isExecutable } from "../../importer/system/executable-file.ts";

/** A reason to skip, which the packages' names follow. */
export const NEEDS_PACKAGES = "needs packages: apt-get install ";

/** Debian's package for every tool that a test starts. */
const PACKAGES: Readonly<Record<string, string>> = {
  "7zz": "7zip",
  affconvert: "afflib-tools",
  "age-keygen": "age",
  ar: "binutils",
  arj: "arj",
  blkid: "util-linux",
  brotli: "brotli",
  bsdtar: "libarchive-tools",
  buildah: "buildah",
  busybox: "busybox-static",
  bximage: "bximage",
  bzip2: "bzip2",
  bzip3: "bzip3",
  chdman: "mame-tools",
  chromium: "chromium",
  chroot: "coreutils",
  containerd: "containerd",
  cpio: "cpio",
  create_compressed_fs: "cloop-utils",
  curl: "curl",
  debootstrap: "debootstrap",
  dnsmasq: "dnsmasq-base",
  "docker-registry": "docker-registry",
  etcd: "etcd-server",
  ewfexport: "ewf-tools",
  fallocate: "util-linux",
  fdisk: "fdisk",
  gcab: "gcab",
  git: "git",
  gpg: "gnupg",
  gzip: "gzip",
  igzip: "isal",
  ip: "iproute2",
  iptables: "iptables",
  jq: "jq",
  losetup: "mount",
  lrzip: "lrzip",
  lz4: "lz4",
  lzip: "lzip",
  lzop: "lzop",
  makefs: "makefs",
  mke2fs: "e2fsprogs",
  "mkfs.btrfs": "btrfs-progs",
  "mkfs.erofs": "erofs-utils",
  "mkfs.exfat": "exfatprogs",
  "mkfs.fat": "dosfstools",
  "mkfs.minix": "util-linux",
  "mkfs.xfs": "xfsprogs",
  mksquashfs: "squashfs-tools",
  "mount.exfat-fuse": "exfat-fuse",
  mount: "mount",
  nbdcopy: "libnbd-bin",
  nbdfuse: "libnbd-bin",
  nbdinfo: "libnbd-bin",
  nbdkit: "nbdkit",
  nginx: "nginx-light",
  openssl: "openssl",
  "partclone.restore": "partclone",
  pigz: "pigz",
  prometheus: "prometheus",
  promtool: "prometheus",
  python3: "python3",
  pzstd: "zstd",
  "qemu-img": "qemu-utils",
  "qemu-io": "qemu-utils",
  "qemu-nbd": "qemu-utils",
  "qemu-system-x86_64": "qemu-system-x86",
  runc: "runc",
  rzip: "rzip",
  script: "bsdutils",
  setfacl: "acl",
  setsid: "util-linux",
  simg2img: "android-sdk-libsparse-utils",
  skopeo: "skopeo",
  squid: "squid",
  strace: "strace",
  tar: "tar",
  umoci: "umoci",
  umount: "mount",
  "uncompress.real": "ncompress",
  unzck: "zchunk",
  unzip: "unzip",
  uudecode: "sharutils",
  veritysetup: "cryptsetup-bin",
  xorriso: "xorriso",
  xz: "xz-utils",
  zip: "zip",
  zpaq: "zpaq",
  zstd: "zstd",
};

/** Packages without a program on PATH, each with a file to look for in the library folders. */
const LIBRARIES: Readonly<Record<string, string>> = {
  "containernetworking-plugins": "cni/bridge",
  libdeflate0: "libdeflate.so.0",
  libisal2: "libisal.so.2",
  liblzma5: "liblzma.so.5",
  libzstd1: "libzstd.so.1",
  "python3-fusepy": "python3/dist-packages/fusepy.py",
  "python3-libvhdi": `python3/dist-packages/pyvhdi.cpython-311-${os.machine()}-linux-gnu.so`,
  "python3-libvmdk": `python3/dist-packages/pyvmdk.cpython-311-${os.machine()}-linux-gnu.so`,
  "python3-pip": "python3/dist-packages/pip",
};

const LIBRARY_FOLDERS = [
  "/usr/lib/x86_64-linux-gnu",
  "/usr/lib/aarch64-linux-gnu",
  "/lib/x86_64-linux-gnu",
  "/usr/lib64",
  "/usr/lib",
];

export function listedTools(): string[] {
  return Object.keys(PACKAGES);
}

/** The tools and libraries whose names are strings in this source code. */
export function namesIn(source: string): string[] {
  return Object.keys({ ...PACKAGES, ...LIBRARIES }).filter((name) => source.includes(`"${name}"`));
}

export function packagesOf(names: readonly string[]): string[] {
  return [...new Set(names.map((name) => PACKAGES[name] ?? name))].sort();
}

/** @throws Error for a name that is neither a listed tool nor a listed library */
export function isMissing(name: string): boolean {
  if (name in PACKAGES) return findOnPath(name) === undefined;
  const file = LIBRARIES[name];
  if (file === undefined) throw new Error(`test/support/packages.ts does not say which package holds ${name}`);
  return !LIBRARY_FOLDERS.some((folder) => existsSync(path.join(folder, file)));
}

export function findOnPath(name: string): string | undefined {
  const folders = (process.env["PATH"] ?? "").split(path.delimiter);
  return folders
    .filter((folder) => folder !== "")
    .map((folder) => path.join(folder, name))
    .find(isExecutable);
}
