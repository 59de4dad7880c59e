#include "ConclaveTasks.h"

#include <stdint.h>

// Swift runtime functions that compiled code also calls. An executor is two words.
typedef struct {
    uintptr_t identity;
    uintptr_t description;
} executor;

#define SWIFT_CALL __attribute__((swiftcall))

// The actor that the calling task runs on. Both words are zero outside of actors. Only the description is set in the
// first part of a `Task.immediate`.
extern SWIFT_CALL executor swift_task_getCurrentExecutor(void);
// The executor that the calling task prefers. The identity is zero for a task without a preference.
extern SWIFT_CALL executor swift_task_getPreferredTaskExecutor(void);
// Zero for a job that is no task.
extern SWIFT_CALL uint64_t swift_task_getJobTaskId(const void *job);

int conclave_job_is_task(const void *job) { return swift_task_getJobTaskId(job) != 0; }

int conclave_is_on_global_executor(void) {
    executor current = swift_task_getCurrentExecutor();
    return !current.identity && !current.description && !swift_task_getPreferredTaskExecutor().identity;
}
