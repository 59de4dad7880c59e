// Writing to standard error from a library.
#ifndef CONCLAVE_OUTPUT_H
#define CONCLAVE_OUTPUT_H

#include <stddef.h>

// Writes to standard error. Does not raise SIGPIPE if the reader is gone. Discards what cannot be written.
// Only one thread at a time may call it.
void conclave_write_error(const char *bytes, size_t count);

#endif
