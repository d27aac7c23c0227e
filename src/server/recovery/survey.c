/* A survivor's report: the state of each replica after a dry run of its whole log. */
#include "model/coordinator/recovery.h"
#include "model/kv/redis/machine.h"
#include "model/kv/segments.h"
#include "model/topic/recovery.h"
#include "model/txn/prepared.h"
#include "replica/part/offline.h"
#include "replica/part/status.h"
#include "server/cluster/saved_map.h"
#include "server/host/mending.h"
#include "server/node/engines.h"
#include "server/recovery/offline_node.h"
#include "server/self/address.h"

static void list_store_ids(const struct kv *kv, struct buf *out)
{
    struct kv_place place;

    for (u8 db = 0; kv && db < KV_DATABASES; db++)
        for (u32 at = 0; kv_db_place(kv, db, &at, &place);) buf_append_u32(out, place.keyspace);
}

static err append_replica(const struct replica_row *row, struct part *p, struct buf *out)
{
    const struct machine *m = part_machine(p);
    const struct kv_txns *txns = m->ops->txn ? m->ops->txn->table(m) : NULL;
    struct buf store_ids = {0}, transactions = {0};
    struct part_loss loss = part_offline_loss(p);
    struct reported_replica r = {
        .part = row->part,
        .keyspace = offline_keyspace_of(row),
        .replica = row->replica,
        .next_replica = (u32)u64_max(raft_config(part_raft(p))->next, row->replica + 1),
        .machine = row->machine,
        .is_damaged = loss.is_damaged || engines_status(m).lacks_data,
        .is_quarantined = row->is_quarantined,
        .has_partial_state = loss.has_partial_state,
        .position = loss.replayed,
        .skipped_entries = loss.skipped_entries,
        .hlc = machine_clock_hlc(m),
        .open_transactions = txns ? txns->prepared_count + txns->decided_count : 0};

    if (part_span(p)) r.span = *part_span(p);
    if (row->machine == REPLICA_TOPIC) {
        r.end_offset = topic_recovery_end(m);
        r.open_transactions += topic_recovery_open_transactions(m);
    }
    err e = row->machine == REPLICA_COORDINATOR ? coordinator_recovery_list(m, &transactions) : OK;
    list_store_ids(kv_machine_kv(m), &store_ids);
    r.store_ids = buf_str(&store_ids);
    r.transactions = buf_str(&transactions);
    report_append_replica(r, out);
    buf_done(&store_ids);
    buf_done(&transactions);
    return e;
}

static err append_report(struct offline_node *o, const struct core *map, struct buf *out)
{
    const struct self *self = o->host->self;
    const struct replicas *catalog = &o->host->replicas;
    struct buf page = {0}, replicas = {0}, unusable = {0};
    char peer[DOOR_TEXT_MAX];
    err e = OK;
    struct recovery_report head = {.node = self->identity.node,
                                   .boot = self->identity.boot,
                                   .timeline = self->identity.timeline,
                                   .nonce = env_random(self->env),
                                   .time_us = env_wall_us(self->env),
                                   .options = o->recovery->options,
                                   .has_damaged_log = o->has_damaged_log};

    mem_copy(&head.cluster, self->identity.cluster_id, sizeof head.cluster);
    mem_copy(&head.incarnation, self->identity.incarnation, sizeof head.incarnation);
    for (u32 i = 0; i < self->config.member_count; i++) {
        const struct node_member *m = &self->config.members[i];
        if (m->id == head.node) head.peer = address_print(peer, sizeof peer, m->host, m->peer_port);
    }
    for (u32 i = 0; i < catalog->count && !e; i++) {
        struct part *p = offline_find(o, catalog->rows[i].part);
        if (p) head.term = u64_max(head.term, raft_term(part_raft(p)));
        if (p && part_applied(p) && !replica_stands_in(catalog->rows[i].replica))
            e = append_replica(&catalog->rows[i], p, &replicas);
        if (p && !part_applied(p) && mending_has_unusable_rows(&catalog->rows[i], part_store(p)))
            buf_append_u64(&unusable, part_id(p));
    }
    if (map) core_page(map, 0, 0, 0, SIZE_MAX, &page);
    head.unusable = buf_str(&unusable);
    head.map = buf_str(&page);
    report_append_head(head, out);
    buf_append_str(out, buf_str(&replicas));
    buf_done(&page);
    buf_done(&unusable);
    buf_done(&replicas);
    return e;
}

err offline_report(struct offline_node *o, const struct core *map, struct buf *file)
{
    struct buf report = {0};

    err e = append_report(o, map, &report);
    if (!e) report_seal(buf_str(&report), &o->recovery->master_keys, file);
    buf_done(&report);
    return e;
}

static const struct core *newest_map(struct offline_node *o, const struct core *saved)
{
    struct part *p = offline_find(o, PART_CORE);
    const struct core *own = p ? core_machine_core(part_machine(p)) : NULL;

    if (!own || !core_cluster(own)) return saved;
    return saved && core_cluster(saved)->epoch > core_cluster(own)->epoch ? saved : own;
}

static err adopt_children(struct offline_node *o, const struct core *map)
{
    u32 count;
    const struct core_part *const *parts = core_parts(map, &count);
    err e = OK;

    for (u32 i = 0; i < count && !e; i++) {
        const struct core_keyspace *k = core_keyspace(map, parts[i]->keyspace);
        e = offline_adopt(o, k, parts[i]->id);
        if (!e && parts[i]->op.kind == CORE_OP_SPLIT) e = offline_adopt(o, k, parts[i]->op.other);
    }
    return e;
}

bool recovery_survey(struct recovery *r, struct buf *file)
{
    struct core *saved = saved_map_read(&r->self);
    struct offline_node o;

    offline_init(&o, r, true);
    err e = offline_replay(&o);
    const struct core *map = e ? NULL : newest_map(&o, saved);
    if (map) e = adopt_children(&o, map);
    if (!e) e = offline_report(&o, map, file);
    offline_done(&o);
    core_free(saved);
    return !e || problem_set(&r->problem, "cannot read the replicas: %s", err_text(e));
}
