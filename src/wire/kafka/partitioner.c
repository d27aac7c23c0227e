/* See partitioner.h. Source: Appleby 2008, MurmurHash2, the variant of 32 bits. */
#include "wire/kafka/partitioner.h"

#include "base/bytes.h"

#define SEED       0x9747b28cU
#define MULTIPLIER 0x5bd1e995U

u32 kafka_partition_for_key(str key, u32 partitions)
{
    size_t whole = key.len - key.len % 4;
    u32 hash = SEED ^ (u32)key.len, tail = 0;

    for (size_t at = 0; at < whole; at += 4) {
        u32 word = get_u32(key.at + at) * MULTIPLIER;
        hash = (hash * MULTIPLIER) ^ ((word ^ (word >> 24)) * MULTIPLIER);
    }
    for (size_t at = key.len; at > whole; at--) tail = tail << 8 | key.at[at - 1];
    if (whole < key.len) hash = (hash ^ tail) * MULTIPLIER;
    hash = (hash ^ (hash >> 13)) * MULTIPLIER;
    return ((hash ^ (hash >> 15)) & INT32_MAX) % partitions;
}
