#define _GNU_SOURCE

#include "ConclaveTasks.h"

#include <dlfcn.h>
#include <pthread.h>
#include <stddef.h>
#include <stdint.h>

// Swift runtime functions that compiled code also calls. An executor is two words.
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
extern SWIFT_CALL void *swift_task_getCurrent(void);
extern SWIFT_CALL size_t swift_task_currentPriority(void *task);
typedef SWIFT_CALL void (*cancellation_function)(__attribute__((swift_context)) void *context);
extern SWIFT_CALL void *swift_task_addCancellationHandler(cancellation_function handler, void *context);
extern SWIFT_CALL void swift_task_removeCancellationHandler(void *record);
// Runs a task until it is suspended.
extern SWIFT_CALL void swift_job_run(void *job, executor current);

int conclave_priority_on_global_executor(void) {
    executor current = swift_task_getCurrentExecutor();
    if (current.identity || current.description || swift_task_getPreferredTaskExecutor().identity) return -1;
    return (uint8_t)swift_task_currentPriority(swift_task_getCurrent());
}

// Atomic. Every writer stores the same function.
static void (*cancellation_handler)(void *context);

static SWIFT_CALL void call_handler(__attribute__((swift_context)) void *context) {
    __atomic_load_n(&cancellation_handler, __ATOMIC_RELAXED)(context);
}

void *conclave_add_cancellation_handler(void *context, void (*handler)(void *context)) {
    // Relaxed: the runtime orders this before the handler's call. The check keeps the cache line shared.
    if (!__atomic_load_n(&cancellation_handler, __ATOMIC_RELAXED))
        __atomic_store_n(&cancellation_handler, handler, __ATOMIC_RELAXED);
    return swift_task_addCancellationHandler(call_handler, context);
}

void conclave_remove_cancellation_handler(void *record) {
    if (record) swift_task_removeCancellationHandler(record);
}

// The Swift runtime calls this hook for each job that it gives to the global threads (see its ConcurrencyHooks).
typedef SWIFT_CALL void (*enqueue_function)(void *job);
typedef SWIFT_CALL void (*enqueue_hook)(void *job, enqueue_function original);

// Atomic.
static enqueue_hook previous_hook;
static _Thread_local unsigned long global_jobs;
// While it is not null, the next job is stored there instead of being enqueued.
static _Thread_local void **caught_job;

static SWIFT_CALL void count_job(void *job, enqueue_function original) {
    global_jobs++;
    if (caught_job) {
        *caught_job = job;
        caught_job = NULL;
        return;
    }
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

int conclave_can_resume_here(void) {
#if defined(__linux__)
    conclave_count_global_jobs();
    enqueue_hook *hook = find_hook();
    // Relaxed: a hint. Without our hook, `conclave_resume_here` enqueues the task as usual.
    return hook && __atomic_load_n(hook, __ATOMIC_RELAXED) == count_job
        && !__atomic_load_n(&previous_hook, __ATOMIC_RELAXED);
#else
    // Darwin raises the priority of a task only while Dispatch has it.
    return 0;
#endif
}

void conclave_resume_here(void *context, void (*resume)(void *context)) {
    void *job = NULL;
    caught_job = &job;
    resume(context);
    caught_job = NULL;
    if (job) swift_job_run(job, (executor){0, 0});
}
