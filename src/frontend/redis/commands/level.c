/* The consistency of reads, by request and by connection: AT, CLIENT LEVEL, CLIENT PRICE,
 * Q.EXPLAIN; how long it may take, CLIENT DEADLINE; and Q.TOKEN, by which what a connection has
 * seen goes on in another one (docs/formats/token.md). */
#include "algorithms/consistency/advice.h"
#include "base/bytes.h"
#include "base/crc.h"
#include "base/hex.h"
#include "base/mem.h"
#include "server/node/node_calls.h"
#include "frontend/redis/commands/moment.h"
#include "frontend/redis/dispatch.h"

/* Levels that other systems, or other protocols of a keyspace, would have. */
static bool is_of_elsewhere(str word)
{
    static const char *const words[] = {"eventual", "causal",       "any",    "one",
                                        "all",      "serializable", "bounded"};

    for (size_t i = 0; i < ARRAY_LEN(words); i++)
        if (str_is_word(word, words[i])) return true;
    return word.len > 2 && (word.at[1] == '=' || str_is_word(str_from(word.at, 3), "ts:"));
}

/* false: the error is written. */
static bool take_level(struct call *call, str word, struct level *out)
{
    int len = (int)size_min(word.len, 64);

    if (level_parse(word, out)) return true;
    if (is_of_elsewhere(word) && call->client->keyspace->merges_writes)
        resp_errorf(&call->w,
                    "LEVEL '%.*s' cannot be set for a connection; nothing was done. For one "
                    "request use AT r=N command; for keyspace %.*s use quorate ks set NAME read=N",
                    len, (const char *)word.at, STR_ARG(core_str(&call->client->keyspace->name)));
    else if (is_of_elsewhere(word))
        resp_errorf(&call->w,
                    "LEVEL '%.*s' is not available in the linearizable keyspace %.*s; nothing was "
                    "done. Levels: " LEVEL_WORDS "; the weakest is local",
                    len, (const char *)word.at, STR_ARG(core_str(&call->client->keyspace->name)));
    else
        resp_errorf(&call->w,
                    "LEVEL there is no level '%.*s'; nothing was done. Levels: " LEVEL_WORDS, len,
                    (const char *)word.at);
    return false;
}

/* ---- of eventual keyspaces: how many replicas ---- */

#define COPIES_WORDS                                                                               \
    "r=1, r=quorum, r=local-quorum, r=all or r=N for a read, and the same with w= for a write"

struct copies_word {
    u8 copies;
    bool is_write;
};

static u64 replicas_of(const struct call *call)
{
    const struct core *map = routes_map(call->door->routes);
    const struct core_keyspace *k = map ? core_keyspace(map, call->client->keyspace->id) : NULL;
    return k ? k->settings[CORE_REPLICAS] : 0;
}

/* A level of another kind of keyspace is one here, too: quorum says how many, and `local` that the nearest will do. */
static bool is_copies_word(const struct call *call, str word)
{
    return call->client->keyspace->merges_writes && word.len > 2 && word.at[1] == '=';
}

static bool take_copies(struct call *call, str word, struct copies_word *out)
{
    str number = str_from(word.at + 2, word.len - 2);
    u8 which = word.at[0] | 0x20;
    i64 n = 0;

    out->is_write = which == 'w';
    if (str_is_word(number, "quorum"))
        out->copies = COPIES_QUORUM;
    else if (str_is_word(number, "local-quorum"))
        out->copies = COPIES_LOCAL_QUORUM;
    else if (str_is_word(number, "all"))
        out->copies = COPIES_ALL;
    else if (str_to_i64(number, &n) && n > 0 && (u64)n <= replicas_of(call))
        out->copies = (u8)n;
    if (out->copies && (which == 'r' || which == 'w')) return true;
    resp_errorf(&call->w,
                "LEVEL '%.*s' is not available in keyspace %.*s, which has %lu replicas; nothing "
                "was done. Use " COPIES_WORDS,
                (int)size_min(word.len, 64), (const char *)word.at,
                STR_ARG(core_str(&call->client->keyspace->name)), replicas_of(call));
    return false;
}

static bool fits(struct call *call, const struct redis_command *cmd, struct copies_word word)
{
    bool writes = cmd->flags & CMD_WRITE;

    if (writes && call->client->asked.past) {
        resp_errorf(&call->w, "LEVEL '%s' writes, and past states are read-only; nothing was done",
                    cmd->name);
        return false;
    }
    if (!word.copies || word.is_write == writes) return true;
    resp_errorf(&call->w, "LEVEL '%s' %s; nothing was done. Use %c= to set how many replicas %s",
                cmd->name, writes ? "writes" : "only reads", writes ? 'w' : 'r',
                writes ? "must acknowledge the write" : "must answer the read");
    return false;
}

/* ---- of what was: docs/design/consistency.md ---- */

#define AHEAD_MAX_US 1000000 /* another node's clock may have told it */

static bool keeps_history(const struct call *call)
{
    const struct core *map = routes_map(call->door->routes);
    const struct core_keyspace *k = map ? core_keyspace(map, call->client->keyspace->id) : NULL;
    return k && k->settings[CORE_HISTORY];
}

static bool take_moment(struct call *call, str word, u64 *past)
{
    u64 now_us = node_time_us(call->door->node);
    const struct core_text *name = &call->client->keyspace->name;

    if (call->client->keyspace->self_governed)
        resp_errorf(
            &call->w,
            "NOHISTORY a ledger offers past states only as proofs: use Q.PROOF key AT batch");
    else if (call->client->keyspace->merges_writes || call->client->keyspace->single_key)
        resp_errorf(&call->w,
                    "NOHISTORY keyspace %.*s cannot keep history: that needs a linearizable "
                    "keyspace with leader=yes",
                    STR_ARG(core_str(name)));
    else if (!keeps_history(call))
        resp_errorf(&call->w,
                    "NOHISTORY keyspace %.*s keeps no history; enable it with quorate ks set %.*s "
                    "history=1h",
                    STR_ARG(core_str(name)), STR_ARG(core_str(name)));
    else if (!moment_parse(word, now_us, past))
        resp_errorf(&call->w,
                    "LEVEL '%.*s' is not a valid timestamp; nothing was done. Use " MOMENT_WORDS,
                    (int)size_min(word.len, 64), (const char *)word.at);
    else if (hlc_us(*past) > now_us + AHEAD_MAX_US && !node_knows_time(call->door->node))
        resp_error(&call->w, "CLOCKUNSAFE this node does not know the cluster's time yet; nothing "
                             "was done. Try again, or ask another node");
    else if (hlc_us(*past) > now_us + AHEAD_MAX_US)
        resp_errorf(&call->w, "LEVEL '%.*s' is in the future; nothing was done",
                    (int)size_min(word.len, 64), (const char *)word.at);
    else
        return true;
    *past = 0;
    return false;
}

/* The word of AT. False: the error is written. */
static bool take_wish(struct call *call, str word, struct copies_word *copies)
{
    struct level *l = &call->client->asked.level;

    *copies = (struct copies_word){0};
    if (moment_is_one(word)) {
        *l = (struct level){
            .kind = LEVEL_LOCAL}; /* whoever has come so far knows all there is to know */
        return take_moment(call, word, &call->client->asked.past);
    }
    if (!is_copies_word(call, word)) return take_level(call, word, l);
    if (!take_copies(call, word, copies)) return false;
    bool is_quorum = copies->copies == COPIES_QUORUM || copies->copies == COPIES_LOCAL_QUORUM;
    *l = (struct level){.kind = copies->copies == 1 ? LEVEL_LOCAL
                                : is_quorum         ? LEVEL_QUORUM
                                                    : LEVEL_LEASE}; /* by this it is measured */
    return true;
}

static void submit_inner(struct call *call, const struct redis_command *cmd, u32 from)
{
    struct entry header = {.op = ENTRY_COMMAND, .flags = redis_client_entry_flags(call->client)};

    if (call->client->asked.past) {
        header.flags |= ENTRY_PAST;
        header.hlc = call->client->asked.past;
    }
    redis_submit_inner(call, cmd, from, &header);
}

/* What this request wished is no other's. */
static void forget_wish(struct client *c)
{
    c->asked_has_level = c->asked_explains = false;
    c->asked_copies = 0;
    c->asked.past = 0;
}

void door_at(struct call *call)
{
    struct client *c = call->client;
    struct copies_word copies;
    const struct redis_command *cmd = NULL;

    if (take_wish(call, call->argv[1], &copies)) cmd = redis_inner_command(call, 2);
    if (cmd && fits(call, cmd, copies)) {
        c->asked_has_level = true;
        c->asked_copies = copies.copies;
        submit_inner(call, cmd, 2);
    }
    forget_wish(c);
}

/* Of a command on keys of one partition. */
static bool may_explain(struct call *call, const struct redis_command *cmd)
{
    struct client *c = call->client;

    if (cmd->categories & ACL_SEARCH) {
        resp_errorf(&call->w, "ERR Q.EXPLAIN needs a command on keys, not '%s'", cmd->name);
        return false;
    }
    if (!redis_is_whole(cmd) || routes_count(call->door->routes, c->keyspace) <= 1) return true;
    resp_errorf(&call->w,
                "ERR Q.EXPLAIN needs a command on one partition, but '%s' uses all %u partitions "
                "of keyspace %.*s",
                cmd->name, c->keyspace->count, STR_ARG(core_str(&c->keyspace->name)));
    return false;
}

void door_q_explain(struct call *call)
{
    struct client *c = call->client;
    bool has_at = call->argc > 3 && str_is_word(call->argv[1], "at");
    u32 from = has_at ? 3 : 1;
    struct copies_word copies = {0};
    const struct redis_command *cmd = NULL;

    if (!has_at || take_wish(call, call->argv[2], &copies)) cmd = redis_inner_command(call, from);
    if (cmd && fits(call, cmd, copies) && may_explain(call, cmd)) {
        c->asked_has_level = has_at;
        c->asked_copies = copies.copies;
        c->asked_explains = true;
        submit_inner(call, cmd, from);
    }
    forget_wish(c);
}

/* ---- of a connection ---- */

/* CLIENT LEVEL ADVISE [anomaly ...] */
static void advise_level(struct call *call)
{
    const struct keyspace_routes *k = call->client->keyspace;
    struct tolerance tolerance = {0};
    const char *problem = NULL;
    struct buf text = {0};

    if (k->merges_writes || k->single_key || k->self_governed)
        problem =
            "the advice is for Raft keyspaces; quorate explain describes the reads of this one";
    for (u32 i = 3; i < call->argc && !problem; i++)
        problem = tolerance_add(&tolerance, call->argv[i]);
    if (problem) {
        resp_errorf(&call->w, "ERR %s", problem);
        return;
    }
    level_print(level_advise(tolerance, !k->is_mvcc), &text);
    resp_bulk(&call->w, buf_str(&text));
    buf_done(&text);
}

void door_client_level(struct call *call)
{
    struct client *c = call->client;
    struct level l;

    if (call->argc == 2) {
        struct buf text = {0};
        level_print(redis_client_level(c), &text);
        resp_bulk(&call->w, buf_str(&text));
        buf_done(&text);
    } else if (str_is_word(call->argv[2], "advise")) {
        advise_level(call);
    } else if (call->argc > 3) {
        resp_error(&call->w,
                   "ERR syntax error: CLIENT LEVEL, CLIENT LEVEL level or CLIENT LEVEL DEFAULT");
    } else if (str_is_word(call->argv[2], "default")) {
        c->settings.has_level = false;
        resp_simple(&call->w, "OK");
    } else if (take_level(call, call->argv[2], &l)) {
        c->settings.level = l;
        c->settings.has_level = true;
        resp_simple(&call->w, "OK");
    }
}

void door_client_price(struct call *call)
{
    struct client *c = call->client;

    if (str_is_word(call->argv[2], "off")) {
        c->settings.price = false;
    } else if (!str_is_word(call->argv[2], "on")) {
        resp_error(&call->w, "ERR syntax error: CLIENT PRICE ON or CLIENT PRICE OFF");
        return;
    } else if (c->settings.proto < 3) {
        resp_error(&call->w, "ERR CLIENT PRICE needs RESP3 attributes: send HELLO 3 first, or use "
                             "Q.EXPLAIN command");
        return;
    } else {
        c->settings.price = true;
    }
    resp_simple(&call->w, "OK");
}

void door_client_trace(struct call *call)
{
    struct client_settings *its = &call->client->settings;

    if (str_is_word(call->argv[2], "off")) {
        its->has_trace = false;
    } else if (trace_parse(call->argv[2], &its->trace, &its->trace_is_sampled)) {
        its->has_trace = true;
    } else {
        resp_error(&call->w, "ERR invalid traceparent: use the W3C Trace Context format, like "
                             "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01");
        return;
    }
    resp_simple(&call->w, "OK");
}

enum { DEADLINE_MS_MAX = 3600000 };

void door_client_deadline(struct call *call)
{
    struct client *c = call->client;
    i64 ms;

    if (call->argc == 2) {
        resp_integer(&call->w, (i64)(redis_client_patience(c) / NANOS_MS));
    } else if (call->argc == 3 && str_is_word(call->argv[2], "default")) {
        c->settings.patience = 0;
        resp_simple(&call->w, "OK");
    } else if (call->argc == 3 && str_to_i64(call->argv[2], &ms) && ms > 0 &&
               ms <= DEADLINE_MS_MAX) {
        c->settings.patience = (nanos)ms * NANOS_MS;
        resp_simple(&call->w, "OK");
    } else {
        resp_errorf(&call->w,
                    "ERR syntax error: CLIENT DEADLINE, CLIENT DEADLINE DEFAULT, or CLIENT "
                    "DEADLINE ms, 1 to %d",
                    DEADLINE_MS_MAX);
    }
}

/* ---- tokens ---- */

enum {
    TOKEN_PARTS_MAX = ORDERS_KEPT + 1,
    TOKEN_HEAD = 1 + 4 + 1,
    TOKEN_CRC = 4,
    TOKEN_BYTES_MAX = 64 * KIB
};
enum { TOKEN_OF_TIMES = 1, TOKEN_OF_DOTS = 2 }; /* its format */

static const u8 *cluster_of(const struct call *call)
{
    return call->door->self->identity.cluster_id;
}

static void put_hex(const struct buf *bytes, struct resp_writer *w)
{
    char *text = mem_zalloc(2 * bytes->len + 1);

    hex_write(buf_bytes(bytes), bytes->len, text);
    resp_bulk(w, str_from(text, 2 * bytes->len));
    mem_free(text);
}

static void give_token(struct call *call)
{
    struct client_order *seen[TOKEN_PARTS_MAX];
    u32 count = redis_orders_seen(call->client, seen, TOKEN_PARTS_MAX);
    struct buf token = {0};
    bool has_dots = false;

    for (u32 i = 0; i < count; i++) has_dots |= seen[i]->order.saw.count != 0;
    buf_append_u8(&token, has_dots ? TOKEN_OF_DOTS : TOKEN_OF_TIMES);
    buf_append(&token, cluster_of(call), 4);
    buf_append_u8(&token, (u8)count);
    for (u32 i = 0; i < count; i++) {
        buf_append_u64(&token, seen[i]->part);
        buf_append_u64(&token, seen[i]->order.seen_hlc);
        if (has_dots) dots_encode(&seen[i]->order.saw, &token);
    }
    buf_append_u32(&token, crc32c(buf_bytes(&token), token.len));
    if (token.len <= TOKEN_BYTES_MAX)
        put_hex(&token, &call->w);
    else
        resp_error(&call->w, "TOOBIG this connection has used more partitions than a token can "
                             "hold; use several connections");
    buf_done(&token);
}

/* Its rows, behind the head. False: they are none. */
static bool take_rows(struct call *call, struct reader *r, u32 count, bool has_dots, bool counts)
{
    for (u32 i = 0; i < count && !r->bad; i++) {
        u64 part = reader_u64(r), hlc = reader_u64(r);
        struct dots saw = {0};
        if (has_dots && dots_decode(r, &saw)) return false;
        if (counts) redis_order_note_seen(call->client, part, hlc);
        if (counts) redis_order_note_dots(call->client, part, &saw);
        dots_done(&saw);
    }
    return !r->bad && !reader_left(r);
}

static void take_token(struct call *call)
{
    str text = call->argv[1];
    size_t len = text.len / 2;
    bool good = len >= TOKEN_HEAD + TOKEN_CRC && len <= TOKEN_BYTES_MAX;
    u8 *bytes = mem_zalloc(good ? len : 1);

    good = good && hex_read(text, bytes, len) &&
           get_u32(bytes + len - TOKEN_CRC) == crc32c(bytes, len - TOKEN_CRC);
    bool has_dots = bytes[0] == TOKEN_OF_DOTS;
    struct reader rows = reader_of(good ? str_from(bytes + TOKEN_HEAD, len - TOKEN_HEAD - TOKEN_CRC)
                                        : STR("")),
                  all = rows;
    good = good && (has_dots || bytes[0] == TOKEN_OF_TIMES) &&
           take_rows(call, &rows, bytes[5], has_dots, false);
    if (!good) {
        resp_error(&call->w, "ERR invalid token: pass the complete reply of Q.TOKEN");
    } else if (!mem_equal(bytes + 1, cluster_of(call), 4)) {
        resp_error(&call->w, "SESSION the token belongs to another cluster; nothing was changed");
    } else {
        redis_orders_note_more(call->client); /* what the token does not name */
        (void)take_rows(call, &all, bytes[5], has_dots, true);
        resp_simple(&call->w, "OK");
    }
    mem_free(bytes);
}

void door_q_token(struct call *call)
{
    if (call->argc > 2)
        resp_error(
            &call->w,
            "ERR syntax error: Q.TOKEN exports this connection's token, Q.TOKEN token imports one");
    else if (call->argc == 2)
        take_token(call);
    else
        give_token(call);
}
