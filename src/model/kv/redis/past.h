/* Reads of a state that is past (docs/design/consistency.md): requests with ENTRY_PAST. */
#pragma once

#include "model/kv/redis/call.h"

/* From now on what is read is as it was at the entry's time, until kv_past_leave. False: an error is replied, or *need_tick: the log has not come
 * that far. */
bool kv_past_enter(struct machine *m, const struct entry *e, struct buf *out, bool *need_tick);

/* The read that kv_past_enter began has returned `failed`, and replied from out[from] on. If it met
 * damaged history, an error replaces the reply, and the node goes on. */
MUST_USE err kv_past_leave(struct machine *m, const struct entry *e, err failed, struct buf *out,
                           size_t from);
void kv_past_reply_damaged(struct resp_writer *w);

/* Is all that a command tells kept in rows? */
bool kv_past_has(const struct redis_command *cmd);
void kv_reply_not_past(struct kv_call *c);
