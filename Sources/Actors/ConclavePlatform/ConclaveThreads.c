#include "ConclaveThreads.h"

#include <pthread.h>
#include <signal.h>

int conclave_start_thread(void *(*run)(void *context), void *context) {
    // The running code causes these signals itself, and profilers and Swift's backtracer use the last one.
    static const int open[] = {SIGILL, SIGTRAP, SIGSEGV, SIGBUS, SIGFPE, SIGSYS, SIGPIPE, SIGPROF};
    sigset_t blocked, before;
    sigfillset(&blocked);
    for (unsigned i = 0; i < sizeof open / sizeof *open; i++) sigdelset(&blocked, open[i]);

    pthread_attr_t attributes;
    if (pthread_attr_init(&attributes) != 0) return 0;
    pthread_attr_setdetachstate(&attributes, PTHREAD_CREATE_DETACHED);
#if defined(__APPLE__)
    pthread_attr_set_qos_class_np(&attributes, QOS_CLASS_DEFAULT, 0);
#endif
    // The thread inherits the mask, so it never receives a signal that is meant for the host.
    pthread_sigmask(SIG_SETMASK, &blocked, &before);
    pthread_t thread;
    int error = pthread_create(&thread, &attributes, run, context);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    pthread_attr_destroy(&attributes);
    return error == 0;
}
