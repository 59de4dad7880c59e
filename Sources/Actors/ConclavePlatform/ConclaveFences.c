#if defined(__linux__)
#define _GNU_SOURCE
#endif

#include "ConclaveFences.h"

#include <unistd.h>

#if defined(__linux__)

#include <linux/membarrier.h>
#include <sys/syscall.h>

int conclave_heavy_fence_prepare(void) {
    return syscall(SYS_membarrier, MEMBARRIER_CMD_REGISTER_PRIVATE_EXPEDITED, 0, 0) == 0;
}

void conclave_heavy_fence(void) { (void)syscall(SYS_membarrier, MEMBARRIER_CMD_PRIVATE_EXPEDITED, 0, 0); }

#else

// Here the light fence is a full fence too.
int conclave_heavy_fence_prepare(void) { return 1; }

void conclave_heavy_fence(void) { atomic_thread_fence(memory_order_seq_cst); }

#endif

void conclave_patient_fence(void) {
#if defined(__linux__)
    if (syscall(SYS_membarrier, MEMBARRIER_CMD_PRIVATE_EXPEDITED, 0, 0) == 0) return;
#endif
    // No processor delays a store, or keeps a load in flight, for 10 ms.
    atomic_thread_fence(memory_order_seq_cst);
    usleep(10000);
    atomic_thread_fence(memory_order_seq_cst);
}
