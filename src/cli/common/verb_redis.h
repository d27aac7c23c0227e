/* A verb's requests to the Redis port. A result of false means that the failure is printed. */
#pragma once

#include "cli/common/verbs.h"

bool call_find_redis(struct verb_call *call, struct redis_nodes *out);
/* Opens call->redis at the named node. The client closes when the verb has returned. */
bool call_open_redis(struct verb_call *call, const char *keyspace);
/* Leaves a reply that is no error in call->redis. An error is worded for the command line. */
bool call_redis(struct verb_call *call, enum cli_repeat repeat, const str *words, u32 count);
static inline str call_reply(const struct verb_call *call) { return buf_str(&call->redis.reply); }
bool call_reply_integer(const struct verb_call *call, i64 *out);

bool call_fail_redis(const struct verb_call *call);   /* in the node's words */
bool call_fail_request(const struct verb_call *call); /* as call_redis does */
bool call_fail_malformed(const struct verb_call *call);
bool call_report(const struct verb_call *call, const char *name, const char *state); /* true */
