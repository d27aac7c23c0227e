/* See cut.h. */
#include "frontend/redis/cut.h"

#include "base/mem.h"
#include "base/search.h"
#include "frontend/redis/place.h"
#include "frontend/redis/rights.h"

#include <stdlib.h>

struct spread { /* the state of its slot */
    const struct cut *cut;
    u32 key_count, part_count;
    u64 parts[]; /* of each key, in their order */
};

static bool take_reply(struct gather_result *g, u64 part, str reply);
static void finish(struct gather_result *g, struct resp_writer *w);

#define RULE(name, kind)                                                                           \
    {                                                                                              \
        name, kind, take_reply, finish, NULL                                                       \
    }
static const struct cut cuts[] = {
    {"del", "DEL", 1, CUT_SUM, false, RULE("DEL", GATEWAY_WRITE)},
    {"exists", "EXISTS", 1, CUT_SUM, false, RULE("EXISTS", GATEWAY_READ)},
    {"mget", "MGET", 1, CUT_ARRAY, false, RULE("MGET", GATEWAY_READ)},
    {"mset", "SET", 2, CUT_OK, false, RULE("MSET", GATEWAY_WRITE)},
    {"msetnx", "SET", 2, CUT_OK, true, {0}},
    {"q.invalidate", "Q.INVALIDATE", 1, CUT_SUM, false, {0}},
    {"q.snapshot", "Q.SNAPSHOT", 1, CUT_ARRAY, false, {0}},
    {"touch", "TOUCH", 1, CUT_SUM, false, RULE("TOUCH", GATEWAY_READ)},
    {"unlink", "UNLINK", 1, CUT_SUM, false, RULE("UNLINK", GATEWAY_WRITE)},
};

static const struct cut *find(const struct redis_command *cmd)
{
    for (u32 i = 0; i < ARRAY_LEN(cuts); i++)
        if (!strcmp(cmd->name, cuts[i].name)) return &cuts[i];
    return NULL;
}

const struct cut *cut_of(const struct redis_command *cmd, u32 argc)
{
    const struct cut *cut = find(cmd);
    return cut && (argc - 1) % cut->step == 0 ? cut : NULL;
}

/* ---- replies ---- */

static str next_reply(struct reader *r)
{
    return reader_str(r, resp_value_length(str_from(r->at, reader_left(r))));
}

/* What follows the line that says how many elements there are. */
static str elements_of(str array)
{
    const u8 *end = array.len ? memchr(array.at, '\n', array.len) : NULL;
    return end ? str_from(end + 1, array.len - (size_t)(end + 1 - array.at)) : array;
}

void cut_join(struct reader *replies, enum cut_join join, u32 parts, struct resp_writer *w)
{
    size_t before = w->out->len;
    str error = {0}, rest;
    i64 sum = 0, number;

    if (join == CUT_ARRAY) resp_array(w, parts);
    for (u32 i = 0; i < parts; i++) {
        str reply = next_reply(replies);
        if (reply.len && reply.at[0] == '-' && !error.len) error = reply;
        if (join == CUT_SUM && resp_take_number(reply, ':', &number, &rest)) sum += number;
        if (join == CUT_ONE) buf_append_str(w->out, reply);
        if (join == CUT_ARRAY) buf_append_str(w->out, elements_of(reply));
    }
    if (error.len) {
        buf_truncate(w->out, before);
        buf_append_str(w->out, error);
    } else if (join == CUT_OK) {
        resp_simple(w, "OK");
    } else if (join == CUT_SUM) {
        resp_integer(w, sum);
    }
}

/* ---- of partitions ---- */

/* The partition's number, and its reply. */
static bool take_reply(struct gather_result *g, u64 part, str reply)
{
    buf_append_u64(&g->items, part);
    buf_append_u32(&g->items, (u32)reply.len);
    buf_append_str(&g->items, reply);
    return true;
}

struct told {
    u64 part;
    str reply;
    struct reader values;
};

static int compare_told(const void *a, const void *b)
{
    const struct told *x = a, *y = b;
    return x->part == y->part ? 0 : x->part < y->part ? -1 : 1;
}

/* One array for each key: the elements of a partition's reply are in the order of its keys. */
static void put_by_key(const struct spread *s, struct told *told, struct buf *out)
{
    for (u32 i = 0; i < s->key_count; i++) {
        u32 at = 0;
        LOWER_BOUND(at, s->part_count, told[at].part < s->parts[i]);
        assert(told[at].part == s->parts[i]);
        buf_append_text(out, "*1\r\n");
        buf_append_str(out, next_reply(&told[at].values));
    }
}

static void finish(struct gather_result *g, struct resp_writer *w)
{
    const struct spread *s = g->slot->state;
    struct reader all = reader_of(buf_str(&g->items));
    struct told *told = mem_zalloc_array(s->part_count, sizeof *told);
    bool by_key = s->cut->join == CUT_ARRAY;
    struct buf replies = {0};

    for (u32 i = 0; i < s->part_count; i++) {
        told[i].part = reader_u64(&all);
        told[i].reply = reader_str(&all, reader_u32(&all));
        told[i].values = reader_of(elements_of(told[i].reply));
        if (!by_key) buf_append_str(&replies, told[i].reply);
    }
    qsort(told, s->part_count, sizeof *told, compare_told);
    if (by_key) put_by_key(s, told, &replies);
    struct reader r = reader_of(buf_str(&replies));
    cut_join(&r, s->cut->join, by_key ? s->key_count : s->part_count, w);
    buf_done(&replies);
    mem_free(told);
}

/* ---- the request ---- */

static struct spread *find_parts(const struct call *call, u32 step)
{
    struct client *c = call->client;
    struct spread *s = mem_zalloc(sizeof *s + call->argc * sizeof s->parts[0]);

    for (u32 at = 1; at < call->argc; at += step)
        routes_find(call->door->routes, c->keyspace, call->argv[at], &s->parts[s->key_count++]);
    return s;
}

struct key_place {
    u64 part;
    u32 at; /* among the keys */
};

static int compare_places(const void *a, const void *b)
{
    const struct key_place *x = a, *y = b;

    if (x->part != y->part) return x->part < y->part ? -1 : 1;
    return x->at < y->at ? -1 : 1;
}

static struct rcbuf *entry_of(const struct call *call, const struct entry *header, const str *argv,
                              u32 argc)
{
    struct rcbuf *entry = redis_command_entry(call->door, call->command->flags & CMD_WRITE, header,
                                              call->client->settings.db, argv, argc);
    return redis_rights_carry(call->client, call->command, entry);
}

static struct gather_target *make_targets(const struct call *call, const struct entry *header,
                                          struct spread *s, u32 step)
{
    struct gather_target *targets = mem_zalloc_array(s->key_count, sizeof *targets);
    struct key_place *places = mem_zalloc_array(s->key_count, sizeof *places);
    str *argv = mem_zalloc_array(call->argc, sizeof *argv);
    u32 argc = 1;

    argv[0] = call->argv[0];
    for (u32 i = 0; i < s->key_count; i++) places[i] = (struct key_place){s->parts[i], i};
    qsort(places, s->key_count, sizeof *places, compare_places);
    for (u32 i = 0; i < s->key_count; i++) {
        for (u32 k = 0; k < step; k++) argv[argc++] = call->argv[1 + places[i].at * step + k];
        if (i + 1 < s->key_count && places[i + 1].part == places[i].part) continue;
        targets[s->part_count++] = (struct gather_target){
            .part = places[i].part, .entry = entry_of(call, header, argv, argc)};
        argc = 1;
    }
    mem_free(argv);
    mem_free(places);
    return targets;
}

bool redis_submit_cut(const struct call *call, const struct entry *header)
{
    struct client *c = call->client;
    const struct cut *cut = find(call->command);

    if (!c->keyspace->merges_writes || !cut || !cut->rule.name || c->asked_explains) return false;
    if ((call->argc - 1) % cut->step) { /* a key without a value */
        struct resp_writer w = redis_reply_begin(c);
        resp_errorf(&w, "ERR wrong number of arguments for '%s' command", call->command->name);
        redis_reply_end(c, &w, call->request_bytes);
        return true;
    }
    struct spread *found = find_parts(call, cut->step);
    found->cut = cut;
    struct gather_target *targets = make_targets(call, header, found, cut->step);
    struct slot *s = redis_slot_push(c, call->request_bytes);
    size_t bytes = sizeof *found + found->key_count * sizeof found->parts[0];
    mem_copy(redis_slot_state(s, bytes), found, bytes);
    u32 count = found->part_count;
    mem_free(found);
    redis_gather_parts(s, &cut->rule, targets, count);
    return true;
}
