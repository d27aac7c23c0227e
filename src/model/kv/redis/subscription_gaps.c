/* See subscription_gaps.h. The trailer has two RESP integers: an enum reader_state, and the backfill
 * number of a link's subscription or 0. Other subscriptions omit a trailer of zeros. */
#include "model/kv/redis/subscription_gaps.h"

#include "base/mutant.h"
#include "model/kv/redis/call.h"
#include "model/kv/redis/changes_rows.h"
#include "model/kv/redis/restore_subscriptions.h"
#include "model/kv/redis/subscription_commands.h"

enum reader_state {
    READER_IS_CURRENT,
    READER_IS_BEHIND, /* the acknowledged position, but no change is known to lie between */
    READER_HAS_MISSED,
};

bool subscription_is_builtin(str name)
{
    return str_begins(name, STR(LINK_SUBSCRIPTION_PREFIX)) ||
           str_begins(name, STR(SUBSCRIPTION_CONSUMER_PREFIX));
}

static bool precedes(struct change_place a, struct change_place b)
{
    return change_place_compare(&a, &b) < 0;
}

/* ---- Rows ---- */

bool gaps_is_row(str key)
{
    return str_equal(key, SUBSCRIPTION_FREED_KEY) || str_equal(key, SUBSCRIPTION_DELIVERED_KEY);
}

static struct change_place read_row(const struct feed_subscription *s, str key)
{
    str row;

    if (!kept_find(&s->log.rows, key, &row)) return (struct change_place){0};
    struct reader r = reader_of(row);
    return change_place_decode(&r);
}

static void raise_row(struct feed_subscription *s, str key, struct change_place place)
{
    struct buf row = {0};

    if (!precedes(read_row(s, key), place)) return;
    change_place_encode(&place, &row);
    kept_put(&s->log.rows, key, buf_str(&row));
    buf_done(&row);
}

struct change_place gaps_stored(const struct feed_subscription *s)
{
    return read_row(s, SUBSCRIPTION_FREED_KEY);
}

void gaps_store(struct feed_subscription *s, struct change_place freed)
{
    raise_row(s, SUBSCRIPTION_FREED_KEY, freed);
}

struct change_place gaps_delivered(const struct feed_subscription *s)
{
    return read_row(s, SUBSCRIPTION_DELIVERED_KEY);
}

void gaps_deliver(struct feed_subscription *s, struct change_place upto)
{
    raise_row(s, SUBSCRIPTION_DELIVERED_KEY, upto);
}

/* ---- The last freed change ---- */

struct change_search {
    struct change_place after, upto, last;
    u32 backfill_min;
};

static bool search_entry(void *context, const struct changes_entry *e)
{
    struct change_search *search = context;
    struct reader r = reader_of(e->changes);
    struct change_place at = e->first;

    for (struct change x; changes_next(&r, &x); at.nth++) {
        if (precedes(search->upto, at)) return false;
        struct reader record = reader_of(x.rest);
        reader_u8(&record); /* the kind */
        if (precedes(search->after, at) && reader_u32(&record) >= search->backfill_min)
            search->last = at;
    }
    return true;
}

/* Zero: the log has no such change. */
static struct change_place find_last(const struct feed_subscription *s, const struct kv *kv,
                                     struct change_search search)
{
    (void)changes_visit(&s->log, kv, &search.after, search_entry, &search);
    return search.last;
}

void gaps_note_acknowledgement(const struct kv_call *c, struct feed_subscription *s,
                               struct change_place upto)
{
    const struct change_search freed = {.after = s->acknowledged, .upto = upto};
    struct change_place last = find_last(s, c->machine->kv, freed);

    if (precedes(s->freed, last)) s->freed = last;
    if (c->asker) gaps_store(s, last); /* only entries of level 4 carry rights */
}

/* A link or a view restarts in each partition at another position, and then reads from the least.
 * If the discarded changes counted as a gap, a busy source would make that reader restart for ever. */
void gaps_note_restart(const struct kv_call *c, struct feed_subscription *s,
                       struct change_place upto)
{
    if (!subscription_is_builtin(s->name)) {
        gaps_note_acknowledgement(c, s, upto);
        return;
    }
    s->freed = (struct change_place){0};
    if (gaps_stored(s).hlc) kept_remove(&s->log.rows, SUBSCRIPTION_FREED_KEY);
}

/* ---- A fetch ---- */

/* Position 0 asks for the unacknowledged changes, and 0-0-1 for all changes since the start. The
 * search of the log finds what was acknowledged at level 3, before this replica was loaded. */
static enum reader_state state_of(const struct feed_subscription *s, const struct kv *kv,
                                  struct change_place after)
{
    const struct change_search skipped = {
        .after = after,
        .upto = s->acknowledged,
        .backfill_min = subscription_is_builtin(s->name) ? s->backfill.number : 0};

    if (!after.hlc && !after.nth) return READER_IS_CURRENT;
    if (precedes(after, s->freed) || precedes(after, gaps_stored(s))) return READER_HAS_MISSED;
    if (!precedes(after, s->acknowledged)) return READER_IS_CURRENT;
    if (changes_are_gone_after(&s->log, &after) || find_last(s, kv, skipped).hlc)
        return READER_HAS_MISSED;
    return after.hlc ? READER_IS_BEHIND : READER_IS_CURRENT;
}

void gaps_put_trailer(const struct feed_subscription *s, const struct kv *kv,
                      struct change_place after, struct buf *out)
{
    enum reader_state state = state_of(s, kv, after);
    bool is_of_link = str_begins(s->name, STR(LINK_SUBSCRIPTION_PREFIX));
    struct resp_writer w = {out, 2};

    /* A merge hides different backfill numbers, but then marks the backfill as broken. */
    if (is_of_link && s->backfill.is_broken) state = READER_HAS_MISSED;
    if (state == READER_IS_CURRENT && !is_of_link) return;
    resp_integer(&w, state);
    resp_integer(&w, is_of_link ? s->backfill.number : 0);
}

void gap_tally_add(struct gap_tally *t, str reply)
{
    size_t len = resp_value_length(reply);
    str rest = str_from(reply.at + len, reply.len - len);
    i64 state, backfill;

    t->replies++;
    if (!resp_take_number(rest, ':', &state, &rest) ||
        !resp_take_number(rest, ':', &backfill, &rest))
        return;
    t->behind += state != READER_IS_CURRENT;
    t->missed += state == READER_HAS_MISSED;
    t->backfills_differ |= t->has_backfill && backfill != t->backfill;
    t->backfill = backfill;
    t->has_backfill = true;
}

/* A fetch never returns a position before the starts of all partitions, so such a position is from
 * before a restart or a new SUBSCRIBE. A link fetches only after its own restart has reached all
 * partitions, so different numbers show another client's restart. Positions can hide that restart,
 * because a prepared transaction holds its partition at the reader's position. */
bool gap_tally_has_gap(const struct gap_tally *t)
{
    if (t->behind && t->behind == t->replies) return true;
    return (t->missed || t->backfills_differ) && !MUTANT(gap_needs_all_partitions);
}
