/* The partition that the Java producer chooses for a key: MurmurHash2 with Kafka's seed. */
#pragma once

#include "base/str.h"

u32 kafka_partition_for_key(str key, u32 partitions);
