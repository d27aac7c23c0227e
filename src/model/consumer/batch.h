/* The effects of a run of records: the commands of one transaction, and the cursor after it.
 *
 *     batch_init(&b, &definition, name, &cursor);
 *     for (each record) if (!batch_add_record(&b, record)) ...     b.error says why
 *     batch_finish(&b, &commands);                          then commit with b.cursor
 *
 * The result depends only on the arguments and the inputs below. */
#pragma once

#include "base/hash_table.h"
#include "model/consumer/commands.h"
#include "model/consumer/cursor.h"
#include "model/consumer/template.h"
#include "model/kv/decimal.h"

struct group { /* the change of one key's totals */
    struct hash_link link;
    str key; /* owned */
    i64 rows;
    i64 window_end_ms;
    decimal sums[CONSUMER_SUMS_MAX];
};

struct effects { /* in one database */
    struct commands commands;
    struct hash_table by_key;
    struct group **groups; /* in the order of their first change */
    u32 group_count, group_cap;
};

struct batch {
    const struct consumer_definition *definition;
    str name;

    /* Inputs, which the caller may set after batch_init. */
    i64 now_ms;
    const bool *is_idle;  /* of each lane; NULL: none is */
    u32 topic_partitions; /* of publish= */
    u64 topic_bytes_max;  /* of a record batch there; 0: no limit */
    bool is_topic_compacted;
    size_t stored_bytes_max; /* of a record as JSON */
    bool remembers_skips;    /* the format level allows cursor.skipped */
    bool hides_removals;     /* the source derives from subjects, so a removal may be an erasure */
    bool diverts_letters;    /* to database 2, because NAME:dead has another type */
    str joined;              /* the replies to the lookups of batch_put_joins */
    struct skipped_ids skipped; /* borrowed: the result of the lookup for the records */

    struct cursor cursor;
    char error[CURSOR_TEXT_BYTES];

    /* Private to this folder. */
    struct effects live, spare;
    struct commands dead_letters, skips;
    struct new_skips new_skips;
    bool *is_forgotten; /* for each id of `skipped`; NULL: none is */
    struct record last_flush;
    bool skips_unreadable_rows;
    bool is_late, is_from_future; /* a row of the current record */
    struct buf key, scratch;
};

void batch_init(struct batch *b, const struct consumer_definition *d, str name,
                const struct cursor *cursor);
void batch_done(struct batch *b);
/* Whether `skipped` needs the ids of this record. */
bool batch_uses_skips(const struct consumer_definition *d, const struct record *r);
/* A view cannot follow this record: a flush, or a change too large to record. */
bool batch_needs_rebuild(const struct consumer_definition *d, const struct cursor *cursor,
                         const struct skipped_ids *skipped, const struct record *r);
/* False: the record cannot be processed, and the batch is of no further use. */
bool batch_add_record(struct batch *b, const struct record *r);
/* In place of batch_add_record: the record goes to the dead letters. A view remembers that the new rows
 * are missing, and its built-in action still retracts the old rows. No later change of the key may be
 * in the batch. False as above. */
bool batch_add_dead_letter(struct batch *b, const struct record *r, const char *reason);
/* The same for a built-in action of a view, which leaves out only the rows that it cannot read. */
bool batch_add_readable_rows(struct batch *b, const struct record *r, const char *reason);
/* The commands begin and end in database 0. */
void batch_finish(struct batch *b, struct commands *out);

/* The record as a topic, a service or a dead letter may get it: an erased value has only its size. */
struct record batch_redact(const struct batch *b, struct record r);

/* The lookups of join= for a record. */
void batch_put_joins(const struct consumer_definition *d, const struct record *r,
                     struct commands *out);

/* ---- Windows: windows.c ---- */

/* Raises the watermark as far as the lanes allow. */
void batch_advance_watermark(struct batch *b);
/* Emits a closed window and removes its state. `totals` is the reply of HGETALL. */
void batch_close_window(struct batch *b, str key, i64 end_ms, str totals);
/* In its place, for a result that cannot be emitted: the hash stays, and a dead letter names it. */
void batch_abandon_window(struct batch *b, str key, i64 end_ms, const char *reason);
bool event_time_parse(str text, i64 *ms); /* Unix milliseconds, or RFC 3339 */
