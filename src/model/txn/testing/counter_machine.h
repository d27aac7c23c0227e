/* For tests: a small state machine that is not Redis, and takes part in transactions. It keeps
 * named counters that cannot go below zero. It has all keys, and never splits.
 *
 *     command     len:u8 | name | amount:i64     adds the amount; 0 only reads
 *     EXEC reply  enum counter_status:u8 | if COUNTER_OK, for each command: new value:i64
 *     row         name -> value:i64 | version:u64, under one keyspace id of the store
 *     record      of a backup: name -> value:i64. Its restore request is a command that sets
 *     state       clock:u64 | the lock table, if it has any state
 *
 * The machine applies EXEC, the entries of model/txn and COMMAND (a restore), and reads EXEC. */
#pragma once

#include "base/assert.h"
#include "base/hash.h"
#include "base/mem.h"
#include "model/txn/participant.h"
#include "replica/machine/backup.h"
#include "storage/store/store.h"

enum counter_status { COUNTER_OK, COUNTER_CHANGED, COUNTER_OUT_OF_RANGE };

struct counter_machine {
    struct machine base;
    struct store *store;
    u32 keyspace; /* of the store */
    u64 clock, ver;
    struct kv_txns *txns;
};

struct counter {
    str name;
    i64 value;
    u64 ver; /* 0: it has no row */
};

static inline struct counter_machine *counter_machine_of(const struct machine *m)
{
    return CONTAINER_OF(m, struct counter_machine, base);
}

/* ---- commands and rows ---- */

static inline void counter_put_command(str name, i64 amount, struct buf *out)
{
    buf_append_u8(out, (u8)name.len);
    buf_append_str(out, name);
    buf_append_u64(out, (u64)amount);
}

static inline bool counter_next_command(struct reader *r, str *name, i64 *amount)
{
    *name = reader_str(r, reader_u8(r));
    *amount = (i64)reader_u64(r);
    return !r->bad;
}

static inline struct counter counter_get(const struct machine *base, str name)
{
    const struct counter_machine *m = counter_machine_of(base);
    struct counter c = {.name = name};
    str row = {0};
    bool found = false;

    err e = store_get(m->store, m->keyspace, name, &row, &found);
    assert(!e); /* tests keep their rows in memory */
    if (!found) return c;
    struct reader r = reader_of(row);
    c.value = (i64)reader_u64(&r);
    c.ver = reader_u64(&r);
    return c;
}

static inline void counter_set(struct counter_machine *m, str name, i64 value)
{
    struct buf row = {0};

    buf_append_u64(&row, (u64)value);
    buf_append_u64(&row, m->ver);
    store_put(m->store, m->keyspace, name, buf_str(&row), STR(""));
    buf_done(&row);
}

/* ---- EXEC ---- */

struct counter_changes { /* in order; a later one of a name replaces an earlier one */
    struct counter *at;
    u32 count, cap;
};

static inline u8 counter_check_watches(const struct counter_machine *m, struct reader *r)
{
    u8 status = COUNTER_OK;

    for (u32 watches = reader_u32(r); watches && !r->bad; watches--) {
        reader_str(r, 1 + 1); /* database, exists */
        u64 ver = reader_u64(r);
        str name = reader_str(r, reader_u32(r));
        if (!r->bad && counter_get(&m->base, name).ver != ver) status = COUNTER_CHANGED;
    }
    return status;
}

static inline u8 counter_add(const struct counter_machine *m, struct counter_changes *changes,
                             str name, i64 amount, struct buf *out)
{
    i64 value = counter_get(&m->base, name).value;

    for (u32 i = 0; i < changes->count; i++)
        if (str_equal(changes->at[i].name, name)) value = changes->at[i].value;
    if (__builtin_add_overflow(value, amount, &value) || value < 0) return COUNTER_OUT_OF_RANGE;
    buf_append_u64(out, (u64)value);
    if (!amount) return COUNTER_OK;
    changes->at = mem_grow(changes->at, changes->count, &changes->cap, sizeof *changes->at);
    changes->at[changes->count++] = (struct counter){.name = name, .value = value};
    return COUNTER_OK;
}

/* Appends the reply. With `keep`, and if all commands succeed, it writes the rows. */
static inline err counter_exec(struct counter_machine *m, str exec, bool keep, struct buf *out)
{
    struct reader r = reader_of(exec);
    struct counter_changes changes = {0};
    size_t before = out->len;
    u8 status = counter_check_watches(m, &r);
    i64 amount;
    str name;

    buf_append_u8(out, COUNTER_OK);
    for (u32 left = reader_u32(&r); left && counter_next_command(&r, &name, &amount); left--)
        if (status == COUNTER_OK) status = counter_add(m, &changes, name, amount, out);
    err e = reader_end(&r);
    if (status != COUNTER_OK) {
        buf_truncate(out, before);
        buf_append_u8(out, status);
    }
    for (u32 i = 0; keep && !e && status == COUNTER_OK && i < changes.count; i++)
        counter_set(m, changes.at[i].name, changes.at[i].value);
    mem_free(changes.at);
    return e;
}

/* ---- struct txn_model ---- */

static inline err counter_inspect(struct reader *r, struct txn_keys *keys, struct txn_command *out)
{
    i64 amount;
    str name;

    if (!counter_next_command(r, &name, &amount)) return ERR_MALFORMED;
    txn_keys_add(keys, (struct txn_key){.name = name, .writes = amount != 0});
    *out = (struct txn_command){0};
    return OK;
}

static inline u8 counter_vote_of(str reply)
{
    struct reader r = reader_of(reply);
    u8 status = reader_u8(&r);

    if (status == COUNTER_CHANGED) return TXN_WATCHED;
    return status == COUNTER_OK && !r.bad ? TXN_YES : TXN_REFUSED;
}

static inline str counter_replies_of(str reply)
{
    return reply.len ? str_from(reply.at + 1, reply.len - 1) : reply;
}

static inline size_t counter_reply_length(str replies) { return replies.len >= 8 ? 8 : 0; }

static inline err counter_try_run(void *context, const struct txn_prepare *p, struct txn_keys *keys,
                                  struct buf *out, u8 *vote)
{
    size_t before = out->len;

    (void)keys;
    err e = counter_exec(context, p->exec, false, out);
    *vote = counter_vote_of(str_from(buf_bytes(out) + before, out->len - before));
    if (*vote == TXN_WATCHED) buf_truncate(out, before);
    return e;
}

static inline err counter_commit(void *context, const struct kv_prepared *p, u64 hlc)
{
    struct buf reply = {0};

    (void)hlc;
    err e = counter_exec(context, p->body, true, &reply);
    buf_done(&reply);
    return e;
}

static inline bool counter_exists(void *context, const struct txn_key *key)
{
    return counter_get(context, key->name).ver != 0;
}

static const struct txn_model counter_txn_model = {
    .inspect = counter_inspect,
    .vote_of = counter_vote_of,
    .replies_of = counter_replies_of,
    .reply_length = counter_reply_length,
    .try_run = counter_try_run,
    .commit = counter_commit,
    .exists = counter_exists,
};

/* ---- backup and restore ---- */

enum { COUNTER_RECORD = 41 };

static inline bool counter_count_row(void *rows, str key, str value)
{
    (void)key, (void)value;
    ++*(u64 *)rows;
    return true;
}

static inline void counter_backup_begin(const struct machine *base, struct buf *state, u64 *rows)
{
    const struct counter_machine *m = counter_machine_of(base);

    (void)state;
    *rows = 0;
    err e = store_scan(m->store, m->keyspace, 0, UINT64_MAX, counter_count_row, rows, &(u64){0});
    assert(!e);
}

static inline err counter_backup_row(const struct machine_backup *b, u32 keyspace, str name,
                                     str row, u64 *from, struct buf *out, bool *told)
{
    (void)b, (void)keyspace, (void)from;
    backup_row_encode(
        &(struct backup_row){.type = COUNTER_RECORD, .key = name, .value = str_from(row.at, 8)},
        out);
    *told = true;
    return OK;
}

static inline bool counter_read_load(str request, str *name, i64 *value)
{
    struct reader r = reader_of(request);

    return counter_next_command(&r, name, value) && !reader_left(&r) && *value >= 0;
}

static inline bool counter_decode(u8 db, str request, const struct restore_policy *policy,
                                  struct restore_entry *out, struct buf *reason)
{
    i64 value;

    (void)db, (void)policy;
    if (!counter_read_load(request, &out->key, &value)) {
        buf_append_text(reason, "the request is not a counter");
        return false;
    }
    out->place = RESTORE_AT_KEY;
    out->is_write = true;
    out->op = ENTRY_COMMAND;
    buf_append_str(&out->body, request);
    return true;
}

static inline err counter_load(struct counter_machine *m, str request, struct buf *out)
{
    i64 value;
    str name;

    if (!counter_read_load(request, &name, &value)) return ERR_MALFORMED;
    counter_set(m, name, value);
    buf_append_u8(out, COUNTER_OK);
    return OK;
}

static inline enum restore_verdict counter_judge(str request, str reply, struct buf *reason)
{
    (void)request;
    if (counter_vote_of(reply) == TXN_YES) return RESTORE_DONE;
    buf_append_text(reason, "the counter was not set");
    return RESTORE_REFUSED;
}

static const struct restore_model counter_restore_model = {
    .name = "counter", .decode = counter_decode, .judge = counter_judge};

/* ---- struct machine_ops ---- */

static inline void counter_free(struct machine *base)
{
    kv_txns_free(counter_machine_of(base)->txns);
    mem_free(counter_machine_of(base));
}

static inline void counter_state_encode(const struct machine *base, struct buf *out)
{
    const struct counter_machine *m = counter_machine_of(base);

    buf_append_u64(out, m->clock);
    if (kv_txns_have_state(m->txns, m->clock)) kv_txns_encode(m->txns, m->clock, out);
}

static inline err counter_state_decode(struct machine *base, str bytes)
{
    struct counter_machine *m = counter_machine_of(base);
    struct reader r = reader_of(bytes);

    kv_txns_free(m->txns);
    m->txns = NULL;
    m->clock = bytes.len ? reader_u64(&r) : 0;
    if (!r.bad && reader_left(&r) && kv_txns_decode(&m->txns, &r)) return ERR_CORRUPT;
    return reader_end(&r) ? ERR_CORRUPT : OK;
}

static inline bool counter_hash_row(void *context, str key, str value)
{
    u64 *digest = context;

    *digest = hash_mix(hash_mix(*digest, hash64(key.at, key.len)), hash64(value.at, value.len));
    return true;
}

static inline err counter_digest(struct machine *base, u64 *out)
{
    const struct counter_machine *m = counter_machine_of(base);
    struct buf state = {0};
    u64 cursor = 0;
    err e;

    counter_state_encode(base, &state);
    *out = hash64(buf_bytes(&state), state.len);
    buf_done(&state);
    do {
        e = store_scan(m->store, m->keyspace, cursor, 1000, counter_hash_row, out, &cursor);
    } while (!e && cursor);
    return e;
}

static inline u64 counter_clock_hlc(const struct machine *m)
{
    return counter_machine_of(m)->clock;
}

static inline err counter_apply(struct machine *base, const struct entry *e, u64 ver,
                                struct buf *out)
{
    struct counter_machine *m = counter_machine_of(base);

    m->clock = u64_max(m->clock, e->hlc);
    m->ver = ver;
    if (e->op == ENTRY_EXEC) return counter_exec(m, e->body, true, out);
    if (e->op == ENTRY_COMMAND) return counter_load(m, e->body, out);
    if (!entry_is_of_txn(e->op)) return e->op == ENTRY_TICK ? OK : ERR_MALFORMED;
    struct txn_participant participant = {.model = &counter_txn_model,
                                          .context = m,
                                          .table = &m->txns,
                                          .ver = ver,
                                          .clock = m->clock};
    return txn_participant_apply(&participant, e, out);
}

static inline bool counter_waits(const struct machine *base, const struct entry *e,
                                 enum machine_asks asks, u64 *since)
{
    const struct kv_txns *t = counter_machine_of(base)->txns;
    struct txn_keys keys = {0};
    bool waits = false;

    (void)since;
    if (asks == MACHINE_VERSIONS) return kv_txns_hold(t); /* coarse, and safe */
    if (e->op == ENTRY_PREPARE) return txn_prepare_waits(&counter_txn_model, t, e->body);
    if (e->op == ENTRY_EXEC) keys = txn_keys_of(&counter_txn_model, e->body);
    for (u32 i = 0; i < keys.count && !waits; i++)
        waits = kv_lock_holder(t, keys.at[i].name, keys.at[i].writes) != NULL;
    txn_keys_done(&keys);
    return waits;
}

static inline bool counter_drain(struct machine *base, bool whole)
{
    const struct counter_machine *m = counter_machine_of(base);

    return kv_txns_drain(m->txns, m->clock, whole);
}

static inline const struct kv_txns *counter_txns(const struct machine *m)
{
    return counter_machine_of(m)->txns;
}

static inline u64 counter_oldest_txn(const struct machine *m)
{
    return kv_txns_oldest(counter_txns(m));
}

static inline err counter_read(struct machine *m, const struct entry *e, u64 now_us, u64 seed,
                               struct buf *out, bool *need_tick)
{
    (void)now_us, (void)seed;
    *need_tick = false;
    if (e->op != ENTRY_EXEC) return ERR_MALFORMED;
    return counter_exec(counter_machine_of(m), e->body, false, out);
}

static inline err counter_versions(struct machine *m, const struct entry *e, u64 now_us,
                                   struct buf *out)
{
    struct reader r = reader_of(e->body);
    struct entry_command names;

    (void)now_us;
    err failed = entry_decode_command(&r, &names);
    if (failed) return failed;
    for (u32 i = 0; i < names.argc; i++) {
        u64 ver = counter_get(m, names.argv[i]).ver;
        buf_append_u8(out, ver != 0);
        buf_append_u64(out, ver);
    }
    entry_command_done(&names);
    return OK;
}

static inline enum machine_growth counter_growth(const struct machine *m, const struct entry *e)
{
    (void)m, (void)e;
    return GROWTH_ADDS;
}

/* The rows lie under `keyspace`, an id that belongs to the store. */
static inline struct machine *counter_machine_new(struct store *store, u32 keyspace)
{
    static const struct machine_txn_ops txn_ops = {
        .waits = counter_waits,
        .drain = counter_drain,
        .priority_of = txn_priority_of,
        .oldest = counter_oldest_txn,
        .table = counter_txns,
    };
    static const struct machine_backup_ops backup_ops = {
        .begin = counter_backup_begin,
        .row = counter_backup_row,
    };
    static const struct machine_ops ops = {
        .free = counter_free,
        .state_encode = counter_state_encode,
        .state_decode = counter_state_decode,
        .digest = counter_digest,
        .clock_hlc = counter_clock_hlc,
        .apply = counter_apply,
        .read = counter_read,
        .growth = counter_growth,
        .txn = &txn_ops,
        .backup = &backup_ops,
        .reads.versions = counter_versions,
    };
    struct counter_machine *m = mem_zalloc(sizeof *m);

    *m = (struct counter_machine){.base.ops = &ops, .store = store, .keyspace = keyspace};
    return &m->base;
}

/* ---- a replica of its own, in memory ---- */

struct counter_replica {
    struct kvs_image *image;
    struct kvs *kvs;
    struct store *store;
    struct machine *machine;
};

static inline struct counter_replica counter_replica_open(void)
{
    struct store_options options = {.part = 1, .memory_bytes_max = 64 * MIB};
    struct counter_replica r = {.image = kvs_image_new()};

    r.kvs = kvs_memory_open(r.image);
    r.store = store_new(r.kvs, &options);
    r.machine = counter_machine_new(r.store, 1);
    return r;
}

static inline void counter_replica_close(struct counter_replica *r)
{
    r->machine->ops->free(r->machine);
    store_free(r->store);
    r->kvs->ops->close(r->kvs);
    kvs_image_free(r->image);
}
