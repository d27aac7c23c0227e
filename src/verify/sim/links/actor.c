/* See pair.h. An actor's clock is the world's. */
#include "verify/sim/links/pair.h"

#include "base/fiber.h"
#include "verify/sim/faults.h"
#include "verify/sim/standstill.h"
#include "wire/resp/resp.h"

#include <stdarg.h>
#include <stdio.h>

#define TIMEOUT        (2 * NANOS_SEC)
#define CREATE_TIMEOUT (10 * NANOS_SEC)

/* ---- The program ---- */

static struct actor *actor_of(const struct resp_client *c)
{
    return CONTAINER_OF(c->config.env, struct host, env)->program;
}

static void on_reply(struct resp_client *c, str reply)
{
    buf_append_str(&actor_of(c)->received, reply);
    if (!c->awaited) actor_of(c)->wake_at = 0;
}

static void on_closed(struct resp_client *c) { actor_of(c)->wake_at = 0; }

static void resume(struct actor *a)
{
    a->wake_at = NANOS_NEVER;
    if (!a->fiber || fiber_resume(a->fiber)) return;
    fiber_free(a->fiber);
    a->fiber = NULL;
}

static bool turn(struct host *h)
{
    struct actor *a = h->program;
    struct env_event event;

    while (env_next_event(&h->env, &event)) {
        if (event.stream->kind == ACTOR_HTTP_STREAM)
            http_client_on_event(event.stream->owner, &event);
        else
            resp_client_on_event(event.stream->owner, &event);
    }
    if (actor_now(a) >= a->wake_at) resume(a);
    http_client_flush(&a->http, actor_now(a));
    nanos wake_at = u64_min(a->wake_at, http_client_deadline(&a->http));
    for (u32 side = 0; side < 2; side++) {
        resp_client_flush(&a->connections[side], actor_now(a));
        wake_at = u64_min(wake_at, resp_client_deadline(&a->connections[side]));
    }
    env_wake_at(&h->env, wake_at);
    return false;
}

static void run_actor(void *context)
{
    struct actor *a = context;

    a->run(a);
}

void actor_start(struct pair *p, void (*run)(struct actor *a))
{
    struct world *w = p->world;
    struct actor *a = mem_zalloc(sizeof *a);

    assert(p->actor_count < PAIR_ACTORS_MAX);
    p->actors[p->actor_count++] = a;
    a->pair = p;
    a->run = run;
    prng_init(&a->chance, w->seed, 1000 + p->actor_count);
    a->host = host_new(w, w->host_count + 1, false);
    w->hosts[w->host_count++] = a->host;
    a->host->program = a;
    a->host->turn = turn;
    a->host->up = true;
    a->fiber = fiber_new(FIBER_STACK);
    fiber_begin(a->fiber, run_actor, a);
    host_turn_by(a->host, w->now);
}

void actor_free(struct actor *a)
{
    a->is_cancelled = true;
    resume(a);
    for (u32 side = 0; side < 2; side++) resp_client_done(&a->connections[side]);
    http_client_done(&a->http);
    buf_done(&a->received);
    mem_free(a);
}

/* ---- On the fiber ---- */

bool actor_wait_until(struct actor *a, nanos at)
{
    a->wake_at = at;
    if (!a->is_cancelled) fiber_pause(a->fiber);
    return !a->is_cancelled;
}

bool actor_pause(struct actor *a, nanos mean)
{
    nanos until = actor_now(a) + 1 + prng_below(&a->chance, 2 * mean);

    while (actor_now(a) < until && actor_wait_until(a, until)) {
    }
    return !a->is_cancelled && !a->pair->is_over;
}

static bool exchange(struct actor *a, struct resp_client *c, str lines)
{
    nanos timeout = str_begins(lines, STR("Q.LINK CREATE")) ? CREATE_TIMEOUT : TIMEOUT;
    u32 count = 0;

    assert(lines.at);
    for (size_t i = 0; i < lines.len; i++) count += lines.at[i] == '\n';
    buf_clear(&a->received);
    resp_client_send(c, lines, count, timeout, actor_now(a));
    while (c->awaited && !resp_client_is_closed(c))
        if (!actor_wait_until(a, NANOS_NEVER)) return false;
    if (c->awaited) return false;
    a->reply = a->replies = buf_str(&a->received);
    for (size_t len; (len = resp_value_length(a->reply)) < a->reply.len;)
        a->reply = str_from(a->reply.at + len, a->reply.len - len);
    return !actor_reply_is(a, "-");
}

static bool connect_to(struct actor *a, u32 side)
{
    static const struct resp_client_handler handler = {on_reply, on_closed};
    const struct pair_side *s = &a->pair->sides[side];
    const struct node_config *node = &s->nodes[actor_below(a, s->node_count)]->config;
    struct resp_client *c = &a->connections[side];

    while (!resp_client_is_closed(c))
        if (!actor_wait_until(a, NANOS_NEVER)) return false;
    resp_client_init(c, &(struct resp_client_config){.env = &a->host->env,
                                                     .host = node->host,
                                                     .port = node->redis_port,
                                                     .connect_timeout = TIMEOUT / 4,
                                                     .reply_bytes_max = 16 * MIB,
                                                     .handler = &handler});
    resp_client_dial(c, STR(""), STR(""), actor_now(a));
    bool selects = !a->pair->scenario->is_of_buckets;
    if (exchange(a, c, selects ? STR("SELECT " PAIR_KEYSPACE "\n") : STR("PING\n"))) return true;
    if (!a->is_cancelled) resp_client_close(c);
    return false;
}

bool actor_ask(struct actor *a, u32 side, const char *format, ...)
{
    struct resp_client *c = &a->connections[side];
    struct buf lines = {0};
    va_list args;

    va_start(args, format);
    size_t len = (size_t)vsnprintf(NULL, 0, format, args);
    va_end(args);
    va_start(args, format);
    (void)vsnprintf((char *)buf_reserve(&lines, len + 1), len + 1, format, args);
    va_end(args);
    buf_extend(&lines, len);
    buf_append_u8(&lines, '\n');
    bool ok = !a->is_cancelled && (resp_client_is_open(c) || connect_to(a, side));
    a->reply = a->replies = STR("");
    ok = ok && exchange(a, c, buf_str(&lines));
    if (actor_reply_is(a, "-ELSEWHERE")) resp_client_close(c);
    a->pair->operations += ok;
    world_say(a->pair->world, a->host, "side %u: %.*s -> %.*s", side,
              (int)size_min(strcspn((const char *)buf_bytes(&lines), "\n"), 50),
              (const char *)buf_bytes(&lines), (int)size_min(a->reply.len, ok ? 4 : 200),
              (const char *)a->reply.at);
    buf_done(&lines);
    return ok;
}

bool actor_reply_is(const struct actor *a, const char *beginning)
{
    return str_begins(a->reply, str_of(beginning));
}

bool actor_read_may_be_old(const struct actor *a, nanos began)
{
    const struct world *w = a->pair->world;

    return faults_skew_clocks(w) || standstill_may_be_old(w, began, w->now);
}

bool actor_take_number(str *rest, i64 *out)
{
    str whole, text, behind;

    if (resp_take_number(*rest, ':', out, rest)) return true;
    if (resp_take_bulk(rest, &whole, &text)) return str_to_i64(text, out);
    if (!resp_take_number(*rest, '$', out, &behind) || *out != -1) return false;
    *rest = behind;
    *out = 0;
    return true;
}

bool actor_create_link(struct actor *a, const char *options)
{
    while (!actor_ask(a, 1, "Q.LINK CREATE link from=%s timeout=1s %s", a->pair->sides[0].url,
                      options)) {
        (void)actor_pause(a, 50 * NANOS_MS);
        if (a->is_cancelled) return false;
    }
    return true;
}
