/* A handler with very many items, such as the channels of a SUBSCRIBE, runs in time slices:
 *
 *     if (redis_long_call_defers(call, call->argc)) return;
 *     for (u32 i = 1; i < call->argc && redis_long_call_step(call); i++) ...
 *
 * The handler is called a second time, with a copy of its arguments. The connection's later requests
 * wait for it. Other connections are served at each step, and the client may disconnect there, but
 * is not freed. Inside an EXEC a handler is never deferred, but the whole EXEC may be a long call. */
#pragma once

#include "base/str.h"

struct call;
struct counted;
struct meter;
struct slot;

enum { LONG_CALL_ITEMS = 1024 }; /* more than these take time slices */

/* True: the handler must return now, without a reply. */
bool redis_long_call_defers(struct call *call, u64 items);
/* Runs `serve` in time slices, and answers the slot with what `serve` has written. */
void redis_long_call_start(struct slot *s, void (*serve)(struct call *call), const str *argv,
                           u32 argc);
struct slot *redis_long_call_slot(const struct call *call);   /* for that `serve` */
struct meter *redis_long_call_meter(const struct call *call); /* likewise */
/* Likewise. The reply may then have gaps for the numbers of other nodes (pubsub/publish.h). */
struct counted *redis_long_call_count(const struct call *call);
/* Before each item. False: --memory-strict has no room for the reply, which becomes an error.
 * Of an EXEC, only the reply of this command may become one. */
bool redis_long_call_step(const struct call *call);
