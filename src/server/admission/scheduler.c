/* Which connection is served next, which one waits, and which requests are shed.
 *
 * The connections of one keyspace form a flow, whatever their protocols. Connections with input
 * wait in the run queue of the flow's owner (runtime/env/run_queue.h), and take turns there.
 *
 * A connection blocks when the node (bulkhead.h) or the partition's gateway has no room for its
 * next request. The only active keyspace waits without limit: its sockets fill and its clients slow
 * down. Beside other keyspaces, a flow is overloaded once its queueing delay has exceeded the
 * request timeout for SHED_INTERVAL. The input of the connection that blocked last is then shed,
 * and that of another after SHED_INTERVAL / sqrt(count), until the delay is short again (Nichols
 * and Jacobson 2012, CoDel). A high owner is shed only while no other flow is overloaded. */
#include "base/mem.h"
#include "base/mutant.h"
#include "server/admission/admission_internal.h"

#define RESUME_INTERVAL (5 * NANOS_MS)
#define SHED_INTERVAL   (100 * NANOS_MS)
#define RETRY_MS_MIN    10u
#define RETRY_MS_MAX    1000u

struct flow {
    struct list link;
    struct list blocked;              /* connections, oldest first */
    struct owner *owner;              /* held */
    struct share *share;              /* held */
    struct keyspace_routes *keyspace; /* held */
    u32 refs;
    struct {
        nanos since; /* 0: the delay is short */
        nanos delay, shed_at;
        u64 shed_count;
    } overload;
};

static struct admission_conn *conn_at(const struct list *link)
{
    return CONTAINER_OF(link, struct admission_conn, schedule.ready.link);
}

static size_t waiting_bytes(const struct admission_conn *c)
{
    return c->stream->in.len + c->demultiplexed;
}

/* ---- flows ---- */

static struct flow *flow_hold(struct admission *a, u32 keyspace)
{
    LIST_EACH(at, &a->scheduler.flows)
    {
        struct flow *f = CONTAINER_OF(at, struct flow, link);
        if (f->share->keyspace != keyspace) continue;
        f->refs++;
        return f;
    }
    struct flow *f = mem_zalloc(sizeof *f);
    f->share = share_hold(&a->bulkhead, keyspace);
    f->keyspace = routes_hold(a->routes, keyspace);
    f->refs = 1;
    f->owner = owner_hold(a->self->env, keyspace);
    list_init(&f->blocked);
    list_push(&a->scheduler.flows, &f->link);
    return f;
}

static void flow_release(struct flow *f)
{
    if (--f->refs) return;
    assert(list_is_empty(&f->blocked));
    list_remove(&f->link);
    owner_release(f->owner);
    share_release(f->share);
    routes_release(f->keyspace);
    mem_free(f);
}

void scheduler_join(struct admission_conn *c, u32 keyspace)
{
    c->schedule.flow = flow_hold(c->admission, keyspace);
}

u32 scheduler_keyspace(const struct admission_conn *c) { return c->schedule.flow->share->keyspace; }

void scheduler_leave(struct admission_conn *c)
{
    fair_item_remove(&c->schedule.ready);
    list_remove(&c->schedule.ready.link);
    flow_release(c->schedule.flow);
    c->schedule.flow = NULL;
}

struct owner *admission_owner(const struct admission_conn *c) { return c->schedule.flow->owner; }

static void make_ready(struct admission_conn *c)
{
    bool is_known = c->is_established && !MUTANT(keyspaces_take_no_turns);

    list_remove(&c->schedule.ready.link);
    run_queue_push(is_known ? admission_owner(c) : c->admission->scheduler.unauthenticated,
                   RUN_CONNECTIONS, &c->schedule.ready);
}

static void block(struct admission_conn *c)
{
    fair_item_remove(&c->schedule.ready);
    list_remove(&c->schedule.ready.link);
    list_push(&c->schedule.flow->blocked, &c->schedule.ready.link);
    c->schedule.blocked_at = c->admission->self->now;
}

void admission_wake(struct admission_conn *c)
{
    if (waiting_bytes(c) && !admission_is_queued(c)) make_ready(c);
}

/* ---- may a connection start another request? ---- */

/* The likely gateway of the next request; NULL: it depends on the request. */
static const struct gateway *next_gateway(const struct admission_conn *c)
{
    const struct partition *p = c->schedule.partition
                                    ? parts_way(c->admission->parts, c->schedule.partition)
                                    : routes_only(c->admission->routes, c->schedule.flow->keyspace);
    return p ? p->gateway : NULL;
}

static u64 room_at(const struct gateway *g, const struct admission_conn *c)
{
    return g ? gateway_room(g, c->writes ? GATEWAY_WRITE : GATEWAY_READ) : UINT64_MAX;
}

/* The limit of the node, the keyspace or the gateway that leaves no room for the next request. */
static enum limit_id shared_limit(const struct admission_conn *c)
{
    const struct gateway *g = next_gateway(c);
    enum limit_id limit = share_full(&c->admission->bulkhead, c->schedule.flow->share, c->writes);

    if (limit || !g) return limit;
    return !c->schedule.partition || room_at(g, c) ? gateway_full(g) : LIMIT_GATEWAY_BYTES;
}

static enum limit_id own_limit(const struct admission_conn *c, const struct admission_backlog *b)
{
    size_t unsent = c->stream->out.len + c->stream->unsent;

    if (unsent > OUTPUT_PAUSE_BYTES && !c->is_closed) return LIMIT_CLIENT_UNREAD;
    if (b->requests >= PIPELINE_DEPTH_MAX) return LIMIT_CLIENT_PIPELINE_REQUESTS;
    if (b->requests && size_max(b->request_bytes, unsent + b->reply_bytes) > PIPELINE_BYTES_MAX)
        return LIMIT_CLIENT_PIPELINE_BYTES;
    return LIMIT_NONE;
}

enum limit_id admission_check(struct admission_conn *c, const struct admission_backlog *backlog)
{
    enum limit_id limit = own_limit(c, backlog);

    if (!limit && !admission_is_shed(c)) {
        limit = shared_limit(c);
        if (limit) block(c);
    }
    if (limit) admission_count_limit(c->admission, limit);
    return limit;
}

void admission_wait_for_partition(struct admission_conn *c, u64 partition, enum gateway_kind kind)
{
    admission_count_limit(c->admission, LIMIT_GATEWAY_BYTES);
    c->writes = kind == GATEWAY_WRITE;
    c->schedule.partition = partition;
    block(c);
}

struct share *admission_charge(struct admission_conn *c, enum gateway_kind kind,
                               size_t request_bytes)
{
    struct share *s = c->schedule.flow->share;

    c->writes = kind == GATEWAY_WRITE;
    share_take(&c->admission->bulkhead, s, kind, request_bytes);
    return s;
}

void admission_note_read(struct admission_conn *c) { c->writes = false; }

/* ---- serving ---- */

static void note_active(struct admission *a, struct flow *f)
{
    if (!f->owner->is_tenant) return;
    owner_note_active(f->owner, a->self->now);
    bulkhead_note_work(&a->bulkhead, f->share);
    f->share->weight = f->owner->weight;
}

/* The counts bound the batch that the replicas get. */
void scheduler_serve(struct admission *a)
{
    struct run_round round = {.env = a->self->env, .stage = RUN_CONNECTIONS};
    u32 spent = 0;

    for (struct fair_item *item; (item = run_queue_next(&round));) {
        struct admission_conn *c = CONTAINER_OF(item, struct admission_conn, schedule.ready);
        a->input_at = round.began;
        note_active(a, c->schedule.flow);
        bool is_shared = owners_contend(round.env, a->self->now);
        u32 max = is_shared ? QUANTUM : VISIT_REQUESTS_MAX;
        u32 cost = c->frontend->ops->serve(c, max);
        if (cost >= max) admission_wake(c);
        spent += cost;
        if (spent < (is_shared ? TURN_SHARED_MAX : TURN_REQUESTS_MAX)) continue;
        run_queue_end(&round);
        return;
    }
}

/* ---- inherited deadlines ---- */

static void mark_late(struct admission_conn *c, nanos deadline)
{
    const struct buf *in = &c->stream->in;

    c->late.until = c->consumed + in->len;
    c->late.deadline = deadline;
    c->late_continues = in->limit && in->len >= in->limit;
}

void admission_on_timeout(struct admission_conn *c)
{
    nanos now = c->admission->self->now;

    c->admission->scheduler.timed_out_at = now;
    mark_late(c, now);
}

void admission_on_received(struct admission_conn *c)
{
    if (c->late_continues) mark_late(c, c->late.deadline);
    admission_wake(c);
}

/* If there is room only because other requests timed out, the time that the connection was blocked
 * counts towards the timeout of its requests. */
static void count_blocked_time(struct admission_conn *c)
{
    const struct admission *a = c->admission;
    const struct gateway *g = next_gateway(c);
    nanos since = c->schedule.blocked_at;

    if (a->scheduler.timed_out_at >= since && (!g || gateway_answered_at(g) <= since))
        mark_late(c, u64_max(since + a->self->config.request_timeout, 1));
}

/* ---- blocked connections ---- */

/* Resumes only as many connections as the room can take, judged by their buffered input. The others
 * keep their place in the queue. */
static void resume_flow(struct admission *a, struct flow *f)
{
    u64 window = share_window_left(&a->bulkhead, f->share), resumed_bytes = 0;

    LIST_EACH_SAFE(at, &f->blocked)
    {
        struct admission_conn *c = conn_at(at);
        if (resumed_bytes >= window) break;
        if (shared_limit(c) || (resumed_bytes && resumed_bytes >= room_at(next_gateway(c), c)))
            continue;
        count_blocked_time(c);
        c->schedule.partition = 0;
        make_ready(c);
        resumed_bytes += bulkhead_bytes(waiting_bytes(c));
    }
}

static u64 square_root(u64 n)
{
    u64 root = 1;

    while ((root + 1) * (root + 1) <= n) root++;
    return root;
}

static bool sheds_normal_flow(const struct admission *a)
{
    LIST_EACH(at, &a->scheduler.flows)
    {
        const struct flow *f = CONTAINER_OF(at, struct flow, link);
        if (f->overload.since && !f->owner->is_high) return true;
    }
    return false;
}

static void shed_if_overloaded(struct admission *a, struct flow *f)
{
    nanos now = a->self->now;
    const struct list *oldest = list_first(&f->blocked);
    nanos delay = oldest ? now - conn_at(oldest)->schedule.blocked_at : 0;
    bool is_alone = bulkhead_is_alone(&a->bulkhead, f->share) && !MUTANT(loader_refused_when_alone);

    if (delay < a->self->config.request_timeout || is_alone) {
        f->overload.since = 0;
        f->overload.shed_count = 0;
        return;
    }
    if (!f->overload.since) f->overload.since = now;
    if (now < f->overload.since + SHED_INTERVAL || now < f->overload.shed_at) return;
    if (MUTANT(keyspace_overload_never_refused)) return;
    if (f->owner->is_high && sheds_normal_flow(a)) return;
    f->overload.delay = delay;
    f->overload.shed_count++;
    f->overload.shed_at = now + SHED_INTERVAL / square_root(f->overload.shed_count);

    struct admission_conn *newest = conn_at(f->blocked.prev);
    newest->schedule.shed_until = newest->consumed + waiting_bytes(newest);
    make_ready(newest);
}

void scheduler_resume(struct admission *a)
{
    LIST_EACH(at, &a->scheduler.flows)
    {
        struct flow *f = CONTAINER_OF(at, struct flow, link);
        if (list_is_empty(&f->blocked)) {
            f->overload.since = 0;
            continue;
        }
        resume_flow(a, f);
        shed_if_overloaded(a, f);
        if (!list_is_empty(&f->blocked)) admission_wake_at(a, a->self->now + RESUME_INTERVAL);
    }
}

struct admission_refusal admission_shed_refusal(const struct admission_conn *c)
{
    u64 delay_ms = c->schedule.flow->overload.delay / NANOS_MS;

    return (struct admission_refusal){
        .limit = LIMIT_KEYSPACE_SHARE,
        .retry_ms = (u32)u64_min(u64_max(delay_ms, RETRY_MS_MIN), RETRY_MS_MAX)};
}
