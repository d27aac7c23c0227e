/* The calls of a script that concern the client's node: context.h. `caller` runs the script, and
 * `call` is a command of the script. */
#pragma once

#include "model/kv/redis/call.h"

/* The row of a PUBSUB subcommand, without a handler. NULL: there is no such subcommand. */
const struct redis_command *script_pubsub_row(str subcommand);
/* Replies to a PUBSUB. False: the script must stop, with the error in `stop`. */
bool script_call_pubsub(struct kv_call *call, struct buf *stop);

/* A context with only this answer is a probe: a script that names PUBSUB stops at once with a
 * question, so that the client's node learns of the script before any branch makes the call. */
#define SCRIPT_PROBE STR("\1\0\0\0?\0\0\0\0")
bool script_names_pubsub(str text);
bool script_stops_at_probe(struct kv_call *caller, str text); /* true: the error is the reply */

/* Notes the keys that the call has read, unless the script has declared them. */
void script_note_read(struct kv_call *caller, const struct kv_call *call, u32 declared);
/* Notes a call that the user's rules deny, and words the error as the client's version does. */
void script_reply_denied(struct kv_call *caller, struct kv_call *call, u8 reason, str object);
