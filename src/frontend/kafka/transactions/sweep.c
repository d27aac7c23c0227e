/* Every second a broker reads the unfinished transactions that it coordinates. It completes those
 * that no client waits for, because they have timed out or their broker has failed. */
#include "frontend/kafka/brokers.h"
#include "frontend/kafka/transactions/transactions_internal.h"
#include "model/coordinator/machine.h"
#include "replica/part/status.h"
#include "server/host/parts.h"

#define SWEEP_EVERY NANOS_SEC
#define READ_TIME   (2 * NANOS_SEC)

struct sweep { /* call->state */
    u64 open, oldest_us;
    u64 put_off; /* the next sweep_from */
};

static void read_page(struct kafka_call *call, u64 *part, str from);

static void on_page(struct kafka_call *call, void *context, const struct kafka_reply *reply)
{
    struct sweep *sweep = call->state;
    struct coordinator_reply page;
    struct transaction t;
    u64 *part = context;

    if (reply->error || coordinator_reply_decode(reply->bytes, &page)) return;
    while (transaction_next(&page.body, &t)) {
        sweep->open++;
        sweep->oldest_us = u64_max(sweep->oldest_us, kafka_txn_age_us(call->frontend, &t));
        if (!transaction_is_decided(&t) || sweep->put_off ||
            sweep->open < call->frontend->transactions->sweep_from)
            continue;
        if (kafka_txn_is_crowded(call->frontend))
            sweep->put_off = sweep->open;
        else
            kafka_txn_complete(call->frontend, *part, &t);
    }
    if (page.flags & COORDINATOR_HAS_MORE) read_page(call, part, page.member);
}

static void read_page(struct kafka_call *call, u64 *part, str from)
{
    struct coordinator_request list = {COORDINATOR_LIST_TRANSACTIONS, from,
                                       .transaction.flags = TRANSACTION_ONLY_UNFINISHED};
    struct buf *body = kafka_body(call);

    coordinator_request_encode(&list, body);
    call->deadline = call->frontend->self->now + READ_TIME;
    kafka_read(call, *part, KAFKA_LEASE_READ, buf_str(body), on_page, part);
}

static void release(struct kafka_call *call)
{
    struct kafka_transactions *all = call->frontend->transactions;
    const struct sweep *sweep = call->state;

    all->open = sweep->open;
    all->sweep_from = sweep->put_off;
    all->oldest_us = sweep->oldest_us;
    all->sweep_at = call->frontend->self->now + SWEEP_EVERY;
}

static bool is_settled_here(struct kafka_frontend *f, u64 part)
{
    const struct partition *h = parts_way(node_parts(f->node), part);

    return h && h->part && coordinator_machine_is_settled(part_machine(h->part));
}

void kafka_txn_sweep_turn(struct kafka_frontend *f)
{
    static const struct kafka_handler handler = {.state_bytes = sizeof(struct sweep),
                                                 .release = release};

    if (f->self->now < f->transactions->sweep_at) return;
    const struct core *map = kafka_map(f);
    const struct core_keyspace *coordinator = map ? core_coordinator(map) : NULL;
    struct kafka_call *call = kafka_background_call(f, &handler);

    f->transactions->sweep_at = NANOS_NEVER;
    for (u32 i = 0; coordinator && i < coordinator->part_count; i++) {
        const struct core_part *p = coordinator->parts[i];
        if (kafka_broker_of(f, p) != f->self->identity.node || is_settled_here(f, p->id)) continue;
        u64 *part = kafka_alloc(call, 1, sizeof *part);
        *part = p->id;
        read_page(call, part, STR(""));
    }
    kafka_then(call, kafka_finish);
}
