/* See direct_read.h. A read qualifies if it needs no slot: no earlier request of its connection is
 * unanswered, and no feature has to see the reply. */
#include "frontend/redis/direct_read.h"

#include "frontend/redis/dispatch.h"
#include "frontend/redis/door_state.h"
#include "model/kv/redis/origins.h"
#include "model/kv/redis/stopped.h"

#define REQUEST_BYTES_MAX 4096
#define HINTS_MAX         16

/* Scripts and the commands that name other keys carry the user's rights in their entry. */
static bool is_plain_command(const struct redis_command *cmd)
{
    u32 special = CMD_AS_SCRIPT | CMD_TELLS_KEYS;

    return cmd->keys.first == 1 && !(cmd->flags & special) && !(cmd->categories & ACL_SCRIPTING);
}

static bool is_plain_connection(const struct client *c)
{
    const struct redis_door *d = c->door;

    if (c->queue.count || c->tracking.is_on || c->settings.price || c->keyspace->is_guarded)
        return false;
    if (admission_inherited_deadline(&c->admission)) return false;
    if (UNLIKELY(traces_are_on(d->traces)) &&
        (c->settings.has_trace ? c->settings.trace_is_sampled : traces_sample_is_due(d->traces)))
        return false;
    return !redis_door_is_sampled(d) && redis_client_level(c).kind == LEVEL_LEASE;
}

static void count(const struct call *call, str reply)
{
    struct redis_door *d = call->door;
    const struct redis_command *cmd = call->command;
    bool failed = reply.len && reply.at[0] == '-';
    nanos now = d->admission->input_at;
    u64 us = (now - d->self->now) / 1000;

    if (!failed && cmd->keys.last == 1) redis_count_lookup(d, reply);
    latencies_add(d->latencies, call->client->keyspace->id, LATENCY_READ + LEVEL_LEASE, now, us);
    redis_calls_count_us(call, us, failed);
}

void redis_direct_reads_init(struct direct_reads *r)
{
    resp_parser_init(&r->ahead, REQUEST_BYTES_MAX, REQUEST_BYTES_MAX);
}

void redis_direct_reads_done(struct direct_reads *r)
{
    resp_parser_done(&r->ahead);
    buf_done(&r->body);
}

/* A read mostly waits for memory. Hints for up to `most` requests from this input offset on let
 * those waits overlap. */
static void hint_from(struct client *c, struct partition *h, size_t at, u8 most)
{
    struct direct_reads *r = &c->door->direct;
    str in = buf_str(&c->stream.in);
    size_t bytes;

    for (c->input.hinted = 0; at < in.len && c->input.hinted < most;
         at += bytes, c->input.hinted++) {
        str next = str_from(in.at + at, size_min(in.len - at, REQUEST_BYTES_MAX));
        if (resp_parse(&r->ahead, next, &bytes) != RESP_REQUEST) {
            resp_parser_done(&r->ahead);
            redis_direct_reads_init(r);
            return;
        }
        if (r->ahead.argc < 2) continue;
        buf_clear(&r->body);
        entry_encode_command(c->settings.db, r->ahead.args, 2, &r->body);
        gateway_prefetch(h->gateway,
                         &(struct entry){.op = ENTRY_COMMAND, .body = buf_str(&r->body)});
    }
}

void redis_direct_reads_on_input(struct client *c)
{
    if (!c->input.read_directly) return;
    c->input.read_directly = false;
    routes_look(c->door->routes);
    struct partition *h = routes_only(c->door->routes, c->keyspace);
    if (h) hint_from(c, h, 0, 1); /* more would have left the TLB again before their turn */
}

bool redis_read_direct(const struct call *call, struct partition *h, const struct entry *header)
{
    struct client *c = call->client;
    struct redis_door *d = call->door;
    struct entry e = *header;

    if (!is_plain_command(call->command) || call->request_bytes > REQUEST_BYTES_MAX ||
        !is_plain_connection(c))
        return false;
    buf_clear(&d->direct.body);
    entry_encode_command(c->settings.db, call->argv, call->argc, &d->direct.body);
    e.body = buf_str(&d->direct.body);

    struct resp_writer w = redis_reply_begin(c);
    size_t from = w.out->len;
    if (!gateway_read_direct(h->gateway, &e, &redis_order_of(c, h->id)->order,
                             d->admission->input_at, w.out)) {
        redis_reply_leave(d);
        return false;
    }
    assert(buf_bytes(w.out)); /* a reply has bytes */
    str reply = str_from(buf_bytes(w.out) + from, w.out->len - from);
    bool misses = UNLIKELY(reply.at[0] == '-') && kv_reply_is_error(reply, KV_ORIGIN_ERROR);
    /* In a slot it can wait: for the origin, or for room (again.c). */
    if (misses || UNLIKELY(!admission_reply_fits(&c->admission, reply.len))) {
        buf_truncate(w.out, from);
        buf_shrink(w.out);
        redis_reply_leave(d);
        return false;
    }
    admission_note_read(&c->admission);
    if (UNLIKELY(traces_are_on(d->traces)) && !c->settings.has_trace) traces_pass(d->traces);
    count(call, reply);
    redis_reply_end(c, &w, call->request_bytes);
    if (!c->keyspace->only) return true;
    c->input.read_directly = true;
    if (!c->input.hinted || !--c->input.hinted) hint_from(c, h, call->request_bytes, HINTS_MAX);
    return true;
}
