/* A Redis keyspace whose store has gaps (replica/part/lost_rows.c). */
#pragma once

#include "replica/machine/machine.h"

/* As kv_apply. An entry that only overwrites or deletes keys ignores the gaps. An entry that touches
 * only unknown keys is skipped, and those keys stay unknown. */
MUST_USE err kv_apply_over_gaps(struct machine *base, const struct entry *e, u64 ver,
                                struct buf *out);
MUST_USE err kv_repair(struct machine *base); /* loss.recount */
