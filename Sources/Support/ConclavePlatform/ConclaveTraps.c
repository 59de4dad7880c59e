#if defined(__linux__)

#define _GNU_SOURCE

#include "ConclavePlatform.h"

#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <ucontext.h>
#include <unistd.h>

enum { ALTERNATE_STACK_BYTES = 64 * 1024 };

// Atomic. Relaxed: no other data depends on the count.
static int process_count;

typedef struct {
    conclave_trap trap;
    int is_published;
} entry;

struct conclave_trap_domain {
    int limit;
    int total;
    int wakeup;
    conclave_trap_blame blame;
    // The number of traps so far, including those beyond the limit. Atomic.
    int count;
    // The number of traps that the watcher has taken. Only the watcher accesses it.
    int taken;
    entry entries[];
};

// The domain that receives this thread's traps. Null outside actors' threads.
static _Thread_local conclave_trap_domain *thread_domain;
static _Thread_local void *alternate_stack;
static _Thread_local stack_t stack_before;

static const int trap_signals[] = {SIGILL, SIGTRAP, SIGSEGV, SIGBUS, SIGFPE};
enum { TRAP_SIGNALS = sizeof trap_signals / sizeof *trap_signals };
static struct sigaction previous[NSIG];

// Blocks the signals that the kernel would have blocked for the previous handler. That handler may need the others:
// Swift's backtracer may read unmapped memory, and the process that it starts inherits the mask.
static void restore_mask(int signal, const struct sigaction *before, const ucontext_t *interrupted) {
    sigset_t mask = interrupted->uc_sigmask;
    for (int other = 1; other < NSIG; other++) {
        if (sigismember(&before->sa_mask, other) == 1) sigaddset(&mask, other);
    }
    if (!(before->sa_flags & SA_NODEFER)) sigaddset(&mask, signal);
    pthread_sigmask(SIG_SETMASK, &mask, NULL);
}

// Handles the signal as if our handler were not installed.
static void pass_on(int signal, siginfo_t *info, void *context) {
    const struct sigaction *before = &previous[signal];
    int has_handler = before->sa_flags & SA_SIGINFO || (before->sa_handler != SIG_DFL && before->sa_handler != SIG_IGN);
    // A signal can be ignored only if a process sent it, not if the running code caused it.
    if (!has_handler && before->sa_handler == SIG_IGN && info->si_code <= 0) return;
    if (!has_handler || before->sa_flags & SA_RESETHAND) {
        struct sigaction fallback = {.sa_handler = SIG_DFL};
        sigaction(signal, &fallback, NULL);
    }
    if (has_handler) {
        restore_mask(signal, before, context);
        if (before->sa_flags & SA_SIGINFO) before->sa_sigaction(signal, info, context);
        else before->sa_handler(signal);
    } else {
        // The signal stays pending until we return, and then arrives as the kernel sent it. Returning would be enough
        // if the instruction trapped again, but a breakpoint does not.
        if (syscall(SYS_rt_tgsigqueueinfo, getpid(), gettid(), signal, info) != 0) raise(signal);
    }
}

// Async-signal-safe: only reads the state of this thread and its task, writes memory that no other thread writes,
// writes to a descriptor, and sleeps.
static void on_trap(int signal, siginfo_t *info, void *context) {
    conclave_trap_domain *domain = thread_domain;
    void *state = conclave_thread_state();
    // The first word of the state: the actor that runs here, 1 for a job of a task, or 0.
    uintptr_t actor = domain && state ? __atomic_load_n((uintptr_t *)state, __ATOMIC_RELAXED) : 0;
    // A code of 0 or less means that a process sent the signal. The running code did not cause it.
    if (actor == 0 || info->si_code <= 0 || conclave_section_depth > 0 || !domain->blame(state)) {
        pass_on(signal, info, context);
        return;
    }
    int number = __atomic_fetch_add(&domain->count, 1, __ATOMIC_RELAXED);
    if (number >= domain->limit || __atomic_fetch_add(&process_count, 1, __ATOMIC_RELAXED) >= domain->total) {
        pass_on(signal, info, context);
        return;
    }
    entry *own = &domain->entries[number];
    own->trap = (conclave_trap){.thread_state = state, .actor = actor, .signal = signal};
    // Release: the watcher sees the trap and everything that this thread wrote before it.
    __atomic_store_n(&own->is_published, 1, __ATOMIC_RELEASE);
    conclave_eventfd_signal(domain->wakeup);
    sigset_t all;
    sigfillset(&all);
    for (;;) sigsuspend(&all);
}

static void install(void) {
    struct sigaction action = {.sa_sigaction = on_trap, .sa_flags = SA_SIGINFO | SA_ONSTACK};
    sigfillset(&action.sa_mask);
    for (int i = 0; i < TRAP_SIGNALS; i++) {
        // Save the previous handler first: another thread may trap as soon as ours is installed.
        sigaction(trap_signals[i], NULL, &previous[trap_signals[i]]);
        sigaction(trap_signals[i], &action, NULL);
    }
}

conclave_trap_domain *conclave_trap_domain_create(int limit, int total, conclave_trap_blame blame) {
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    conclave_trap_domain *domain = calloc(1, sizeof *domain + (size_t)limit * sizeof(entry));
    if (!domain) return NULL;
    domain->limit = limit;
    domain->total = total;
    domain->blame = blame;
    domain->wakeup = conclave_eventfd_create();
    if (domain->wakeup < 0) {
        free(domain);
        return NULL;
    }
    pthread_once(&once, install);
    return domain;
}

int conclave_trap_domain_descriptor(const conclave_trap_domain *domain) { return domain->wakeup; }

int conclave_trap_domain_take(conclave_trap_domain *domain, conclave_trap *trap) {
    if (domain->taken == domain->limit) return 0;
    entry *next = &domain->entries[domain->taken];
    if (!__atomic_load_n(&next->is_published, __ATOMIC_ACQUIRE)) return 0;
    *trap = next->trap;
    domain->taken += 1;
    return 1;
}

void conclave_trap_domain_destroy(conclave_trap_domain *domain) {
    close(domain->wakeup);
    free(domain);
}

int conclave_trap_domain_enter(conclave_trap_domain *domain) {
    void *memory = mmap(NULL, ALTERNATE_STACK_BYTES, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (memory == MAP_FAILED) return 0;
    stack_t stack = {.ss_sp = memory, .ss_size = ALTERNATE_STACK_BYTES};
    if (sigaltstack(&stack, &stack_before) != 0) {
        munmap(memory, ALTERNATE_STACK_BYTES);
        return 0;
    }
    alternate_stack = memory;
    thread_domain = domain;
    return 1;
}

void conclave_trap_domain_leave(void) {
    thread_domain = NULL;
    sigaltstack(&stack_before, NULL);
    munmap(alternate_stack, ALTERNATE_STACK_BYTES);
    alternate_stack = NULL;
}

#endif
