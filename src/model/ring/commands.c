/* From a command's name to its handler; and why some have none. */
#include "model/kv/redis/covers.h"
#include "model/kv/redis/growth.h"
#include "model/kv/redis/refusals.h"
#include "model/ring/replay.h"
#include "model/ring/ring_internal.h"
#include "model/ring/salvage.h"
#include "replica/machine/salvage.h"

enum size { /* rows that it may take away */
            SHORT,
            OF_KEYS, /* those of its keys */
            OF_ALL,
            OF_NEWS /* what others took away */
};

struct row {
    const char *name;
    void (*run)(struct ring_call *c);
    bool writes;
    bool needs_rows; /* it changes what is there, and nothing that is not */
    enum size size;
};

static const struct row rows[] = {
    {"set", ring_set, true, false, SHORT},
    {"get", ring_get, false, false, SHORT},
    {"getex", ring_getex, true, true, SHORT},
    {"append", ring_rewrite, true, false, SHORT},
    {"setrange", ring_rewrite, true, false, SHORT},
    {"setbit", ring_rewrite, true, false, SHORT},
    {"bitfield", ring_rewrite, true, false, SHORT},
    {"incrbyfloat", ring_rewrite, true, false, SHORT},
    {"mset", ring_mset, true, false, SHORT},
    {"msetex", ring_msetex, true, false, SHORT},
    {"setex", ring_setex, true, false, SHORT},
    {"psetex", ring_setex, true, false, SHORT},
    {"incr", ring_incr, true, false, SHORT},
    {"decr", ring_incr, true, false, SHORT},
    {"incrby", ring_incr, true, false, SHORT},
    {"decrby", ring_incr, true, false, SHORT},
    {"del", ring_del, true, true, OF_KEYS},
    {"unlink", ring_del, true, true, OF_KEYS},
    {"expire", ring_expire, true, true, OF_KEYS},
    {"pexpire", ring_expire, true, true, OF_KEYS},
    {"expireat", ring_expire, true, true, OF_KEYS},
    {"pexpireat", ring_expire, true, true, OF_KEYS},
    {"persist", ring_persist, true, true, SHORT},
    {"hset", ring_hset, true, false, SHORT},
    {"hmset", ring_hset, true, false, SHORT},
    {"hdel", ring_remove_elements, true, true, SHORT},
    {"hincrby", ring_hincrby, true, false, SHORT},
    {"sadd", ring_sadd, true, false, SHORT},
    {"srem", ring_remove_elements, true, true, SHORT},
    {"zadd", ring_zadd, true, false, SHORT},
    {"zincrby", ring_zincrby, true, false, SHORT},
    {"geoadd", ring_geoadd, true, false, SHORT},
    {"zrem", ring_remove_elements, true, true, SHORT},
    {"rpush", ring_push, true, false, SHORT},
    {"lpush", ring_push, true, false, SHORT},
    {"lrem", ring_lrem, true, true, SHORT},
    {"pfadd", ring_pfadd, true, false, SHORT},
    {"function", ring_function, false, false, SHORT},
    {"q.graph", ring_graph, false, true, SHORT},
    {"q.get", ring_q_get, false, false, SHORT},
    {"q.set", ring_q_set, true, false, SHORT},
    {"q.del", ring_q_del, true, false, SHORT},
    {"q.restore", ring_q_restore, true, false, SHORT},
    {"flushdb", ring_flush, true, false, OF_ALL},
    {"flushall", ring_flush, true, false, OF_ALL},
    {"dbsize", ring_dbsize, false, false, SHORT},
    {"keys", ring_keys, false, false, SHORT},
    {"scan", ring_scan, false, false, SHORT},
    {"randomkey", ring_randomkey, false, false, SHORT},
    {"ring.merge", ring_merge, true, false, OF_NEWS},
    {"ring.see", ring_see, false, false, SHORT},
    {"ring.since", ring_since, false, false, SHORT},
    {"ring.forget", ring_forget, true, false, OF_ALL},
    {"ring.end", ring_end, true, false, OF_ALL},
    {"ring.fence", ring_fence, true, false, SHORT},
    {"ring.whole", ring_whole, true, false, SHORT},
    {"ring.lost", ring_lost, true, false, SHORT},
    {"ring.fill", ring_fill, true, false, SHORT},
    {"ring.mend", ring_mend, true, false, SHORT},
    {"ring.doubt", ring_doubt, true, false, OF_ALL},
    {"ring.clock", ring_clock, false, false, SHORT},
    {"ring.pull", ring_pull, false, false, SHORT},
    {"ring.rows", ring_rows, false, false, SHORT},
    {"ring.look", ring_look, false, false, SHORT},
    {"ring.sum", ring_sum, false, false, SHORT},
    {"ring.fetch", ring_fetch, false, false, SHORT},
    {"ring.survey", ring_survey, false, false, SHORT},
    {"ring.link", ring_link, true, false, SHORT},
};

static const struct row *find(str name)
{
    for (u32 i = 0; i < ARRAY_LEN(rows); i++)
        if (str_is_word(name, rows[i].name)) return &rows[i];
    return NULL;
}

enum ring_needs ring_needs_of(str entry)
{
    struct entry e;
    struct entry_command c;

    if (entry_decode(entry, &e) || e.op != ENTRY_COMMAND) return RING_NEEDS_NOTHING;
    struct reader r = reader_of(e.body);
    if (entry_decode_command(&r, &c)) return RING_NEEDS_NOTHING;
    const str *argv = c.argv;
    u32 argc = c.argc;
    struct span span;
    (void)kv_for_take(&argv, &argc, &span);
    const struct row *row = argc ? find(argv[0]) : NULL;
    entry_command_done(&c);
    if (row && row->run == ring_flush) return RING_NEEDS_ALL;
    return row && row->needs_rows ? RING_NEEDS_ROWS : RING_NEEDS_NOTHING;
}

bool ring_answers(const struct redis_command *cmd)
{
    size_t len = strcspn(cmd->name, "|");
    return !(cmd->flags & CMD_WRITE) || find(str_from(cmd->name, len)) ||
           merge_refusal_of(cmd->name);
}

bool ring_needs_lww(const char *name)
{
    const struct row *row = find(str_of(name));

    return row && row->run == ring_rewrite;
}

void ring_refuse_condition(struct ring_call *c)
{
    resp_error(
        &c->w,
        RING_WORDING(
            c,
            "NOCAS two sides of a cut network cannot both be the only one: use a linearizable "
            "keyspace (consistency=linearizable) for this",
            "NOCAS an eventual keyspace cannot check a condition, because both sides of a network "
            "partition may write: use a linearizable keyspace (consistency=linearizable)"));
}

static bool is_of_ring(const char *name) { return strncmp(name, "ring.", 5) == 0; }

/* Keys that have ended go with the next write, whatever that is. */
static bool may_take_long(const struct ring_call *c, const struct row *row)
{
    const struct ring *r = c->ring;

    if (row->size == OF_ALL) return r->keys || r->collections || r->indexed;
    if (!r->collections) return false;
    if (row->size == OF_NEWS) return c->argc > 1 && ring_has_removals(c->argv[1]);
    return row->size == OF_KEYS || r->abouts;
}

/* What another node says is no reason to stop, least of all at each start, as it is in the log. */
static void refuse_malformed(struct ring_call *c, size_t from)
{
    c->failed = OK;
    buf_truncate(c->w.out, from);
    buf_append_text(c->w.out, RING_MALFORMED_REPLY);
}

/* See salvage.h. A command that runs with a shrunken clock would reuse dots, and
 * changes that are sent without the stable dots would not replace older values. */
static bool waits_for_resync(const struct ring_call *c, const struct row *row)
{
    if (LIKELY(!salvage_awaits_resync(c->ring->lacks))) return false;
    if (row->run == ring_pull || row->run == ring_since || row->run == ring_rows)
        return ring_salvage_awaits_rows(&c->ring->base);
    return c->may_write && row->run != ring_merge && row->run != ring_fill &&
           row->run != ring_fence && row->run != ring_whole && row->run != ring_see;
}

void ring_run(struct ring_call *c, bool writes)
{
    struct span span; /* partitions of a ring are never cut */
    size_t from = c->w.out->len;

    (void)kv_for_take(&c->argv, &c->argc, &span);
    const struct row *row = c->argc ? find(c->argv[0]) : NULL;

    c->may_write = writes;
    if (row && row->writes && !writes) {
        c->failed = ERR_INVALID;
        return;
    }
    bool is_replayed = writes && salvage_awaits_replay(c->ring->lacks);
    if (row && ((is_replayed && !ring_replay_admits(c)) || waits_for_resync(c, row))) {
        if ((is_replayed || c->ring->replay.deltas_from) && !is_of_ring(row->name))
            ring_replay_skip_write(c);
        else
            resp_error(&c->w, "TRYAGAIN this replica has lost rows, and is not resynced yet");
        return;
    }
    c->is_long = writes && row && !c->work && may_take_long(c, row);
    if (c->is_long) return;
    const struct redis_command *known = row || !c->argc
                                            ? NULL
                                            : command_of(&kv_commands, c->argv, c->argc);
    bool is_clients = row && writes && !is_of_ring(row->name);
    if (is_clients && ring_refuses_hint(c, row->needs_rows)) return;
    if (row)
        row->run(c);
    else if (known && !(known->flags & CMD_WRITE) && !merge_refusal_of(known->name))
        lens_read(c);
    else
        ring_refuse(c);
    if (row && is_of_ring(row->name) && c->failed == ERR_MALFORMED) refuse_malformed(c, from);
}

static enum machine_growth growth_of(const str *argv, u32 argc)
{
    if (argc > 3 && str_is_word(argv[0], "ring.see")) return kv_command_growth(argv + 3, argc - 3);
    const struct row *row = argc ? find(argv[0]) : NULL;
    if (!row || !is_of_ring(row->name)) return kv_command_growth(argv, argc);
    if (str_is_word(argv[0], "ring.forget") || str_is_word(argv[0], "ring.end"))
        return GROWTH_FREES;
    if (argc > 1 && str_is_word(argv[0], "ring.merge") && ring_news_only_remove(argv[1]))
        return GROWTH_FREES;
    return GROWTH_UNKNOWN;
}

enum machine_growth ring_growth(const struct machine *m, const struct entry *e)
{
    struct reader in = reader_of(e->body);
    struct entry_command words;

    (void)m;
    if (e->op != ENTRY_COMMAND || entry_decode_command(&in, &words)) return GROWTH_ADDS;
    enum machine_growth growth = growth_of(words.argv, words.argc);
    entry_command_done(&words);
    return growth;
}

/* ---- keys of commands ---- */

void ring_open(struct ring_call *c, str key, struct ring_key *k)
{
    struct buf prefix = {0};

    ring_prefix(key, &prefix);
    ring_key_open(c, buf_str(&prefix), k);
    buf_done(&prefix);
}

bool ring_open_for_write(struct ring_call *c, str key, u8 shape, struct ring_key *k)
{
    ring_open(c, key, k);
    if (c->ring->has_generations) {
        bool sets_string = shape == RING_STRING &&
                           c->entry->flags & ENTRY_LATEST; /* voids older TTLs */
        k->may_open = !k->type && !sets_string;
        k->item_count = c->item_count;
    } else if (k->had_type && !k->type) {
        ring_remove_ended(c, buf_str(&k->prefix), k->end_us);
        ring_key_close(c, k);
        ring_open(c, key, k);
    }
    if (!k->type || k->type == shape) return !c->failed;
    resp_error(&c->w, RING_WRONG_TYPE);
    ring_key_close(c, k);
    return false;
}

bool ring_get_i64(struct ring_call *c, str arg, i64 *out)
{
    if (str_to_i64(arg, out)) return true;
    resp_error(&c->w, "ERR value is not an integer or out of range");
    return false;
}
