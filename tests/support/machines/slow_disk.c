/* Delays or fails a process's fsyncs, through LD_PRELOAD. See slow_disk.py.
 *
 * The delay comes before the real call, so a power cut during it loses the data.
 */
#define _GNU_SOURCE
#include <errno.h>
#include <fnmatch.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

#define POLL_MS 5

static int sync_slowly(long call, int descriptor) {
    char link[64], path[PATH_MAX] = "", pattern[256];
    snprintf(link, sizeof link, "/proc/self/fd/%d", descriptor);
    if (readlink(link, path, sizeof path - 1) < 0) return syscall(call, descriptor);
    for (long waited_ms = 0;; waited_ms += POLL_MS) {
        long delay_ms;
        int error;
        FILE *control = fopen(CONTROL_FILE, "re");
        if (!control) break;
        int fields = fscanf(control, "%ld %d %255s", &delay_ms, &error, pattern);
        fclose(control);
        if (fields != 3 || fnmatch(pattern, path, 0)) break;
        if (error) {
            errno = error;
            return -1;
        }
        if (waited_ms >= delay_ms) break;
        usleep(1000 * POLL_MS);
    }
    return syscall(call, descriptor);
}

int fsync(int descriptor) { return sync_slowly(SYS_fsync, descriptor); }

int fdatasync(int descriptor) { return sync_slowly(SYS_fdatasync, descriptor); }
