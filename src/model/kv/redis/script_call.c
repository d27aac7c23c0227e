/* A script at work on a keyspace: its commands run by the ordinary handlers on the caller's view, so
 * it sees what it wrote, and all of it is one entry. */
#include "model/kv/redis/scripts.h"

#include "base/mutant.h"
#include "model/kv/redis/blocking.h"
#include "model/kv/redis/context.h"
#include "model/kv/redis/covers.h"
#include "model/kv/redis/levels.h"
#include "model/kv/redis/origins.h"
#include "model/kv/redis/prepare.h"
#include "model/kv/redis/rehearsal.h"
#include "model/kv/redis/remote.h"
#include "model/kv/redis/rights_question.h"
#include "model/kv/redis/samples.h"
#include "model/kv/redis/script_context.h"
#include "model/kv/redis/sort_pattern.h"
#include "model/kv/redis/stopped.h"
#include "model/kv/redis/subscriptions.h"
#include "model/kv/state.h"
#include "replica/machine/parcel.h"

#define STEPS_PER_STEP 10 /* steps of a script for one of the view */
#define STEPS_MAX      ((u64)5000000)
#define CALL_STEPS     5 /* what finding and answering a command takes beside its own steps */

struct host {
    struct kv_call *caller;
    u64 before; /* steps of the view when the script began */
    const struct script_engine *engine;
    u8 db; /* SELECT in a script is its own */
    u32 key_count;
    bool read_only;
    bool no_memory;      /* nothing that takes some may be its first change */
    bool lacked_space;   /* ENTRY_NO_SPACE has stopped the script */
    bool met_lock;       /* of a transaction over partitions, on a key that KEYS had not named */
    bool left_partition; /* it used a key of another one */
    const struct redis_command *unavailable; /* it called this, which needs all keys in one place */
    const struct feed_subscription *full;    /* it wrote a key of this, whose backlog is full */
    struct buf stop; /* the error by which the origin, a PUBSUB or a contract's rule stopped it */
};

/* A read is never replayed, so it follows the newest rules. */
static enum script_api api_of(const struct view *v)
{
    if (v->old_rules) return SCRIPT_API_1;
    return v->has_rules_3 || !v->applying ? SCRIPT_API_3 : SCRIPT_API_2;
}

struct script_engine *kv_script_engine(const struct kv_call *c)
{
    struct script_engine *e = script_engine_idle(c->machine->engine, view_meter(c->view));

    script_engine_use(e, api_of(c->view));
    return e;
}

/* ---- commands that a connection answers elsewhere ---- */

static void local_ping(struct kv_call *c)
{
    if (c->argc == 1)
        resp_simple(&c->w, "PONG");
    else
        resp_bulk(&c->w, c->argv[1]);
}

static void local_echo(struct kv_call *c) { resp_bulk(&c->w, c->argv[1]); }

/* All replicas must see the same: the entry's. */
static void local_time(struct kv_call *c)
{
    resp_array(&c->w, 2);
    resp_bulk_integer(&c->w, (i64)(c->view->now_us / 1000000));
    resp_bulk_integer(&c->w, (i64)(c->view->now_us % 1000000));
}

static void local_select(struct kv_call *c)
{
    if (kv_get_db(c, c->argv[1], &c->db)) kv_reply_ok(c);
}

/* What test suites call: they look at how a script sees each type, and whether time stands still in one.
 * It does, so SLEEP takes none: all replicas would wait. No other DEBUG runs in a script. */
static void local_debug(struct kv_call *c)
{
    if (str_is_word(c->argv[1], "protocol"))
        kv_reply_sample(&c->w, c->argv[2]);
    else if (str_is_word(c->argv[1], "sleep"))
        kv_reply_ok(c);
    else
        resp_error(&c->w, "ERR This Redis command is not allowed from script");
}

/* They leave when the entry's reply is where its client is. How many will get them no replica can say. */
static void publish(struct kv_call *c, u8 kind)
{
    parcel_put(&c->machine->messages,
               &(struct parcel_message){kind, c->machine->nth, c->argv[1], c->argv[2]});
    resp_integer(&c->w, 0);
}

static void local_publish(struct kv_call *c) { publish(c, PARCEL_CHANNEL); }
static void local_spublish(struct kv_call *c) { publish(c, PARCEL_SHARD_CHANNEL); }

/* WAIT and WAITAOF do not block here, and nobody has acknowledged what the running script wrote. */
static void local_wait(struct kv_call *c)
{
    const char *problem;
    i64 wanted;
    u64 ms;

    for (u32 i = 1; i + 1 < c->argc; i++)
        if (!kv_get_i64(c, c->argv[i], &wanted)) return;
    if (!kv_blocking_whole_ms(c->argv[c->argc - 1], &ms, &problem)) {
        resp_errorf(&c->w, "ERR %s", problem);
        return;
    }
    if (c->argc > 3) resp_array(&c->w, c->argc - 2);
    for (u32 i = 2; i < c->argc; i++) resp_integer(&c->w, 0);
}

/* All replicas run the script, so it cannot be told what only one node knows. */
static void local_of_node(struct kv_call *c)
{
    resp_errorf(&c->w,
                "ERR This Redis command is not allowed from script: every replica runs the script, "
                "and '%s' would differ between them",
                c->command->name);
}

static void local_cluster(struct kv_call *c)
{
    if (c->argc == 3 && str_is_word(c->argv[1], "keyslot"))
        resp_integer(&c->w, store_slot(c->argv[2]));
    else
        local_of_node(c);
}

/* The fields by which scripts choose their commands; the version is that of redis.REDIS_VERSION. */
static void local_info(struct kv_call *c)
{
    bool has_server = c->argc == 1, has_replication = c->argc == 1;
    struct buf text = {0};

    for (u32 i = 1; i < c->argc; i++) {
        bool is_server = str_is_word(c->argv[i], "server");
        if (!is_server && !str_is_word(c->argv[i], "replication")) {
            local_of_node(c);
            return;
        }
        has_server |= is_server;
        has_replication |= !is_server;
    }
    if (has_server) buf_append_text(&text, "# Server\r\nredis_version:7.0.15\r\n");
    if (has_server && has_replication) buf_append_text(&text, "\r\n");
    if (has_replication) buf_append_text(&text, "# Replication\r\nrole:master\r\n");
    resp_verbatim_txt(&c->w, buf_str(&text));
    buf_done(&text);
}

static const struct redis_command locals[] = {
    {.name = "ping", .arity = -1, CMD_FAST, ACL_CONNECTION, .run = local_ping},
    {.name = "echo", .arity = 2, CMD_FAST, ACL_CONNECTION, .run = local_echo},
    {.name = "time", .arity = 1, CMD_FAST, .run = local_time},
    {.name = "select", .arity = 2, CMD_FAST, ACL_CONNECTION, .run = local_select},
    {.name = "debug", .arity = 3, CMD_ADMIN, .run = local_debug},
    {.name = "publish", .arity = 3, CMD_FAST | CMD_WRITE, ACL_PUBSUB, .run = local_publish},
    {.name = "spublish", .arity = 3, CMD_FAST | CMD_WRITE, ACL_PUBSUB, .run = local_spublish},
    {.name = "wait", .arity = 3, 0, ACL_CONNECTION, .run = local_wait, .level = 3},
    {.name = "waitaof", .arity = 4, 0, ACL_CONNECTION, .run = local_wait, .level = 3},
    {.name = "info", .arity = -1, 0, ACL_DANGEROUS, .run = local_info, .level = 3},
    {.name = "cluster", .arity = -2, .run = local_cluster, .level = 3},
    /* These choose where a connection's next commands go; a script's go nowhere else. */
    {.name = "asking", .arity = 1, CMD_FAST, ACL_CONNECTION, .run = kv_reply_ok, .level = 3},
    {.name = "readonly", .arity = 1, CMD_FAST, ACL_CONNECTION, .run = kv_reply_ok, .level = 3},
    {.name = "readwrite", .arity = 1, CMD_FAST, ACL_CONNECTION, .run = kv_reply_ok, .level = 3},
    {.name = "command", .arity = -1, 0, ACL_CONNECTION, .run = local_of_node, .level = 3},
    {.name = "lastsave", .arity = 1, CMD_FAST, .run = local_of_node, .level = 3},
    {.name = "pubsub", .arity = -2, 0, ACL_PUBSUB, .run = local_of_node, .level = 3},
    {.name = "slowlog", .arity = -2, CMD_ADMIN, .run = local_of_node, .level = 3},
};

/* What Redis has and scripts may not use; here they are the doors', so there are no rows of them. */
static const char *const refused[] = {
    "acl",       "asking",       "auth",     "client",       "cluster", "config",   "discard",
    "exec",      "failover",     "function", "hello",        "latency", "module",   "monitor",
    "multi",     "psubscribe",   "psync",    "punsubscribe", "quit",    "replconf", "replicaof",
    "reset",     "role",         "save",     "shutdown",     "slaveof", "slowlog",  "ssubscribe",
    "subscribe", "sunsubscribe", "sync",     "unsubscribe",  "unwatch", "wait",     "watch"};

static const struct redis_command *find(const struct host *h, const str *argv, u32 argc)
{
    static const struct redis_command not_allowed = {.flags = CMD_NOSCRIPT};
    bool old_rules = h->caller->view->old_rules;
    const struct redis_command *cmd = command_by_rules(command_of(&kv_commands, argv, argc),
                                                       old_rules);

    /* A script can store an error's text, and no entry tells level 3 from a later level. */
    if (cmd && cmd->level > 3) return NULL;
    if (!cmd && h->caller->context && argc > 1 && str_is_word(argv[0], "pubsub"))
        return script_pubsub_row(argv[1]);
    for (size_t i = 0; !cmd && i < ARRAY_LEN(locals); i++)
        if (str_is_word(argv[0], locals[i].name)) cmd = command_by_rules(&locals[i], old_rules);
    for (size_t i = 0; !cmd && i < ARRAY_LEN(refused); i++)
        if (str_is_word(argv[0], refused[i])) cmd = &not_allowed;
    if (cmd && cmd->flags & CMD_CONTAINER && argc > 1) return NULL; /* no such subcommand */
    return cmd;
}

static bool knows(void *context, const str *argv, u32 argc) { return find(context, argv, argc); }

/* ---- redis.call ---- */

/* Keys of other partitions are not here, whatever the script was told. */
static bool is_ours(const struct kv_call *c, const struct redis_command *cmd)
{
    const struct kv *kv = c->machine->kv;

    if (LIKELY(kv_has_all_keys(kv) && !kv->lacks)) return true;
    if (!command_has_keys(cmd)) return !cmd->group || cmd->flags & CMD_ANYWHERE;
    /* Copies of single keys have no ranges, and their versions make no tokens. */
    if (kv->lacks && (cmd->run == cmd_q_scan || cmd->run == cmd_q_lock)) return false;
    struct key_walk k = command_keys(cmd, c->argv, c->argc);
    for (u32 at; command_next_key(&k, &at);)
        if (!kv_has_key(kv, c->argv[at])) return false;
    return true;
}

/* Whether the command uses a key of another partition, which a transaction could fetch. */
static bool has_key_elsewhere(const struct kv_call *c, const struct redis_command *cmd)
{
    const struct kv *kv = c->machine->kv;

    if (LIKELY(kv_has_all_keys(kv)) || !command_has_keys(cmd)) return false;
    for (u32 at = 0; cmd->run == cmd_sort && sort_next_pattern(c->argv, c->argc, &at);) {
        struct sort_pattern pattern = sort_pattern_of(c->argv[at]);
        if (!sort_pattern_is_ours(kv, &pattern)) return true;
    }
    return !is_ours(c, cmd);
}

/* False: the script ends and is undone, and no pcall catches that. A read-only script has
 * nothing to undo, so there an unavailable command fails by itself. */
static bool is_within_reach(struct host *h, const struct kv_call *c,
                            const struct redis_command *cmd)
{
    h->left_partition = has_key_elsewhere(c, cmd);
    if (!h->left_partition && !h->read_only && !is_ours(c, cmd)) h->unavailable = cmd;
    return !h->left_partition && !h->unavailable;
}

struct denial {
    u8 reason; /* enum auth_reason; 0: there is no denial */
    str object;
};

static bool user_may(const struct kv_call *c, const struct redis_command *cmd, const str *argv,
                     u32 argc, struct denial *out)
{
    struct rights_question q;
    struct auth_verdict v;

    if (LIKELY(!c->asker)) return true;
    rights_question_init_by_rules(&q, cmd, argv, argc, c->view->old_rules);
    if (cmd->run == local_publish || cmd->run == local_spublish) {
        q.request.categories &= ~(u32)ACL_WRITE; /* here it is an entry's, in Redis nobody's */
        q.request.channels = argv + 1;
        q.request.channel_count = 1;
    }
    bool may = auth_may(c->asker, &q.request, NULL, &v);
    if (!may) {
        out->reason = (u8)v.reason;
        out->object = v.reason == AUTH_KEY_DENIED       ? q.request.keys[v.at].name
                      : v.reason == AUTH_CHANNEL_DENIED ? argv[1]
                                                        : q.request.command;
    }
    rights_question_done(&q);
    return may;
}

static bool may(void *context, const str *argv, u32 argc)
{
    const struct host *h = context;
    const struct redis_command *cmd = find(h, argv, argc);

    if (cmd && cmd->run == cmd_q_feed_ack && argc > 4) return true; /* a wrong arity at level 3 */
    return !cmd || !command_takes_by_rules(cmd, argc, h->caller->view->old_rules) ||
           user_may(h->caller, cmd, argv, argc, &(struct denial){0});
}

static const char *why_not(const struct host *h, const struct kv_call *c,
                           const struct redis_command *cmd, struct denial *denial)
{
    if (!cmd) return "ERR Unknown Redis command called from script";
    /* The handlers of blocking commands never wait. Their rows keep the flag of Redis 7.0. */
    bool is_blocking = cmd->flags & CMD_BLOCKING && !c->view->old_rules;
    if (cmd->flags & CMD_NOSCRIPT && !is_blocking)
        return "ERR This Redis command is not allowed from script";
    if (!command_takes_by_rules(cmd, c->argc, c->view->old_rules))
        return "ERR Wrong number of args calling Redis command from script";
    if (!user_may(c, cmd, c->argv, c->argc, denial))
        return ""; /* script_reply_denied has the text */
    if (cmd->flags & CMD_WRITE && h->read_only)
        return "ERR Write commands are not allowed from read-only scripts.";
    if (cmd->flags & CMD_DENYOOM && h->no_memory)
        return "OOM command not allowed when used memory > 'maxmemory'.";
    return NULL;
}

/* Keys that a script was given were free before it began. */
static bool meets_lock(const struct kv_call *c)
{
    return kv_txns_hold(kv_txns(c->machine->kv)) && !MUTANT(script_passes_locks) &&
           kv_command_waits_for_txn(c->machine->kv, c->db, c->argv, c->argc);
}

/* False: the script ends, and is undone. A commit has the locks that its rehearsal found it to need. */
static bool may_use_keys(struct host *h, const struct kv_call *c, const struct redis_command *cmd)
{
    enum kv_script_need need = KV_NEEDS_NOTHING;

    if (UNLIKELY(c->machine->kv->images != NULL) && (h->full = subscriptions_refuse(c, cmd)))
        return false;
    if (UNLIKELY(h->caller->rehearsal != NULL))
        need = rehearsal_admit(h->caller->rehearsal, c, cmd);
    else if (!h->caller->told_ver && UNLIKELY(meets_lock(c)))
        need = KV_NEEDS_LOCKED_KEY;
    h->met_lock = need == KV_NEEDS_LOCKED_KEY;
    h->left_partition = need == KV_NEEDS_OTHER_KEYS;
    if (need != KV_NEEDS_NOTHING) return false;
    return LIKELY(!c->machine->kv->origin) ||
           !origin_stops(c, cmd, h->caller->told_ver != 0, &(struct resp_writer){&h->stop, 2});
}

static bool is_declared(const struct host *h, str key)
{
    for (u32 i = 0; i < h->key_count; i++)
        if (str_equal(h->caller->argv[3 + i], key)) return true;
    return false;
}

/* The caller of a contract chooses the declared keys and the access rules. Neither may steer the
 * contract: an undeclared key would read as missing, and pcall would hide a denied command. */
static bool stops_contract(struct host *h, const struct kv_call *c, const struct redis_command *cmd,
                           const char *refusal, const struct denial *denial)
{
    struct resp_writer w = {&h->stop, 2};

    if (denial->reason && !MUTANT(ledger_contract_outlives_denial))
        resp_errorf(&w, "NOPERM the user may not run '%s' with these arguments; nothing was done",
                    cmd->name);
    if (refusal || !command_has_keys(cmd) || MUTANT(ledger_contract_reads_undeclared))
        return h->stop.len;
    struct key_walk k = command_keys(cmd, c->argv, c->argc);
    for (u32 at; !h->stop.len && command_next_key(&k, &at);)
        if (!is_declared(h, c->argv[at]))
            resp_error(&w, "ERR a contract may use only the keys that its call declares; nothing "
                           "was done");
    return h->stop.len;
}

static void tell(const struct kv_call *c, const struct redis_command *cmd, bool is_rejected,
                 size_t from)
{
    const struct kv_script_watch *w = c->machine->watch;

    if (cmd && cmd->group && w && w->called)
        w->called(w->context, cmd, c->db, c->argv, c->argc,
                  is_rejected ? STR(KV_CALL_REJECTED)
                              : str_from(buf_bytes(c->w.out) + from, c->w.out->len - from));
}

static bool call(void *context, const str *argv, u32 argc, u8 proto, struct buf *reply, u64 *steps)
{
    struct host *h = context;
    struct view *v = h->caller->view;
    u64 before = v->steps = h->before + script_steps(h->engine) / STEPS_PER_STEP;
    size_t from = reply->len;
    struct kv_call c = {.machine = h->caller->machine,
                        .view = v,
                        .argv = argv,
                        .argc = argc,
                        .db = h->db,
                        .by_script = true,
                        .has_subjects = h->caller->has_subjects,
                        .asker = h->caller->asker,
                        .context = h->caller->context,
                        .w = {reply, proto}};
    const struct redis_command *cmd = find(h, argv, argc);
    struct denial denial = {0};
    const char *refusal = why_not(h, &c, cmd, &denial);

    if (UNLIKELY(c.machine->contract_caller.len) && stops_contract(h, &c, cmd, refusal, &denial))
        return false;
    if (!refusal && !v->old_rules && !MUTANT(script_stops_at_another_partition) &&
        UNLIKELY(!is_within_reach(h, &c, cmd)))
        return false;
    if (!refusal && !is_ours(&c, cmd)) refusal = KV_SCRIPT_NOT_LOCAL;
    if (!cmd && !c.context && str_is_word(argv[0], "pubsub")) {
        /* The text of apply rules 1. A script can store it, so it keeps the page's former path. */
        resp_errorf(&c.w, "ERR unknown command '%.*s': not supported yet, see docs/%s",
                    STR_ARG(argv[0]), "redis.md");
    } else if (denial.reason) {
        script_reply_denied(h->caller, &c, denial.reason, denial.object);
    } else if (refusal) {
        resp_error(&c.w, refusal);
    } else if (cmd->flags & CMD_PUBSUB && !cmd->run) {
        if (!script_call_pubsub(&c, &h->stop)) return false;
    } else if (cmd >= locals && cmd < locals + ARRAY_LEN(locals)) {
        c.command = cmd;
        cmd->run(&c);
        h->db = c.db;
    } else if (UNLIKELY(h->caller->no_space) && cmd->flags & CMD_DENYOOM && !v->settles) {
        h->lacked_space = true; /* `settles` counts the flushes that no rollback can undo */
        return false;
    } else if (!may_use_keys(h, &c, cmd)) {
        return false;
    } else {
        c.machine->script_read |= (cmd->flags & CMD_READONLY) != 0;
        if (cmd->flags & CMD_WRITE) h->no_memory = false;
        view_tire(v, CALL_STEPS);
        kv_run(&c);
        if (c.context && c.context->tracks && cmd->flags & CMD_READONLY)
            script_note_read(h->caller, &c, h->key_count);
    }
    if (!h->caller->rehearsal) tell(&c, cmd, refusal != NULL, from);
    *steps = (v->steps - before) * STEPS_PER_STEP;
    return !v->failed && !v->need_tick && !v->is_long && view_charge(v, 0);
}

/* ---- a call ---- */

/* What the view may still take, from when the script began. */
static u64 steps_max(const struct kv_call *c, u64 before)
{
    u64 left = c->view->steps_max - u64_min(before, c->view->steps_max);

    if (!c->view->applying) {
        u64 turn = kv_options(c->machine->kv)->turn_steps;
        bool rests = turn && (c->view->is_short || c->view->rest);
        return rests ? (c->view->steps - before + turn) * STEPS_PER_STEP : STEPS_MAX;
    }
    return left < UINT64_MAX / (2 * STEPS_PER_STEP) ? (left + 1) * STEPS_PER_STEP - 1 : UINT64_MAX;
}

static u64 more(void *context, u64 steps)
{
    struct host *h = context;
    struct view *v = h->caller->view;

    v->steps = h->before + steps / STEPS_PER_STEP;
    v->held_bytes = script_heap_bytes(h->engine);
    if (v->rest) v->rest(v);
    bool goes_on = v->applying ? view_charge(v, 0) : v->rest && !v->failed;
    return goes_on ? steps_max(h->caller, h->before) : 0;
}

static const char *what_is_left(bool settled)
{
    return settled ? "what it did up to its last FLUSHALL, FLUSHDB or SWAPDB stays"
                   : "nothing was done";
}

static void reply_locked(struct kv_call *c, bool settled)
{
    resp_errorf(&c->w, KV_SCRIPT_MET_LOCK "; %s", what_is_left(settled));
}

static void reply_end(struct kv_call *c, enum script_end end, bool settled)
{
    const char *left = what_is_left(settled);

    switch (end) {
    case SCRIPT_DONE:
    case SCRIPT_NOT_COMPILED: return;
    case SCRIPT_OUT_OF_MEMORY:
        resp_errorf(&c->w,
                    "TOOBIG limit=script.memory the script took more than %zu MiB of memory; %s",
                    SCRIPT_MEMORY_MAX / MIB, left);
        return;
    case SCRIPT_OUT_OF_ROOM:
        resp_errorf(&c->w,
                    "TOOBIG limit=command.reply-bytes the reply of this script has more than %zu "
                    "bytes; %s",
                    kv_reply_bytes_max(c->machine->kv), left);
        return;
    default: resp_errorf(&c->w, "TOOBIG limit=command.steps the script took too long; %s", left);
    }
}

bool kv_script_keys(struct kv_call *c, const char *not_a_number, u32 *out)
{
    i64 keys;

    if (!str_to_i64(c->argv[2], &keys))
        resp_error(&c->w, not_a_number);
    else if (keys > (i64)c->argc - 3)
        resp_error(&c->w, "ERR Number of keys can't be greater than number of args");
    else if (keys < 0)
        resp_error(&c->w, "ERR Number of keys can't be negative");
    else
        return *out = (u32)keys, true;
    return false;
}

void kv_script_refuse_writer(struct kv_call *c)
{
    resp_error(&c->w, "ERR Can not execute a script with write flag using *_ro command.");
}

bool kv_script_run(struct kv_call *c, const struct kv_script *which)
{
    bool no_memory = c->no_memory && !(which->flags & SCRIPT_ALLOW_OOM) && !which->read_only;
    struct script_engine *engine = kv_script_engine(c);
    struct view *v = c->view;
    struct host h = {.caller = c,
                     .before = v->steps,
                     .engine = engine,
                     .key_count = which->keys,
                     .db = c->db,
                     .read_only = which->read_only,
                     .no_memory = no_memory};
    struct script_host host = {&h, call, knows, may, more, kv_answers_as(c, REDIS_7_4)};
    struct script s = {.name = which->name,
                       .sha = which->sha,
                       .body = which->body,
                       .function = which->function,
                       .caller = c->machine->contract_caller,
                       .keys = c->argv + 3,
                       .key_count = which->keys,
                       .args = c->argv + 3 + which->keys,
                       .arg_count = c->argc - 3 - which->keys,
                       .seed = c->view->seed,
                       .steps_max = steps_max(c, h.before),
                       .reply_bytes_max = kv_reply_bytes_max(c->machine->kv)};
    u64 mark = v->applying ? view_mark(v) : 0;
    u32 settles = v->settles;
    size_t messages = c->machine->messages.len, from = c->w.out->len;

    if (no_memory && which->has_flags) {
        resp_error(&c->w, "OOM allow-oom flag is not set on the script, can not run it when used "
                          "memory > 'maxmemory'");
        return false;
    }
    if (script_stops_at_probe(c, which->body)) return false;
    if (!c->has_notes && !v->rest) buf_done(&c->machine->script_notes); /* an earlier request's */
    enum script_end end = script_run(engine, &s, &host, &c->w);
    bool is_spent_by_call = end == SCRIPT_STOPPED && v->steps > v->steps_max && !v->old_rules;
    v->steps = h.before + script_steps(engine) / STEPS_PER_STEP;
    /* One of its commands met a limit, and the script did not catch the error. Or its own reply is
     * the one upon which a gateway runs it again. */
    str reply = c->w.out->len ? str_from(buf_bytes(c->w.out) + from, c->w.out->len - from)
                              : STR("");
    bool is_stopped = end == SCRIPT_DONE && !v->old_rules &&
                      (kv_reply_is_stop(reply) || kv_script_need_of(reply) == KV_NEEDS_TEXT);
    if ((end > SCRIPT_NOT_COMPILED || is_stopped) && v->applying) {
        if (!h.lacked_space || !MUTANT(refused_script_keeps_delete)) view_back(v, mark);
        buf_truncate(&c->machine->messages, messages);
        if (c->machine->remote) c->machine->remote->has_undone_script = true;
    }
    if (UNLIKELY(is_stopped)) kv_reply_stop(&c->w, from, from);
    if (UNLIKELY(h.stop.len)) {
        buf_append_str(c->w.out, buf_str(&h.stop));
        buf_done(&h.stop);
        return true;
    }
    if (UNLIKELY(h.lacked_space)) {
        resp_error(&c->w, "OOM the script adds data while the disks or the disk-quota are full; "
                          "nothing was done");
        return true;
    }
    if (UNLIKELY(h.left_partition)) {
        resp_error(&c->w, KV_SCRIPT_NOT_LOCAL "; nothing was done");
        return true;
    }
    if (UNLIKELY(h.unavailable != NULL)) {
        resp_errorf(&c->w,
                    KV_SCRIPT_NOT_LOCAL ": a script can call '%s' only in a linearizable keyspace "
                                        "with one partition; nothing was done",
                    h.unavailable->name);
        return true;
    }
    if (UNLIKELY(h.full != NULL)) {
        subscription_reply_full(c, h.full);
        return true;
    }
    if (UNLIKELY(h.met_lock)) {
        reply_locked(c, v->settles != settles);
        return true;
    }
    v->is_long |= v->is_short && (end == SCRIPT_OUT_OF_STEPS || is_spent_by_call);
    if (v->is_long || v->is_over) return false;
    reply_end(c, end, v->settles != settles);
    return end != SCRIPT_NOT_COMPILED;
}
