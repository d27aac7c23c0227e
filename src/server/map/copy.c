/* The map at a node that is no replica of the core. Whoever has a newer one says so in every STATUS; the copy asks it
 * for the changes since its own, and reads it by pages if those are not known any more. */
#include "base/mutant.h"
#include "replica/part/status.h"
#include "server/map/map.h"
#include "server/peers/status.h"
#include "wire/peer/map.h"

#define PULL_TIMEOUT NANOS_SEC
#define OWN_LOG_TIME NANOS_SEC

static u64 epoch_of(const struct core *core)
{
    const struct core_cluster *k = core_cluster(core);
    return k ? k->epoch : 0;
}

static void pull(struct map *m, node_id from)
{
    struct frame f = {.type = FRAME_MAP_PULL};
    struct map_pull p = {.since = epoch_of(m->next ? m->next : m->copy)};

    if (m->next && m->page_kind != CORE_KINDS_END) {
        p.pages = true;
        p.kind = m->page_kind;
        p.id = m->page_id;
    }
    struct buf *out = peers_begin(m->peers, from, &f, true);
    if (!out) return;
    map_pull_encode(&p, out);
    peers_end(m->peers);
    m->busy = true;
    m->from = from;
    m->asked_at = m->self->now;
}

static void begin_pages(struct map *m)
{
    core_free(m->next);
    m->next = core_new(NULL);
    m->page_kind = 0;
    m->page_id = 0;
}

/* The copy is of no use until it is read anew: a half of it may be newer than the other. */
static void start_over(struct map *m)
{
    core_free(m->copy);
    m->copy = core_new(NULL);
    m->restarts++;
    begin_pages(m);
}

static void finish(struct map *m)
{
    if (!m->next) {
        if (core_copy_done(m->copy)) start_over(m);
        return;
    }
    if (core_copy_done(m->next)) {
        begin_pages(m);
        return;
    }
    core_free(m->copy);
    m->copy = m->next;
    m->next = NULL;
}

/* The last object of a page is where the next one begins. */
static void note_place(struct map *m, struct core_map told)
{
    struct core_object o = {0};

    while (core_map_next(&told, &o)) continue;
    m->page_kind = (told.flags & CORE_MAP_MORE) ? o.kind : CORE_KINDS_END;
    m->page_id = o.id;
}

void map_keep(struct map *m)
{
    struct core *own = map_core_here(m);

    if (!own || epoch_of(own) <= epoch_of(m->copy)) return;
    core_free(m->copy);
    core_free(m->next);
    m->copy = core_copy_of(own);
    m->next = NULL;
    m->busy = false; /* what was asked for is about an older one */
}

void map_adopt(struct map *m, struct core *saved)
{
    if (epoch_of(saved) <= map_epoch(m)) {
        core_free(saved);
        return;
    }
    core_free(m->copy);
    core_free(m->next);
    m->copy = saved;
    m->next = NULL;
    m->busy = false;
    m->restarts++;
}

/* A map that only a newer program reads: to go on with the one before would be to work for a cluster that there is no more. */
static void refuse_newer(struct map *m, err e)
{
    if (e == ERR_UNSUPPORTED)
        self_fail(m->self, "the cluster map needs a newer program; install a newer version", OK);
}

void map_take(struct map *m, node_id from, str body)
{
    struct core_map told;

    if (!m->busy || from != m->from) return;
    err e = core_map_decode(body, &told);
    refuse_newer(m, e);
    if (e) return;
    m->busy = false;
    if (told.flags & CORE_MAP_PAGES) {
        begin_pages(m);
        pull(m, from);
        return;
    }
    if (((told.flags & CORE_MAP_PAGE) != 0) != (m->next && m->page_kind != CORE_KINDS_END)) return;
    if (!m->next && told.from != epoch_of(m->copy)) return; /* it has become another since it was asked */
    if (!m->next && (told.flags & CORE_MAP_MORE) && !MUTANT(half_a_map_read)) { /* half of it would not be a map */
        begin_pages(m);
        pull(m, from);
        return;
    }
    e = core_copy_take(m->next ? m->next : m->copy, body);
    refuse_newer(m, e);
    if (e) {
        start_over(m);
        return;
    }
    if (told.flags & CORE_MAP_PAGE) note_place(m, told);
    bool more = (told.flags & CORE_MAP_MORE) || (told.flags & CORE_MAP_PAGE); /* deltas follow the last page */
    if (more)
        pull(m, from);
    else
        finish(m);
}

void map_serve(struct map *m, node_id to, str body)
{
    const struct core *map = map_newest(m);
    struct frame f = {.type = FRAME_MAP};
    size_t bytes = m->self->config.snapshot_chunk_bytes; /* of one answer */
    struct map_pull p;

    if (map_pull_decode(body, &p)) return;
    struct buf *out = peers_begin(m->peers, to, &f, true);
    if (!out) return;
    if (p.pages)
        core_page(map, 0, p.kind, p.id, bytes, out);
    else
        core_delta(map, p.since, bytes, out);
    peers_end(m->peers);
}

void map_turn(struct map *m)
{
    u32 epoch = (u32)map_epoch(m);

    if (m->busy && m->self->now < m->asked_at + PULL_TIMEOUT) return;
    m->busy = false;
    node_id ahead = peers_ahead_of(m->peers, epoch);
    if (!ahead) {
        m->behind_since = 0;
        return;
    }
    /* To a replica of the core the log brings it, unless it was taken out, or cut off. */
    if (!m->behind_since) m->behind_since = m->self->now;
    struct core *own = map_core_here(m);
    bool has_log = own && core_cluster(own) && !part_is_removed(map_core_partition(m)->part);
    if (has_log && m->self->now < m->behind_since + OWN_LOG_TIME) return;
    if (epoch_of(m->copy) == 0 && !m->next) begin_pages(m);
    pull(m, ahead);
}

nanos map_deadline(const struct map *m)
{
    return m->busy ? m->asked_at + PULL_TIMEOUT : NANOS_NEVER;
}
