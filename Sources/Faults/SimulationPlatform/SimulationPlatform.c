#define _GNU_SOURCE

#include "SimulationPlatform.h"

#include <dlfcn.h>
#include <pthread.h>
#include <signal.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

// MARK: Running simulations

enum { SLOTS = 64, ALTERNATE_STACK_BYTES = 64 * 1024 };

// Never freed, because a signal handler may read them at any time.
static struct {
    // 0: free. 1: taken. 2: taken, and `text` is complete. Atomic.
    int state;
    char text[SIMULATION_TEXT_BYTES];
} slots[SLOTS];

// This thread's slot, counted from 1. 0: it runs no simulation. -1: it runs one without a slot, because all were taken.
static _Thread_local int own_slot;
// Whether this thread has given a job to Swift's global threads since `simulation_take_escape`.
static _Thread_local int has_escaped;
static _Thread_local void *alternate_stack;
static _Thread_local int was_abort_blocked;

// MARK: The notice before a crash

static const int crash_signals[] = {SIGILL, SIGTRAP, SIGSEGV, SIGBUS, SIGFPE, SIGABRT};
enum { CRASH_SIGNALS = sizeof crash_signals / sizeof *crash_signals };
static struct sigaction previous[CRASH_SIGNALS];
// Whether our handler is installed. Atomic.
static int is_installed[CRASH_SIGNALS];
static pthread_mutex_t installing = PTHREAD_MUTEX_INITIALIZER;

static void say(const char *text) {
    size_t left = strlen(text);
    while (left > 0) {
        ssize_t count = write(STDERR_FILENO, text, left);
        if (count <= 0) return;
        text += count;
        left -= (size_t)count;
    }
}

static void say_slot(int slot) {
    // Acquire: makes the text visible, too.
    if (__atomic_load_n(&slots[slot].state, __ATOMIC_ACQUIRE) != 2) return;
    say(slots[slot].text);
    say("\n");
}

// Async-signal-safe: only reads memory that is never freed, and calls write, sigaction and raise.
static void on_crash(int signal, siginfo_t *info, void *context) {
    (void)context;
    if (own_slot > 0) {
        say("\nThe process crashes in a simulation: ");
        say_slot(own_slot - 1);
    } else {
        // A simulated actor may have started this thread.
        int count = 0;
        for (int slot = 0; slot < SLOTS; slot++) {
            if (__atomic_load_n(&slots[slot].state, __ATOMIC_ACQUIRE) != 2) continue;
            if (count++ == 0) say("\nThe process crashes while these simulations run:\n");
            say_slot(slot);
        }
    }
    // Restores the previous handler. After we return, the faulting instruction runs again and triggers it. A signal
    // sent by a process must be raised again.
    for (int i = 0; i < CRASH_SIGNALS; i++) {
        if (crash_signals[i] != signal) continue;
        __atomic_store_n(&is_installed[i], 0, __ATOMIC_RELAXED);
        sigaction(signal, &previous[i], NULL);
    }
#if defined(__APPLE__)
    // Darwin's code does not tell a sent signal from a fault.
    (void)info;
    raise(signal);
#else
    if (info->si_code <= 0) raise(signal);
#endif
}

// Called for each simulation, because a handler is removed after its first signal.
static void install(void) {
    struct sigaction action = {.sa_sigaction = on_crash, .sa_flags = SA_SIGINFO | SA_ONSTACK};
    sigemptyset(&action.sa_mask);
    for (int i = 0; i < CRASH_SIGNALS; i++) {
        if (__atomic_load_n(&is_installed[i], __ATOMIC_RELAXED)) continue;
        pthread_mutex_lock(&installing);
        if (!__atomic_load_n(&is_installed[i], __ATOMIC_RELAXED)) {
            // Saved before our handler is installed, because another thread may crash at once.
            sigaction(crash_signals[i], NULL, &previous[i]);
            if (previous[i].sa_sigaction != on_crash) sigaction(crash_signals[i], &action, NULL);
            __atomic_store_n(&is_installed[i], 1, __ATOMIC_RELAXED);
        }
        pthread_mutex_unlock(&installing);
    }
}

// Blocks or unblocks SIGABRT for this thread. Returns whether it was blocked.
static int mask_abort(int how) {
    sigset_t only_abort, before;
    sigemptyset(&only_abort);
    sigaddset(&only_abort, SIGABRT);
    pthread_sigmask(how, &only_abort, &before);
    return sigismember(&before, SIGABRT);
}

// MARK: The hook of Swift's global executor

// The Swift runtime calls this hook for each job that it gives to the global threads (see its ConcurrencyHooks).
#define SWIFT_CALL __attribute__((swiftcall))
typedef SWIFT_CALL void (*enqueue_function)(void *job);
typedef SWIFT_CALL void (*enqueue_hook)(void *job, enqueue_function original);

// Returns null if the runtime has no hook.
#if defined(__APPLE__)
static enqueue_hook *find_hook(void) { return dlsym(RTLD_DEFAULT, "swift_task_enqueueGlobal_hook"); }
#else
// A weak reference, because `dlsym` does not find the symbols of a runtime that is linked statically.
extern enqueue_hook swift_task_enqueueGlobal_hook __attribute__((weak));
static enqueue_hook *find_hook(void) { return &swift_task_enqueueGlobal_hook; }
#endif

// Atomic.
static enqueue_hook previous_hook;
// Both are guarded by `installing`. Our hook stays in the chain if the program has set its own in the meantime.
static int hook_users, is_in_chain;

static SWIFT_CALL void note_job(void *job, enqueue_function original) {
    has_escaped = 1;
    // Acquire: pairs with `use_hook`.
    enqueue_hook previous = __atomic_load_n(&previous_hook, __ATOMIC_ACQUIRE);
    if (previous) previous(job, original);
    else original(job);
}

// Sets the hook for the first thread that enters a simulation, and restores it after the last one.
static void use_hook(int change) {
    enqueue_hook *hook = find_hook();
    if (!hook) return;
    pthread_mutex_lock(&installing);
    hook_users += change;
    // Relaxed: the program orders its own changes of the hook before a simulation.
    enqueue_hook found = __atomic_load_n(hook, __ATOMIC_RELAXED);
    if (hook_users == 0 && found == note_job) {
        __atomic_store_n(hook, __atomic_load_n(&previous_hook, __ATOMIC_RELAXED), __ATOMIC_RELAXED);
        is_in_chain = 0;
    } else if (hook_users > 0 && found != note_job && (!is_in_chain || !found)) {
        // Release: a thread that calls our hook finds the previous one.
        __atomic_store_n(&previous_hook, found, __ATOMIC_RELEASE);
        __atomic_store_n(hook, note_job, __ATOMIC_RELEASE);
        is_in_chain = 1;
    }
    pthread_mutex_unlock(&installing);
}

// MARK: Starting and ending a simulation

int simulation_enter(const char *text) {
    if (own_slot != 0) return 0;
    install();
    // Dispatch's threads block SIGABRT. With a newer glibc, such as 2.43, `abort` then calls no handler.
    was_abort_blocked = mask_abort(SIG_UNBLOCK);
    use_hook(1);
    has_escaped = 0;
    own_slot = -1;
    for (int slot = 0; slot < SLOTS; slot++) {
        int free_state = 0;
        // Acquire: the previous owner no longer uses the text.
        if (!__atomic_compare_exchange_n(&slots[slot].state, &free_state, 1, 0, __ATOMIC_ACQUIRE, __ATOMIC_RELAXED)) continue;
        strncpy(slots[slot].text, text, SIMULATION_TEXT_BYTES - 1);
        // Release: a handler that sees the state also sees the text.
        __atomic_store_n(&slots[slot].state, 2, __ATOMIC_RELEASE);
        own_slot = slot + 1;
        break;
    }
    // The handler needs its own stack, in case this one overflows.
    stack_t current;
    if (sigaltstack(NULL, &current) == 0 && (current.ss_flags & SS_DISABLE)) {
        void *memory = mmap(NULL, ALTERNATE_STACK_BYTES, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANON, -1, 0);
        stack_t stack = {.ss_sp = memory, .ss_size = ALTERNATE_STACK_BYTES};
        if (memory != MAP_FAILED && sigaltstack(&stack, NULL) == 0) alternate_stack = memory;
        else if (memory != MAP_FAILED) munmap(memory, ALTERNATE_STACK_BYTES);
    }
    return 1;
}

void simulation_leave(void) {
    // Release: the next owner writes the text after we have finished with it.
    if (own_slot > 0) __atomic_store_n(&slots[own_slot - 1].state, 0, __ATOMIC_RELEASE);
    own_slot = 0;
    use_hook(-1);
    if (was_abort_blocked) mask_abort(SIG_BLOCK);
    if (!alternate_stack) return;
    stack_t none = {.ss_flags = SS_DISABLE, .ss_size = ALTERNATE_STACK_BYTES};
    sigaltstack(&none, NULL);
    munmap(alternate_stack, ALTERNATE_STACK_BYTES);
    alternate_stack = NULL;
}

// MARK: Tasks outside of the simulation

int simulation_watch_tasks(void (*start_task)(void)) {
    int had_escaped = has_escaped;
    use_hook(1);
    has_escaped = 0;
    start_task();
    int is_seen = has_escaped;
    use_hook(-1);
    has_escaped = had_escaped;
    return is_seen;
}

int simulation_take_escape(void) {
    int result = own_slot != 0 && has_escaped;
    has_escaped = 0;
    return result;
}
