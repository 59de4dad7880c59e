#include "ConclavePlatform.h"

_Thread_local void *conclave_thread_state_slot = 0;
_Thread_local void *conclave_sender_slot = 0;
_Thread_local int conclave_section_depth = 0;

const int conclave_has_thread_sanitizer = __has_feature(thread_sanitizer);
