/* The rows of its source that a view has skipped, and so must not retract. A row that a built-in action
 * cannot read is not among them, because its retraction fails in the same way. */
#pragma once

#include "base/buf.h"

#define SKIPPED_ROWS_MAX 16384

struct skipped { /* zero is empty */
    u64 *ids;    /* ascending, so those of the spare database are last */
    u32 count, cap;
};

/* `member` is empty for a string, a hash or a document. */
u64 skipped_row_id(bool is_in_spare, str key, str member);
u64 skipped_key_id(bool is_in_spare, str key); /* all members of a set or a sorted set */

bool skipped_has(const struct skipped *s, u64 id);
void skipped_add(struct skipped *s, u64 id);
bool skipped_remove(struct skipped *s, u64 id); /* false: it was not there */
void skipped_clear_spare(struct skipped *s);
void skipped_swap_in_spare(struct skipped *s);
