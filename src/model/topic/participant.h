/* A topic's partition as a participant of two-phase commit (model/txn), so that one transaction
 * writes keys and records. A command appends one batch:
 *
 *     command     len:u32 | partition:u32be | record key | log_append_time:u8 | len:u32 | batch
 *     EXEC reply  enum topic_status:u8 | with TOPIC_OK, for each command: partition:u32
 *
 * The first field is the command's key. Its beginning routes the command, and a PREPARE locks all of
 * it. So two transactions append records of one key in the order in which they commit. */
#pragma once

#include "model/txn/model.h"

#define TOPIC_COMMAND_REPLY_BYTES 4

/* A fetch from this offset waits for the transactions that were prepared when the fetch arrived. The
 * refusal then names an end offset that follows all committed records. */
#define TOPIC_BARRIER_OFFSET INT64_MAX

struct topic_command {
    u32 partition;
    str record_key; /* random bytes for a record without a key */
    bool log_append_time;
    str batch; /* without a producer id */
};
void topic_command_encode(const struct topic_command *command, struct buf *out);

extern const struct txn_model topic_txn_model;
