// Pairs of memory fences. The frequent side costs little or nothing, and the rare side pays for both.
#ifndef CONCLAVE_FENCES_H
#define CONCLAVE_FENCES_H

#include <stdatomic.h>

static inline void conclave_full_fence(void) { atomic_thread_fence(memory_order_seq_cst); }

// Prepares the process for heavy fences. Returns 0 if the kernel has none (it is old or restricted).
int conclave_heavy_fence_prepare(void);

// A full fence for this thread and for every running thread of the process. Requires a successful preparation.
void conclave_heavy_fence(void);

// Orders the accesses before it and after it, as seen by a thread that runs conclave_heavy_fence.
static inline void conclave_light_fence(void) {
#if defined(__linux__)
    // The kernel's membarrier interrupts this thread with a full fence, so only the compiler must not reorder.
    atomic_signal_fence(memory_order_seq_cst);
#else
    conclave_full_fence();
#endif
}

// A full fence for every thread of the process. Takes at least 10 ms if the kernel has no such fence.
void conclave_global_fence(void);

// Orders the accesses before it and after it, as seen by a thread that runs conclave_global_fence. Costs nothing on
// any platform.
static inline void conclave_free_fence(void) { atomic_signal_fence(memory_order_seq_cst); }

#endif
