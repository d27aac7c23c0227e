/* The table of the APIs for transactions. InitProducerId and Produce are in records/. */
#include "frontend/kafka/transactions/transactions_internal.h"
#include "server/self/metric.h"

static const struct kafka_handler handlers[] = {
    /* Later versions are for brokers. */
    {KAFKA_API_ADD_PARTITIONS_TO_TXN, 0, 3, kafka_handle_add_partitions,
     .state_bytes = sizeof(struct kafka_collection), .release = kafka_release_collection},
    {KAFKA_API_ADD_OFFSETS_TO_TXN, 0, 4, .handle = kafka_handle_add_offsets},
    {KAFKA_API_END_TXN, 0, 5, .handle = kafka_handle_end_txn},
    {KAFKA_API_WRITE_TXN_MARKERS, 1, 2, kafka_handle_write_markers, .state_bytes = sizeof(u32)},
    {KAFKA_API_TXN_OFFSET_COMMIT, 0, 6, kafka_handle_txn_offset_commit,
     .state_bytes = sizeof(struct kafka_txn_commit), .release = kafka_release_collection},
    {KAFKA_API_DESCRIBE_TRANSACTIONS, 0, 0, kafka_handle_describe_transactions,
     .state_bytes = sizeof(struct kafka_group_batch)},
    {KAFKA_API_LIST_TRANSACTIONS, 0, 2, kafka_handle_list_transactions,
     .state_bytes = sizeof(struct kafka_txn_listing), .release = kafka_release_list_transactions},
};

static void init(struct kafka_frontend *f)
{
    f->transactions = mem_zalloc(sizeof *f->transactions);
    list_init(&f->transactions->completions);
}

static void done(struct kafka_frontend *f)
{
    assert(list_is_empty(&f->transactions->completions));
    mem_free(f->transactions);
}

static nanos deadline(const struct kafka_frontend *f) { return f->transactions->sweep_at; }

static void metrics(const struct kafka_frontend *f, struct buf *out)
{
    const struct kafka_transactions *all = f->transactions;

    metric_gauge(out, "kafka_transactions_open",
                 "Unfinished Kafka transactions that this node coordinates. Updated every second.",
                 all->open);
    metric_gauge(out, "kafka_oldest_transaction_seconds",
                 "The age of the oldest unfinished Kafka transaction that this node coordinates.",
                 all->oldest_us / 1000000);
    metric_counter(out, "kafka_transactions_committed_total",
                   "Committed Kafka transactions whose markers this node has written.",
                   all->committed);
    metric_counter(out, "kafka_transactions_aborted_total",
                   "Aborted Kafka transactions whose markers this node has written.", all->aborted);
}

const struct kafka_service kafka_transactions_service = {
    .handlers = handlers,
    .handler_count = ARRAY_LEN(handlers),
    .init = init,
    .done = done,
    .turn = kafka_txn_sweep_turn,
    .deadline = deadline,
    .metrics = metrics,
};
