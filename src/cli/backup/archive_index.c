/* See archive_index.h. */
#include "cli/backup/archive_index.h"

#include "base/bytes.h"
#include "base/mutant.h"
#include "base/search.h"

#include <stdlib.h>

/* ---- The stored form ---- */

#define CODE_ARRAY(c, items, count, cap, code_item)                                                \
    do {                                                                                           \
        u32 all = (count);                                                                         \
        CODEC_FIXED(c, all);                                                                       \
        for (u32 i = 0; i < all && !((c).in && (c).in->bad); i++) {                                \
            if ((c).in) (items) = mem_grow(items, count, &(cap), sizeof *(items));                 \
            if ((c).in) memset(&(items)[(count)++], 0, sizeof *(items));                           \
            code_item(c, &(items)[i]);                                                             \
        }                                                                                          \
    } while (0)

static void code_text(struct codec c, struct core_text *t)
{
    CODEC_FIXED(c, t->len);
    codec_fixed(c, t->bytes, t->len);
}

static void code_range(struct codec c, struct archive_range *r)
{
    CODEC_FIXED(c, r->keyspace);
    code_text(c, &r->label);
    CODEC_FIXED(c, r->key);
    codec_bool(c, &r->is_locked);
    CODEC_FIXED(c, r->chain);
    CODEC_FIXED(c, r->since_us);
    CODEC_FIXED(c, r->from_us);
    CODEC_FIXED(c, r->to_us);
    CODEC_FIXED(c, r->until_us);
    CODEC_FIXED(c, r->purged);
}

static void code_stream(struct codec c, struct archive_stream *s) { CODEC_FIXED(c, *s); }
static void code_generation(struct codec c, struct archive_generation *g) { CODEC_FIXED(c, *g); }
static void code_cursor(struct codec c, struct archive_cursor *cursor) { CODEC_FIXED(c, *cursor); }

static void code_keyspace(struct codec c, struct archive_keyspace *k)
{
    code_range(c, &k->range);
    CODEC_FIXED(c, k->cursor_us);
    CODEC_FIXED(c, k->erased);
    CODEC_FIXED(c, k->flushed_us);
    CODE_ARRAY(c, k->streams, k->stream_count, k->stream_cap, code_stream);
}

static void code_base(struct codec c, struct archive_base *b)
{
    CODEC_FIXED(c, b->keyspace);
    CODEC_FIXED(c, b->chain);
    CODEC_FIXED(c, b->from_us);
    CODEC_FIXED(c, b->log_us);
    CODEC_FIXED(c, b->first_log);
    CODEC_FIXED(c, b->image);
    CODEC_FIXED(c, b->bytes);
}

static void code_event(struct codec c, struct archive_event *e)
{
    CODEC_FIXED(c, e->before_us);
    codec_below(c, &e->kind, ARCHIVE_MARK_KINDS);
    code_text(c, &e->label);
}

static void code_index(struct codec c, struct archive_index *x)
{
    code_text(c, &x->schedule);
    codec_bool(c, &x->selects_default);
    CODEC_FIXED(c, x->timeline);
    CODEC_FIXED(c, x->epoch);
    CODEC_FIXED(c, x->value_bytes_max);
    CODEC_FIXED(c, x->next_keyspace);
    CODEC_FIXED(c, x->last_log);
    CODEC_FIXED(c, x->last_salt);
    CODEC_FIXED(c, x->first_us);
    CODEC_FIXED(c, x->last_us);
    CODEC_FIXED(c, x->cursor_us);
    CODEC_FIXED(c, x->tolerance_us);
    CODEC_FIXED(c, x->log_bytes);
    CODE_ARRAY(c, x->keyspaces, x->keyspace_count, x->keyspace_cap, code_keyspace);
    CODE_ARRAY(c, x->ranges, x->range_count, x->range_cap, code_range);
    CODE_ARRAY(c, x->bases, x->base_count, x->base_cap, code_base);
    CODE_ARRAY(c, x->generations, x->generation_count, x->generation_cap, code_generation);
    CODE_ARRAY(c, x->cursors, x->cursor_count, x->cursor_cap, code_cursor);
    CODE_ARRAY(c, x->events, x->event_count, x->event_cap, code_event);
}

void archive_index_encode(struct archive_index *x, struct buf *out)
{
    code_index((struct codec){.out = out}, x);
}

bool archive_index_decode(str bytes, struct archive_index *x)
{
    struct reader in = reader_of(bytes);

    code_index((struct codec){.in = &in}, x);
    return !reader_end(&in) && x->generation_count;
}

void archive_index_done(struct archive_index *x)
{
    for (u32 i = 0; i < x->keyspace_count; i++) mem_free(x->keyspaces[i].streams);
    mem_free(x->keyspaces);
    mem_free(x->ranges);
    mem_free(x->bases);
    mem_free(x->generations);
    mem_free(x->cursors);
    mem_free(x->events);
}

void archive_point_code(struct codec c, struct archive_point_record *p)
{
    CODEC_FIXED(c, p->early_us);
    CODEC_FIXED(c, p->map_log);
    CODEC_FIXED(c, p->value_bytes_max);
    codec_str(c, &p->incomplete);
}

bool archive_point_has(const struct archive_point_record *p, u32 keyspace)
{
    u32 count = (u32)(p->incomplete.len / sizeof(u32)), at;

    LOWER_BOUND(at, count, get_u32(p->incomplete.at + at * sizeof(u32)) < keyspace);
    return at == count || get_u32(p->incomplete.at + at * sizeof(u32)) != keyspace;
}

/* ---- Keyspaces, ranges and bases ---- */

struct archive_keyspace *archive_index_keyspace(const struct archive_index *x, u32 id)
{
    u32 at;

    LOWER_BOUND(at, x->keyspace_count, x->keyspaces[at].range.keyspace < id);
    return at < x->keyspace_count && x->keyspaces[at].range.keyspace == id ? &x->keyspaces[at]
                                                                           : NULL;
}

struct archive_range *archive_index_range(const struct archive_index *x, u32 i)
{
    if (i < x->range_count) return &x->ranges[i];
    return i - x->range_count < x->keyspace_count ? &x->keyspaces[i - x->range_count].range : NULL;
}

/* The number of bases that are not beyond this one. */
static u32 bases_up_to(const struct archive_index *x, u32 keyspace, u64 chain, u64 from_us)
{
    u32 at;

    LOWER_BOUND(at, x->base_count,
                x->bases[at].keyspace != keyspace ? x->bases[at].keyspace < keyspace
                : x->bases[at].chain != chain     ? x->bases[at].chain < chain
                                                  : x->bases[at].from_us <= from_us);
    return at;
}

static const struct archive_base *base_if_of(const struct archive_index *x, u32 at, u32 keyspace,
                                             u64 chain)
{
    if (at >= x->base_count) return NULL;
    return x->bases[at].keyspace == keyspace && x->bases[at].chain == chain ? &x->bases[at] : NULL;
}

void archive_index_add_base(struct archive_index *x, struct archive_base base)
{
    u32 at = bases_up_to(x, base.keyspace, base.chain, base.from_us);

    x->bases = mem_insert(x->bases, at, &x->base_count, &x->base_cap, sizeof *x->bases);
    x->bases[at] = base;
}

void archive_index_add_generation(struct archive_index *x, u64 began_us)
{
    x->generations = mem_grow(x->generations, x->generation_count, &x->generation_cap,
                              sizeof *x->generations);
    x->generations[x->generation_count++] = (struct archive_generation){x->last_log + 1, began_us};
    x->log_bytes = 0;
}

const struct archive_base *archive_index_base(const struct archive_index *x, u32 keyspace,
                                              u64 chain, u64 time_us)
{
    return base_if_of(x, bases_up_to(x, keyspace, chain, time_us) - 1, keyspace, chain);
}

/* The range's first restorable time; 0: it has none. */
static u64 restorable_from(const struct archive_index *x, const struct archive_range *r)
{
    const struct archive_base *first = base_if_of(x, bases_up_to(x, r->keyspace, r->chain, 0),
                                                  r->keyspace, r->chain);

    if (!first || !r->from_us || r->is_locked || first->from_us > r->to_us) return 0;
    return u64_max(r->from_us, first->from_us);
}

const struct archive_range *archive_index_range_at(const struct archive_index *x, u32 keyspace,
                                                   u64 time_us)
{
    const struct archive_range *r;

    for (u32 i = 0; (r = archive_index_range(x, i)); i++)
        if (r->keyspace == keyspace && time_us <= r->to_us && restorable_from(x, r) &&
            time_us >= restorable_from(x, r))
            return r;
    return NULL;
}

/* ---- Intervals ---- */

/* A hole excludes both of its ends. */
static void add_hole(u64 from_us, u64 to_us, struct buf *holes)
{
    if (to_us > from_us + 1)
        buf_append(holes, &(struct archive_interval){from_us, to_us},
                   sizeof(struct archive_interval));
}

static void add_holes_of_range(const struct archive_index *x, const struct archive_range *r,
                               struct buf *holes)
{
    u64 from_us = restorable_from(x, r), end_us = from_us ? r->to_us : r->since_us;

    if (from_us) add_hole(r->since_us, from_us, holes);
    if (r->until_us) add_hole(end_us, r->until_us + 1, holes);
    /* However short the delay, the last interval must end at a point that has all keyspaces. */
    if (!r->until_us && end_us < x->last_us) add_hole(end_us, UINT64_MAX / 2, holes);
}

/* A keyspace that does not exist cannot be restored either. */
static void add_holes_of_label(const struct archive_index *x, str label, struct buf *holes)
{
    const struct archive_range *r;
    u64 known_us = 0;

    for (u32 i = 0; (r = archive_index_range(x, i)); i++) {
        if (!str_equal(core_str(&r->label), label)) continue;
        add_hole(known_us, r->since_us + 1, holes);
        add_holes_of_range(x, r, holes);
        known_us = r->until_us ? r->until_us : UINT64_MAX / 2;
    }
    add_hole(known_us, UINT64_MAX / 2, holes);
}

static int by_start(const void *a, const void *b)
{
    const struct archive_interval *x = a, *y = b;

    return (x->from_us > y->from_us) - (x->from_us < y->from_us);
}

/* A short gap joins two intervals: a restore to a time in the gap takes the point before it. */
static void add_interval(struct archive_interval next, struct archive_interval *open,
                         struct buf *out)
{
    if (!next.from_us || next.from_us > next.to_us) return;
    if (open->from_us && next.from_us <= open->to_us + ARCHIVE_GAP_US)
        next.from_us = open->from_us;
    else if (open->from_us)
        buf_append(out, open, sizeof *open);
    *open = next;
}

void archive_index_intervals(const struct archive_index *x, const str *labels, u32 label_count,
                             struct buf *out)
{
    struct archive_interval next = {x->first_us, x->last_us}, open = {0};
    const struct archive_range *r;
    struct buf holes = {0};
    bool has_topic = false;

    for (u32 i = 0; i < label_count; i++) {
        add_holes_of_label(x, labels[i], &holes);
        has_topic |= str_begins(labels[i], STR("topic:"));
    }
    for (u32 i = 0; (r = archive_index_range(x, i)); i++)
        if (!label_count || r->keyspace == CORE_KEYSPACE_DEFAULT ||
            (has_topic && str_equal(core_str(&r->label), STR("kafka:coordinator"))))
            add_holes_of_range(x, r, &holes);

    size_t count = holes.len / sizeof next;
    struct archive_interval *all = mem_copy_of(buf_bytes(&holes), holes.len);
    if (count) qsort(all, count, sizeof *all, by_start);
    for (size_t i = 0; i < count; i++) {
        next.to_us = u64_min(all[i].from_us, x->last_us);
        add_interval(next, &open, out);
        next.from_us = u64_max(next.from_us, all[i].to_us);
    }
    add_interval((struct archive_interval){next.from_us, x->last_us}, &open, out);
    if (open.from_us) buf_append(out, &open, sizeof open);
    mem_free(all);
    buf_done(&holes);
}

/* ---- Expiry ---- */

#define REMOVE_IF(items, count, item, condition)                                                   \
    do {                                                                                           \
        u32 kept = 0;                                                                              \
        for (u32 i = 0; i < (count); i++) {                                                        \
            const typeof(*(items)) *(item) = &(items)[i];                                          \
            if (!(condition)) (items)[kept++] = *(item);                                           \
        }                                                                                          \
        (count) = kept;                                                                            \
    } while (0)

/* Sets first_log of the other bases to 0. */
static void keep_needed_bases(struct archive_index *x, u64 cutoff_us, u64 oldest_log)
{
    bool *is_needed = mem_zalloc_array(x->base_count + 1, sizeof *is_needed);
    const struct archive_range *r;

    for (u32 i = 0; (r = archive_index_range(x, i)); i++) {
        u32 at = bases_up_to(x, r->keyspace, r->chain, r->until_us ? r->to_us : UINT64_MAX);
        while (!r->is_locked && base_if_of(x, --at, r->keyspace, r->chain)) {
            is_needed[at] = true;
            if (x->bases[at].from_us <= u64_max(cutoff_us, r->from_us)) break;
        }
    }
    for (u32 i = 0; i < x->base_count; i++)
        if (!is_needed[i] ||
            (x->bases[i].first_log < oldest_log && x->bases[i].keyspace != CORE_KEYSPACE_DEFAULT) ||
            (MUTANT(archive_expires_needed_base) && x->bases[i].from_us < cutoff_us))
            x->bases[i].first_log = 0;
    mem_free(is_needed);
}

void archive_index_expire(struct archive_index *x, u64 cutoff_us, u64 needed_log)
{
    u32 before_cutoff = 0;

    x->first_us = u64_max(x->first_us, cutoff_us);
    REMOVE_IF(x->ranges, x->range_count, r, r->until_us < cutoff_us);
    REMOVE_IF(x->events, x->event_count, e, e->before_us < x->first_us);
    /* A keyspace whose images fail must not keep the whole log for ever, unless every restore
     * needs that keyspace. */
    while (before_cutoff < x->generation_count &&
           x->generations[before_cutoff].began_us < cutoff_us)
        before_cutoff++;
    keep_needed_bases(x, cutoff_us,
                      x->generations[before_cutoff > 3 ? before_cutoff - 3 : 0].first_log);
    REMOVE_IF(x->bases, x->base_count, b, !b->first_log);
    for (u32 i = 0; i < x->base_count; i++) needed_log = u64_min(needed_log, x->bases[i].first_log);
    while (x->generation_count > 1 && x->generations[1].first_log <= needed_log)
        mem_remove(x->generations, 0, &x->generation_count, sizeof *x->generations);
}
