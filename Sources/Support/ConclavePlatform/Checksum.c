// CRC-32C (Castagnoli), with the CPU's own instructions if it has them and with tables otherwise. Also a test for
// zeros.
#include "ConclavePlatform.h"

#include <pthread.h>
#include <string.h>

int conclave_is_zero(const void *bytes, size_t count) {
    const unsigned char *p = bytes;
    return count == 0 || (p[0] == 0 && memcmp(p, p + 1, count - 1) == 0);
}

#if defined(__x86_64__)

#include <cpuid.h>
#include <nmmintrin.h>

enum { STRIPE = 448 };

// Table k advances byte k of a state through a stripe of zeros.
static uint32_t stripe_tables[4][256];

static uint32_t skip_stripe(uint32_t state) {
    return stripe_tables[0][state & 0xff] ^ stripe_tables[1][(state >> 8) & 0xff]
         ^ stripe_tables[2][(state >> 16) & 0xff] ^ stripe_tables[3][state >> 24];
}

static int has_instructions(void) {
    unsigned int a, b, c, d;
    return __get_cpuid(1, &a, &b, &c, &d) && (c & bit_SSE4_2) != 0;
}

__attribute__((target("sse4.2")))
static uint64_t add_word(uint64_t state, const unsigned char *p) {
    uint64_t word;
    memcpy(&word, p, 8);
    return _mm_crc32_u64(state, word);
}

__attribute__((target("sse4.2")))
static uint32_t update(uint32_t state, const void *bytes, size_t count) {
    const unsigned char *p = bytes;
    uint64_t wide = state;
    // The instruction takes three cycles, and one can start in each cycle. So three stripes take the time of one.
    for (; count >= 3 * STRIPE; count -= 3 * STRIPE, p += 3 * STRIPE) {
        uint64_t second = 0, third = 0;
        for (int offset = 0; offset < STRIPE; offset += 8) {
            wide = add_word(wide, p + offset);
            second = add_word(second, p + STRIPE + offset);
            third = add_word(third, p + 2 * STRIPE + offset);
        }
        wide = skip_stripe(skip_stripe((uint32_t)wide) ^ (uint32_t)second) ^ third;
    }
    for (; count >= 8; count -= 8, p += 8) wide = add_word(wide, p);
    state = (uint32_t)wide;
    for (; count > 0; count--, p++) state = _mm_crc32_u8(state, *p);
    return state;
}

#elif defined(__aarch64__)

#if defined(__linux__)
#include <sys/auxv.h>
static int has_instructions(void) {
    return (getauxval(AT_HWCAP) & (1UL << 7)) != 0;  // HWCAP_CRC32
}
#else
static int has_instructions(void) { return 1; }  // every Apple arm64 has it
#endif

__attribute__((target("crc")))
static uint32_t update(uint32_t state, const void *bytes, size_t count) {
    const unsigned char *p = bytes;
    for (; count >= 8; count -= 8, p += 8) {
        uint64_t word;
        memcpy(&word, p, 8);
        state = __builtin_arm_crc32cd(state, word);
    }
    for (; count > 0; count--, p++) state = __builtin_arm_crc32cb(state, *p);
    return state;
}

#else

static int has_instructions(void) { return 0; }
static uint32_t update(uint32_t state, const void *bytes, size_t count) {
    (void)bytes;
    (void)count;
    return state;
}

#endif

// Table k advances a byte through k more zero bytes ("slicing-by-8").
static uint32_t tables[8][256];
static int is_accelerated;
static pthread_once_t prepared = PTHREAD_ONCE_INIT;

static void prepare(void) {
    is_accelerated = has_instructions();
#if defined(__x86_64__)
    static const unsigned char zeros[STRIPE];
    for (int k = 0; is_accelerated && k < 4; k++) {
        for (uint32_t byte = 0; byte < 256; byte++) stripe_tables[k][byte] = update(byte << 8 * k, zeros, STRIPE);
    }
#endif
    for (uint32_t byte = 0; byte < 256; byte++) {
        uint32_t state = byte;
        for (int bit = 0; bit < 8; bit++) state = (state >> 1) ^ (state & 1 ? 0x82f63b78u : 0);
        tables[0][byte] = state;
    }
    for (int k = 1; k < 8; k++) {
        for (int byte = 0; byte < 256; byte++) {
            uint32_t shorter = tables[k - 1][byte];
            tables[k][byte] = (shorter >> 8) ^ tables[0][shorter & 0xff];
        }
    }
}

uint32_t conclave_crc32c_by_table(uint32_t previous, const void *bytes, size_t count) {
    pthread_once(&prepared, prepare);
    const unsigned char *p = bytes;
    uint32_t state = ~previous;
    for (; count >= 8; count -= 8, p += 8) {
        uint32_t low = state ^ ((uint32_t)p[0] | (uint32_t)p[1] << 8 | (uint32_t)p[2] << 16 | (uint32_t)p[3] << 24);
        state = tables[7][low & 0xff] ^ tables[6][(low >> 8) & 0xff] ^ tables[5][(low >> 16) & 0xff]
              ^ tables[4][low >> 24] ^ tables[3][p[4]] ^ tables[2][p[5]] ^ tables[1][p[6]] ^ tables[0][p[7]];
    }
    for (; count > 0; count--, p++) state = (state >> 8) ^ tables[0][(state ^ *p) & 0xff];
    return ~state;
}

uint32_t conclave_crc32c(uint32_t previous, const void *bytes, size_t count) {
    pthread_once(&prepared, prepare);
    return is_accelerated ? ~update(~previous, bytes, count) : conclave_crc32c_by_table(previous, bytes, count);
}
