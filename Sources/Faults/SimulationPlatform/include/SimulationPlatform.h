// Prints a notice when the process crashes during a simulation, and detects Swift tasks that leave the simulation.
#ifndef SIMULATION_PLATFORM_H
#define SIMULATION_PLATFORM_H

// Longer texts are truncated.
enum { SIMULATION_TEXT_BYTES = 512 };

// Marks the calling thread as running a simulation. If the process crashes, `text` is written to standard error first.
// Swift's `swift_task_enqueueGlobal_hook` is set while any thread is marked.
// Returns 0 if the thread is already running one. In that case the first text is kept; do not call `simulation_leave`.
int simulation_enter(const char *text);

// Ends the simulation on the calling thread.
void simulation_leave(void);

// Returns whether a simulation can watch Swift's global threads. `start_task` must give them a job, which does not
// count as an escape.
int simulation_watch_tasks(void (*start_task)(void));

// Returns whether the calling thread has given a job to Swift's global threads since the last call, for example by
// `Task { }`. Always 0 outside a simulation, or if `simulation_watch_tasks` has failed.
int simulation_take_escape(void);

#endif
