#if defined(__linux__)
#define _GNU_SOURCE
#endif

#include "ConclavePortable.h"

#if !defined(__linux__)

int conclave_uses_linux_features(void) { return 0; }

#elif !defined(DEBUG)

int conclave_uses_linux_features(void) { return 1; }

#else

#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>

enum { MACOS_STACK_BYTES = 512 * 1024, MACOS_DESCRIPTORS = 256 };

static int is_portable;

int conclave_uses_linux_features(void) { return !is_portable; }

// Runs before `main`, because a thread keeps the stack with which it has started.
__attribute__((constructor)) static void read_setting(void) {
    const char *setting = getenv("CONCLAVE_PORTABLE_PATHS");
    if (!setting || strcmp(setting, "1") != 0) return;
    is_portable = 1;

    pthread_attr_t attributes;
    pthread_attr_init(&attributes);
    pthread_attr_setstacksize(&attributes, MACOS_STACK_BYTES);
    pthread_setattr_default_np(&attributes);
    pthread_attr_destroy(&attributes);

    struct rlimit limit;
    if (getrlimit(RLIMIT_NOFILE, &limit) != 0 || limit.rlim_cur <= MACOS_DESCRIPTORS) return;
    limit.rlim_cur = MACOS_DESCRIPTORS;
    setrlimit(RLIMIT_NOFILE, &limit);
}

#endif
