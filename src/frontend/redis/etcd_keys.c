/* See etcd_keys.h. Each command is one request, which takes its place in the connection's order
 * like any other entry. */
#include "frontend/redis/etcd_keys.h"

#include "base/glob.h"
#include "base/meter.h"
#include "frontend/redis/commands/fence.h"
#include "frontend/redis/commands/transaction.h"
#include "frontend/redis/dispatch.h"
#include "frontend/redis/etcd_cursors.h"
#include "frontend/redis/long_call.h"
#include "frontend/redis/place.h"
#include "frontend/redis/rights.h"
#include "model/mvcc/reply.h"
#include "security/auth/range.h"
#include "server/access/authorize.h"
#include "server/access/required.h"
#include "wire/resp/error_texts.h"

#define SCAN_COUNT       10
#define INLINE_MATCH_MAX 500000 /* the bytes of a pattern times those of the keys */

enum operation { OP_GET, OP_MGET, OP_EXISTS, OP_SET, OP_DEL, OP_SCAN, OP_NONE };

struct translation { /* the state of a slot. The pattern of a SCAN is in the slot's bytes */
    enum operation operation;
    u8 proto;
    u32 key_count;
    bool is_nx, is_xx, wants_previous; /* SET */
    bool has_pattern, is_other_type;   /* SCAN */
};

static enum operation operation_of(const struct redis_command *cmd)
{
    static const char *const names[OP_NONE] = {"get", "mget", "exists", "set", "del", "scan"};
    u32 op = 0;

    while (op < OP_NONE && (!cmd || strcmp(cmd->name, names[op]) != 0)) op++;
    return (enum operation)op;
}

static str keyspace_name(const struct client *c) { return core_str(&c->keyspace->name); }

/* ---- which commands are available ---- */

static bool uses_no_keys(const struct redis_command *cmd)
{
    static const char *const names[] = {
        "acl",       "auth",    "client", "command", "config",   "discard", "echo", "hello",
        "info",      "latency", "module", "monitor", "multi",    "ping",    "quit", "readonly",
        "readwrite", "reset",   "role",   "select",  "sentinel", "slowlog", "time", "unwatch"};
    str container = str_from(cmd->name, strcspn(cmd->name, "|"));

    /* These are about the cluster, and the home of etcd's root is an etcd keyspace. */
    static const char *const of_cluster[] = {"q.consumer|keyspaces", "q.link|create",
                                             "q.link|drop",          "q.link|promote",
                                             "q.link|status",        "q.link|switch"};

    for (size_t i = 0; i < ARRAY_LEN(of_cluster); i++)
        if (strcmp(cmd->name, of_cluster[i]) == 0) return true;
    if (cmd->flags & CMD_PUBSUB) return true;
    if (str_equal(container, STR("cluster"))) return !strstr(cmd->name, "keysinslot");
    for (size_t i = 0; i < ARRAY_LEN(names); i++)
        if (str_equal(container, str_of(names[i]))) return true;
    return false;
}

static const char *find_obstacle(const struct call *call, const struct redis_command *cmd)
{
    const struct client *c = call->client;

    /* MULTI itself succeeds, or a pipelined transaction would run as single commands. */
    if (cmd->serve == door_exec || (c->tx && c->tx->thinker && !uses_no_keys(cmd)) ||
        (redis_transaction_is_open(c) && !(cmd->flags & CMD_AT_ONCE)))
        return "transactions need the etcd API (Txn)";
    if (uses_no_keys(cmd)) return NULL;
    if (operation_of(cmd) == OP_NONE)
        return "Redis clients can use only GET, MGET, EXISTS, SET, DEL and SCAN on its keys";
    if (c->settings.db) return "it has only database 0";
    if (c->tracking.is_on) return "client-side caching is not available; use the etcd API (Watch)";
    return NULL;
}

bool redis_etcd_accepts(const struct call *call, struct resp_writer *w)
{
    struct access *access = call->door->access;
    const struct redis_command *cmd = call->command;
    str keyspace = keyspace_name(call->client);

    if (redis_is_fenced(cmd, call->argc)) {
        const struct redis_command *inner = redis_command_find(call->argv[3]);
        if (operation_of(inner) != OP_NONE) cmd = inner;
    }
    const char *obstacle = find_obstacle(call, cmd);
    if (obstacle) {
        resp_errorf(w, "%s '%s' is refused, because keyspace %.*s" RESP_TEXT_ETCD_MODEL "%s",
                    cmd->serve == door_exec ? "EXECABORT" : "ERR", cmd->name, STR_ARG(keyspace),
                    obstacle);
        return false;
    }
    /* Once there are users, the check of the client's rights has covered auth=required. */
    if (uses_no_keys(cmd) || !access_is_open(access) || !access_requires_auth(access, keyspace))
        return true;
    access_refused(access, &call->client->principal,
                   &(struct auth_request){.command = str_of(cmd->name), .keyspace = keyspace},
                   &(struct auth_verdict){.reason = AUTH_NO_USER});
    resp_error(w, "NOAUTH Authentication required: the keyspace has auth=required");
    return false;
}

/* ---- range rules ---- */

/* NULL: no range rule can apply. */
static struct auth_keys *ranges_of(struct client *c)
{
    struct access *access = c->door->access;
    const struct auth_user *u = access_user(access, &c->principal);
    struct auth_place place = principal_place(access, &c->principal);

    if (!u || (!c->principal.is_verified && access_requires_auth(access, keyspace_name(c))))
        return NULL;
    return auth_keys_new(u, keyspace_name(c), &place, AUTH_RANGE_RULES);
}

static bool covers_key(const struct auth_keys *keys, u8 access, str key)
{
    return keys && auth_keys_cover(keys, access, (struct auth_range){.key = key});
}

bool redis_etcd_ranges_allow(const struct call *call, const struct redis_command *cmd,
                             const str *argv, u32 argc)
{
    enum operation op = operation_of(cmd);

    if (redis_is_fenced(cmd, argc)) return true; /* the inner command is checked next */
    struct auth_keys *keys = op == OP_NONE ? NULL : ranges_of(call->client);
    if (!keys) return false;

    u8 access = op == OP_SET || op == OP_DEL ? AUTH_WRITE : AUTH_READ;
    /* NX, XX and GET all reveal something about the key. */
    if (op == OP_SET && argc > 3) access |= AUTH_READ;
    u32 key_count = op == OP_SCAN ? 0 : op == OP_SET ? 1 : argc - 1;
    bool allows = auth_keys_has_any(keys, access);
    for (u32 i = 1; i <= key_count && allows; i++) allows = covers_key(keys, access, argv[i]);
    auth_keys_free(keys);
    return allows;
}

/* ---- requests. Each encoder returns NULL or the client's error ---- */

static const char syntax_error[] = "ERR syntax error";

static const char *read_set_options(struct translation *t, const str *argv, u32 argc)
{
    static const char *const expiries[] = {"ex", "px", "exat", "pxat", "keepttl"};

    for (u32 i = 3; i < argc; i++) {
        for (size_t e = 0; e < ARRAY_LEN(expiries); e++)
            if (str_is_word(argv[i], expiries[e]))
                return "ERR keys of a keyspace with model=etcd expire only by leases of the etcd "
                       "API";
        if (str_is_word(argv[i], "nx"))
            t->is_nx = true;
        else if (str_is_word(argv[i], "xx"))
            t->is_xx = true;
        else if (str_is_word(argv[i], "get"))
            t->wants_previous = true;
        else
            return "ERR in a keyspace with model=etcd, SET takes only NX, XX and GET";
    }
    return t->is_nx && t->is_xx ? syntax_error : NULL;
}

static const char *encode_set(struct translation *t, const str *argv, u32 argc, struct buf *body)
{
    const char *problem = read_set_options(t, argv, argc);
    struct mvcc_span span = {.key = argv[1]};

    if (problem) return problem;
    if (!argv[1].len) return "ERR a key of a keyspace with model=etcd cannot be empty";
    mvcc_encode_mark(MVCC_IF, body);
    if (t->is_nx || t->is_xx)
        mvcc_encode_compare(
            &(struct mvcc_compare){.span = span,
                                   .target = MVCC_VERSION,
                                   .relation = t->is_nx ? MVCC_EQUAL : MVCC_GREATER},
            body);
    mvcc_encode_mark(MVCC_THEN, body);
    mvcc_encode_put(&(struct mvcc_put){.key = argv[1],
                                       .value = argv[2],
                                       .flags = t->wants_previous ? MVCC_PREVIOUS : 0},
                    body);
    mvcc_encode_mark(MVCC_ELSE, body);
    if (t->wants_previous) mvcc_encode_range(&(struct mvcc_range){.span = span}, body);
    mvcc_encode_mark(MVCC_END, body);
    return NULL;
}

/* GET, MGET, EXISTS and DEL: one operation for each key. */
static const char *encode_keys(struct translation *t, const str *argv, u32 argc, struct buf *body)
{
    u8 flags = t->operation == OP_EXISTS ? MVCC_COUNT_ONLY : 0;

    t->key_count = argc - 1;
    mvcc_encode_mark(MVCC_IF, body);
    mvcc_encode_mark(MVCC_THEN, body);
    for (u32 i = 1; i < argc; i++) {
        struct mvcc_span span = {.key = argv[i]};
        if (!argv[i].len) return "ERR a key of a keyspace with model=etcd cannot be empty";
        if (t->operation == OP_DEL)
            mvcc_encode_delete(&(struct mvcc_delete){.span = span}, body);
        else
            mvcc_encode_range(&(struct mvcc_range){.span = span, .flags = flags}, body);
    }
    mvcc_encode_mark(MVCC_ELSE, body);
    mvcc_encode_mark(MVCC_END, body);
    return NULL;
}

/* Only keys that begin with the pattern's literal prefix are visited. */
static void encode_scan_piece(str resume, str pattern, u32 count, struct buf *body)
{
    str prefix = str_from(pattern.at, 0);
    struct buf end = {0};

    while (prefix.len < pattern.len && !strchr("*?[\\", pattern.at[prefix.len])) prefix.len++;
    auth_prefix_end(prefix, &end);
    str from = str_compare(resume, prefix) > 0 ? resume : prefix;
    struct mvcc_range range = {.span = {from.len ? from : STR("\0"), buf_str(&end)},
                               .flags = MVCC_KEYS_ONLY};
    mvcc_encode_range_piece(&range, (struct mvcc_budget){.rows_max = count}, body);
    buf_done(&end);
}

static const char *encode_scan(const struct call *call, struct translation *t, str *pattern,
                               struct buf *body)
{
    i64 cursor, count = SCAN_COUNT;

    if (!str_to_i64(call->argv[1], &cursor) || cursor < 0) return "ERR invalid cursor";
    if (call->argc % 2) return syntax_error;
    for (u32 i = 2; i < call->argc; i += 2) {
        str option = call->argv[i], value = call->argv[i + 1];
        if (str_is_word(option, "match")) {
            t->has_pattern = true;
            *pattern = value;
        } else if (str_is_word(option, "type")) {
            t->is_other_type = !str_is_word(value, "string");
        } else if (!str_is_word(option, "count") || !str_to_i64(value, &count) || count < 1) {
            return syntax_error;
        }
    }
    str resume = redis_etcd_cursor_find(call->client, (u64)cursor);
    if (cursor && !resume.len)
        return "ERR invalid cursor: in a keyspace with model=etcd a node knows only its own "
               "latest cursors; start again at 0";
    encode_scan_piece(resume, *pattern, (u32)u64_min((u64)count, MVCC_PIECE_ROWS), body);
    return NULL;
}

static const char *encode_txn(const struct call *call, struct translation *t,
                              struct mvcc_guard guard, struct buf *body)
{
    u64 lock = routes_fence(call->door->routes, call->client->keyspace);
    struct buf required = {0};

    if (lock) core_lock_name_print(lock, &required);
    guard.required = buf_str(&required);
    mvcc_encode_txn(&guard, body);
    buf_done(&required);
    const char *problem = t->operation == OP_SET ? encode_set(t, call->argv, call->argc, body)
                                                 : encode_keys(t, call->argv, call->argc, body);
    if (!problem && body->len > call->door->self->config.etcd_request_bytes_max)
        return "ERR the request is larger than a keyspace with model=etcd accepts; nothing was "
               "done";
    return problem;
}

/* ---- replies ---- */

static void put_value(struct resp_writer *w, struct mvcc_result *result)
{
    struct mvcc_row row;

    if (mvcc_row_next(&result->rows, &row))
        resp_bulk(w, row.value);
    else
        resp_null(w);
}

static void put_txn(const struct translation *t, struct reader *results, struct resp_writer *w)
{
    struct mvcc_result result = {0};
    bool succeeded = mvcc_result_next(results, &result) && result.succeeded;
    u64 count = 0;

    if (t->operation == OP_SET && !t->wants_previous) {
        if (succeeded)
            resp_simple(w, "OK");
        else
            resp_null(w);
    } else if (t->operation == OP_EXISTS || t->operation == OP_DEL) {
        while (mvcc_result_next(results, &result)) count += result.count;
        resp_integer(w, (i64)count);
    } else {
        if (t->operation == OP_MGET) resp_array(w, t->key_count);
        while (mvcc_result_next(results, &result)) put_value(w, &result);
    }
}

/* `matches` has a byte for each row. */
static void put_scan(struct slot *s, struct reader *results, struct reader matches,
                     struct resp_writer *w)
{
    const struct translation *t = s->state;
    struct client *c = s->client;
    struct rights_question q = redis_rights_question(keyspace_name(c), NULL, s->call.command,
                                                     (str[]){STR("scan"), STR("0")}, 2);
    q.request.argv = NULL;
    q.request.argc = 0;
    bool has_patterns = access_would_allow(c->door->access, &c->principal, &q.request);
    struct auth_keys *ranges = ranges_of(c);
    struct buf keys = {0};
    struct resp_writer list = {&keys, w->proto};
    struct mvcc_result result = {0};
    struct mvcc_row row;
    size_t count = 0;

    bool has_rows = mvcc_result_next(results, &result) && !t->is_other_type;
    while (has_rows && mvcc_row_next(&result.rows, &row)) {
        if (t->has_pattern && !reader_u8(&matches)) continue;
        if (!covers_key(ranges, AUTH_READ, row.key) &&
            !(has_patterns && redis_rights_see(c, row.key)))
            continue;
        resp_bulk(&list, row.key);
        count++;
    }
    bool has_more = has_rows && result.resume.len;
    resp_array(w, 2);
    resp_bulk_integer(
        w, has_more ? (i64)redis_etcd_cursor_add(c->door, s->ask.keyspace, result.resume) : 0);
    resp_array(w, count);
    buf_append_str(w->out, buf_str(&keys));
    buf_done(&keys);
    auth_keys_free(ranges);
    rights_question_done(&q);
}

struct matching {
    struct meter *meter;
    const struct client *client;
};

static bool spend(void *matching, size_t bytes)
{
    const struct matching *m = matching;

    meter_work(m->meter, 4 * bytes);
    return !m->client->gone;
}

/* All keys are matched first, because the user's rules may change while the meter yields. */
static void match_and_put_scan(struct slot *s, str results, struct meter *meter,
                               struct resp_writer *w)
{
    struct matching m = {meter, s->client};
    struct reader r = reader_of(results);
    struct mvcc_result result = {0};
    struct buf matches = {0};

    if (mvcc_result_next(&r, &result))
        for (struct mvcc_row row; mvcc_row_next(&result.rows, &row);)
            buf_append_u8(&matches, glob_match_metered(buf_str(&s->bytes), row.key, spend, &m));
    r = reader_of(results);
    put_scan(s, &r, reader_of(buf_str(&matches)), w);
    buf_done(&matches);
}

static void scan_in_slices(struct call *call)
{
    match_and_put_scan(redis_long_call_slot(call), call->argv[0], redis_long_call_meter(call),
                       &call->w);
}

static void finish_scan(struct slot *s, struct reader body, struct resp_writer *w)
{
    str results = reader_str(&body, reader_left(&body));

    if (s->bytes.len * results.len > INLINE_MATCH_MAX)
        redis_long_call_start(s, scan_in_slices, &results, 1);
    else
        match_and_put_scan(s, results, NULL, w);
}

static void put_failure(u8 status, struct resp_writer *w)
{
    if (status == MVCC_FENCE_REQUIRED)
        resp_error(w, "FENCED this keyspace has require-fence, and accepts only writes prefixed "
                      "with FENCE lock token; nothing was done");
    else
        resp_errorf(w, "%s %s; nothing was done", status == MVCC_FENCED ? "FENCED" : "ERR",
                    mvcc_status_text(status));
}

static void finish(struct slot *s, const struct gateway_reply *answer)
{
    const struct translation *t = s->state;
    struct buf out = {0};
    struct resp_writer w = {&out, t->proto};
    struct mvcc_reply reply;

    if (answer->failed || answer->outcome.kind)
        buf_append_str(&out, answer->bytes); /* already in Redis's words */
    else if (mvcc_reply_decode(answer->bytes, &reply))
        resp_error(&w, "ERR the keyspace gave an unexpected reply");
    else if (reply.status)
        put_failure(reply.status, &w);
    else if (t->operation == OP_SCAN)
        finish_scan(s, reply.body, &w);
    else
        put_txn(t, &reply.body, &w);
    if (out.len) redis_slot_answer(s, buf_str(&out));
    buf_done(&out);
}

/* ---- submitting ---- */

/* Leaves the inner command of FENCE lock token in the call. False: `w` has the error. */
static bool take_fence(struct call *call, struct mvcc_guard *out)
{
    i64 token;

    if (!call->argv[1].len || !str_to_i64(call->argv[2], &token) || token <= 0) {
        resp_error(&call->w, "ERR FENCE takes the name of a lock and a positive token");
        return false;
    }
    const struct redis_command *inner = redis_inner_command(call, 3);
    if (!inner) return false;
    *out = (struct mvcc_guard){.lock = call->argv[1], .token = (u64)token};
    call->command = inner;
    call->argv += 3;
    call->argc -= 3;
    return true;
}

static void submit(struct call *call, struct partition *h, struct mvcc_guard guard)
{
    struct translation t = {.operation = operation_of(call->command),
                            .proto = call->client->settings.proto};
    struct buf body = {0};
    str pattern = STR("");
    const char *problem = t.operation != OP_SCAN ? encode_txn(call, &t, guard, &body)
                          : guard.token          ? "ERR SCAN cannot be fenced"
                                                 : encode_scan(call, &t, &pattern, &body);

    if (problem) {
        resp_error(&call->w, problem);
        buf_done(&body);
        return;
    }
    bool is_write = t.operation == OP_SET || t.operation == OP_DEL;
    struct slot *s = redis_slot_push(call->client, call->request_bytes);
    call->later = true;
    *(struct translation *)redis_slot_state(s, sizeof t) = t;
    s->call.command = call->command;
    s->finish = finish;
    s->is_lookup = t.operation == OP_GET;
    buf_append_str(&s->bytes, pattern);
    /* The keys of a SCAN are filtered by the user that the connection has when they arrive. */
    if (t.operation == OP_SCAN) redis_slot_hold(s);
    if (is_write && !t.wants_previous) redis_slot_expect_short(s);
    redis_slot_ask(s, h, is_write ? GATEWAY_WRITE : GATEWAY_READ,
                   entry_make(&(struct entry){
                       .apply_ver = ENTRY_APPLY_VER, .op = ENTRY_COMMAND, .body = buf_str(&body)}));
    buf_done(&body);
}

void redis_etcd_submit(struct call *call, struct partition *h)
{
    struct mvcc_guard guard = {0};

    call->w = redis_reply_begin(call->client);
    if (!routes_count(call->door->routes, call->client->keyspace))
        redis_place_refuse(call->client, &(struct place){.verdict = PLACE_GONE}, &call->w);
    else if (!h)
        resp_error(&call->w, "TRYAGAIN this node does not know the keyspace's partition yet; "
                             "nothing was done");
    else if (!redis_is_fenced(call->command, call->argc) || take_fence(call, &guard))
        submit(call, h, guard);
    if (call->later)
        redis_reply_leave(call->door);
    else
        redis_reply_end(call->client, &call->w, call->request_bytes);
}
