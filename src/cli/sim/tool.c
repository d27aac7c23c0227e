/* See tool.h. */
#include "cli/sim/tool.h"

#include "cli/client/http.h"

#include <stdarg.h>
#include <stdio.h>

#define TIMEOUT       (3 * NANOS_SEC)
#define PAGE_MEAN     (100 * NANOS_MS)
#define BACK_OFF_MEAN (40 * NANOS_MS)

enum { COMMAND_BYTES = 4096, TRACE_BYTES = 120 };

static struct tool *tool_of_env(struct tool_env *e) { return CONTAINER_OF(e, struct tool, env); }

const struct node_config *tool_any_node(struct tool *t)
{
    const struct world *w = t->program.world;
    u32 at = program_below(&t->program, w->nodes);

    for (u32 i = 0; i < w->nodes && (w->hosts[at]->parked || at + 1 == w->avoided); i++)
        at = (at + 1) % w->nodes;
    return &w->hosts[at]->config;
}

struct http_place tool_any_admin_port(struct tool *t)
{
    const struct node_config *node = tool_any_node(t);
    struct http_place place = {.port = node->admin_port};

    (void)snprintf(place.host, sizeof place.host, "%s", node->host);
    return place;
}

bool tool_back_off(struct tool *t) { return program_pause(&t->program, BACK_OFF_MEAN); }

/* ---- RESP ---- */

static bool exchange(struct tool *t, str command)
{
    bool ok = program_exchange(&t->program, 0, command, 1, TIMEOUT) &&
              !program_reply_is(&t->program, "-");

    if (!ok) program_hang_up(&t->program, 0);
    return ok;
}

static bool enter_keyspace(struct tool *t)
{
    char select[32];

    t->program.reply = STR("");
    if (!program_is_connected(&t->program, 0)) {
        t->selected = 0;
        if (!program_dial(&t->program, 0, tool_any_node(t))) return false;
    }
    (void)snprintf(select, sizeof select, "SELECT %u\n", t->keyspace);
    if (t->selected == t->keyspace || exchange(t, str_of(select))) t->selected = t->keyspace;
    return t->selected == t->keyspace;
}

bool tool_ask(struct tool *t, const char *format, ...)
{
    char line[COMMAND_BYTES];
    va_list args;

    va_start(args, format);
    size_t len = (size_t)vsnprintf(line, sizeof line, format, args);
    va_end(args);
    assert(len < sizeof line);
    line[len] = '\n';
    t->asked_at = program_now(&t->program);
    bool ok = enter_keyspace(t) && exchange(t, str_from(line, len + 1));
    if (t->program.is_cancelled) return false;
    str reply = t->program.reply;
    world_say(t->program.world, t->program.host, "%.*s -> %.*s", (int)size_min(len, TRACE_BYTES),
              line, (int)size_min(reply.len, ok ? 1 : TRACE_BYTES), (const char *)reply.at);
    return ok;
}

/* One command in eight goes to a new node, as after a failure. The pause of a SCAN lets splits and
 * merges fall between two pages. */
static bool ask_redis(struct tool_env *e, str command, str *reply)
{
    struct tool *t = tool_of_env(e);

    if (!program_below(&t->program, 8)) program_hang_up(&t->program, 0);
    if (memmem(command.at, command.len, "\nSCAN\r", 6)) (void)program_pause(&t->program, PAGE_MEAN);
    while (!enter_keyspace(t) || !program_exchange(&t->program, 0, command, 1, TIMEOUT))
        if (!tool_back_off(t)) return false;
    if (program_reply_is(&t->program, "-") && !tool_back_off(t)) return false;
    *reply = t->program.reply;
    return true;
}

/* ---- HTTP ---- */

static const void *key_of(const struct http_request *q)
{
    return q->session ? (void *)q->session : (const void *)q;
}

static void send_http(struct tool_env *e, const struct http_request *q)
{
    struct program *p = &tool_of_env(e)->program;

    program_send_http(
        p, key_of(q), q->place.host, q->place.port,
        &(struct http_client_request){.method = str_of(q->method),
                                      .target = str_of(q->path),
                                      .body = q->body,
                                      .deadline = program_now(p) +
                                                  u64_min(q->timeout_ms * NANOS_MS, 2 * TIMEOUT)});
}

static void receive_http(struct tool_env *e, const struct http_request *q, struct http_answer *out)
{
    struct program *p = &tool_of_env(e)->program;

    out->status = program_await_http(p, key_of(q));
    out->reached = true;
    out->whole = out->status != 0;
    out->refused = p->is_cancelled; /* ends all retries */
    if (!out->whole) {
        (void)snprintf(out->problem, sizeof out->problem, "%s does not answer", q->place.host);
        return;
    }
    world_say(p->world, p->host, "%s %s at %s: %u", q->method, q->path, q->place.host, out->status);
    buf_append_str(&out->body, p->reply);
}

static void ask_once(struct tool_env *e, struct http_request *q, struct http_answer *out,
                     char *location, size_t size)
{
    send_http(e, q);
    receive_http(e, q, out);
    if (out->whole)
        (void)snprintf(location, size, "%.*s",
                       STR_ARG(program_http_field(&tool_of_env(e)->program, "location")));
}

static u64 wall_us(struct tool_env *e) { return WALL_START_US + e->now(e) / 1000; }
static nanos now(struct tool_env *e) { return program_now(&tool_of_env(e)->program); }
static u64 draw(struct tool_env *e) { return prng_next(&tool_of_env(e)->program.chance); }

static void sleep_ms(struct tool_env *e, u32 ms)
{
    (void)program_sleep(&tool_of_env(e)->program, ms * NANOS_MS);
}

struct tool *tool_start(struct world *w, void *shared, void (*run)(struct program *p))
{
    struct tool *t = mem_zalloc(sizeof *t);

    t->env = (struct tool_env){ask_once, ask_redis, now,       sleep_ms,
                               draw,     wall_us,   send_http, receive_http};
    t->shared = shared;
    program_start(&t->program, w, 1000 + w->host_count + 1, run);
    return t;
}

void tool_free(struct tool *t)
{
    program_done(&t->program);
    mem_free(t);
}
