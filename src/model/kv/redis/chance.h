/* Elements by chance. It comes with the entry, so all replicas choose the same. */
#pragma once

#include "base/prng.h"
#include "model/kv/redis/call.h"

/* How many: a negative number wants repetitions. False: an error is replied. */
bool chance_get_count(struct kv_call *c, str arg, i64 *out);

/* `count` different places of 0 to size - 1, ascending; each choice is as likely as any other. To be
 * freed with mem_free. */
u32 *chance_places(struct meter *m, struct prng *p, u32 size, u32 count);
/* With repetitions, ascending, too. No more than fit a reply of so many bytes. */
u32 *chance_repeated_places(struct meter *m, struct prng *p, u32 size, u64 count,
                            size_t reply_bytes);
