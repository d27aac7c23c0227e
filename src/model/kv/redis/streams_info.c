/* XINFO. Fields that came after Redis 7.0 appear only where their feature is in use or with a later
 * --redis-version, because client libraries reject a reply with a field that they do not know. */
#include "model/kv/redis/streams.h"

#include "model/kv/redis/context.h"
#include "model/kv/stream_idempotency.h"

#define BLOCK_ENTRIES 100 /* that Redis keeps together, by default */

static void put_id(struct kv_call *c, const char *name, struct stream_id id)
{
    resp_bulk_text(&c->w, name);
    streams_reply_id(c, id);
}

static void put_number(struct kv_call *c, const char *name, u64 number)
{
    resp_bulk_text(&c->w, name);
    resp_integer(&c->w, (i64)number);
}

static bool put_edge(struct kv_call *c, struct value *x, const char *name, u32 place)
{
    struct stream_walk w;
    struct stream_id id;
    str fields;

    resp_bulk_text(&c->w, name);
    if (!stream_count(x)) {
        resp_null(&c->w);
        return true;
    }
    err e = stream_walk_begin(&w, x, place, false);
    if (!e) e = stream_walk_next(&w, &id, &fields);
    if (!kv_ok(c, e)) return false;
    streams_reply_entry(c, id, fields);
    return true;
}

static bool put_idempotency(struct kv_call *c, struct value *x, const struct stream_idempotency *i)
{
    u64 producers, records;

    if (!kv_ok(c, stream_records_count(x, stream_records_horizon(i, (u64)kv_now_ms(c)), &producers,
                                       &records)))
        return false;
    put_number(c, "idmp-duration", i->duration_s);
    put_number(c, "idmp-maxsize", i->records_max);
    put_number(c, "pids-tracked", producers);
    put_number(c, "iids-tracked", records);
    put_number(c, "iids-added", i->added);
    put_number(c, "iids-duplicates", i->duplicates);
    return true;
}

/* What both forms begin with; `more` fields follow. */
static bool put_numbers(struct kv_call *c, struct value *x, u32 more)
{
    struct stream_own own;
    struct stream_id first = {0};
    u32 count = stream_count(x), blocks = (count + BLOCK_ENTRIES - 1) / BLOCK_ENTRIES;

    err e = stream_own(x, &own);
    if (!e && count) e = stream_id_at(x, 0, &first);
    if (!kv_ok(c, e)) return false;
    if (!own.idempotency.duration_s && kv_answers_as(c, REDIS_8_6))
        own.idempotency = (struct stream_idempotency){.duration_s = STREAM_IDEMPOTENCY_DURATION_S,
                                                      .records_max = STREAM_IDEMPOTENCY_RECORDS};
    resp_map(&c->w, 7 + (own.idempotency.duration_s ? 6U : 0) + more);
    put_number(c, "length", count);
    put_number(c, "radix-tree-keys", blocks);
    put_number(c, "radix-tree-nodes", blocks + 1);
    put_id(c, "last-generated-id", own.last);
    put_id(c, "max-deleted-entry-id", own.deleted);
    put_number(c, "entries-added", own.added);
    put_id(c, "recorded-first-entry-id", first);
    return !own.idempotency.duration_s || put_idempotency(c, x, &own.idempotency);
}

/* ---- groups ---- */

static err count_pending(struct value *x, const struct stream_group *g, u64 *count)
{
    struct stream_rows w;
    err e = stream_pendings(x, g, (struct stream_id){0}, &w);

    *count = w.left;
    return e;
}

/* How many entries it has not read, as far as that can be told. */
static err put_lag(struct kv_call *c, struct value *x, const struct stream_group *g)
{
    struct stream_own own;
    i64 read = g->read;
    bool holds = false;
    err e = stream_own(x, &own);

    if (!e) e = streams_count_holds(x, &own, g, &holds);
    if (!e && own.added && (!holds || streams_has_gap(x, &own, g->last)))
        e = streams_count_up_to(x, &own, g->last, &read);
    resp_bulk_text(&c->w, "lag");
    if (!own.added)
        resp_integer(&c->w, 0);
    else if (read == STREAM_READ_UNKNOWN)
        resp_null(&c->w);
    else
        resp_integer(&c->w, (i64)own.added - read);
    return e;
}

/* What it has read. */
static err put_progress(struct kv_call *c, struct value *x, const struct stream_group *g)
{
    put_id(c, "last-delivered-id", g->last);
    resp_bulk_text(&c->w, "entries-read");
    if (g->read == STREAM_READ_UNKNOWN)
        resp_null(&c->w);
    else
        resp_integer(&c->w, g->read);
    return put_lag(c, x, g);
}

static void put_name(struct kv_call *c, str name)
{
    resp_bulk_text(&c->w, "name");
    resp_bulk(&c->w, name);
}

void cmd_xinfo_groups(struct kv_call *c)
{
    struct value x;
    struct stream_rows w, consumers;
    struct stream_group g;
    size_t start = c->w.out->len;
    u64 pending;
    str name;

    if (!kv_open(c, c->argv[2], HEAD_TYPE_STREAM, &x)) return;
    err e = stream_groups(&x, &w);
    if (!x.found)
        resp_error(&c->w, "ERR no such key");
    else
        resp_array(&c->w, w.left);
    while (!e && w.left) {
        e = stream_next_group(&w, &name, &g);
        if (!e) e = stream_consumers(&x, &g, &consumers);
        if (!e) e = count_pending(&x, &g, &pending);
        if (e) break;
        resp_map(&c->w, 6);
        put_name(c, name);
        put_number(c, "consumers", consumers.left);
        put_number(c, "pending", pending);
        e = put_progress(c, &x, &g);
        if (!kv_reply_fits(c, start)) break;
    }
    (void)kv_ok(c, e);
    value_close(&x);
}

void cmd_xinfo_consumers(struct kv_call *c)
{
    struct value x;
    struct stream_group g;
    struct stream_consumer consumer;
    struct stream_rows w, pending;
    size_t start = c->w.out->len;
    bool found = false;
    str name;

    if (!kv_open(c, c->argv[2], HEAD_TYPE_STREAM, &x)) return;
    err e = x.found ? stream_group_find(&x, c->argv[3], &g, &found) : OK;
    if (!x.found)
        resp_error(&c->w, "ERR no such key");
    else if (!found)
        resp_errorf(&c->w, "NOGROUP No such consumer group '%.*s' for key name '%.*s'",
                    STR_ARG(c->argv[3]), STR_ARG(c->argv[2]));
    if (!e && found) e = stream_consumers(&x, &g, &w);
    if (!e && found) resp_array(&c->w, w.left);
    while (!e && found && w.left) {
        e = stream_next_consumer(&w, &name, &consumer);
        if (!e) e = stream_pendings_of(&x, consumer.number, (struct stream_id){0}, &pending);
        if (e) break;
        i64 idle = kv_now_ms(c) - (i64)consumer.seen_ms;
        resp_map(&c->w, kv_answers_as(c, REDIS_7_2) ? 4 : 3);
        put_name(c, name);
        put_number(c, "pending", pending.left);
        put_number(c, "idle", idle < 0 ? 0 : (u64)idle);
        if (kv_answers_as(c, REDIS_7_2)) put_number(c, "inactive", idle < 0 ? 0 : (u64)idle);
        if (!kv_reply_fits(c, start)) break;
    }
    (void)kv_ok(c, e);
    value_close(&x);
}

/* ---- XINFO STREAM ---- */

static void put_short(struct kv_call *c, struct value *x, size_t start)
{
    u32 count = stream_count(x);
    struct stream_rows groups;

    if (!put_numbers(c, x, 3) || !kv_ok(c, stream_groups(x, &groups))) return;
    put_number(c, "groups", groups.left);
    if (!put_edge(c, x, "first-entry", 0)) return;
    if (!put_edge(c, x, "last-entry", count ? count - 1 : 0)) return;
    (void)kv_reply_fits(c, start);
}

/* Up to `most` of a group's, or of one consumer's. */
static err put_pending(struct kv_call *c, struct value *x, const struct stream_group *g,
                       const struct stream_consumer *of, u64 released, i64 most)
{
    struct stream_rows w;
    struct stream_pending p;
    struct stream_id first = {0};
    bool found;
    str name;
    err e = of ? stream_pendings_of(x, of->number, first, &w) : stream_pendings(x, g, first, &w);

    put_number(c, "pel-count", w.left);
    if (released || (!of && kv_answers_as(c, REDIS_8_8))) put_number(c, "nacked-count", released);
    resp_bulk_text(&c->w, "pending");
    if (most && w.left > (u64)most) w.left = (u64)most;
    resp_array(&c->w, w.left);
    while (!e && w.left) {
        e = of ? stream_next_pending_id(&w, &p.id) : stream_next_pending(&w, &p);
        if (!e && of) e = stream_pending_find(x, g, p.id, &p, &found);
        if (!e && !of) e = stream_consumer_name(x, p.consumer, &name);
        if (e) break;
        resp_array(&c->w, of ? 3 : 4);
        streams_reply_id(c, p.id);
        if (!of) resp_bulk(&c->w, name);
        resp_integer(&c->w, (i64)p.given_ms);
        resp_integer(&c->w, (i64)p.times);
    }
    return e;
}

static bool put_full_group(struct kv_call *c, struct value *x, str name,
                           const struct stream_group *g, i64 most, size_t start)
{
    struct stream_rows w;
    struct stream_consumer consumer;

    if (!kv_ok(c, stream_released(x, g, &w))) return false;
    u64 released = w.left;
    resp_map(&c->w, released || kv_answers_as(c, REDIS_8_8) ? 8 : 7);
    put_name(c, name);
    err e = put_progress(c, x, g);
    if (!e) e = put_pending(c, x, g, NULL, released, most);
    if (!e) e = stream_consumers(x, g, &w);
    resp_bulk_text(&c->w, "consumers");
    if (!e) resp_array(&c->w, w.left);
    while (!e && w.left) {
        e = stream_next_consumer(&w, &name, &consumer);
        if (e) break;
        resp_map(&c->w, kv_answers_as(c, REDIS_7_2) ? 5 : 4);
        put_name(c, name);
        put_number(c, "seen-time", consumer.seen_ms);
        if (kv_answers_as(c, REDIS_7_2)) put_number(c, "active-time", consumer.seen_ms);
        e = put_pending(c, x, g, &consumer, 0, most);
        if (!kv_reply_fits(c, start)) return false;
    }
    return kv_ok(c, e) && kv_reply_fits(c, start);
}

static void put_full(struct kv_call *c, struct value *x, i64 most, size_t start)
{
    struct stream_rows w;
    struct stream_group g;
    u32 count = stream_count(x);
    str name;

    if (!put_numbers(c, x, 2)) return;
    resp_bulk_text(&c->w, "entries");
    if (most && count > most) count = (u32)most;
    if (!streams_reply_entries(c, x, 0, false, count, start)) return;
    resp_bulk_text(&c->w, "groups");
    err e = stream_groups(x, &w);
    resp_array(&c->w, w.left);
    while (!e && w.left) {
        e = stream_next_group(&w, &name, &g);
        if (!e && !put_full_group(c, x, name, &g, most, start)) return;
    }
    (void)kv_ok(c, e);
}

/* FULL [COUNT n]: 0 is all of them. */
static bool get_full(struct kv_call *c, i64 *most)
{
    bool counted = c->argc == 6;

    *most = 10;
    if ((c->argc != 4 && !counted) || !str_is_word(c->argv[3], "full") ||
        (counted && !str_is_word(c->argv[4], "count"))) {
        streams_reply_sub_syntax(c);
        return false;
    }
    if (counted && !kv_get_i64(c, c->argv[5], most)) return false;
    if (*most < 0) *most = 10;
    return true;
}

void cmd_xinfo_stream(struct kv_call *c)
{
    struct value x;
    i64 most = 0;
    size_t start = c->w.out->len;

    if (!kv_open(c, c->argv[2], HEAD_TYPE_STREAM, &x)) return;
    if (!x.found)
        resp_error(&c->w, "ERR no such key");
    else if (c->argc == 3)
        put_short(c, &x, start);
    else if (get_full(c, &most))
        put_full(c, &x, most, start);
    value_close(&x);
}

void cmd_xinfo_help(struct kv_call *c)
{
    static const char *const lines[] = {
        "XINFO <subcommand> [<arg> [value] [opt] ...]. Subcommands are:",
        "CONSUMERS <key> <groupname>",
        "    The consumers of a group.",
        "GROUPS <key>",
        "    The consumer groups of a stream.",
        "STREAM <key> [FULL [COUNT <count>]]",
        "    Numbers of a stream, and its first and last entry, or some of all it has.",
        "HELP",
        "    Print this help.",
    };

    resp_array(&c->w, ARRAY_LEN(lines));
    for (u32 i = 0; i < ARRAY_LEN(lines); i++) resp_simple(&c->w, lines[i]);
}
