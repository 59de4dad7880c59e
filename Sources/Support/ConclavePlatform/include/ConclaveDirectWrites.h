// Linux's asynchronous I/O, for durable writes that bypass the page cache. Glibc has no wrappers for these calls.
#ifndef CONCLAVE_DIRECT_WRITES_H
#define CONCLAVE_DIRECT_WRITES_H

#if defined(__linux__)

#include <stddef.h>
#include <stdint.h>

// Opens a file with O_DIRECT and O_DSYNC. Returns -1 if that fails, or if the file system is neither ext4 nor XFS:
// others may finish the whole write before `conclave_aio_write` returns.
int conclave_open_direct(int directory, const char *name);

// Whether the file system writes each change to a new place: btrfs, ZFS or bcachefs.
int conclave_copies_on_write(int directory);

// Finds the inode number of a file. Returns 0, or -1 and sets errno. Unlike `stat`, it does not read the file's times:
// since Linux 6.13 that would make the next write update the inode.
int conclave_inode(int directory, const char *name, uint64_t *number);

// Returns a context for one write at a time, or 0 if the kernel refuses.
unsigned long conclave_aio_create(void);
// Waits for a write in progress.
void conclave_aio_destroy(unsigned long context);

// Starts a write that signals `eventfd` when it is on stable storage or has failed. Returns 0, or -1 if nothing was
// started.
int conclave_aio_write(unsigned long context, int file, const void *bytes, size_t count, int64_t offset, int eventfd);

// Waits for the write. Returns the number of bytes written, or a negated error number.
int64_t conclave_aio_wait(unsigned long context);

#endif
#endif
