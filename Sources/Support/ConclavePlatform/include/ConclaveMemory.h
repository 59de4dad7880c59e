// Returning free memory to the operating system.
#ifndef CONCLAVE_MEMORY_H
#define CONCLAVE_MEMORY_H

// Asks the allocator to release its free pages. Does nothing if the C library has no such call.
void conclave_release_free_pages(void);

#endif
