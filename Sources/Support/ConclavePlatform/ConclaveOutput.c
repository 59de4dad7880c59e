#if defined(__linux__)
#define _GNU_SOURCE
#endif

#include "ConclaveOutput.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <unistd.h>

static void write_all(const char *bytes, size_t count) {
    while (count > 0) {
        ssize_t written = write(STDERR_FILENO, bytes, count);
        if (written < 0 && errno == EINTR) continue;
        if (written <= 0) break;
        bytes += written;
        count -= (size_t)written;
    }
}

#if defined(__APPLE__)

// Darwin sends SIGPIPE to the process, so blocking it on this thread would not help. The descriptor's flag suppresses
// it. Other writers share that flag, so it is set only during the write.
void conclave_write_error(const char *bytes, size_t count) {
    int was_set = fcntl(STDERR_FILENO, F_GETNOSIGPIPE) > 0;
    // This fails for a socket that is already disconnected, and a write would raise the signal.
    if (!was_set && fcntl(STDERR_FILENO, F_SETNOSIGPIPE, 1) == -1) return;
    write_all(bytes, count);
    if (!was_set) fcntl(STDERR_FILENO, F_SETNOSIGPIPE, 0);
}

#else

void conclave_write_error(const char *bytes, size_t count) {
    sigset_t pipe, before, pending;
    sigemptyset(&pipe);
    sigaddset(&pipe, SIGPIPE);
    sigpending(&pending);
    int was_pending = sigismember(&pending, SIGPIPE);
    pthread_sigmask(SIG_BLOCK, &pipe, &before);
    write_all(bytes, count);
    // A failed write sends SIGPIPE to this thread. Consume it, or it would end the process once it is unblocked.
    sigpending(&pending);
    int received;
    if (!was_pending && sigismember(&pending, SIGPIPE)) sigwait(&pipe, &received);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
}

#endif
