/* See archive_chains.h. */
#include "cli/backup/archive_chains.h"

#include "base/mutant.h"
#include "base/search.h"
#include "cli/backup/flags.h"
#include "model/core/regions.h"

#define IMAGE_PATIENCE (15 * NANOS_SEC) /* a split or an election fails a few attempts */

enum {
    MARKS_MAX = 10000,
    STATUS_ITEMS_MAX = 64,
    FLUSH_SPREAD_US = 2000000, /* later reports of the same flush are no new event */
    FLUSH_MARGIN_US = 50000,   /* for the clocks, and for a decision that precedes the flush */
};

void chains_add_event(struct archive_agent *a, u8 kind, u64 before_us,
                      const struct core_text *label)
{
    struct archive_index *x = &a->index;

    if (x->event_count == MARKS_MAX) mem_remove(x->events, 0, &x->event_count, sizeof *x->events);
    x->events = mem_grow(x->events, x->event_count, &x->event_cap, sizeof *x->events);
    x->events[x->event_count++] = (struct archive_event){before_us, kind, *label};
    a->must_store_index = true;
}

/* ---- Ranges and chains ---- */

static void end_range(struct archive_agent *a, struct archive_range *r, u64 until_us)
{
    struct archive_index *x = &a->index;

    x->ranges = mem_grow(x->ranges, x->range_count, &x->range_cap, sizeof *x->ranges);
    x->ranges[x->range_count] = *r;
    x->ranges[x->range_count++].until_us = until_us;
    r->since_us = until_us;
    r->from_us = r->to_us = 0;
    a->must_store_index = true;
}

void chain_break(struct archive_agent *a, struct archive_keyspace *k)
{
    if (k->range.from_us) end_range(a, &k->range, k->range.to_us);
    k->range.chain = k->cursor_us = k->stream_count = 0;
    a->must_store_index = true;
}

void chains_break_all(struct archive_agent *a)
{
    for (u32 i = 0; i < a->index.keyspace_count; i++) chain_break(a, &a->index.keyspaces[i]);
    a->index.next_keyspace = UINT32_MAX;
}

/* A listed interval may begin wherever a range begins or a keyspace is gone, and must begin with a
 * complete point. So no range passes over such a point if its keyspace has missed the point. */
static u64 latest_beginning(const struct archive_index *x)
{
    const struct archive_range *r;
    u64 latest_us = 0;

    for (u32 i = 0; (r = archive_index_range(x, i)); i++)
        latest_us = u64_max(latest_us, r->until_us > r->to_us ? r->until_us + 1 : r->from_us);
    return latest_us;
}

void chain_advance(struct archive_agent *a, struct archive_keyspace *k,
                   const struct archive_point *p)
{
    const struct point_keyspace *at = point_keyspace(p, k->range.keyspace);
    struct archive_range *r = &k->range;
    u64 previous_us = r->to_us ? r->to_us : UINT64_MAX;

    if (!r->chain) r->chain = p->time_us;
    bool has_missed_beginning = a->beginning_us > r->to_us &&
                                !MUTANT(archive_lists_incomplete_point);
    if (r->from_us && (p->time_us > r->to_us + a->index.tolerance_us || has_missed_beginning))
        end_range(a, r, r->to_us);
    a->must_store_index |= !r->from_us || k->has_missed_point;
    /* A base's time may be that of an incomplete point, so the range begins behind that time. */
    bool has_base = archive_index_base(&a->index, r->keyspace, r->chain, r->to_us);
    if (!r->from_us || (!has_base && !MUTANT(archive_lists_incomplete_point)))
        r->from_us = p->time_us;
    a->must_store_index |= !has_base &&
                           archive_index_base(&a->index, r->keyspace, r->chain, p->time_us);
    r->to_us = k->cursor_us = p->time_us;
    r->purged = u64_max(r->purged, at->purged);
    k->erased = u64_max(k->erased, at->erased);
    k->has_missed_point = false;
    if (at->flushed_us > u64_max(k->flushed_us + FLUSH_SPREAD_US, r->chain)) {
        u64 before_us = u64_min(at->flushed_us - FLUSH_MARGIN_US, previous_us); /* in no gap */
        chains_add_event(a, ARCHIVE_FLUSH, before_us, &r->label);
        k->flushed_us = at->flushed_us;
    }
    k->stream_count = 0;
    for (const struct point_position *i = p->positions + at->first; k->stream_count < at->count;
         i++) {
        k->streams = mem_grow(k->streams, k->stream_count, &k->stream_cap, sizeof *k->streams);
        k->streams[k->stream_count++] = (struct archive_stream){i->part, i->at, i->merged};
    }
}

/* ---- Keyspaces ---- */

static bool is_archived(const struct archive_agent *a, const struct core *map,
                        const struct core_keyspace *row)
{
    const char *datacentre = backup_flags(a->call)->datacentre;

    return row && schedule_archives(&a->schedule, map, row) &&
           (!row->settings[CORE_RESIDENCY] ||
            core_datacentres_are_within(str_of(datacentre ? datacentre : ""),
                                        row->texts[CORE_DATACENTRES]));
}

/* The whole log of a keyspace that is newer than the previous point follows that point's cursors. */
static void follow(struct archive_agent *a, const struct core_keyspace *row)
{
    struct archive_index *x = &a->index;
    u64 chain = row->id >= x->next_keyspace ? x->cursor_us : 0;
    u32 at;

    LOWER_BOUND(at, x->keyspace_count, x->keyspaces[at].range.keyspace < row->id);
    x->keyspaces = mem_insert(x->keyspaces, at, &x->keyspace_count, &x->keyspace_cap,
                              sizeof *x->keyspaces);
    x->keyspaces[at] = (struct archive_keyspace){.range = {.keyspace = row->id,
                                                           .label = core_keyspace_label(row),
                                                           .chain = chain,
                                                           .since_us = x->last_us},
                                                 .cursor_us = chain};
    if (chain)
        archive_index_add_base(x, (struct archive_base){row->id, chain, .from_us = chain,
                                                        .log_us = chain,
                                                        .first_log = x->last_log + 1});
    a->must_store_index = true;
}

void chains_follow_map(struct archive_agent *a, const struct queued_point *q, struct buf *gone)
{
    struct archive_index *x = &a->index;
    const struct core *map = q->map->core;

    a->beginning_us = latest_beginning(x);
    for (u32 i = x->keyspace_count; i-- > 0;) {
        struct archive_keyspace *k = &x->keyspaces[i];
        const struct core_keyspace *row = core_keyspace(map, k->range.keyspace);
        if (is_archived(a, map, row)) continue;
        if ((!row || row->hidden) && k->range.to_us)
            chains_add_event(a, ARCHIVE_DROP, k->range.to_us, &k->range.label);
        buf_append_u32(gone, k->range.keyspace);
        end_range(a, &k->range, q->point.time_us - 1);
        mem_free(k->streams);
        mem_remove(x->keyspaces, i, &x->keyspace_count, sizeof *x->keyspaces);
    }
    for (u32 i = 0; i < q->point.keyspace_count; i++) {
        const struct core_keyspace *row = core_keyspace(map, q->point.keyspaces[i].id);
        if (!archive_index_keyspace(x, row->id) && is_archived(a, map, row)) follow(a, row);
    }
}

/* ---- Cursors ---- */

static void add_cursor(struct archive_index *x, struct archive_cursor cursor)
{
    x->cursors = mem_grow(x->cursors, x->cursor_count, &x->cursor_cap, sizeof *x->cursors);
    x->cursors[x->cursor_count++] = cursor;
}

static bool is_held(const struct archive_point *p, u64 node)
{
    for (u32 i = 0; i < p->node_count; i++)
        if (p->nodes[i].node == node) return p->nodes[i].held.log;
    return false;
}

static bool has_keyspace_at(const struct archive_index *x, u64 cursor_us)
{
    for (u32 i = 0; i < x->keyspace_count; i++)
        if (x->keyspaces[i].cursor_us == cursor_us) return true;
    return false;
}

/* A silent node keeps its cursor. */
static void advance_cursors(struct archive_index *x, const struct queued_point *q)
{
    const struct archive_point *p = &q->point;
    u32 old_count = x->cursor_count, kept = 0;

    for (u32 i = 0; i < old_count; i++) {
        struct archive_cursor c = x->cursors[i];
        const struct core_node *node = core_node(q->map->core, (u32)c.node);
        if (c.time_us == x->cursor_us && !is_held(p, c.node) && node && node->state != CORE_REMOVED)
            add_cursor(x, (struct archive_cursor){p->time_us, c.node, c.at});
    }
    for (const struct point_node *n = p->nodes; n < p->nodes + p->node_count; n++)
        if (n->held.log) add_cursor(x, (struct archive_cursor){p->time_us, n->node, n->held});
    for (u32 i = 0; i < x->cursor_count; i++)
        if (i >= old_count || has_keyspace_at(x, x->cursors[i].time_us))
            x->cursors[kept++] = x->cursors[i];
    x->cursor_count = kept;
    x->cursor_us = p->time_us;
}

void chains_end_point(struct archive_agent *a, const struct queued_point *q)
{
    struct archive_index *x = &a->index;
    const struct archive_point *p = &q->point;

    advance_cursors(x, q);
    x->last_us = p->time_us;
    if (!x->first_us) x->first_us = p->time_us;
    x->timeline = p->timeline;
    x->epoch = p->epoch;
    x->next_keyspace = core_cluster(q->map->core)->next_keyspace;
}

u32 chains_oldest_cursors(const struct archive_index *x, struct archive_cursor **out)
{
    u32 count = 0;

    *out = mem_zalloc_array(x->cursor_count + 1, sizeof **out);
    for (u32 i = 0; i < x->cursor_count; i++) { /* the oldest come first */
        u32 at = 0;
        while (at < count && (*out)[at].node != x->cursors[i].node) at++;
        if (at == count || (*out)[at].at.log != x->cursors[i].at.log) (*out)[at] = x->cursors[i];
        count += at == count;
    }
    return count;
}

/* ---- Status ---- */

u32 chains_failing_images(const struct archive_agent *a)
{
    u32 count = 0;

    for (u32 i = 0; i < a->index.keyspace_count; i++) {
        nanos since = a->index.keyspaces[i].image_fails_since;
        count += since && tool_now(a->env) > since + IMAGE_PATIENCE;
    }
    return count;
}

void chains_summarise(struct archive_agent *a, const struct archive_index *x)
{
    struct archive_interval last = {0};

    buf_clear(&a->intervals);
    archive_index_intervals(x, NULL, 0, &a->intervals);
    size_t count = a->intervals.len / sizeof last;
    if (count) mem_copy(&last, buf_bytes(&a->intervals) + (count - 1) * sizeof last, sizeof last);
    if (count > STATUS_ITEMS_MAX)
        buf_consume(&a->intervals, (count - STATUS_ITEMS_MAX) * sizeof last);
    a->complete_us = last.to_us;
    a->gaps = count ? count - 1 + (last.to_us + ARCHIVE_GAP_US < x->last_us) : 0;
    buf_clear(&a->marks);
    for (u32 i = x->event_count - (u32)u64_min(x->event_count, STATUS_ITEMS_MAX);
         i < x->event_count; i++)
        archive_mark_code((struct codec){.out = &a->marks},
                          &(struct archive_mark){x->events[i].before_us, x->events[i].kind,
                                                 core_str(&x->events[i].label)});
}
