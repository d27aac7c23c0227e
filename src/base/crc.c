#include "base/crc.h"

#include "base/bytes.h"

#include <isa-l/crc.h>
#include <isa-l/crc64.h>

#ifdef __x86_64__
#include <immintrin.h>

__attribute__((target("avx"))) static void zero_upper(void) { _mm256_zeroupper(); }

/* The AVX-512 routines of ISA-L 2.30 return without VZEROUPPER. Recent Intel processors then save
 * and restore the vector registers around the caller's SSE instructions, which takes 300 ns: twenty
 * times as long as the checksum of a small entry. */
static void leave_avx(void)
{
    if (__builtin_cpu_supports("avx")) zero_upper();
}

__attribute__((target("sse4.2"))) static u32 crc32c_sse(u32 state, const u8 *at, size_t bytes)
{
    for (; bytes >= 8; at += 8, bytes -= 8) state = (u32)_mm_crc32_u64(state, get_u64(at));
    for (; bytes; at++, bytes--) state = _mm_crc32_u8(state, *at);
    return state;
}

/* For a header, the processor's instruction is faster than ISA-L's final reduction alone. */
static bool try_short(u32 *state, const u8 *at, size_t bytes)
{
    if (bytes > 64 || !__builtin_cpu_supports("sse4.2")) return false;
    *state = crc32c_sse(*state, at, bytes);
    return true;
}
#else
static void leave_avx(void) {}

static bool try_short(u32 *state, const u8 *at, size_t bytes)
{
    return (void)state, (void)at, (void)bytes, false;
}
#endif

u32 crc32c_more(u32 crc, const void *data, size_t bytes)
{
    unsigned char *at = (unsigned char *)(uintptr_t)data; /* ISA-L reads only, but says not so */
    u32 state = ~crc;

    if (try_short(&state, at, bytes)) return ~state;
    while (bytes) {
        int step = bytes > (1u << 30) ? (1 << 30) : (int)bytes; /* its length is an int */
        state = crc32_iscsi(at, step, state);
        at += step;
        bytes -= (size_t)step;
    }
    leave_avx();
    return ~state;
}

u32 crc32c(const void *data, size_t bytes) { return crc32c_more(0, data, bytes); }

/* ISA-L inverts before and after. */
u64 crc64_jones(const void *data, size_t bytes)
{
    u64 state = crc64_jones_refl(UINT64_MAX, data, bytes);

    leave_avx();
    return ~state;
}
