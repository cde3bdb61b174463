"""A FUSE filesystem over one directory: passthrough.py DIRECTORY MOUNTPOINT LOG [direct_io] [quota]. It logs each read's length.

With `quota`, closing a file that was written fails, as on NFS.
"""
import errno
import os
import sys

from fusepy import FUSE, FuseOSError, Operations

root, mountpoint, log_name, *options = sys.argv[1:]
log = os.open(log_name, os.O_WRONLY | os.O_CREAT | os.O_APPEND)
STAT_FIELDS = ("st_mode", "st_size", "st_nlink", "st_blocks", "st_mtime")
written = set()


class Passthrough(Operations):
    def getattr(self, path, fd=None):
        stat = os.lstat(root + path)
        return {field: getattr(stat, field) for field in STAT_FIELDS}

    def readdir(self, path, fd):
        return os.listdir(root + path)

    def open(self, path, flags):
        return os.open(root + path, os.O_RDWR)

    def create(self, path, mode):
        return os.open(root + path, os.O_RDWR | os.O_CREAT, mode)

    def release(self, path, fd):
        written.discard(fd)
        os.close(fd)

    def flush(self, path, fd):
        if "quota" in options and fd in written:
            raise FuseOSError(errno.EDQUOT)

    def read(self, path, length, offset, fd):
        data = os.pread(fd, length, offset)
        os.write(log, b"%d\n" % len(data))
        return data

    def write(self, path, data, offset, fd):
        written.add(fd)
        return os.pwrite(fd, data, offset)

    def truncate(self, path, length, fd=None):
        os.truncate(root + path, length)

    def chmod(self, path, mode):
        os.chmod(root + path, mode)

    def utimens(self, path, times=None):
        os.utime(root + path, times)

    def rename(self, old, new):
        os.rename(root + old, root + new)

    def unlink(self, path):
        os.unlink(root + path)


FUSE(Passthrough(), mountpoint, big_writes=True, direct_io="direct_io" in options)
