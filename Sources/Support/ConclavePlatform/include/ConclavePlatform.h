// What Swift cannot import: thread-local storage, and a few CPU and kernel features.
#ifndef CONCLAVE_PLATFORM_H
#define CONCLAVE_PLATFORM_H

#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>

#include "ConclaveDirectWrites.h"
#include "ConclaveFences.h"
#include "ConclaveLinux.h"
#include "ConclaveMemory.h"
#include "ConclaveOutput.h"
#include "ConclavePortable.h"
#include "ConclaveTasks.h"
#include "ConclaveTraps.h"
#include "ConclaveWaiting.h"

// The calling thread's runtime state. Null until the runtime sets it. Owned by module Conclave.
extern _Thread_local void *conclave_thread_state_slot;

static inline void *conclave_thread_state(void) { return conclave_thread_state_slot; }
static inline void conclave_set_thread_state(void *state) { conclave_thread_state_slot = state; }

// The same state while the thread's messages are delivered, and null while they are discarded. Another thread may
// change it.
extern _Thread_local void *conclave_sender_slot;

static inline void *conclave_sender(void) { return __atomic_load_n(&conclave_sender_slot, __ATOMIC_RELAXED); }
static inline void **conclave_own_sender_slot(void) { return &conclave_sender_slot; }
static inline void *conclave_load_sender(void **slot) { return __atomic_load_n(slot, __ATOMIC_RELAXED); }
static inline void conclave_store_sender(void **slot, void *state) { __atomic_store_n(slot, state, __ATOMIC_RELAXED); }

// Whether this code was compiled for the thread sanitizer.
extern const int conclave_has_thread_sanitizer;

// The calling thread's nesting depth in the runtime's short critical sections. Inside one, it holds a lock or is about
// to hand over an item that other threads wait for. Trap isolation never parks a thread in such a section. See
// ConclaveTraps.h.
extern _Thread_local int conclave_section_depth;

// The fences are for the thread's own signal handler: the compiler must not move accesses out of the section.
static inline void conclave_enter_section(void) {
    conclave_section_depth += 1;
    atomic_signal_fence(memory_order_seq_cst);
}
static inline void conclave_leave_section(void) {
    atomic_signal_fence(memory_order_seq_cst);
    conclave_section_depth -= 1;
}

// Tells the CPU that this is a spin-wait loop.
static inline void conclave_cpu_relax(void) {
#if defined(__x86_64__) || defined(__i386__)
    __builtin_ia32_pause();
#elif defined(__aarch64__)
    __asm__ volatile("yield");
#endif
}

// Starts to fetch the cache line of `address`, which the caller will soon write.
static inline void conclave_prefetch_for_write(const void *address) {
#if defined(__x86_64__)
    // The builtin would only fetch the line for reading, unless the build names a newer processor.
    __asm__ volatile("prefetchw (%0)" : : "r"(address));
#else
    __builtin_prefetch(address, 1);
#endif
}

// The CRC-32C checksum of `count` bytes, continuing from the checksum `previous`. Pass 0 to start.
uint32_t conclave_crc32c(uint32_t previous, const void *bytes, size_t count);

// The same checksum, computed without the CPU's CRC instructions.
uint32_t conclave_crc32c_by_table(uint32_t previous, const void *bytes, size_t count);

// Whether every byte is zero. As fast as the C library's memcmp, in debug builds too.
int conclave_is_zero(const void *bytes, size_t count);

#endif
