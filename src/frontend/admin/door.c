/* The admin frontend in the node's table: its listener, and the order of its work in an iteration. */
#include "frontend/admin/page.h"
#include "frontend/admin/schedules.h"

#include "base/mem.h"
#include "frontend/admin/buckets.h"
#include "frontend/admin/page_relay.h"
#include "frontend/admin/page_session.h"
#include "frontend/admin/sizing_round.h"
#include "frontend/admin/verdict.h"
#include "server/self/limits.h"

#include <stdio.h>

static const char wants_tls[] = "HTTP/1.1 400 Bad Request\r\nContent-Type: text/plain\r\nContent-Length: 53\r\nConnection: close\r\n\r\n"
                                "this port speaks TLS: use https://, or --tls-ca FILE\n";

void *admin_door_new(struct node *n, u32 kind)
{
    struct admin_door *d = mem_zalloc(sizeof *d);

    d->node = n;
    d->self = node_self(n);
    d->env = d->self->env;
    admin_http_init(d, kind);
    list_init(&d->questions);
    list_init(&d->bucket_jobs);
    list_init(&d->sessions);
    wishes_init(&d->wishes, d->self);
    d->listener = (struct listener){.kind = kind, .owner = d, .is_for_admins = true, .refusal = http_server_busy, .wants_tls = wants_tls};
    return d;
}

err admin_door_open(void *door, char *problem, size_t size)
{
    struct admin_door *d = door;
    const struct node_config *config = &d->self->config;

    err e = d->env->ops->listen(d->env, config->host, config->admin_port, &d->listener);
    if (e)
        snprintf(problem, size, "admin: cannot listen on %s:%u: %s; choose another port or address",
                 config->host, config->admin_port, err_text(e));
    d->listening = e == OK;
    return e;
}

void admin_door_free(void *door)
{
    struct admin_door *d = door;

    if (!d) return;
    http_server_done(&d->http);
    admin_buckets_done(d);
    page_survey_free(d);
    page_sessions_free(d);
    verdict_free(d);
    sizing_round_free(d);
    if (d->listening) d->env->ops->unlisten(d->env, &d->listener);
    mem_free(d);
}

void admin_door_on_event(void *door, const struct env_event *ev)
{
    struct admin_door *d = door;

    if (ev->kind == ENV_ACCEPTED)
        admin_http_accept(d, ev);
    else if (ev->stream->owner == d) /* one that this door dialled */
        page_relay_on_event(d, ev);
    else
        http_server_on_event(&d->http, ev);
}

bool admin_door_turn(void *door)
{
    struct admin_door *d = door;

    page_peers_turn(d);
    verdict_turn(d);
    sizing_round_turn(d);
    page_survey_turn(d);
    admin_wait_look(d); /* what it asks other nodes leaves with this turn */
    return false;
}

void admin_door_flush(void *door)
{
    struct admin_door *d = door;

    wishes_look(&d->wishes);
    admin_wait_look(d);
    http_server_flush(&d->http);
}

static nanos deadline(const void *door)
{
    const struct admin_door *d = door;
    /* Rows advance by a block in each iteration. The pause prevents a spin while a worker reads. */
    nanos http = u64_max(http_server_deadline(&d->http), d->self->now + NANOS_MS);

    return u64_min(http, u64_min(wishes_deadline(&d->wishes), verdict_deadline(d)));
}

static void put_limits(const void *door, struct limits_now *out)
{
    const struct admin_door *d = door;

    out->at[LIMIT_ADMIN_CONNECTIONS] = (struct limit_now){.value = ADMIN_CONNECTIONS_MAX,
                                                          .use = d->http.stats.connected,
                                                          .reached = d->http.stats.rejected,
                                                          .has_use = true};
}

static void put_metrics(const void *door, struct buf *out)
{
    admin_chaos_metrics(door, out);
    admin_schedule_metrics(door, out);
}

const struct door_ops admin_door_ops = {.name = "admin",
                                        .make = admin_door_new,
                                        .open = admin_door_open,
                                        .free = admin_door_free,
                                        .on_event = admin_door_on_event,
                                        .on_frame = page_on_frame,
                                        .on_lost = page_on_lost,
                                        .turn = admin_door_turn,
                                        .flush = admin_door_flush,
                                        .deadline = deadline,
                                        .metrics = put_metrics,
                                        .status = admin_chaos_status,
                                        .limits = put_limits};
