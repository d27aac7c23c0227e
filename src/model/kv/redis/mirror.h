/* A partition of a mirror (feature/links). Its guard (view_guard.h) sets kv.is_mirror. From
 * then on only Q.LINK APPLY changes its keys: it refuses other writes, and hides expired keys without
 * removing them. The source of a switch gets the same guard, so both sides stay equal. */
#pragma once

#include "base/types.h"

struct change;
struct kv;
struct kv_call;

#define KV_MIRROR_IS_READ_ONLY "READONLY this keyspace is a mirror of another cluster"
#define KV_MIRROR_HAS_DIVERGED "ERR a change of the source does not fit the mirror's copy"
#define MIRROR_EVENT           "restore" /* an effect does not name the source's command */

/* Only with kv.is_mirror. True: the error is written. */
bool mirror_refuses_command(struct kv_call *c);
/* Rewrites a stored change for the readers of Q.FEED READ. False: the change belongs to a scan. */
bool mirror_translate_change(const struct kv *kv, struct change *x);
