/* Turns the records of a mirror's subscription into transactions of Q.LINK APPLY and the cursor.
 *
 * A unit is what must commit at once: a whole transaction of the source, or during a scan, when no
 * client sees the result, one effect. */
#include "feature/links/mirror.h"

#include "base/mutant.h"
#include "feature/links/compare.h"
#include "frontend/redis/door_state.h"
#include "model/kv/effects.h"
#include "model/kv/redis/cursors.h"
#include "model/kv/redis/mirror.h"

#define UNITS_MAX         512
#define BATCH_BYTES       (512 * KIB)
#define CUT_REPLY_BYTES   MIB /* a shorter reply of the source never ends inside a transaction */
#define RECORDS_BYTES_MAX (64 * MIB)
#define SMALL_FETCH_BYTES (128 * KIB)
#define TOO_LARGE         "a transaction of the source is too large to apply at once"

struct batch {
    struct link_runner *runner;
    struct commands commands;
    u32 units;
    struct change_place place; /* of its last record */
};

struct unit {
    struct commands commands;
    struct buf fragments; /* of the effect that is being read, as bulk strings */
    u32 fragment_count;
    struct change_place place;
};

static bool is_scanning(const struct link_runner *r)
{
    return r->link.cursor.stage == LINK_SCANNING;
}

/* ---- Commits ---- */

static bool commit(struct batch *b, struct change_place place)
{
    struct link_runner *r = b->runner;
    struct mirror *m = r->state;
    u32 changes = b->commands.count;
    struct link_cursor next = link_feed_advance(r, &m->feed, place, changes);

    if (!link_commit(&r->job, &r->link, &b->commands, &next)) return false;
    links_of(r->job.door)->stats.changes += changes;
    m->units_max = (u32)u64_min(m->units_max + 1, UNITS_MAX);
    b->units = 0;
    return true;
}

static bool add_unit(struct batch *b, struct unit *u)
{
    const struct mirror *m = b->runner->state;
    bool is_full = b->units >= m->units_max || MUTANT(mirror_splits_transaction) ||
                   b->commands.bytes.len + u->commands.bytes.len > BATCH_BYTES;

    if (!u->commands.count) return true;
    if (b->units && is_full && !commit(b, b->place)) return false;
    commands_append(&b->commands, &u->commands);
    commands_done(&u->commands);
    b->units++;
    b->place = u->place;
    return true;
}

/* ---- Records ---- */

static void add_fragment(struct unit *u, const struct link_record *record, u8 db)
{
    resp_bulk(&(struct resp_writer){&u->fragments, 2}, record->bytes);
    u->fragment_count++;
    u->place = record->place;
    if (str_equal(record->event, STR(EFFECT_EVENT_MORE))) return;
    struct resp_writer w = commands_begin(&u->commands, 4 + (size_t)u->fragment_count);
    resp_bulk_text(&w, "Q.LINK");
    resp_bulk_text(&w, "APPLY");
    resp_bulk(&w, record->key);
    resp_bulk_integer(&w, db);
    buf_append_str(w.out, buf_str(&u->fragments));
    buf_clear(&u->fragments);
    u->fragment_count = 0;
}

static bool begins_unit(const struct batch *b, const struct unit *u, const struct link_record *next)
{
    if (u->fragment_count) return false;
    return is_scanning(b->runner) || MUTANT(mirror_splits_transaction) ||
           next->place.hlc != u->place.hlc || next->place.origin != u->place.origin;
}

/* The records of an earlier scan may still follow the start of this one. */
static bool add_record(struct batch *b, struct unit *u, const struct link_record *record)
{
    struct link_runner *r = b->runner;

    if (record->backfill != r->link.cursor.scan)
        return is_scanning(r) || link_feed_lose(&r->job, "the subscription was replaced");
    if (!record->key.at) return link_feed_lose(&r->job, "the source was flushed or swapped");
    if (str_equal(record->event, STR(EFFECT_EVENT_OVERSIZED)))
        return link_feed_lose(&r->job, TOO_LARGE);
    if (begins_unit(b, u, record) && !add_unit(b, u)) return false;
    compare_note_change(((struct mirror *)r->state)->comparison, record->key);
    add_fragment(u, record, is_scanning(r) ? VIEW_SPARE_DATABASE : 0);
    return true;
}

static bool apply(struct batch *b, str records, struct change_place upto)
{
    struct job *job = &b->runner->job;
    struct link_record record;
    struct unit u = {0};
    bool ok = true;

    while (ok && records.len)
        ok = link_record_take(&records, &record)
                 ? add_record(b, &u, &record)
                 : job_fail(job, LINK_ERROR "a record of the other cluster is malformed");
    ok = ok && (!u.fragment_count || job_fail(job, LINK_ERROR "the source's records break off")) &&
         add_unit(b, &u) && commit(b, upto);
    commands_done(&u.commands);
    buf_done(&u.fragments);
    return ok;
}

/* Collects records until the last transaction is whole. */
static bool fetch(struct link_runner *r, bool may_wait, struct buf *all, struct change_place *upto)
{
    struct mirror *m = r->state;
    size_t before;

    *upto = r->link.cursor.place;
    do {
        if (all->len > RECORDS_BYTES_MAX) return link_feed_lose(&r->job, TOO_LARGE);
        before = all->len;
        if (!link_feed_fetch(r, &m->feed, *upto, may_wait && !before, upto, all)) return false;
    } while (upto->nth != CHANGE_PLACE_LAST && all->len - before >= CUT_REPLY_BYTES);
    m->has_backlog = all->len > SMALL_FETCH_BYTES;
    return true;
}

/* Several units may exceed a limit that each of them keeps. */
static bool apply_in_batches(struct link_runner *r, str records, struct change_place upto)
{
    struct mirror *m = r->state;
    struct batch b = {.runner = r};
    bool ok = apply(&b, records, upto);

    commands_done(&b.commands);
    if (ok) return true;
    if (job_error_is(&r->job, KV_MIRROR_HAS_DIVERGED))
        return link_feed_lose(&r->job, "a change is malformed, or the copy has diverged");
    if (!job_error_is(&r->job, "TOOBIG") && !(job_error_is(&r->job, "OVERLOADED") && b.units > 1))
        return false;
    if (b.units <= 1) return link_feed_lose(&r->job, TOO_LARGE);
    m->units_max = b.units / 2;
    m->is_inside_fetch = true;
    return true;
}

/* Batches shrink with each failure in a row, because a long one may outlast the request timeout. */
bool mirror_follow(struct link_runner *r, bool may_wait)
{
    struct mirror *m = r->state;
    struct change_place upto;
    struct buf records = {0};

    if (!m->units_max) m->units_max = UNITS_MAX >> u64_min(2 * (u64)r->failures, 9);
    m->is_inside_fetch = false;
    bool ok = fetch(r, may_wait, &records, &upto) && apply_in_batches(r, buf_str(&records), upto);
    buf_done(&records);
    return ok;
}
