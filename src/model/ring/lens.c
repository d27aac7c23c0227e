/* Commands that read see keys as Redis has them: those that one names are copied into a keyspace in memory, and it answers. So every one
 * of them works, and says what Redis says. A key that is read again is copied again only if it was written since. Of a command that names
 * elements only those are copied (scope.c). A large key keeps a copy of its own, which follows its writes (mirrors.h). */
#include "model/ring/mirrors.h"

#include "base/bytes.h"
#include "base/hash.h"
#include "base/mem.h"
#include "model/kv/redis/machine.h"
#include "model/kv/redis/rights_question.h"
#include "model/kv/redis/scratch.h"

#include <stdio.h>

#define ARGS_AT_ONCE 512
#define BYTES_MAX    (8 * MIB) /* then it begins anew */
#define KNOWN        64

struct lens {
    struct scratch *keys;
    struct {
        u64 hash, changes, written, horizon;
    } known[KNOWN];  /* keys, by hash, and how many changes there had been */
    u64 script_keys; /* not 0: it holds only the keys of a script, whose names have this hash */
};

struct lens *lens_new(const struct ring *r)
{
    struct lens *l = mem_zalloc(sizeof *l);

    l->keys = scratch_new(r->options.value_bytes_max, r->options.step_budget);
    scratch_report_to(l->keys, store_meter(r->store));
    return l;
}

void lens_free(struct lens *l)
{
    if (!l) return;
    scratch_free(l->keys);
    mem_free(l);
}

size_t lens_bytes(const struct lens *l) { return scratch_bytes(l->keys); }

/* ---- a key is copied ---- */

struct copy {
    struct ring_call *call;
    struct lens *lens;
    str key;
    size_t prefix;
    u8 type;
    str argv[ARGS_AT_ONCE + 2];
    u32 argc;
    struct buf texts; /* of the arguments, from the third on */
    size_t at[ARGS_AT_ONCE + 2];
    struct leaf leaf;
};

struct machine *lens_machine(struct lens *l) { return scratch_machine(l->keys); }

err lens_apply(struct lens *l, u64 now_us, const str *argv, u32 argc, struct buf *reply)
{
    return scratch_write(
        l->keys, &(struct scratch_call){.now_us = now_us, .argv = argv, .argc = argc}, reply);
}

err lens_ask(struct lens *l, const str *argv, u32 argc, struct buf *reply)
{
    return scratch_read(l->keys, &(struct scratch_call){.now_us = 1, .argv = argv, .argc = argc},
                        reply);
}

static err apply(struct ring_call *c, struct lens *l, const str *argv, u32 argc)
{
    struct buf reply = {0};

    err failed = lens_apply(l, c->now_us, argv, argc, &reply);
    buf_done(&reply);
    return failed;
}

static void flush(struct copy *k)
{
    static const char *const commands[RING_SHAPES] =
        {
            [RING_STRING] = "set", [RING_HASH] = "hset",  [RING_SET] = "sadd",
            [RING_ZSET] = "zadd",  [RING_LIST] = "rpush", [RING_SKETCH] = "set",
            [RING_VERTEX] = "sadd"}; /* a graph reads as the set of its vertices */

    if (k->argc == 0) return;
    k->argv[0] = str_of(commands[k->type]);
    k->argv[1] = k->key;
    for (u32 i = 0; i < k->argc; i++) /* the buffer has moved as it grew */
        k->argv[2 + i] = str_from(buf_bytes(&k->texts) + k->at[i], k->at[i + 1] - k->at[i]);
    err e = apply(k->call, k->lens, k->argv, k->argc + 2);
    if (e && !k->call->failed) k->call->failed = e;
    k->argc = 0;
    buf_clear(&k->texts);
}

static void add(struct copy *k, str text)
{
    k->at[k->argc++] = k->texts.len;
    buf_append_str(&k->texts, text);
    k->at[k->argc] = k->texts.len;
}

static bool copy_row(void *context, str row, str value)
{
    struct copy *k = context;
    str element = str_from(row.at + k->prefix + 1, row.len - k->prefix - 1);
    struct reader r = reader_of(value);
    char digits[64];

    if (row.at[k->prefix] != k->type) return true;
    if (leaf_decode(&r, &k->leaf)) k->call->failed = ERR_CORRUPT;
    leaf_hide_before(&k->leaf, k->call->horizon);
    if (!leaf_exists(&k->leaf)) return !k->call->failed;
    if (k->type == RING_SKETCH) {
        struct buf sketch = {0};
        if (ring_sketch(&k->leaf, &sketch)) add(k, buf_str(&sketch));
        buf_done(&sketch);
        return true;
    }
    if (k->type == RING_ZSET) {
        int len = snprintf(digits, sizeof digits, "%.17g", ring_score(&k->leaf));
        add(k, str_from(digits, (size_t)len));
    }
    if (k->type != RING_STRING) add(k, element);
    if (k->type == RING_STRING || k->type == RING_HASH) {
        struct buf merged = {0};
        add(k, ring_text(k->call, &k->leaf, digits, &merged));
        buf_done(&merged);
    }
    if (k->argc + 2 > ARGS_AT_ONCE) flush(k);
    return !k->call->failed;
}

static void copy_text(void *context, str text)
{
    struct copy *k = context;

    add(k, text);
    if (k->argc + 2 > ARGS_AT_ONCE) flush(k);
}

static void copy_end(struct ring_call *c, struct lens *l, str key, u64 end_us)
{
    char digits[LEAF_DIGITS];
    int len = snprintf(digits, sizeof digits, "%llu", (unsigned long long)(end_us / 1000));
    const str argv[] = {STR("pexpireat"), key, str_from(digits, (size_t)len)};

    err e = apply(c, l, argv, ARRAY_LEN(argv));
    if (e && !c->failed) c->failed = e;
}

/* With the first live element, so that the key is there with its type. */
static void copy_scope(struct copy *k, const struct ring_key *at, const struct ring_scope *scope)
{
    struct ring_scope own = *scope;
    struct buf row = {0};

    if (at->type == RING_LIST) {
        add(k, STR(""));
        return;
    }
    ring_first_live_row(k->call, at, &row);
    ring_visit_row(k->call, buf_str(&row), copy_row, k);
    if (own.shape == RING_SET && at->type == RING_VERTEX) own.shape = RING_VERTEX;
    for (u32 i = 0; i < own.count; i++) {
        ring_scope_row(&own, buf_str(&at->prefix), i, &row);
        ring_visit_row(k->call, buf_str(&row), copy_row, k);
    }
    buf_done(&row);
}

static struct copy *copy_new(struct ring_call *c, struct lens *l, str key,
                             const struct ring_key *at)
{
    struct copy *k = mem_zalloc(sizeof *k);

    *k = (struct copy){
        .call = c, .lens = l, .key = key, .prefix = at->prefix.len, .type = at->type};
    return k;
}

static void copy_finish(struct copy *k)
{
    flush(k);
    buf_done(&k->texts);
    leaf_done(&k->leaf);
    mem_free(k);
}

void lens_copy_all(struct ring_call *c, struct lens *l, str key, const struct ring_key *at)
{
    struct copy *k = copy_new(c, l, key, at);
    struct buf end = {0};

    ring_prefix_end(buf_str(&at->prefix), &end);
    if (at->type == RING_LIST)
        ring_list_each(c, buf_str(&at->prefix), copy_text, k);
    else
        ring_each_row(c, buf_str(&at->prefix), buf_str(&end), copy_row, k);
    copy_finish(k);
    buf_done(&end);
}

/* All are removed first: those that are live come again. */
void lens_copy_rows(struct ring_call *c, struct lens *l, str key, const struct ring_key *at,
                    str rows)
{
    str remove = at->type == RING_HASH   ? STR("hdel")
                 : at->type == RING_ZSET ? STR("zrem")
                                         : STR("srem");
    struct copy *k = copy_new(c, l, key, at);

    for (struct reader r = reader_of(rows); reader_left(&r) && !c->failed;) {
        str row = reader_str(&r, reader_u32(&r));
        const str argv[] = {remove, key, str_from(row.at + k->prefix + 1, row.len - k->prefix - 1)};
        c->failed = apply(c, l, argv, ARRAY_LEN(argv));
    }
    for (struct reader r = reader_of(rows); reader_left(&r) && !c->failed;)
        ring_visit_row(c, reader_str(&r, reader_u32(&r)), copy_row, k);
    copy_finish(k);
}

/* `scope` NULL: all of it. */
static void copy_key(struct ring_call *c, struct lens *l, str key, const struct ring_scope *scope)
{
    const str argv[] = {STR("del"), key};
    struct ring_key at;

    err e = apply(c, l, argv, ARRAY_LEN(argv));
    if (e && !c->failed) c->failed = e;
    ring_open(c, key, &at);
    if (at.type && scope) {
        struct copy *k = copy_new(c, l, key, &at);
        copy_scope(k, &at, scope);
        copy_finish(k);
    } else if (at.type) {
        lens_copy_all(c, l, key, &at);
    }
    if (at.type && at.end_us) copy_end(c, l, key, at.end_us);
    buf_done(&at.prefix);
}

/* ---- */

/* SORT ... BY and GET: those keys would not be among the copied ones, or as they were once. */
static bool reads_keys_that_values_name(const struct ring_call *c, const struct redis_command *cmd)
{
    const struct key_spec *s = cmd->keys.specs;
    struct rights_question q;
    bool found = false;

    while (s && s->kind != KEYS_NONE && s->kind != KEYS_BY_VALUE) s++;
    if (!s || s->kind == KEYS_NONE) return false;
    rights_question_init(&q, cmd, c->argv, c->argc, true);
    for (u32 i = 0; i < q.request.key_count; i++) found |= q.keys[i].access & AUTH_ANY_KEY;
    rights_question_done(&q);
    return found;
}

static u8 type_of(struct ring_call *c, str key)
{
    struct ring_key k;

    ring_open(c, key, &k);
    buf_done(&k.prefix);
    return k.type;
}

static struct lens *ready(struct ring *r)
{
    if (r->lens && scratch_bytes(r->lens->keys) > BYTES_MAX) {
        lens_free(r->lens);
        r->lens = NULL;
    }
    if (!r->lens) r->lens = lens_new(r);
    return r->lens;
}

bool lens_change(struct ring_call *c, struct buf *value)
{
    const str get[] = {STR("get"), c->argv[1]};
    struct lens *l = ready(c->ring);
    struct buf told = {0};
    size_t from = c->w.out->len;

    l->script_keys = 0;
    copy_key(c, l, c->argv[1], NULL);
    if (c->entry->apply_ver >= ENTRY_APPLY_VER_2) scratch_use_rules(l->keys, c->entry->apply_ver);
    err e = c->failed ? c->failed : lens_apply(l, c->now_us, c->argv, c->argc, c->w.out);
    scratch_use_rules(l->keys, ENTRY_APPLY_VER);
    bool is_done = !e && buf_bytes(c->w.out)[from] != '-';
    if (is_done) e = lens_apply(l, c->now_us, get, ARRAY_LEN(get), &told);
    const u8 *end = is_done && !e ? memchr(buf_bytes(&told), '\n', told.len) : NULL;
    is_done = end &&
              buf_bytes(&told)[1] != '-'; /* BITFIELD of a key that is not there may make none */
    if (is_done) {
        size_t head = (size_t)(end - buf_bytes(&told)) + 1;
        buf_append(value, end + 1, told.len - head - 2);
    }
    if (e && !c->failed) c->failed = e;
    buf_done(&told);
    return is_done && !c->failed;
}

/* Whole, and as it is now. */
static bool is_copied(struct ring_call *c, str name)
{
    const struct ring *r = c->ring;
    u64 hash = hash64(name.at, name.len);
    struct ring_key key;

    ring_open(c, name, &key);
    buf_done(&key.prefix);
    return r->lens->known[hash % KNOWN].hash == hash &&
           r->lens->known[hash % KNOWN].horizon == c->horizon &&
           r->lens->known[hash % KNOWN].written == latest_of(r, name) &&
           r->lens->known[hash % KNOWN].changes == r->changes;
}

static void copy_keys(struct ring_call *c, const struct redis_command *cmd, bool anew)
{
    struct ring *r = c->ring;
    struct key_walk k = command_keys(cmd, c->argv, c->argc);
    struct ring_scope scope = ring_scope_of(c->argv, c->argc);
    u32 at;

    /* All lists have the same encoding. */
    if (c->argc == 3 && str_is_word(c->argv[0], "object") && type_of(c, c->argv[2]) == RING_LIST)
        scope.kind = SCOPE_KEY;
    while (command_next_key(&k, &at) && !c->failed) {
        u64 hash = hash64(c->argv[at].at, c->argv[at].len);
        if (is_copied(c, c->argv[at]) && !anew) continue;
        copy_key(c, r->lens, c->argv[at], scope.kind == SCOPE_ALL ? NULL : &scope);
        r->lens->known[hash % KNOWN].hash = scope.kind == SCOPE_ALL ? hash : 0;
        r->lens->known[hash % KNOWN].written = latest_of(r, c->argv[at]);
        r->lens->known[hash % KNOWN].horizon = c->horizon;
        r->lens->known[hash % KNOWN].changes = r->changes;
    }
}

/* ---- scripts see the keys that they declare, and no others ---- */

static bool is_script(const struct redis_command *cmd) { return cmd->categories & ACL_SCRIPTING; }

struct script_reads {
    const struct ring_call *call;
    const struct redis_command *command;
    bool has_undeclared;
};

static void note_missing(void *context, u8 db, str key)
{
    struct script_reads *reads = context;
    struct key_walk k = command_keys(reads->command, reads->call->argv, reads->call->argc);

    (void)db;
    for (u32 at; command_next_key(&k, &at);)
        if (str_equal(reads->call->argv[at], key)) return;
    reads->has_undeclared = true;
}

/* A copy that an earlier command left would be read in place of the key. */
static void drop_other_copies(struct ring_call *c, const struct redis_command *cmd)
{
    struct lens *l = c->ring->lens;
    struct key_walk k = command_keys(cmd, c->argv, c->argc);
    u64 names = 1;

    if (!is_script(cmd)) {
        l->script_keys = 0;
        return;
    }
    for (u32 at; command_next_key(&k, &at);)
        names = hash_mix(names, hash64(c->argv[at].at, c->argv[at].len)) | 1;
    if (l->script_keys == names) return;
    err e = apply(c, l, (const str[]){STR("flushall")}, 1);
    if (e && !c->failed) c->failed = e;
    memset(l->known, 0, sizeof l->known);
    l->script_keys = names;
}

/* ---- */

bool lens_answer(struct ring_call *c, struct lens *l)
{
    struct script_reads reads = {.call = c, .command = command_of(&kv_commands, c->argv, c->argc)};
    struct machine *m = lens_machine(l);
    size_t from = c->w.out->len;
    bool needs_time = false;

    if (c->failed) return true;
    if (is_script(reads.command)) kv_is_copy(kv_machine_kv(m), note_missing, &reads);
    c->failed = m->ops->read(m, c->entry, c->now_us, c->entry->seed, c->w.out, &needs_time);
    kv_is_copy(kv_machine_kv(m), NULL, NULL);
    if (reads.has_undeclared && !needs_time) {
        buf_truncate(c->w.out, from);
        resp_error(&c->w, "ERR in an eventual or causal keyspace a script reads only the keys "
                          "that its call declares");
    }
    return !needs_time;
}

static bool read_large_key(struct ring_call *c, const struct redis_command *cmd)
{
    struct key_walk k = command_keys(cmd, c->argv, c->argc);
    u32 at, other;

    if (ring_scope_of(c->argv, c->argc).kind != SCOPE_ALL || !command_next_key(&k, &at) ||
        command_next_key(&k, &other))
        return false;
    return !is_copied(c, c->argv[at]) && mirrors_read(c, c->argv[at]);
}

/* False: the key is of another type or not there, which the lens answers. */
static bool reply_count(struct ring_call *c)
{
    const struct ring_scope scope = ring_scope_of(c->argv, c->argc);
    struct ring_key k;

    if (scope.kind != SCOPE_COUNT || c->argc != 2) return false;
    ring_open(c, c->argv[1], &k);
    bool is_counted = k.type == scope.shape || (k.type == RING_VERTEX && scope.shape == RING_SET);
    if (is_counted) resp_integer(&c->w, totals_of(c, buf_str(&k.prefix), true).live[k.type]);
    buf_done(&k.prefix);
    return is_counted;
}

void lens_read(struct ring_call *c)
{
    struct ring *r = c->ring;
    const struct redis_command *cmd = command_of(&kv_commands, c->argv, c->argc);

    if (str_is_word(c->argv[0], "type") && type_of(c, c->argv[1]) == RING_VERTEX) {
        resp_simple(&c->w, "graph");
        return;
    }
    if (reads_keys_that_values_name(c, cmd)) {
        resp_error(&c->w, "ERR BY and GET of SORT read other keys, which needs a linearizable "
                          "keyspace (consistency=linearizable)");
        return;
    }
    if (reply_count(c)) return;
    ready(r);
    if (read_large_key(c, cmd)) return;
    drop_other_copies(c, cmd);
    copy_keys(c, cmd, false);
    if (lens_answer(c, r->lens)) return;
    copy_keys(c, cmd, true); /* one has ended since: the copies are of then */
    (void)lens_answer(c, r->lens);
}
