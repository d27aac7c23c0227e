/* A partition that is split, merged and restarted, beside one that never is: requests go to both, and
 * are answered alike. */
#pragma once

#include "model/kv/redis/testing/kv_fixture.h"

#include "base/prng.h"

#include <stdlib.h>

enum { PARTS_MAX = 6, BLOCK = 1000, KEYS = 2500 };

struct one {
    struct kv_fixture f; /* engine and image are those of the set */
    u64 id;
};

struct set {
    struct kvs_image *image;
    struct kvs *kvs;
    struct one parts[PARTS_MAX]; /* in order of their spans */
    u32 count;
    bool by_key;
    u64 next_id, now_us, ver;
    struct kv_fixture whole;
    struct prng prng;
};

static inline void part_open(struct set *s, struct one *o, u64 id)
{
    struct store_options so = {.part = id,
                               .by_key = s->by_key,
                               .memory_bytes_max = 64 * KIB,
                               .keyspace_first = (u32)id * BLOCK,
                               .keyspace_count = BLOCK};
    struct kv_options ko = {.value_bytes_max = MIB,
                            .span.by_key = s->by_key,
                            .keyspace_first = (u32)id * BLOCK,
                            .keyspace_count = BLOCK};

    memset(o, 0, sizeof *o);
    o->id = id;
    o->f = (struct kv_fixture){.proto = 2};
    o->f.kvs = s->kvs;
    o->f.store = store_new(s->kvs, &so);
    fixture_open(&o->f, &ko);
    resp_parser_init(&o->f.words, MIB, 0);
}

static inline void part_close(struct one *o)
{
    o->f.machine->ops->free(o->f.machine);
    store_free(o->f.store);
    resp_parser_done(&o->f.words);
    buf_done(&o->f.body);
    buf_done(&o->f.out);
    buf_done(&o->f.line);
}

static inline void set_init(struct set *s, u64 seed, bool by_key)
{
    memset(s, 0, sizeof *s);
    prng_init(&s->prng, seed, 0);
    s->by_key = by_key;
    s->image = kvs_image_new();
    s->kvs = kvs_memory_open(s->image);
    s->next_id = 1;
    s->count = 1;
    s->now_us = 1800000000000000;
    part_open(s, &s->parts[0], s->next_id++);
    fixture_init(&s->whole);
}

static inline void set_done(struct set *s)
{
    for (u32 i = 0; i < s->count; i++) part_close(&s->parts[i]);
    s->kvs->ops->close(s->kvs);
    kvs_image_free(s->image);
    fixture_done(&s->whole);
}

static inline void write_marker(struct one *o, const struct kvs_row *more, size_t more_count)
{
    struct buf key = {0}, state = {0};
    struct kvs_row rows[4];

    store_local_key(o->id, STORE_LOCAL_MARKER, STR(""), &key);
    kv_state_encode(o->f.kv, &state);
    rows[0] = (struct kvs_row){.key = buf_str(&key), .value = buf_str(&state)};
    for (size_t i = 0; i < more_count; i++) rows[1 + i] = more[i];
    struct store_checkpoint *c = store_freeze(o->f.store, rows, 1 + more_count);
    c->job.run(&c->job);
    CHECK_OK(store_checkpoint_done(c));
    while (store_checkpoint_running(o->f.store)) store_tidy(o->f.store, 1000);
    buf_done(&key);
    buf_done(&state);
}

static inline void load_marker(struct one *o)
{
    struct buf read = {0};
    bool found;

    CHECK_OK(store_local_get(o->f.store, STORE_LOCAL_MARKER, STR(""), &read, &found));
    CHECK(found);
    CHECK_OK(kv_state_decode(o->f.kv, buf_str(&read)));
    buf_done(&read);
}

/* What was counted as rows changed is what a look at all of them finds. */
static inline void recount(struct one *o)
{
    struct buf before = {0}, after = {0};

    kv_state_encode(o->f.kv, &before);
    CHECK_OK(kv_recount(o->f.kv));
    kv_state_encode(o->f.kv, &after);
    CHECK(str_equal(buf_str(&before), buf_str(&after)));
    buf_done(&before);
    buf_done(&after);
}

static inline void restart_one(struct set *s, u32 i)
{
    u64 id = s->parts[i].id;
    write_marker(&s->parts[i], NULL, 0);
    part_close(&s->parts[i]);
    part_open(s, &s->parts[i], id);
    load_marker(&s->parts[i]);
    recount(&s->parts[i]);
}

static inline void hand_row(void *context, str key, str value)
{
    struct machine *to = context;

    CHECK_OK(to->ops->local_rows->restore(to, key, value));
}

static inline void split_one(struct set *s, u32 at)
{
    const struct span *span = kv_span(s->parts[at].f.kv);
    u32 width = (u32)(span->slot_last - span->slot_first);
    if ((!width && !s->by_key) || s->count == PARTS_MAX) return;
    u16 slot = s->by_key ? 0 : (u16)(span->slot_first + 1 + prng_below(&s->prng, width));
    char text[16];
    struct buf middle = {0};
    str key = STR("");
    if (s->by_key && prng_below(&s->prng, 2)) {
        CHECK_OK(kv_middle(s->parts[at].f.kv, &middle));
        key = buf_str(&middle);
    } else if (s->by_key) {
        snprintf(text, sizeof text, "k%04u", (u32)prng_below(&s->prng, KEYS));
        key = str_of(text);
    }
    if (s->by_key && !kv_can_split(s->parts[at].f.kv, slot, key)) {
        buf_done(&middle);
        return;
    }
    CHECK(kv_can_split(s->parts[at].f.kv, slot, key));
    struct buf state = {0}, row = {0}, marker_key = {0}, extents_key = {0};
    struct store_extents x = {0};
    u64 id = s->next_id++;
    CHECK_OK(kv_split(s->parts[at].f.kv, slot, key, (u32)id * BLOCK, BLOCK, &state, &x));
    buf_done(&middle);
    store_extents_encode(&x, &row);
    extents_done(&x);
    store_local_key(id, STORE_LOCAL_MARKER, STR(""), &marker_key);
    store_local_key(id, STORE_LOCAL_EXTENTS, STR(""), &extents_key);
    struct kvs_row rows[] = {{.key = buf_str(&marker_key), .value = buf_str(&state)},
                             {.key = buf_str(&extents_key), .value = buf_str(&row)}};
    store_set_companion(s->parts[at].f.store, id);
    write_marker(&s->parts[at], rows, 2);
    memmove(&s->parts[at + 2], &s->parts[at + 1], (s->count - at - 1) * sizeof s->parts[0]);
    s->count++;
    part_open(s, &s->parts[at + 1], id);
    if (prng_below(&s->prng, 2))
        store_hand_over(s->parts[at].f.store, s->parts[at + 1].f.store);
    else
        store_hand_over(s->parts[at].f.store, NULL);
    load_marker(&s->parts[at + 1]);
    struct machine *left = s->parts[at].f.machine;
    left->ops->local_rows->each(left, MACHINE_ROWS_ALL, hand_row, s->parts[at + 1].f.machine);
    buf_done(&state);
    buf_done(&row);
    buf_done(&marker_key);
    buf_done(&extents_key);
}

static inline void merge_one(struct set *s, u32 at)
{
    if (at + 1 >= s->count) return;
    struct one *left = &s->parts[at], *right = &s->parts[at + 1];
    if (!kv_can_merge(left->f.kv, right->f.kv)) return;
    write_marker(right, NULL, 0);
    write_marker(left, NULL, 0);
    left->f.machine->ops->sharding->merge(left->f.machine, right->f.machine, s->ver,
                                          ENTRY_APPLY_VER_MAX);
    store_drop_local(left->f.store, right->id);
    write_marker(left, NULL, 0);
    part_close(right);
    memmove(&s->parts[at + 1], &s->parts[at + 2], (s->count - at - 2) * sizeof s->parts[0]);
    s->count--;
}

static inline struct one *part_of(struct set *s, const char *key)
{
    for (u32 i = 0; i < s->count; i++)
        if (kv_has_key(s->parts[i].f.kv, str_of(key))) return &s->parts[i];
    CHECK(false);
    return NULL;
}

static inline str apply_at(struct set *s, struct kv_fixture *f, u8 db, const char *line)
{
    f->now_us = s->now_us;
    f->ver = s->ver;
    f->db = db;
    return apply(f, line);
}

static inline void both(struct set *s, u8 db, const char *key, const char *line)
{
    s->now_us += 10;
    s->ver++;
    str whole = apply_at(s, &s->whole, db, line);
    str part = apply_at(s, &part_of(s, key)->f, db, line);
    CHECK(str_equal(whole, part));
}

static inline u64 dbsize(struct set *s, u8 db)
{
    u64 sum = 0;
    for (u32 i = 0; i < s->count; i++) {
        struct kv_db_stats st;
        kv_db_stats(s->parts[i].f.kv, db, &st);
        sum += st.keys;
    }
    return sum;
}

static inline void flush_all_of(struct set *s, u8 db)
{
    s->now_us += 10;
    s->ver++;
    apply_at(s, &s->whole, db, "FLUSHDB");
    for (u32 i = 0; i < s->count; i++) apply_at(s, &s->parts[i].f, db, "FLUSHDB");
}

/* How often a scan returned each key, by the number in its name. */
struct met {
    u8 times[KEYS];
    u64 last;
};

static inline bool meet(void *context, str key, str value)
{
    struct met *m = context;
    (void)value;
    m->times[strtoul((const char *)key.at + 1, NULL, 10) % KEYS]++;
    return true;
}
