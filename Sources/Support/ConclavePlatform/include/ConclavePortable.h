// A setting for tests: with CONCLAVE_PORTABLE_PATHS=1, a debug build on Linux takes the paths of macOS. Its threads
// also get stacks of 512 KiB, and the process starts with a soft limit of 256 descriptors. Optimized builds ignore it.
#ifndef CONCLAVE_PORTABLE_H
#define CONCLAVE_PORTABLE_H

// Nonzero on Linux without that setting. It never changes.
int conclave_uses_linux_features(void);

#endif
