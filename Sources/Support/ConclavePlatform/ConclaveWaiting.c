#if defined(__linux__)
#define _GNU_SOURCE
#endif

#include "ConclaveWaiting.h"

#if defined(__linux__)

#include <linux/futex.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

void conclave_sleep_while(const void *word, uint32_t value, uint64_t nanoseconds) {
    struct timespec limit = {.tv_sec = 0, .tv_nsec = (long)nanoseconds};
    (void)syscall(SYS_futex, word, FUTEX_WAIT_PRIVATE, value, &limit, NULL, 0);
}

void conclave_wake_sleeper(const void *word) { (void)syscall(SYS_futex, word, FUTEX_WAKE_PRIVATE, 1, NULL, NULL, 0); }

#else

#include <os/os_sync_wait_on_address.h>

void conclave_sleep_while(const void *word, uint32_t value, uint64_t nanoseconds) {
    (void)os_sync_wait_on_address_with_timeout(
        (void *)word, value, sizeof value, OS_SYNC_WAIT_ON_ADDRESS_NONE, OS_CLOCK_MACH_ABSOLUTE_TIME, nanoseconds);
}

void conclave_wake_sleeper(const void *word) {
    (void)os_sync_wake_by_address_any((void *)word, sizeof(uint32_t), OS_SYNC_WAKE_BY_ADDRESS_NONE);
}

#endif
