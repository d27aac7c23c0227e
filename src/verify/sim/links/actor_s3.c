/* An actor's requests to the S3 port. See pair.h. */
#include "verify/sim/links/pair.h"

#include "verify/sim/clocks.h"
#include "verify/sim/s3/s3.h"
#include "wire/s3/signature.h"

#include <time.h>

#define TIMEOUT (3 * NANOS_SEC)

/* Without users, any signature passes. A swarm may have a user, who has the key of its S3 clients. */
static void sign(const struct actor *a, const struct node_config *node, const char *method,
                 str target, struct buf *date, struct buf *out)
{
    bool may_have_users = a->pair->world->swarm;
    const struct s3_key key = may_have_users
                                  ? (struct s3_key){STR(SIM_S3_KEY_ID), STR(SIM_S3_SECRET),
                                                    STR("here")}
                                  : (struct s3_key){STR("actor"), STR("none"), STR("here")};
    time_t now = (time_t)(WALL_START_US / 1000000 + actor_now(a) / NANOS_SEC);
    struct mem_arena arena = {0};
    struct s3_request request;
    struct buf fields = {0};
    struct tm parts;
    char text[20];

    (void)strftime(text, sizeof text, "%Y%m%dT%H%M%SZ", gmtime_r(&now, &parts));
    buf_append_text(date, text);
    if (may_have_users)
        buf_printf(&fields, "host:%s:%u\n", node->s3_host, node->s3_port);
    else
        buf_append_text(&fields, "host:node\n");
    buf_printf(&fields, "x-amz-content-sha256:UNSIGNED-PAYLOAD\nx-amz-date:%s\n", text);
    enum s3_error error = s3_request_parse(
        &(struct s3_head){str_of(method), target, {buf_str(&fields)}}, STR(""), &arena, &request);
    assert(!error);
    s3_authorization_append(&request, &key, out);
    mem_arena_done(&arena);
    buf_done(&fields);
}

/* An audit needs many answers in a row, so it avoids a swarm's machines that are out of service. */
static const struct host *choose_node(struct actor *a, const struct pair_side *s)
{
    u32 at = actor_below(a, s->node_count);

    for (u32 i = 1; i < s->node_count && a->pair->is_over && s->nodes[at]->parked; i++)
        at = (at + 1) % s->node_count;
    return s->nodes[at];
}

u32 actor_ask_s3(struct actor *a, u32 side, const struct actor_s3_request *request)
{
    struct buf target = {0}, date = {0}, authorization = {0};

    if (a->program.is_cancelled) return 0;
    const struct node_config *node = &choose_node(a, &a->pair->sides[side])->config;
    buf_printf(&target, "/" PAIR_KEYSPACE "/%s", request->name);
    sign(a, node, request->method, buf_str(&target), &date, &authorization);
    const struct http_field fields[] = {{STR("x-amz-content-sha256"), STR("UNSIGNED-PAYLOAD")},
                                        {STR("x-amz-date"), buf_str(&date)},
                                        {STR("authorization"), buf_str(&authorization)},
                                        request->field};
    u32 status = program_ask_http(
        &a->program, node->s3_host, node->s3_port,
        &(struct http_client_request){.method = str_of(request->method),
                                      .target = buf_str(&target),
                                      .fields = {fields, request->field.name.len ? 4 : 3},
                                      .body = request->body,
                                      .deadline = actor_now(a) + TIMEOUT});
    buf_done(&target);
    buf_done(&date);
    buf_done(&authorization);
    if (a->program.is_cancelled) return 0;
    a->pair->operations += status && status < 500;
    world_say(a->pair->world, a->program.host, "side %u: %s %.20s -> %u", side, request->method,
              request->name, status);
    return status;
}
