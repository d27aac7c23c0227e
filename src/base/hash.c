#include "base/hash.h"
#include "base/hash128.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

u64 hash64(const void *data, size_t bytes) { return XXH3_64bits(data, bytes); }

struct hash128 hash128(const void *data, size_t bytes)
{
    XXH128_hash_t h = XXH3_128bits(data, bytes);

    return (struct hash128){h.low64, h.high64};
}
