/* Q.SESSION: exactly-once calls for clients that retry (Fowler's Idempotent Receiver; Ongaro 2014
 * §6.3). A session is a row of the replicated state, so it lives on through another connection,
 * another node and another leader. What tells a call from others is (session, seq) as the client
 * gave them, nothing about this connection. The lifetime of a call is counted anew from each time
 * the client sends it: only that one knows when it first tried. */
#include "base/bytes.h"
#include "base/hash.h"
#include "base/hex.h"
#include "base/mutant.h"
#include "frontend/redis/commands/transaction.h"
#include "frontend/redis/dispatch.h"
#include "frontend/redis/gather.h"
#include "frontend/redis/rights.h"
#include "frontend/redis/together.h"

enum {
    SESSION_TTL_SECONDS = 3600,
    SESSION_TTL_SECONDS_MAX = 30 * 24 * 3600,
    SESSION_WINDOW = 1024, /* unanswered calls one session may have */
};

/* Clients may name only sessions of clients: the top bit of the last byte tells them from the
 * nodes'. */
static bool read_id(str text, struct session_id *out)
{
    return hex_read(text, out->bytes, sizeof out->bytes) && (out->bytes[15] & 0x80);
}

static void reply_bad_id(struct call *call)
{
    resp_error(
        &call->w,
        "ERR invalid session id: give the 32 hexadecimal digits that Q.SESSION OPEN replied");
}

/* --- the owner: docs/formats/entry.md has the layout of an id --- */

enum { SERIAL_BITS = 23, OWNER_BITS = 20, OWNED_MARK = 0x1b5e55 /* with the top bit of the id */ };

/* The second half of the id that `user` gets. It names the owner, so any node can check a call
 * without the session's state. Another user cannot change it: that would be another session. */
static u64 owned_half(str user, u64 first_half, u64 serial)
{
    serial &= (1u << SERIAL_BITS) - 1;
    u64 hash = hash_mix(hash_mix(hash64(user.at, user.len), first_half), serial);
    return (u64)OWNED_MARK << (OWNER_BITS + SERIAL_BITS) |
           hash >> (64 - OWNER_BITS) << SERIAL_BITS | serial;
}

static u64 new_second_half(const struct call *call, u64 first_half)
{
    const struct redis_door *d = call->door;

    if (access_is_open(d->access)) return env_random(d->env) | (u64)1 << 63;
    /* A counter, as the first half may be a time, which pipelined requests share. */
    u64 serial = hash_mix(d->self->config.self, d->self->identity.boot) + d->stats.commands;
    return owned_half(principal_name(redis_principal(call->client)), first_half, serial);
}

/* A session from before the first user, or from a release, has no owner. */
static bool is_foreign(const struct call *call, const struct session_id *id)
{
    u64 second = get_u64(id->bytes + 8);

    if (second >> (OWNER_BITS + SERIAL_BITS) != OWNED_MARK || access_is_open(call->door->access))
        return false;
    str user = principal_name(redis_principal(call->client));
    return second != owned_half(user, get_u64(id->bytes), second) &&
           !MUTANT(access_session_without_owner);
}

/* False: an error is replied. */
static bool take_id(struct call *call, struct session_id *out)
{
    if (!read_id(call->argv[2], out))
        reply_bad_id(call);
    else if (is_foreign(call, out))
        resp_error(&call->w, "NOPERM this session belongs to another user");
    else
        return true;
    return false;
}

static bool take_ok(struct gather_result *g, u64 part, str reply)
{
    (void)g, (void)part, (void)reply;
    return true;
}

static void give_id(struct gather_result *g, struct resp_writer *w)
{
    const struct session_id *id = g->slot->state;
    char text[2 * sizeof id->bytes];

    hex_write(id->bytes, sizeof id->bytes, text);
    resp_bulk(w, str_from(text, sizeof text));
}

static void give_ok(struct gather_result *g, struct resp_writer *w)
{
    (void)g;
    resp_simple(w, "OK");
}

static const char closed_already[] = "-SESSION unknown";

/* A session is in every partition of its keyspace, so that a call with any key finds it. */
static const struct gather_rule open_rule = {"Q.SESSION OPEN", GATEWAY_WRITE, take_ok, give_id,
                                             NULL};
static const struct gather_rule close_rule = {"Q.SESSION CLOSE", GATEWAY_WRITE, take_ok, give_ok,
                                              closed_already};

static void finish_open(struct slot *s, const struct gateway_reply *reply)
{
    struct gather_result g = {.slot = s};
    struct buf out = {0};
    struct resp_writer w = {&out, 2};

    if (reply->failed || reply->bytes.len == 0 || reply->bytes.at[0] == '-') {
        redis_slot_answer(s, reply->bytes);
        return;
    }
    give_id(&g, &w);
    redis_slot_answer(s, buf_str(&out));
    buf_done(&out);
}

/* From level 3 an OPEN names the span of each partition. A partition that was split since refuses
 * it, so the session cannot miss an upper half that this node's map lacks. */
static bool names_spans(const struct client *c)
{
    return redis_has_level(c, 3) && !redis_together_never(c);
}

/* In the only partition of the keyspace, or in all. */
static void ask_all(struct slot *s, const struct gather_rule *rule, slot_finish_fn finish,
                    struct rcbuf *entry)
{
    struct client *c = s->client;
    struct routes *r = c->door->routes;
    u64 part;
    bool in_one = (routes_count(r, c->keyspace) == 1 && !names_spans(c)) ||
                  MUTANT(session_opened_in_one_partition);
    struct partition *h = in_one ? routes_at(r, c->keyspace, 0, &part) : NULL;

    s->finish = finish;
    if (h)
        redis_slot_ask(s, h, GATEWAY_WRITE, entry);
    else
        redis_gather(s, rule, entry);
}

/* An entry of the session itself: no command in it. */
static struct rcbuf *session_entry(const struct call *call, u8 op, const struct session_id *id,
                                   str body)
{
    struct entry header = {
        .op = op, .flags = redis_client_entry_flags(call->client), .session = *id, .body = body};

    return entry_make(&header);
}

void door_q_session_open(struct call *call)
{
    i64 seconds = SESSION_TTL_SECONDS;
    struct buf body = {0};

    if (call->argc != 2 && (call->argc != 4 || !str_is_word(call->argv[2], "ttl"))) {
        resp_error(&call->w, "ERR syntax error");
        return;
    }
    if (call->argc == 4 && !str_to_i64(call->argv[3], &seconds)) {
        resp_error(&call->w, "ERR value is not an integer or out of range");
        return;
    }
    if (seconds < 1 || seconds > SESSION_TTL_SECONDS_MAX) {
        resp_errorf(&call->w,
                    "ERR invalid TTL: a session lives 1 to %d seconds after its last call",
                    SESSION_TTL_SECONDS_MAX);
        return;
    }
    call->later = true;
    struct slot *s = redis_slot_push(call->client, call->request_bytes);
    struct session_id *id = redis_slot_state(s, sizeof *id);
    /* Where each key is agreed on by itself, nobody but the id can tell how long its calls may come again: by the time that they run at, not by
     * this machine's clock, which may be wrong. */
    u64 end_us = node_time_us(call->door->node) + (u64)seconds * 1000000;
    put_u64(id->bytes, call->client->keyspace->single_key ? end_us : env_random(call->door->env));
    put_u64(id->bytes + 8, new_second_half(call, get_u64(id->bytes)));
    buf_append_u64(&body, (u64)seconds * 1000);
    if (names_spans(call->client)) entry_encode_command(0, &STR("open"), 1, &body);
    ask_all(s, &open_rule, finish_open,
            session_entry(call, ENTRY_SESSION_OPEN, id, buf_str(&body)));
    buf_done(&body);
}

/* A close sent again, by this client or by the gateway, finds nothing any more: it is closed. */
static void finish_close(struct slot *s, const struct gateway_reply *reply)
{
    str unknown = str_of(closed_already);
    bool gone = reply->bytes.len >= unknown.len &&
                mem_equal(reply->bytes.at, unknown.at, unknown.len);

    redis_slot_answer(s, gone ? STR("+OK\r\n") : reply->bytes);
}

void door_q_session_close(struct call *call)
{
    struct session_id id;

    if (!take_id(call, &id)) return;
    call->later = true;
    struct slot *s = redis_slot_push(call->client, call->request_bytes);
    ask_all(s, &close_rule, finish_close,
            session_entry(call, ENTRY_SESSION_CLOSE, &id, str_from("", 0)));
}

/* A call of this session that must have run before: one refused for now, and then sent again, does not come behind it. False: an error
 * is replied. */
static bool read_after(struct call *call, i64 seq, u32 *from, u64 *after)
{
    i64 before;

    if (call->argc < 7 || !str_is_word(call->argv[4], "after")) return true;
    if (!str_to_i64(call->argv[5], &before) || before < 1 || before >= seq) {
        resp_error(&call->w, "ERR invalid AFTER: name an earlier call's seq");
        return false;
    }
    *from += 2;
    *after = (u64)before;
    return true;
}

/* False: an error is replied. */
static bool take_id_and_seq(struct call *call, struct entry *header)
{
    i64 seq;

    if (!take_id(call, &header->session)) return false;
    if (!str_to_i64(call->argv[3], &seq) || seq < 1) {
        resp_error(&call->w, "ERR invalid seq: number a session's calls from 1 upwards");
        return false;
    }
    header->seq = (u64)seq;
    header->acked = header->seq > SESSION_WINDOW ? header->seq - (SESSION_WINDOW - 1) : 1;
    return true;
}

/* False: an error is replied. */
static bool offers_once(struct client *c, struct resp_writer *w)
{
    if (redis_has_level(c, 4) && redis_together_may(c)) return true;
    resp_error(w, "ERR Q.SESSION ONCE needs a linearizable keyspace with leader=yes, format level "
                  "4, and CLIENT TRACKING OFF");
    return false;
}

bool redis_session_cover(struct call *call, struct resp_writer *w)
{
    struct client *c = call->client;
    struct call queued = *call;

    queued.w = *w;
    if (!c->tx->once.seq) return offers_once(c, w) && take_id_and_seq(&queued, &c->tx->once);
    resp_error(w, "ERR a transaction takes only one Q.SESSION ONCE");
    return false;
}

void door_q_session_once(struct call *call)
{
    struct client *c = call->client;

    if (call->in_exec) {
        resp_simple(&call->w, "OK");
        return;
    }
    if (c->tx && c->tx->thinker) redis_transaction_flag(c); /* it must not commit unprotected */
    if (offers_once(c, &call->w)) resp_error(&call->w, "ERR Q.SESSION ONCE without MULTI");
}

void door_q_session_call(struct call *call)
{
    struct client *c = call->client;
    struct entry header = {.op = ENTRY_COMMAND, .flags = redis_client_entry_flags(c)};
    u32 from = 4;

    if (!take_id_and_seq(call, &header) || !read_after(call, (i64)header.seq, &from, &header.after))
        return;
    const struct redis_command *cmd = redis_inner_command(call, from);
    if (!cmd) return;
    if (MUTANT(session_call_known_by_its_place_in_the_connection)) {
        header.seq = call->door->stats.commands;
        header.acked = 1;
    }
    if (!(cmd->flags & CMD_WRITE)) /* reading twice does no harm: nothing to remember */
        header = (struct entry){.op = ENTRY_COMMAND, .flags = redis_client_entry_flags(c)};
    redis_submit_inner(call, cmd, from, &header);
}
