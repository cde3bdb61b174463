/**
 * System calls that Node.js lacks, through koffi and the C library.
 *
 * koffi is native and optional, and each thread loads it on its first `loadKernel`. Without koffi or glibc, callers
 * fall back to writes and truncation. A call returns an errno name (`EOPNOTSUPP`) or undefined on success, so that
 * callers decide what counts as a failure. Calls are retried on EINTR. Offsets and lengths are in bytes.
 */
import fs from "node:fs";
import { createRequire } from "node:module";
import os from "node:os";
import { SECTOR } from "../../formats/helpers/bytes.ts";

/** An errno name, such as `ENOSPC`. */
export type Errno = string;

/**
 * The modes of fallocate. `allocate` reserves space and grows the file; the others keep its size. `punch-hole` and
 * `zero-range` promise that the range reads as zeros; a device may unmap the range for `punch-hole`, and keeps it
 * mapped for `zero-range`.
 */
export type FallocateMode = "allocate" | "keep-size" | "punch-hole" | "zero-range";

export interface DeviceGeometry {
  /** Bytes. */
  readonly size: number;
  /** In bytes. Writes must be a multiple of it. */
  readonly logicalSectorSize: number;
  readonly physicalSectorSize: number;
}

/** Both ends are included; `last` may be Infinity. */
export interface ByteLock {
  readonly first: number;
  readonly last: number;
  readonly isExclusive: boolean;
}

export interface Kernel {
  fallocate(fd: number, mode: FallocateMode, offset: number, length: number): Errno | undefined;
  /** Zeroes a device's range without unmapping it. The kernel writes zeros if the device has no command for that. */
  blockZeroOut(fd: number, offset: number, length: number): Errno | undefined;
  deviceGeometry(fd: number): DeviceGeometry | Errno;
  /** An ioctl whose argument is a structure, which the kernel may fill. */
  control(fd: number, request: number, argument: Uint8Array): Errno | undefined;
  /** Has the kernel read a device's partition table again. */
  rereadPartitions(fd: number): Errno | undefined;
  /** Reflinks a range of whole blocks from another file. A length of 0 extends to the end of `fromFd`. */
  cloneRange(fromFd: number, fromOffset: number, fd: number, offset: number, length: number): Errno | undefined;
  /** Starts writeback of a range's dirty pages. Blocks only while the storage's queue is full. */
  startWriteback(fd: number, offset: number, length: number): Errno | undefined;
  /** Like `startWriteback`, but first waits for the range's writeback in progress. A length of 0 extends to the end. */
  waitAndStartWriteback(fd: number, offset: number, length: number): Errno | undefined;
  /** Drops the file's clean pages from the cache. */
  dropCleanPages(fd: number): Errno | undefined;
  /** Starts reading a range into the page cache. It is only advice, so it cannot fail. */
  willNeed(fd: number, offset: number, length: number): void;
  /** Fills `into` from the page cache, without waiting for the storage. False if any byte is missing, or on any error. */
  readCached(fd: number, into: Uint8Array, offset: number): boolean;
  /**
   * Seeks to the first data or hole at or after `offset`. Returns ENXIO at the end of the file, or if only a hole
   * follows.
   */
  seek(fd: number, what: "data" | "hole", offset: number): number | Errno;
  /** Closes a duplicate of `fd`. That reports the errors of a close, and keeps the file open and locked. */
  closeDuplicate(fd: number): Errno | undefined;
  /** Takes an exclusive flock without waiting. Returns EAGAIN (EWOULDBLOCK) if it is held elsewhere. */
  lock(fd: number): Errno | undefined;
  unlock(fd: number): Errno | undefined;
  /** Takes a shared lock on one byte for the open file description, without waiting. */
  shareByte(fd: number, offset: number): Errno | undefined;
  /** A lock that another open file description holds on the byte. Undefined also if locks are unsupported. */
  lockOnByte(fd: number, offset: number): ByteLock | undefined;
  /** syncfs(2): flushes the descriptor's whole filesystem to stable storage. */
  syncFilesystem(fd: number): Errno | undefined;
  /** Reads an extended attribute into `value`. */
  getAttribute(path: Uint8Array, name: string, value: Uint8Array): Errno | undefined;
  setAttribute(path: Uint8Array, name: string, value: Uint8Array): Errno | undefined;
  /** An extended attribute of any length; undefined if it is absent or unsupported. */
  readAttribute(path: Uint8Array, name: string): Buffer | undefined;
  writeAttribute(fd: number, name: string, value: Uint8Array): Errno | undefined;
  /** Creates a named pipe. @param path without a trailing NUL */
  makePipe(path: Uint8Array, mode: number): Errno | undefined;
  /** The address of the first byte. It is valid while the buffer is alive, because V8 does not move array buffers. */
  address(bytes: Uint8Array): bigint;
  /** For calls that the C library does not wrap. Pointers are passed as addresses. */
  syscall(number: number, ...args: (number | bigint)[]): number | Errno;
  /** _exit(2): ends the process at once, where exit() would wait for a thread whose read may never return. */
  exitNow(status: number): void;
}

// linux/falloc.h
const FALLOC_FL_KEEP_SIZE = 0x01;
const FALLOC_FL_PUNCH_HOLE = 0x02;
const FALLOC_FL_ZERO_RANGE = 0x10;

const FALLOCATE_MODES: Readonly<Record<FallocateMode, number>> = {
  allocate: 0,
  "keep-size": FALLOC_FL_KEEP_SIZE,
  "punch-hole": FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE,
  "zero-range": FALLOC_FL_ZERO_RANGE | FALLOC_FL_KEEP_SIZE,
};

// linux/fs.h; the same numbers on x86-64 and arm64
const BLKRRPART = 0x125f;
const BLKSSZGET = 0x1268;
const BLKPBSZGET = 0x127b;
const BLKZEROOUT = 0x127f;
const BLKGETSIZE64 = 0x80081272;
const FICLONERANGE = 0x4020940d;

// linux/fs.h, sync_file_range
const SYNC_FILE_RANGE_WAIT_BEFORE = 1;
const SYNC_FILE_RANGE_WRITE = 2;

// linux/fadvise.h
const POSIX_FADV_WILLNEED = 3;
const POSIX_FADV_DONTNEED = 4;

// linux/fs.h, preadv2; struct iovec as on 64-bit systems
const RWF_NOWAIT = 8;
const IOVEC = { base: 0, length: 8, size: 16 } as const;

// linux/fs.h, lseek
const SEEK_DATA = 3;
const SEEK_HOLE = 4;

const XATTR_SIZE_MAX = 65_536; // linux/limits.h

const LOCK_EX_NB = 2 | 4; // asm-generic/fcntl.h, flock
const LOCK_UN = 8;

// asm-generic/fcntl.h; struct flock as on 64-bit systems
const F_OFD_GETLK = 36;
const F_OFD_SETLK = 37;
const F_RDLCK = 0;
const F_WRLCK = 1;
const F_UNLCK = 2;
const FLOCK = { type: 0, start: 8, length: 16, size: 32 } as const;

/** Errors that mean that the filesystem, device, kernel version or seccomp filter does not support a call. */
const UNSUPPORTED: readonly Errno[] = ["EOPNOTSUPP", "ENOTSUP", "ENOSYS", "EINVAL", "ENOTTY", "ESPIPE", "EPERM"];

export function isUnsupported(errno: Errno): boolean {
  return UNSUPPORTED.includes(errno);
}

/** Builds an error like those of node:fs from an errno name. */
export function kernelError(errno: Errno, call: string): Error {
  return Object.assign(new Error(`${errno}: ${call}`), { code: errno, syscall: call });
}

let loaded: { readonly kernel: Kernel | undefined } | undefined;

/** Undefined without koffi or glibc. The first call loads them, which takes about 19 ms. */
export function loadKernel(): Kernel | undefined {
  loaded ??= { kernel: openKernel() };
  return loaded.kernel;
}

/**
 * The size of an open block device in bytes, from an ioctl or, without koffi, from sysfs.
 * @param rdev from fs.Stats
 * @throws Error if neither works
 */
export function deviceSize(fd: number, rdev: number): number {
  return deviceGeometry(fd, rdev, loadKernel()).size;
}

/** Like `deviceSize`, but includes the sector sizes. */
export function deviceGeometry(fd: number, rdev: number, kernel: Kernel | undefined): DeviceGeometry {
  const known = kernel?.deviceGeometry(fd);
  if (typeof known === "object") return known;
  const folder = deviceFolder(rdev);
  // In sysfs a partition has no `queue` directory, so the sector sizes come from its parent disk.
  const queue = fs.existsSync(`${folder}/queue`) ? `${folder}/queue` : `${folder}/../queue`;
  return {
    size: readNumber(`${folder}/size`) * SECTOR,
    logicalSectorSize: readNumber(`${queue}/logical_block_size`),
    physicalSectorSize: readNumber(`${queue}/physical_block_size`),
  };
}

/** A block device's directory in sysfs. @param rdev from fs.Stats (glibc's makedev) */
export function deviceFolder(rdev: number): string {
  return `/sys/dev/block/${deviceNumber(rdev)}`;
}

/** Formats `major:minor`. @param rdev from fs.Stats (glibc's makedev) */
export function deviceNumber(rdev: number): string {
  const bits = BigInt(rdev);
  const major = ((bits >> 8n) & 0xfffn) | ((bits >> 32n) & 0xfffff000n);
  const minor = (bits & 0xffn) | ((bits >> 12n) & 0xffffff00n);
  return `${major}:${minor}`;
}

function readNumber(file: string): number {
  const value = Number(fs.readFileSync(file, "latin1"));
  if (!Number.isSafeInteger(value)) throw new Error(`${file} does not contain a number`);
  return value;
}

type NativeFunction = (...args: (number | bigint | string | Uint8Array)[]) => number;

interface Koffi {
  load(library: string): { func(declaration: string): NativeFunction };
  errno(): number;
  address(bytes: Uint8Array): bigint;
}

function openKernel(): Kernel | undefined {
  try {
    return bindCalls(createRequire(import.meta.url)("koffi") as Koffi);
  } catch {
    return undefined; // koffi is not installed, or there is no glibc
  }
}

function bindCalls(koffi: Koffi): Kernel {
  const libc = koffi.load("libc.so.6");
  const fallocate = libc.func("int fallocate(int fd, int mode, int64_t offset, int64_t length)");
  const ioctl = libc.func("int ioctl(int fd, unsigned long request, _Inout_ uint8_t *argument)");
  const syncFileRange = libc.func("int sync_file_range(int fd, int64_t offset, int64_t length, unsigned int flags)");
  const fadvise = libc.func("int posix_fadvise(int fd, int64_t offset, int64_t length, int advice)");
  const preadv2 = libc.func("long preadv2(int fd, const uint8_t *vector, int count, int64_t offset, int flags)");
  const lseek = libc.func("int64_t lseek(int fd, int64_t offset, int whence)");
  const dup = libc.func("int dup(int fd)");
  const close = libc.func("int close(int fd)");
  const _exit = libc.func("void _exit(int status)");
  const flock = libc.func("int flock(int fd, int operation)");
  const fcntl = libc.func("int fcntl(int fd, int command, _Inout_ uint8_t *argument)");
  const syncfs = libc.func("int syncfs(int fd)");
  const syscall = libc.func("long syscall(long number, long a, long b, long c, long d, long e)");
  const lgetxattr = libc.func(
    "long lgetxattr(const uint8_t *path, const char *name, _Inout_ uint8_t *value, size_t size)",
  );
  const lsetxattr = libc.func(
    "int lsetxattr(const uint8_t *path, const char *name, const uint8_t *value, size_t size, int flags)",
  );
  const fsetxattr = libc.func("int fsetxattr(int fd, const char *name, const uint8_t *value, size_t size, int flags)");
  const mkfifo = libc.func("int mkfifo(const uint8_t *path, uint32_t mode)");
  const iovec = Buffer.alloc(IOVEC.size);

  /** Retries on EINTR. Returns the result or the errno name. */
  function retried(call: () => number): number | Errno {
    for (;;) {
      const answer = call();
      if (answer >= 0) return answer;
      const errno = errnoOf(koffi.errno());
      if (errno !== "EINTR") return errno;
    }
  }
  function failure(call: () => number): Errno | undefined {
    const answer = retried(call);
    return typeof answer === "string" ? answer : undefined;
  }
  function rangeIoctl(fd: number, request: number, ...fields: number[]): Errno | undefined {
    const range = BigUint64Array.from(fields, BigInt);
    return failure(() => ioctl(fd, request, new Uint8Array(range.buffer)));
  }
  function queryIoctl(fd: number, request: number): number | Errno {
    const value = new BigUint64Array(1);
    return failure(() => ioctl(fd, request, new Uint8Array(value.buffer))) ?? Number(value[0]);
  }

  return {
    fallocate: (fd, mode, offset, length) => failure(() => fallocate(fd, FALLOCATE_MODES[mode], offset, length)),
    blockZeroOut: (fd, offset, length) => rangeIoctl(fd, BLKZEROOUT, offset, length),
    control: (fd, request, argument) => failure(() => ioctl(fd, request, argument)),
    rereadPartitions: (fd) => rangeIoctl(fd, BLKRRPART, 0),
    cloneRange: (fromFd, fromOffset, fd, offset, length) =>
      rangeIoctl(fd, FICLONERANGE, fromFd, fromOffset, length, offset),
    deviceGeometry(fd) {
      const size = queryIoctl(fd, BLKGETSIZE64);
      const logicalSectorSize = queryIoctl(fd, BLKSSZGET);
      const physicalSectorSize = queryIoctl(fd, BLKPBSZGET);
      if (typeof size === "string") return size;
      if (typeof logicalSectorSize === "string") return logicalSectorSize;
      if (typeof physicalSectorSize === "string") return physicalSectorSize;
      return { size, logicalSectorSize, physicalSectorSize };
    },
    startWriteback: (fd, offset, length) => failure(() => syncFileRange(fd, offset, length, SYNC_FILE_RANGE_WRITE)),
    waitAndStartWriteback: (fd, offset, length) =>
      failure(() => syncFileRange(fd, offset, length, SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE)),
    dropCleanPages(fd) {
      const number = fadvise(fd, 0, 0, POSIX_FADV_DONTNEED); // returns the error number instead of setting errno
      return number === 0 ? undefined : errnoOf(number);
    },
    willNeed: (fd, offset, length) => void fadvise(fd, offset, length, POSIX_FADV_WILLNEED),
    readCached(fd, into, offset) {
      iovec.writeBigUInt64LE(koffi.address(into), IOVEC.base);
      iovec.writeBigUInt64LE(BigInt(into.length), IOVEC.length);
      return preadv2(fd, iovec, 1, offset, RWF_NOWAIT) === into.length;
    },
    seek: (fd, what, offset) => retried(() => lseek(fd, offset, what === "data" ? SEEK_DATA : SEEK_HOLE)),
    closeDuplicate(fd) {
      const copy = retried(() => dup(fd));
      if (typeof copy === "string") return copy;
      // Not retried, because a failed close has released the descriptor too.
      return close(copy) === 0 ? undefined : errnoOf(koffi.errno());
    },
    lock: (fd) => failure(() => flock(fd, LOCK_EX_NB)),
    unlock: (fd) => failure(() => flock(fd, LOCK_UN)),
    shareByte: (fd, offset) => failure(() => fcntl(fd, F_OFD_SETLK, byteLock(F_RDLCK, offset))),
    lockOnByte(fd, offset) {
      const lock = byteLock(F_WRLCK, offset);
      const errno = failure(() => fcntl(fd, F_OFD_GETLK, lock));
      if (errno !== undefined || lock.readInt16LE(FLOCK.type) === F_UNLCK) return undefined;
      const first = Number(lock.readBigInt64LE(FLOCK.start));
      const length = Number(lock.readBigInt64LE(FLOCK.length));
      const isExclusive = lock.readInt16LE(FLOCK.type) === F_WRLCK;
      return { first, last: length === 0 ? Infinity : first + length - 1, isExclusive };
    },
    syncFilesystem: (fd) => failure(() => syncfs(fd)),
    getAttribute: (path, name, value) => failure(() => lgetxattr(withNul(path), name, value, value.length)),
    setAttribute: (path, name, value) => failure(() => lsetxattr(withNul(path), name, value, value.length, 0)),
    readAttribute(path, name) {
      const value = Buffer.alloc(XATTR_SIZE_MAX);
      const length = retried(() => lgetxattr(withNul(path), name, value, value.length));
      return typeof length === "number" ? value.subarray(0, length) : undefined;
    },
    writeAttribute: (fd, name, value) => failure(() => fsetxattr(fd, name, value, value.length, 0)),
    makePipe: (path, mode) => failure(() => mkfifo(withNul(path), mode)),
    address: (bytes) => koffi.address(bytes),
    syscall: (number, a = 0, b = 0, c = 0, d = 0, e = 0) => retried(() => syscall(number, a, b, c, d, e)),
    exitNow: (status) => void _exit(status),
  };
}

function withNul(path: Uint8Array): Buffer {
  return Buffer.concat([path, Buffer.of(0)]);
}

function byteLock(type: number, offset: number): Buffer {
  const lock = Buffer.alloc(FLOCK.size);
  lock.writeInt16LE(type, FLOCK.type);
  lock.writeBigInt64LE(BigInt(offset), FLOCK.start);
  lock.writeBigInt64LE(1n, FLOCK.length);
  return lock;
}

export function errnoOf(number: number): Errno {
  for (const [name, value] of Object.entries(os.constants.errno)) if (value === number) return name;
  return `E${number}`;
}
