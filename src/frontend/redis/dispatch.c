/* See dispatch.h. The order of checks and the error sentences are those of Redis 7.0. */
#include "frontend/redis/dispatch.h"

#include "base/mem.h"
#include "base/mutant.h"
#include "frontend/redis/audit_data.h"
#include "frontend/redis/commands/feed_sizes.h"
#include "frontend/redis/commands/subjects.h"
#include "frontend/redis/commands/subscription_rights.h"
#include "frontend/redis/extension.h"
#include "frontend/redis/pubsub/backlog.h"
#include "model/kv/redis/call.h"
#include "model/kv/redis/levels.h"
#include "model/kv/redis/refusals.h"
#include "model/kv/redis/restore_subscriptions.h"
#include "frontend/redis/blocking.h"
#include "frontend/redis/commands/fence.h"
#include "frontend/redis/commands/fetch.h"
#include "frontend/redis/commands/indexes.h"
#include "frontend/redis/commands/pubsub.h"
#include "frontend/redis/commands/queued_queries.h"
#include "frontend/redis/commands/search.h"
#include "frontend/redis/commands/thinking.h"
#include "frontend/redis/commands/transaction.h"
#include "frontend/redis/cut.h"
#include "frontend/redis/quotas.h"
#include "frontend/redis/direct_read.h"
#include "frontend/redis/etcd_keys.h"
#include "frontend/redis/monitor.h"
#include "frontend/redis/pipeline_order.h"
#include "frontend/redis/place.h"
#include "frontend/redis/rights.h"
#include "frontend/redis/script_pubsub.h"
#include "frontend/redis/script_retry.h"
#include "frontend/redis/together.h"
#include "frontend/redis/unsupported.h"
#include "frontend/redis/version.h"

#include <stdio.h>

enum { ENTRY_BLOCK_BYTES = 64 * 1024, SAMPLED_KEYS_MAX = 16 };

static const struct redis_command rows[] = {
#define COMMAND   REDIS_COMMAND_ROW
#define CONTAINER REDIS_CONTAINER_ROW
#include "frontend/redis/commands.def"
    {0},
};

struct command_table door_commands = {rows, ARRAY_LEN(rows) - 1};

const struct redis_command *redis_command_find(str name)
{
    const struct redis_command *cmd = command_find(&kv_commands, name);

    return cmd ? cmd : command_find(&door_commands, name);
}

const struct redis_command *redis_next_sub(const struct redis_command *row)
{
    const struct redis_command *next = command_next_sub(row);
    str container = str_from(row->name, strcspn(row->name, "|"));

    if (next || redis_call_number(row) >= kv_commands.count) return next;
    const struct redis_command *twin = command_find(&door_commands, container);
    return twin ? command_next_sub(twin) : NULL;
}

const struct redis_command *redis_sub(const struct redis_command *container, str word)
{
    const struct redis_command *sub = container;

    while ((sub = redis_next_sub(sub)))
        if (str_is_word(word, sub->name + strlen(container->name) + 1)) return sub;
    return NULL;
}

/* --- refusing --- */

/* An acknowledgement from outside would make a consumer miss changes without a word. */
static const char *internal_refusal(const struct client *c, const struct redis_command *cmd,
                                    const str *argv, u32 argc)
{
    bool steers_subscription = cmd->run == cmd_q_feed_ack || cmd->run == cmd_q_feed_backfill ||
                               cmd->run == cmd_q_feed_subscribe;

    if (c->is_internal) return NULL;
    if (steers_subscription && argc > 2 && str_begins(argv[2], STR(SUBSCRIPTION_CONSUMER_PREFIX)))
        return "ERR names that begin with consumer: belong to triggers, views and processors";
    return cmd->flags & CMD_INTERNAL ? "ERR only the nodes themselves send this command" : NULL;
}

/* Of a command that this client or this keyspace does not have at all, or NULL. */
static const char *command_refusal(const struct client *c, const struct redis_command *cmd,
                                   const str *argv, u32 argc)
{
    const char *refusal = internal_refusal(c, cmd, argv, argc);

    return refusal ? refusal : redis_subjects_refusal(c, cmd, argv, argc);
}

/* A refused EXEC ends its transaction, any other refused command spoils it. */
static void spoil_transaction(struct call *call, const char *exec_text)
{
    if (exec_text)
        redis_transaction_drop(call->client);
    else
        redis_transaction_flag(call->client);
}

/* A browser, which can be made to send a body of commands here: POST, or any other method by its
 * second line or its first. */
static bool is_http(const struct call *call)
{
    str name = call->argv[0], last = call->argv[call->argc - 1];

    if (str_is_word(name, "post") || str_is_word(name, "host:")) return true;
    return call->argc == 3 && last.len > 5 && mem_equal(last.at, "HTTP/", 5);
}

static void put_unknown_command(const struct call *call, struct resp_writer *w)
{
    str shown = str_from(call->argv[0].at, size_min(call->argv[0].len, 128));

    if (call->argc == 1 && redis_version(call->door) >= REDIS_8_8)
        resp_errorf(w, "ERR unknown command '%.*s'", STR_ARG(shown));
    else
        command_reply_unknown(w, call->argv, call->argc);
}

static void refuse_unknown(struct call *call)
{
    if (is_http(call)) {
        redis_client_drop(call->client, "sent HTTP to the Redis port; use the admin port");
        return;
    }
    struct resp_writer w = redis_reply_begin(call->client);

    if (redis_transaction_is_open(call->client) && redis_is_barred_in_multi(call->argv[0]))
        resp_error(&w, "ERR Command not allowed inside a transaction");
    else if (!redis_reply_unsupported(&w, call->argv[0]))
        put_unknown_command(call, &w);
    redis_reply_end(call->client, &w, call->request_bytes);
    spoil_transaction(call, NULL);
}

static void refuse_subcommand(struct call *call)
{
    struct resp_writer w = redis_reply_begin(call->client);

    if (!redis_reply_unsupported_sub(&w, call->command, call->argv[1]))
        command_reply_unknown_sub(&w, call->command, call->argv[1]);
    redis_reply_end(call->client, &w, call->request_bytes);
    spoil_transaction(call, NULL);
}

static void refuse_arity(struct call *call)
{
    const char *name = call->command->name;
    bool is_exec = strcmp(name, "exec") == 0;
    struct resp_writer w = redis_reply_begin(call->client);

    resp_errorf(&w, "%swrong number of arguments for '%s' command",
                is_exec ? "EXECABORT Transaction discarded because of: " : "ERR ", name);
    redis_reply_end(call->client, &w, call->request_bytes);
    spoil_transaction(call, is_exec ? name : NULL);
}

static bool refuse_with(struct call *call, const char *text)
{
    struct resp_writer w = redis_reply_begin(call->client);

    resp_error(&w, text);
    redis_reply_end(call->client, &w, call->request_bytes);
    spoil_transaction(call, NULL);
    return false;
}

/* Of the command that begins at argument `from`. */
static struct command_need need_of(const struct call *call, const struct redis_command *cmd,
                                   u32 from)
{
    struct command_need need = command_need_of(cmd, call->argv + from, call->argc - from);

    /* Registers and ledgers have SET IFEQ at every level. */
    if (call->client->keyspace->single_key && str_is_word(need.option, "ifeq"))
        return command_need_of(cmd, call->argv + from, 3);
    return need;
}

/* Nodes of an older program may read the log still. Before the map is here nobody knows. */
static bool is_too_new(const struct call *call, const struct redis_command *cmd, u32 from)
{
    const struct self *self = call->door->self;
    const struct core *map = routes_map(call->door->routes);
    u32 level = map ? core_cluster(map)->version : node_level_max(&self->config);

    if (UNLIKELY(!map) && routes_map_is_awaited(call->door->routes)) level = QUORATE_LEVEL_MIN;
    return level < QUORATE_LEVEL_MAX && need_of(call, cmd, from).level > level;
}

static void say_too_new(const struct call *call, const struct redis_command *cmd, u32 from,
                        struct resp_writer *w)
{
    struct command_need need = need_of(call, cmd, from);

    if (!routes_map(call->door->routes) && routes_map_is_awaited(call->door->routes))
        resp_error(w, redis_absent_text);
    else
        resp_errorf(w,
                    "ERR '%s%s%.*s' needs level %u, and the cluster is at a lower format level; "
                    "upgrade all nodes, then run `quorate version raise`",
                    cmd->name, need.option.len ? " ... " : "", STR_ARG(need.option), need.level);
}

const struct redis_command *redis_inner_command(struct call *call, u32 from)
{
    const str *argv = call->argv + from;
    const struct redis_command *cmd = command_of(&kv_commands, argv, call->argc - from);
    const char *refusal = cmd ? command_refusal(call->client, cmd, argv, call->argc - from) : NULL;
    struct call inner = {.door = call->door,
                         .client = call->client,
                         .command = cmd,
                         .argv = argv,
                         .argc = call->argc - from};
    char error[OVERSIZE_ERROR_BYTES];

    if (redis_policies_check(call, CALL_WRAPPER, &call->w) == POLICY_REFUSED) return NULL;
    if (cmd && !refusal && redis_policies_check(&inner, CALL_INNER, &call->w) == POLICY_REFUSED)
        return NULL;
    if (refusal)
        resp_error(&call->w, refusal);
    else if (!cmd)
        resp_errorf(&call->w, "ERR %s takes only commands on keys, not '%.*s'", call->command->name,
                    (int)size_min(argv[0].len, 64), (const char *)argv[0].at);
    else if (!command_takes(cmd, call->argc - from))
        resp_errorf(&call->w, "ERR wrong number of arguments for '%s' command", cmd->name);
    else if (is_too_new(call, cmd, from))
        say_too_new(call, cmd, from, &call->w);
    else if (redis_oversize_value(call->client, cmd, argv, call->argc - from, error))
        resp_error(&call->w, error);
    else if ((MUTANT(access_wrapped_command_unchecked) ||
              redis_rights_allow(call, cmd, argv, call->argc - from, &call->w)) &&
             redis_fence_lets(call, cmd, argv,
                              redis_is_fenced(call->command, call->argc) ? call->argv[1] : STR(""),
                              &call->w)) {
        redis_audit_begin(call, cmd, argv, call->argc - from);
        if (!MUTANT(audit_misses_wrapped_command))
            redis_audit_data(call->client, cmd, argv, call->argc - from);
        return cmd;
    }
    return NULL;
}

static bool refuse_newer(struct call *call)
{
    struct resp_writer w = redis_reply_begin(call->client);

    say_too_new(call, call->command, 0, &w);
    redis_reply_end(call->client, &w, call->request_bytes);
    spoil_transaction(call, NULL);
    return false;
}

/* What a client may ask that only listens. */
static bool is_for_listeners(const struct redis_command *cmd)
{
    static void (*const all[])(struct call *) = {
        door_subscribe,    door_psubscribe, door_ssubscribe, door_unsubscribe, door_punsubscribe,
        door_sunsubscribe, door_ping,       door_quit,       door_reset};

    for (u32 i = 0; i < ARRAY_LEN(all); i++)
        if (cmd->serve == all[i]) return true;
    return false;
}

static bool refuse_listener(struct call *call)
{
    bool is_exec = call->command->serve == door_exec;
    struct resp_writer w = redis_reply_begin(call->client);

    resp_errorf(
        &w,
        "%sCan't execute '%s': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET "
        "are allowed in this context",
        is_exec ? "EXECABORT Transaction discarded because of: " : "ERR ", call->command->name);
    redis_reply_end(call->client, &w, call->request_bytes);
    spoil_transaction(call, is_exec ? call->command->name : NULL);
    return false;
}

/* Takes over the error. */
static void reply_refusal(struct call *call, struct buf *error)
{
    struct resp_writer w = redis_reply_begin(call->client);

    buf_append_str(w.out, buf_str(error));
    redis_reply_end(call->client, &w, call->request_bytes);
    spoil_transaction(call, call->command->serve == door_exec ? "exec" : NULL);
    buf_done(error);
}

/* False: the refusal is replied. */
static bool check_user(struct call *call)
{
    struct buf refusal = {0};
    struct resp_writer scratch = {&refusal, call->client->settings.proto};

    if (!redis_rights_allow(call, call->command, call->argv, call->argc, &scratch)) {
        reply_refusal(call, &refusal);
        return false;
    }
    call->has_user_quota = !call->client->is_internal &&
                           quota_is_set(
                               access_quota(call->door->access, redis_principal(call->client)));
    return true;
}

/* A refusal is replied. */
static enum policy_verdict check_policies(struct call *call, enum call_path path)
{
    struct buf refusal = {0};
    struct resp_writer scratch = {&refusal, call->client->settings.proto};
    enum policy_verdict verdict = redis_policies_check(call, path, &scratch);

    if (verdict != POLICY_REFUSED) return verdict;
    if (path == CALL_DIRECT && redis_ends_transaction(call->command))
        redis_transaction_drop(call->client);
    reply_refusal(call, &refusal);
    return verdict;
}

/* False: the refusal is replied. */
static bool is_enabled(struct call *call)
{
    const char *refusal = command_refusal(call->client, call->command, call->argv, call->argc);

    if (call->command->flags & CMD_DEBUG && !call->door->config->debug_commands)
        refusal = "ERR DEBUG command not allowed. Start the node with --debug-commands on.";
    return !refusal || refuse_with(call, refusal);
}

/* Existence, subcommand, arity, permission. The subcommand takes its container's place in the call.
 * False: the error is replied. */
static bool check_call(struct call *call)
{
    if (UNLIKELY(!call->command)) {
        refuse_unknown(call);
        return false;
    }
    if (call->command->flags & CMD_CONTAINER && call->argc > 1) {
        const struct redis_command *sub = redis_sub(call->command, call->argv[1]);
        if (!sub) {
            refuse_subcommand(call);
            return false;
        }
        call->command = sub;
    }
    if (!command_takes(call->command, call->argc)) {
        refuse_arity(call);
        return false;
    }
    if (UNLIKELY(call->command->flags & (CMD_DEBUG | CMD_INTERNAL | CMD_ADMIN)) &&
        !is_enabled(call))
        return false;
    if (UNLIKELY(!access_is_open(call->door->access)) && !check_user(call)) return false;
    if (UNLIKELY(is_too_new(call, call->command, 0))) return refuse_newer(call);
    if (UNLIKELY(redis_client_only_listens(call->client)) && !is_for_listeners(call->command))
        return refuse_listener(call);
    if (call->command->flags & CMD_NO_MULTI && redis_transaction_is_open(call->client) &&
        !redis_is_query(call->command))
        return refuse_with(call, "ERR Command not allowed inside a transaction");
    if (UNLIKELY(routes_fresh(call->door->routes, call->client->keyspace)->checks_commands))
        return check_policies(call, CALL_PARSED) == POLICY_RUN;
    return true;
}

void redis_reply_bad_subcommand(struct call *call, const char *container)
{
    resp_errorf(&call->w,
                "ERR unknown subcommand or wrong number of arguments for '%.*s'. Try %s HELP.",
                (int)size_min(call->argv[1].len, 128), (const char *)call->argv[1].at, container);
}

/* --- running --- */

void redis_command_run(struct call *call)
{
    struct client *c = call->client;
    struct redis_door *d = call->door;
    /* What is little work takes less than the clock tells. */
    nanos began = call->command->flags & CMD_FAST ? 0 : env_mono(d->env);
    u64 errors = d->stats.errors;

    call->w = redis_reply_begin(c);
    call->command->serve(call);
    if (call->later) {
        redis_reply_leave(d);
        return;
    }
    redis_reply_end(c, &call->w, call->request_bytes);
    redis_calls_count(call, began, d->stats.errors > errors);
}

u8 redis_client_entry_flags(const struct client *c)
{
    return (c->settings.proto >= 3 ? ENTRY_RESP3 : 0) | c->keyspace->entry_flags;
}

/* Small writes share blocks: they stay in the log's tail one after the other, and leave it so. */
static struct rcbuf *write_entry_new(struct redis_door *d, size_t bytes)
{
    if (bytes > ENTRY_BLOCK_BYTES / 16) return rcbuf_new(bytes);
    struct rcbuf *r = d->entries ? rcblock_take(d->entries, bytes) : NULL;
    if (r) return r;
    rcblock_unref(d->entries);
    d->entries = rcblock_new(ENTRY_BLOCK_BYTES);
    return rcblock_take(d->entries, bytes);
}

struct rcbuf *redis_command_entry(struct redis_door *d, bool is_write, const struct entry *header,
                                  u8 db, const str *argv, u32 argc)
{
    struct entry h = *header;
    size_t body = 1 + 4;

    for (u32 i = 0; i < argc; i++) body += 4 + argv[i].len;
    h.body = str_from(NULL, body);
    struct rcbuf *entry = is_write ? write_entry_new(d, ENTRY_HEADER_BYTES + body)
                                   : rcbuf_new(ENTRY_HEADER_BYTES + body);
    struct buf out = {.data = entry->data, .cap = entry->len, .limit = entry->len};
    entry_encode_header(&h, &out);
    entry_encode_command(db, argv, argc, &out);
    assert(out.data == entry->data); /* it fitted exactly */
    assert(out.len == entry->len);
    return entry;
}

/* Most writes answer +OK or a number; SET ... GET is one that does not. */
static bool answers_briefly(const struct call *call)
{
    const struct redis_command *cmd = call->command;

    if (!(cmd->flags & CMD_WRITE) || cmd->flags & CMD_VALUE) return false;
    if (strcmp(cmd->name, "set")) return true;
    for (u32 i = 3; i < call->argc; i++)
        if (str_is_word(call->argv[i], "get")) return false;
    return true;
}

static void submit_elsewhere(const struct call *call, const struct entry *header,
                             const struct place *p)
{
    struct client *c = call->client;
    bool is_of_many = p->verdict == PLACE_EVERYWHERE || p->verdict == PLACE_APART;

    if (c->keyspace->single_key && is_of_many) {
        struct resp_writer refusal = redis_reply_begin(c);
        refuse_several_keys(call->command->name, &refusal);
        redis_reply_end(c, &refusal, call->request_bytes);
        return;
    }
    if (p->verdict == PLACE_EVERYWHERE && !MUTANT(flush_partition_by_partition) &&
        redis_together_flush(call, header))
        return;
    if (p->verdict == PLACE_EVERYWHERE && redis_submit_whole(call, header)) return;
    if (p->verdict == PLACE_APART && redis_submit_cut(call, header)) return;
    if (p->verdict == PLACE_APART && redis_together_submit(call, header)) return;
    struct resp_writer w = redis_reply_begin(c);
    redis_place_refuse(c, p, &w);
    redis_reply_end(c, &w, call->request_bytes);
    redis_calls_reject(c->door, call->command);
}

/* The one partition it is for. NULL: there is none, and all is done. */
static struct partition *find_partition(const struct call *call, const struct entry *header)
{
    struct client *c = call->client;
    bool is_write = call->command->flags & CMD_WRITE;

    if (c->gone && !is_write) return NULL; /* nobody would see the answer */
    if (UNLIKELY(admission_is_shed(&c->admission))) {
        redis_refuse_shed(c, call->request_bytes);
        return NULL;
    }
    if (UNLIKELY(call->command->categories & ACL_SEARCH)) {
        redis_search_submit(call, header);
        return NULL;
    }
    if (UNLIKELY(call->command->run == cmd_q_feed_fetch) && !redis_together_never(c)) {
        redis_fetch_submit(call, header);
        return NULL;
    }
    if (UNLIKELY(call->command->flags & CMD_NO_MULTI) && redis_subscription_submit(call, header))
        return NULL;
    struct partition *h = c->settings.asked_map ? NULL : routes_only(c->door->routes, c->keyspace);
    if (LIKELY(h)) return h;
    struct place p = redis_place(c, call->command, call->argv, call->argc);
    if (UNLIKELY(call->command->run == cmd_script_show) && redis_scripts_may_spread(c))
        p.verdict = PLACE_EVERYWHERE; /* only the partition that ran an EVAL has its text */
    if (UNLIKELY(header->seq) && p.verdict == PLACE_HERE && redis_script_may_leave(call) &&
        redis_together_submit(call, header))
        return NULL; /* the session would keep the partition's refusal as the reply */
    if (p.verdict == PLACE_HERE) return p.partition;
    submit_elsewhere(call, header, &p);
    return NULL;
}

static void submit_to(struct partition *h, const struct call *call, const struct entry *header)
{
    struct client *c = call->client;
    const struct redis_command *cmd = call->command;
    bool is_write = cmd->flags & CMD_WRITE;
    struct slot *s = redis_slot_push(c, call->request_bytes);

    s->call.command = cmd; /* of AT and its kin the inner one */
    redis_calls_entry_tells(s);
    s->is_lookup = !is_write && cmd->keys.first == 1 && cmd->keys.last == 1;
    if (s->is_lookup) s->req.key_hash = gateway_key_hash(call->argv[1]);
    if (UNLIKELY(cmd->flags & CMD_AS_SCRIPT)) redis_script_hold(s, call, h->id);
    if (UNLIKELY(s->req.level.kind == LEVEL_SEQUENTIAL) && !is_write &&
        gateway_has_leader(h->gateway))
        redis_slot_hold(s); /* a later write to another partition must not pass it */
    if (answers_briefly(call)) redis_slot_expect_short(s);
    if (UNLIKELY(c->asked_explains || c->settings.price)) redis_price_want(s);
    bool is_whole = redis_is_whole(cmd);
    struct rcbuf *entry = UNLIKELY(is_whole)
                              ? redis_keyless_entry(call, header)
                              : redis_command_entry(call->door, is_write, header, c->settings.db,
                                                    call->argv, call->argc);
    if (UNLIKELY(is_whole || !access_is_open(c->door->access) ||
                 cmd->categories & (ACL_SCRIPTING | ACL_STREAM))) {
        entry = redis_rights_carry(c, cmd, entry);
        if (cmd->flags & CMD_AS_SCRIPT) entry = redis_script_prepare(s, entry);
    }
    if (UNLIKELY(is_whole) && routes_map(call->door->routes)) {
        struct rcbuf *whole = redis_entry_for(call->door, rcbuf_str(entry), h->id);
        rcbuf_unref(entry);
        entry = whole;
    }
    redis_slot_ask(s, h, is_write ? GATEWAY_WRITE : GATEWAY_READ, entry);
}

static void sample_keys(const struct call *call)
{
    const struct client *c = call->client;
    struct key_walk keys = command_keys(call->command, call->argv, call->argc);
    u32 at;

    if (!call->command->run || c->is_internal) return;
    for (u32 i = 0; i < SAMPLED_KEYS_MAX && command_next_key(&keys, &at); i++)
        hot_keys_note(&call->door->admission->hot_keys, c->keyspace->id, c->settings.db,
                      call->argv[at], call->door->self->now);
}

void redis_submit_inner(struct call *call, const struct redis_command *cmd, u32 from,
                        const struct entry *header)
{
    call->command = cmd;
    call->argv += from;
    call->argc -= from;
    call->later = true;
    if (hot_keys_is_due(&call->door->admission->hot_keys)) sample_keys(call);
    redis_reply_leave(call->door); /* a refusal begins its own reply */
    struct partition *h = find_partition(call, header);
    if (h) submit_to(h, call, header);
}

bool redis_must_wait(const struct call *call, const struct partition *h)
{
    struct client *c = call->client;
    enum gateway_kind kind = call->command->flags & CMD_WRITE ? GATEWAY_WRITE : GATEWAY_READ;

    if (LIKELY(gateway_room(h->gateway, kind)) || c->gone) return false;
    c->door->stats.gateway_pauses++;
    admission_wait_for_partition(&c->admission, h->id, kind);
    return true;
}

/* It comes here again. */
static bool wait_for_room(struct call *call)
{
    struct client *c = call->client;

    c->settings.reply_skip_next = c->settings.reply_skip;
    call->door->stats.commands--;
    return false;
}

/* Of a client that is gone it takes nothing. */
static bool submit_blocking(struct call *call, bool moves)
{
    struct client *c = call->client;
    struct entry header = {.op = ENTRY_COMMAND};

    if (c->gone) return true;
    if (UNLIKELY(admission_is_shed(&c->admission))) {
        redis_refuse_shed(c, call->request_bytes);
        return true;
    }
    struct place p = redis_place(c, call->command, call->argv, call->argc);
    if (p.verdict == PLACE_HERE && redis_must_wait(call, p.partition)) return wait_for_room(call);
    bool may = p.verdict == PLACE_APART && (!moves || redis_together_may(c));
    if (p.verdict == PLACE_HERE || may)
        redis_block_submit(call);
    else
        submit_elsewhere(call, &header, &p);
    c->settings.asking = false;
    return true;
}

static bool refuse_unfenced(struct call *call)
{
    struct buf refusal = {0};
    struct resp_writer scratch = {&refusal, call->client->settings.proto};
    bool refused = !redis_fence_lets(call, call->command, call->argv, STR(""), &scratch);

    if (refused) {
        struct resp_writer w = redis_reply_begin(call->client);
        buf_append_str(w.out, buf_str(&refusal));
        redis_reply_end(call->client, &w, call->request_bytes);
        redis_calls_reject(call->door, call->command);
    }
    buf_done(&refusal);
    return refused;
}

/* Of a client that keeps copies, where nobody could tell it that they are void. */
static bool refuse_keeper(struct call *call)
{
    refuse_with(call, redis_tracking_refusal(call->client));
    redis_calls_reject(call->door, call->command);
    return true;
}

/* Returns false if it has to come here again. */
static bool submit_to_etcd(struct call *call)
{
    struct client *c = call->client;
    u64 part;
    struct partition *h = routes_find(call->door->routes, c->keyspace, STR(""), &part);

    if (c->gone && call->command->flags & CMD_READONLY) return true;
    if (admission_is_shed(&c->admission)) {
        redis_refuse_shed(c, call->request_bytes);
        return true;
    }
    if (h && redis_must_wait(call, h)) return wait_for_room(call);
    redis_etcd_submit(call, h);
    return true;
}

static bool submit_call(struct call *call)
{
    struct client *c = call->client;
    struct entry header = {.op = ENTRY_COMMAND, .flags = redis_client_entry_flags(c)};
    bool moves;

    if (UNLIKELY(routes_fresh(call->door->routes, c->keyspace)->checks_submits)) {
        if (c->keyspace->is_mvcc) return submit_to_etcd(call);
        if (refuse_unfenced(call)) return true;
    }
    if (UNLIKELY(call->command->flags & CMD_BLOCKING) && redis_block_is_meant(call, &moves))
        return submit_blocking(call, moves);
    struct partition *h = find_partition(call, &header);

    if (h && UNLIKELY(redis_client_keeps(c)) && !gateway_has_leader(h->gateway))
        return refuse_keeper(call);
    if (h && (call->command->flags & CMD_WRITE || !redis_read_direct(call, h, &header))) {
        if (redis_must_wait(call, h)) return wait_for_room(call);
        submit_to(h, call, &header);
    }
    if (UNLIKELY(call->command->categories & ACL_DANGEROUS)) redis_drop_indexes_after_flush(call);
    c->settings.asking = false;
    return true;
}

/* Messages leave when what their client asked before is done, and in their order. */
static bool must_be_first(const struct client *c, const struct redis_command *cmd, bool queues)
{
    if (!cmd || !c->queue.count || MUTANT(message_passes_earlier_ones)) return false;
    if (queues) return cmd->serve == door_exec && c->tx->publishes;
    if (cmd->flags & CMD_MESSAGE)
        return c->queue.count > c->queue.messages || c->queue.request_bytes > BACKLOG_BYTES_PAUSE;
    return cmd->flags & CMD_WHEN_IDLE;
}

/* Returns false if it has to come here again. */
static bool run_call(struct call *call)
{
    struct client *c = call->client;
    struct redis_door *d = call->door;
    u8 db = c->settings.db;
    bool queues = redis_transaction_is_open(c) && !(call->command->flags & CMD_AT_ONCE);
    struct call asked = *call;
    bool taken = true;

    if (UNLIKELY(!list_is_empty(&d->monitors)) && call->command->serve == door_exec)
        redis_monitor_tell_queued(c);
    d->calls.asked = &asked;
    if (UNLIKELY(d->audit.rule_of) && !queues)
        redis_audit_begin(call, call->command, call->argv, call->argc);
    if (queues)
        redis_transaction_queue(call);
    else if (UNLIKELY(c->tx && c->tx->thinker) && redis_thinking_takes(call))
        taken = true;
    else if (UNLIKELY(redis_is_fenced(call->command, call->argc)) && !c->keyspace->is_mvcc)
        redis_fenced_run(call);
    else if (call->command->run)
        taken = submit_call(call);
    else
        redis_command_run(call);
    if (UNLIKELY(call->waits)) taken = wait_for_room(call);
    if (taken && hot_keys_is_due(&d->admission->hot_keys)) sample_keys(&asked);
    redis_calls_dispatched(d);
    if (UNLIKELY(d->audit.rule_of)) {
        redis_audit_dispatched(d, taken);
        if (taken) redis_audit_data(c, asked.command, asked.argv, asked.argc);
    }
    if (UNLIKELY(!list_is_empty(&d->monitors)) && taken && !queues) redis_monitor_tell(&asked, db);
    return taken;
}

/* The keyspace may have policies. */
static bool run_checked_call(struct call *call)
{
    struct client *c = call->client;
    const struct call asked = *call;
    u32 policies = c->keyspace->policies, slots = c->queue.count;
    enum policy_verdict verdict = check_policies(call, CALL_DIRECT);

    if (verdict == POLICY_WAIT) return wait_for_room(call);
    if (verdict == POLICY_REFUSED) {
        redis_calls_reject(call->door, call->command);
        return true;
    }
    if (!(call->command->flags & CMD_NO_AUTH)) admission_establish(&c->admission);
    if (verdict == POLICY_TAKEN) {
        redis_audit_data(c, asked.command, asked.argv, asked.argc);
        return true;
    }
    bool taken = run_call(call);
    if (c->queue.count > slots) redis_policies_submitted(policies, &asked);
    return taken;
}

/* The keyspace or the user may have a quota. */
static bool run_counted_call(struct call *call)
{
    struct quota_request request;

    if (!redis_quota_applies(call)) return run_checked_call(call);
    if (!redis_quota_admits(call, &request)) return true;
    bool taken = run_checked_call(call);
    if (taken) (void)quotas_charge(&call->door->admission->quotas, &request, 1);
    return taken;
}

/* CLIENT CACHING is about the next command, or the whole next transaction. */
static void end_caching(struct client *c, const struct redis_command *cmd)
{
    bool stays = redis_transaction_is_open(c) || (cmd && !strncmp(cmd->name, "client", 6));
    if (!stays) c->tracking.caching = CACHING_UNSAID;
}

static const struct redis_command *find(struct client *c, str name)
{
    if (!c->found || !str_is_word(name, c->found->name)) c->found = redis_command_find(name);
    return c->found;
}

static bool may_span_partitions(const struct client *c)
{
    return c->orders.others || !c->keyspace->only || c->keyspace->orders_pipelines;
}

static bool dispatch(struct client *c, const str *argv, u32 argc, size_t request_bytes)
{
    struct redis_door *d = c->door;
    const struct redis_command *cmd = find(c, argv[0]);
    struct call call = {.door = d,
                        .client = c,
                        .command = cmd,
                        .argv = argv,
                        .argc = argc,
                        .request_bytes = request_bytes};
    bool queues = redis_transaction_is_open(c);

    if (UNLIKELY(d->pause.map_look) && redis_pause_for_map(c)) return false;
    if (UNLIKELY(must_be_first(c, cmd, queues))) return false;
    c->settings.reply_skip = c->settings.reply_skip_next;
    c->settings.reply_skip_next = false;
    d->stats.commands++;
    if (!check_call(&call)) {
        if (call.command) c->last_command = call.command->name;
        redis_calls_reject(d, call.command);
        return true;
    }
    if (UNLIKELY(d->pause.until) && redis_pause_holds(&call)) return wait_for_room(&call);
    if (UNLIKELY(!list_is_empty(&d->backlog.queues)) && backlog_pauses(c, call.command))
        return wait_for_room(&call);
    if (UNLIKELY(may_span_partitions(c)) && c->queue.count && redis_pipeline_must_wait(&call))
        return wait_for_room(&call);
    c->last_command = call.command->run ? cmd->name : call.command->name;
    if (UNLIKELY(c->keyspace->checks_commands || call.has_user_quota || c->admission.seat))
        return run_counted_call(&call);
    if (!(call.command->flags & CMD_NO_AUTH)) admission_establish(&c->admission);
    return run_call(&call);
}

bool redis_dispatch(struct client *c, const str *argv, u32 argc, size_t request_bytes)
{
    bool done = dispatch(c, argv, argc, request_bytes);

    if (UNLIKELY(c->tracking.caching) && done) end_caching(c, redis_command_find(argv[0]));
    return done;
}
