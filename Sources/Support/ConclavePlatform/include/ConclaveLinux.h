// Linux calls that Swift does not import: accept4, epoll (a packed structure), eventfd, timerfd and sched_getaffinity.
#ifndef CONCLAVE_LINUX_H
#define CONCLAVE_LINUX_H

#include <stdint.h>

// An event of a watched descriptor: its registered token and what it is ready for.
typedef struct {
    uint64_t token;
    uint32_t readiness;
} conclave_epoll_event;

enum {
    CONCLAVE_EPOLL_READABLE = 1,
    CONCLAVE_EPOLL_WRITABLE = 2,
    CONCLAVE_EPOLL_HANG_UP = 4,
    // The maximum number of events that one wait returns.
    CONCLAVE_EPOLL_BATCH = 128
};

#if defined(__linux__)

// Accepts a connection as a non-blocking socket that is closed on exec. Does not return the peer's address.
int conclave_accept(int descriptor);

// Each returns a new descriptor that is closed on exec, or -1 with errno set.
int conclave_epoll_create(void);
int conclave_eventfd_create(void);
int conclave_timerfd_create(void);

// Sets a timerfd to expire once, at `deadline` nanoseconds of CLOCK_MONOTONIC. UINT64_MAX cancels it.
void conclave_timerfd_set(int timerfd, uint64_t deadline);
// Returns nonzero if the timer has expired since it was set or taken.
int conclave_timerfd_take(int timerfd);

// Increments or resets the counter of an eventfd.
void conclave_eventfd_signal(int eventfd);
void conclave_eventfd_clear(int eventfd);

// Watches a descriptor, edge-triggered: always for reading, and for writing if `writing` is not 0. Returns 0, or -1
// with errno set.
int conclave_epoll_add(int epoll, int descriptor, int writing, uint64_t token);
int conclave_epoll_modify(int epoll, int descriptor, int writing, uint64_t token);
int conclave_epoll_remove(int epoll, int descriptor);

// Watches another epoll set, which is reported as long as it has events. Returns 0, or -1 with errno set.
int conclave_epoll_nest(int epoll, int inner, uint64_t token);

// Keeps the set readable as long as the descriptor is readable, or with `writing` writable, or has hung up. Returns 0,
// or -1 with errno set.
int conclave_epoll_follow(int epoll, int descriptor, int writing);

// Waits for up to `limit` events (at most CONCLAVE_EPOLL_BATCH). Returns the count, 0 if
// interrupted, or -1 with errno set. The timeout is in milliseconds; -1 waits forever.
int conclave_epoll_wait(int epoll, conclave_epoll_event *events, int limit, int timeout);

// The number of processors that the calling thread may run on, or -1 if it is unknown.
int conclave_allowed_processors(void);

// Makes the threads of the process share at most `count` heaps, if the C library supports it.
void conclave_limit_heaps(int count);

#endif
#endif
