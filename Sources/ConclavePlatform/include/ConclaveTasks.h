// Runtime information about the calling task that has no Swift API.
#ifndef CONCLAVE_TASKS_H
#define CONCLAVE_TASKS_H

// Whether the calling task runs on a thread of Swift's global executor. False on an actor, such as the main actor, on
// an executor that the task prefers, and in the part of a `Task.immediate` that runs on its creator's thread.
int conclave_task_is_on_global_executor(void);

// Makes `conclave_global_jobs` count. The first call installs a hook in the Swift runtime, which calls any earlier one.
void conclave_count_global_jobs(void);

// How often the calling thread has started or resumed a task on Swift's global executor.
unsigned long conclave_global_jobs(void);

#endif
