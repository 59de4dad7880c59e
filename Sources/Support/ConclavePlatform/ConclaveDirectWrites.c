#if defined(__linux__)

#define _GNU_SOURCE

#include "ConclaveDirectWrites.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/aio_abi.h>
#include <linux/magic.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/vfs.h>
#include <unistd.h>

int conclave_open_direct(int directory, const char *name) {
    struct statfs system;
    if (fstatfs(directory, &system) != 0) return -1;
    if (system.f_type != EXT4_SUPER_MAGIC && system.f_type != XFS_SUPER_MAGIC) return -1;
    return openat(directory, name, O_RDWR | O_DIRECT | O_DSYNC | O_CLOEXEC);
}

int conclave_copies_on_write(int directory) {
    struct statfs system;
    if (fstatfs(directory, &system) != 0) return 0;
    const uint32_t type = (uint32_t)system.f_type, zfs = 0x2fc12fc1, bcachefs = 0xca451a4e;
    return type == BTRFS_SUPER_MAGIC || type == zfs || type == bcachefs;
}

int conclave_inode(int directory, const char *name, uint64_t *number) {
#if defined(STATX_INO)
    struct statx found;
    if (statx(directory, name, 0, STATX_INO, &found) == 0) {
        *number = found.stx_ino;
        return 0;
    }
#endif
    // Some containers forbid statx.
    struct stat status;
    if (fstatat(directory, name, &status, 0) != 0) return -1;
    *number = status.st_ino;
    return 0;
}

unsigned long conclave_aio_create(void) {
    aio_context_t context = 0;
    return syscall(SYS_io_setup, 1, &context) == 0 ? context : 0;
}

void conclave_aio_destroy(unsigned long context) { syscall(SYS_io_destroy, context); }

int conclave_aio_write(unsigned long context, int file, const void *bytes, size_t count, int64_t offset, int eventfd) {
    struct iocb request = {
        .aio_lio_opcode = IOCB_CMD_PWRITE,
        .aio_fildes = (uint32_t)file,
        .aio_buf = (uintptr_t)bytes,
        .aio_nbytes = count,
        .aio_offset = offset,
        .aio_flags = IOCB_FLAG_RESFD,
        .aio_resfd = (uint32_t)eventfd,
    };
    struct iocb *requests = &request;
    return syscall(SYS_io_submit, context, 1L, &requests) == 1 ? 0 : -1;
}

int64_t conclave_aio_wait(unsigned long context) {
    struct io_event event;
    while (1) {
        long count = syscall(SYS_io_getevents, context, 1L, 1L, &event, NULL);
        if (count == 1) return event.res;
        if (count < 0 && errno != EINTR) return -errno;
    }
}

#endif
