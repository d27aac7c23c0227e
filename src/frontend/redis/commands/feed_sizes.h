/* Replicas parse the sizes of Q.FEED BEGIN and SUBSCRIBE with the frozen grammar of redis.conf. The
 * frontend converts the other spellings of base/units.h before the command is logged. */
#pragma once

#include "frontend/redis/dispatch.h"

/* As redis_command_entry, for any command without keys. */
struct rcbuf *redis_keyless_entry(const struct call *call, const struct entry *header);
