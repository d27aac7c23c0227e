/* The steps of a call that go through a partition's gateway: writes and reads. */
#include "base/mem.h"
#include "frontend/kafka/listener.h"
#include "replica/machine/entry.h"

/* The writes that one connection has under way to one partition. */
struct order {
    struct hash_link by_partition;
    struct gateway_order gateway;
    u32 requests, unrouted;
};

struct request {
    struct kafka_step step;
    struct gateway_request sent;
    struct gateway *gateway; /* NULL: the request is in frontend->unrouted */
    struct list link;
    u64 part;
    struct order *order;
    struct share *share;
    size_t bytes;
    kafka_reply_fn done;
    void *context;
};

static struct order *hold_order(struct kafka_conn *c, u64 part)
{
    struct hash_link *l = hash_table_find(&c->orders, part);
    struct order *o = l ? CONTAINER_OF(l, struct order, by_partition) : mem_zalloc(sizeof *o);

    if (!l) hash_table_add(&c->orders, &o->by_partition, part);
    o->requests++;
    return o;
}

static void free_request(struct request *r)
{
    struct kafka_call *call = r->step.call;

    if (r->share)
        share_give_back(&call->frontend->admission.admission->bulkhead, r->share, r->sent.kind,
                        r->bytes);
    if (r->order && --r->order->requests == 0) {
        hash_table_remove(&call->conn->orders, &r->order->by_partition);
        mem_free(r->order);
    }
    mem_free(r);
}

static void leave_unrouted(struct request *r)
{
    list_remove(&r->link);
    if (r->order) r->order->unrouted--;
}

static void cancel(struct kafka_step *step)
{
    struct request *r = CONTAINER_OF(step, struct request, step);

    if (r->gateway) {
        gateway_cancel(r->gateway, &r->sent);
    } else {
        leave_unrouted(r);
        rcbuf_unref(r->sent.entry);
    }
    free_request(r);
}

/* ---- replies ---- */

static bool is_gone(const struct request *r)
{
    const struct core *map = kafka_map(r->step.call->frontend);

    return map && !core_part(map, r->part);
}

/* An outcome that is not listed may have been applied. */
static enum kafka_error error_of(const struct request *r, enum outcome_kind kind)
{
    switch (kind) {
    case OUTCOME_REPLY: return KAFKA_NONE;
    case OUTCOME_NO_QUORUM:
    case OUTCOME_ELSEWHERE:
    case OUTCOME_MOVED:
    case OUTCOME_STALE:
    case OUTCOME_CLOCK:
    case OUTCOME_TOO_NEW:
        return is_gone(r) ? KAFKA_UNKNOWN_TOPIC_OR_PARTITION : KAFKA_NOT_LEADER_OR_FOLLOWER;
    case OUTCOME_OVERLOADED:
    case OUTCOME_BUSY:
    case OUTCOME_NO_MEMORY:
    case OUTCOME_SESSIONS_FULL: return KAFKA_NOT_ENOUGH_REPLICAS;
    case OUTCOME_DISK_FULL: return KAFKA_STORAGE_ERROR;
    default: return KAFKA_REQUEST_TIMED_OUT;
    }
}

static void complete(struct request *r, struct outcome outcome, str bytes)
{
    struct kafka_call *call = r->step.call;
    struct kafka_reply reply = {error_of(r, outcome.kind), outcome, bytes};

    list_remove(&r->step.link);
    if (r->done) r->done(call, r->context, &reply);
    free_request(r);
    kafka_call_settle(call);
}

static void on_reply(struct gateway_request *sent, const struct gateway_reply *reply)
{
    struct request *r = CONTAINER_OF(sent, struct request, sent);

    complete(r, reply->outcome, reply->bytes);
}

/* ---- the way to the gateway ---- */

static bool is_shed(const struct request *r)
{
    return r->step.call->internal.is_shed && r->sent.kind == GATEWAY_WRITE;
}

/* False: the map is ahead of this node's partitions, or the request must fail. */
static bool submit(struct request *r)
{
    struct kafka_call *call = r->step.call;
    const struct partition *p = parts_way(node_parts(call->frontend->node), r->part);

    if (!p || !p->gateway || is_shed(r) || is_gone(r)) return false;
    r->gateway = p->gateway;
    gateway_submit(r->gateway, &r->sent);
    if (r->order && !gateway_room(r->gateway, GATEWAY_WRITE)) call->conn->full_partition = r->part;
    return true;
}

static void fail_unrouted(struct request *r)
{
    struct outcome outcome = {.kind = OUTCOME_NO_QUORUM};

    if (is_shed(r)) {
        admission_count_limit(r->step.call->frontend->admission.admission, LIMIT_KEYSPACE_SHARE);
        outcome = (struct outcome){.kind = OUTCOME_OVERLOADED,
                                   .name = str_of(limit_rows[LIMIT_KEYSPACE_SHARE].name)};
    }
    leave_unrouted(r);
    rcbuf_unref(r->sent.entry);
    complete(r, outcome, (str){0});
}

/* Callbacks run after the pass, so that the requests which they start keep their order. */
void kafka_requests_turn(struct kafka_frontend *f)
{
    struct list failed;

    list_init(&failed);
    LIST_EACH_SAFE(at, &f->unrouted)
    {
        struct request *r = CONTAINER_OF(at, struct request, link);
        if (is_shed(r) || is_gone(r) || f->self->now >= r->sent.deadline) {
            list_remove(at);
            list_push(&failed, at);
        } else if (submit(r)) {
            leave_unrouted(r);
        }
    }
    for (struct list *at; (at = list_first(&failed));)
        fail_unrouted(CONTAINER_OF(at, struct request, link));
}

static void begin(struct kafka_call *call, u64 part, struct gateway_request sent,
                  kafka_reply_fn done, void *context)
{
    if (call->internal.has_ended) {
        rcbuf_unref(sent.entry);
        return;
    }
    struct request *r = mem_alloc(sizeof *r);
    *r = (struct request){
        .sent = sent, .part = part, .bytes = sent.entry->len, .done = done, .context = context};
    r->sent.deadline = call->deadline;
    r->sent.done = on_reply;
    if (call->trace) r->sent.trace = call->trace->context;
    kafka_step_begin(call, &r->step, cancel);
    if (call->conn) r->share = admission_charge(&call->conn->admission, sent.kind, r->bytes);
    if (call->conn && sent.kind == GATEWAY_WRITE) {
        r->order = hold_order(call->conn, part);
        r->sent.order = &r->order->gateway;
    }
    if (!(r->order && r->order->unrouted) && submit(r)) return;
    if (r->order) r->order->unrouted++;
    list_push(&call->frontend->unrouted, &r->link);
}

static struct rcbuf *command_of(str body)
{
    return entry_make(
        &(struct entry){.apply_ver = ENTRY_APPLY_VER, .op = ENTRY_COMMAND, .body = body});
}

void kafka_write_entry(struct kafka_call *call, u64 part, struct rcbuf *entry, kafka_reply_fn done,
                       void *context)
{
    begin(call, part, (struct gateway_request){.kind = GATEWAY_WRITE, .entry = entry}, done,
          context);
}

void kafka_write(struct kafka_call *call, u64 part, str body, kafka_reply_fn done, void *context)
{
    kafka_write_entry(call, part, command_of(body), done, context);
}

void kafka_read(struct kafka_call *call, u64 part, struct level level, str body,
                kafka_reply_fn done, void *context)
{
    struct gateway_request sent = {.kind = GATEWAY_READ, .entry = command_of(body), .level = level};

    begin(call, part, sent, done, context);
}
