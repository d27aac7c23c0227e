/* The replicas of this node that are being resynced, and the counters of its eventual replicas. */
#include "server/node/resync.h"

#include "base/mutant.h"
#include "replica/machine/salvage.h"
#include "replica/part/status.h"
#include "server/node/engines.h"
#include "server/node/node_state.h"
#include "server/objects/resync.h"
#include "server/self/metric.h"

bool resync_lacks_rows(struct part *part)
{
    return part_is_damaged(part) || engines_status(part_machine(part)).lacks_data;
}

static struct engine_status status_of(const struct partition *h)
{
    return h->part ? engines_status(part_machine(h->part)) : (struct engine_status){0};
}

/* With consensus per key, a replica that lost its promises moves to its own node: remaking.c. */
static bool is_made_anew(const struct core_part *p, const struct core_member *m)
{
    if (p->op.kind != CORE_OP_MOVE || p->op.out != m->replica) return false;
    for (u32 i = 0; i < p->member_count; i++)
        if (p->members[i].replica == p->op.in) return p->members[i].node == m->node;
    return false;
}

static bool is_voter(const struct core_part *p, node_id node)
{
    for (u32 i = 0; i < p->member_count; i++)
        if (p->members[i].node == node && p->members[i].role == CORE_VOTER) return true;
    return false;
}

/* A voter on this node that lost what it promised, and whether the others can replace it.
 * `lacks`: the replica that runs here says so. */
static bool has_lost_voter(const struct node *n, const struct core *map, const struct core_part *p,
                           bool lacks, bool *is_replaceable)
{
    bool per_key = core_part_traits(map, p)->agrees_per_key;
    static const struct core_uuid nil;
    u32 voters = 0, left = 0;
    bool has = false;

    for (u32 i = 0; i < p->member_count && (per_key || core_part_traits(map, p)->has_leader); i++) {
        const struct core_member *m = &p->members[i];
        const struct core_node *row = core_node(map, m->node);
        const u8 *disk = m->node == n->self.config.self ? n->self.identity.incarnation
                         : row                          ? row->incarnation.bytes
                                                        : nil.bytes;
        if (m->role != CORE_VOTER) continue;
        bool is_lost = !mem_equal(m->incarnation.bytes, nil.bytes, sizeof nil.bytes) &&
                       !mem_equal(m->incarnation.bytes, disk, sizeof nil.bytes);
        if (per_key) is_lost |= is_made_anew(p, m) || (lacks && m->node == n->self.config.self);
        has |= is_lost && m->node == n->self.config.self;
        voters++;
        left += !is_lost;
    }
    *is_replaceable = left > voters / 2 && !core_cluster(map)->settings[CORE_PAUSED];
    return has;
}

/* Another voter of an eventual partition is intact, or has not answered yet. */
static bool may_have_source(const struct partition *h, const struct core_part *p)
{
    struct gateway_lag lags[CORE_MEMBERS_MAX];
    u32 count = h->gateway ? gateway_lags(h->gateway, lags, ARRAY_LEN(lags)) : 0, lacking = 1;

    for (u32 i = 0; i < count; i++) lacking += lags[i].resyncs || lags[i].is_learner;
    return lacking < p->member_count;
}

/* A replica that has dropped its log would vote against the longer log of the silent voter. */
static bool has_silent_and_damaged_voters(const struct node *n, const struct core_part *p)
{
    bool has_silent = false, has_damaged = false;

    for (const struct core_member *m = p->members; m < p->members + p->member_count; m++) {
        if (m->role != CORE_VOTER || m->node == n->self.config.self) continue;
        has_silent |= !peers_is_connected(n->peers, m->node);
        has_damaged |= (peers_marks(n->peers, m->node) & STATUS_DAMAGED) != 0;
    }
    return has_silent && has_damaged;
}

err resync_check_recovery(const struct node *n, u64 group)
{
    const struct core *map = map_newest(node_map(n));
    const struct core_part *p = core_part(map, group);
    const struct partition *h = parts_find(n->host.parts, group);

    if (!p || !h || !h->part) return ERR_NOT_FOUND;
    if (core_part_traits(map, p)->has_leader) {
        bool is_on_disk = !core_keyspace(map, p->keyspace)->settings[CORE_DURABILITY];
        bool waits = is_on_disk && !partition_leader(h) && has_silent_and_damaged_voters(n, p);
        return waits ? ERR_WOULD_BLOCK : OK;
    }
    struct engine_status status = status_of(h);
    if (!status.lacks_data || core_part_traits(map, p)->self_governed) return ERR_STALE;
    /* The intact replica would take the lost rows for deleted. */
    if (status.repairs_itself && may_have_source(h, p)) return ERR_STALE;
    return core_cluster(map)->version < SALVAGE_LEVEL ? ERR_UNSUPPORTED : OK;
}

static bool needs_resync(const struct node *n, const struct partition *h, bool *is_automatic)
{
    const struct core *map = map_newest(node_map(n));
    const struct core_part *p = map && core_cluster(map) ? core_part(map, h->id) : NULL;
    bool is_replaceable = false;
    struct engine_status status = status_of(h);
    bool lacks = h->part && resync_lacks_rows(h->part);
    bool is_lost = p && has_lost_voter(n, map, p, lacks, &is_replaceable);
    bool takes = p && status.takes_state && is_voter(p, n->self.config.self);
    bool is_repaired = status.repairs_itself && lacks && (!p || may_have_source(h, p));

    *is_automatic |= (is_lost && is_replaceable) || is_repaired || takes;
    return is_lost || lacks || takes;
}

bool resync_is_needed(const struct node *n, const struct partition *h)
{
    bool is_automatic = false;

    return needs_resync(n, h, &is_automatic);
}

static void count_replicas(const struct node *n, struct node_local *out)
{
    for (u32 i = 0; i < parts_count(n->host.parts); i++) {
        const struct partition *h = parts_at(n->host.parts, i);
        struct engine_status status = status_of(h);
        out->resyncing += needs_resync(n, h, &out->is_refilling);
        out->unconfirmed += status.unconfirmed;
        out->conflicts += status.conflicts;
        out->overwritten += status.overwritten;
        out->repaired += status.repaired;
    }
}

void resync_count(const struct node *n, struct node_local *out)
{
    struct objects_resync fragments = objects_resync(n->objects);

    count_replicas(n, out);
    out->resyncing += fragments.lost;
    if (MUTANT(ready_before_fragments)) return;
    if (fragments.is_awaited && !out->unready_reason && !out->is_refilling)
        out->unready_reason = "this node is checking or rebuilding its fragments of objects";
}

static void batch_metrics(const struct node *n, struct buf *out)
{
    metric_head(out, "ledger_executed_batches", "gauge",
                "Batches that this member has executed; members differ by their lag.");
    for (u32 i = 0; i < parts_count(n->host.parts); i++) {
        const struct partition *h = parts_at(n->host.parts, i);
        struct engine_status status = status_of(h);
        if (!status.counts_batches) continue;
        buf_printf(out, "quorate_ledger_executed_batches{group=\"%llu\"} %llu\n",
                   (unsigned long long)h->id, (unsigned long long)status.executed);
    }
}

void resync_metrics(const struct node *n, struct buf *out)
{
    struct objects_resync fragments = objects_resync(n->objects);
    struct node_local l = {0};

    count_replicas(n, &l);
    batch_metrics(n, out);
    metric_gauge(out, "replicas_resyncing",
                 "Replicas on this node that lost acknowledged data and have not been resynced "
                 "yet, and chunk groups whose fragments here are missing or not checked yet.",
                 l.resyncing + fragments.lost + fragments.incomplete);
    metric_gauge(out, "eventual_unconfirmed_changes",
                 "Changes in eventual replicas here that some other replica has not confirmed.",
                 l.unconfirmed);
    metric_counter(out, "eventual_conflicts_total",
                   "Times a replica here received a value written concurrently with another one.",
                   l.conflicts);
    metric_counter(out, "eventual_overwritten_total",
                   "Concurrent values that a write here discarded without having read them.",
                   l.overwritten);
    metric_counter(out, "eventual_repaired_rows_total",
                   "Rows that read repair or a Merkle comparison changed here. A string is one "
                   "row, and so is each element of a collection.",
                   l.repaired);
}
