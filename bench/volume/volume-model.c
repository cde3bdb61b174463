// A model of a network volume: a FUSE filesystem with the one file MOUNT/disk, whose requests take time and may overlap.
// Usage: volume-model BACKING MOUNT LATENCY_MS MB_PER_S IOPS
#define _GNU_SOURCE
#define FUSE_USE_VERSION 312
#include <errno.h>
#include <fuse.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static int backing;
static double latency, rate, iops, busy_until;
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;

static double larger(double a, double b) { return a > b ? a : b; }

static int result(long count) { return count < 0 ? -errno : count; }

// Requests share the bandwidth and the IOPS; each then waits out the latency on its own.
static void charge(size_t length) {
  struct timespec time;
  clock_gettime(CLOCK_MONOTONIC, &time);
  double now = time.tv_sec + time.tv_nsec / 1e9;
  pthread_mutex_lock(&lock);
  busy_until = larger(busy_until, now) + larger(length / rate, 1 / iops);
  double done = busy_until + latency;
  pthread_mutex_unlock(&lock);
  usleep((done - now) * 1e6);
}

static int on_getattr(const char *path, struct stat *stat, struct fuse_file_info *file) {
  if (strcmp(path, "/disk") == 0) return result(fstat(backing, stat));
  stat->st_mode = S_IFDIR | 0755;
  return strcmp(path, "/") == 0 ? 0 : -ENOENT;
}

static int on_read(const char *path, char *buffer, size_t length, off_t offset, struct fuse_file_info *file) {
  charge(length);
  return result(pread(backing, buffer, length, offset));
}

static int on_write(const char *path, const char *buffer, size_t length, off_t offset, struct fuse_file_info *file) {
  charge(length);
  return result(pwrite(backing, buffer, length, offset));
}

static int on_fsync(const char *path, int only_data, struct fuse_file_info *file) {
  charge(0);
  return 0;
}

static int on_fallocate(const char *path, int mode, off_t offset, off_t length, struct fuse_file_info *file) {
  charge(0);
  return result(fallocate(backing, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, offset, length));
}

static void *on_init(struct fuse_conn_info *connection, struct fuse_config *config) {
  connection->max_background = connection->congestion_threshold = 64;
  return NULL;
}

int main(int argc, char **argv) {
  if (argc != 6 || (backing = open(argv[1], O_RDWR)) < 0) return 2;
  latency = atof(argv[3]) / 1e3;
  rate = atof(argv[4]) * 1e6;
  iops = atof(argv[5]);
  struct fuse_operations operations = {
      .getattr = on_getattr, .read = on_read, .write = on_write, .fsync = on_fsync, .fallocate = on_fallocate, .init = on_init};
  char *args[] = {argv[0], "-f", "-omax_threads=64", argv[2]};
  return fuse_main(4, args, &operations, NULL);
}
