/* See workplace.h. */
#include "frontend/redis/txn/workplace.h"

#include "base/hash.h"
#include "base/mem.h"
#include "model/kv/origin.h"
#include "model/kv/redis/call.h"
#include "model/kv/redis/machine.h"
#include "model/kv/redis/rdb.h"
#include "model/kv/redis/remote.h"
#include "model/kv/redis/scratch.h"
#include "model/kv/state.h"
#include "model/kv/view.h"
#include "replica/machine/stream_nodes.h"
#include "wire/resp/resp.h"

#define STEPS_MAX (500 * 1000) /* as those of an entry */
#define BYTES_MAX (8 * MIB)    /* of what is left of earlier ones; then it begins anew */

/* ---- keys ---- */

static u64 hash_of(u32 keyspace, u8 db, str key)
{
    return hash_mix(hash64(key.at, key.len), (u64)keyspace << 8 | db);
}

struct copy *read_set_find(const struct read_set *c, u32 keyspace, u8 db, str key)
{
    for (struct hash_link *l = hash_table_find(&c->table, hash_of(keyspace, db, key)); l;
         l = hash_table_next(l)) {
        struct copy *x = CONTAINER_OF(l, struct copy, in_table);
        if (x->keyspace == keyspace && x->db == db && str_equal(x->key, key)) return x;
    }
    return NULL;
}

struct copy *read_set_want(struct read_set *c, u32 keyspace, u8 db, str key)
{
    struct copy *x = read_set_find(c, keyspace, db, key);

    if (x) return x;
    x = mem_zalloc(sizeof *x);
    *x = (struct copy){.keyspace = keyspace,
                       .db = db,
                       .key = str_from(mem_copy_of(key.at, key.len), key.len),
                       .may_be_remote = true};
    hash_table_add(&c->table, &x->in_table, hash_of(keyspace, db, key));
    c->all = mem_grow(c->all, c->count, &c->cap, sizeof *c->all);
    c->all[c->count++] = x;
    return x;
}

bool read_set_is_here(const struct read_set *c)
{
    return !c->count || c->all[c->count - 1]->is_here; /* new ones are the last */
}

void read_set_done(struct read_set *c)
{
    for (u32 i = 0; i < c->count; i++) {
        mem_free((void *)c->all[i]->key.at);
        remote_key_done(&c->all[i]->remote);
        mem_free(c->all[i]);
    }
    mem_free(c->all);
    hash_table_done(&c->table);
    *c = (struct read_set){0};
}

/* ---- where they are copied to ---- */

struct room { /* for those of one keyspace */
    struct workplace *of;
    u32 keyspace;
    struct scratch *rows; /* NULL: there are none */
    u64 functions;        /* by hash, what FUNCTION DUMP said last */
    struct kv_remote remote;
};

struct workplace {
    struct workplaces *of;
    struct meter_scheduler *scheduler;
    struct room **rooms;
    u32 count, cap;
    struct read_set *keys;
    u64 now_us, seed;
    bool is_running, has_undone_script; /* the client's commands */
};

static void workplace_free(struct workplace *w)
{
    if (!w) return;
    for (u32 i = 0; i < w->count; i++) {
        scratch_free(w->rooms[i]->rows);
        mem_free(w->rooms[i]);
    }
    mem_free(w->rooms);
    mem_free(w);
}

struct workplaces *workplaces_new(struct env *env, size_t value_bytes_max)
{
    struct workplaces *set = mem_zalloc(sizeof *set);

    sliced_init(&set->tasks, env, KV_STACK);
    set->value_bytes_max = value_bytes_max;
    return set;
}

void workplaces_free(struct workplaces *set)
{
    sliced_done(&set->tasks);
    workplace_free(set->spare);
    mem_free(set);
}

static void on_lack(void *context, u8 db, str key)
{
    struct room *r = context;
    struct copy *c = read_set_want(r->of->keys, r->keyspace, db, key);

    if (r->of->is_running) remote_need_value(r->of->keys, c);
}

static bool on_call(struct kv_remote *remote, struct kv_call *c)
{
    struct room *r = CONTAINER_OF(remote, struct room, remote);

    return remote_call(r->of->keys, r->keyspace, c);
}

static struct kv *rows_of(struct room *r) { return kv_machine_kv(scratch_machine(r->rows)); }

static struct room *room_of(struct workplace *w, u32 keyspace)
{
    u32 at = 0;

    while (at < w->count && w->rooms[at]->keyspace != keyspace) at++;
    if (at == w->count) {
        w->rooms = mem_grow(w->rooms, w->count, &w->cap, sizeof(struct room *));
        w->rooms[w->count] = mem_zalloc(sizeof(struct room));
        *w->rooms[w->count++] = (struct room){
            .of = w, .keyspace = keyspace, .remote.call = on_call};
    }
    struct room *r = w->rooms[at];
    if (r->rows) return r;
    r->rows = scratch_new(w->of->value_bytes_max, STEPS_MAX);
    scratch_use_rules(r->rows, ENTRY_APPLY_VER_MAX);
    rows_of(r)->work->scheduler = w->scheduler;
    kv_is_copy(rows_of(r), on_lack, r);
    kv_machine_of(scratch_machine(r->rows))->remote = &r->remote;
    r->functions = 0;
    return r;
}

static void set_scheduler(struct workplace *w, struct meter_scheduler *scheduler)
{
    w->scheduler = scheduler;
    for (u32 i = 0; i < w->count; i++)
        if (w->rooms[i]->rows) rows_of(w->rooms[i])->work->scheduler = scheduler;
}

struct workplace *workplace_enter(struct workplaces *set, struct meter_scheduler *scheduler,
                                  struct read_set *keys, u64 now_us, u64 seed)
{
    struct workplace *w = set->spare ? set->spare : mem_zalloc(sizeof *w);

    set->spare = NULL;
    w->of = set;
    w->keys = keys;
    w->now_us = now_us;
    w->seed = seed;
    w->has_undone_script = false;
    set_scheduler(w, scheduler);
    return w;
}

static err call(struct workplace *w, struct room *r, u8 db, const str *argv, u32 argc,
                struct buf *reply)
{
    buf_clear(reply);
    struct scratch_call c = {.now_us = w->now_us, .db = db, .argv = argv, .argc = argc};
    return scratch_write(r->rows, &c, reply);
}

void workplace_leave(struct workplace *w)
{
    struct buf reply = {0};

    for (u32 i = 0; i < w->keys->count; i++) {
        const struct copy *c = w->keys->all[i];
        struct room *r = room_of(w, c->keyspace);
        const str del[] = {STR("del"), c->key};
        err e = call(w, r, c->db, del, ARRAY_LEN(del), &reply);
        assert(!e); /* memory does not fail */
    }
    for (u32 i = 0; i < w->count; i++) {
        struct room *r = w->rooms[i];
        if (!r->rows) continue;
        const str flush[] = {STR("script"), STR("flush")}; /* a client's would not reach these */
        err e = call(w, r, 0, flush, ARRAY_LEN(flush), &reply);
        assert(!e);
        if (scratch_bytes(r->rows) < BYTES_MAX) continue;
        scratch_free(r->rows);
        r->rows = NULL;
    }
    buf_done(&reply);
    w->keys = NULL;
    set_scheduler(w, NULL);
    workplace_free(w->of->spare);
    w->of->spare = w;
}

static err look(struct workplace *w, const struct copy *c, bool *exists, u64 *ver)
{
    struct room *r = room_of(w, c->keyspace);
    return kv_watch(rows_of(r), c->db, c->key, w->now_us, exists, ver);
}

static str digits_of(i64 n, u8 out[RESP_I64_TEXT])
{
    return str_from(out, resp_format_i64(n, out));
}

err workplace_put(struct workplace *w, struct copy *c, str dump, i64 ends_ms)
{
    struct buf reply = {0};
    u8 digits[RESP_I64_TEXT];
    const str restore[] = {
        STR("restore"), c->key,         digits_of(ends_ms > 0 ? ends_ms : 0, digits),
        dump,           STR("replace"), STR("absttl")};
    err e = OK;

    if (dump.at) e = call(w, room_of(w, c->keyspace), c->db, restore, ARRAY_LEN(restore), &reply);
    if (!e && reply.len && buf_bytes(&reply)[0] == '-') e = ERR_TOO_BIG;
    buf_done(&reply);
    c->is_here = true;
    return e ? e : look(w, c, &c->exists, &c->ver);
}

err workplace_learn(struct workplace *w, u32 keyspace, str script)
{
    const str load[] = {STR("script"), STR("load"), script};
    struct buf reply = {0};

    err e = call(w, room_of(w, keyspace), 0, load, ARRAY_LEN(load), &reply);
    buf_done(&reply);
    return e;
}

err workplace_learn_functions(struct workplace *w, u32 keyspace, str dump)
{
    const str restore[] = {STR("function"), STR("restore"), dump, STR("flush")};
    struct room *r = room_of(w, keyspace);
    u64 hash = hash64(dump.at, dump.len) | 1;
    struct buf reply = {0};

    if (r->functions == hash) return OK;
    err e = call(w, r, 0, restore, ARRAY_LEN(restore), &reply);
    if (!e) r->functions = hash;
    buf_done(&reply);
    return e;
}

/* ---- running ---- */

void workplace_use_origin(struct workplace *w, u32 keyspace, const struct origin_settings *origin)
{
    origin_attach(rows_of(room_of(w, keyspace)), origin);
}

err workplace_run(struct workplace *w, u32 keyspace, u32 stream_nodes, u8 flags, str commands,
                  u32 count, struct buf *reply)
{
    struct buf body = {0};

    buf_append_u32(&body, 0);
    buf_append_u32(&body, count);
    buf_append_str(&body, commands);
    struct entry e = {.op = ENTRY_EXEC,
                      .flags = flags | (stream_nodes ? ENTRY_STREAM_NODES : 0),
                      .seed = stream_nodes_into_seed(w->seed, stream_nodes),
                      .body = buf_str(&body)};
    struct room *r = room_of(w, keyspace);
    r->remote.has_undone_script = false;
    w->is_running = true;
    err failed = scratch_apply(r->rows, w->now_us, &e, reply);
    w->is_running = false;
    w->has_undone_script |= r->remote.has_undone_script;
    workplace_use_origin(w, keyspace, NULL);
    buf_done(&body);
    return failed;
}

bool workplace_has_undone_script(const struct workplace *w) { return w->has_undone_script; }

err workplace_change(struct workplace *w, const struct copy *c, u32 level, struct buf *command)
{
    const str del[] = {STR("del"), c->key}, dump[] = {STR("dump"), c->key},
              ends[] = {STR("pexpiretime"), c->key};
    struct room *r = room_of(w, c->keyspace);
    struct buf value = {0}, time = {0};
    u8 digits[RESP_I64_TEXT];
    bool exists;
    i64 ms = 0;
    u64 ver;
    str rest;

    err e = look(w, c, &exists, &ver);
    if (e || (exists && c->exists && ver == c->ver) || (!exists && !c->exists)) return e;
    if (!exists) {
        entry_encode_command(c->db, del, ARRAY_LEN(del), command);
        return OK;
    }
    e = call(w, r, c->db, dump, ARRAY_LEN(dump), &value);
    if (!e) e = call(w, r, c->db, ends, ARRAY_LEN(ends), &time);
    str whole, bytes = {0}, left = buf_str(&value);
    if (!e && !resp_take_bulk(&left, &whole, &bytes)) e = ERR_TOO_BIG;
    if (!e && level < 3 && rdb_type_needs_level_3(bytes.at[0])) e = ERR_UNSUPPORTED;
    if (!e) (void)resp_take_number(buf_str(&time), ':', &ms, &rest);
    const str restore[] = {STR("restore"), c->key,         digits_of(ms > 0 ? ms : 0, digits),
                           bytes,          STR("replace"), STR("absttl")};
    if (!e) entry_encode_command(c->db, restore, ARRAY_LEN(restore), command);
    buf_done(&value);
    buf_done(&time);
    return e;
}
