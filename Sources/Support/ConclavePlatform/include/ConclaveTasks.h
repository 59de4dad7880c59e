// Runtime information about tasks that has no Swift API.
#ifndef CONCLAVE_TASKS_H
#define CONCLAVE_TASKS_H

// Whether the calling task runs on a thread of Swift's global executor. False on an actor, such as the main actor, on
// an executor that the task prefers, and in the part of a `Task.immediate` that runs on its creator's thread.
//
// It calls private functions of Swift's runtime. Use it only for actors that have set `borrowsTaskThreads`.
int conclave_is_on_global_executor(void);

// Whether a job that has not run yet is a task. Swift 6.2 and 6.3 have no public call for this.
int conclave_job_is_task(const void *job);

#endif
