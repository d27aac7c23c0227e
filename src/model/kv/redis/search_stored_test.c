/* Stored indexes answer as a scan does, through checkpoints, restarts, splits and merges. */
#include "model/kv/redis/testing/search_fixture.h"

#include "base/prng.h"
#include "model/kv/changed.h"
#include "model/kv/history.h"
#include "model/kv/redis/testing/history_fixture.h"
#include "storage/store/derived.h"

#include <stdlib.h>

#define SCHEMA "SCHEMA n NUMERIC INDEXMISSING t TAG x TEXT"

enum { KEYS = 400, BLOCK = 1000 };

struct replica {
    struct search_fixture s;
    u64 id;
    struct store_checkpoint *running;
    struct world *world;
};

struct world { /* the second replica exists from a split until a merge */
    struct kvs_image *image;
    struct kvs *kvs;
    struct replica replicas[2];
    u32 count;
    bool by_key;
    u64 budget, last_id, now_us, ver;
    struct prng prng;
};

static u32 below(struct world *w, u32 end) { return (u32)prng_below(&w->prng, end); }

static struct derived_owner *owner_of(struct replica *r) { return store_derived(r->s.f.store); }

static void open_replica(struct world *w, struct replica *r, u64 id)
{
    struct store_options so = {id, w->by_key, (u32)id * BLOCK, BLOCK, MIB, NULL};
    struct kv_options ko = {.value_bytes_max = MIB,
                            .walk_rows_max = 100,
                            .span.by_key = w->by_key,
                            .keyspace_first = so.keyspace_first,
                            .keyspace_count = BLOCK};
    struct kv_fixture *f = &r->s.f;
    struct buf state = {0};
    bool found;

    *r = (struct replica){{.budget.bytes_max = w->budget, .may_store = true}, id, NULL, w};
    *f = (struct kv_fixture){.proto = 2, .store = store_new(w->kvs, &so), .now_us = w->now_us};
    fixture_open(f, &ko);
    resp_parser_init(&f->words, MIB, 0);
    kv_machine_share_budget(f->machine, &r->s.budget);
    if (w->kvs->ops->loss(w->kvs)) CHECK_OK(store_repair_derived(f->store));
    CHECK_OK(store_local_get(f->store, STORE_LOCAL_MARKER, STR(""), &state, &found));
    CHECK_OK(f->machine->ops->state_decode(f->machine, buf_str(&state)));
    define(&r->s, SCHEMA);
    buf_done(&state);
}

static void close_replica(struct replica *r)
{
    struct search_fixture *s = &r->s;
    struct buf *const buffers[] = {&s->f.body,     &s->f.out, &s->f.line,
                                   &s->definition, &s->reply, &s->text};

    s->f.machine->ops->free(s->f.machine);
    store_free(s->f.store);
    resp_parser_done(&s->f.words);
    for (u32 i = 0; i < ARRAY_LEN(buffers); i++) buf_done(buffers[i]);
    CHECK_EQ(s->budget.bytes + s->budget.unwritten + s->budget.building, 0);
}

static struct replica *world_init(struct world *w, u64 seed, u64 budget)
{
    *w = (struct world){.image = kvs_image_new(),
                        .count = 1,
                        .by_key = seed % 2,
                        .budget = budget,
                        .last_id = 1,
                        .now_us = 1800000000000000};
    prng_init(&w->prng, seed, 0);
    w->kvs = kvs_memory_open(w->image);
    open_replica(w, w->replicas, 1);
    return w->replicas;
}

static void world_done(struct world *w)
{
    for (u32 i = 0; i < w->count; i++) close_replica(&w->replicas[i]);
    w->kvs->ops->close(w->kvs);
    kvs_image_free(w->image);
}

/* ---- Steps ---- */

static void end_checkpoint(struct replica *r)
{
    if (!r->running) return;
    r->running->job.run(&r->running->job);
    err e = store_checkpoint_done(r->running);
    CHECK(!e || e == ERR_NO_SPACE);
    r->running = NULL;
}

/* `child` has two rows, or is NULL. */
static void begin_checkpoint(struct replica *r, const struct kvs_row *child)
{
    struct buf key = {0}, state = {0};

    end_checkpoint(r);
    store_local_key(r->id, STORE_LOCAL_MARKER, STR(""), &key);
    kv_state_encode(r->s.f.kv, &state);
    struct kvs_row rows[3] = {{.key = buf_str(&key), .value = buf_str(&state)}};
    if (child) memcpy(rows + 1, child, 2 * sizeof *child);
    r->running = store_freeze(r->s.f.store, rows, child ? 3 : 1);
    buf_done(&key);
    buf_done(&state);
}

static void checkpoint(struct replica *r, const struct kvs_row *child)
{
    begin_checkpoint(r, child);
    end_checkpoint(r);
    while (store_tidy(r->s.f.store, 1000)) continue;
}

static void settle(struct replica *r)
{
    do {
        work_off(&r->s);
        checkpoint(r, NULL);
        work_off(&r->s);
    } while (owner_of(r)->wants_checkpoint);
}

static void restart(struct replica *r)
{
    close_replica(r);
    open_replica(r->world, r, r->id);
}

static void split(struct world *w)
{
    struct replica *r = w->replicas;
    struct buf b[4] = {{0}};
    struct store_extents x = {0};
    u64 id = ++w->last_id;

    end_checkpoint(r);
    CHECK_OK(r->s.f.machine->ops->sharding->split(r->s.f.machine, w->by_key ? 0 : 8000,
                                                  w->by_key ? STR("k25") : STR(""), (u32)id * BLOCK,
                                                  BLOCK, &b[0], &x));
    store_extents_encode(&x, &b[1]);
    store_local_key(id, STORE_LOCAL_MARKER, STR(""), &b[2]);
    store_local_key(id, STORE_LOCAL_EXTENTS, STR(""), &b[3]);
    store_set_companion(r->s.f.store, id);
    work_off(&r->s);
    checkpoint(r, (struct kvs_row[]){{.key = buf_str(&b[2]), .value = buf_str(&b[0])},
                                     {.key = buf_str(&b[3]), .value = buf_str(&b[1])}});
    store_hand_over(r->s.f.store, NULL);
    open_replica(w, &w->replicas[w->count++], id);
    extents_done(&x);
    for (u32 i = 0; i < ARRAY_LEN(b); i++) buf_done(&b[i]);
}

static void merge(struct world *w)
{
    struct replica *left = w->replicas, *right = left + 1;

    checkpoint(right, NULL);
    checkpoint(left, NULL);
    left->s.f.machine->ops->sharding->merge(left->s.f.machine, right->s.f.machine, ++w->ver,
                                            ENTRY_APPLY_VER_MAX);
    store_drop_local(left->s.f.store, right->id);
    checkpoint(left, NULL);
    close_replica(right);
    w->count--;
}

/* The indexes do not follow yet. */
static void write_key(struct replica *r, const char *command, u32 number, const char *rest)
{
    struct world *w = r->world;
    struct buf line = {0};
    char key[16];

    snprintf(key, sizeof key, "k%u", number);
    if (!kv_has_key(r->s.f.kv, str_of(key))) return;
    buf_printf(&line, "%s %s %s", command, key, rest);
    r->s.f.now_us = w->now_us += 10000;
    r->s.f.ver = ++w->ver;
    CHECK(!str_begins(apply_str(&r->s.f, buf_str(&line)), STR("-")));
    w->ver = r->s.f.ver;
    buf_done(&line);
}

static void write_article(struct replica *r, u32 number, u32 first_word)
{
    struct buf text = {0};

    buf_append_text(&text, "x '");
    for (u32 i = 0; i < 7000; i++) buf_printf(&text, "w%u ", first_word + i);
    buf_append(&text, "'", 2);
    write_key(r, "HSET", number, (const char *)buf_bytes(&text));
    buf_done(&text);
}

static void write_document(struct replica *r, u32 number)
{
    struct world *w = r->world;
    u32 n = below(w, 100), tag = below(w, 40), other = below(w, 80), word = below(w, 30);
    char fields[256];

    snprintf(fields, sizeof fields, "n %u t \"v%u%s%0*u\" x 'running w%u w%u'", n, tag,
             other % 3 ? ",v" : "\\x00", other < 5 ? 60 : 1, other, word, word / 2);
    write_key(r, "HSET", number, fields);
}

static void write_anything(struct replica *r)
{
    static const char *const others[][2] = {
        {"DEL", ""},      {"DEL", ""},         {"HSET", "n text"},
        {"HSET", "t v3"}, {"HDEL", "n"},       {"HSET", "other 1"},
        {"PERSIST", ""},  {"PEXPIRE", "9000"}, {"HPEXPIRE", "3000 FIELDS 1 n"}};
    struct world *w = r->world;
    u32 key = below(w, KEYS), what = below(w, 20);

    if (below(w, 1500) == 0)
        write_article(r, key, what);
    else if (what < ARRAY_LEN(others) - (w->last_id % 2 ? 2 : 0))
        write_key(r, others[what][0], key, others[what][1]);
    else
        write_document(r, key);
}

static void disturb(struct search_fixture *s)
{
    struct replica *r = CONTAINER_OF(s, struct replica, s);

    for (u32 i = 0; i < 40; i++) {
        write_anything(r);
        if (i == 20) end_checkpoint(r);
        if (i % 8 == 0) work_off(s);
    }
}

/* A definition that the replica lacks is answered by a scan. */
static void compare(struct replica *r, const char *query, bool is_disturbed)
{
    struct search_fixture *s = &r->s;
    size_t len = s->definition.len;

    s->f.now_us = kv_time_us(s->f.kv);
    words_encode((str[]){STR("unused"), STR("TAG")}, 2, &s->definition);
    str scanned = str_copy(ask(s, query));
    buf_truncate(&s->definition, len);
    CHECK(scanned.len && !str_begins(scanned, STR("ERR")));
    (void)store_tidy(s->f.store, 1);
    s->meanwhile = is_disturbed ? disturb : NULL;
    str got = ask(s, query);
    s->meanwhile = NULL;
    if (!str_equal(got, scanned))
        fail_msg("%s gives: %.*s\nscanned: %.*s", query, STR_ARG(got), STR_ARG(scanned));
    str_free(&scanned);
}

static void compare_any(struct replica *r)
{
    static const char *const queries[][2] = {
        {"@t:{v", "}"},      {"@t:{v3|v", "}"},          {"@t:{v", "*}"},  {"@n:[10 ", "]"},
        {"@n==", ""},        {"@t:{v3} @n>", ""},        {"w", ""},        {"run w", ""},
        {"-@t:{v", "}"},     {"ismissing(@n)|@n==", ""}, {"@n==7|w", "*"}, {"\"running w", "\""},
        {"@t:{v00*|v", "}"}, {"*' LIMIT 0 '", ""}};
    static const char *const options[] = {"NOCONTENT", "RETURN 1 n", "SORTBY n NOCONTENT"};
    struct world *w = r->world;
    const char *const *query = queries[below(w, ARRAY_LEN(queries))];
    u32 number = below(w, 30);
    char line[128];

    snprintf(line, sizeof line, "FT.SEARCH '%s%u%s' %s DIALECT 2", query[0], number, query[1],
             options[below(w, ARRAY_LEN(options))]);
    compare(r, line, below(w, 2));
}

static bool count_row(void *count, str key, str value)
{
    (void)key, (void)value;
    return ++*(u64 *)count;
}

static u64 stored_rows(struct replica *r)
{
    struct derived_source source = derived_source_of(r->s.f.store);
    struct buf from = {0};
    u64 count = 0;

    do CHECK_OK(derived_scan(&source, &from, STR("\xff"), count_row, &count));
    while (from.len);
    buf_done(&from);
    return count;
}

static void fail_checkpoint(struct replica *r)
{
    kvs_image_fail(r->world->image, ERR_NO_SPACE);
    checkpoint(r, NULL);
    kvs_image_fail(r->world->image, OK);
}

static void take_step(struct world *w)
{
    struct replica *r = &w->replicas[below(w, w->count)];
    u32 what = below(w, 200);

    if (what < 50)
        for (u32 i = 0; i < 10; i++) write_anything(r);
    else if (what < 100)
        CHECK_OK(r->s.f.machine->ops->derive(r->s.f.machine, &(bool){0}));
    else if (what < 150)
        compare_any(r);
    else if (what < 175)
        begin_checkpoint(r, NULL);
    else if (what < 188)
        end_checkpoint(r);
    else if (what < 192)
        restart(r);
    else if (what < 198)
        (w->count == 1 ? split : merge)(w);
    else if (what < 199)
        fail_checkpoint(r);
    else
        r->s.budget.bytes_max = w->budget = below(w, 2) ? 64 * KIB : 64 * MIB;
}

/* ---- Tests ---- */

TEST(stored, answers_as_a_scan_and_leaves_no_row_behind)
{
    const char *seeds = getenv("SEEDS");

    for (u64 seed = 0; seed < (seeds ? strtoull(seeds, NULL, 10) : 8); seed++) {
        struct world w;
        (void)world_init(&w, seed, seed % 4 < 2 ? 64 * KIB : 64 * MIB);
        for (u32 step = 0; step < 600; step++) take_step(&w);
        for (struct replica *r = w.replicas; r < w.replicas + w.count; r++) {
            for (u32 i = 0; i < KEYS; i++) write_key(r, "DEL", i, "");
            settle(r);
            CHECK(stored_rows(r) <= 1); /* the manifest */
            expect(&r->s, "FT.SEARCH *", "0");
        }
        world_done(&w);
    }
}

static struct replica *filled(struct world *w, u64 budget)
{
    struct replica *r = world_init(w, 0, budget);

    for (u32 i = 0; i < KEYS; i++) write_document(r, i);
    settle(r);
    return r;
}

static void check_no_query_scans(struct world *w)
{
    for (struct replica *r = w->replicas; r < w->replicas + w->count; r++) {
        for (u32 i = 0; i < 10; i++) compare_any(r);
        CHECK_EQ(r->s.budget.scans, 0);
    }
}

TEST(stored, no_query_scans_after_a_restart_a_split_or_a_merge)
{
    struct world w;
    struct replica *r = filled(&w, 64 * KIB);

    CHECK(r->s.budget.bytes < 32 * KIB);
    restart(r);
    check_no_query_scans(&w);
    split(&w);
    CHECK(owner_of(r)->is_behind && r[1].s.budget.building);
    check_no_query_scans(&w);
    settle(r);
    settle(r + 1);
    CHECK(!owner_of(r)->is_behind);
    merge(&w);
    check_no_query_scans(&w);
    world_done(&w);
}

TEST(stored, an_index_that_fits_returns_into_memory)
{
    struct world w;
    struct replica *r = filled(&w, 64 * MIB);
    u64 resident = r->s.budget.bytes;

    restart(r);
    CHECK_EQ(r->s.budget.bytes, 0);
    work_off(&r->s);
    CHECK(r->s.budget.bytes > resident / 2);
    check_no_query_scans(&w);
    world_done(&w);
}

TEST(stored, only_a_current_map_drops_an_index)
{
    struct world w;
    struct replica *r = filled(&w, MIB);

    kv_machine_define_indexes(r->s.f.machine, &(struct search_definitions){.epoch = 0});
    settle(r);
    CHECK(stored_rows(r) > KEYS);
    kv_machine_define_indexes(r->s.f.machine, &(struct search_definitions){.epoch = 2});
    settle(r);
    CHECK_EQ(stored_rows(r), 0);
    world_done(&w);
}

TEST(stored, a_checkpoint_without_the_indexes_invalidates_them)
{
    struct world w;
    struct replica *r = filled(&w, MIB);

    store_set_derived(r->s.f.store, NULL); /* as in `quorate recover` */
    write_key(r, "HSET", 1, "t new");
    checkpoint(r, NULL);
    restart(r);
    CHECK(owner_of(r)->is_behind);
    settle(r);
    expect(&r->s, "FT.SEARCH @t:{new} NOCONTENT", "1 k1");
    world_done(&w);
}

TEST(stored, a_long_document_may_change_while_it_is_indexed)
{
    struct world w;
    struct replica *r = filled(&w, 64 * MIB);

    for (u32 version = 1; version <= 6; version++) {
        write_article(r, 1, 10000 * version);
        if (version % 3 == 1) write_document(r, 2);
        if (version % 3 == 2) CHECK_OK(r->s.f.machine->ops->derive(r->s.f.machine, &(bool){0}));
        if (version % 3 == 0) settle(r);
    }
    u64 reads = store_stats(r->s.f.store)->hits;
    expect(&r->s, "FT.SEARCH w66999 NOCONTENT", "1 k1");
    expect(&r->s, "FT.SEARCH w56999 NOCONTENT", "0");
    CHECK_EQ(store_stats(r->s.f.store)->hits, reads);
    world_done(&w);
}

TEST(stored, too_many_pending_keys_invalidate_the_manifest)
{
    static const u8 key[60000];
    struct world w;
    struct replica *r = filled(&w, MIB);

    write_key(r, "HSET", 1, "t new");
    for (size_t i = 0; i < 300; i++) kv_note_changed(r->s.f.kv, 0, str_from(key, sizeof key - i));
    checkpoint(r, NULL);
    restart(r);
    CHECK_EQ(r->s.budget.building, 1);
    settle(r);
    expect(&r->s, "FT.SEARCH @t:{new} NOCONTENT", "1 k1");
    world_done(&w);
}

TEST(stored, damage_in_an_index_loses_no_data)
{
    u32 cases = 0;

    for (u64 seed = 1; cases < 2; seed++) {
        struct world w;
        struct replica *r = filled(&w, 64 * KIB);
        u64 rows = stored_rows(r);
        close_replica(r);
        w.kvs->ops->close(w.kvs);
        prng_init(&w.prng, seed, 0);
        CHECK(seed < 20 && kvs_image_damage(w.image, prng_below(&w.prng, UINT64_MAX)));
        w.kvs = kvs_memory_open(w.image);
        CHECK_OK(w.kvs->ops->mend(w.kvs));
        open_replica(&w, r, 1);
        if (!store_lost_rows(r->s.f.store)) {
            cases++;
            settle(r);
            CHECK_EQ(stored_rows(r), rows);
        }
        world_done(&w);
    }
}

static void write_at_each_pause(struct search_fixture *s)
{
    for (u32 i = 0; i < 5; i++)
        write_document(CONTAINER_OF(s, struct replica, s), (u32)s->f.ver % KEYS);
    work_off(s);
    s->meanwhile = write_at_each_pause;
}

static void lose_history(struct search_fixture *s) { history_forget(s->f.kv); }

TEST(stored, a_query_of_the_past_runs_beside_writes)
{
    const char *query = "FT.SEARCH @n>5 LIMIT 0 400";

    for (u32 seed = 0; seed < 4; seed++) {
        struct world w;
        struct replica *r = world_init(&w, seed, seed < 2 ? 64 * KIB : 64 * MIB);
        keep(&r->s.f, HOUR_US, 64 * MIB);
        w.ver = r->s.f.ver;
        for (u32 i = 0; i < KEYS; i++) write_document(r, i);
        settle(r);
        str then = str_copy(ask(&r->s, query));
        r->s.past_us = r->s.f.now_us + 1;
        disturb(&r->s);
        for (u32 i = 0; i < 3; i++) {
            u64 before = w.ver;
            if (i == 2) drop_index(&r->s);
            r->s.meanwhile = write_at_each_pause;
            CHECK(str_equal(ask(&r->s, query), then));
            CHECK(w.ver > before + 50);
        }
        r->s.meanwhile = lose_history;
        expect(&r->s, query, "cancelled");
        str_free(&then);
        world_done(&w);
    }
}

TEST(stored, an_index_that_filled_the_disk_twice_waits_for_more_space)
{
    struct world w;
    struct replica *r = filled(&w, 64 * MIB);

    owner_of(r)->free_bytes = 100 * MIB;
    for (u32 i = 0; i < 2; i++) {
        fail_checkpoint(r);
        checkpoint(r, NULL);
        work_off(&r->s);
    }
    settle(r);
    CHECK_EQ(stored_rows(r), 0);
    owner_of(r)->free_bytes = 150 * MIB;
    settle(r);
    CHECK(stored_rows(r) > 0);
    world_done(&w);
}

static bool info_has(struct replica *r, const char *text)
{
    str info = ask(&r->s, "FT.INFO");

    return info.at && memmem(info.at, info.len, text, strlen(text));
}

TEST(stored, a_large_partition_has_an_exact_or_an_unknown_count_under_key_rules)
{
    struct world w;
    struct replica *r = filled(&w, 64 * KIB);

    write_key(r, "HSET", KEYS, "n 1");
    r->s.rights = "+@all ~k400";
    r->s.f.kv->dbs[1].keys = 2000000;
    CHECK(info_has(r, "num_docs 1 "));
    define(&r->s, "SCHEMA n NUMERIC");
    CHECK(info_has(r, "num_docs -1 "));
    r->s.f.kv->dbs[1].keys = 0;
    world_done(&w);
}

TEST_MAIN(RUN(stored, a_large_partition_has_an_exact_or_an_unknown_count_under_key_rules),
          RUN(stored, an_index_that_filled_the_disk_twice_waits_for_more_space),
          RUN(stored, answers_as_a_scan_and_leaves_no_row_behind),
          RUN(stored, no_query_scans_after_a_restart_a_split_or_a_merge),
          RUN(stored, an_index_that_fits_returns_into_memory),
          RUN(stored, only_a_current_map_drops_an_index),
          RUN(stored, a_checkpoint_without_the_indexes_invalidates_them),
          RUN(stored, a_long_document_may_change_while_it_is_indexed),
          RUN(stored, too_many_pending_keys_invalidate_the_manifest),
          RUN(stored, damage_in_an_index_loses_no_data),
          RUN(stored, a_query_of_the_past_runs_beside_writes))
