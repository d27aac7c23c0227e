/* See gaps.h. */
#include "storage/store/gaps.h"

#include "base/codec.h"
#include "base/search.h"
#include "storage/store/store_internal.h"

#define TRIM_BYTES (16 * MIB)

static void gap_fields(struct codec c, struct kvs_range *gap)
{
    codec_str(c, &gap->lower);
    codec_str(c, &gap->upper);
}

void gap_append(struct kvs_range gap, struct buf *row)
{
    gap_fields((struct codec){.out = row}, &gap);
}

static void add_gap(struct store *s, struct kvs_range gap)
{
    if (str_compare(gap.lower, gap.upper) < 0)
        extents_add(&s->gaps.ranges, gap.lower, gap.upper, false);
}

/* An unreadable row is itself a loss, which the next store_add_gaps records. */
void gaps_load(struct store *s)
{
    struct buf row = {0};
    bool found;

    extents_done(&s->gaps.ranges);
    memset(&s->gaps, 0, sizeof s->gaps);
    if (store_local_get(s, LOCAL_GAPS, STR(""), &row, &found)) buf_clear(&row);
    for (struct reader in = reader_of(buf_str(&row)); !in.bad && reader_left(&in);) {
        struct kvs_range gap = {0};
        gap_fields((struct codec){.in = &in}, &gap);
        add_gap(s, gap);
    }
    store_extents_sort(&s->gaps.ranges);
    buf_done(&row);
}

static bool meets_gap(const struct store *s, str first, str last)
{
    const struct store_extents *gaps = &s->gaps.ranges;
    u32 at;

    LOWER_BOUND(at, gaps->count, str_compare(gaps->at[at].range.upper, first) <= 0);
    return at < gaps->count && str_compare(gaps->at[at].range.lower, last) <= 0;
}

err gaps_note_read(struct store *s, str first, str last)
{
    struct buf lower = {0};

    if (LIKELY(!s->gaps.ranges.count) || MUTANT(replay_reads_lost_rows)) return OK;
    bool meets = meets_gap(s, stored_key(s->options.part, first, &lower),
                           stored_key(s->options.part, last, &s->stored_key));
    buf_done(&lower);
    if (!meets) return OK;
    s->gaps.was_read = true;
    return s->gaps.is_guarded ? ERR_CORRUPT : OK;
}

err store_read_all_gaps(struct store *s) { return gaps_note_read(s, STR(""), STR("\xff")); }

bool store_has_local_gap(const struct store *s, u8 kind, str prefix)
{
    struct buf last = {0};

    store_local_key(s->options.part, kind, prefix, &last);
    buf_append_u8(&last, UINT8_MAX);
    bool has_gap = meets_gap(s, str_from(buf_bytes(&last), last.len - 1), buf_str(&last));
    buf_done(&last);
    return has_gap;
}

bool store_is_unknown(struct store *s, u32 keyspace, str key)
{
    bool was_read = s->gaps.was_read, found = false;
    str value;

    s->gaps.was_read = false;
    err e = store_get(s, keyspace, key, &value, &found);
    bool is_unknown = (e || !found) && s->gaps.was_read;
    s->gaps.was_read = was_read;
    return is_unknown;
}

err store_add_gaps(struct store *s, const struct kvs_loss *loss)
{
    struct buf row = {0};

    for (u32 i = 0; i < loss->count; i++) add_gap(s, loss->ranges[i]);
    store_extents_sort(&s->gaps.ranges);
    for (u32 i = 0; i < s->gaps.ranges.count; i++) gap_append(s->gaps.ranges.at[i].range, &row);
    err e = store_local_put(s, LOCAL_GAPS, buf_str(&row));
    buf_done(&row);
    return e;
}

err store_clear_gaps(struct store *s)
{
    extents_done(&s->gaps.ranges);
    return local_rows_delete(s, LOCAL_GAPS, LOCAL_GAPS);
}

bool store_has_gaps(const struct store *s) { return s->gaps.ranges.count; }

bool store_has_read_gap(const struct store *s) { return s->gaps.was_read; }

void store_guard_gaps(struct store *s)
{
    s->gaps.is_guarded = true;
    s->gaps.was_read = false;
}

bool store_unguard_gaps(struct store *s)
{
    if (!s->gaps.is_guarded || s->gaps.was_read) return false;
    s->gaps.is_guarded = false;
    return true;
}

void store_count_skipped_write(struct store *s) { s->gaps.skipped_writes++; }

u64 store_skipped_writes(const struct store *s) { return s->gaps.skipped_writes; }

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
