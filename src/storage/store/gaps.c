/* See gaps.h. */
#include "storage/store/gaps.h"

#include "base/codec.h"
#include "storage/store/store_internal.h"

#define TRIM_BYTES (16 * MIB)

enum { LOCAL_GAPS = 0xef }; /* below the kinds of stash.c, so a stash includes the row */

static void gap_fields(struct codec c, struct kvs_range *gap)
{
    codec_str(c, &gap->lower);
    codec_str(c, &gap->upper);
}

/* An unreadable row is itself a loss, which the next store_add_gaps records. */
void gaps_load(struct store *s)
{
    bool found;

    buf_done(&s->gaps.row);
    s->gaps.was_read = s->gaps.is_guarded = false;
    if (store_local_get(s, LOCAL_GAPS, STR(""), &s->gaps.row, &found)) buf_done(&s->gaps.row);
}

err gaps_note_read(struct store *s, str first, str last)
{
    if (MUTANT(replay_reads_lost_rows)) return OK;
    for (struct reader in = reader_of(buf_str(&s->gaps.row)); !in.bad && reader_left(&in);) {
        struct kvs_range gap = {0};
        gap_fields((struct codec){.in = &in}, &gap);
        if (str_compare(gap.lower, last) > 0 || str_compare(first, gap.upper) >= 0) continue;
        s->gaps.was_read = true;
        return s->gaps.is_guarded ? ERR_CORRUPT : OK;
    }
    return OK;
}

err store_add_gaps(struct store *s, const struct kvs_loss *loss)
{
    for (u32 i = 0; i < loss->count; i++)
        gap_fields((struct codec){.out = &s->gaps.row}, &loss->ranges[i]);
    return store_local_put(s, LOCAL_GAPS, buf_str(&s->gaps.row));
}

err store_clear_gaps(struct store *s)
{
    buf_done(&s->gaps.row);
    return local_rows_delete(s, LOCAL_GAPS, LOCAL_GAPS);
}

bool store_has_gaps(const struct store *s) { return s->gaps.row.len; }

bool store_has_read_gap(const struct store *s) { return s->gaps.was_read; }

void store_guard_gaps(struct store *s) { s->gaps.is_guarded = true; }

err store_reload(struct store *s)
{
    store_retire_all(s);
    return extents_load(s);
}

void store_trim(struct store *s)
{
    if (store_memory_bytes(s) < s->gaps.trimmed_bytes + TRIM_BYTES) return;
    store_evict_clean(s);
    s->gaps.trimmed_bytes = store_memory_bytes(s);
}
