#define _GNU_SOURCE

#include "SimulationPlatform.h"

#include <ConclaveTasks.h>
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
// The part of `conclave_global_jobs` that is no escape, or has been reported.
static _Thread_local unsigned long known_jobs;
static _Thread_local void *alternate_stack;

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

// MARK: Starting and ending a simulation

int simulation_enter(const char *text) {
    if (own_slot != 0) return 0;
    install();
    known_jobs = conclave_global_jobs();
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
    if (!alternate_stack) return;
    stack_t none = {.ss_flags = SS_DISABLE, .ss_size = ALTERNATE_STACK_BYTES};
    sigaltstack(&none, NULL);
    munmap(alternate_stack, ALTERNATE_STACK_BYTES);
    alternate_stack = NULL;
}

// MARK: Tasks outside of the simulation

int simulation_watch_tasks(void (*start_task)(void)) {
    conclave_count_global_jobs();
    unsigned long before = conclave_global_jobs();
    start_task();
    unsigned long added = conclave_global_jobs() - before;
    known_jobs += added;
    return added != 0;
}

int simulation_take_escape(void) {
    unsigned long before = known_jobs;
    known_jobs = conclave_global_jobs();
    return own_slot != 0 && known_jobs != before;
}
