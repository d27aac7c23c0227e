/* One replica of this node: where its rows are and what its options say; and what the founding ones
 * tell of the whole node. Its start is in boot.c. */
#include "server/host/host.h"

#include "base/mutant.h"
#include "replica/part/status.h"
#include "storage/store/row_table.h"

/* ---- a replica of the catalog ---- */

void host_place_of(u64 part, u32 *keyspace_first, u32 *keyspace_count)
{
    assert(part);
    *keyspace_first = STORE_LOCAL_TABLE;
    *keyspace_count = 0;
    if (part >= PARTITIONS_MAX) return;
    *keyspace_first = CORE_PART_KEYSPACE;
    *keyspace_count = 1;
    if (part == PART_CORE) return;
    *keyspace_first = DEFAULT_KEYSPACE_FIRST;
    *keyspace_count = DEFAULT_KEYSPACE_COUNT;
    if (part == PART_DEFAULT) return;
    *keyspace_first = KEYSPACE_BLOCKS_FIRST + (u32)(part - PART_DEFAULT - 1) * KEYSPACE_BLOCK_COUNT;
    *keyspace_count = KEYSPACE_BLOCK_COUNT;
}

static struct parts_place place_of(struct replica_host *host, const struct replica_row *row)
{
    return (struct parts_place){.keyspace_first = row->keyspace_first,
                                .keyspace_count = row->keyspace_count,
                                .owner = row->keyspace,
                                .by_key = row->by_key,
                                .stands_in = replica_stands_in(row->replica),
                                .keeps_out = replica_traits(row->machine)->self_governed,
                                .machine = host->machines[row->machine],
                                .context = host->self};
}

static struct part_options options_of(struct replica_host *host)
{
    const struct node_config *c = &host->self->config;
    u64 tail = size_max(u64_min(c->log_bytes_max, c->memory_bytes / 6), 3 * c->value_bytes_max);

    struct part_options o = {
        .self = c->self,
        .boot = host->self->identity.boot,
        .raft = {.self = c->self,
                 .seed = env_random(host->self->env),
                 .election_timeout_min = c->election_timeout_min,
                 .election_timeout_max = c->election_timeout_max,
                 .heartbeat_every = c->heartbeat_every,
                 .lease = c->lease,
                 .promised = host->is_offline ? 0 : support_promised(host->support),
                 .drift_ppm = c->drift_ppm,
                 .inflight_messages_max = 256,
                 .inflight_bytes_max = 4 * MIB,
                 .append_bytes_max = 512 * KIB,
                 .tail_bytes_max = tail,
                 .uncommitted_bytes_max = tail / 2},
        .log_bytes_keep = tail / 8,
        .catch_up_bytes_min = c->catch_up_bytes_min,
        .snapshot_chunk_bytes = c->snapshot_chunk_bytes,
        .checkpoint_dirty_bytes = u64_min(c->checkpoint_dirty_bytes, c->memory_bytes / 8),
        .checkpoint_every = c->checkpoint_every,
        .entry_time_max = c->entry_time_max,
        .dirty_bytes_max = c->memory_bytes / 3,
        .wal_bytes_max = 16 * c->wal_segment_bytes,
        .queue_bytes_max = size_max(c->memory_bytes / 8, 4 * c->value_bytes_max),
        .entry_bytes_max = node_frame_bytes_max(c),
    };
    mem_copy(o.incarnation, host->self->identity.incarnation, sizeof o.incarnation);
    return o;
}

/* founders: room for what the options point to. */
static struct part_options options_of_row(struct replica_host *host, const struct replica_row *row,
                                          struct raft_config *founders)
{
    struct part_options o = options_of(host);

    *founders = (struct raft_config){0};
    err failed = row->founders.len ? raft_config_decode(row->founders, founders) : OK;
    assert(!failed); /* the table has no other */
    o.id = row->part;
    o.replica = row->replica;
    o.accepts_loss = host->accepts_loss;
    o.has_lost_rows = host->kvs->ops->loss(host->kvs) != NULL;
    o.members = founders;
    /* An only replica must learn of a lost disk too, or it would answer as if empty. */
    o.has_siblings = replicas_has_siblings(row) || (row->refills && row->machine != REPLICA_LEDGER);
    o.raft.is_alone = replica_traits(row->machine)->has_own_log;
    o.refills = row->refills || (row->started && !row->founders.len);
    o.slot_first = row->slot_first;
    o.slot_last = row->slot_last;
    /* A member named at the start has no incarnation: its disk may be another than before. */
    const struct raft_member *own = raft_config_find(founders, row->replica);
    o.fresh = !row->started && !(own && raft_member_is_nameless(own));
    return o;
}

err host_add(struct replica_host *host, const struct replica_row *row)
{
    struct parts_place place = place_of(host, row);
    struct raft_config founders;
    struct part_options o = options_of_row(host, row, &founders);

    if (row->deleting && !MUTANT(deleted_replica_starts_again)) return OK; /* host_erase_rest */
    return parts_add(host->parts, &o, &place);
}

err host_start(struct replica_host *host, const struct replica_row *row)
{
    struct parts_place place = place_of(host, row);
    struct raft_config founders;
    struct part_options o = options_of_row(host, row, &founders);

    return parts_start(host->parts, &o, &place);
}

void host_erase(struct replica_host *host, const struct replica_row *row)
{
    struct parts_place place = place_of(host, row);
    parts_erase_rest(host->parts, row->part, &place);
}

void host_erase_rest(struct replica_host *host)
{
    for (u32 i = 0; i < host->replicas.count; i++)
        if (host->replicas.rows[i].deleting) host_erase(host, &host->replicas.rows[i]);
}

bool host_stored_members(struct replica_host *host, const struct replica_row *row,
                         struct raft_config *members)
{
    struct parts_place place = place_of(host, row);
    struct store *store = parts_open_store(host->parts, row->part, &place);

    bool has_checkpoint = part_stored_members(store, members) && members->count;
    store_free(store);
    return has_checkpoint;
}

bool host_has_leftover(struct replica_host *host, const struct replica_row *row)
{
    struct raft_config members = {0};

    return host_stored_members(host, row, &members) && !raft_config_find(&members, row->replica);
}

/* ---- what others ask ---- */

/* The founding replicas had entries, whatever is left of them. */
static bool has_past(const struct replica_host *host)
{
    const struct replica_row *row = replicas_find(&host->replicas, PART_DEFAULT);
    return row && row->started && !MUTANT(past_forgotten_with_the_disk);
}

bool host_is_blank(const struct replica_host *host)
{
    const struct partition *core = parts_way(host->parts, PART_CORE),
                           *first = parts_way(host->parts, PART_DEFAULT);

    if (first->lodging.at) return false; /* none of these leaves */
    if (!host->founds || !first->part || !part_is_blank(first->part) || wal_is_doubtful(host->wal))
        return false;
    if (has_past(host)) return false;
    return host->self->config.fixed_members || (core->part && part_is_blank(core->part));
}

bool host_clock_is_wrong(const struct replica_host *host)
{
    return clock_judge_is_wrong(walltime_judge(host->walltime), 0) ||
           live_is_slow(support_live(host->support), host->self->now);
}

bool host_has_slow_disk(const struct replica_host *host)
{
    return host->disk.is_slow || host->self->disk_stalls;
}

void host_watch_disk(struct replica_host *host)
{
    struct self *self = host->self;
    struct slow_disk *d = &host->disk;
    bool is_full = wal_stats(host->wal)->full;
    u64 durable = wal_durable(host->wal), staged = wal_staged(host->wal);

    slow_disk_observe(d, self->config.election_timeout_min, self->now, is_full ? staged : durable);
    if (!d->lsn && staged > durable && !is_full) slow_disk_time(d, env_mono(self->env), staged);
}
