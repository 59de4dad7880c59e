// Shows the thread sanitizer the handover of a contended Mutex of the module Synchronization.
//
// On Linux, the fast paths of a Mutex are compiled into our modules, where the sanitizer sees their atomic operations.
// The slow paths are in a library that is not instrumented, so the sanitizer reports races between locked sections.
// The test program calls the functions below instead. Unlike a suppression, they hide no access outside the lock.

#define _GNU_SOURCE
#include "VisibleMutex.h"

#if defined(__linux__) && __has_feature(thread_sanitizer)

#include <dlfcn.h>
#include <sanitizer/tsan_interface.h>
#include <stdint.h>

#define LOCK_SLOW "$s15Synchronization12_MutexHandleV9_lockSlowyys6UInt32VF"
#define UNLOCK_SLOW "$s15Synchronization12_MutexHandleV11_unlockSlowyyF"
#define METHOD __attribute__((swiftcall))
#define SELF __attribute__((swift_context))

// `mutex` is also the address of the atomic word that the fast paths use.
typedef METHOD void Lock(uint32_t thread, SELF void *mutex);
typedef METHOD void Unlock(SELF void *mutex);

Lock lock_slow __asm__(LOCK_SLOW);
Unlock unlock_slow __asm__(UNLOCK_SLOW);

static Lock *original_lock;
static Unlock *original_unlock;

__attribute__((constructor)) static void find_originals(void) {
    original_lock = (Lock *)dlsym(RTLD_NEXT, LOCK_SLOW);
    original_unlock = (Unlock *)dlsym(RTLD_NEXT, UNLOCK_SLOW);
}

METHOD void lock_slow(uint32_t thread, SELF void *mutex) {
    original_lock(thread, mutex);
    __tsan_acquire(mutex);
}

METHOD void unlock_slow(SELF void *mutex) {
    __tsan_release(mutex);
    original_unlock(mutex);
}

#endif
