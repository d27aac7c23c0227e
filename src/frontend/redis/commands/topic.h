/* Q.TOPIC: the records of topics, for Redis clients. topic.c writes them, and topic_read.c reads. */
#pragma once

#include "frontend/redis/dispatch.h"
#include "model/core/topics.h"
#include "security/auth/acl.h"

/* The topic of a Q.TOPIC command, if the client may do `op` with it. NULL: the error is written. */
const struct core_keyspace *redis_topic_find(struct client *c, enum kafka_operation op, str name,
                                             struct resp_writer *w);
/* NULL: the error is written. */
const struct core_part *redis_topic_partition(const struct core_keyspace *topic, str number,
                                              struct resp_writer *w);
/* Pushes a slot for the call, and sends the entry to the partition. NULL: the error is written,
 * or the call waits for room. */
struct slot *redis_topic_ask(struct call *call, const struct core_part *p, const struct entry *e,
                             void (*finish)(struct slot *s, const struct gateway_reply *reply));
void redis_topic_put_refusal(u8 status, struct resp_writer *w);

struct record_use {
    bool is_sent;         /* else the record is only checked */
    size_t shrink_budget; /* of kafka_batch_shrink, for all records of a request */
};

/* Checks a Q.TOPIC ADD, and appends `keyspace:u32 | len:u32 | command` for model/topic/participant.h.
 * NULL: the error is written. */
const struct core_part *redis_topic_make_record(struct client *c, const str *argv, u32 argc,
                                                struct record_use *use, struct buf *out,
                                                struct resp_writer *w);
