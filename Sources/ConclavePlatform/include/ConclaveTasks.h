// Runtime information about the calling task that has no Swift API.
#ifndef CONCLAVE_TASKS_H
#define CONCLAVE_TASKS_H

// The calling task's priority, if it runs on a thread of Swift's global executor. -1 on an actor, such as the main
// actor, on an executor that the task prefers, and in the part of a `Task.immediate` that runs on its creator's thread.
int conclave_priority_on_global_executor(void);

// The two halves of `withTaskCancellationHandler`, which also switches executors twice. Call both in one asynchronous
// function that is neither generic nor inlined, because the record lies on the task's stack. All callers must pass the
// same `handler`. If the task is already cancelled, the handler runs at once, and the record is null.
void *_Nullable conclave_add_cancellation_handler(void *_Nonnull context, void (*_Nonnull handler)(void *_Nonnull));
void conclave_remove_cancellation_handler(void *_Nullable record);

// Makes `conclave_global_jobs` count. The first call installs a hook in the Swift runtime, which calls any earlier one.
void conclave_count_global_jobs(void);

// How often the calling thread has started or resumed a task on Swift's global executor.
unsigned long conclave_global_jobs(void);

// Whether `conclave_resume_here` avoids the global executor. False if the program has a hook of its own. The first call
// installs the hook of `conclave_count_global_jobs`.
int conclave_can_resume_here(void);

// Calls `resume`, which resumes one task of the global executor, and runs that task until it is suspended again.
// Call it only on a thread of that executor.
void conclave_resume_here(void *_Nonnull context, void (*_Nonnull resume)(void *_Nonnull context));

#endif
