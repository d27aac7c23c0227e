/* The source rows that a consumer has not added, and so must not retract. A view records failed rows
 * and the rows of erased subjects. A trigger records only the rows of erased subjects. A row that a
 * built-in action cannot read needs no record, because the retraction fails in the same way.
 *
 * The row ids are members of two sets in the consumer's keyspace: the live set and the spare
 * database's set. The sets change only together with the cursor, which has the set sizes. So a commit
 * fails unless an earlier lookup is still true. */
#pragma once

#include "base/hash_table.h"
#include "model/consumer/commands.h"

#define VIEW_SKIPPED_DATABASE 3 /* a purge empties the database of the dead letters */

struct record;
struct row;

struct skipped {      /* in the cursor; zero is empty */
    u64 counts[2];    /* 0: the set counts as empty, whatever is stored */
    u8 live;          /* the number of the live set */
    bool has_garbage; /* a set with the count 0 is not deleted yet */
};

/* An id includes the set number. `row` NULL: all members of a set or a sorted set. */
u64 skipped_id(const struct skipped *s, bool is_in_spare, str key, const struct row *row);
void skipped_clear(struct skipped *s, bool is_in_spare);
void skipped_swap_in_spare(struct skipped *s);

/* Commands for VIEW_SKIPPED_DATABASE. `token` is the consumer's. */
void skipped_put_remove(struct skipped *s, u64 token, u64 id, struct commands *out);
/* Deletes the sets with the count 0. The commands begin and end in database 0. */
void skipped_put_cleanup(struct skipped *s, u64 token, struct commands *out);

/* ---- The ids that a batch adds. A later record of the batch may remove an id again ---- */

struct new_skips { /* zero is empty */
    struct hash_table ids;
};

void new_skips_add(struct new_skips *n, u64 id);
bool new_skips_remove(struct new_skips *n, u64 id); /* false: the id is absent */
void new_skips_put(const struct new_skips *n, struct skipped *s, u64 token, struct commands *out);
void new_skips_done(struct new_skips *n);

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
