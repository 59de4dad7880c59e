// Actor traps on Linux: a signal handler parks the thread forever and wakes a watcher.
#ifndef CONCLAVE_TRAPS_H
#define CONCLAVE_TRAPS_H

#include <stdbool.h>
#include <stdint.h>

// The traps that one system survives, and the descriptor that wakes its watcher.
typedef struct conclave_trap_domain conclave_trap_domain;

// A thread that trapped and is parked forever: its runtime state, the actor that it ran and the signal.
typedef struct {
    void *thread_state;
    uintptr_t actor;
    int signal;
} conclave_trap;

// Called in the signal handler with the thread's runtime state. Returns whether the trap belongs to an actor.
typedef bool (*conclave_trap_blame)(void *thread_state);

#if defined(__linux__)

// Creates a domain for `limit` traps. Returns null if there is no memory or descriptor. The first call installs the
// process's signal handlers. The domain survives no trap after all domains together have had `total`.
conclave_trap_domain *conclave_trap_domain_create(int limit, int total, conclave_trap_blame blame);

// A descriptor that is readable when there is a trap to take.
int conclave_trap_domain_descriptor(const conclave_trap_domain *domain);

// Takes the next trap. Returns 0 if no trap is left. Only one thread at a time may call this.
int conclave_trap_domain_take(conclave_trap_domain *domain, conclave_trap *trap);

// Call when no thread is left in the domain except those that are parked forever.
void conclave_trap_domain_destroy(conclave_trap_domain *domain);

// Assigns this thread's traps to the domain if it runs an actor or a job, and `blame` agrees. A trap in one of the
// runtime's short sections is excluded: the parked thread would never leave the section.
//
// Gives the thread an alternate stack, since a handler cannot run on a stack that has overflowed. Returns 0 if there is
// no memory for it.
int conclave_trap_domain_enter(conclave_trap_domain *domain);

// Undoes conclave_trap_domain_enter. Call on the same thread.
void conclave_trap_domain_leave(void);

#endif
#endif
