/* Waits for the client of a request. A transfer keeps its grant (server/objects/transfer.h) through a
 * short wait, and parks for a longer one. */
#include "frontend/s3/s3_internal.h"

#include "base/mutant.h"

#define WAIT_ALONE        (100 * NANOS_MS)
#define WAIT_CONTENDED    (5 * NANOS_MS) /* while others wait for a grant */
#define FAST_INPUT_BYTES  MIB
#define OUTPUT_STEP_BYTES (128 * KIB) /* what a stalled reader leaves unsent */
#define LARGE_STEP_BYTES  MIB         /* the same, while few transfers are parked */
#define LIST_STEP_ITEMS   64
#define STACK_BYTES       (32 * KIB) /* that a coroutine has touched */

typedef bool ready_fn(const struct s3_call *call);

static bool is_gone(const struct s3_call *call)
{
    return !call->http || !http_conn_is_open(call->http) || coroutine_is_cancelled(call->co);
}

static bool await(struct s3_call *call, ready_fn *is_ready, nanos until)
{
    while (!is_gone(call) && !is_ready(call))
        if (!coroutine_wait(call->co, until)) return false;
    return true;
}

/* False: the transfer has to park. */
static bool await_briefly(struct s3_call *call, ready_fn *is_ready)
{
    nanos until = coroutine_now(call->co) + WAIT_ALONE;

    if (!call->transfer.granted_bytes || MUTANT(slow_transfer_keeps_its_grant)) return true;
    while (!await(call, is_ready, coroutine_now(call->co) + WAIT_CONTENDED))
        if (coroutine_now(call->co) >= until || transfer_has_waiters(&call->transfer)) return false;
    return true;
}

void s3_pace_list(struct s3_call *call, u32 items)
{
    if (items % LIST_STEP_ITEMS == 0) (void)coroutine_wait(call->co, coroutine_now(call->co) + 1);
}

/* ---- The grant ---- */

static void limit_input(struct s3_call *call, size_t bytes)
{
    call->input_max = size_max(S3_INPUT_BYTES, size_min(bytes, FAST_INPUT_BYTES));
    if (!call->http || call->input_ended) return;
    struct buf *in = &call->http->stream.in;
    in->limit = size_max(size_max(S3_INPUT_BYTES, call->input_max / 2), in->len);
    /* A worker reactor learns the new limit by a flush. */
    if (call->http->stream.is_away) env_flush(call->frontend->self->env, &call->http->stream);
}

enum s3_error s3_reserve(struct s3_call *call, size_t bytes)
{
    if (call->transfer.owner) return S3_OK;
    call->transfer = (struct transfer){call->co, call->bucket, .is_anonymous = !call->is_signed};
    if (!transfer_admit(&call->transfer, bytes)) return S3_SLOW_DOWN;
    call->reserved_bytes = bytes;
    limit_input(call, bytes / 3);
    return s3_keep_alive(call);
}

static void park(struct s3_call *call, size_t output_bytes)
{
    limit_input(call, 0);
    size_t held = call->buffers ? call->buffers->shrink(call->buffers) : call->reserved_bytes;
    buf_shrink(&call->input);
    held += size_max(call->input.len, call->input_ended ? output_bytes : S3_INPUT_BYTES);
    if (call->http) held += call->http->stream.in.len;
    transfer_park(&call->transfer, held + STACK_BYTES);
}

static void resume(struct s3_call *call)
{
    size_t slow_bytes = call->is_slow && call->buffers ? call->buffers->slow_bytes : 0;

    if (transfer_resume(&call->transfer, slow_bytes ? slow_bytes : call->reserved_bytes) &&
        !call->is_slow)
        limit_input(call, call->reserved_bytes / 3);
}

void s3_yield(struct s3_call *call)
{
    if (!transfer_should_yield(&call->transfer)) return;
    park(call, OUTPUT_STEP_BYTES);
    resume(call);
}

/* ---- Input ---- */

static bool has_input(const struct s3_call *call)
{
    return call->input_ended || call->input.len >= size_min(call->input_wanted, call->input_max);
}

static nanos input_deadline(const struct s3_call *call, nanos until)
{
    return call->buffers && call->buffers->resume_by ? u64_min(*call->buffers->resume_by, until)
                                                     : until;
}

enum s3_error s3_await_input(struct s3_call *call, size_t bytes, nanos until)
{
    call->input_wanted = bytes;
    call->awaits_continue = false;
    if (call->http && !call->input_ended && call->input.len < call->input_max)
        http_conn_resume(call->http);
    if (call->is_slow && call->transfer.granted_bytes) {
        park(call, OUTPUT_STEP_BYTES);
        nanos parked_at = coroutine_now(call->co);
        await(call, has_input, input_deadline(call, until));
        if (is_gone(call)) return S3_CLIENT_GONE;
        call->is_slow = coroutine_now(call->co) > parked_at + WAIT_CONTENDED;
        resume(call);
    } else if (await_briefly(call, has_input)) {
        await(call, has_input, input_deadline(call, until));
    } else {
        call->is_slow = true; /* the caller takes what has come, and parks in its next call */
        limit_input(call, 0);
    }
    return is_gone(call) ? S3_CLIENT_GONE : S3_OK;
}

/* ---- Output ---- */

static bool has_output_room(const struct s3_call *call)
{
    return !call->http->stream.unsent && call->http->stream.out.len < OUTPUT_STEP_BYTES;
}

static void await_output_room(struct s3_call *call, size_t output_bytes)
{
    env_flush(call->frontend->self->env, &call->http->stream);
    bool parks = !await_briefly(call, has_output_room);
    if (parks) park(call, output_bytes);
    await(call, has_output_room, NANOS_NEVER);
    if (parks) resume(call); /* a cache's fill continues without its client */
}

enum s3_error s3_write_rest(struct s3_call *call, str *rest)
{
    while (!is_gone(call) && rest->len) {
        if (!has_output_room(call)) {
            await_output_room(call, OUTPUT_STEP_BYTES);
            continue;
        }
        size_t buffered = call->http->stream.out.len;
        bool is_large = transfer_may_hold_more(&call->transfer);
        size_t step = is_large ? LARGE_STEP_BYTES : OUTPUT_STEP_BYTES;
        size_t bytes = size_min(rest->len, step - buffered);
        call->frontend->stats.bytes_out += bytes;
        http_conn_write(call->http, str_from(rest->at, bytes));
        *rest = str_from(rest->at + bytes, rest->len - bytes);
        /* Also after the last step, so that a stalled reader's output counts as parked memory. */
        if (buffered + bytes > OUTPUT_STEP_BYTES) await_output_room(call, buffered + bytes);
    }
    return is_gone(call) ? S3_CLIENT_GONE : s3_keep_alive(call);
}
