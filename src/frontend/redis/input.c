/* See input.h. What stops parsing is listed in one place (has_stopped); whatever may end that stop
 * wakes the client, and it looks again. */
#include "frontend/redis/input.h"

#include "base/mem.h"
#include "frontend/redis/audit_data.h"
#include "frontend/redis/dispatch.h"

#define HALF_ARGS_MAX 64u

static struct resp_parser *take_parser(struct redis_door *d)
{
    if (d->parsers.count) return d->parsers.free[--d->parsers.count];
    struct resp_parser *p = mem_zalloc(sizeof *p);
    resp_parser_init(p, d->config->value_bytes_max,
                     d->config->value_bytes_max + REQUEST_ROOM_BYTES);
    return p;
}

static void free_parser(struct resp_parser *p)
{
    resp_parser_done(p);
    mem_free(p);
}

void redis_parsers_done(struct parsers *p)
{
    while (p->count) free_parser(p->free[--p->count]);
}

/* A parser that stopped inside a request remembers it, and is of no use to anyone else. */
void redis_input_done(struct client *c)
{
    if (c->input.parser) free_parser(c->input.parser);
}

/* ---- what stops parsing ---- */

static bool has_stopped(struct client *c)
{
    const struct reply_queue *q = &c->queue;
    struct redis_stats *stats = &c->door->stats;

    if (c->closing || c->admission.is_rejected || c->door->stopping) return true;
    if (q->barrier || q->lock_waits || c->reads_to_repeat || c->stream.in.len == 0) return true;
    if (UNLIKELY(!list_is_empty(&c->paused))) return true;
    const struct admission_backlog backlog = {.requests = q->count,
                                              .request_bytes = q->request_bytes,
                                              .reply_bytes = q->held_bytes + q->reply_room};
    switch (admission_check(&c->admission, &backlog)) {
    case LIMIT_NONE: return false;
    case LIMIT_CLIENT_PIPELINE_REQUESTS:
    case LIMIT_CLIENT_PIPELINE_BYTES: stats->pipeline_pauses++; break;
    case LIMIT_CLIENT_UNREAD: stats->output_pauses++; break;
    default: stats->gateway_pauses++; break;
    }
    return true;
}

/* ---- requests ---- */

void redis_input_consume(struct client *c, size_t bytes)
{
    admission_consume(&c->admission, bytes);
    c->door->stats.bytes_in += bytes;
}

/* A request is done with, or a part of one that is skipped: nothing large is at hand any more. */
static void resume_reading(struct client *c)
{
    redis_client_touch(c); /* its flush does it */
    if (admission_has_large_input(&c->admission)) admission_release_input(&c->admission);
}

/* The request at hand is not complete: the rest must have room. */
static void await_rest(struct client *c)
{
    struct buf *in = &c->stream.in;
    size_t needs = resp_parser_needs(c->input.parser, in->len);
    size_t whole = in->len + needs;

    if (c->gone || c->ended) return; /* there is no rest */
    if (needs == 0 && in->len >= in->limit) whole = in->len * 2;
    if (whole <= in->limit) return;
    switch (admission_request_input(&c->admission, whole)) {
    case ADMISSION_INPUT_UNCHANGED: break;
    case ADMISSION_INPUT_GRANTED: redis_client_touch(c); break;
    case ADMISSION_INPUT_QUEUED: c->door->stats.input_waits++; break;
    }
}

/* Returns false when the input is used up or can not be used. */
static bool parse_one(struct client *c, u32 *parsed)
{
    struct client_input *in = &c->input;
    size_t bytes = 0;

    if (!in->parser) in->parser = take_parser(c->door);
    switch (resp_parse(in->parser, buf_str(&c->stream.in), &bytes)) {
    case RESP_INCOMPLETE:
        in->is_half = true;
        await_rest(c);
        return false;
    case RESP_BAD:
        if (!redis_oversize_begin(c)) {
            redis_client_protocol_error(c, in->parser->problem);
            return false;
        }
        resume_reading(c);
        return true;
    case RESP_REQUEST: break;
    }
    if (in->parser->argc) {
        u32 cost = admission_begin_request(&c->admission, bytes);
        bool is_audited = c->door->audit.rule_of;
        u64 lines = UNLIKELY(is_audited) ? redis_audit_line_count(c) : 0;
        if (!redis_dispatch(c, in->parser->args, in->parser->argc, bytes)) return false;
        if (UNLIKELY(is_audited)) cost += (u32)(redis_audit_line_count(c) - lines);
        *parsed += cost;
    }
    redis_input_consume(c, bytes);
    resume_reading(c);
    return true;
}

/* No request is at hand, or only a little of one. Half a small request begins anew with its rest:
 * that is little work, and many of them would be much memory. */
static void release_parser(struct client *c)
{
    struct client_input *in = &c->input;
    struct parsers *pool = &c->door->parsers;

    if (!in->parser) return;
    if (c->stream.in.len == 0 && !c->closing) {
        if (pool->count < ARRAY_LEN(pool->free))
            pool->free[pool->count++] = in->parser;
        else
            free_parser(in->parser);
        in->parser = NULL;
    } else if (in->is_half && !c->input.is_skipping && in->parser->arg_cap > HALF_ARGS_MAX &&
               !admission_has_large_input(&c->admission)) {
        resp_parser_done(in->parser);
    }
}

u32 redis_input_parse(struct client *c, u32 max)
{
    u32 parsed = 0;

    c->input.is_half = false;
    while (parsed < max && !has_stopped(c)) {
        if (c->input.is_skipping) {
            c->input.is_half = !redis_oversize_skip(c);
            if (c->input.is_half) break;
            resume_reading(c); /* only then: a flush wakes this client again */
            continue;
        }
        if (!parse_one(c, &parsed)) break;
    }
    release_parser(c);
    /* It may be over. Not while something waits in the input: a flush would only wake it again. */
    if (c->gone || (c->ended && c->queue.count == 0 && (c->input.is_half || !c->stream.in.len)))
        redis_client_touch(c);
    return parsed;
}

void redis_input_refuse_half(struct client *c, struct admission_refusal why)
{
    if (!redis_oversize_give_up(c, why)) {
        redis_client_drop(c, "stalled inside a large request while other clients wait for memory");
        return;
    }
    c->input.is_half = c->input.is_skipping;
    buf_shrink(&c->stream.in);
    admission_release_input(&c->admission);
    redis_client_touch(c);
}
