/* Turns a survivor's replicas into those of the plan. Each step is one checkpoint, and a replica's
 * term and span show which steps it has taken, so an interrupted run continues. */
#include "model/bucket/machine.h"
#include "model/consumer/recovery.h"
#include "model/coordinator/recovery.h"
#include "model/core/rewrite.h"
#include "model/kv/recovery.h"
#include "model/kv/redis/machine.h"
#include "model/kv/redis/subscriptions.h"
#include "model/mvcc/recovery.h"
#include "model/topic/recovery.h"
#include "replica/machine/salvage.h"
#include "replica/part/offline.h"
#include "server/gateway/routes.h"
#include "server/recovery/offline_node.h"

static bool is_reconfigured(const struct recovery_plan *plan, const struct part *p)
{
    return p && part_offline_position(p).term == plan->term;
}

/* The recovery in the configuration makes the first leader call machine_ops.loss.note. */
static err make_sole_voter(struct offline_node *o, const struct recovery_plan *plan, struct part *p)
{
    const struct replica_row *row = replicas_find(&o->host->replicas, part_id(p));
    const struct identity *self = &o->host->self->identity;
    struct raft_member own = {.id = row->replica, .node = self->node, .roles = RAFT_VOTER};
    struct raft_config members = {.next = plan->fresh_replica + 1};

    mem_copy(own.incarnation, self->incarnation, sizeof own.incarnation);
    raft_config_put(&members, &own);
    if (!replica_traits(row->machine)->has_own_log)
        raft_config_recovered(&members,
                              &(struct raft_recovery){plan->term, part_offline_position(p)});
    part_offline_reconfigure(p, plan->term, &members);
    return offline_settle(o, p);
}

/* ---- Raft groups ---- */

/* No log is replayed across these changes: the other replicas will begin with a snapshot. */
static err recover_state(const struct recovery_plan *plan, struct part *p, u32 keyspace, u8 machine,
                         bool has_lost_rows)
{
    struct machine *m = part_machine(p);

    switch (machine) {
    case REPLICA_CORE: core_write_rows(plan->map, part_store(p)); break;
    case REPLICA_REDIS:
        kv_end_view_subscriptions(m);
        consumers_recover_cursors(
            m, keyspace,
            &(struct consumer_recovery){plan->map, plan, plan_topic_end, has_lost_rows});
        break;
    case REPLICA_MVCC: mvcc_recover(m, plan->term, plan->time_us); break;
    case REPLICA_TOPIC: return topic_recover(m, plan->term, plan_has_committed, plan);
    case REPLICA_COORDINATOR:
        return coordinator_recover(
            m, &(struct coordinator_recovery){plan, plan_end_offset, plan_has_committed});
    default: break;
    }
    return OK;
}

/* NULL: the machine does not split. */
static struct kv *kv_of(struct part *p)
{
    struct kv *kv = kv_machine_kv(part_machine(p));

    return kv ? kv : bucket_machine_kv(part_machine(p));
}

static err split(struct offline_node *o, struct part *p, struct part_split at)
{
    kv_recovery_allow_split(kv_of(p));
    host_place_of(at.child, &at.block_first, &at.block_count);
    err e = part_offline_split(p, &at);
    return e ? e : offline_settle(o, p);
}

/* The keys above the span have a newer source, or have been split off already. */
static err cut_out(struct offline_node *o, struct part *source, const struct core_part *row)
{
    struct part_split above = {
        part_id(source), .slot = row->is_range ? 0 : (u16)(row->slot_last + 1), .key = row->to};
    err e = span_ends_at(part_span(source), above.slot, above.key) ? OK : split(o, source, above);

    if (e || row->id == part_id(source)) return e;
    return split(o, source,
                 (struct part_split){row->id, .slot = row->slot_first, .key = row->from});
}

static err take_source(struct offline_node *o, const struct recovery_plan *plan,
                       const struct planned_part *planned)
{
    struct part *p = offline_find(o, planned->source->part);
    bool is_split_off = planned->row.id != planned->source->part &&
                        offline_find(o, planned->row.id);

    if (is_split_off) return OK;
    if (!p) return ERR_NOT_FOUND;
    if (!is_reconfigured(plan, p)) {
        err e = recover_state(plan, p, planned->row.keyspace, planned->source->machine,
                              planned->source->is_damaged);
        if (!e) e = make_sole_voter(o, plan, p);
        if (e) return e;
    }
    return kv_of(p) ? cut_out(o, p, &planned->row) : OK;
}

/* The metadata service, or a partition that continues empty. */
static err create_group(struct offline_node *o, const struct recovery_plan *plan,
                        const struct core_part *row)
{
    err e = offline_create(o, core_keyspace(plan->map, row->keyspace), row->id,
                           plan->fresh_replica);

    if (e) return e;
    struct part *p = offline_find(o, row->id);
    struct span span = routes_span(row);
    if (kv_of(p)) kv_recovery_set_span(kv_of(p), &span);
    e = recover_state(plan, p, row->keyspace, replicas_find(&o->host->replicas, row->id)->machine,
                      true);
    return e ? e : make_sole_voter(o, plan, p);
}

static err build_group(struct offline_node *o, const struct recovery_plan *plan,
                       const struct planned_part *planned)
{
    const struct core_keyspace *k = core_keyspace(plan->map, planned->row.keyspace);
    err e = planned->source ? take_source(o, plan, planned) : create_group(o, plan, &planned->row);
    struct part *p = offline_find(o, planned->row.id);
    u32 before = 0;

    if (e || !kv_of(p)) return e;
    while (k->parts[before]->id != planned->row.id) before++;
    struct kv_neighbours neighbours = {before, k->part_count - 1 - before, planned->store_id_min};
    if (!kv_recovery_fit(kv_of(p), neighbours)) return OK;
    part_offline_reconfigure(p, plan->term, raft_config(part_raft(p)));
    return offline_settle(o, p);
}

/* ---- Other replicas ---- */

static err accept_damage(struct offline_node *o, const struct recovery_plan *plan, struct part *p)
{
    struct machine *m = part_machine(p);
    struct entry tick = {.op = ENTRY_TICK, .hlc = machine_clock_hlc(m), .body = SALVAGE_ACCEPTED};
    struct buf reply = {0};

    err e = m->ops->apply(m, &tick, part_offline_position(p).index + 1, &reply);
    buf_done(&reply);
    return e ? e : make_sole_voter(o, plan, p);
}

static bool is_kept(const struct recovery_plan *plan, const struct replica_row *row, node_id self)
{
    const struct core_part *p = core_part(plan->map, row->part);

    if (row->is_quarantined || replica_traits(row->machine)->self_governed) return true;
    return p && (replica_stands_in(row->replica) || core_replica_node(p, row->replica) == self);
}

/* The next start deletes the replicas that a newer source has superseded. */
static err finish_replica(struct offline_node *o, const struct recovery_plan *plan,
                          struct replica_row *row)
{
    struct part *p = offline_find(o, row->part);

    row->deleting = !p || !is_kept(plan, row, o->host->self->identity.node);
    row->started = true;
    if (row->deleting || is_reconfigured(plan, p)) return OK;
    /* A ledger's replica may have forgotten what it signed, so the replica must not sign again. */
    if (replica_traits(row->machine)->self_governed)
        part_machine(p)->ops->loss.lost(part_machine(p), SALVAGE_RETIRED);
    return make_sole_voter(o, plan, p);
}

/* ---- All replicas ---- */

static bool is_group_here(const struct offline_node *o, const struct recovery_plan *plan,
                          const struct planned_part *p)
{
    return !p->row.is_chunk_group && core_part_traits(plan->map, &p->row)->has_leader &&
           p->state != PLANNED_UNAVAILABLE &&
           p->row.members[0].node == o->host->self->identity.node;
}

/* The catalog is saved last, so it lacks the replicas that an interrupted run has made. */
static err complete_catalog(struct offline_node *o, const struct recovery_plan *plan)
{
    const struct recovery_report *own = plan_report_of(plan, o->host->self->identity.node);
    err e = OK;

    for (u32 i = 0; i < own->replica_count && !e; i++) {
        const struct reported_replica *r = &own->replicas[i];
        e = offline_adopt(o, core_keyspace(plan->map, r->keyspace), r->part);
        struct replica_row *row = replicas_find(&o->host->replicas, r->part);
        if (row) row->is_quarantined = plan_quarantines(plan, r);
    }
    for (const struct planned_part *p = plan->parts; p < plan->parts + plan->part_count && !e; p++)
        if (is_group_here(o, plan, p))
            e = offline_adopt(o, core_keyspace(plan->map, p->row.keyspace), p->row.id);
    return e;
}

err offline_reconfigure(struct offline_node *o, const struct recovery_plan *plan)
{
    struct replicas *catalog = &o->host->replicas;
    err e = complete_catalog(o, plan);

    for (u32 done = 0; done < plan->part_count && !e; done++) { /* a split takes the upper keys */
        const struct planned_part *planned = &plan->parts[plan->part_count - 1 - done];
        struct part *p = offline_find(o, planned->row.id);
        offline_progress(o, "reconfiguring", done, plan->part_count);
        if (is_group_here(o, plan, planned))
            e = build_group(o, plan, planned);
        else if (p && planned->accepts_damage)
            e = accept_damage(o, plan, p);
        if (e)
            problem_set(&o->recovery->problem, "partition %llu cannot be reconfigured: %s",
                        (unsigned long long)planned->row.id, err_text(e));
    }
    for (u32 i = 0; i < catalog->count && !e; i++) e = finish_replica(o, plan, &catalog->rows[i]);
    catalog->epoch = plan->cluster.epoch;
    catalog->dirty = true;
    return e ? e : replicas_save(catalog);
}
