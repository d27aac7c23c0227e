/* See operator.h. */
#include "verify/sim/drill/operator.h"

#include <stdarg.h>
#include <stdio.h>

#define TIMEOUT   (3 * NANOS_SEC)
#define PAUSE_MIN (10 * NANOS_MS)
#define PAUSE_MAX (500 * NANOS_MS)

const struct node_config *operator_any_node(struct drill *d)
{
    const struct world *w = d->world;
    u32 at = program_below(&d->program, w->nodes);

    for (u32 i = 0; i < w->nodes && !w->hosts[at]->up; i++) at = (at + 1) % w->nodes;
    return &w->hosts[at]->config;
}

u32 operator_ask(struct drill *d, const struct node_config *node, const char *method,
                 const char *target)
{
    const struct http_client_request request = {
        .method = str_of(method), .target = str_of(target), .deadline = d->world->now + TIMEOUT};
    u32 status = program_ask_http(&d->program, node->host, node->admin_port, &request);

    if (!status) d->program.reply = STR("");
    if (status != 200)
        operator_not_yet(d, "%s at %s: %u %.*s", target, node->host, status,
                         STR_ARG(d->program.reply));
    return status;
}

bool operator_get(struct drill *d, const struct node_config *node, const char *target)
{
    return operator_ask(d, node, "GET", target) == 200 && !json_parse(&d->answer, d->program.reply);
}

bool operator_not_yet(struct drill *d, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    (void)vsnprintf(d->obstacle, sizeof d->obstacle, format, args);
    va_end(args);
    d->obstacle[strcspn(d->obstacle, "\r\n")] = 0;
    return false;
}

struct operator_wait operator_wait_for(const struct drill *d, const char *what, nanos limit)
{
    return (struct operator_wait){what, limit, d->world->now};
}

/* A false signal is most likely right after a change, so the pauses begin short. */
bool operator_retry(struct drill *d, const struct operator_wait *wait)
{
    struct world *w = d->world;
    nanos pause = PAUSE_MIN + (w->now - u64_max(wait->began, d->changed_at)) / 8;

    if (d->program.is_cancelled) return false;
    world_say(w, NULL, "drill: waits for %s: %s", wait->what, d->obstacle);
    if (w->now > wait->began + wait->limit)
        world_violation(w, "drill: waited %llu s for %s: %s",
                        (unsigned long long)(wait->limit / NANOS_SEC), wait->what, d->obstacle);
    return program_sleep(&d->program, u64_min(pause, PAUSE_MAX));
}
