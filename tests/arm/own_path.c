// Makes an emulated program believe that its own file is LAUNCHER, the script that starts it under qemu.
//
// `zonemq up` starts its nodes by executing its own file. The kernel could do that for a program of another processor
// only after root has registered the emulator.

#define _GNU_SOURCE
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

ssize_t readlink(const char *path, char *target, size_t size) {
    if (strcmp(path, "/proc/self/exe") != 0) {
        return readlinkat(AT_FDCWD, path, target, size);
    }
    size_t length = strnlen(LAUNCHER, size);
    memcpy(target, LAUNCHER, length);
    return (ssize_t)length;
}
