/* What tests say with door_fakes.h: open, send, answer, look; and a keyspace in memory that answers
 * by itself (fixture_open_keyspace, fixture_serve). */
#pragma once

#include "model/kv/redis/covers.h"
#include "frontend/redis/testing/door_fakes.h"

#include "base/testing/test.h"

#include <stdlib.h>

/* --- for tests --- */

static inline void fixture_start(struct fixture *f)
{
    char problem[256];

    f->door = redis_door_new((struct node *)(void *)f, NODE_DOORS);
    CHECK_OK(redis_door_open(f->door, problem, sizeof problem));
}

static inline struct fixture *fixture_open(void)
{
    struct fixture *f = fixture_new();

    fixture_start(f);
    return f;
}

static inline void fixture_free(struct fixture *f)
{
    redis_door_free(f->door);
    txns_free(f->txns);
    access_free(f->access);
    for (u32 i = 0; i < f->request_count; i++)
        CHECK(!f->requests[i]); /* all answered or cancelled */
    fixture_done(f);
}

static inline void fixture_send(struct fixture *f, struct far_end *e, const char *text)
{
    fixture_deliver(f, e, str_of(text));
    fixture_turn(f);
}

/* Send as much as there is room for, turn by turn, until all is taken or nothing moves. Returns
 * what was. */
static inline size_t fixture_stream(struct fixture *f, struct far_end *e, str bytes)
{
    size_t at = 0;

    while (at < bytes.len && !e->asked_to_close) {
        size_t step = size_min(bytes.len - at, size_min(buf_room(&e->stream->in), 100000));
        if (step == 0) break;
        fixture_deliver(f, e, str_from(bytes.at + at, step));
        at += step;
        fixture_turn(f);
    }
    return at;
}

static inline void fixture_answer(struct fixture *f, u32 i, const char *text)
{
    fixture_answer_index(f, i, str_of(text), 0);
}

/* A PREPARE's vote: yes, with the stamp `hlc` and these replies. */
static inline void fixture_vote(struct fixture *f, u32 i, u64 hlc, const char *replies)
{
    struct buf vote = {0};

    buf_append_u8(&vote, 'y');
    buf_append_u64(&vote, hlc);
    buf_append_text(&vote, replies);
    fixture_answer_index(f, i, buf_str(&vote), 0);
    buf_done(&vote);
}

/* The entry of request i, decoded. */
static inline struct entry fixture_entry(struct fixture *f, u32 i)
{
    struct entry e;

    assert_true(i < f->request_count);
    assert_non_null(f->requests[i]);
    CHECK_OK(entry_decode(rcbuf_str(f->requests[i]->entry), &e));
    return e;
}

/* Is request i this command, words parted by spaces? */
static inline bool fixture_asked(struct fixture *f, u32 i, u8 db, const char *words)
{
    struct entry e = fixture_entry(f, i);
    struct reader r = reader_of(e.body);
    struct entry_command c;
    struct buf text = {0};

    if (e.op != ENTRY_COMMAND) return false;
    CHECK_OK(entry_decode_command(&r, &c));
    const str *argv = c.argv;
    u32 argc = c.argc;
    struct span span;
    (void)kv_for_take(&argv, &argc, &span); /* about a whole database: for whichever span */
    for (u32 a = 0; a < argc; a++) buf_printf(&text, "%s%.*s", a ? " " : "", STR_ARG(argv[a]));
    bool same = c.db == db && str_equal(buf_str(&text), str_of(words));
    if (!same) print_error("asked: %u %.*s\n", c.db, STR_ARG(buf_str(&text)));
    entry_command_done(&c);
    buf_done(&text);
    return same;
}

/* What the client has got since the last look. */
static inline bool fixture_got(struct far_end *e, const char *text)
{
    bool same = str_equal(buf_str(&e->got), str_of(text));

    if (!same) print_error("got:    %.*s\nwanted: %s\n", STR_ARG(buf_str(&e->got)), text);
    buf_clear(&e->got);
    return same;
}

#define CHECK_GOT(end, text) CHECK(fixture_got((end), (text)))

/* Has it got one refusal and no more, with a time of its own, from ms to twice that? 0: no. */
static inline u32 fixture_refused(struct far_end *e, u32 ms, const char *rest)
{
    char text[512];
    unsigned told = 0;
    int digits = 0;

    snprintf(text, sizeof text, "%.*s", STR_ARG(buf_str(&e->got)));
    buf_clear(&e->got);
    if (sscanf(text, "-OVERLOADED retry=%u%n", &told, &digits) != 1 ||
        strcmp(text + digits, rest)) {
        print_error("got:    %s\nwanted: -OVERLOADED retry=%u%s\n", text, ms, rest);
        return 0;
    }
    return told >= ms && told < 2 * ms ? told : 0;
}

/* --- a keyspace behind the gateway --- */

static inline const struct core_part *fixture_range(struct fixture *f, u32 i)
{
    const struct core_part *p = f->map ? core_part(f->map, f->parts[i]->partition.id) : NULL;
    return p && p->is_range && p->id != CORE_GROUP ? p : NULL;
}

/* A part of key ranges is what its left neighbours were split off: parts are by id, which was given
 * out from left to right. */
static inline void fixture_cut_range(struct fixture *f, u32 i, struct buf *rest)
{
    const struct core_part *p = fixture_range(f, i);
    struct store_extents x = {0};

    if (!p) return;
    if (p->from.len) CHECK_OK(kv_state_decode(kv_machine_kv(f->parts[i]->machine), buf_str(rest)));
    buf_clear(rest);
    if (!p->to.len) return;
    CHECK_OK(kv_split(kv_machine_kv(f->parts[i]->machine), 0, p->to, 1 + (i + 1) * 1000, 1000, rest,
                      &x));
    extents_done(&x);
}

static inline void fixture_open_keyspace(struct fixture *f)
{
    struct buf rest = {0};

    f->image = kvs_image_new();
    f->kvs = kvs_memory_open(f->image);
    for (u32 i = 0; i < f->part_count; i++) {
        bool by_key = fixture_range(f, i) != NULL;
        struct store_options so = {.part = f->parts[i]->partition.id,
                                   .by_key = by_key,
                                   .keyspace_first = 1 + i * 1000,
                                   .keyspace_count = 1000,
                                   .memory_bytes_max = 256 * MIB};
        struct kv_options ko = {.span.by_key = by_key,
                                .keyspace_first = so.keyspace_first,
                                .keyspace_count = so.keyspace_count,
                                .value_bytes_max = f->self.config.value_bytes_max,
                                .step_budget = 1000 * 1000};
        f->parts[i]->store = store_new(f->kvs, &so);
        f->parts[i]->machine = kv_machine_new(kv_new(f->parts[i]->store, &ko));
        kv_machine_share_watch(f->parts[i]->machine, &f->script_watch);
        f->parts[i]->partition.part = (struct part *)(void *)&f->parts[i]->partition;
        fixture_cut_range(f, i, &rest);
    }
    buf_done(&rest);
    f->machine = f->parts[0]->machine;
    f->index = 100;
}

static inline struct machine *fixture_machine_of(struct fixture *f, u32 request)
{
    struct partition *h = parts_find((struct parts *)(void *)f, f->asked_part[request]);
    return CONTAINER_OF(h, struct fake_gateway, partition)->machine;
}

/* The leader's search for expired keys. */
static inline void fixture_expire(struct fixture *f)
{
    struct buf body = {0}, nothing = {0};
    u32 found = 0;

    CHECK_OK(f->machine->ops->expiry->find(f->machine, f->wall_us, 1000, &body, &found));
    struct entry tick = {.apply_ver = ENTRY_APPLY_VER,
                         .op = ENTRY_TICK,
                         .hlc = hlc_from_us(++f->wall_us),
                         .body = buf_str(&body)};
    if (found) CHECK_OK(f->machine->ops->apply(f->machine, &tick, ++f->index, &nothing));
    buf_done(&body);
    buf_done(&nothing);
}

/* One connection is alone: what it waits for does not come, and its time is up. */
static inline void fixture_let_time_pass(struct fixture *f, const struct gateway_request *r)
{
    CHECK(r->deadline != NANOS_NEVER);
    f->wall_us += (r->deadline - f->self.now) / 1000;
    f->self.now = r->deadline;
}

/* As waits_answer_try in src/replica/part: the leader sees that by its state. */
static inline bool fixture_finds_nothing(struct machine *m, const struct gateway_request *r,
                                         const struct entry *e)
{
    struct buf subjects = {0};
    u64 count = 0;

    if (r->kind != GATEWAY_WRITE || r->index != GATEWAY_WOULD_BLOCK) return false;
    CHECK_OK(m->ops->feed->subjects(m, e, &subjects));
    struct reader s = reader_of(buf_str(&subjects));
    while (!count && reader_left(&s)) {
        reader_u32(&s); /* of its name */
        CHECK_OK(m->ops->feed->available(m, reader_str(&s, reader_u32(&s)), &count, &(u64){0}));
    }
    buf_done(&subjects);
    return !count;
}

/* What the leader and every replica would do with request i. */
static inline void fixture_serve_one(struct fixture *f, u32 i)
{
    struct machine *m = fixture_machine_of(f, i);
    struct buf out = {0};
    struct entry e;
    bool need_tick = false;
    u64 index = 0;

    if (f->requests[i]->kind == GATEWAY_WAIT) {
        buf_append_text(&out, ":0\r\n");
    } else {
        e = fixture_entry(f, i);
        e.hlc = hlc_from_us(++f->wall_us);
        e.seed = f->index;
        if (!e.apply_ver) e.apply_ver = ENTRY_APPLY_VER; /* a leader that knows of no level */
    }
    if (f->requests[i]->kind != GATEWAY_WAIT && fixture_finds_nothing(m, f->requests[i], &e)) {
        fixture_tell(f, i, (struct outcome){.kind = OUTCOME_OK, .number = e.hlc});
        return;
    }
    switch (f->requests[i]->kind) {
    case GATEWAY_WRITE:
        index = ++f->index;
        CHECK_OK(m->ops->apply(m, &e, index, &out));
        break;
    case GATEWAY_READ:
        CHECK_OK(m->ops->read(m, &e, f->wall_us, 1, &out, &need_tick));
        if (!need_tick) break;
        struct entry tick = {
            .apply_ver = ENTRY_APPLY_VER, .op = ENTRY_TICK, .hlc = e.hlc, .body = STR("\0\0\0\0")};
        struct buf nothing = {0};
        CHECK_OK(m->ops->apply(m, &tick, ++f->index, &nothing));
        buf_done(&nothing);
        CHECK_OK(m->ops->read(m, &e, f->wall_us, 1, &out, &need_tick));
        break;
    case GATEWAY_VERSIONS: CHECK_OK(m->ops->reads.versions(m, &e, f->wall_us, &out)); break;
    case GATEWAY_BLOCK: fixture_let_time_pass(f, f->requests[i]); break;
    case GATEWAY_TRACK: /* none is from a door */
    case GATEWAY_WAIT: break;
    }
    fixture_answer_index(f, i, buf_str(&out), index);
    buf_done(&out);
}

/* Answer all there is, also what becomes possible by that. */
static inline void fixture_serve(struct fixture *f)
{
    for (u32 i = 0; i < f->request_count; i++)
        if (f->requests[i]) fixture_serve_one(f, i);
    f->request_count = 0;
}

static inline void append_set(struct buf *out, const char *key, size_t bytes)
{
    buf_printf(out, "*3\r\n$3\r\nSET\r\n$%zu\r\n%s\r\n$%zu\r\n", strlen(key), key, bytes);
    memset(buf_reserve(out, bytes), 'x', bytes);
    buf_extend(out, bytes);
    buf_append_text(out, "\r\n");
}
