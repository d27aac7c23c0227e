/* For tests: replicas in memory, which a test makes talk to each other. */
#pragma once

#include "base/prng.h"
#include "base/testing/test.h"
#include "model/kv/redis/command.h"
#include "replica/machine/spread.h"
#include "model/ring/links.h"
#include "wire/resp/resp.h"

#include <stdio.h>

#define RING_NODES 3

struct ring_node {
    u32 id;
    struct kvs_image *image;
    struct kvs *kvs;
    struct store *store;
    struct machine *machine;
    u64 term, index;
    u64 walk_rows_max;            /* from the next start on */
    struct dots said[RING_NODES]; /* clocks of the others, as they were told last */
};

struct ring_world {
    struct ring_node nodes[RING_NODES];
    struct prng chance;
    u64 now_us;
    u8 flags;                  /* of entries */
    u8 apply_vers[RING_NODES]; /* that each node stamps */
    u32 rests;                 /* of entries that took longer than a turn */
    size_t entry_bytes_max;    /* of the writes so far */
    struct resp_parser words;
    struct buf line, out, news;
};

static inline struct machine *ring_test_machine(struct ring_node *n)
{
    struct ring_options o = {
        .node = n->id, .keyspace_first = 7, .value_bytes_max = MIB, .step_budget = 1000000};
    o.walk_rows_max = n->walk_rows_max;
    return ring_machine_new(n->store, &o);
}

/* With an empty disk. */
static inline void ring_node_open(struct ring_node *n)
{
    struct store_options so = {.part = 1, .by_key = true, .memory_bytes_max = 64 * MIB};

    n->term = 1;
    n->image = kvs_image_new();
    n->kvs = kvs_memory_open(n->image);
    n->store = store_new(n->kvs, &so);
    n->machine = ring_test_machine(n);
}

static inline void ring_node_close(struct ring_node *n)
{
    n->machine->ops->free(n->machine);
    store_free(n->store);
    n->kvs->ops->close(n->kvs);
    kvs_image_free(n->image);
}

static inline void ring_world_init(struct ring_world *w, u64 seed)
{
    *w = (struct ring_world){.now_us = 1800000000000000};
    prng_init(&w->chance, seed, 1);
    resp_parser_init(&w->words, 64 * MIB, 0);
    for (u32 i = 0; i < RING_NODES; i++) {
        w->nodes[i].id = i + 1;
        w->apply_vers[i] = ENTRY_APPLY_VER_MAX;
        ring_node_open(&w->nodes[i]);
    }
}

static inline void ring_world_done(struct ring_world *w)
{
    for (u32 i = 0; i < RING_NODES; i++) {
        ring_node_close(&w->nodes[i]);
        for (u32 k = 0; k < RING_NODES; k++) dots_done(&w->nodes[i].said[k]);
    }
    resp_parser_done(&w->words);
    buf_done(&w->line);
    buf_done(&w->out);
    buf_done(&w->news);
}

/* Rows that all replicas have looked at so far: a measure of work that needs no clock. */
static inline u64 ring_rows_read(const struct ring_world *w)
{
    u64 rows = 0;

    for (u32 i = 0; i < RING_NODES; i++) {
        const struct store_stats *s = store_stats(w->nodes[i].store);
        rows += s->hits + s->misses + s->rows_scanned;
    }
    return rows;
}

static inline void ring_keep_row(void *context, str key, str value)
{
    struct machine *m = context;
    CHECK_OK(m->ops->local_rows->restore(m, key, value));
}

/* The process of a node ends and starts again; its state is that of its log. */
static inline void ring_restart(struct ring_node *n)
{
    struct buf state = {0};
    struct machine *new = ring_test_machine(n);

    n->machine->ops->state_encode(n->machine, &state);
    CHECK_OK(new->ops->state_decode(new, buf_str(&state)));
    n->machine->ops->local_rows->each(n->machine, MACHINE_ROWS_ALL, ring_keep_row, new);
    n->machine->ops->free(n->machine);
    n->machine = new;
    n->term++;
    buf_done(&state);
}

static inline str ring_do(struct ring_world *w, struct ring_node *n, bool writes, const str *argv,
                          u32 argc)
{
    struct buf body = {0};
    bool need_tick;

    entry_encode_command(0, argv, argc, &body);
    struct entry e = {.apply_ver = w->apply_vers[n->id - 1],
                      .op = ENTRY_COMMAND,
                      .flags = w->flags,
                      .hlc = hlc_from_us(++w->now_us),
                      .seed = prng_next(&w->chance),
                      .term = n->term,
                      .body = buf_str(&body)};
    struct machine_work work;
    buf_clear(&w->out);
    if (writes) {
        w->entry_bytes_max = size_max(w->entry_bytes_max, body.len);
        CHECK_OK(n->machine->ops->apply(n->machine, &e, ++n->index, &w->out));
        for (; n->machine->ops->long_entries->works(n->machine, &work); w->rests++)
            CHECK_OK(n->machine->ops->apply(n->machine, &e, n->index, &w->out));
    } else
        CHECK_OK(n->machine->ops->read(n->machine, &e, w->now_us, 1, &w->out, &need_tick));
    buf_done(&body);
    return buf_str(&w->out);
}

/* As redis-cli takes it. News stay in w->news until the next command. */
static inline str ring_say(struct ring_world *w, u32 node, const char *line)
{
    size_t consumed;
    str news;

    buf_clear(&w->line);
    buf_append_text(&w->line, line);
    buf_append_text(&w->line, "\n");
    CHECK_EQ(resp_parse(&w->words, buf_str(&w->line), &consumed), RESP_REQUEST);
    const struct redis_command *cmd = command_of(&kv_commands, w->words.args, w->words.argc);
    bool writes = cmd && cmd->flags & CMD_WRITE;
    str reply = spread_open(ring_do(w, &w->nodes[node], writes, w->words.args, w->words.argc),
                            &news);
    buf_clear(&w->news);
    buf_append_str(&w->news, news);
    return reply;
}

/* They join the news in. */
static inline void ring_tell(struct ring_world *w, u32 from, u32 to, str news)
{
    const str argv[] = {STR("ring.merge"), news};
    struct reader r = reader_of(ring_do(w, &w->nodes[to], true, argv, 2));
    CHECK_OK(dots_decode(&r, &w->nodes[from].said[to]));
}

/* One brings to another what that one lacks. */
static inline void ring_push(struct ring_world *w, u32 from, u32 to)
{
    const str clock[] = {STR("ring.clock")};
    struct dots missing = {0};
    struct buf wanted = {0}, news = {0};
    struct ring_page page;

    struct reader r = reader_of(ring_do(w, &w->nodes[from], false, clock, 1));
    CHECK_OK(dots_decode(&r, &missing));
    r = reader_of(ring_do(w, &w->nodes[to], false, clock, 1));
    CHECK_OK(dots_decode(&r, &w->nodes[from].said[to]));
    dots_remove(&missing, &w->nodes[from].said[to]);
    dots_encode(&missing, &wanted);
    const str pull[] = {STR("ring.pull"), buf_str(&wanted)};
    CHECK_OK(ring_page_decode(ring_do(w, &w->nodes[from], false, pull, 2), &page));
    CHECK(page.is_whole);
    buf_append_str(&news, page.news);
    const struct dots *said = &w->nodes[from].said[to];
    u64 had = dots_count(said);
    if (missing.count) ring_tell(w, from, to, buf_str(&news));
    bool goes_on = dots_count(said) > had; /* large ones take several turns */
    buf_done(&wanted);
    buf_done(&news);
    dots_done(&missing);
    if (goes_on) ring_push(w, from, to);
}

/* The rows from `row` on, to another one, whether it has them or not; false: these were the last. */
static inline bool ring_bring_page(struct ring_world *w, u32 from, u32 to, struct buf *row)
{
    struct ring_filling f = {.from = *row, .rows_bytes = 512 * KIB};
    struct buf question = {0}, news = {0};

    ring_filling_ask(&f, &question);
    const str argv[] = {STR("ring.rows"), buf_str(&question)};
    str reply = ring_do(w, &w->nodes[from], false, argv, 2);
    CHECK_OK(ring_filling_read(&f, reply));
    struct reader r = reader_of(reply);
    buf_append_str(&news, reader_str(&r, reader_u32(&r)));
    ring_tell(w, from, to, buf_str(&news));
    buf_done(&question);
    buf_done(&news);
    buf_done(row);
    *row = f.rows_to;
    if (!row->len) buf_done(row);
    return row->len != 0;
}

/* All rows, as exchange.c does it. Returns the bytes of both directions. */
static inline u64 ring_bring_rows(struct ring_world *w, u32 from, u32 to, const char *word)
{
    struct ring_filling f = {0};
    struct buf message = {0};
    bool is_over = false;
    u64 bytes = 0;
    str clock;
    struct dots has = {0};
    struct buf receiver = {0};

    ring_machine_clock(w->nodes[to].machine, &has);
    ring_filling_describe(0, &has, &receiver);
    while (!is_over) {
        buf_clear(&message);
        ring_filling_ask(&f, &message);
        const str ask[] = {STR("ring.rows"), buf_str(&message), buf_str(&receiver)};
        str reply = ring_do(w, &w->nodes[from], false, ask, 3);
        CHECK_OK(ring_filling_read(&f, reply));
        buf_clear(&message);
        buf_append_str(&message, reply);
        const str tell[] = {str_of(word), buf_str(&message)};
        reply = ring_do(w, &w->nodes[to], true, tell, 2);
        CHECK_OK(ring_filling_told(&f, reply, &is_over, &clock));
        bytes += message.len + reply.len;
    }
    ring_filling_done(&f);
    dots_done(&has);
    buf_done(&receiver);
    buf_done(&message);
    return bytes;
}

static inline u64 ring_fill_up(struct ring_world *w, u32 from, u32 to)
{
    return ring_bring_rows(w, from, to, "ring.fill");
}

/* One or two of them are a page. */
static inline void ring_write_large(struct ring_world *w, u32 node, int count)
{
    struct buf value = {0};
    char key[24];

    for (u32 i = 0; i < 300 * KIB; i++) buf_append_u8(&value, 'x');
    for (int i = 0; i < count; i++) {
        snprintf(key, sizeof key, "large:%d", i);
        const str argv[] = {STR("SET"), str_of(key), buf_str(&value)};
        ring_do(w, &w->nodes[node], true, argv, 3);
    }
    buf_done(&value);
}

/* What all have, as far as this one knows, and nothing that did not know of it can come. */
static inline void ring_tidy(struct ring_world *w, u32 at)
{
    const str clock[] = {STR("ring.clock")};
    struct ring_node *n = &w->nodes[at];
    struct dots own = {0}, stable = {0};
    struct buf bytes = {0};

    struct reader r = reader_of(ring_do(w, n, false, clock, 1));
    CHECK_OK(dots_decode(&r, &own));
    dots_copy(&stable, &own);
    for (u32 i = 0; i < RING_NODES; i++) {
        if (i == at) continue;
        if (!dots_covers(&own, &n->said[i])) dots_clear(&stable);
        dots_meet(&stable, &n->said[i]);
    }
    if (!ring_machine_bound_by_links(n->machine, 0, &stable, &(u64){0})) dots_clear(&stable);
    dots_encode(&stable, &bytes);
    const str forget[] = {STR("ring.forget"), buf_str(&bytes)};
    ring_do(w, n, true, forget, 2);
    buf_done(&bytes);
    dots_done(&own);
    dots_done(&stable);
}

static inline void ring_come_together(struct ring_world *w)
{
    for (u32 round = 0; round < 2; round++)
        for (u32 a = 0; a < RING_NODES; a++)
            for (u32 b = 0; b < RING_NODES; b++)
                if (a != b) ring_push(w, a, b);
    for (u32 a = 0; a < RING_NODES; a++) ring_tidy(w, a);
}

static inline bool ring_add_bytes(void *context, str key, str value)
{
    *(u64 *)context += key.len + value.len;
    return true;
}

static inline u64 ring_row_bytes(struct ring_world *w, u32 at)
{
    const u64 all = STORE_EXACT | UINT64_MAX >> 1;
    struct buf next = {0};
    u64 sum = 0;
    bool more;

    CHECK_OK(store_scan_keys(w->nodes[at].store, 7, STR(""), STR(""), all, ring_add_bytes, &sum,
                             &next, &more));
    buf_done(&next);
    return sum;
}

static inline u64 ring_digest(struct ring_world *w, u32 at)
{
    u64 sum;
    CHECK_OK(w->nodes[at].machine->ops->digest(w->nodes[at].machine, &sum));
    return sum;
}
