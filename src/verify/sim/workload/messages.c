/* Publishers and listeners. Each message says who sent it, on which of its connections, and its number there. What is watched:
 * a listener gets those of one connection in their order, none twice, and none that a transaction did not commit; when it gets
 * one of a transaction, it finds what that transaction wrote. That some do not arrive is allowed. */
#include "verify/sim/workload/table.h"

#include "base/mem.h"

#include <stdio.h>

#define PUBLISHERS_MAX 64
#define MESSAGES_MAX   8192 /* of one client, then it only listens */
#define STAYS          (3 * NANOS_SEC)
#define TOPICS         2

enum { TAG_PROTO, TAG_QUEUED, TAG_SENT, TAG_PING, TAG_LOOK };
enum { HAS_FAILED = 1, WAS_SEEN = 2, HAS_SUCCEEDED = 4 };

struct seen { /* of another client: the latest of its messages, on this connection */
    u32 connection, number;
};

struct messages {
    bool knows_role, listens, may_look;
    bool was_proxied
        [MESSAGES_MAX];     /* a proxy can change the node, and each node has its own order */
    u32 connection;         /* a number for each */
    u32 sent;               /* in all */
    u8 marks[MESSAGES_MAX]; /* by its number */
    struct seen seen[PUBLISHERS_MAX];
    u32 look_by, look_on, look_for; /* the transaction whose key is to be read */
    nanos until;
};

static struct messages *state_of(struct client *c, u32 publisher)
{
    const struct world *w = c->host->world;

    for (u32 i = 0; i < w->host_count; i++) {
        struct client *x = w->hosts[i]->program;
        if (w->hosts[i]->id == w->nodes + publisher)
            return x->workload == c->workload ? x->state : NULL;
    }
    return NULL;
}

/* ---- publishing ---- */

static str text_of(const struct client *c, struct messages *s, char kind, char out[64])
{
    s->was_proxied[s->sent] = c->is_proxied;
    int len = snprintf(out, 64, "%c %u %u %u", kind, c->number, s->connection, s->sent);
    return str_from(out, (size_t)len);
}

static str key_of(u32 publisher, u32 connection, char out[64])
{
    int len = snprintf(out, 64, "msg:%u:%u", publisher, connection);
    return str_from(out, (size_t)len);
}

static str topic(struct client *c)
{
    static const char *const topics[TOPICS] = {"news", "more"};
    return str_of(topics[prng_below(&c->chance, TOPICS)]);
}

static void publish(struct client *c)
{
    struct messages *s = c->state;
    char text[64];

    s->sent++;
    CLIENT_SEND(c, TAG_SENT, s->sent, STR("PUBLISH"), topic(c), text_of(c, s, 'p', text));
}

/* The message stands behind the number that its transaction writes, or before it. */
static void publish_with_write(struct client *c)
{
    struct messages *s = c->state;
    bool behind = chance_one_in(&c->chance, 2);
    char text[64], key[64], number[16];

    s->sent++;
    snprintf(number, sizeof number, "%u", s->sent);
    CLIENT_SEND(c, TAG_QUEUED, NO_PLACE, STR("MULTI"));
    if (!behind)
        CLIENT_SEND(c, TAG_QUEUED, NO_PLACE, STR("PUBLISH"), topic(c), text_of(c, s, 't', text));
    CLIENT_SEND(c, TAG_QUEUED, NO_PLACE, STR("SET"), key_of(c->number, s->connection, key),
                str_of(number));
    if (behind)
        CLIENT_SEND(c, TAG_QUEUED, NO_PLACE, STR("PUBLISH"), topic(c), text_of(c, s, 't', text));
    CLIENT_SEND(c, TAG_SENT, s->sent, STR("EXEC"));
}

static void publish_by_script(struct client *c)
{
    struct messages *s = c->state;
    char text[64], key[64], number[16];

    s->sent++;
    snprintf(number, sizeof number, "%u", s->sent);
    CLIENT_SEND(
        c, TAG_SENT, s->sent, STR("EVAL"),
        STR("redis.call('SET', KEYS[1], ARGV[1]) return redis.call('PUBLISH', ARGV[2], ARGV[3])"),
        STR("1"), key_of(c->number, s->connection, key), str_of(number), topic(c),
        text_of(c, s, 't', text));
}

static void publish_some(struct client *c)
{
    const struct messages *s = c->state;

    for (u64 n = prng_between(&c->chance, 1, 6); n && s->sent + 1 < MESSAGES_MAX; n--) {
        switch (prng_below(&c->chance, 4)) {
        case 0: publish_with_write(c); break;
        case 1: publish_by_script(c); break;
        default: publish(c); break;
        }
    }
}

/* ---- listening ---- */

static void look(struct client *c)
{
    const struct messages *s = c->state;
    char key[64];

    CLIENT_SEND(c, TAG_LOOK, s->look_by * MESSAGES_MAX + s->look_for, STR("GET"),
                key_of(s->look_by, s->look_on, key));
}

static void turn(struct client *c)
{
    struct messages *s = c->state;

    if (!s->knows_role) {
        s->knows_role = true;
        s->listens = chance_one_in(&c->chance, 2) || s->sent + 1 >= MESSAGES_MAX;
        s->until = client_now(c) + chance_exponential(&c->chance, STAYS);
        s->connection++;
        CLIENT_SEND(c, TAG_PROTO, NO_PLACE, STR("HELLO"), STR("3"));
        /* It is confirmed by a push, so it has no reply. */
        if (s->listens) buf_append_text(&c->stream.out, "SUBSCRIBE news\r\nPSUBSCRIBE mor*\r\n");
    } else if (client_now(c) > s->until) {
        client_hang_up(c);
    } else if (!s->listens) {
        publish_some(c);
    } else if (s->look_for) {
        look(c);
    } else {
        CLIENT_SEND(c, TAG_PING, NO_PLACE, STR("PING"));
    }
}

static void check_order(struct client *c, u32 by, struct seen now)
{
    struct messages *s = c->state;
    struct seen *before = &s->seen[by];

    if (now.number < before->number && state_of(c, by)->was_proxied[now.number]) return;
    if (now.connection == before->connection && now.number <= before->number)
        world_violation(c->host->world, "client %u got message %u of client %u behind %u",
                        c->number, now.number, by, before->number);
    if (now.connection >= before->connection) *before = now;
}

static void check_mark(struct client *c, u32 by, u32 number, u8 mark)
{
    struct messages *s = state_of(c, by);

    if (!s || !number || number > s->sent) {
        world_violation(c->host->world, "client %u got message %u of client %u, which nobody sent",
                        c->number, number, by);
        return;
    }
    s->marks[number] |= mark;
    if (s->marks[number] == (HAS_FAILED | WAS_SEEN))
        world_violation(c->host->world,
                        "message %u of client %u was told to have failed, and arrived", number, by);
}

static void push(struct client *c, const struct reply *r)
{
    struct messages *s = c->state;
    char text[64], kind;
    u32 by, connection, number;

    if (!r->count || str_equal(r->items[0].text, STR("subscribe")) ||
        str_equal(r->items[0].text, STR("psubscribe")))
        return;
    snprintf(text, sizeof text, "%.*s", STR_ARG(r->items[r->count - 1].text));
    if (sscanf(text, "%c %u %u %u", &kind, &by, &connection, &number) != 4 ||
        by >= PUBLISHERS_MAX) {
        world_violation(c->host->world, "client %u got a message that nobody sent: %s", c->number,
                        text);
        return;
    }
    check_order(c, by, (struct seen){connection, number});
    check_mark(c, by, number, WAS_SEEN);
    if (kind != 't') return;
    s->look_by = by;
    s->look_on = connection;
    s->look_for = number;
}

/* A write that a proxy has answered with UNKNOWN may run after later ones. */
static bool may_run_late(const struct messages *publisher, i64 number)
{
    return number > 0 && publisher->was_proxied[number] &&
           !(publisher->marks[number] & (HAS_SUCCEEDED | HAS_FAILED));
}

static void check_look(struct client *c, u32 place, const struct reply *r)
{
    struct messages *s = c->state;
    u32 by = place / MESSAGES_MAX, number = place % MESSAGES_MAX;
    i64 found = 0;

    if (s->look_for == number) s->look_for = 0;
    if (client_outcome(c, r) != HISTORY_OK) return;
    if (r->kind == REPLY_BULK) str_to_i64(r->text, &found);
    if (found < (i64)number && !may_run_late(state_of(c, by), found))
        world_violation(c->host->world,
                        "client %u got message %u, and its transaction has not been: %lld",
                        c->number, number, (long long)found);
}

static void reply(struct client *c, u32 tag, u32 place, const struct reply *r)
{
    /* Until all nodes are new enough these commands are refused. */
    if (c->host->world->options->upgrade && reply_is_error(r, "ERR")) return;
    if (tag == TAG_LOOK) {
        check_look(c, place, r);
        return;
    }
    enum history_outcome outcome = client_outcome(c, r);
    if (tag == TAG_SENT && outcome == HISTORY_FAILED) check_mark(c, c->number, place, HAS_FAILED);
    if (tag == TAG_SENT && outcome == HISTORY_OK) check_mark(c, c->number, place, HAS_SUCCEEDED);
}

static void lost(struct client *c)
{
    struct messages *s = c->state;

    s->knows_role = false;
    s->look_for = 0;
    memset(s->seen, 0, sizeof s->seen);
}

const struct workload workload_messages = {.name = "messages",
                                           .state_bytes = sizeof(struct messages),
                                           .turn = turn,
                                           .reply = reply,
                                           .push = push,
                                           .lost = lost};
