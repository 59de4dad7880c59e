#define _GNU_SOURCE

#include "ConclaveTasks.h"

#include <dlfcn.h>
#include <pthread.h>
#include <stdint.h>

// Swift runtime functions that compiled code also calls. Each returns two words.
typedef struct {
    uintptr_t identity;
    uintptr_t description;
} executor;

#define SWIFT_CALL __attribute__((swiftcall))

// The actor that the calling task runs on. Both words are zero outside of actors. Only the description is set in the
// first part of a `Task.immediate`.
extern SWIFT_CALL executor swift_task_getCurrentExecutor(void);
// The executor that the calling task prefers. The identity is zero for a task without a preference.
extern SWIFT_CALL executor swift_task_getPreferredTaskExecutor(void);

int conclave_task_is_on_global_executor(void) {
    executor current = swift_task_getCurrentExecutor();
    return current.identity == 0 && current.description == 0 && swift_task_getPreferredTaskExecutor().identity == 0;
}

// The Swift runtime calls this hook for each job that it gives to the global threads (see its ConcurrencyHooks).
typedef SWIFT_CALL void (*enqueue_function)(void *job);
typedef SWIFT_CALL void (*enqueue_hook)(void *job, enqueue_function original);

// Atomic.
static enqueue_hook previous_hook;
static _Thread_local unsigned long global_jobs;

static SWIFT_CALL void count_job(void *job, enqueue_function original) {
    global_jobs++;
    // Acquire: pairs with `install_hook`.
    enqueue_hook previous = __atomic_load_n(&previous_hook, __ATOMIC_ACQUIRE);
    if (previous) previous(job, original);
    else original(job);
}

// Returns null if the runtime has no hook.
#if defined(__APPLE__)
static enqueue_hook *find_hook(void) { return dlsym(RTLD_DEFAULT, "swift_task_enqueueGlobal_hook"); }
#else
// A weak reference, because `dlsym` does not find the symbols of a runtime that is linked statically.
extern enqueue_hook swift_task_enqueueGlobal_hook __attribute__((weak));
static enqueue_hook *find_hook(void) { return &swift_task_enqueueGlobal_hook; }
#endif

static void install_hook(void) {
    enqueue_hook *hook = find_hook();
    if (!hook) return;
    // Release: a thread that calls our hook finds the previous one.
    enqueue_hook previous = __atomic_load_n(hook, __ATOMIC_RELAXED);
    do __atomic_store_n(&previous_hook, previous, __ATOMIC_RELEASE);
    while (!__atomic_compare_exchange_n(hook, &previous, count_job, 0, __ATOMIC_RELEASE, __ATOMIC_RELAXED));
}

void conclave_count_global_jobs(void) {
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, install_hook);
}

unsigned long conclave_global_jobs(void) { return global_jobs; }
