/* Commands about the connection itself: HELLO, AUTH, PING, ECHO, SELECT, QUIT, RESET. */
#include "model/kv/redis/outcome.h"
#include "frontend/redis/commands/connection.h"
#include "frontend/redis/commands/pubsub.h"
#include "frontend/redis/commands/transaction.h"
#include "frontend/redis/dispatch.h"
#include "frontend/redis/long_call.h"
#include "frontend/redis/place.h"
#include "frontend/redis/rights.h"
#include "model/core/topics.h"
#include "security/jwt/jwt.h"
#include "server/access/bearer.h"
#include "wire/resp/error_texts.h"

static const char bad_password[] = "WRONGPASS invalid username-password pair or user is disabled.";

/* A keyspace that is not known may only not be known yet. */
static bool reply_map_awaited(struct call *call)
{
    if (!routes_map_is_awaited(call->door->routes)) return false;
    resp_error(&call->w, "NOQUORUM this node has no cluster map yet; nothing was done, try again");
    return true;
}

/* Make this keyspace the connection's. Replies with the error if it cannot be now. */
static bool enter_keyspace(struct call *call, u32 keyspace)
{
    struct client *c = call->client;

    if (keyspace == c->keyspace->id) return true;
    if (redis_transaction_watches(c)) {
        resp_error(&call->w, "ERR keys of this keyspace are watched; UNWATCH before you leave it");
        return false;
    }
    if (c->subscriber) {
        resp_error(&call->w, "ERR this connection has subscriptions in its keyspace; UNSUBSCRIBE "
                             "before you leave it");
        return false;
    }
    redis_client_enter(c, keyspace);
    c->settings.db = 0;
    c->settings.by_number = false;
    return true;
}

/* To who only listens the reply looks like a message. */
static void ping_listener(struct call *call)
{
    resp_array(&call->w, 2);
    resp_bulk_text(&call->w, "pong");
    resp_bulk(&call->w, call->argc == 2 ? call->argv[1] : STR(""));
}

void door_ping(struct call *call)
{
    struct outcome busy;

    if (call->argc > 2)
        resp_error(&call->w, "ERR wrong number of arguments for 'ping' command");
    else if (redis_client_only_listens(call->client))
        ping_listener(call);
    else if (redis_keyspace_is_busy(call->client, &busy))
        redis_put_outcome(&busy,
                          call->w.out); /* as in Redis: this asks whether commands are answered */
    else if (call->argc == 2)
        resp_bulk(&call->w, call->argv[1]);
    else
        resp_simple(&call->w, "PONG");
}

void door_echo(struct call *call) { resp_bulk(&call->w, call->argv[1]); }

bool redis_may_enter(struct call *call, u32 keyspace)
{
    const struct core *map = routes_map(call->door->routes);
    const struct core_keyspace *k = map ? core_keyspace(map, keyspace) : NULL;

    return !k || redis_rights_allow_keyspace(call, core_str(&k->name), &call->w);
}

u32 redis_selected_keyspace(const struct call *call)
{
    struct routes *r = call->door->routes;
    i64 number;

    if (!str_to_i64(call->argv[1], &number)) return routes_named(r, call->argv[1]);
    return number >= CORE_KEYSPACE_FIRST && number <= INT32_MAX ? routes_numbered(r, (u32)number)
                                                                : 0;
}

/* Where there are users, the existence of a topic is not told: that needs a right of Kafka's. */
static bool names_topic(const struct call *call)
{
    const struct core *map = routes_map(call->door->routes);

    return str_begins(call->argv[1], STR("topic:")) ||
           (map && access_is_open(call->door->access) && core_topic_named(map, call->argv[1]));
}

void door_select(struct call *call)
{
    u32 keyspace = redis_selected_keyspace(call);
    i64 db;

    bool is_number = str_to_i64(call->argv[1], &db);
    if (keyspace) {
        if (!redis_may_enter(call, keyspace) || !enter_keyspace(call, keyspace)) return;
        call->client->settings.db = 0;
        call->client->settings.by_number = is_number;
        resp_simple(&call->w, "OK");
    } else if ((!is_number || db >= CORE_KEYSPACE_FIRST) && reply_map_awaited(call)) {
        return;
    } else if (!is_number && names_topic(call)) {
        resp_error(&call->w, "ERR this is a topic's name, and only Kafka clients can use a topic");
    } else if (!is_number) {
        resp_error(&call->w, RESP_TEXT_NOT_INTEGER);
    } else if (db < INT32_MIN || db > INT32_MAX) {
        resp_errorf(&call->w, "ERR value is out of range, value must between %d and %d", INT32_MIN,
                    INT32_MAX);
    } else if (db < 0 || db >= KV_DATABASES) {
        resp_error(&call->w, "ERR DB index is out of range");
    } else {
        call->client->settings.db = (u8)db;
        call->client->settings.by_number = false;
        resp_simple(&call->w, "OK");
    }
}

void door_quit(struct call *call)
{
    resp_simple(&call->w, "OK");
    redis_client_close(call->client);
}

void door_reset(struct call *call)
{
    struct client *c = call->client;

    c->settings.reply_off = c->settings.reply_skip = false; /* before a slot copies them */
    if (redis_long_call_defers(call, subscriptions_count(c))) return;
    redis_subscriptions_drop_in(call);
    redis_client_reset(c);
    call->w.proto = 2;
    resp_simple(&call->w, "RESET");
}

/* --- AUTH and HELLO --- */

struct greeting { /* what HELLO asks for, besides a user */
    bool is_hello;
    u8 proto; /* 0: as it is */
    bool has_name;
    str name;
};

struct client_login { /* a password is looked at */
    struct access_login login;
    struct client *client;
    struct greeting greeting; /* its name is owned, as the next one */
    str name;
};

static void put_hello(const struct client *c, struct resp_writer *w)
{
    resp_map(w, 7);
    resp_bulk_text(w, "server");
    resp_bulk_text(w, "redis");
    resp_bulk_text(w, "version");
    resp_bulk_text(w, c->door->config->redis_version);
    resp_bulk_text(w, "proto");
    resp_integer(w, c->settings.proto);
    resp_bulk_text(w, "id");
    resp_integer(w, (i64)c->id);
    resp_bulk_text(w, "mode");
    resp_bulk_text(w, "standalone");
    resp_bulk_text(w, "role");
    resp_bulk_text(w, "master");
    resp_bulk_text(w, "modules");
    resp_array(w, 0);
}

/* All but the user is done now. */
static void greet(struct client *c, const struct greeting *g, struct resp_writer *w)
{
    if (!g->is_hello) {
        resp_simple(w, "OK");
        return;
    }
    if (g->has_name && !redis_client_set_name(&c->name, g->name)) {
        resp_error(w, "ERR Client names cannot contain spaces, newlines or special characters.");
        return;
    }
    if (g->proto) c->settings.proto = g->proto;
    w->proto = c->settings.proto;
    put_hello(c, w);
}

/* The user is known: its connections begin in its home. */
static void arrive(struct call *call, const struct greeting *g)
{
    struct redis_door *d = call->door;
    struct client *c = call->client;
    const struct auth_user *u = access_user(d->access, &c->principal);
    str home = u ? auth_user_home(u) : principal_name(&c->principal);
    /* Libraries renew a token behind the back of a program that has selected a keyspace. */
    u32 keyspace = bearer_is_renewal(&c->principal) ? c->keyspace->id
                                                    : routes_named(d->routes, home);

    if (!keyspace)
        resp_errorf(&call->w, "ERR this user's home keyspace '%.*s' does not exist", STR_ARG(home));
    else if (enter_keyspace(call, keyspace)) {
        admission_establish(&c->admission);
        greet(c, g, &call->w);
        return;
    }
    principal_forget(&c->principal);
}

static void refuse_login(struct client *c, const struct greeting *g, const struct access_login *l,
                         str name, struct resp_writer *w)
{
    enum auth_reason reason = l->reason;

    if (l->why)
        resp_errorf(w, reason == AUTH_NO_MAP ? "LOADING %s" : "WRONGPASS %s", l->why);
    else if (reason == AUTH_NO_MAP)
        resp_error(w, "NOQUORUM this node has no cluster map yet; nothing was done, try again");
    else if (reason == AUTH_TOO_MANY)
        resp_error(
            w, "WRONGPASS too many wrong passwords came from your address; try again in a second");
    else if (reason == AUTH_NOT_LOCAL)
        resp_error(w, "WRONGPASS " AUTH_NOT_LOCAL_TEXT);
    else
        resp_error(w, bad_password);
    acl_log_add_login(c, g->is_hello ? "HELLO" : "AUTH", name);
}

void redis_login_drop(struct client *c)
{
    struct client_login *p = c->login;

    if (!p) return;
    c->login = NULL;
    access_cancel(&p->login);
    str_free(&p->greeting.name);
    str_free(&p->name);
    mem_free(p);
}

static void on_login(struct access_login *l)
{
    struct client_login *p = CONTAINER_OF(l, struct client_login, login);
    struct client *c = p->client;
    struct buf out = {0};
    struct call call = {.door = c->door, .client = c, .w = {&out, c->settings.proto}};

    if (l->reason)
        refuse_login(c, &p->greeting, l, p->name, &call.w);
    else
        arrive(&call, &p->greeting);
    redis_login_drop(c);
    redis_client_answer(c->door, c->id, buf_str(&out));
    buf_done(&out);
}

/* Nothing behind it is parsed until then. */
static void wait_for_login(struct call *call, struct client_login *p, const struct greeting *g,
                           str name)
{
    p->greeting = *g;
    p->greeting.name = str_copy(g->name);
    p->name = str_copy(name);
    call->client->login = p;
    call->later = true;
    redis_slot_decide(redis_slot_push(call->client, call->request_bytes));
}

/* Before there are users, a keyspace's name is one, and any password is right. */
static void log_in(struct call *call, str name, str password, const struct greeting *g)
{
    struct redis_door *d = call->door;
    struct client *c = call->client;

    if (access_is_open(d->access) && !routes_named(d->routes, name)) {
        if (!reply_map_awaited(call)) resp_error(&call->w, bad_password);
        return;
    }
    struct client_login *p = mem_zalloc(sizeof *p);
    p->login.done = on_login;
    p->client = c;
    if (!access_login(d->access, &p->login, redis_principal(c), name, password)) {
        if (!call->in_exec) {
            wait_for_login(call, p, g, name);
            return;
        }
        access_cancel(&p->login);
        resp_error(&call->w, "ERR a password cannot be checked inside a transaction");
    } else if (p->login.reason) {
        refuse_login(c, g, &p->login, name, &call->w);
    } else {
        arrive(call, g);
    }
    mem_free(p);
}

bool redis_default_has_password(const struct redis_door *d)
{
    const struct core *map = routes_map(d->routes);
    str rules = map ? access_rules(map, false, STR("default")) : (str){0};
    struct auth_rules *r = rules.len ? auth_rules_parse(rules) : NULL;
    bool has = r && !r->nopass;

    auth_rules_free(r);
    return has;
}

void door_auth(struct call *call)
{
    struct greeting none = {0};

    if (call->argc > 3)
        resp_error(&call->w, "ERR syntax error");
    else if (call->argc == 3)
        log_in(call, call->argv[1], call->argv[2], &none);
    else if (redis_default_has_password(call->door) ||
             (call->door->config->jwt && jwt_has_token_form(call->argv[1])))
        log_in(call, STR("default"), call->argv[1], &none);
    else
        resp_error(&call->w,
                   "ERR AUTH <password> called without any password configured for the default "
                   "user. Are you sure your configuration is correct?");
}

struct hello_words {
    struct greeting greeting;
    bool has_user;
    str user, password;
};

/* Returns false after replying with the error. */
static bool read_hello(struct call *call, struct hello_words *out)
{
    i64 proto;

    *out = (struct hello_words){.greeting = {.is_hello = true}};
    if (call->argc == 1) return true;
    if (!str_to_i64(call->argv[1], &proto)) {
        resp_error(&call->w, "ERR Protocol version is not an integer or out of range");
        return false;
    }
    if (proto < 2 || proto > 3) {
        resp_error(&call->w, "NOPROTO unsupported protocol version");
        return false;
    }
    out->greeting.proto = (u8)proto;
    for (u32 i = 2; i < call->argc;) {
        u32 more = call->argc - 1 - i;
        if (str_is_word(call->argv[i], "auth") && more >= 2) {
            out->has_user = true;
            out->user = call->argv[i + 1];
            out->password = call->argv[i + 2];
            i += 3;
        } else if (str_is_word(call->argv[i], "setname") && more >= 1) {
            out->greeting.has_name = true;
            out->greeting.name = call->argv[i + 1];
            i += 2;
        } else {
            resp_errorf(&call->w, "ERR Syntax error in HELLO option '%.*s'",
                        (int)size_min(call->argv[i].len, 128), (const char *)call->argv[i].at);
            return false;
        }
    }
    return true;
}

/* While it is not known whether there are users, everybody may begin: who cannot would give up the whole node. */
void door_hello(struct call *call)
{
    struct access *a = call->door->access;
    struct hello_words hello;

    if (!read_hello(call, &hello)) return;
    if (hello.has_user)
        log_in(call, hello.user, hello.password, &hello.greeting);
    else if (access_wants_login(a, redis_principal(call->client)) && !access_is_awaited(a) &&
             !call->door->config->sentinel_anonymous)
        resp_error(&call->w,
                   "NOAUTH HELLO must be called with the client already authenticated, otherwise "
                   "the HELLO AUTH <user> <pass> option can be used to authenticate the client and "
                   "select the RESP protocol version at the same time");
    else
        greet(call->client, &hello.greeting, &call->w);
}
