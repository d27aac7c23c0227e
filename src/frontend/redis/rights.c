/* See rights.h. */
#include "frontend/redis/rights.h"

#include "base/mutant.h"
#include "frontend/redis/extension.h"
#include "frontend/redis/object_rights.h"
#include "model/kv/redis/call.h"
#include "server/access/authorize.h"
#include "frontend/redis/commands/acl_change.h"
#include "frontend/redis/commands/acl_log.h"
#include "frontend/redis/commands/introspect.h"
#include "frontend/redis/commands/keyspace_settings.h"
#include "frontend/redis/commands/transaction.h"
#include "frontend/redis/dispatch.h"
#include "frontend/redis/etcd_keys.h"
#include "frontend/redis/place.h"
#include "frontend/redis/together.h"
#include "frontend/redis/version.h"
#include "security/auth/prefix.h"
#include "wire/resp/error_texts.h"

/* ---- what a command asks for ---- */

static bool is_to_listen(const struct redis_command *cmd)
{
    return cmd->serve == door_subscribe || cmd->serve == door_psubscribe ||
           cmd->serve == door_ssubscribe;
}

/* Which of its arguments are channels. To listen no more is always allowed. */
static void find_channels(struct auth_request *r, const struct redis_command *cmd, const str *argv,
                          u32 argc)
{
    bool publishes = cmd->serve == door_publish || cmd->serve == door_spublish;
    bool listens = is_to_listen(cmd);

    if (!publishes && !listens) return;
    r->channels = argv + 1;
    r->channel_count = publishes ? 1 : argc - 1;
    r->has_patterns = cmd->serve == door_psubscribe;
}

u32 redis_rights_categories(const struct redis_command *cmd)
{
    bool is_admin_only = cmd->flags & CMD_ADMIN && redis_command_has(cmd, COMMAND_ADMIN_ONLY) &&
                         !MUTANT(access_write_category_purges);

    return command_categories(cmd) | (is_admin_only ? AUTH_ADMIN_ONLY : 0);
}

/* What is about the node or the cluster is about all keyspaces, but for CONFIG, which knows settings of a keyspace. */
static struct rights_question question_in(str keyspace, bool with_keys,
                                          const struct redis_command *cmd, const str *argv,
                                          u32 argc)
{
    struct rights_question q;
    bool is_of_all = cmd->flags & CMD_ADMIN && !redis_config_is_of_keyspace(cmd, argv, argc) &&
                     !redis_command_has(cmd, COMMAND_OF_KEYSPACE);

    rights_question_init(&q, cmd, argv, argc, with_keys && !(cmd->flags & CMD_PUBSUB));
    if (cmd->flags & CMD_ADMIN) q.request.categories = redis_rights_categories(cmd);
    q.request.keyspace = is_of_all ? (str){0} : keyspace;
    if (cmd->flags & CMD_PUBSUB) find_channels(&q.request, cmd, argv, argc);
    return q;
}

struct rights_question redis_rights_question(str keyspace, const struct auth_user *u,
                                             const struct redis_command *cmd, const str *argv,
                                             u32 argc)
{
    return question_in(keyspace, u && auth_needs_keys(u), cmd, argv, argc);
}

static struct rights_question question_of(const struct client *c, bool with_keys,
                                          const struct redis_command *cmd, const str *argv,
                                          u32 argc)
{
    return question_in(core_str(&c->keyspace->name), with_keys, cmd, argv, argc);
}

/* ---- refusals ---- */

static const char *why(const struct auth_verdict *v)
{
    switch (v->reason) {
    case AUTH_KEY_DENIED: return RESP_TEXT_KEY_ACCESS " used as arguments";
    case AUTH_CHANNEL_DENIED: return "access one of the channels used as arguments";
    default: return NULL;
    }
}

/* Before which of its patterns does BY stand, and before which GET? */
static const char *sort_option(const struct auth_request *r, str pattern)
{
    for (u32 i = 1; i < r->argc; i++)
        if (r->argv[i].at == pattern.at && str_is_word(r->argv[i - 1], "by")) return "BY";
    return "GET";
}

static void put_refusal(const struct client *c, struct resp_writer *w, const struct auth_request *r,
                        const struct auth_verdict *v, const char *before)
{
    bool is_newer = redis_version(c->door) >= REDIS_7_2;

    if (v->reason == AUTH_NO_USER)
        resp_errorf(w, "%sNOAUTH Authentication required: %s has auth=required", before,
                    r->keyspace.len ? "the keyspace" : "a keyspace of this cluster");
    else if (v->reason == AUTH_KEYSPACE_DENIED && !r->keyspace.len)
        resp_errorf(w,
                    "%sNOPERM this user has no permissions to run the '%.*s' command: it covers "
                    "all keyspaces, and home= or keyspace= restricts the user",
                    before, STR_ARG(r->command));
    else if (v->reason == AUTH_KEYSPACE_DENIED)
        resp_errorf(w, "%sNOPERM this user has no permissions to access the keyspace '%.*s'",
                    before, STR_ARG(r->keyspace));
    else if (v->reason == AUTH_KEY_DENIED && r->keys[v->at].access & AUTH_ANY_KEY)
        resp_errorf(w, "ERR %s option of SORT denied due to insufficient ACL permissions.",
                    sort_option(r, r->keys[v->at].name));
    else if (why(v) && is_newer)
        resp_errorf(w, "%s" RESP_TEXT_NO_ACCESS "%s", before,
                    v->reason == AUTH_KEY_DENIED ? "key" : "channel");
    else if (v->reason == AUTH_COMMAND_DENIED && is_newer)
        resp_errorf(w, "%sNOPERM User %.*s has no permissions to run the '%.*s' command", before,
                    STR_ARG(principal_name(&c->principal)), STR_ARG(r->command));
    else if (why(v))
        resp_errorf(w, "%s" RESP_TEXT_NOPERM "%s", before, why(v));
    else if (v->reason >= AUTH_FROM_ELSEWHERE)
        resp_errorf(w,
                    "%sNOPERM this user has no permissions to run the '%.*s' command from this "
                    "address or at this time",
                    before, STR_ARG(r->command));
    else
        resp_errorf(w, "%sNOPERM this user has no permissions to run the '%.*s' command", before,
                    STR_ARG(r->command));
}

/* ---- questions ---- */

void redis_take_certificate(struct client *c)
{
    struct principal *p = &c->principal;
    struct env_proof proof = env_peer_proof(c->door->env, &c->stream);

    if (!c->is_certificate_seen) return;
    principal_show(p, proof);
    if (!access_assume_certificate(c->door->access, p) &&
        !(c->keyspace->id == CORE_KEYSPACE_DEFAULT && access_is_mapped(c->door->access, p)))
        return;
    const struct auth_user *u = access_user(c->door->access, p);
    u32 home = u ? routes_named(c->door->routes, auth_user_home(u)) : 0;
    if (!home)
        principal_forget(p);
    else if (home != c->keyspace->id)
        redis_client_enter(c, home);
}

struct principal *redis_principal(struct client *c)
{
    struct principal *p = &c->principal;

    if (!c->is_certificate_seen && !access_is_open(c->door->access) &&
        !access_is_awaited(c->door->access)) {
        c->is_certificate_seen = true;
        redis_take_certificate(c);
    }
    return p;
}

/* AT, Q.EXPLAIN and Q.SESSION CALL may do what the command inside them may. */
static bool is_about_another(const struct redis_command *cmd)
{
    return cmd->serve == door_at || cmd->serve == door_q_explain ||
           cmd->serve == door_q_session_call;
}

/* It is about this connection alone: that much is open while nobody knows whether there are users. */
static bool is_of_connection(const struct redis_command *cmd)
{
    u32 all = command_categories(cmd);
    return all & ACL_CONNECTION && !(all & (ACL_ADMIN | ACL_DANGEROUS));
}

/* Without MULTI what comes behind it, when the map is here, would run by itself. */
static bool is_around_others(const struct redis_command *cmd)
{
    return cmd->serve == door_multi || cmd->serve == door_exec || cmd->serve == door_discard;
}

static bool allow_while_awaited(struct client *c, const struct redis_command *cmd,
                                struct resp_writer *w)
{
    if (is_of_connection(cmd) || is_around_others(cmd)) return true;
    resp_error(w, redis_absent_text);
    /* Libraries subscribe again when they connect, and never after an error. */
    if (is_to_listen(cmd)) redis_client_close(c);
    return false;
}

static bool refuse_stranger(struct client *c, const struct redis_command *cmd,
                            struct resp_writer *w)
{
    if (c->principal.is_gone) {
        resp_error(w, "NOAUTH this user was dropped");
        redis_client_close(c);
    } else {
        resp_errorf(w, "%sNOAUTH Authentication required.",
                    cmd->serve == door_exec ? "EXECABORT Transaction discarded because of: " : "");
    }
    return false;
}

static bool allow_change_of_functions(struct client *c, const struct redis_command *cmd,
                                      struct resp_writer *w)
{
    if (!command_changes_functions(cmd)) return true;
    const struct auth_user *u = access_user(c->door->access, &c->principal);
    const struct core *map = routes_map(c->door->routes);
    if (!u || auth_may_all(u) || !map) return true;
    const char *refusal = extension_refuses_functions(map, c->keyspace->id,
                                                      principal_name(&c->principal));
    if (refusal) resp_error(w, refusal);
    return !refusal;
}

static bool allow_object(const struct call *call, const struct redis_command *cmd, const str *argv,
                         u32 argc, struct resp_writer *w)
{
    if (command_has_keys(cmd) || cmd->flags & CMD_FAST) return true;
    const struct call inner = {
        .door = call->door, .client = call->client, .command = cmd, .argv = argv, .argc = argc};
    return redis_object_rights_allow(argv == call->argv ? call : &inner, w);
}

bool redis_rights_allow(const struct call *call, const struct redis_command *cmd, const str *argv,
                        u32 argc, struct resp_writer *w)
{
    struct redis_door *d = call->door;
    struct client *c = call->client;
    struct auth_verdict v;

    if (cmd->flags & CMD_NO_AUTH || (UNLIKELY(c->is_internal) && job_is_exempt(c, cmd)))
        return true;
    enum access_scope scope = access_scope(d->access, redis_principal(c));
    if (scope == ACCESS_ALL) return true;
    if (scope == ACCESS_NEEDS_MAP) return allow_while_awaited(c, cmd, w);
    if (scope == ACCESS_NEEDS_LOGIN)
        return (d->config->sentinel_anonymous && sentinel_is_discovery(cmd, argv, argc)) ||
               refuse_stranger(c, cmd, w);
    if (is_about_another(cmd)) return true;
    if (UNLIKELY(routes_fresh(d->routes, c->keyspace)->is_mvcc) &&
        redis_etcd_ranges_allow(call, cmd, argv, argc))
        return true;
    struct rights_question q = question_of(c, scope == ACCESS_BY_KEY, cmd, argv, argc);
    bool may = access_may(d->access, &c->principal, &q.request, &v);
    if (!may) {
        bool is_exec = cmd->serve == door_exec;
        put_refusal(c, w, &q.request, &v,
                    is_exec ? "EXECABORT Transaction discarded because of: " : "");
        acl_log_add(call, &q.request, &v);
    }
    rights_question_done(&q);
    return may && allow_object(call, cmd, argv, argc, w) && allow_change_of_functions(c, cmd, w);
}

/* ---- what goes with an entry ---- */

/* Only a replica knows which keys are behind the object when such a command runs. Replicas of an
 * earlier level would ignore the rights, and so diverge. */
static bool replica_checks_object(const struct client *c, const struct redis_command *cmd)
{
    enum { SINCE_LEVEL = 4 };

    if (LIKELY(command_has_keys(cmd)) ||
        (cmd->run != cmd_q_feed_ack && cmd->run != cmd_q_feed_backfill &&
         cmd->run != cmd_q_feed_unsubscribe && cmd->run != cmd_function_flush &&
         cmd->run != cmd_function_restore))
        return false;
    const struct core *map = routes_map(c->door->routes);
    return map && core_cluster(map)->version >= SINCE_LEVEL;
}

/* False: it may do everything, or the command needs none. */
static bool get_limited_rights(struct client *c, const struct redis_command *cmd, struct buf *out)
{
    struct access *a = c->door->access;
    bool is_script = cmd->categories & ACL_SCRIPTING && command_has_keys(cmd);

    if (!is_script && !(cmd->flags & CMD_TELLS_KEYS) && !replica_checks_object(c, cmd))
        return false;
    if (c->is_internal && job_is_exempt(c, cmd)) return false;
    const struct auth_user *u = access_user(a, redis_principal(c));
    if (!u || auth_may_all(u) || (!is_script && !auth_needs_keys(u))) return false;
    struct auth_place place = principal_place(a, &c->principal);
    auth_print_here(u, core_str(&c->keyspace->name), &place, out);
    return true;
}

/* Rights also tell a replica that an ACK or BACKFILL is of level 4: subscription_gaps.h. */
static bool get_rules(struct client *c, const struct redis_command *cmd, struct buf *out)
{
    if (get_limited_rights(c, cmd, out)) return true;
    bool frees_changes = cmd->run == cmd_q_feed_ack || cmd->run == cmd_q_feed_backfill;
    if (!frees_changes || !replica_checks_object(c, cmd)) return false;
    buf_append_text(out, "~* +@all\n");
    return true;
}

static bool needs_context(const struct client *c, const struct redis_command *cmd)
{
    enum { SINCE_LEVEL = 4 };

    if (!(cmd->categories & (ACL_SCRIPTING | ACL_STREAM))) return false;
    bool is_versioned = cmd->run == cmd_xinfo_stream || cmd->run == cmd_xinfo_consumers ||
                        cmd->run == cmd_xread || cmd->run == cmd_xreadgroup;
    bool needs = is_versioned ? redis_version(c->door) >= REDIS_7_2
                              : cmd->categories & ACL_SCRIPTING && command_has_keys(cmd);
    return needs && !c->is_internal && !redis_together_never(c) && redis_has_level(c, SINCE_LEVEL);
}

static bool get_rights(struct client *c, const struct redis_command *cmd, struct buf *out)
{
    if (LIKELY(!needs_context(c, cmd))) return get_rules(c, cmd, out);
    struct command_context context = {.version = redis_version(c->door),
                                      .tracks = redis_client_keeps(c)};
    struct buf rules = {0};
    if (get_rules(c, cmd, &rules) && context.version >= REDIS_7_2)
        context.user = principal_name(&c->principal);
    context.rules = buf_str(&rules);
    command_context_put(&context, out);
    buf_done(&rules);
    return true;
}

void redis_rights_add(struct client *c, const struct redis_command *cmd, struct buf *commands,
                      size_t at)
{
    struct buf rights = {0};

    if (get_rights(c, cmd, &rights)) entry_add_rights(commands, at, buf_str(&rights));
    buf_done(&rights);
}

struct rcbuf *redis_rights_carry(struct client *c, const struct redis_command *cmd,
                                 struct rcbuf *entry)
{
    struct buf rights = {0}, body = {0};
    struct entry e;

    if (!get_rights(c, cmd, &rights)) return entry;
    err bad = entry_decode(rcbuf_str(entry), &e);
    assert(!bad); /* we wrote it */
    buf_append_str(&body, e.body);
    entry_add_rights(&body, 0, buf_str(&rights));
    e.body = buf_str(&body);
    struct rcbuf *made = entry_make(&e);
    rcbuf_unref(entry);
    buf_done(&body);
    buf_done(&rights);
    return made;
}

bool redis_rights_see(struct client *c, str key)
{
    return access_may_see(c->door->access, redis_principal(c), core_str(&c->keyspace->name), key);
}

/* ---- a transaction ---- */

static bool allow_next(const struct call *exec, u16 number, struct reader *commands,
                       struct resp_writer *w)
{
    struct entry_command c;

    err e = entry_decode_command(commands, &c);
    assert(!e); /* the door wrote it */
    /* What a script took along is of before. */
    bool may = !command_context_of(c.rights).rules.len &&
               redis_rights_allow(exec, redis_call_at(number), c.argv, c.argc, w);
    entry_command_done(&c);
    return may;
}

bool redis_rights_allow_queued(const struct call *exec, const struct transaction *t,
                               struct resp_writer *w)
{
    struct buf refusal = {0};
    struct resp_writer scratch = {&refusal, w->proto};
    bool may = !t->home; /* of other keyspaces its user may ask again */

    struct reader commands = reader_of(buf_str(&t->commands)),
                  locals = reader_of(buf_str(&t->locals)),
                  numbers = reader_of(buf_str(&t->numbers));
    for (size_t i = 0; i < t->steps.len && may; i++)
        may = allow_next(exec, reader_u16(&numbers),
                         buf_bytes(&t->steps)[i] == STEP_DATA ? &commands : &locals, &scratch);
    if (!may)
        resp_error(w, "EXECABORT Transaction discarded because of: NOPERM the rules of this user "
                      "have changed since its commands were queued");
    buf_done(&refusal);
    return may;
}

void redis_rights_try(struct call *call, const struct auth_user *u, const struct redis_command *cmd,
                      const str *argv, u32 argc)
{
    struct rights_question q = question_of(call->client, u && auth_needs_keys(u), cmd, argv, argc);
    struct auth_place place = principal_place(call->door->access, redis_principal(call->client));
    struct auth_verdict v = {0};
    struct buf text = {0};

    if (!u || auth_may(u, &q.request, &place, &v)) {
        if (u)
            resp_simple(&call->w, "OK");
        else
            resp_error(&call->w, "ERR this node cannot parse the rules of this user");
    } else {
        if (redis_version(call->door) >= REDIS_7_2)
            buf_printf(&text, "User %.*s", STR_ARG(call->argv[2]));
        else
            buf_append_text(&text, "This user");
        if (v.reason == AUTH_KEY_DENIED || v.reason == AUTH_CHANNEL_DENIED) {
            bool is_key = v.reason == AUTH_KEY_DENIED;
            buf_printf(&text, " has no permissions to access the '%.*s' %s",
                       STR_ARG(is_key ? q.request.keys[v.at].name : q.request.channels[v.at]),
                       is_key ? "key" : "channel");
        } else {
            buf_printf(&text, " has no permissions to run the '%s' command", cmd->name);
        }
        resp_bulk(&call->w, buf_str(&text));
    }
    buf_done(&text);
    rights_question_done(&q);
}

bool redis_rights_allow_keyspace(const struct call *call, str name, struct resp_writer *w)
{
    struct access *a = call->door->access;
    struct principal *p = &call->client->principal;
    struct auth_request r = {.command = STR("select"), .keyspace = name};
    struct auth_verdict v;

    /* SELECT also runs before the node knows the users. */
    if (!access_user(a, p) || access_may_enter(a, p, &r, &v)) return true;
    put_refusal(call->client, w, &r, &v, "");
    acl_log_add(call, &r, &v);
    return false;
}

/* ---- when users have changed ---- */

static bool may_listen_to(struct client *c, enum channel_kind kind, str name)
{
    static const char *const commands[CHANNEL_KINDS] = {"subscribe", "psubscribe", "ssubscribe"};
    struct auth_request r = {.command = str_of(commands[kind]),
                             .categories = ACL_PUBSUB | ACL_SLOW,
                             .keyspace = core_str(&c->keyspace->name),
                             .channels = &name,
                             .channel_count = 1,
                             .has_patterns = kind == CHANNEL_PATTERN};

    return access_would_allow(c->door->access, &c->principal, &r);
}

static bool may_listen(struct client *c, enum channel_kind kind)
{
    LIST_EACH(at, &c->subscriber->of[kind])
    {
        const struct channel *channel = CONTAINER_OF(at, struct subscription, of_client)->channel;
        if (!may_listen_to(c, kind, channel_name(channel))) return false;
    }
    return true;
}

static bool may_monitor(struct client *c)
{
    str name = STR("monitor");
    struct rights_question q = question_of(c, false, redis_command_find(name), &name, 1);

    bool may = access_would_allow(c->door->access, &c->principal, &q.request);
    rights_question_done(&q);
    return may;
}

static bool may_stay(struct client *c)
{
    struct access *a = c->door->access;
    bool listens = c->subscriber || !list_is_empty(&c->monitor) ||
                   (c->tracking.is_on && c->tracking.bcast);

    if (c->job && !c->job->user.len) return true;
    if (!access_may_stay(a, &c->principal)) return false;
    if (!listens || access_scope(a, &c->principal) == ACCESS_ALL) return true;
    if (access_wants_login(a, &c->principal)) return false;
    if (!list_is_empty(&c->monitor) && !may_monitor(c)) return false;
    for (u32 kind = 0; c->subscriber && kind < CHANNEL_KINDS; kind++)
        if (!may_listen(c, (enum channel_kind)kind)) return false;
    return true;
}

static bool may_still_subscribe(struct client *c, enum channel_kind kind, str name)
{
    enum access_scope scope = access_scope(c->door->access, &c->principal);

    if (scope == ACCESS_ALL || (c->job && !c->job->user.len)) return true;
    if (scope == ACCESS_NEEDS_LOGIN)
        return c->door->config->sentinel_anonymous && kind != CHANNEL_SHARD &&
               sentinel_announces_on(name);
    return may_listen_to(c, kind, name);
}

bool redis_rights_keep_channel(struct client *c, enum channel_kind kind, str name)
{
    if (c->gone || c->closed) return false;
    if (may_still_subscribe(c, kind, name)) return true;
    redis_client_close_now(c);
    return false;
}

void redis_rights_turn(struct redis_door *d)
{
    u64 version = access_version(d->access);

    if (LIKELY(version == d->users_version)) return;
    d->users_version = version;
    LIST_EACH(at, &d->frontend.connections)
    {
        struct client *c = CONTAINER_OF(at, struct client, admission.link);
        if (c->gone || c->closed || c->closing || c->admission.is_rejected || may_stay(c)) continue;
        if (acl_change_waits(c)) /* it has dropped itself, and hears of it */
            redis_client_close(c);
        else
            redis_client_close_now(c);
    }
}
