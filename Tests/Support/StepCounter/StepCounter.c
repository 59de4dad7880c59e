// Defines three functions of the system's libraries again, so the test program calls these. Each counts and forwards.
//
// The Swift runtime's hooks for profilers do not work: with them, Swift 6.3 crashes when it retains a short string.

#define _GNU_SOURCE
#include "StepCounter.h"

#include <stdlib.h>

// A sanitizer has its own malloc. The optimizer removes most retains.
#if defined(__GLIBC__) && defined(DEBUG) && !__has_feature(thread_sanitizer) && !__has_feature(address_sanitizer)

#include <dlfcn.h>

extern void *__libc_malloc(size_t size);
extern void __libc_free(void *memory);

static _Thread_local unsigned long steps;
static _Thread_local unsigned long allocations;

long step_counter_read(void) { return (long)steps; }
long step_counter_read_allocations(void) { return (long)allocations; }

// The size counts, because a copy of an array of plain values is one allocation and no retain.
void *malloc(size_t size) {
    steps += 1 + size / 16;
    allocations += 1;
    __attribute__((musttail)) return __libc_malloc(size);
}

void free(void *memory) {
    steps += 1;
    __attribute__((musttail)) return __libc_free(memory);
}

void *swift_retain(void *object) {
    // Relaxed: all threads store the same address.
    static void *(*original)(void *);
    void *(*retain)(void *) = __atomic_load_n(&original, __ATOMIC_RELAXED);
    if (!retain) {
        retain = dlsym(RTLD_NEXT, "swift_retain");
        __atomic_store_n(&original, retain, __ATOMIC_RELAXED);
    }
    steps += 1;
    __attribute__((musttail)) return retain(object);
}

#else

long step_counter_read(void) { return -1; }
long step_counter_read_allocations(void) { return -1; }

#endif
