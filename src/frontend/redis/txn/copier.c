/* The copier is the inner transaction that reads all known keys of a run at one instant: their
 * values, or the replies to the calls on those that stay remote. It is a read without locks if it
 * can be, and else a PREPARE that is never decided. */
#include "frontend/redis/txn/run.h"

#include "base/hash.h"
#include "frontend/redis/txn/subcommands.h"
#include "model/core/definitions.h"
#include "model/kv/redis/call.h"

#define FREE_TRIES  3       /* without locks */
#define SMALL_BYTES "16384" /* a larger value of a script stays remote */

/* ---- its commands ---- */

static bool reads_functions(const struct redis_command *row)
{
    return row->run == cmd_fcall || row->run == cmd_fcall_ro || row->run == cmd_function_dump ||
           row->run == cmd_function_list || row->run == cmd_function_stats;
}

/* What the client watches is locked with the rest: the heir is asked for it, too. */
static void ask_for_watched(const struct txn *t, struct txn *inner)
{
    struct reader r = reader_of(buf_str(&t->watches));

    while (reader_left(&r)) {
        u32 keyspace = reader_u32(&r);
        struct reader watch = reader_of(reader_str(&r, reader_u32(&r)));
        u8 db = reader_u8(&watch);
        reader_str(&watch, 1 + 8);
        const str exists[] = {STR("exists"), reader_str(&watch, reader_u32(&watch))};
        run_add_command(inner, keyspace, db, exists, ARRAY_LEN(exists));
    }
}

/* A read of the past has no PREPARE to fall back on, and an origin has rules for copies alone. */
static bool allows_remote_keys(const struct txn *t, u32 keyspace)
{
    const struct core *map = routes_map(t->txns->routes);

    return core_cluster(map)->version >= 4 && !t->spec.past && !core_origin_of(map, keyspace) &&
           run_of(t)->has_script;
}

static void ask_for_value(const struct txn *t, struct txn *inner, struct copy *c)
{
    /* The simulator's values are small, and must stay remote too. */
    bool is_eager = t->txns->self->env->slice_units && run_of(t)->seed & 1;
    const str copy[] = {STR("q.txn"), STR("copy"), c->key, is_eager ? STR("2") : STR(SMALL_BYTES)},
              dump[] = {STR("dump"), c->key}, ends[] = {STR("pexpiretime"), c->key};

    c->may_be_remote = c->may_be_remote && allows_remote_keys(t, c->keyspace);
    if (c->may_be_remote) {
        run_add_command(inner, c->keyspace, c->db, copy, ARRAY_LEN(copy));
        return;
    }
    run_add_command(inner, c->keyspace, c->db, dump, ARRAY_LEN(dump));
    run_add_command(inner, c->keyspace, c->db, ends, ARRAY_LEN(ends));
}

/* A copier inherits the locks of the one before it, so what the commands have seen stays as it is. */
struct txn *copier_new(struct txn *t, void (*done)(void *context, const struct txn_result *r))
{
    struct txn_run *run = run_of(t);
    bool locks = !t->spec.past &&
                 (t->tries > FREE_TRIES || run->locks.count || remote_needs_locks(t));
    struct txn *inner = run_new_inner(t,
                                      &(struct txn_spec){.only_reads = !locks,
                                                         .tells_watches = !locks && !t->spec.past,
                                                         .past = t->spec.past},
                                      done);
    struct command_walk w = run_commands_of(t);

    if (locks) inner->locks = &run->locks;
    inner->is_heir = run->locks.count != 0;
    inner->heir_of = run->locks.id;
    inner->is_weighed = true; /* it keeps no write */
    for (u32 i = 0; i < run->keys.count; i++) {
        meter_work(&t->meter, METER_ROW);
        ask_for_value(t, inner, run->keys.all[i]);
    }
    while (run_next_command(&w)) {
        const str dump[] = {STR("function"), STR("dump")};
        if (reads_functions(w.row))
            run_add_command(inner, w.keyspace, w.c.db, dump, ARRAY_LEN(dump));
    }
    remote_send_calls(t, inner);
    if (locks) ask_for_watched(t, inner);
    return inner;
}

/* ---- its replies ---- */

/* Its words, that the command was done, are not for the client: it was one of ours. */
static bool is_dropped(str reply) { return reply.len > 7 && mem_equal(reply.at, "-TOOBIG", 7); }

/* What Q.TXN COPY replies in place of a large value. */
static bool is_version(str reply) { return reply.len && reply.at[0] == ':'; }

/* The two replies about a key, which Q.TXN COPY puts into an array. */
static void take_pair(str *replies, str *dump, str *time)
{
    i64 count;
    str rest;

    if (resp_take_number(*replies, '*', &count, &rest)) *replies = rest;
    *dump = subcommands_take_reply(replies);
    *time = subcommands_take_reply(replies);
}

err copier_take_replies(struct txn *t, str replies, str *error)
{
    struct workplace *place = run_of(t)->work.place;
    struct command_walk w = run_commands_of(t);
    str whole, value, rest;
    err e = OK;
    i64 ends = 0;

    for (u32 i = 0; i < run_of(t)->keys.count && !e; i++) {
        struct copy *c = run_of(t)->keys.all[i];
        str dump, time;
        take_pair(&replies, &dump, &time);
        if (is_dropped(dump) || is_dropped(time)) return ERR_TOO_BIG;
        if (dump.len && dump.at[0] == '-') {
            *error = dump;
            return OK;
        }
        c->is_remote = is_version(dump);
        c->remote.has_timed_fields = c->is_remote && str_equal(time, STR(":1\r\n"));
        if (!resp_take_bulk(&dump, &whole, &value)) value = (str){0};
        (void)resp_take_number(time, ':', &ends, &rest);
        const struct core *map = routes_map(t->txns->routes);
        /* A copy that expired here would read as nil, although the origin has the key. */
        if (ends > 0 && map && core_origin_of(map, c->keyspace)) ends = -1;
        e = workplace_put(place, c, value, ends);
    }
    while (run_next_command(&w)) {
        str text = reads_functions(w.row) ? subcommands_take_reply(&replies) : (str){0};
        if (e || !resp_take_bulk(&text, &whole, &value)) continue; /* the script will say so */
        e = workplace_learn_functions(place, w.keyspace, value);
    }
    remote_take_replies(&run_of(t)->keys, &replies);
    struct reader scripts = reader_of(buf_str(&redis_txn_of(t)->scripts.all));
    for (u32 keyspace; !e && txn_next_script(&scripts, &keyspace, &value);)
        e = workplace_learn(place, keyspace, value);
    return e;
}

/* Keys that do not exist add nothing: a key that was not copied looked the same to the commands. */
u64 copier_hash_values(const struct txn_run *run, str replies)
{
    u64 hash = 0;

    for (u32 i = 0; i < run->keys.count; i++) {
        str dump, time, whole, value;
        take_pair(&replies, &dump, &time);
        if (is_version(dump)) value = dump;
        if (is_version(dump) || resp_take_bulk(&dump, &whole, &value))
            hash = hash_mix(hash_mix(hash, i), hash64(value.at, value.len));
    }
    return hash | 1;
}
