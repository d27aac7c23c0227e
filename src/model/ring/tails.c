/* See tails.h. */
#include "model/ring/tails.h"

#include "base/bytes.h"
#include "base/hash.h"
#include "base/mem.h"

#define TAILS_KNOWN 64
#define ABOVE_MAX   256 /* of who push in turn while a third one is away */

struct ring_tails {
    struct one_tail lists[TAILS_KNOWN];
};

void list_tail_done(struct tail *t)
{
    mem_free(t->above);
    *t = (struct tail){0};
}

static void one_done(struct one_tail *t)
{
    for (u32 i = 0; i < 2; i++) list_tail_done(&t->sides[i]);
    *t = (struct one_tail){0};
}

void ring_tails_free(struct ring_tails *t)
{
    for (u32 i = 0; t && i < TAILS_KNOWN; i++) one_done(&t->lists[i]);
    mem_free(t);
}

struct one_tail *list_tail_of(struct ring *r, str prefix)
{
    u64 key = hash64(prefix.at, prefix.len);

    if (!r->tails) r->tails = mem_zalloc(sizeof *r->tails);
    struct one_tail *t = &r->tails->lists[key % TAILS_KNOWN];
    if (t->key != key) one_done(t);
    t->key = key;
    return t;
}

void list_tail_note_above(struct tail *t, const struct sequence_place *run)
{
    t->is_cut = t->above_count == ABOVE_MAX;
    if (t->is_cut) return;
    t->above = mem_grow(t->above, t->above_count, &t->above_cap, sizeof *t->above);
    t->above[t->above_count++] = *run;
}

/* ---- an element comes ---- */

static bool find_shown(void *found, str row, str value)
{
    struct reader r = reader_of(value);
    struct leaf leaf = {0};

    (void)row;
    *(bool *)found = !leaf_decode(&r, &leaf) && ring_list_shows(&leaf) != RING_NOTHING;
    leaf_done(&leaf);
    return !*(bool *)found;
}

static bool is_run_there(struct ring *r, str end, struct dot run)
{
    struct buf from = {0}, to = {0}, next = {0};
    bool found = false, more;

    buf_append_str(&from, end);
    u8 *dot = buf_reserve(&from, 16);
    put_u64be(dot, run.actor);
    put_u64be(dot + 8, run.counter);
    buf_extend(&from, 16);
    buf_append_str(&to, buf_str(&from));
    buf_append(&to, "\xff\xff\xff\xff\xff\xff\xff\xff", 8);
    err e = store_scan_keys(r->store, r->options.keyspace_first, buf_str(&from), buf_str(&to),
                            STORE_EXACT | UINT64_MAX >> 1, find_shown, &found, &next, &more);
    buf_done(&from);
    buf_done(&to);
    buf_done(&next);
    return found && !e;
}

enum where { BEFORE, BEHIND, UNSURE };

/* Its run beside the one with the same parent that the last element is in, or under. `levels`: so many of `above` are not over it. */
static enum where compare(const struct tail *t, const struct sequence_place *p, u32 levels)
{
    const struct sequence_place *beside = levels ? &t->above[levels - 1] : &t->last;

    if (list_same_run(p->run, beside->run)) return BEFORE; /* what others put behind it is later */
    return sequence_compare_siblings(p, beside) > 0 ? BEHIND : BEFORE;
}

/* Against the last element. `levels`, if it is behind that: so many of `above` are not over this one. */
static enum where find_place(struct ring *r, str end, const struct tail *t,
                             const struct sequence_place *p, u32 *levels)
{
    *levels = t->above_count;
    if (!p->parent.counter) {
        if (p->rank > t->rank_max) return BEHIND;
        return t->is_cut ? UNSURE : compare(t, p, t->above_count);
    }
    for (*levels = 0; *levels < t->above_count; ++*levels)
        if (list_same_run(p->parent, t->above[*levels].run))
            return p->rank > t->above[*levels].rank ? compare(t, p, *levels) : UNSURE;
    if (t->is_cut || t->has_anchors_behind) return UNSURE;
    return is_run_there(r, end, p->parent) ? BEFORE : UNSURE;
}

static void put_under(struct tail *t, const struct sequence_place *last, u32 levels)
{
    t->above_count -= levels;
    if (levels) memmove(t->above, t->above + levels, t->above_count * sizeof *t->above);
    if (!last->parent.counter) t->is_cut = false;
    t->last = *last;
}

/* Behind the last one's own run: that is over it. */
static void put_behind_run(struct tail *t, const struct sequence_place *last)
{
    t->is_cut |= t->above_count == ABOVE_MAX;
    if (t->above_count < ABOVE_MAX)
        t->above = mem_insert(t->above, 0, &t->above_count, &t->above_cap, sizeof *t->above);
    else
        memmove(t->above + 1, t->above, (ABOVE_MAX - 1) * sizeof *t->above);
    t->above[0] = t->last;
    t->last = *last;
}

/* False: it may have changed more than the last one. */
static bool advance(struct ring *r, str end, struct tail *t, const struct sequence_place *p)
{
    u32 levels = 0;

    if (t->any && list_same_run(p->run, t->last.run)) {
        if (p->counter > t->last.counter) t->last = *p;
        return true;
    }
    if (t->has_orphans || (!t->any && p->parent.counter)) return false;
    if (t->any && list_same_run(p->parent, t->last.run)) {
        if (p->rank <= t->last.rank) return false;
        put_behind_run(t, p);
    } else {
        enum where where = t->any ? find_place(r, end, t, p, &levels) : BEHIND;
        if (where == UNSURE) return false;
        if (where == BEHIND) put_under(t, p, levels);
    }
    t->any = true;
    t->rank_max = u64_max(t->rank_max, p->rank);
    return true;
}

/* Is the place of the last one as it was? */
static bool is_still_known(struct ring *r, str row, const struct leaf *l, enum ring_shown before,
                           enum ring_shown now, struct one_tail *t)
{
    size_t name = ring_prefix_of(row) + 1;
    struct sequence_place p;

    if (!list_read_row(str_from(row.at + name, row.len - name), l->registers[0].value, &p))
        return false;
    struct tail *side = &t->sides[row.at[name]];
    if (before == RING_NOTHING) return advance(r, str_from(row.at, name + 1), side, &p);
    return now == RING_ANCHOR &&
           (!list_same_run(p.run, side->last.run) || p.counter != side->last.counter);
}

void ring_list_changed(struct ring *r, str row, const struct leaf *l, enum ring_shown before)
{
    enum ring_shown now = ring_list_shows(l);

    if (!r->tails || now == before) return;
    u64 key = hash64(row.at, ring_prefix_of(row));
    struct one_tail *t = &r->tails->lists[key % TAILS_KNOWN];
    if (t->key != key || !t->is_known) return;
    if (t->horizon && (before != RING_NOTHING || leaf_has_before(l, t->horizon))) {
        t->is_known = false; /* the element may be a hidden one */
        return;
    }
    t->length += (now == RING_SHOWN) - (before == RING_SHOWN);
    bool may_know = (before == RING_NOTHING && now == RING_SHOWN) ||
                    (before == RING_SHOWN && now == RING_ANCHOR);
    t->is_known = may_know && is_still_known(r, row, l, before, now, t);
}
