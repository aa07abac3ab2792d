// Loaded with LD_PRELOAD. While the file that SICK_DISK names exists, it says which calls are delayed: "CALL PART MS".
// CALL is sync, read or write; PART must occur in the path of the file; MS is the delay, or -1 to hang until the file is gone.
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static void delay(const char *call, int fd) {
  const char *orders = getenv("SICK_DISK");
  int saved = errno, ms = 0;
  FILE *file = orders ? fopen(orders, "r") : nullptr;
  if (file) {
    char wanted[16], part[256], link[64], path[4096] = {};
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    if (fscanf(file, "%15s %255s %d", wanted, part, &ms) != 3 || strcmp(wanted, call) != 0 ||
        readlink(link, path, sizeof path - 1) < 0 || !strstr(path, part))
      ms = 0;
    fclose(file);
  }
  if (ms > 0) usleep(1000 * ms);
  while (ms < 0 && access(orders, F_OK) == 0) usleep(10000);
  errno = saved;
}

#define DELAYED(type, name, call, parameters, arguments) \
  type name parameters {                                 \
    delay(call, fd);                                     \
    return ((type(*) parameters)dlsym(RTLD_NEXT, #name))arguments; \
  }

DELAYED(int, fsync, "sync", (int fd), (fd))
DELAYED(int, fdatasync, "sync", (int fd), (fd))
DELAYED(ssize_t, pread64, "read", (int fd, void *to, size_t count, off64_t at), (fd, to, count, at))
DELAYED(ssize_t, pwrite64, "write", (int fd, const void *from, size_t count, off64_t at), (fd, from, count, at))
// A Node that uses a shared libuv may call these names instead.
DELAYED(ssize_t, pread, "read", (int fd, void *to, size_t count, off_t at), (fd, to, count, at))
DELAYED(ssize_t, pwrite, "write", (int fd, const void *from, size_t count, off_t at), (fd, from, count, at))
