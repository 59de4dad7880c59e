// Threads that do not come from Dispatch's limited pool.
#ifndef CONCLAVE_THREADS_H
#define CONCLAVE_THREADS_H

// Calls `run` on a new detached thread, which blocks the same signals as Dispatch's threads. Returns 0 if the process
// cannot have another thread.
int conclave_start_thread(void *_Nullable (*_Nonnull run)(void *_Nonnull context), void *_Nonnull context);

#endif
