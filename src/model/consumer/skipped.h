/* The rows of its source that a view has skipped, and so must not retract. A row that a built-in action
 * cannot read is not among them, because its retraction fails in the same way.
 *
 * The ids of the rows are members of two sets in the view's keyspace: one set for the view, and one for
 * its spare. The sets change only together with the cursor, which has their sizes. So a commit fails
 * unless an earlier lookup is still true. */
#pragma once

#include "model/consumer/commands.h"

#define VIEW_SKIPPED_DATABASE 3 /* a purge empties the database of the dead letters */

struct record;
struct row;

struct skipped {      /* in the cursor; zero is empty */
    u64 counts[2];    /* 0: the set counts as empty, whatever its keys hold */
    u8 live;          /* the number of the view's set */
    bool has_garbage; /* a set with the count 0 is not deleted yet */
};

/* An id also names its set. `row` NULL: all members of a set or a sorted set. */
u64 skipped_id(const struct skipped *s, bool is_in_spare, str key, const struct row *row);
void skipped_clear(struct skipped *s, bool is_in_spare);
void skipped_swap_in_spare(struct skipped *s);

/* Commands for VIEW_SKIPPED_DATABASE. `token` is the view's. */
void skipped_put_add(struct skipped *s, u64 token, u64 id, struct commands *out);
void skipped_put_remove(struct skipped *s, u64 token, u64 id, struct commands *out);
/* Deletes the sets with the count 0. The commands begin and end in database 0. */
void skipped_put_cleanup(struct skipped *s, u64 token, struct commands *out);

/* ---- The lookup before a batch ---- */

struct skipped_ids { /* zero is empty */
    u64 *at;
    u32 count, cap;
};

/* Adds the ids on which the effects of the record depend. */
void skipped_ids_collect(struct skipped_ids *ids, const struct skipped *s, const struct record *r);
/* Sorts the ids. The commands begin and end in database 0. */
void skipped_ids_put_lookup(struct skipped_ids *ids, u64 token, struct commands *out);
/* Keeps the ids that the lookup has found. False: the replies are malformed. */
bool skipped_ids_keep_found(struct skipped_ids *ids, str replies);
bool skipped_ids_find(const struct skipped_ids *ids, u64 id, u32 *index);
