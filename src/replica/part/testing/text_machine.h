/* The state machine of this folder's tests: texts by name. The words of a COMMAND are a name and
 * what a write appends to its text; the reply is the text. Rows are the store's, under a keyspace
 * id of the partition that had their slot first: they stay there when partitions split and merge.
 *
 * One row of its own, out of the marker, tells its clock again: the two must always have been written
 * together, or copied. */
#pragma once

#include "base/assert.h"
#include "base/hash.h"
#include "base/mem.h"
#include "replica/machine/machine.h"
#include "storage/store/store.h"

#define TEXTS_BLOCK 1000 /* keyspace ids of a partition: those of the n-th begin at n times it */

struct texts {
    struct machine base;
    struct store *store;
    u32 founded; /* so many partitions shared the slots at first, each the same number: 1, 2 or 4 */
    struct texts_state {
        u64 clock, ahead_us, generation;
        struct span span;
    } s;
    struct {
        bool changed, told, is_missing;
    } row;
};

static inline struct texts *texts_of(const struct machine *m)
{
    return CONTAINER_OF(m, struct texts, base);
}
static inline void texts_free(struct machine *m) { mem_free(texts_of(m)); }
static inline u64 texts_clock(const struct machine *m) { return texts_of(m)->s.clock; }
static inline u64 texts_ahead(const struct machine *m) { return texts_of(m)->s.ahead_us; }
static inline const struct span *texts_span(const struct machine *m)
{
    return &texts_of(m)->s.span;
}

static inline void texts_encode(const struct machine *m, struct buf *out)
{
    buf_append(out, &texts_of(m)->s, sizeof texts_of(m)->s);
}

static inline err texts_decode(struct machine *m, str bytes)
{
    texts_of(m)->s = (struct texts_state){.span.slot_last = SLOTS - 1};
    if (bytes.len) memcpy(&texts_of(m)->s, bytes.at, sizeof texts_of(m)->s);
    memset(&texts_of(m)->row, 0, sizeof texts_of(m)->row);
    texts_of(m)->row.is_missing = texts_of(m)->s.clock > 0;
    return OK;
}

static inline void texts_rows(struct machine *m, enum machine_rows which, machine_row_fn fn,
                              void *context)
{
    struct texts *t = texts_of(m);

    assert(!t->row.is_missing);
    if (which == MACHINE_ROWS_FAILED) {
        t->row.changed |= t->row.told;
        return;
    }
    if (which == MACHINE_ROWS_ALL ? t->s.clock > 0 : t->row.changed)
        fn(context, STR("clock"), str_from(&t->s.clock, sizeof t->s.clock));
    if (which == MACHINE_ROWS_ALL) return;
    t->row.told = t->row.changed;
    t->row.changed = false;
}

static inline err texts_row_restore(struct machine *m, str key, str value)
{
    struct texts *t = texts_of(m);

    assert(str_equal(key, STR("clock")));
    assert(str_equal(value, str_from(&t->s.clock, sizeof t->s.clock)));
    t->row.is_missing = false;
    return OK;
}

/* Those of its slots whose rows lie under the i-th partition's id. */
static inline bool texts_slots(const struct texts *t, const struct texts_state *s, u32 i,
                               u64 *first, u64 *last)
{
    *first = u64_max(i * SLOTS / t->founded, s->span.slot_first);
    *last = u64_min((i + 1) * SLOTS / t->founded - 1, s->span.slot_last);
    return *first <= *last;
}

/* ---- writes and reads ---- */

static inline err texts_run(struct texts *t, const struct entry *e, bool writes, struct buf *out)
{
    struct reader r = reader_of(e->body);
    struct entry_command c;
    bool found;
    str text;

    err failed = entry_decode_command(&r, &c);
    if (failed) return failed;
    u32 keyspace = (1 + store_slot(c.argv[0]) * t->founded / SLOTS) * TEXTS_BLOCK;
    failed = store_get(t->store, keyspace, c.argv[0], &text, &found);
    if (!failed && found) buf_append_str(out, text);
    if (!failed && writes) {
        buf_append_str(out, c.argv[c.argc - 1]);
        store_put(t->store, keyspace, c.argv[0], buf_str(out), STR(""));
    }
    entry_command_done(&c);
    return failed;
}

static inline err texts_apply(struct machine *m, const struct entry *e, u64 ver, struct buf *out)
{
    struct texts *t = texts_of(m);

    (void)ver;
    assert(!t->row.is_missing);
    assert(e->hlc > t->s.clock); /* also behind a merge: what was told by this clock stays true */
    t->s.clock = e->hlc;
    t->row.changed = true;
    if (e->op == ENTRY_TICK) entry_tells_ahead(e->body, &t->s.ahead_us);
    return e->op == ENTRY_COMMAND ? texts_run(t, e, true, out) : OK;
}

static inline err texts_read(struct machine *m, const struct entry *e, u64 now_us, u64 seed,
                             struct buf *out, bool *need_tick)
{
    (void)now_us, (void)seed, (void)need_tick;
    return texts_run(texts_of(m), e, false, out);
}

static inline bool texts_covers(const struct machine *m, const struct entry *e)
{
    struct reader r = reader_of(e->body);

    reader_str(&r, 1 + 4); /* database, number of words */
    return e->op != ENTRY_COMMAND || span_has(texts_span(m), reader_str(&r, reader_u32(&r)));
}

static inline bool texts_mix(void *context, str name, str text)
{
    u64 *digest = context;

    *digest = hash_mix(hash_mix(*digest, hash64(name.at, name.len)), hash64(text.at, text.len));
    return true;
}

static inline err texts_digest(struct machine *m, u64 *out)
{
    struct texts *t = texts_of(m);
    u64 first, last, next;
    err e = OK;

    *out = hash_mix(t->s.clock, t->s.generation);
    for (u32 i = 0; i < t->founded && !e; i++)
        if (texts_slots(t, &t->s, i, &first, &last))
            e = store_scan_to(t->store, (i + 1) * TEXTS_BLOCK, first << 48, ((last + 1) << 48) - 1,
                              UINT64_MAX, texts_mix, out, &next);
    return e;
}

/* ---- splits and merges ---- */

static inline bool texts_is_unbounded(const struct machine *m)
{
    return texts_of(m)->s.generation == 0;
}

static inline void texts_set_slots(struct machine *m, u16 first, u16 last)
{
    if (texts_is_unbounded(m))
        texts_of(m)->s.span = (struct span){.slot_first = first, .slot_last = last};
    texts_of(m)->s.generation = u64_max(texts_of(m)->s.generation, 1);
}

static inline void texts_extents(const struct texts *t, const struct texts_state *s,
                                 struct store_extents *out)
{
    u64 first, last;

    out->generation = s->generation;
    for (u32 i = 0; i < t->founded; i++)
        if (texts_slots(t, s, i, &first, &last))
            store_extents_add_slots(out, (i + 1) * TEXTS_BLOCK, (u16)first, (u16)last);
}

static inline void texts_own(struct texts *t, bool rows_come)
{
    struct store_extents x = {0};

    texts_extents(t, &t->s, &x);
    store_set_extents(t->store, &x, rows_come);
}

static inline bool texts_can_split(const struct machine *m, u16 slot, str key)
{
    return !key.len && texts_span(m)->slot_first < slot && slot <= texts_span(m)->slot_last;
}

static inline err texts_split(struct machine *m, u16 slot, str key, u32 block_first,
                              u32 block_count, struct buf *child_state,
                              struct store_extents *child_extents)
{
    struct texts *t = texts_of(m);

    (void)key, (void)block_first, (void)block_count;
    t->s.generation++;
    struct texts_state child = t->s;
    child.span.slot_first = slot;
    t->s.span.slot_last = (u16)(slot - 1);
    buf_append(child_state, &child, sizeof child);
    texts_extents(t, &child, child_extents);
    texts_own(t, false);
    return OK;
}

static inline bool texts_can_merge(const struct machine *left, const struct machine *right)
{
    return texts_span(left)->slot_last + 1 == texts_span(right)->slot_first;
}

static inline void texts_merge(struct machine *left, const struct machine *right, u64 ver,
                               u8 apply_ver)
{
    struct texts_state *s = &texts_of(left)->s, *r = &texts_of(right)->s;

    (void)apply_ver;
    (void)ver;
    s->clock = u64_max(s->clock, r->clock);
    s->ahead_us = u64_max(s->ahead_us, r->ahead_us);
    s->generation = u64_max(s->generation, r->generation) + 1;
    s->span.slot_last = r->span.slot_last;
    texts_of(left)->row.changed = true;
    texts_own(texts_of(left), true);
}

static const struct machine_local_rows_ops texts_local_rows_ops = {
    .each = texts_rows,
    .restore = texts_row_restore,
};

static const struct machine_sharding_ops texts_sharding_ops = {
    .span = texts_span,
    .covers = texts_covers,
    .is_unbounded = texts_is_unbounded,
    .set_slots = texts_set_slots,
    .can_split = texts_can_split,
    .split = texts_split,
    .can_merge = texts_can_merge,
    .merge = texts_merge,
};

static inline enum machine_growth texts_growth(const struct machine *m, const struct entry *e)
{
    (void)m, (void)e;
    return GROWTH_ADDS;
}

static const struct machine_ops texts_ops = {
    .free = texts_free,
    .state_encode = texts_encode,
    .state_decode = texts_decode,
    .digest = texts_digest,
    .clock_hlc = texts_clock,
    .apply = texts_apply,
    .read = texts_read,
    .growth = texts_growth,
    .local_rows = &texts_local_rows_ops,
    .sharding = &texts_sharding_ops,
    .ahead_us = texts_ahead,
};

/* `ops` are these, or with some of a test's own. */
static inline struct machine *texts_new(const struct machine_ops *ops, struct store *store,
                                        u32 founded)
{
    struct texts *t = mem_zalloc(sizeof *t);

    *t = (struct texts){
        .base.ops = ops, .store = store, .founded = founded, .s.span.slot_last = SLOTS - 1};
    return &t->base;
}
