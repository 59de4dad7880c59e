// Counts the work of each thread. Tests use it through `Steps`.

#pragma once

// The steps of the calling thread so far, or -1 if this build cannot count them.
long step_counter_read(void);

// The same for its calls of malloc.
long step_counter_read_allocations(void);
