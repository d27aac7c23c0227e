/* One step of the scrubber: the checksums of one table. A newer table has a higher number, so a
 * number is a position that outlasts compactions and restarts. */
#include "storage/store/rocks_mend.h"
#include "storage/store/rocks_table.h"

#include <stdio.h>

/* -1: there is none. */
static int next_table(const rocksdb_livefiles_t *live, u64 after, u64 *highest)
{
    int next = -1;

    for (int i = 0; i < rocksdb_livefiles_count(live); i++) {
        u64 number = rocks_table_number(live, i);
        *highest = u64_max(*highest, number);
        if (number > after && (next < 0 || number < rocks_table_number(live, next))) next = i;
    }
    return next;
}

/* A compaction may have deleted the table meanwhile. */
static err judge_failure(struct rocks *r, char *text, const char *path, struct kvs_scrubbed *out)
{
    const rocksdb_livefiles_t *live = rocksdb_livefiles(r->db);
    int i = next_table(live, out->number - 1, &out->highest);
    err e = OK;

    if (i >= 0 && rocks_table_number(live, i) == out->number)
        e = rocks_err(r, text);
    else
        rocksdb_free(text);
    if (e == ERR_CORRUPT || e == ERR_IO) {
        e = ERR_CORRUPT;
        mend_note(r, path); /* not every text names the table */
        out->range = rocks_table_range(live, i);
    }
    rocksdb_livefiles_destroy(live);
    return e;
}

err rocks_scrub(struct kvs *k, u64 after, struct kvs_scrubbed *out)
{
    struct rocks *r = rocks_of(k);
    const rocksdb_livefiles_t *live = rocksdb_livefiles(r->db);
    char path[1024], *text = NULL;

    *out = (struct kvs_scrubbed){0};
    int i = next_table(live, after, &out->highest);
    if (i >= 0) {
        out->number = rocks_table_number(live, i);
        out->bytes = rocksdb_livefiles_size(live, i);
        (void)snprintf(path, sizeof path, "%s%s", r->dir, rocksdb_livefiles_name(live, i));
        text = rocks_table_verify(r->db, path, ROCKS_PIECE_BYTES);
    }
    rocksdb_livefiles_destroy(live);
    return text ? judge_failure(r, text, path, out) : OK;
}
