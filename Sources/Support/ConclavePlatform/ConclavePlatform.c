#include "ConclavePlatform.h"

#if defined(__linux__) && !defined(__GLIBC__)
#error "On Linux, Conclave needs glibc. Build it without the static Linux SDK, which uses musl."
#endif

_Thread_local void *conclave_thread_state_slot = 0;
_Thread_local void *conclave_sender_slot = 0;
_Thread_local int conclave_section_depth = 0;

const int conclave_has_thread_sanitizer = __has_feature(thread_sanitizer);
