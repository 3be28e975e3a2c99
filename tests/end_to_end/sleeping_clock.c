// A preloaded library that lets a test stop the monotonic clock of one process, as the sleep of its machine does.
//
// The file in SLEEP_FILE holds two 64-bit numbers: a process id, and the nanoseconds that its clock has missed. The test
// writes them while that process is stopped.
#define _GNU_SOURCE
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#define SECOND 1000000000

static volatile const struct {
    int64_t pid;
    int64_t missed;
} *sleeper;

__attribute__((constructor)) static void map_file(void) {
    int file = open(getenv("SLEEP_FILE"), O_RDONLY);
    sleeper = mmap(NULL, sizeof *sleeper, PROT_READ, MAP_SHARED, file, 0);
    if (sleeper == MAP_FAILED) abort();
    close(file);
}

int clock_gettime(clockid_t clock, struct timespec *time) {
    if (clock != CLOCK_MONOTONIC || !sleeper) return syscall(SYS_clock_gettime, clock, time);
    int64_t missed;
    // The process can be stopped between any two of these steps.
    do {
        missed = sleeper->missed;
        syscall(SYS_clock_gettime, clock, time);
    } while (missed != sleeper->missed);
    if (missed && sleeper->pid == getpid()) {
        int64_t now = time->tv_sec * SECOND + time->tv_nsec - missed;
        *time = (struct timespec){now / SECOND, now % SECOND};
    }
    return 0;
}
