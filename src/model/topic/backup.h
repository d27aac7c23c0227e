/* The records of a partition in a backup, and the loads that restore them (docs/formats/backup.md).
 *
 *     record 16   no key; start:u64 | end:u64 | expired_end:u64          first, and once
 *     record 17   no key; whole batches                                  in the order of offsets
 *     record 18   a row of the state: a producer, an aborted transaction or a queue
 *
 *     load := 1                                                          refuse clients
 *           | 2 | previous_end:u64 | batches
 *           | 3 | key_len:u32 | key | value                              a row
 *           | 4 | the value of record 16                                 admit clients
 *           | 5 | group                                                  a queue of an empty partition
 *           | 6 | previous_end:u64 | batches                             level 4: with leader epoch 0 */
#pragma once

#include "replica/machine/backup.h"

enum topic_record_type {
    TOPIC_RECORD_HEAD = 16,
    TOPIC_RECORD_BATCHES = 17,
    TOPIC_RECORD_PRODUCER = 18,
};
#define TOPIC_HEAD_BYTES 24

enum topic_load_kind {
    TOPIC_LOAD_BEGIN = 1,
    TOPIC_LOAD_BATCHES = 2,
    TOPIC_LOAD_PRODUCER = 3,
    TOPIC_LOAD_FINISH = 4,
    TOPIC_LOAD_EMPTY_QUEUE = 5,
    TOPIC_LOAD_OLD_BATCHES = 6,
};

extern const struct backup_format topic_backup_format;
