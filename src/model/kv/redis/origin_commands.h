/* What the handlers of Q.ORIGIN share. */
#pragma once

#include "model/kv/redis/origins.h"

bool origin_is_attached(struct kv_call *c); /* false: the error is written */
void origin_reply_state(struct kv_call *c, enum origin_state state, str error);
bool origin_is_valid_key(const struct origin_settings *s, str key); /* which has the prefix */
