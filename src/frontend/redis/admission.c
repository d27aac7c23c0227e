/* See admission.h. */
#include "frontend/redis/admission.h"

#include "frontend/redis/door_state.h"

static struct client *client_of(const struct admission_conn *conn)
{
    return CONTAINER_OF(conn, struct client, admission);
}

static size_t held_bytes(const struct client *c) { return c->queue.held_bytes + c->again.reserved; }

void redis_memory_recount(struct client *c)
{
    admission_count_replies(&c->admission, held_bytes(c));
}

void redis_put_shed(struct client *c, struct resp_writer *w)
{
    struct admission_refusal why = admission_shed_refusal(&c->admission);

    resp_errorf(w,
                "OVERLOADED retry=%u limit=%s this keyspace receives more requests than it can "
                "serve; nothing was done",
                why.retry_ms, limit_rows[why.limit].name);
}

void redis_refuse_shed(struct client *c, size_t request_bytes)
{
    struct resp_writer w = redis_reply_begin(c);

    redis_put_shed(c, &w);
    redis_reply_end(c, &w, request_bytes);
}

static void begin_turn(struct admission_frontend *f)
{
    redis_door_begin_turn(CONTAINER_OF(f, struct redis_door, frontend));
}

static bool before_requests(struct admission_frontend *f)
{
    return redis_door_before_requests(CONTAINER_OF(f, struct redis_door, frontend));
}

static u32 serve(struct admission_conn *conn, u32 max)
{
    return redis_input_parse(client_of(conn), max);
}

static void input_granted(struct admission_conn *conn) { redis_client_touch(client_of(conn)); }

static struct admission_progress progress(const struct admission_conn *conn)
{
    const struct client *c = client_of(conn);
    const struct resp_parser *p = c->input.parser;

    return (struct admission_progress){.held_bytes = held_bytes(c),
                                       .written_bytes = c->queue.written,
                                       .parser_bytes = p ? p->arg_cap * sizeof *p->spans : 0,
                                       .is_receiving = c->input.is_half && !c->closed};
}

static void evict_request(struct admission_conn *conn, struct admission_refusal why)
{
    struct client *c = client_of(conn);

    c->door->stats.input_dropped++;
    redis_input_refuse_half(c, why);
}

static void evict_reader(struct admission_conn *conn)
{
    struct client *c = client_of(conn);

    c->door->stats.output_dropped++;
    redis_client_drop(c, "does not read its replies while other clients wait for memory");
}

const struct admission_ops redis_admission_ops = {
    .begin_turn = begin_turn,
    .before_requests = before_requests,
    .serve = serve,
    .input_granted = input_granted,
    .progress = progress,
    .evict_request = evict_request,
    .evict_reader = evict_reader,
};
