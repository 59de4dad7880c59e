// Gives the Erlang runtime a virtual clock, so that OTP's own timeouts cost no real time and never race with the load
// of the machine. It is loaded with LD_PRELOAD. The file that VIRTUAL_CLOCK names has the milliseconds in 8 bytes.

#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

static const volatile int64_t *milliseconds;

__attribute__((constructor)) static void map_clock(void) {
    const char *path = getenv("VIRTUAL_CLOCK");
    int file = path ? open(path, O_RDONLY) : -1;
    milliseconds = mmap(NULL, sizeof(int64_t), PROT_READ, MAP_SHARED, file, 0);
    if (milliseconds == MAP_FAILED) abort();
    close(file);
}

// All clocks agree. Otherwise the runtime would correct the speed of its monotonic time.
int clock_gettime(clockid_t clock, struct timespec *time) {
    (void)clock;
    int64_t now = milliseconds ? *milliseconds : 0;
    time->tv_sec = 1000000000 + now / 1000;
    time->tv_nsec = now % 1000 * 1000000;
    return 0;
}
