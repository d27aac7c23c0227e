/* See plan.h. This file checks the reports, and builds the new map around sources.c's partitions. */
#include "server/recovery/plan.h"

#include "base/hash.h"
#include "base/search.h"
#include "model/coordinator/transaction.h"
#include "model/core/hidden.h"
#include "model/core/rewrite.h"
#include "model/core/topics.h"
#include "replica/machine/machine_kind.h"

#include <stdlib.h>

#define TIMELINE_LEVEL 4

/* The lost nodes may have used further numbers, which clients and surviving rows may still hold. */
#define TERM_GAP     65536
#define EPOCH_GAP    1000000
#define NODE_GAP     100
#define KEYSPACE_GAP 1000
#define PART_GAP     1000
#define ID_GAP       (100000ULL * CORE_ID_BLOCK)

static int compare(u64 a, u64 b) { return (a > b) - (a < b); }

/* ---- Reports ---- */

static int compare_reports(const void *a, const void *b)
{
    const struct recovery_report *x = a, *y = b;

    return compare(x->node, y->node);
}

static int compare_replicas(const void *a, const void *b)
{
    const struct reported_replica *const *x = a, *const *y = b;

    if ((*x)->keyspace != (*y)->keyspace) return compare((*x)->keyspace, (*y)->keyspace);
    if ((*x)->part != (*y)->part) return compare((*x)->part, (*y)->part);
    return compare((*x)->report->node, (*y)->report->node);
}

static bool read_reports(struct recovery_plan *plan, str request, const struct master_keys *keys,
                         struct problem *problem)
{
    struct reader in = reader_of(request);

    plan->options = reader_u8(&in);
    while (!in.bad && reader_left(&in)) {
        if (plan->report_count == NODE_MEMBERS_MAX) return problem_set(problem, "too many reports");
        u32 at = plan->report_count++;
        err e = report_unseal(reader_str(&in, reader_u32(&in)), keys, &plan->report_bytes[at]);
        if (e == ERR_WRONG_KEY)
            return problem_set(problem, "report %u needs the master key of its node", at + 1);
        if (e || !report_decode(buf_str(&plan->report_bytes[at]), &plan->reports[at]))
            return problem_set(problem, "report %u is no intact file of quorate recover report: %s",
                               at + 1, err_text(e ? e : ERR_MALFORMED));
    }
    qsort(plan->reports, plan->report_count, sizeof *plan->reports, compare_reports);
    return true;
}

static void index_replicas(struct recovery_plan *plan)
{
    u32 cap = 0;

    for (struct recovery_report *r = plan->reports; r < plan->reports + plan->report_count; r++) {
        for (u32 i = 0; i < r->replica_count; i++) {
            r->replicas[i].report = r;
            plan->replicas = mem_grow((void *)plan->replicas, plan->replica_count, &cap,
                                      sizeof(void *));
            plan->replicas[plan->replica_count++] = &r->replicas[i];
        }
    }
    if (cap) qsort((void *)plan->replicas, plan->replica_count, sizeof(void *), compare_replicas);
}

const struct recovery_report *plan_report_of(const struct recovery_plan *plan, u32 node)
{
    for (u32 i = 0; i < plan->report_count; i++)
        if (plan->reports[i].node == node) return &plan->reports[i];
    return NULL;
}

/* ---- The newest map, and the timeline ---- */

static bool choose_map(struct recovery_plan *plan, struct problem *problem)
{
    for (struct recovery_report *r = plan->reports; r < plan->reports + plan->report_count; r++) {
        struct core *map = core_new(NULL);
        bool is_valid = !core_copy_take(map, r->map) && !core_copy_done(map) && core_cluster(map);
        if (!is_valid) {
            core_free(map);
            continue;
        }
        plan->own_maps[r - plan->reports] = map;
        if (core_cluster(map)->epoch <= plan->cluster.epoch) continue;
        plan->old_map = map;
        plan->cluster = *core_cluster(map);
        plan->map_source = r;
    }
    if (plan->cluster.version > QUORATE_LEVEL_MAX)
        return problem_set(problem, "the cluster needs a newer program");
    return plan->old_map ||
           problem_set(problem, "no survivor has a cluster map, which names the keyspaces and the "
                                "users: add the report of another node, or restore a backup");
}

/* Timelines with a common parent allocate the same ids. */
static bool have_conflicting_ids(const struct core *a, const struct core *b)
{
    u32 count;
    const struct core_part *const *parts = core_parts(a, &count);

    for (u32 i = 0; i < count; i++) {
        const struct core_part *p = parts[i], *q = core_part(b, p->id);
        const struct core_keyspace *k = core_keyspace(a, p->keyspace);
        const struct core_keyspace *l = core_keyspace(b, p->keyspace);
        if (q && (p->keyspace != q->keyspace || p->is_range != q->is_range ||
                  (p->is_range ? !str_equal(p->from, q->from) : p->slot_first != q->slot_first)))
            return true;
        if (l && (!str_equal(core_str(&k->name), core_str(&l->name)) ||
                  core_keyspace_model(k) != core_keyspace_model(l) ||
                  core_engine_traits(k) != core_engine_traits(l) ||
                  !mem_equal(&k->topic_id, &l->topic_id, sizeof k->topic_id)))
            return true;
    }
    return false;
}

static bool can_unite(const struct recovery_plan *plan, u32 a, u32 b)
{
    struct timeline x = plan->reports[a].timeline, y = plan->reports[b].timeline;

    if (timeline_equal(x, y) || timeline_succeeds(x, y) || timeline_succeeds(y, x)) return true;
    return plan->own_maps[a] && plan->own_maps[b] &&
           !have_conflicting_ids(plan->own_maps[a], plan->own_maps[b]);
}

static bool choose_timeline(struct recovery_plan *plan, struct problem *problem)
{
    const struct recovery_report *newest = plan->map_source;
    u64 id = plan->options;

    for (struct recovery_report *r = plan->reports; r < plan->reports + plan->report_count; r++) {
        if (!mem_equal(&r->cluster, &newest->cluster, sizeof r->cluster))
            return problem_set(problem, "the reports are of different clusters");
        if (r > plan->reports && r[-1].node == r->node)
            return problem_set(problem, "there are two reports of node %u", r->node);
        if (r->timeline.number > newest->timeline.number)
            return problem_set(problem, "node %u lacks the map of its timeline: leave the node out",
                               r->node);
        for (u32 other = 0, own = (u32)(r - plan->reports); other < own; other++)
            if (!can_unite(plan, other, own))
                return problem_set(
                    problem,
                    "nodes %u and %u were recovered separately, and their maps conflict: leave one "
                    "out, and copy its keyspaces with quorate backup",
                    plan->reports[other].node, r->node);
        id = hash_mix(id, r->nonce);
    }
    plan->timeline = (struct timeline){newest->timeline.number + 1, (u32)id | 1,
                                       newest->timeline.id};
    return true;
}

static void raise_counters(struct recovery_plan *plan)
{
    struct core_cluster *c = &plan->cluster;
    u32 count;
    const struct core_part *const *parts = core_parts(plan->old_map, &count);

    for (u32 i = 0; i < count; i++) {
        plan->term = u64_max(plan->term, parts[i]->leader_term);
        plan->term = u64_max(plan->term,
                             core_keyspace(plan->old_map, parts[i]->keyspace)->first_term);
        plan->fresh_replica = (u32)u64_max(plan->fresh_replica, parts[i]->next_replica);
    }
    for (u32 i = 0; i < plan->report_count; i++) {
        plan->term = u64_max(plan->term, plan->reports[i].term);
        plan->time_us = u64_max(plan->time_us, plan->reports[i].time_us);
        c->next_node = (u32)u64_max(c->next_node, plan->reports[i].node + 1);
    }
    for (u32 i = 0; i < plan->replica_count; i++) {
        const struct reported_replica *r = plan->replicas[i];
        plan->fresh_replica = (u32)u64_max(plan->fresh_replica, r->next_replica);
        c->next_keyspace = (u32)u64_max(c->next_keyspace, r->keyspace + 1);
        u64 *next = r->part < CORE_PART_IDS_END ? &c->next_part : &c->next_topic_part;
        *next = u64_max(*next, r->part + 1);
    }
    plan->term += TERM_GAP;
    c->version = (u32)u64_max(c->version, TIMELINE_LEVEL);
    c->epoch += EPOCH_GAP;
    c->next_node += NODE_GAP;
    c->next_keyspace += KEYSPACE_GAP;
    c->next_part += u64_min(PART_GAP,
                            (CORE_PART_IDS_END - u64_min(c->next_part, CORE_PART_IDS_END)) / 2);
    c->next_topic_part = core_next_topic_part(c) + CORE_PARTS_MAX;
    for (u32 i = 0; i < CORE_ID_KINDS; i++) c->next_id[i] += ID_GAP;
}

/* ---- Kafka ---- */

static int compare_committed(const void *a, const void *b)
{
    return memcmp(a, b, sizeof(struct committed_transaction));
}

static void list_committed(struct recovery_plan *plan)
{
    for (u32 i = 0; i < plan->part_count; i++) {
        if (!plan->parts[i].source) continue;
        struct reader in = reader_of(plan->parts[i].source->transactions);
        for (struct transaction t; transaction_next(&in, &t);) {
            if (t.state != TRANSACTION_COMMITTING && t.state != TRANSACTION_COMMITTED) continue;
            plan->committed = mem_grow(plan->committed, plan->committed_count, &plan->committed_cap,
                                       sizeof *plan->committed);
            plan->committed[plan->committed_count++] = (struct committed_transaction){
                (u64)t.writer.id, t.serial};
        }
    }
    if (plan->committed)
        qsort(plan->committed, plan->committed_count, sizeof *plan->committed, compare_committed);
}

bool plan_has_committed(const void *context, u64 producer, u64 serial)
{
    const struct recovery_plan *plan = context;
    struct committed_transaction wanted = {producer, serial};

    return plan->committed && bsearch(&wanted, plan->committed, plan->committed_count,
                                      sizeof wanted, compare_committed);
}

u64 plan_end_offset(const void *context, const struct coordinator_partition *p)
{
    const struct recovery_plan *plan = context;
    const struct core_keyspace *k = core_kept_topic_with_id(plan->map, p->topic);

    return k ? plan_topic_end(plan, k, get_u32be(p->index)) : UINT64_MAX;
}

u64 plan_topic_end(const void *context, const struct core_keyspace *k, u32 index)
{
    const struct recovery_plan *plan = context;
    u32 first;

    if (index >= k->part_count) return 0; /* the partition may be added again */
    LOWER_BOUND(first, plan->part_count, plan->parts[first].row.keyspace < k->id);
    const struct planned_part *part = &plan->parts[first + index];
    if (part->state == PLANNED_UNAVAILABLE) return UINT64_MAX;
    return part->source ? part->source->end_offset : 0;
}

/* ---- The new map ---- */

/* An earlier recovery has skipped ids without seeing the nodes that it left behind. */
bool plan_is_dropped(const struct recovery_plan *plan, u32 keyspace)
{
    for (u32 i = 0; i < plan->report_count; i++)
        if (plan->reports[i].timeline.id != plan->timeline.parent) return false;
    return keyspace < core_cluster(plan->old_map)->next_keyspace;
}

bool plan_quarantines(const struct recovery_plan *plan, const struct reported_replica *r)
{
    const struct core_keyspace *k = core_keyspace(plan->old_map, r->keyspace);

    if (r->is_quarantined) return true;
    if (!k) return !plan_is_dropped(plan, r->keyspace);
    return !core_keyspace_can_split(k) && !core_part(plan->old_map, r->part);
}

bool plan_lacks_topic_index(const struct recovery_plan *plan, u32 node, u64 part)
{
    const struct recovery_report *r = plan_report_of(plan, node);
    const struct core *own_map = plan->own_maps[r - plan->reports];
    const struct core *map = own_map ? own_map : plan->old_map;
    const struct core_part *p = core_part(map, part);
    bool is_member = false;
    u32 at;

    LOWER_BOUND(at, r->replica_count, r->replicas[at].part < part);
    if (at < r->replica_count && r->replicas[at].part == part) return false;
    if (!core_part(plan->map, part))
        return !core_has_given_part_id(core_cluster(plan->old_map), part);
    for (u32 i = 0; p && i < p->member_count; i++) is_member |= p->members[i].node == node;
    return is_member && core_is_topic(core_keyspace(map, p->keyspace));
}

static bool build_map(struct recovery_plan *plan, struct problem *problem)
{
    u32 count;
    const struct core_keyspace *const *keyspaces = core_keyspaces(plan->old_map, &count);
    u64 first_new_part = plan->cluster.next_part;

    for (u32 i = 0; i < count; i++) recovery_plan_keyspace(plan, keyspaces[i]);
    if (plan->cluster.next_part > u64_max(first_new_part, CORE_PART_IDS_END))
        return problem_set(problem, "the cluster has used up its partition ids");
    plan->map = core_copy_of(plan->old_map);
    core_rewrite_begin(plan->map, &plan->cluster);
    for (struct recovery_report *r = plan->reports; r < plan->reports + plan->report_count; r++)
        core_rewrite_survivor(plan->map, r->node, &r->incarnation, r->peer);
    struct core_part *rows = mem_zalloc_array(plan->part_count, sizeof *rows);
    for (u32 i = 0; i < plan->part_count; i++) rows[i] = plan->parts[i].row;
    err e = core_rewrite_parts(plan->map, rows, plan->part_count);
    mem_free(rows);
    return !e || problem_set(problem, "the reports contradict each other");
}

bool recovery_plan_make(str request, const struct master_keys *keys, struct recovery_plan *out,
                        struct problem *problem)
{
    if (!read_reports(out, request, keys, problem) || !choose_map(out, problem) ||
        !choose_timeline(out, problem))
        return false;
    index_replicas(out);
    raise_counters(out);
    if (!build_map(out, problem)) return false;
    list_committed(out);
    return true;
}

void recovery_plan_done(struct recovery_plan *plan)
{
    for (u32 i = 0; i < plan->report_count; i++) {
        mem_free(plan->reports[i].replicas);
        buf_done(&plan->report_bytes[i]);
        core_free(plan->own_maps[i]);
    }
    mem_free((void *)plan->replicas);
    mem_free(plan->parts);
    mem_free(plan->committed);
    core_free(plan->map);
}
