#include "verify/check/kafka/history.h"

void kafka_history_done(struct kafka_history *h)
{
    mem_free(h->records.at);
    mem_free(h->batches.at);
    mem_free(h->acks.at);
    mem_free(h->deliveries.at);
    mem_free(h->reads.at);
    mem_free(h->bounds.at);
    mem_free(h->deletions.at);
    mem_free(h->searches.at);
    mem_free(h->ownerships.at);
    mem_free(h->commits.at);
    mem_free(h->commit_reads.at);
    mem_free(h->producer_starts.at);
    mem_free(h->transactions.at);
    mem_free(h->transaction_records.at);
    mem_free(h->reads_committed.at);
    mem_free(h->deliveries_committed.at);
    mem_free(h->stable_offsets.at);
    mem_free(h->queue.jobs.at);
    mem_free(h->queue.deliveries.at);
    mem_free(h->queue.acks.at);
    mem_free(h->queue.listed.at);
    mem_free(h->queue.stored.at);
    mem_free(h->queue.letters.at);
    *h = (struct kafka_history){0};
}
