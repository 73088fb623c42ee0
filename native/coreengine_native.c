#define _GNU_SOURCE
#include "coreengine_native.h"

#include <errno.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

#define CE_ABI_VERSION 3

#ifndef RWF_DSYNC
#define RWF_DSYNC 0x00000002
#endif

_Static_assert(sizeof(off_t) == 8, "offsets are 64 bit");

int32_t ce_abi_version(void) {
    return CE_ABI_VERSION;
}

/* A raw system call: musl has no pwritev2 before 1.2.5, and its loader would refuse the whole library. */
static ssize_t write_dsync(int32_t fd, const struct iovec *part, int64_t offset) {
    return syscall(SYS_pwritev2, (long)fd, part, 1L, (long)offset, 0L, (long)RWF_DSYNC);
}

int64_t ce_pwritev2_dsync(int32_t fd, const void *buffer, size_t length, int64_t offset) {
    struct iovec part = {(void *)buffer, length};
    ssize_t written = write_dsync(fd, &part, offset);
    if (written < 0) {
        return -errno;
    }
    return (int64_t)written;
}

int32_t ce_fdatasync(int32_t fd) {
    return fdatasync(fd) == 0 ? 0 : -errno;
}

int32_t ce_fsync_dir(int32_t fd) {
    return fsync(fd) == 0 ? 0 : -errno;
}
