/* What the map wants on this node, and what is here: replicas are started and deleted, and ways to
 * the other partitions are kept.
 *
 * The map may be old, so nothing is deleted because the map does not know it yet: numbers of
 * replicas and partitions are given out in order and never again, and only what was given out and
 * is not there any more is gone for ever. Nor is anything started because an old map still knows
 * it: a map older than the one before is not carried out, also after a restart, as the catalog
 * keeps its epoch. */
#include "model/core/hidden.h"
#include "replica/machine/notices.h"
#include "model/core/definitions.h"
#include "replica/part/reshape.h"
#include "replica/part/status.h"
#include "replica/part/new_group.h"
#include "server/cluster/cluster_internal.h"

#include "base/search.h"
#include "replica/machine/cache.h"
#include "replica/machine/machine.h"
#include "server/gateway/engine.h"
#include "server/gateway/routes.h"
#include "server/self/founder.h"
#include "server/gateway/on_demand.h"

#define PASS_EVERY (20 * NANOS_MS) /* while the map keeps changing */
/* After a pass over all partitions. With thousands, such passes would otherwise fill the loop. */
#define PAUSE_PER_PARTITION (NANOS_MS / 100)
#define SAVE_AFTER          (500 * NANOS_MS)
#define SAVE_AGAIN          NANOS_SEC /* what found no space */
#define RELEASE_MAX         (10 * NANOS_SEC)
#define LOOK_AGAIN          (200 * NANOS_MS) /* at what waits for another replica here */

static bool is_of_this_disk(const struct cluster *c, const struct core_member *m)
{
    return !core_member_has_incarnation(m) ||
           mem_equal(m->incarnation.bytes, c->self->identity.incarnation, 16);
}

/* Until the map knows that this node has a new disk, it does not say which of a founder's replicas
 * were lost with the old one (core_bind_founder_to_disk). */
static bool names_old_disk(const struct cluster *c)
{
    const struct core *map = map_newest(c->map);
    const struct core_node *n = map ? core_node(map, c->self->config.self) : NULL;

    return !n || !mem_equal(n->incarnation.bytes, c->self->identity.incarnation, 16);
}

/* Below level 3 the map does not note which replicas a founder lost with a disk. It has had only
 * this one if its row is as the cluster was founded. */
static bool is_row_as_founded(const struct cluster *c)
{
    enum { FOUNDING_EPOCH = 1 };

    return !names_old_disk(c) &&
           core_node(map_newest(c->map), c->self->config.self)->changed <= FOUNDING_EPOCH;
}

/* An upgrade changes the row too, so the node keeps what the row proved before. */
static void keep_proof_of_first_disk(struct cluster *c, const struct core *map)
{
    if (!c->placement.has_founder_file && core_cluster(map)->version < 3 && is_row_as_founded(c))
        c->placement.has_founder_file = founder_note(c->self) == OK;
}

static bool may_have_new_disk(const struct cluster *c)
{
    return !is_row_as_founded(c) && !founder_is_noted(c->self);
}

static const struct core_member *member_here(const struct cluster *c, const struct core_part *p)
{
    node_id self = c->self->config.self;
    /* A replica with its own log promised nothing: on another disk it starts empty and resyncs. */
    bool has_own_log = !core_part_traits(map_newest(c->map), p)->has_leader;
    const struct core_member *found = NULL;

    for (u32 i = 0; i < p->member_count; i++) {
        const struct core_member *m = &p->members[i];
        if (m->node != self) continue;
        if (has_own_log || MUTANT(any_disk_is_the_member) || is_of_this_disk(c, m)) found = m;
    }
    return found; /* the latest: another one may be made anew by it (remaking.c) */
}

static bool has_replica(const struct core_part *p, replica_id id)
{
    for (u32 i = 0; i < p->member_count; i++)
        if (p->members[i].replica == id) return true;
    return false;
}

static bool was_let_go(const struct core_part *p, replica_id id)
{
    return id < p->next_replica && !has_replica(p, id);
}

/* ---- files on a full disk ---- */

/* False: not now, and what depends on it is gone through again. */
static bool is_saved(struct cluster *c, err e, const char *why)
{
    if (self_saved(c->self, e, why)) return true;
    c->placement.save_again_at = c->now + SAVE_AGAIN;
    placement_look_again(c, c->placement.save_again_at);
    return false;
}

bool placement_save_catalog(struct cluster *c)
{
    if (c->replicas->dirty && c->now < c->placement.save_again_at) return false;
    return is_saved(c, replicas_save(c->replicas), "the catalog of replicas cannot be written");
}

/* ---- replicas that come ---- */

/* The members as they were when the partition was made: every number that was ever given out is
 * there. They are the beginning of the log, also for a founder that comes late: no entry says
 * them. Founders that made the first entries durable do not start anew (see above), so that a
 * majority of founders with empty logs cannot come together again. Once members have changed, a
 * late one comes as others do, and learns them from the log. */
static bool is_as_founded(const struct core_part *p)
{
    if (p->leader_term && MUTANT(late_founder_without_members)) return false;
    if (p->next_replica != p->member_count + 1 && !MUTANT(founders_from_changed_members))
        return false;
    for (u32 i = 0; i < p->member_count; i++)
        if (p->members[i].role != CORE_VOTER) return false;
    return true;
}

static void put_founder(struct raft_config *founders, const struct core_member *m,
                        const u8 incarnation[16])
{
    struct raft_member r = {.id = m->replica, .node = m->node, .roles = RAFT_VOTER};

    mem_copy(r.incarnation, incarnation, 16);
    raft_config_put(founders, &r);
}

static u8 machine_of(const struct cluster *c, const struct core_part *p)
{
    const struct core_keyspace *k = core_keyspace(map_newest(c->map), p->keyspace);
    const struct engine_traits *traits = core_engine_traits(k);

    if (p->id == PART_CORE) return REPLICA_CORE;
    if (traits->has_leader) return core_keyspace_model(k)->machine;
    return c->self->engines[traits->engine]->machine;
}

/* Below level 3 the map may name a partition for whose rows the store has no block of ids. */
static bool has_block(struct cluster *c, const struct core_part *p)
{
    _Static_assert(CORE_PART_IDS_END <= PARTITIONS_MAX, "each id that is given out has a block");

    if (p->id < CORE_PART_IDS_END || machine_of(c, p) == REPLICA_TOPIC) return true;
    if (p->keyspace > c->placement.keyspace_without_ids)
        env_log(c->env, LOG_ERROR,
                "keyspace %u cannot run, as the cluster has used up its partition ids "
                "(limit=cluster.group-ids): drop it",
                p->keyspace);
    c->placement.keyspace_without_ids = (u32)u64_max(c->placement.keyspace_without_ids,
                                                     p->keyspace);
    return false;
}

void placement_note_replica(struct cluster *c, const struct core_part *p,
                            const struct core_member *m)
{
    bool has_own_log = !core_part_traits(map_newest(c->map), p)->has_leader;
    struct replica_row row = {
        .part = p->id, .replica = m->replica, .machine = machine_of(c, p), .keyspace = p->keyspace};
    struct raft_config founders = {0};
    struct buf encoded = {0};

    if (!has_block(c, p)) return;
    host_place_of(p->id, &row.keyspace_first, &row.keyspace_count);
    row.by_key = has_own_log || (p->is_range && p->id != PART_CORE) ||
                 core_keyspace_model(core_keyspace(map_newest(c->map), p->keyspace))->is_ordered;
    if (!p->is_range && !has_own_log) {
        row.slot_first = p->slot_first;
        row.slot_last = p->slot_last;
    }
    if (has_own_log || is_as_founded(p)) {
        for (u32 i = 0; i < p->member_count && !has_own_log; i++)
            put_founder(&founders, &p->members[i], p->members[i].incarnation.bytes);
        if (has_own_log) put_founder(&founders, m, c->self->identity.incarnation);
        row.refills = has_own_log && !is_of_this_disk(c, m);
        founders.next = replica_stands_in(m->replica) ? m->replica + 1 : p->next_replica;
        raft_config_encode(&founders, &encoded);
        row.founders = buf_str(&encoded);
    }
    row.started = !row.founders.len && !core_member_has_incarnation(m) && may_have_new_disk(c);
    /* The checkpoint of another log would name this replica no member, and no leader would replace
     * it. The replica is noted again after the deletion. For a Raft replica, a leftover checkpoint is
     * an old snapshot of the same log, from which the replica catches up like any follower. */
    row.deleting = has_own_log && host_has_leftover(c->host, &row);
    replicas_add(c->replicas, &row);
    buf_done(&encoded);
    c->placement.has_noted = true;
}

/* The place in the catalog of the first row whose partition id is not below `part`. */
static u32 first_row_from(const struct cluster *c, u64 part)
{
    u32 at;

    LOWER_BOUND(at, c->replicas->count, c->replicas->rows[at].part < part);
    return at;
}

/* No replica with a partition id below `from` is waiting to start. */
static void start_noted_from(struct cluster *c, u64 from)
{
    if (!c->placement.has_noted) return; /* a catalog that was saved for one that goes has them */
    if (!c->replicas->dirty && MUTANT(noted_replica_forgotten)) return;
    if (!MUTANT(replica_starts_before_its_row) && !placement_save_catalog(c)) return;
    c->placement.has_noted = false;
    for (u32 i = first_row_from(c, from); i < c->replicas->count; i++) {
        const struct replica_row *row = &c->replicas->rows[i];
        struct partition *h = parts_find(c->parts, row->part);
        if (h && h->part) continue;
        if (row->deleting) {
            if (!h || (!h->store && !h->erased)) host_erase(c->host, row);
            continue;
        }
        err e = host_start(c->host, row);
        if (e) {
            self_fail(c->self, "a replica cannot be started", e);
            return;
        }
        first_election_begin(c, row);
        c->placement.starts_unsaved = true;
    }
    c->placement.started_lsn = wal_staged(c->host->wal);
    c->placement.save_at = c->now + SAVE_AFTER;
}

static void start_noted(struct cluster *c) { start_noted_from(c, 0); }

/* A replica whose first hard state is durable may have promised something: the catalog says so from
 * now on. */
static void note_started(struct cluster *c)
{
    if (!c->placement.starts_unsaved || c->now < c->placement.save_at) return;
    if (wal_durable(c->host->wal) <
        c->placement.started_lsn) { /* a disk that hangs is no reason to turn */
        c->placement.save_at = c->now + PASS_EVERY;
        return;
    }
    for (u32 i = 0; i < c->replicas->count; i++) {
        if (!MUTANT(catalog_forgets_who_ran)) c->replicas->dirty |= !c->replicas->rows[i].started;
        c->replicas->rows[i].started = true;
    }
    c->placement.starts_unsaved = !placement_save_catalog(c);
}

/* ---- one partition of the map ---- */

static void note_op(struct cluster *c, u64 part)
{
    c->placement.ops = mem_grow(c->placement.ops, c->placement.op_count, &c->placement.op_cap,
                                sizeof *c->placement.ops);
    c->placement.ops[c->placement.op_count++] = part;
}

/* A replica here still has these rows: it is behind its split, which will make this one of
 * itself. A founder that has not started yet reads its log from the beginning, so it may come to
 * such a split; only who is as founded itself has none before it. */
static bool comes_by_split(struct cluster *c, const struct core_part *p)
{
    bool is_founded = is_as_founded(p) || MUTANT(child_beside_its_late_parent);
    struct span span = routes_span(p);
    const struct core_keyspace *k = core_keyspace(map_newest(c->map), p->keyspace);
    /* Splits and merges leave a keyspace's first partition its id, which is the lowest. */
    u64 lowest = k->parts[0]->id;

    if (!core_keyspace_model(k)->can_split) return false;
    for (u32 i = first_row_from(c, lowest); i < c->replicas->count; i++) {
        const struct replica_row *row = &c->replicas->rows[i];
        if (row->part == p->id || placement_keyspace_of(row) != p->keyspace) continue;
        const struct partition *h = parts_find(c->parts, row->part);
        bool runs = h && h->part, is_to_come = !row->deleting && row->founders.len;
        if (runs ? part_covers(h->part, &span) : !is_founded && is_to_come) return true;
    }
    return false;
}

/* The map that a start finds in its own store is mostly older than the catalog. Clients are served
 * by it until the newest is here: a partition refuses what it does not have. */
static void keep_ways(struct cluster *c, const struct core *map)
{
    u32 count;
    const struct core_part *const *parts = core_parts(map, &count);

    for (u32 i = 0; i < count; i++) (void)gateway_on_demand(c->map, parts[i]->id);
    c->placement.next_at = c->now + PASS_EVERY;
}

/* Who was made alone has to know that others can make up for it now: what it loses is judged by that (part/boot.c). */
static void note_siblings(struct cluster *c, const struct core_part *p,
                          const struct replica_row *row)
{
    struct replica_row known = *row;
    struct raft_config founders;
    struct buf encoded = {0};

    if (p->member_count < 2 || p->op.kind != CORE_OP_NONE || row->deleting) return;
    if (replicas_has_siblings(row) || raft_config_decode(row->founders, &founders)) return;
    founders.next = p->next_replica;
    raft_config_encode(&founders, &encoded);
    known.founders = buf_str(&encoded);
    replicas_add(c->replicas, &known);
    buf_done(&encoded);
    c->placement.has_noted = true;
}

/* Followers promise their votes to the leader's node, not to its replica. If that were deleted before
 * it has released them, they would elect no other leader for as long as this node runs. A follower
 * that was deleted itself never confirms its release. */
static bool binds_followers(struct cluster *c, struct partition *h)
{
    const struct raft *raft = part_raft(h->part);

    if (raft_is_leader(raft)) {
        part_resign(h->part);
        parts_touch(c->parts, h);
        return true;
    }
    if (!raft_releases_followers(raft)) return false;
    if (!h->gone_at) h->gone_at = c->now;
    return c->now < h->gone_at + RELEASE_MAX;
}

static void carry_out_part(struct cluster *c, const struct core_part *p)
{
    if (p->is_chunk_group) return; /* a chunk group has no replicas: server/objects */
    const struct core_member *m = member_here(c, p);
    struct partition *h = gateway_on_demand(c->map, p->id);

    if (h->part) {
        const struct replica_row *row = replicas_find(c->replicas, p->id);
        bool gone = row && was_let_go(p, row->replica);
        bool stands_in = row && replica_stands_in(row->replica);
        if (stands_in) gone = m || !placement_stands_in(c, p);
        if (stands_in) placement_look_again(c, c->now + LOOK_AGAIN);
        gone |= row && m && !stands_in && row->replica < m->replica;
        if (MUTANT(old_map_carried_out)) gone = row && !has_replica(p, row->replica);
        if (!gone) h->gone_at = 0; /* of an earlier replica on this node */
        bool is_needed = gone && (!core_part_traits(map_newest(c->map), p)->has_leader
                                      ? h->gateway && !gateway_may_leave(h->gateway)
                                      : !h->retiring && binds_followers(c, h));
        if (is_needed) placement_look_again(c, c->now + LOOK_AGAIN);
        if (gone && !is_needed) placement_retire(c, h);
        if (!gone && row && !core_part_traits(map_newest(c->map), p)->has_leader)
            note_siblings(c, p, row);
    } else if (m && !h->store && !replicas_find(c->replicas, p->id)) {
        bool may_be_lost = p->id > PART_DEFAULT && !core_member_has_incarnation(m) &&
                           names_old_disk(c);
        if (may_be_lost ||
            (core_part_traits(map_newest(c->map), p)->has_leader && comes_by_split(c, p)))
            c->placement.look_again_at = c->now + LOOK_AGAIN;
        else
            placement_note_replica(c, p, m);
    }
    /* A new replica without a leader reports its own progress, and starts in a moment. */
    bool tells = h->part || (m && !core_part_traits(map_newest(c->map), p)->has_leader);
    if (p->op.kind != CORE_OP_NONE && tells) note_op(c, p->id);
}

/* ---- the whole map ---- */

/* Keys are spread evenly over slots. By key nobody knows, so each partition may have as much as the
 * others. */
static struct cache cache_of(const struct core *map, const struct core_keyspace *k,
                             const struct core_part *p)
{
    u64 policy = core_may_evict(map, k->id) ? k->settings[CORE_POLICY] : CACHE_NOEVICTION;
    struct cache c = {.bytes_max = core_is_guarded(k) ? 0 : k->settings[CORE_MAXMEMORY],
                      .policy = (u8)policy,
                      .samples = (u32)k->settings[CORE_SAMPLES]};
    u64 slots = p->is_range ? SLOTS / k->part_count : (u64)(p->slot_last - p->slot_first) + 1;

    if (c.bytes_max)
        c.bytes_max = u64_max(c.bytes_max / SLOTS * slots + c.bytes_max % SLOTS * slots / SLOTS, 1);
    return c;
}

static void carry_out_deferred_settings(void *cluster, u64 part);

/* Acknowledgements wait for what the keyspace says now. Never memory for the map itself. */
static void carry_out_settings(struct cluster *c, const struct core *map, struct partition *h)
{
    const struct core_part *p = h->part && h->id != PART_CORE ? core_part(map, h->id) : NULL;
    const struct core_keyspace *k = p ? core_keyspace(map, p->keyspace) : NULL;

    if (!k || part_defer_call(h->part, carry_out_deferred_settings, c)) return;
    part_set_first_term(h->part, k->first_term);
    part_set_memory(h->part, k->settings[CORE_DURABILITY] != 0);
    struct cache cache = cache_of(map, k, p);
    part_set_cache(h->part, &cache);
    part_set_notices(h->part, notice_flags_tell(k->settings[CORE_NOTIFY]));
    part_set_stream_nodes(h->part, core_stream_nodes(k->settings));
    bool has_peers = k->settings[CORE_HISTORY] && k->part_count > 1; /* with stamps of their own */
    part_set_clock_bound(h->part,
                         has_peers ? core_cluster(map)->settings[CORE_CLOCK_BOUND] * 1000 : 0);
    /* A ledger keeps its own history. */
    u64 history_s = core_engine_traits(k)->self_governed ? 0 : k->settings[CORE_HISTORY];
    part_keep_past(h->part, &(struct keep_past){.window_us = history_s * 1000000,
                                                .bytes_max = k->settings[CORE_HISTORY_BYTES],
                                                .revisions = k->settings[CORE_HISTORY_REVISIONS],
                                                .changed = k->changed});
    host_configure_fn configure = c->host->configure[core_keyspace_model(k)->machine];
    if (configure) configure(part_machine(h->part), map, k);
    parts_touch(c->parts, h);
}

static void carry_out_deferred_settings(void *cluster, u64 part)
{
    struct cluster *c = cluster;
    const struct core *map = map_newest(c->map);

    if (map) carry_out_settings(c, map, parts_find(c->parts, part));
}

/* The list of nodes is replaced by the maps that follow. One that a start finds in an old store
 * may lack those with whom alone the core's group goes on, so the catalog remembers the epoch of
 * the newest list, too. */
static void keep_epoch(struct cluster *c, const struct core *map)
{
    u32 count;
    const struct core_node *const *nodes = core_nodes(map, &count);
    bool is_new = false;

    for (u32 i = 0; i < count; i++) is_new |= nodes[i]->changed > c->replicas->epoch;
    /* Saved with the rows that this map makes. */
    c->replicas->epoch = u64_max(c->replicas->epoch, core_cluster(map)->epoch);
    if (!is_new || MUTANT(old_members_after_a_start)) return;
    c->replicas->dirty = true;
    placement_save_catalog(c);
}

static void carry_out_all(struct cluster *c, const struct core *map)
{
    u32 count;
    const struct core_part *const *parts = core_parts(map, &count);

    c->placement.next_at = u64_max(c->placement.next_at, c->now + count * PAUSE_PER_PARTITION);
    c->placement.op_count = 0;
    for (u32 i = 0; i < count; i++) carry_out_part(c, parts[i]);
    placement_forget_gone(c, map);
    placement_retire_noted(c);
    start_noted(c);
    for (u32 i = 0; i < parts_count(c->parts); i++)
        carry_out_settings(c, map, parts_at(c->parts, i));
}

static void carry_out_changes(struct cluster *c, const struct core *map,
                              const struct part_list *changed)
{
    if (!changed->count) return;
    for (u32 i = 0; i < changed->count; i++) carry_out_part(c, changed->items[i]);
    placement_retire_noted(c);
    start_noted_from(c, changed->items[0]->id);
    for (u32 i = 0; i < changed->count; i++)
        if (!changed->items[i]->is_chunk_group)
            carry_out_settings(c, map, parts_find(c->parts, changed->items[i]->id));
}

static void carry_out_map(struct cluster *c, const struct core *map)
{
    struct part_list changed = {0};
    bool is_partial = placement_list_changes(c, map, &changed);

    c->placement.map = map;
    c->placement.map_restarts = c->map->restarts;
    c->placement.cluster = *core_cluster(map);
    c->placement.epoch = core_cluster(map)->epoch;
    placement_look_again(c, node_list_watch_own_row(c, map));
    err e = node_list_carry_out(c, map);
    if (is_saved(c, e, "the list of members cannot be written")) keep_epoch(c, map);
    if (is_partial)
        carry_out_changes(c, map, &changed);
    else
        carry_out_all(c, map);
    mem_free((void *)changed.items);
}

static bool is_old_map(const struct cluster *c, u64 epoch)
{
    return epoch < u64_max(c->placement.epoch, c->replicas->epoch) && !MUTANT(old_map_carried_out);
}

/* The upper half of a split votes as soon as its parent has applied the split, before the map has it. */
static bool may_have_had_child(const struct cluster *c, const struct core_part *p)
{
    return p->op.kind == CORE_OP_SPLIT && p->op.begun <= c->readiness.start_epoch;
}

/* A replica that starts after the log is trusted again counts as one that never promised anything. So
 * the map must name every replica that an earlier life of this node can have had. */
bool cluster_has_all_replicas(const struct cluster *c)
{
    const struct core *map = map_newest(c->map);
    u32 count;

    if (MUTANT(lost_replica_comes_as_new)) return true;
    if (!c->placement.epoch || c->placement.epoch != map_epoch(c->map) ||
        is_old_map(c, c->placement.epoch))
        return false;
    if (!c->readiness.start_epoch || c->placement.epoch < c->readiness.start_epoch) return false;
    const struct core_part *const *parts = core_parts(map, &count);
    for (u32 i = 0; i < count; i++) {
        const struct core_member *m = parts[i]->is_chunk_group ? NULL : member_here(c, parts[i]);
        const struct replica_row *row = m ? replicas_find(c->replicas, parts[i]->id) : NULL;
        const struct partition *h = m ? parts_find(c->parts, parts[i]->id) : NULL;
        if (m && (!row || row->replica != m->replica || !h || !h->part)) return false;
        if (m && may_have_had_child(c, parts[i])) return false;
    }
    return true;
}

/* ---- upper halves of splits ---- */

void cluster_on_born(struct cluster *c, u64 parent, u64 child)
{
    c->placement.births = mem_grow(c->placement.births, c->placement.birth_count,
                                   &c->placement.birth_cap, sizeof *c->placement.births);
    c->placement.births[c->placement.birth_count++] = (struct birth){parent, child};
}

static bool has_births(const struct cluster *c)
{
    return c->placement.birth_count && !is_old_map(c, map_epoch(c->map)) && !names_old_disk(c);
}

/* The map gives this replica to an earlier disk of this node. */
static bool was_lost(const struct cluster *c, const struct core_part *p, replica_id id)
{
    for (u32 i = 0; p && i < p->member_count; i++)
        if (p->members[i].replica == id) return !is_of_this_disk(c, &p->members[i]);
    return false;
}

/* An upper half is durable here, with a marker that says all of it; the catalog and the table do
 * not know it yet. If the node stops before they do, the map names it, and the marker is found. */
static void take_births(struct cluster *c)
{
    const struct core *map = map_newest(c->map);

    if (!has_births(c)) return;
    for (u32 i = 0; i < c->placement.birth_count; i++) {
        const struct replica_row *parent = replicas_find(c->replicas,
                                                         c->placement.births[i].parent);
        u64 child = c->placement.births[i].child;
        struct partition *h = parts_find(c->parts, child);
        if (!parent || replicas_find(c->replicas, child) || (h && h->store)) continue;
        struct replica_row row = {.part = child,
                                  .replica = parent->replica,
                                  .machine = parent->machine,
                                  .started = true,
                                  .by_key = parent->by_key,
                                  .keyspace = parent->keyspace};
        /* The parent may come to the split late: a replica of this number was here by another way,
         * has voted, and went. */
        const struct core_part *p = core_part(map, child);
        row.deleting = p && was_let_go(p, row.replica) && !MUTANT(removed_replica_born_again);
        row.deleting |= was_lost(c, p ? p : core_part(map, parent->part), row.replica);
        host_place_of(child, &row.keyspace_first, &row.keyspace_count);
        replicas_add(c->replicas, &row);
    }
    c->placement.has_noted = true;
    start_noted(c);
    c->placement.birth_count = 0;
}

/* How much of its log counts, a node hears from others. So a map that is only there is none after a restart that meets nobody. */
static void keep_first_map(struct cluster *c)
{
    struct partition *core = map_core_partition(c->map);

    if (!core || !core->part || part_marker(core->part)) return;
    part_checkpoint(core->part);
    parts_touch(c->parts, core);
}

/* Another one than was carried out last. */
static bool is_new_map(const struct cluster *c)
{
    return map_epoch(c->map) != c->placement.epoch || map_newest(c->map) != c->placement.map ||
           c->map->restarts != c->placement.map_restarts;
}

void placement_turn(struct cluster *c)
{
    const struct core *map = map_newest(c->map);
    u64 epoch = map_epoch(c->map);

    take_births(c);
    note_started(c);
    placement_forget_erased(c);
    if (c->now >= c->placement.save_again_at) start_noted(c);
    if (c->now >= c->placement.look_again_at) {
        c->placement.look_again_at = NANOS_NEVER;
        c->placement.map = NULL;
    }
    if (!epoch || c->now < c->placement.next_at) return;
    if (c->placement.epoch && !is_old_map(c, epoch) && placement_note_standins(c)) {
        start_noted(c);
        placement_look_again(c, c->now + LOOK_AGAIN); /* until they may go */
    }
    if (!is_new_map(c)) return;
    keep_proof_of_first_disk(c, map);
    if (is_old_map(c, epoch)) {
        if (!c->placement.epoch) keep_ways(c, map);
        return;
    }
    c->placement.next_at = c->now + PASS_EVERY;
    carry_out_map(c, map);
    keep_first_map(c);
}

nanos placement_deadline(const struct cluster *c)
{
    nanos at = c->placement.starts_unsaved
                   ? u64_max(c->placement.save_at, c->placement.save_again_at)
                   : NANOS_NEVER;

    if (has_births(c)) return c->now;
    at = u64_min(at, c->placement.look_again_at);
    bool is_due = map_is_founded(c->map) && is_new_map(c) && !is_old_map(c, map_epoch(c->map));
    return is_due ? u64_min(at, c->placement.next_at) : at;
}
