/* The second phase of a transaction: a marker for each partition and group, and then the entry that
 * completes it. Each of these may be repeated, so any node may do the work, and several at once. */
#include "base/mutant.h"
#include "frontend/kafka/records/records_internal.h"
#include "frontend/kafka/transactions/transactions_internal.h"
#include "model/core/hidden.h"
#include "model/topic/reply.h"

#define COMPLETIONS_MAX 1024
#define RETRY_PAUSE     (50 * NANOS_MS)
#define GIVE_UP_AFTER   (30 * NANOS_SEC) /* the sweep of the coordinator's broker begins again */

struct completion { /* call->state */
    struct list link;
    struct kafka_call *call;
    struct kafka_signal signal;
    u64 part;
    struct transaction t;
    bool *is_marked; /* for each partition, and then for each group */
    u32 targets;
};

static void on_topic_marked(struct kafka_call *call, void *context, const struct kafka_reply *reply)
{
    struct topic_reply said;

    (void)call;
    *(bool *)context = !reply->error && !topic_reply_decode(reply->bytes, &said) && !said.status;
}

static void on_group_marked(struct kafka_call *call, void *context, const struct kafka_reply *reply)
{
    struct coordinator_reply said;

    (void)call;
    *(bool *)context = !reply->error && !coordinator_reply_decode(reply->bytes, &said) &&
                       !said.status;
}

/* A topic counts as deleted only by a map that is as new as the one that had it. */
static void mark_partition(struct completion *c, const struct core *map, u32 index)
{
    const struct coordinator_partition *wanted = coordinator_set_at(c->t.partitions, index);
    const struct core_keyspace *k = core_kept_topic_with_id(map, wanted->topic);
    const struct core_part *p = k ? core_topic_partition(k, (i32)get_u32be(wanted->index)) : NULL;
    struct topic_marker marker = {(u64)c->t.writer.id, c->t.serial, (u16)c->t.writer.epoch,
                                  c->t.state == TRANSACTION_COMMITTING,
                                  .spares_empty = k && c->t.map_epoch < k->topic_since};

    if (!p) {
        c->is_marked[index] = core_cluster(map)->epoch >= c->t.map_epoch;
        return;
    }
    kafka_write(c->call, p->id,
                kafka_topic_body(c->call, &(struct topic_request){TOPIC_MARKER, .marker = marker}),
                on_topic_marked, &c->is_marked[index]);
}

static void mark_group(struct completion *c, str group, u32 index)
{
    struct coordinator_request marker = {
        COORDINATOR_END_STAGED, group,
        .transaction = {c->t.writer, c->t.state == TRANSACTION_COMMITTING ? TRANSACTION_COMMITS : 0,
                        .serial = c->t.serial}};

    if (kafka_group_submit(c->call, KAFKA_GROUP_WRITE, &marker, on_group_marked,
                           &c->is_marked[index]))
        c->is_marked[index] = false;
}

static void on_completed(struct kafka_call *call, void *context, const struct kafka_reply *reply)
{
    struct kafka_transactions *all = call->frontend->transactions;
    const struct completion *c = context;

    if (!reply->error) ++*(c->t.state == TRANSACTION_COMMITTING ? &all->committed : &all->aborted);
}

static void release(struct kafka_call *call)
{
    struct completion *c = call->state;

    if (!list_is_empty(&c->link)) call->frontend->transactions->completion_count--;
    list_remove(&c->link);
    kafka_raise(call->frontend, &c->signal);
}

static void end(struct kafka_call *call)
{
    release(call);
    kafka_finish(call);
}

bool kafka_txn_is_crowded(const struct kafka_frontend *f)
{
    return f->transactions->completion_count >= COMPLETIONS_MAX / 2;
}

static void write_markers(struct kafka_call *call);

static void after_markers(struct kafka_call *call)
{
    struct completion *c = call->state;
    nanos now = call->frontend->self->now;

    call->deadline = now + KAFKA_REQUEST_TIME;
    if (memchr(c->is_marked, false, c->targets) && !MUTANT(kafka_completed_without_markers)) {
        kafka_sleep_until(call, now + RETRY_PAUSE, NULL, NULL);
        bool goes_on = now < call->began_at + GIVE_UP_AFTER &&
                       !kafka_txn_is_crowded(call->frontend);
        kafka_then(call, goes_on ? write_markers : end);
        return;
    }
    struct buf *body = kafka_body(call);
    coordinator_request_encode(&(struct coordinator_request){COORDINATOR_COMPLETE_TRANSACTION,
                                                             c->t.id,
                                                             .transaction.serial = c->t.serial},
                               body);
    kafka_write(call, c->part, buf_str(body), on_completed, c);
    kafka_raise(call->frontend, &c->signal);
    kafka_then(call, end);
}

static void write_markers(struct kafka_call *call)
{
    struct completion *c = call->state;
    const struct core *map = kafka_map(call->frontend);
    struct reader groups = reader_of(c->t.groups);
    u32 index = 0;

    for (; map && index < coordinator_set_count(c->t.partitions); index++)
        if (!c->is_marked[index]) mark_partition(c, map, index);
    for (str group; map && coordinator_list_next(&groups, &group); index++)
        if (!c->is_marked[index]) mark_group(c, group, index);
    kafka_then(call, after_markers);
}

struct kafka_signal *kafka_txn_complete(struct kafka_frontend *f, u64 part,
                                        const struct transaction *t)
{
    static const struct kafka_handler handler = {.state_bytes = sizeof(struct completion),
                                                 .release = release};

    LIST_EACH(link, &f->transactions->completions)
    {
        struct completion *c = CONTAINER_OF(link, struct completion, link);
        if (c->t.serial == t->serial && str_equal(c->t.id, t->id)) return &c->signal;
    }
    if (f->transactions->completion_count >= COMPLETIONS_MAX) return NULL;
    struct kafka_call *call = kafka_background_call(f, &handler);
    struct completion *c = call->state;
    struct reader groups = reader_of(t->groups);

    *c = (struct completion){.call = call, .part = part, .t = *t};
    c->t.id = kafka_copy_str(&call->arena, t->id);
    c->t.partitions = kafka_copy_str(&call->arena, t->partitions);
    c->t.groups = kafka_copy_str(&call->arena, t->groups);
    c->targets = coordinator_set_count(t->partitions);
    for (str group; coordinator_list_next(&groups, &group);) c->targets++;
    c->is_marked = kafka_alloc(call, c->targets, sizeof *c->is_marked);
    list_init(&c->signal.waiting);
    list_push(&f->transactions->completions, &c->link);
    f->transactions->completion_count++;
    write_markers(call);
    return &c->signal;
}
