/* What an engine could not read when it was opened, as the stores on it see that. */
#include "base/bytes.h"
#include "storage/store/derived_batch.h"
#include "storage/store/lost_keys.h"
#include "storage/store/store_internal.h"

static bool meets(const struct kvs_loss *loss, struct kvs_range range)
{
    for (u32 i = 0; loss && i < loss->count; i++)
        if (str_compare(loss->ranges[i].lower, range.upper) < 0 &&
            str_compare(range.lower, loss->ranges[i].upper) < 0)
            return true;
    return false;
}

/* Where the rows of users are that it has: heads, and behind them pages. */
static void rows_of_users(const struct store *s, struct store_extents *out)
{
    *out = (struct store_extents){0};
    extents_copy(out, &s->durable);
    extents_add_pages(out);
}

static bool meets_local_rows(const struct store *s, const struct kvs_loss *loss, bool with_derived)
{
    struct store_extents local = {0};
    struct kvs_range all;
    struct buf bounds = {0};
    bool is_met = false;

    local_range_put(&bounds, s->options.part, &all);
    extents_add(&local, all.lower, all.upper, false);
    if (!with_derived) extents_subtract_derived(&local, s->options.part);
    for (u32 i = 0; i < local.count; i++) is_met |= meets(loss, local.at[i].range);
    extents_done(&local);
    buf_done(&bounds);
    return is_met;
}

err store_repair_derived(struct store *s)
{
    bool is_damaged = store_lost_rows(s) || meets_local_rows(s, s->kvs->ops->loss(s->kvs), true);

    return is_damaged && !MUTANT(damaged_index_kept)
               ? local_rows_delete(s, STORE_LOCAL_DERIVED, STORE_LOCAL_DERIVED)
               : OK;
}

bool store_lost_rows(const struct store *s)
{
    return store_meets_loss(s, s->kvs->ops->loss(s->kvs));
}

bool store_meets_loss(const struct store *s, const struct kvs_loss *loss)
{
    struct store_extents ours;
    bool lost = loss && (s->broken || meets_local_rows(s, loss, false));

    rows_of_users(s, &ours);
    for (u32 i = 0; i < ours.count && !lost; i++) lost = meets(loss, ours.at[i].range);
    extents_done(&ours);
    return lost;
}

bool store_lost_state(const struct store *s)
{
    struct buf from = {0}, to = {0};

    store_local_key(s->options.part, STORE_LOCAL_EXTENTS, (str){0}, &from);
    store_local_key(s->options.part, STORE_LOCAL_MARKER + 1, (str){0}, &to);
    bool lost = meets(s->kvs->ops->loss(s->kvs), (struct kvs_range){buf_str(&from), buf_str(&to)});
    buf_done(&from);
    buf_done(&to);
    return lost || s->broken;
}

/* 0 for a bound before the keys with this prefix, and the maximum for a bound behind those keys. */
static u64 number_of_bound(str bound, str prefix)
{
    u8 bytes[8] = {0};
    int order = str_compare(str_from(bound.at, size_min(bound.len, prefix.len)), prefix);

    if (order) return order < 0 ? 0 : UINT64_MAX;
    mem_copy(bytes, bound.at + prefix.len, size_min(bound.len - prefix.len, sizeof bytes));
    return get_u64be(bytes);
}

bool store_lost_keys(const struct store *s, u32 keyspace, u64 *first, u64 *last)
{
    const struct kvs_loss *loss = s->kvs->ops->loss(s->kvs);
    u8 bytes[HEAD_PREFIX_BYTES];
    str prefix = str_from(bytes, sizeof bytes);

    head_key_put(bytes, keyspace, 0);
    *first = UINT64_MAX;
    *last = 0;
    for (u32 i = 0; loss && i < loss->count; i++) {
        u64 lower = number_of_bound(loss->ranges[i].lower, prefix);
        if (lower == UINT64_MAX || str_compare(loss->ranges[i].upper, prefix) <= 0) continue;
        *first = u64_min(*first, lower);
        *last = u64_max(*last, number_of_bound(loss->ranges[i].upper, prefix));
    }
    return *first <= *last;
}

enum { HEAD_PREFIX = 5, POSITION_BYTES = 8, RANGES_TOLD = 8 };

/* Of a bound that is no whole key: where the partition's rows begin or end. */
static u32 slot_of_bound(str bound, u32 otherwise)
{
    return bound.len >= HEAD_PREFIX + 2 ? get_u16be(bound.at + HEAD_PREFIX) : otherwise;
}

static void tell_key(str bound, const char *otherwise, struct buf *out)
{
    if (bound.len <= HEAD_PREFIX + POSITION_BYTES) {
        buf_append_text(out, otherwise);
        return;
    }
    bool is_page = bound.at[0] == ZONE_PAGE; /* its life follows the key */
    for (size_t i = HEAD_PREFIX + POSITION_BYTES; i < size_min(bound.len, 60); i++) {
        if (is_page && !bound.at[i] && i + 1 < bound.len && bound.at[i + 1] == 1) break;
        buf_append_u8(out, bound.at[i] < ' ' || bound.at[i] > '~' ? '?' : bound.at[i]);
    }
}

/* A range that crosses keyspace ids may contain whole databases, whatever the slots of its bounds. */
static void tell_range(const struct store *s, struct kvs_range r, struct buf *out)
{
    if (r.lower.len < HEAD_PREFIX || !str_begins(r.upper, str_from(r.lower.at, HEAD_PREFIX)))
        r = (struct kvs_range){0};
    if (s->options.by_key) {
        buf_append_text(out, "keys from ");
        tell_key(r.lower, "the first", out);
        buf_append_text(out, " to ");
        tell_key(r.upper, "the last", out);
        return;
    }
    u32 first = slot_of_bound(r.lower, 0), last = slot_of_bound(r.upper, SLOTS - 1);
    buf_printf(out, first == last ? "slot %u" : "slots %u-%u", first, last);
}

/* What of a range lies in a zone; false: nothing. One file may have the last heads and the first pages. */
static bool clip(struct kvs_range *r, const u8 zone[2])
{
    str start = str_from(zone, 1), end = str_from(zone + 1, 1);

    if (str_compare(r->lower, start) < 0) r->lower = start;
    if (str_compare(r->upper, end) > 0) r->upper = end;
    return str_compare(r->lower, r->upper) < 0;
}

void store_tell_lost(const struct store *s, struct buf *out)
{
    static const u8 zones[][2] = {{ZONE_HEAD, ZONE_HEAD + 1}, {ZONE_PAGE, ZONE_PAGE + 1}};
    const struct kvs_loss *loss = s->kvs->ops->loss(s->kvs);
    struct store_extents ours;
    u32 told = 0;

    rows_of_users(s, &ours);
    for (u32 i = 0; loss && i < 2 * loss->count; i++) {
        struct kvs_range r = loss->ranges[i / 2];
        bool is_ours = false;
        if (!clip(&r, zones[i % 2])) continue;
        for (u32 j = 0; j < ours.count; j++)
            is_ours |= str_compare(r.lower, ours.at[j].range.upper) < 0 &&
                       str_compare(ours.at[j].range.lower, r.upper) < 0;
        if (!is_ours || ++told > RANGES_TOLD) continue;
        if (told > 1) buf_append_text(out, ", ");
        tell_range(s, r, out);
    }
    extents_done(&ours);
    if (told > RANGES_TOLD) buf_printf(out, " and %u more ranges", told - RANGES_TOLD);
    if (meets_local_rows(s, loss, false))
        buf_printf(out, "%sthe records of executed requests, feeds, functions or other state",
                   told ? ", " : "");
}

err store_local_put(struct store *s, u8 kind, str value)
{
    struct buf key = {0};

    store_local_key(s->options.part, kind, (str){0}, &key);
    struct kvs_row row = {.key = buf_str(&key), .value = value};
    err e = s->kvs->ops->ingest(s->kvs, NULL, 0, &row, 1);
    buf_done(&key);
    return e;
}

err local_rows_delete(struct store *s, u8 first_kind, u8 last_kind)
{
    struct buf from = {0}, to = {0};

    store_local_key(s->options.part, first_kind, (str){0}, &from);
    store_local_key(s->options.part, (u8)(last_kind + 1), (str){0}, &to);
    err e = s->kvs->ops->ingest(s->kvs, &(struct kvs_range){buf_str(&from), buf_str(&to)}, 1, NULL,
                                0);
    buf_done(&from);
    buf_done(&to);
    return e;
}

/* Where not even the local rows can be read it may have had rows of all its block. */
err store_erase(struct store *s)
{
    struct store_install *in;

    s->broken = OK;
    if (!s->durable.count) extents_whole_block(&s->options, &s->durable);
    err e = store_install_new(s, &in);
    if (e) return e;
    store_install_prepare(in);
    in->job.run(&in->job);
    return store_install_done(in);
}

/* Iterators that tell what is deleted are not to be had while a table does not open (kvs_walk.c),
 * so it is asked row by row. */
void store_each_part(struct kvs *k, void (*fn)(void *context, u64 part), void *context)
{
    const struct kvs_ops *ops = k->ops;
    u8 from[LOCAL_PREFIX_BYTES] = {ZONE_LOCAL}, end[1] = {ZONE_LOCAL + 1};
    struct buf value = {0};

    for (u64 part = 0;; part++) {
        put_u64be(from + 1, part);
        struct kvs_iter *i = ops->iter_new(k, NULL, KVS_ALL, str_from(end, 1));
        bool found = false;
        for (ops->iter_seek(i, str_from(from, sizeof from)); ops->iter_valid(i) && !found;
             ops->iter_next(i)) {
            str key = ops->iter_key(i);
            part = key.len < LOCAL_PREFIX_BYTES ? part : get_u64be(key.at + 1);
            buf_clear(&value);
            if (ops->get(k, key, &value, &found)) break;
        }
        ops->iter_free(i);
        if (found) fn(context, part);
        if (!found || part == UINT64_MAX) break;
    }
    buf_done(&value);
}
