#if defined(__linux__)
#define _GNU_SOURCE
#include <linux/membarrier.h>
#include <sys/syscall.h>
#endif

#include <unistd.h>

#include "ConclaveFences.h"
#include "ConclavePortable.h"

// Has the kernel run a full fence on every running thread of the process. Returns 0 if it cannot.
static int fence_all_threads(void) {
#if defined(__linux__)
    if (conclave_uses_linux_features()) return syscall(SYS_membarrier, MEMBARRIER_CMD_PRIVATE_EXPEDITED, 0, 0) == 0;
#endif
    return 0;
}

int conclave_heavy_fence_prepare(void) {
#if defined(__linux__)
    if (conclave_uses_linux_features()) {
        return syscall(SYS_membarrier, MEMBARRIER_CMD_REGISTER_PRIVATE_EXPEDITED, 0, 0) == 0;
    }
#endif
    // Here the light fence is a full fence too.
    return 1;
}

void conclave_heavy_fence(void) {
    if (!fence_all_threads()) conclave_full_fence();
}

void conclave_global_fence(void) {
    if (fence_all_threads()) return;
    // No processor delays a store, or keeps a load in flight, for 10 ms.
    conclave_full_fence();
    usleep(10000);
    conclave_full_fence();
}
