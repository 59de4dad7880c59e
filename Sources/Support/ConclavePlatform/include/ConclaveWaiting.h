// Sleeping until another thread changes a word in memory: a futex, or its equivalent on macOS.
#ifndef CONCLAVE_WAITING_H
#define CONCLAVE_WAITING_H

#include <stdint.h>

// Sleeps while *word is `value`. Also returns after a wake-up, after the timeout (less than a second), or spuriously.
void conclave_sleep_while(const void *word, uint32_t value, uint64_t nanoseconds);

// Wakes one thread that sleeps on the word. Does not access the word's memory.
void conclave_wake_sleeper(const void *word);

#endif
