/* See totals.h. */
#include "server/node/totals.h"

#include "base/mutant.h"
#include "server/node/node_state.h"

static void add_replica_counters(struct node_totals *t, const struct partition *h)
{
    const struct part_stats *s = part_stats(h->part);
    const struct store_stats *st = store_stats(h->store);

    t->stale_messages += raft_stale_messages(part_raft(h->part));
    t->sweep_reads += store_sweep_reads(h->store);
    t->part.recoveries += s->recoveries;
    t->part.elections += s->elections;
    t->part.proposed += s->proposed;
    t->part.applied += s->applied;
    t->part.reads_lease += s->reads_lease;
    t->part.reads_index += s->reads_index;
    t->part.reads_near += s->reads_near;
    t->part.duplicates += s->duplicates;
    t->part.ticks += s->ticks;
    t->part.apply_stalls += s->apply_stalls;
    t->part.long_entries += s->long_entries;
    t->part.checkpoints += s->checkpoints;
    t->part.snapshots_sent += s->snapshots_sent;
    t->part.snapshots_installed += s->snapshots_installed;
    t->part.entries_read_back += s->entries_read_back;
    t->part.record_bytes_sent += s->record_bytes_sent;
    t->part.record_bytes_received += s->record_bytes_received;
    t->part.repairs += s->repairs;
    t->store.hits += st->hits;
    t->store.misses += st->misses;
    t->store.kvs_reads += st->kvs_reads;
    t->store.rows_fetched += st->rows_fetched;
    t->store.rows_scanned += st->rows_scanned;
    t->store.rows_written += st->rows_written;
    t->store.bytes_written += st->bytes_written;
    t->store.evicted += st->evicted;
    t->store.checkpoint_rows += st->checkpoint_rows;
    t->store.checkpoint_bytes += st->checkpoint_bytes;
}

static void add_replica(const struct node *n, struct node_totals *t, const struct partition *h)
{
    struct part_durability d = part_durability(h->part);
    const struct part_stats *s = part_stats(h->part);

    add_replica_counters(t, h);
    t->replicas++;
    t->leads += raft_is_leader(part_raft(h->part));
    t->leaderless += !node_live_leader(n, h);
    t->full += part_is_full(h->part);
    t->recovering += d.recovering;
    t->loss_age = u64_max(t->loss_age, d.age);
    t->dirty_bytes += store_dirty_bytes(h->store);
    t->memory_bytes += store_memory_bytes(h->store);
    t->part.sessions += s->sessions;
    t->part.queue_bytes += s->queue_bytes;
    t->store.rows_resident += store_stats(h->store)->rows_resident;
}

static void add_gateway_counters(struct gateway_stats *sum, const struct gateway_stats *g)
{
    sum->requests += g->requests;
    sum->forwarded += g->forwarded;
    sum->retried += g->retried;
    sum->near += g->near;
    sum->stale += g->stale;
    sum->noquorum += g->noquorum;
    sum->unknown += g->unknown;
    sum->overloaded += g->overloaded;
    sum->signatures += g->signatures;
    sum->macs += g->macs;
    for (u32 k = 0; k < ANTI_ENTROPY_KINDS; k++)
        sum->anti_entropy_bytes[k] += g->anti_entropy_bytes[k];
}

static void add_gateway(struct gateway_stats *sum, const struct gateway_stats *g)
{
    add_gateway_counters(sum, g);
    sum->inflight += g->inflight;
    sum->inflight_bytes += g->inflight_bytes;
}

void node_totals(const struct node *n, struct node_totals *out)
{
    *out = n->retired.totals;
    for (u32 i = 0; i < parts_count(n->host.parts); i++) {
        const struct partition *h = parts_at(n->host.parts, i);
        if (h->part) add_replica(n, out, h);
        if (h->gateway || MUTANT(metrics_without_gateway))
            add_gateway(&out->gateway, gateway_stats(h->gateway));
    }
}

void node_keep_replica_counters(void *node, struct partition *h)
{
    struct node *n = node;

    add_replica_counters(&n->retired.totals, h);
    node_keep_limits_reached(n, h);
}

void node_keep_gateway_counters(void *node, const struct gateway *g)
{
    struct node *n = node;

    add_gateway_counters(&n->retired.totals.gateway, gateway_stats(g));
}
