/* What a plan loses or may lose, in sentences for the operator. */
#include "base/escape.h"
#include "model/coordinator/transaction.h"
#include "model/core/buckets.h"
#include "replica/machine/machine_kind.h"
#include "server/recovery/plan.h"

#include <inttypes.h>

struct losses {
    const struct recovery_plan *plan;
    plan_loss_fn tell;
    void *context;
    struct buf text;
};

/* Ends the sentence in l->text. */
#define TELL(l, kind, ...) (buf_printf(&(l)->text, __VA_ARGS__), end_sentence(l, kind))

static void end_sentence(struct losses *l, const char *kind)
{
    l->tell(l->context, kind, buf_str(&l->text));
    buf_clear(&l->text);
}

static void name_keyspace(struct losses *l, const struct core_keyspace *k)
{
    struct core_text label = core_keyspace_label(k);

    buf_append_str(&l->text, core_str(&label));
}

static void name_part(struct losses *l, const struct core_part *p)
{
    const struct core_keyspace *k = core_keyspace(l->plan->map, p->keyspace);

    name_keyspace(l, k);
    if (k->part_count == 1) return;
    if (k->settings[CORE_MODEL] == CORE_MODEL_TOPIC) {
        buf_printf(&l->text, ", partition %u", p->slot_first);
    } else if (p->is_range) {
        buf_append_text(&l->text, p->from.len ? ", keys from " : ", keys");
        if (p->from.len) escape_word(&l->text, p->from);
        if (p->to.len) buf_append_text(&l->text, " below ");
        if (p->to.len) escape_word(&l->text, p->to);
    } else {
        buf_printf(&l->text, ", slots %u-%u", p->slot_first, p->slot_last);
    }
}

static void tell_transactions(struct losses *l, const struct planned_part *p)
{
    struct reader in = reader_of(p->source->transactions);

    if (p->source->open_transactions) {
        name_part(l, &p->row);
        TELL(l, "transaction", ": %u open transactions may take effect in only some partitions",
             p->source->open_transactions);
    }
    for (struct transaction t; transaction_next(&in, &t);) {
        if (!transaction_is_unfinished(&t)) continue;
        buf_append_text(&l->text, "Kafka transaction ");
        escape_word(&l->text, t.id);
        TELL(l, "transaction", " %s",
             t.state == TRANSACTION_COMMITTING ? "commits, and may lack records" : "is aborted");
    }
}

/* An earlier recovery has removed every node that had this replica's partition. */
static bool was_given_up(const struct recovery_plan *plan, const struct reported_replica *r,
                         const struct recovery_report *winner)
{
    const struct core *own = plan->own_maps[r->report - plan->reports];
    const struct core *newer = plan->own_maps[winner - plan->reports];
    const struct core_part *p = own && newer ? core_part(own, r->part) : NULL;

    for (u32 i = 0; p && i < p->member_count; i++) {
        const struct core_node *n = core_node(newer, p->members[i].node);
        if (n && n->state != CORE_REMOVED) return false;
    }
    return p;
}

static void tell_deleted_copies(struct losses *l, const struct planned_part *p)
{
    const struct recovery_report *winner = plan_report_of(l->plan, p->row.members[0].node);

    for (u32 i = 0; winner && i < l->plan->replica_count; i++) {
        const struct reported_replica *r = l->plan->replicas[i];
        if (r->part != p->row.id || !was_given_up(l->plan, r, winner)) continue;
        name_part(l, &p->row);
        TELL(l, "emptied",
             ": this plan deletes the copy on node %u, which may be the only copy of the data that "
             "an earlier --empty-lost gave up; leave node %u out, and keep its directory",
             r->report->node, r->report->node);
    }
}

static void tell_lost_indexes(struct losses *l, const struct planned_part *p)
{
    for (u32 i = 0; i < l->plan->report_count; i++) {
        if (!plan_lacks_topic_index(l->plan, l->plan->reports[i].node, p->row.id)) continue;
        name_part(l, &p->row);
        TELL(l, "quarantine",
             ": node %u has no index of its replica; any files with records move to "
             "segments/quarantine-*, and are not served",
             l->plan->reports[i].node);
    }
}

static bool tell_unusable_rows(struct losses *l, const struct planned_part *p)
{
    bool is_found = false;

    for (u32 i = 0; i < l->plan->report_count; i++) {
        for (struct reader in = reader_of(l->plan->reports[i].unusable); reader_left(&in);) {
            if (reader_u64(&in) != p->row.id) continue;
            is_found = true;
            name_part(l, &p->row);
            TELL(l, "quarantine",
                 ": node %u has no usable checkpoint record or index; any readable rows stay "
                 "in store.quarantine-*, and are not served",
                 l->plan->reports[i].node);
        }
    }
    return is_found;
}

static const char *effect_of_lost_rows(const struct planned_part *p)
{
    if (p->source && p->source->machine == REPLICA_REDIS)
        return ", and without each whole collection that has such a row";
    if (p->source && p->source->machine == REPLICA_BUCKET)
        return ", and without each object that has such a row";
    if (p->source && p->source->machine == REPLICA_MVCC)
        return ", and without each key that has lost its value or its lease";
    if (p->source && p->source->machine == REPLICA_COORDINATOR)
        return ", and the members of its groups must join again";
    return "";
}

static void tell_replay(struct losses *l, const struct planned_part *p)
{
    if (p->source->skipped_entries) {
        name_part(l, &p->row);
        TELL(l, "damaged",
             ": the writes in %" PRIu64 " log entries are lost, because they may depend "
             "on unreadable rows",
             p->source->skipped_entries);
    }
    if (p->source->has_partial_state && p->source->machine == REPLICA_REDIS) {
        name_part(l, &p->row);
        TELL(l, "damaged",
             ": sessions, functions, history, feeds, subscriptions and privacy marks may be "
             "incomplete");
    }
}

/* See model/ring/replay.h. A node that has started since the damage no longer knows the number. */
static void tell_skipped_commands(struct losses *l, const struct planned_part *p)
{
    for (u32 i = 0; i < l->plan->replica_count; i++) {
        const struct reported_replica *r = l->plan->replicas[i];
        if (r->part != p->row.id || r->machine != REPLICA_RING || !r->is_damaged) continue;
        name_part(l, &p->row);
        buf_printf(&l->text, ": node %u keeps the writes that it took after its last checkpoint",
                   r->report->node);
        if (!r->skipped_entries) {
            TELL(l, "damaged", ", unless an earlier start has reported their loss");
            continue;
        }
        TELL(l, "damaged",
             ", except for up to %" PRIu64 " writes%s; from the first write to the damaged range, "
             "each write needs a logged delta, and a log below format level 4 has none",
             r->skipped_entries, p->row.member_count > 1 ? " that another survivor may have" : "");
    }
}

static void tell_part(struct losses *l, const struct planned_part *p)
{
    bool has_rows = tell_unusable_rows(l, p);

    if (p->state != PLANNED_KEPT) {
        name_part(l, &p->row);
        TELL(l, "uncovered", ": no survivor %s this data; %s", has_rows ? "can serve" : "has",
             p->state == PLANNED_EMPTY ? "the partition continues empty"
             : l->plan->options & RECOVERY_EMPTY_LOST
                 ? "the partition stays unavailable, because no survivor is in its datacentres"
                 : "the partition stays unavailable, or continues empty with --empty-lost");
    }
    if (p->has_diverged) {
        name_part(l, &p->row);
        TELL(l, "diverged",
             ": the replicas of other timelines are deleted, with any writes that node %u lacks; "
             "copy the other survivors' directories first",
             p->row.members[0].node);
        tell_deleted_copies(l, p);
    }
    tell_lost_indexes(l, p);
    if (p->rejected) {
        name_part(l, &p->row);
        TELL(l, "damaged",
             ": node %u has newer writes but has lost rows; --use-damaged continues from that "
             "replica",
             p->rejected->report->node);
    }
    if (p->accepts_damage || (p->source && p->source->is_damaged)) {
        name_part(l, &p->row);
        TELL(l, "damaged", ": the partition continues without its unreadable rows%s",
             effect_of_lost_rows(p));
    }
    tell_skipped_commands(l, p);
    if (p->source) tell_replay(l, p);
    if (p->source) tell_transactions(l, p);
}

static void tell_bucket(struct losses *l, const struct core_keyspace *bucket)
{
    const struct core_keyspace *pool = core_pool_of(l->plan->map, bucket);
    u32 lost = 0;

    if (!pool) return;
    for (const struct planned_part *p = l->plan->parts; p < l->plan->parts + l->plan->part_count;
         p++)
        lost += p->row.keyspace == pool->id && p->state != PLANNED_KEPT;
    name_keyspace(l, bucket);
    if (lost)
        buf_printf(&l->text,
                   ": the large objects in %u of %u chunk groups have fewer than %u fragments",
                   lost, pool->part_count, core_code_of(pool).data);
    else
        buf_append_text(&l->text, ": recent large objects may lack fragments");
    TELL(l, "objects", "; after the start, quorate bucket check names the lost objects");
}

static void tell_quorums(struct losses *l, const struct core_keyspace *k)
{
    u64 needed = u64_max(k->settings[CORE_READ], k->settings[CORE_WRITE]), fewest = needed;

    for (u32 i = 0; i < k->part_count; i++) fewest = u64_min(fewest, k->parts[i]->member_count);
    if (fewest == needed) return;
    name_keyspace(l, k);
    TELL(l, "quorum",
         ": requests need %" PRIu64 " replicas, and fail until the replicas are rebuilt or "
         "quorate ks set lowers read= and write=",
         needed);
}

static void tell_keyspace(struct losses *l, const struct core_keyspace *k)
{
    tell_quorums(l, k);
    if (k->settings[CORE_MODEL] == CORE_MODEL_BUCKET) tell_bucket(l, k);
    if (core_engine_traits(k)->agrees_per_key) {
        name_keyspace(l, k);
        TELL(l, "registers", ": any key may return to an earlier value");
    }
    if (core_engine_traits(k)->self_governed) {
        name_keyspace(l, k);
        TELL(l, "ledger",
             ": the ledger stops, because a write could fork it; quorate backup --skip-damaged and "
             "quorate restore --as make a read-only copy");
    }
}

void plan_each_loss(const struct recovery_plan *plan, plan_loss_fn tell, void *context)
{
    struct losses l = {plan, tell, context, {0}};
    u32 count;
    const struct core_keyspace *const *keyspaces = core_keyspaces(plan->map, &count);

    TELL(&l, "writes",
         "writes that reached no survivor are lost, and a transaction across partitions may be "
         "left incomplete");
    if (core_has_users(plan->map))
        TELL(&l, "users", "users and rights that were revoked after map epoch %" PRIu64 " return",
             core_cluster(plan->old_map)->epoch);
    for (u32 i = 0; i < plan->report_count; i++)
        if (plan->reports[i].has_damaged_log)
            TELL(&l, "damaged",
                 "the log of node %u is damaged: the entries after the damage are not applied",
                 plan->reports[i].node);
    for (u32 i = 0; i < plan->part_count; i++)
        if (!plan->parts[i].row.is_chunk_group) tell_part(&l, &plan->parts[i]);
    for (u32 i = 0; i < count; i++) tell_keyspace(&l, keyspaces[i]);
    for (u32 i = 0; i < plan->replica_count; i++)
        if (plan_quarantines(plan, plan->replicas[i]))
            TELL(&l, "quarantine",
                 "no map names partition %" PRIu64 ": node %u keeps its rows, but serves none",
                 plan->replicas[i]->part, plan->replicas[i]->report->node);
    buf_done(&l.text);
}
