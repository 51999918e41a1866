// A disk with a volatile write cache, as one file of FUSE for a loop device:
//
//   disk FILE IMAGE ACKNOWLEDGED CUTS EVERY SECTOR
//
// It is mounted over FILE and begins with the content of IMAGE. A write is durable after the next flush. While the file
// ACKNOWLEDGED has a number other than 0, the disk saves at about every EVERY-th request what a power cut could leave: all
// durable writes, and some sectors of the others. The images go to the folder CUTS, and their names end with that number.
#define _GNU_SOURCE
#define FUSE_USE_VERSION 31
#include <err.h>
#include <fcntl.h>
#include <fuse.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

enum { BLOCK = 4096 };

// A write that no flush has followed yet.
struct write {
  struct write *next;
  off_t offset;
  size_t length;
  char data[];
};

static struct write *first, **last = &first;
static char *current, *durable; // what a read sees, and what survives a power cut
static size_t size, sector;
static const char *cuts;
static int acknowledged_file, every;

static void put(int file, const char *data, size_t length, off_t offset) {
  if (pwrite(file, data, length, offset) != (ssize_t)length) err(1, "write an image");
}

// Saves the disk as it could be after a power cut. The cuts take turns in how much of the cache they keep.
static void save_cut(uint64_t acknowledged) {
  static const int percents[] = {0, 50, 85, 50};
  static const char zeros[BLOCK];
  static int count;
  int percent = percents[count % 4];
  char name[4096];
  snprintf(name, sizeof name, "%s/%03d-%" PRIu64, cuts, count++, acknowledged);
  int image = open(name, O_WRONLY | O_CREAT | O_EXCL, 0600);
  if (image < 0 || ftruncate(image, size) != 0) err(1, "%s", name);
  for (size_t at = 0; at < size; at += BLOCK)
    if (memcmp(durable + at, zeros, BLOCK) != 0) put(image, durable + at, BLOCK, at);
  for (struct write *w = first; w != NULL; w = w->next)
    for (size_t at = 0; at < w->length; at += sector)
      if (rand() % 100 < percent) put(image, w->data + at, w->length - at < sector ? w->length - at : sector, w->offset + at);
  close(image);
}

// Counts a request, and saves a cut when it is due. The distance varies, so that cuts meet writes and flushes alike.
static void count_request(void) {
  static int left;
  uint64_t acknowledged = 0;
  if (pread(acknowledged_file, &acknowledged, sizeof acknowledged, 0) != sizeof acknowledged || acknowledged == 0) return;
  if (--left > 0) return;
  left = every / 2 + rand() % every;
  save_cut(acknowledged);
}

static int disk_getattr(const char *path, struct stat *about, struct fuse_file_info *file) {
  *about = (struct stat){.st_mode = S_IFREG | 0600, .st_nlink = 1, .st_size = size};
  return 0;
}

static int disk_open(const char *path, struct fuse_file_info *file) {
  file->direct_io = 1;
  return 0;
}

static int disk_read(const char *path, char *data, size_t length, off_t offset, struct fuse_file_info *file) {
  if ((size_t)offset >= size) return 0;
  if (length > size - offset) length = size - offset;
  memcpy(data, current + offset, length);
  return length;
}

static int disk_write(const char *path, const char *data, size_t length, off_t offset, struct fuse_file_info *file) {
  struct write *w = malloc(sizeof *w + length);
  if (w == NULL || offset + length > size) errx(1, "no memory for a write, or it is beyond the end of the disk");
  *w = (struct write){.offset = offset, .length = length};
  memcpy(w->data, data, length);
  memcpy(current + offset, data, length);
  *last = w;
  last = &w->next;
  count_request();
  return length;
}

static int disk_fsync(const char *path, int only_data, struct fuse_file_info *file) {
  count_request();
  while (first != NULL) {
    struct write *w = first;
    memcpy(durable + w->offset, w->data, w->length);
    first = w->next;
    free(w);
  }
  last = &first;
  return 0;
}

static char *copy_of(int image) {
  char *copy = mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_PRIVATE, image, 0);
  if (copy == MAP_FAILED) err(1, "map the image");
  return copy;
}

int main(int count, char **args) {
  if (count != 7) errx(2, "usage: disk FILE IMAGE ACKNOWLEDGED CUTS EVERY SECTOR");
  struct stat about;
  int image = open(args[2], O_RDONLY);
  if (image < 0 || fstat(image, &about) != 0) err(1, "%s", args[2]);
  size = about.st_size;
  current = copy_of(image);
  durable = copy_of(image);
  if ((acknowledged_file = open(args[3], O_RDONLY)) < 0) err(1, "%s", args[3]);
  cuts = args[4];
  every = atoi(args[5]);
  sector = atoi(args[6]);
  srand(getpid());
  static const struct fuse_operations operations = {
      .getattr = disk_getattr, .open = disk_open, .read = disk_read, .write = disk_write, .fsync = disk_fsync};
  char *options[] = {args[0], "-f", "-s", args[1]}; // in the foreground, on one thread
  return fuse_main(4, options, &operations, NULL);
}
