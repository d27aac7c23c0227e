/* The rows of a partition (docs/formats/topic.md). They are a table of the store, which caches them
 * and writes them with each checkpoint. */
#pragma once

#include "base/bytes.h"
#include "storage/store/row_table.h"

enum topic_row { /* the first byte of a key */
                 TOPIC_ABORTED_ROW = 'a',
                 TOPIC_OPEN_ROW = 'o', /* an index of the producers with an open transaction */
                 TOPIC_PRODUCER_ROW = 'p',
                 TOPIC_QUEUE_ROW = 'q',
                 TOPIC_PAGE_INDEX_ROW = 'r',
                 TOPIC_PAGE_ROW = 's',
};

struct topic_rows {
    struct row_table table;
    u32 page_rows;
    /* Since the first entry of level 4: the tables have no limit, and an entry reads at most a page of
     * each. Replicated. */
    bool is_paged;
};

#define TOPIC_KEY_BYTES 9

static inline str topic_key(u8 out[TOPIC_KEY_BYTES], enum topic_row kind, u64 number)
{
    out[0] = (u8)kind;
    put_u64be(out + 1, number);
    return str_from(out, TOPIC_KEY_BYTES);
}

static inline bool topic_key_is_of_queue(str key)
{
    return key.len && (key.at[0] == TOPIC_QUEUE_ROW || key.at[0] == TOPIC_PAGE_ROW);
}

/* The rows of one kind, from this number on. */
static inline struct row_cursor topic_rows_from(struct topic_rows *rows, enum topic_row kind,
                                                u64 number)
{
    u8 key[TOPIC_KEY_BYTES];

    return row_cursor_open(
        &rows->table, (struct row_range){topic_key(key, kind, number), 1, rows->page_rows + 1});
}

/* Fetches `count` rows and two pages more, because a follower fetches for an entry before it has
 * applied the previous one. */
static inline u64 topic_rows_fetch(const struct topic_rows *rows, enum topic_row kind, u64 number,
                                   u32 count)
{
    u8 key[TOPIC_KEY_BYTES];

    return row_table_fetch_range(&rows->table, (struct row_range){topic_key(key, kind, number), 1,
                                                                  count + 2 * rows->page_rows + 1});
}
