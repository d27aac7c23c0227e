#include "verify/sim/client.h"

#include "base/assert.h"
#include "base/mem.h"
#include "verify/sim/churn.h"
#include "verify/sim/resp_client.h"
#include "verify/sim/swarm/proxy.h"

#include <stdarg.h>
#include <stdio.h>

#define REPLY_TIMEOUT (4 * NANOS_SEC)
#define RETRY_MEAN (80 * NANOS_MS)
#define AUDIT_BATCH 20

struct history *client_history(struct client *c) { return c->host->world->history; }
nanos client_now(const struct client *c) { return host_now(c->host); }
str client_text(struct client *c, u32 id) { return history_text(client_history(c), id); }

u32 client_choose_keyspace(struct client *c) { return churn_keyspace_of(c->host->world, &c->chance, c->needs.kinds); }

u32 client_key(struct client *c, const char *format, ...)
{
    char text[128];
    va_list args;

    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    return history_intern(client_history(c), str_of(text));
}

u32 client_unique_padded(struct client *c, u64 pad)
{
    unsigned long long number = ++c->values;
    if (pad == 0) return client_key(c, "c%u.%llu", c->number, number);
    return client_key(c, "c%u.%llu:%llu:", c->number, number, (unsigned long long)pad);
}

/* One value in ten is a large one: logs and snapshots must move bytes too. */
u32 client_unique(struct client *c)
{
    u64 kind = prng_below(&c->chance, 100);
    u64 pad = kind < 90 ? 0 : kind < 99 ? prng_between(&c->chance, 100, 3000) : prng_between(&c->chance, 3000, 30000);
    return client_unique_padded(c, pad);
}

static u64 pad_of(str value)
{
    u64 pad = 0;
    if (value.len == 0 || value.at[value.len - 1] != ':') return 0;
    for (size_t i = value.len - 1, unit = 1; i > 0 && value.at[i - 1] != ':'; i--, unit *= 10)
        pad += (u64)(value.at[i - 1] - '0') * unit;
    return pad;
}

str client_pad(struct client *c, u32 value, struct buf *scratch)
{
    str text = client_text(c, value);
    size_t pad = (size_t)pad_of(text);

    buf_clear(scratch);
    buf_append_str(scratch, text);
    if (pad == 0) return buf_str(scratch);
    memset(buf_reserve(scratch, pad), 'x', pad);
    buf_extend(scratch, pad);
    return buf_str(scratch);
}

str client_unpad(struct client *c, str value)
{
    const u8 *x = value.len ? memchr(value.at, 'x', value.len) : NULL;
    size_t bytes = x ? (size_t)(x - value.at) : value.len;
    str text = str_from(value.at, bytes);

    if (bytes == 0 || text.at[bytes - 1] != ':') return value;
    bool well = pad_of(text) == value.len - bytes;
    for (size_t i = bytes; i < value.len && well; i++) well = value.at[i] == 'x';
    if (!well) world_violation(c->host->world, "the value %.*s came back damaged", STR_ARG(text));
    return text;
}

/* ---- operations ---- */

u32 client_op(struct client *c, enum history_op op, u32 key, u32 value, u32 expect)
{
    return history_open(client_history(c), c->number, op, key, value, expect, client_now(c));
}

void client_end_op(struct client *c, u32 place, enum history_outcome outcome, u32 result)
{
    history_close(client_history(c), place, outcome, result, client_now(c));
}

void client_expect(struct client *c, u64 id, u32 tag, u32 place)
{
    assert(c->pending_count < CLIENT_CALLS_MAX);
    c->pending[c->pending_count++] =
        (struct client_request){.id = id, .tag = tag, .place = place, .sent_at = client_now(c)};
}

/* ---- the audit: read every key of the history once more ---- */

/* Keys of a made keyspace say which it is: k17:... */
u32 client_db_of_key(str key)
{
    u32 db = 0;

    if (key.len < 2 || key.at[0] != 'k') return 0;
    for (size_t i = 1; i < key.len && key.at[i] >= '0' && key.at[i] <= '9'; i++) db = 10 * db + (u32)(key.at[i] - '0');
    return db;
}

static void audit_turn(struct client *c)
{
    const struct world *w = c->host->world;

    for (u32 sent = 0; sent < AUDIT_BATCH && c->audit_next < w->text_count; c->audit_next++)
        sent += w->keys_seen[c->audit_next] && c->protocol->audit_key(c, c->audit_next);
}

/* ---- the connection ---- */

static void dial(struct client *c)
{
    struct world *w = c->host->world;

    do {
        c->node = c->next_node ? c->next_node : 1 + (u32)prng_below(&c->chance, w->nodes);
        c->next_node = 0;
    } while (c->node == w->avoided);
    c->link = CLIENT_DIALLING;
    buf_clear(&c->stream.in);
    buf_clear(&c->stream.out);
    u16 proxy = swarm_proxy_port(c);
    c->is_proxied = proxy != 0;
    c->host->env.ops->dial(&c->host->env, "", proxy ? proxy : c->protocol->port(w, c->node), &c->stream);
}

void client_hang_up(struct client *c)
{
    if (c->link == CLIENT_DOWN || c->link == CLIENT_CLOSING) return;
    c->link = CLIENT_CLOSING;
    env_close(&c->host->env, &c->stream, false);
}

static void on_connected(struct client *c)
{
    if (c->link != CLIENT_DIALLING) return;
    c->link = CLIENT_UP;
    c->next_at = client_now(c);
    if (c->protocol->on_connected) c->protocol->on_connected(c);
}

static void on_closed(struct client *c)
{
    c->link = CLIENT_DOWN;
    c->pending_count = 0; /* their operations stay open: unknown */
    c->retry_at = client_now(c) + chance_exponential(&c->chance, RETRY_MEAN);
    if (c->workload->lost) c->workload->lost(c);
}

static void on_reply(struct client *c, const struct client_message *m)
{
    u32 at = 0;

    while (m->kind == MESSAGE_REPLY_BY_ID && at < c->pending_count && c->pending[at].id != m->id) at++;
    if (at == c->pending_count) {
        world_violation(c->host->world, "client %u got a reply to nothing", c->number);
        return;
    }
    c->answered = c->pending[at];
    mem_remove(c->pending, at, &c->pending_count, sizeof c->pending[0]);
    c->protocol->on_reply(c, &c->answered, m->body);
    if (c->pending_count == 0)
        c->next_at = client_now(c) + (c->auditing ? 0 : chance_exponential(&c->chance, c->think_mean));
}

static void read_messages(struct client *c)
{
    while (c->link == CLIENT_UP && c->stream.in.len && !c->host->world->stopped) {
        struct client_message m = c->protocol->decode(c, buf_str(&c->stream.in));
        if (m.kind == MESSAGE_INCOMPLETE) return;
        if (m.kind == MESSAGE_MALFORMED) {
            world_violation(c->host->world, "client %u got bytes that are not %s", c->number, c->protocol->name);
            return;
        }
        assert(m.bytes > 0);
        if (m.kind == MESSAGE_UNSOLICITED)
            c->protocol->on_unsolicited(c, m.body);
        else
            on_reply(c, &m);
        buf_consume(&c->stream.in, m.bytes);
    }
}

static bool client_program(struct host *h)
{
    struct client *c = h->program;
    struct env_event ev;
    nanos now = client_now(c), wake = NANOS_NEVER;

    while (env_next_event(&h->env, &ev)) {
        if (ev.kind == ENV_CONNECTED) on_connected(c);
        if (ev.kind == ENV_RECEIVED) read_messages(c);
        if (ev.kind == ENV_ENDED) client_hang_up(c);
        if (ev.kind == ENV_CLOSED) on_closed(c);
    }
    if (c->link == CLIENT_UP && c->pending_count > 0 && now >= c->pending[0].sent_at + REPLY_TIMEOUT) client_hang_up(c);
    if (c->link != CLIENT_DOWN && c->node == h->world->avoided) client_hang_up(c);
    if (c->link == CLIENT_DOWN && now >= c->retry_at) dial(c);
    if (c->link == CLIENT_UP && c->pending_count == 0 && now >= c->next_at && !c->stopping) {
        if (c->auditing)
            audit_turn(c);
        else if (c->needs.level && !churn_works_at(h->world, c->needs.level))
            c->next_at = now + RETRY_MEAN;
        else if (swarm_proxy_wants_info(c))
            client_send_info(c);
        else
            c->workload->turn(c);
    }
    if (c->link == CLIENT_UP) env_flush(&h->env, &c->stream);

    if (c->link == CLIENT_DOWN) wake = c->retry_at;
    if (c->link == CLIENT_UP && c->pending_count > 0) wake = c->pending[0].sent_at + REPLY_TIMEOUT;
    if (c->link == CLIENT_UP && c->pending_count == 0 && !c->stopping && !(c->auditing && client_is_idle(c)))
        wake = u64_max(c->next_at, now + 1);
    env_wake_at(&h->env, wake);
    return false;
}

void client_audit(struct client *c, workload_row_fn workloads)
{
    assert(c->pending_count == 0);
    assert(c->protocol->audit_key);
    c->auditing = true;
    c->audit_workloads = workloads;
    c->audit_next = 1;
    c->stopping = false;
    c->next_at = client_now(c);
    client_hang_up(c); /* it may be in another database */
    host_turn_by(c->host, c->host->world->now);
}

bool client_is_idle(const struct client *c)
{
    return c->pending_count == 0 && (!c->auditing || c->audit_next >= c->host->world->text_count);
}

void client_start(struct client *c)
{
    c->host->up = true;
    host_turn_by(c->host, c->host->world->now);
}

struct client *client_new(struct world *w, u32 number, const struct workload *workload, nanos think_mean)
{
    struct client *c = mem_zalloc(sizeof *c);

    c->host = host_new(w, w->nodes + number, false);
    c->host->program = c;
    c->host->turn = client_program;
    c->number = number;
    c->workload = workload;
    c->protocol = workload->protocol ? workload->protocol : &resp_protocol;
    c->protocol_state = mem_zalloc(c->protocol->state_bytes + 1);
    c->state = mem_zalloc(workload->state_bytes + 1);
    c->think_mean = think_mean;
    prng_init(&c->chance, w->seed, 1000 + number);
    buf_init(&c->stream.in, 0);
    buf_init(&c->stream.out, 0);
    w->hosts[w->host_count++] = c->host;
    return c;
}

void client_free(struct client *c)
{
    if (!c) return;
    buf_done(&c->stream.in);
    buf_done(&c->stream.out);
    mem_free(c->protocol_state);
    mem_free(c->state);
    mem_free(c);
}
