/* Fetch: read until the response has min_bytes, and wait for appends in between.
 *
 * At a leader, a waiting request watches its partitions and costs nothing until one of them moves.
 * A follower learns of commits promptly only while it asks for them, so there the request keeps a
 * waiting read (TOPIC_WAIT) at each partition. So does a node that forwards. */
#include "frontend/kafka/records/fetch.h"

#include "frontend/kafka/listener.h"
#include "frontend/kafka/quota.h"

static void wake(struct kafka_fetch *fetch)
{
    run_queue_push(admission_owner(&fetch->call->conn->admission), RUN_FETCHES, &fetch->woken);
}

/* ---- waiting ---- */

static void on_timeout(struct kafka_call *call, void *context)
{
    (void)call;
    wake(context);
}

static void on_partition_turn(struct partition_watch *watch, struct partition *h)
{
    struct fetch_partition *p = CONTAINER_OF(watch, struct fetch_partition, watch);
    struct topic_offsets local;

    if (fetch_local_offsets(h, &local) && raft_is_leader(part_raft(h->part)) &&
        fetch_visible_end(p, &local) <= fetch_visible_end(p, &p->progress.offsets))
        return;
    list_remove(&watch->link);
    wake(fetch_of(p));
}

static void poll_partition(struct kafka_call *call, struct fetch_partition *p);

static void on_polled(struct kafka_call *call, void *context, const struct kafka_reply *reply)
{
    struct fetch_partition *p = context;
    struct topic_reply polled;

    if (kafka_decode_topic_reply(reply, &polled) && polled.status != TOPIC_BEYOND_END &&
        polled.status != TOPIC_BEFORE_START) {
        fetch_fail(p, KAFKA_NOT_LEADER_OR_FOLLOWER);
    } else if (fetch_visible_end(p, &polled.offsets) > p->progress.next_offset) {
        p->progress.offsets = polled.offsets;
    } else {
        poll_partition(call, p);
        return;
    }
    wake(call->state);
}

static void poll_partition(struct kafka_call *call, struct fetch_partition *p)
{
    struct topic_request request = fetch_request_for(p, 0, TOPIC_WAIT);

    call->deadline = call->frontend->self->now + KAFKA_REQUEST_TIME;
    kafka_read(call, p->progress.part, KAFKA_LOCAL_READ, kafka_topic_body(call, &request),
               on_polled, p);
}

static void start_waiting(struct kafka_fetch *fetch)
{
    struct kafka_call *call = fetch->call;
    struct parts *parts = node_parts(call->frontend->node);

    fetch_return_grant(fetch);
    fetch->is_waiting = true;
    call->frontend->fetches->waiting++;
    LIST_EACH(at, &fetch->session->order)
    {
        struct fetch_partition *p = fetch_partition_at(at);
        if (p->progress.is_full) continue;
        if (p->progress.source == FETCH_LEADER)
            partition_watch(parts_way(parts, p->progress.part), &p->watch, on_partition_turn);
        else
            poll_partition(call, p);
    }
    kafka_sleep_until(call, fetch->wait_until, on_timeout, fetch);
}

static void stop_waiting(struct kafka_fetch *fetch)
{
    if (!fetch->is_waiting) return;
    fetch->is_waiting = false;
    fetch->call->frontend->fetches->waiting--;
    fair_item_remove(&fetch->woken);
    LIST_EACH(at, &fetch->session->order) list_remove(&fetch_partition_at(at)->watch.link);
}

/* ---- the request ---- */

static bool is_due(const struct kafka_fetch *fetch)
{
    const struct kafka_fetch_request *request = fetch->call->request;
    const struct kafka_frontend *f = fetch->call->frontend;

    if (fetch->must_answer || f->self->now >= fetch->wait_until) return true;
    if ((i64)fetch->bytes >= request->min_bytes || !fetch->session->partitions.count) return true;
    return fetch->bytes && (fetch->bytes >= fetch->bytes_max ||
                            f->fetches->record_bytes > f->fetches->waiting_bytes_max);
}

static void advance(struct kafka_call *call);

static void after_reads(struct kafka_call *call)
{
    struct kafka_fetch *fetch = call->state;

    if (!fetch->needs_pass && !fetch->memory.needed_bytes && is_due(fetch))
        fetch_respond(fetch);
    else
        advance(call);
}

static void advance(struct kafka_call *call)
{
    struct kafka_fetch *fetch = call->state;

    if (!kafka_map(call->frontend))
        kafka_disconnect(call, "the node is loading the cluster map again");
    else if (!fetch->memory.needed_bytes && fetch_read_partitions(fetch))
        kafka_then(call, after_reads);
    else if (fetch->memory.needed_bytes)
        fetch_await_memory(fetch);
    else if (is_due(fetch))
        fetch_respond(fetch);
    else
        start_waiting(fetch);
}

void kafka_resume_fetches(struct kafka_frontend *f)
{
    for (struct kafka_fetch *fetch; (fetch = fetch_grant_memory(f));) advance(fetch->call);
    struct run_round round = {.env = f->self->env, .stage = RUN_FETCHES};
    for (struct fair_item *first; (first = run_queue_next(&round));) {
        struct kafka_fetch *fetch = CONTAINER_OF(first, struct kafka_fetch, woken);
        stop_waiting(fetch);
        kafka_cancel_steps(fetch->call);
        advance(fetch->call);
    }
}

static void after_update(struct kafka_call *call)
{
    struct kafka_fetch_response *response = call->response;
    struct kafka_fetch *fetch = call->state;

    if (fetch->has_too_many) {
        kafka_disconnect(call, "a Fetch request names more partitions than a cluster can have");
        return;
    }
    /* It outlasts this iteration. On a node without room, kafka_offload waits for the overdraft. */
    if (kafka_is_large(call)) kafka_call_reserve(call, fetch->session->bytes);
    response->error_code = (i16)fetch_session_cache(fetch);
    if (response->error_code)
        kafka_respond(call);
    else
        advance(call);
}

void kafka_handle_fetch(struct kafka_call *call)
{
    const struct kafka_fetch_request *request = call->request;
    struct kafka_fetch_response *response = call->response;
    struct kafka_fetch *fetch = call->state;
    nanos wait = request->max_wait_ms > 0 ? (nanos)request->max_wait_ms * NANOS_MS : 0;

    size_t allowance = kafka_fetch_allowance(call);
    if (!allowance) { /* the response has only the time to wait */
        if (request->session_epoch > 0) response->error_code = KAFKA_FETCH_SESSION_ID_NOT_FOUND;
        kafka_respond(call);
        return;
    }
    fetch->call = call;
    fetch->wait_until = call->frontend->self->now + wait;
    fetch->bytes_max = size_min(request->max_bytes > 0 ? (size_t)request->max_bytes : 0,
                                size_min(call->frontend->fetches->response_bytes_max, allowance));
    list_init(&fetch->memory.link);
    response->error_code = (i16)fetch_session_begin(fetch);
    if (response->error_code)
        kafka_respond(call);
    else
        kafka_offload(call, kafka_is_large(call), fetch_session_update, after_update);
}

void kafka_release_fetch(struct kafka_call *call)
{
    struct kafka_fetch *fetch = call->state;
    struct kafka_fetches *all = call->frontend->fetches;

    if (!fetch->session) return;
    stop_waiting(fetch);
    fetch_free_records(fetch);
    LIST_EACH(at, &fetch->session->order)
    fetch_partition_at(at)->progress = (struct fetch_progress){0};
    fetch_session_end(all, fetch->session);
}
