/* See point.h. There is an instant after all holds began and before any ended. A position is good if
 * its entry was in a log before that instant, and no later entry was visible at that instant. */
#include "server/archive/point.h"

#include "base/bytes.h"
#include "base/mem.h"
#include "base/mutant.h"
#include "base/search.h"
#include "server/gateway/routes.h"

#include <stdlib.h>

#define FLUSH_SPREAD_US 2000000 /* partitions apply one flush within this time */

struct reports {
    const struct archive_report *at;
    u32 count;
};

static bool is_before(struct log_pos a, struct log_pos b)
{
    return a.term != b.term ? a.term < b.term : a.index < b.index;
}

static bool has_flag(const struct archive_replica *r, u32 flag) { return r->position.flags & flag; }

/* ---- One partition ---- */

static bool is_voter(const struct part_position *of, u32 replica)
{
    for (u32 i = 0; i < of->voter_count; i++)
        if (of->voters[i] == replica) return true;
    return false;
}

/* Has the replica helped to make no entry beyond the claim visible? The leader that wrote the claim
 * answers for all entries of its own term. */
static bool supports(const struct archive_replica *r, const struct archive_replica *claim)
{
    struct log_pos at = claim->position.held;

    if (!is_before(at, r->position.last)) return true;
    return has_flag(claim, POSITION_IS_FENCED) && r->position.last.term == at.term;
}

static bool is_better_claim(const struct archive_replica *r, const struct archive_replica *best)
{
    if (is_before(r->position.held, best->position.held)) return false;
    return is_before(best->position.held, r->position.held) || has_flag(r, POSITION_IS_FENCED);
}

/* As in an election, the most up-to-date log needs a majority of its voters. */
static bool find_claim(struct reports all, u64 part, struct archive_replica *claim)
{
    struct archive_replica r;
    bool is_found = false;
    u32 votes = 0;

    for (u32 i = 0; i < all.count; i++) {
        if (!archive_report_find(&all.at[i], part, &r) || !has_flag(&r, POSITION_IS_HELD)) continue;
        if (!is_found || is_better_claim(&r, claim)) *claim = r;
        is_found = true;
    }
    if (!is_found || !supports(claim, claim) || has_flag(claim, POSITION_IS_RESHAPING))
        return false;
    for (u32 i = 0; i < all.count; i++)
        votes += archive_report_find(&all.at[i], part, &r) && has_flag(&r, POSITION_MAY_VOTE) &&
                 is_voter(&claim->position, r.position.replica) && supports(&r, claim);
    return votes > claim->position.voter_count / 2 || MUTANT(point_without_majority);
}

/* ---- One keyspace ---- */

struct maker {
    struct archive_point *point;
    const struct core *map;
    struct reports reports;
    u32 position_cap;
};

static bool add_position(struct maker *m, struct point_keyspace *k, u64 part,
                         struct archive_replica *claim)
{
    struct archive_point *p = m->point;

    if (!find_claim(m->reports, part, claim)) return false;
    p->positions = mem_grow(p->positions, p->position_count, &m->position_cap,
                            sizeof *p->positions);
    p->positions[p->position_count++] = (struct point_position){
        .part = part,
        .at = claim->position.held,
        .merged = claim->position.merged,
        .loss_term = claim->position.loss_term,
        .is_of_leader = has_flag(claim, POSITION_IS_FENCED)};
    k->purged = k->count++ ? u64_min(k->purged, claim->purged) : claim->purged;
    k->erased = u64_max(k->erased, claim->erased);
    if (claim->flushed_us > k->flushed_us + FLUSH_SPREAD_US ||
        (claim->flushed_us < k->flushed_us && claim->flushed_us + FLUSH_SPREAD_US >= k->flushed_us))
        k->flushed_us = claim->flushed_us;
    return true;
}

/* The map learns of a split later than the log. */
static bool add_upper_half(struct maker *m, struct point_keyspace *k, const struct core_part *row,
                           u64 applied_span)
{
    struct span span = routes_span(row);
    struct archive_replica upper;

    if (row->op.kind != CORE_OP_SPLIT || core_part(m->map, row->op.other)) return true;
    if (applied_span == archive_span_hash(&span) || MUTANT(point_misses_upper_half)) return true;
    span.slot_last = (u16)(row->op.slot - 1);
    span.to = row->op.key;
    return applied_span == archive_span_hash(&span) && add_position(m, k, row->op.other, &upper);
}

static int compare_positions(const void *a, const void *b)
{
    const struct point_position *x = a, *y = b;

    return (x->part > y->part) - (x->part < y->part);
}

static void add_keyspace(struct maker *m, const struct core_keyspace *row)
{
    struct archive_point *p = m->point;
    struct point_keyspace k = {.id = row->id, .first = p->position_count, .is_complete = true};
    struct archive_replica claim = {0};

    for (u32 i = 0; i < row->part_count && k.is_complete; i++) {
        const struct core_part *part = row->parts[i];
        if (claim.position.merged == part->id) continue; /* by its left neighbour */
        k.is_complete = add_position(m, &k, part->id, &claim) &&
                        add_upper_half(m, &k, part, claim.span);
    }
    if (!k.is_complete) k = (struct point_keyspace){.id = k.id, .first = k.first};
    if (k.count) qsort(p->positions + k.first, k.count, sizeof *p->positions, compare_positions);
    p->position_count = k.first + k.count;
    p->keyspaces[p->keyspace_count++] = k;
}

/* ---- The point ---- */

u64 point_epoch(const struct archive_report *reports, u32 count)
{
    u64 held = 0, now = 0;

    for (const struct archive_report *r = reports; r < reports + count; r++) {
        if (r->held_us) held = u64_max(held, r->held_epoch);
        now = u64_max(now, r->epoch);
    }
    return held == now ? now : 0;
}

bool point_map_is_outdated(const struct core *map, const struct archive_report *reports, u32 count)
{
    for (const struct archive_report *r = reports; r < reports + count; r++)
        for (size_t at = 0; at < r->replicas.len; at += sizeof(struct archive_replica))
            if (!core_has_given_part_id(core_cluster(map), get_u64(r->replicas.at + at)))
                return true;
    return false;
}

static void add_nodes(struct archive_point *p, struct reports all)
{
    p->nodes = mem_zalloc_array(all.count, sizeof *p->nodes);
    p->early_us = UINT64_MAX;
    p->value_bytes_max = all.at[0].value_bytes_max;
    for (const struct archive_report *r = all.at; r < all.at + all.count; r++) {
        p->nodes[p->node_count++] = (struct point_node){r->node, r->held, r->cursor.lsn};
        if (r->held_us) p->early_us = u64_min(p->early_us, r->held_us);
        p->time_us = u64_max(p->time_us, r->held_us);
        p->timeline = u64_max(p->timeline, r->timeline);
        if (r->value_bytes_max != p->value_bytes_max) p->value_bytes_max = 0;
    }
}

void point_make(const struct core *map, const struct archive_report *reports, u32 count,
                struct archive_point *out)
{
    struct maker m = {.point = out, .map = map, .reports = {reports, count}};
    u32 keyspaces;
    const struct core_keyspace *const *all = core_keyspaces(map, &keyspaces);

    *out = (struct archive_point){.epoch = core_cluster(map)->epoch};
    out->keyspaces = mem_zalloc_array(keyspaces, sizeof *out->keyspaces);
    add_nodes(out, m.reports);
    for (u32 i = 0; i < keyspaces; i++)
        if (all[i]->id != CORE_KEYSPACE && core_engine_traits(all[i])->has_leader &&
            all[i]->part_count && !all[i]->parts[0]->is_chunk_group)
            add_keyspace(&m, all[i]);
}

static bool is_decided(const struct point_position *p) { return p->safe_term || !p->at.index; }

/* False: another leader has replaced the entry. */
static bool confirm(struct point_position *p, struct reports all)
{
    struct archive_replica r;

    for (u32 i = 0; i < all.count && p->safe_term != p->at.term; i++) {
        if (!archive_report_find(&all.at[i], p->part, &r)) continue;
        struct log_pos safe = r.position.safe;
        if (safe.index < p->at.index && safe.term > p->at.term) return false;
        if (safe.index >= p->at.index && (!p->safe_term || safe.term == p->at.term))
            p->safe_term = safe.term;
    }
    if (MUTANT(point_keeps_uncommitted_entries)) p->safe_term = p->at.term;
    return true;
}

bool point_confirm(struct archive_point *p, const struct archive_report *reports, u32 count)
{
    bool are_decided = true;

    for (struct point_keyspace *k = p->keyspaces; k < p->keyspaces + p->keyspace_count; k++) {
        for (u32 i = k->first; i < k->first + k->count && k->is_complete; i++) {
            if (is_decided(&p->positions[i])) continue;
            k->is_complete = confirm(&p->positions[i], (struct reports){reports, count});
            are_decided &= !k->is_complete || is_decided(&p->positions[i]);
        }
    }
    for (const struct archive_report *r = reports; r < reports + count; r++) {
        u32 at;
        LOWER_BOUND(at, p->node_count, p->nodes[at].node < r->node);
        if (at == p->node_count || p->nodes[at].node != r->node) {
            p->nodes = mem_insert(p->nodes, at, &p->node_count, &(u32){p->node_count},
                                  sizeof *p->nodes);
            p->nodes[at] = (struct point_node){.node = r->node};
        }
        p->nodes[at].until = r->cursor.lsn;
    }
    return are_decided;
}

void point_give_up(struct archive_point *p)
{
    for (struct point_keyspace *k = p->keyspaces; k < p->keyspaces + p->keyspace_count; k++)
        for (u32 i = k->first; i < k->first + k->count; i++)
            k->is_complete &= is_decided(&p->positions[i]);
}

const struct point_keyspace *point_keyspace(const struct archive_point *p, u32 id)
{
    u32 at;

    LOWER_BOUND(at, p->keyspace_count, p->keyspaces[at].id < id);
    return at < p->keyspace_count && p->keyspaces[at].id == id ? &p->keyspaces[at] : NULL;
}

void point_done(struct archive_point *p)
{
    mem_free(p->keyspaces);
    mem_free(p->positions);
    mem_free(p->nodes);
}
