/* The controller works while this node leads the core: observations go to the planner, its steps
 * become commands of the core, and the leaders that groups report are written into the map. It
 * remembers only what was told to it; a new leader of the core is told again. */
#include "server/cluster/cluster_internal.h"

#include "base/hash.h"
#include "base/search.h"

#define PLAN_GAP   (100 * NANOS_MS) /* between two looks */
#define PLAN_EVERY (5 * NANOS_SEC)  /* although nothing changed */
#define SETTLE     (3 * NANOS_SEC)  /* of a new leader, before it takes silence for absence */

static void forget_groups(struct cluster *c)
{
    for (u32 i = 0; i < c->controller.group_count; i++) buf_done(&c->controller.groups[i].middle);
    c->controller.group_count = 0;
}

void controller_free(struct cluster *c)
{
    forget_groups(c);
    mem_free(c->controller.groups);
    mem_free(c->controller.node_facts);
    mem_free(c->controller.part_facts);
    mem_free(c->controller.plan);
}

/* ---- what groups report ---- */

static struct group_seen *group_of(struct cluster *c, u64 part, bool make)
{
    u32 low;

    LOWER_BOUND(low, c->controller.group_count, c->controller.groups[low].report.part < part);
    if (low < c->controller.group_count && c->controller.groups[low].report.part == part)
        return &c->controller.groups[low];
    if (!make) return NULL;
    c->controller.groups = mem_insert(c->controller.groups, low, &c->controller.group_count,
                                      &c->controller.group_cap, sizeof *c->controller.groups);
    c->controller.groups[low] = (struct group_seen){.report = {.part = part}};
    return &c->controller.groups[low];
}

/* The map here may be behind the leader of a group, which tells it once. A number below the next
 * that is in no map and is no split's child is gone for good. */
static bool may_exist(const struct core *map, u64 part)
{
    const struct core_cluster *cluster = core_cluster(map); /* NULL: nothing has come of it yet */
    u32 count;

    if (core_part(map, part)) return true;
    if (MUTANT(early_report_dropped)) return false;
    if (!cluster || !core_has_given_part_id(cluster, part)) return true;
    const struct core_part *const *parts = core_parts(map, &count);
    for (u32 i = 0; i < count; i++)
        if (parts[i]->op.kind == CORE_OP_SPLIT && parts[i]->op.other == part) return true;
    return false;
}

void controller_see(struct cluster *c, node_id from, const struct group_report *g)
{
    if (!may_exist(map_newest(c->map), g->part)) return;
    struct group_seen *s = group_of(c, g->part, true);
    if (g->term < s->report.term && !MUTANT(old_report_overtakes)) return; /* an old leader's */
    s->report = *g;
    s->from = from;
    c->controller.dirty = true;
    c->controller.unwritten_from = u64_min(c->controller.unwritten_from, g->part);
}

static u64 epoch_of(const struct cluster *c, u64 part)
{
    const struct core_part *p = core_part(map_newest(c->map), part);

    return p ? p->epoch : 0;
}

void controller_see_middle(struct cluster *c, u64 part, str key)
{
    struct group_seen *s = group_of(c, part, false);

    if (!s) return;
    s->middle_epoch = epoch_of(c, part);
    buf_clear(&s->middle);
    /* What a key begins with is a boundary, too. */
    buf_append(&s->middle, key.at, u64_min(key.len, CORE_KEY_BYTES_MAX));
    c->controller.dirty = true;
}

void controller_take(struct cluster *c, node_id from, str body)
{
    struct reader r = reader_of(body);
    struct group_report g;

    while (group_report_next(&r, &g)) controller_see(c, from, &g);
}

static bool has_replica(const struct core_part *p, u32 id)
{
    for (u32 i = 0; i < p->member_count; i++)
        if (p->members[i].replica == id) return true;
    return false;
}

/* Where each replica has a log of its own each of them leads, one that left too: any member stands for all. */
static bool is_one_of_many(const struct core *map, const struct core_part *p,
                           const struct group_report *g)
{
    return !core_part_traits(map, p)->has_leader &&
           (has_replica(p, p->leader) || !has_replica(p, g->leader));
}

/* The leaders of groups go into the map. Until all of them are there, this is gone through again
 * when something was answered. */
static void write_leaders(struct cluster *c, const struct core *map)
{
    u64 from = c->controller.unwritten_from;
    u32 first;

    if (from == UINT64_MAX || !changes_has_room(c)) return;
    c->controller.unwritten_from = UINT64_MAX;
    LOWER_BOUND(first, c->controller.group_count, c->controller.groups[first].report.part < from);
    for (u32 i = first; i < c->controller.group_count; i++) {
        const struct group_report *g = &c->controller.groups[i].report;
        const struct core_part *p = core_part(map, g->part);
        if (!p || g->term < p->leader_term || (g->term == p->leader_term && g->leader == p->leader))
            continue;
        if (is_one_of_many(map, p, g)) continue;
        c->controller.unwritten_from = u64_min(c->controller.unwritten_from, g->part);
        if (!changes_has_room(c)) return;
        if (changes_is_busy(c, g->part)) continue;
        struct core_command cmd = {
            .op = CORE_PART_LEADER, .part = g->part, .term = g->term, .replica = g->leader};
        changes_propose(c, &cmd);
    }
}

/* ---- facts ---- */

static void see_nodes(struct cluster *c, const struct core *map)
{
    struct peer_view peers[NODE_MEMBERS_MAX];
    u32 count, met = peers_view(c->peers, peers, NODE_MEMBERS_MAX);
    const struct core_node *const *nodes = core_nodes(map, &count);

    if (count > c->controller.node_cap) {
        c->controller.node_cap = count + 16;
        c->controller.node_facts = mem_resize_array(
            c->controller.node_facts, c->controller.node_cap, sizeof *c->controller.node_facts);
    }
    for (u32 i = 0; i < count; i++) {
        struct core_node_fact *f = &c->controller.node_facts[i];
        bool self = nodes[i]->id == c->self->config.self;
        *f = (struct core_node_fact){.node = nodes[i]->id,
                                     .alive = self,
                                     .full = self && self_is_full(c->self),
                                     .refuses_chunks = self && self_refuses_chunks(c->self),
                                     .slow_disk = self && host_has_slow_disk(c->host),
                                     .wrong_clock = self && host_clock_is_wrong(c->host)};
        for (u32 j = 0; j < met; j++) {
            if (peers[j].id != f->node) continue;
            f->alive = peers[j].alive;
            f->silent_ms = f->alive ? 0 : peers[j].silent / NANOS_MS;
            f->full = peers[j].status.marks & STATUS_DISK_FULL;
            f->refuses_chunks = peers[j].status.marks & STATUS_REFUSES_CHUNKS;
            f->slow_disk = peers[j].status.marks & (STATUS_DISK_SLOW | STATUS_DAMAGED);
            f->wrong_clock = peers[j].status.marks & STATUS_CLOCK_WRONG;
        }
        disk_reports_see(c, f);
    }
    c->controller.facts.nodes = c->controller.node_facts;
    c->controller.facts.node_count = count;
}

static void forget_gone(struct cluster *c)
{
    const struct core *map = map_newest(c->map);
    u32 kept = 0;

    for (u32 i = 0; i < c->controller.group_count; i++) {
        struct group_seen *s = &c->controller.groups[i];
        if (may_exist(map, s->report.part))
            c->controller.groups[kept++] = *s;
        else
            buf_done(&s->middle);
    }
    c->controller.group_count = kept;
}

static void see_parts(struct cluster *c)
{
    forget_gone(c);
    u32 count = c->controller.group_count;

    if (count > c->controller.part_cap) {
        c->controller.part_cap = count + 16;
        c->controller.part_facts = mem_resize_array(
            c->controller.part_facts, c->controller.part_cap, sizeof *c->controller.part_facts);
    }
    for (u32 i = 0; i < count; i++) {
        const struct group_report *g = &c->controller.groups[i].report;
        struct core_part_fact *f = &c->controller.part_facts[i];
        *f = (struct core_part_fact){.part = g->part,
                                     .bytes = g->bytes,
                                     .load = g->load,
                                     .caught_up_count = g->caught_up_count};
        for (u32 j = 0; j < g->caught_up_count && j < ARRAY_LEN(f->caught_up); j++)
            f->caught_up[j] = g->caught_up[j];
        const struct group_seen *s = &c->controller.groups[i];
        if (s->middle.len && s->middle_epoch == epoch_of(c, g->part))
            f->middle = buf_str(&s->middle);
    }
    c->controller.facts.parts = c->controller.part_facts;
    c->controller.facts.part_count = count;
}

const struct core_facts *cluster_facts(struct cluster *c)
{
    see_nodes(c, map_newest(c->map));
    see_parts(c);
    op_ages_see(c, map_newest(c->map), &c->controller.facts);
    return &c->controller.facts;
}

const struct move_progress *cluster_move_progress(const struct cluster *c)
{
    return c->controller.leads ? &c->controller.progress : NULL;
}

/* ---- steps ---- */

err cluster_recover(struct cluster *c, u64 part)
{
    struct partition *h = parts_find(c->parts, part);

    if (!h || !h->part) return ERR_NOT_FOUND;
    err e = part_recover(h->part);
    parts_touch(c->parts, h);
    return e;
}

bool cluster_hand_over(struct cluster *c, u64 part, u32 replica)
{
    struct frame f = {.type = FRAME_TRANSFER, .part = part};
    const struct group_seen *g = group_of(c, part, false);
    struct partition *h = parts_find(c->parts, part);
    node_id leader = g ? g->from : h ? partition_leader(h) : 0;

    if (!leader) return false;
    if (leader == c->self->config.self) {
        if (!h || !h->part || !raft_is_leader(part_raft(h->part))) return false;
        part_transfer(h->part, replica);
        parts_touch(c->parts, h);
        return true;
    }
    struct buf *out = peers_begin(c->peers, leader, &f, true);
    if (!out) return false;
    buf_append_u32(out, replica);
    peers_end(c->peers);
    return true;
}

/* How long something has waited is another number every second. */
static bool is_news(const char *said, const char *now)
{
    for (; *said && *said == *now; said++, now++) {
        if (strncmp(said, "for ", 4) || strncmp(now, "for ", 4)) continue;
        said += 3 + strspn(said + 4, "0123456789");
        now += 3 + strspn(now + 4, "0123456789");
    }
    return *said != *now;
}

/* Every plan repeats a transfer of leadership until the transfer succeeds. */
static bool needs_event(struct cluster *c, const struct core_plan_step *s)
{
    struct group_seen *g = s->kind == CORE_PLAN_TRANSFER ? group_of(c, s->part, false) : NULL;

    if (!g) return true;
    bool is_repeated = g->transfer_term == g->report.term && g->transfer_to == s->replica;
    g->transfer_term = g->report.term;
    g->transfer_to = s->replica;
    return !is_repeated;
}

static void carry_out_plan(struct cluster *c, const struct core_plan *plan)
{
    for (u32 i = 0; i < plan->count && changes_has_room(c); i++) {
        const struct core_plan_step *s = &plan->steps[i];
        struct core_command cmd;
        if (changes_is_busy(c, s->part)) continue;
        if (needs_event(c, s)) self_event(c->self, LOG_INFO, EVENT_PLAN_PREFIX "%s", s->reason);
        if (s->kind == CORE_PLAN_MOVE)
            move_progress_start(&c->controller.progress, s->weight, c->now);
        if (!core_plan_command(s, &cmd))
            cluster_hand_over(c, s->part, s->replica);
        else
            changes_propose(c, &cmd);
    }
    if (plan->blocked_count && is_news(c->controller.said, plan->blocked[0])) {
        memcpy(c->controller.said, plan->blocked[0], sizeof c->controller.said);
        env_log(c->env, LOG_WARN, "plan: %s", plan->blocked[0]);
    }
}

/* A disk that fills up, or has space again, is worth a plan at once. */
static void watch_disks(struct cluster *c)
{
    u64 full = 0;

    if (c->now < c->controller.disks_at) return;
    c->controller.disks_at = c->now + PLAN_GAP;
    see_nodes(c, map_newest(c->map));
    for (u32 i = 0; i < c->controller.facts.node_count; i++)
        if (c->controller.node_facts[i].full)
            full = hash_mix(full, c->controller.node_facts[i].node);
    c->controller.dirty |= full != c->controller.disks_full;
    c->controller.disks_full = full;
}

/* A plan has its time, and comes earlier when something has changed. */
static bool is_due(const struct cluster *c, u64 epoch)
{
    if (c->now < c->controller.next_at) return false;
    return c->now >= c->controller.plan_by || c->controller.dirty ||
           epoch != c->controller.planned_epoch;
}

/* Reports are kept: a node that heard of this leader before its first turn has told it already,
 * and will not again. */
static void begin_leading(struct cluster *c, u64 term)
{
    c->controller.leads = true;
    c->controller.term = term;
    if (MUTANT(new_core_leader_forgets_reports)) forget_groups(c);
    c->controller.unwritten_from = 0;
    c->controller.said[0] = 0;
    c->controller.progress = (struct move_progress){0};
    c->controller.plan_by = c->controller.next_at = c->now + SETTLE;
}

void controller_turn(struct cluster *c)
{
    const struct core *map = map_newest(c->map);
    struct partition *h = map_core_partition(c->map);
    u64 epoch = map_epoch(c->map);

    if (!map_leads_core(c->map) || !epoch || map != map_core_here(c->map)) {
        /* Nodes report once per term, so a leader whose replica is behind the map keeps them. */
        if (c->controller.term && !map_leads_core(c->map)) {
            forget_groups(c);
            c->controller.term = 0;
        }
        c->controller.leads = false;
        return;
    }
    u64 term = raft_term(part_raft(h->part));
    if (!c->controller.leads || c->controller.term != term) begin_leading(c, term);
    write_leaders(c, map);
    watch_disks(c);
    if (!is_due(c, epoch)) return;
    c->controller.next_at = c->now + PLAN_GAP;
    if (!list_is_empty(&c->changes.busy)) return;
    c->controller.plan_by = c->now + PLAN_EVERY;
    c->controller.dirty = false;
    c->controller.unwritten_from = 0; /* the map may have changed otherwise */
    c->controller.planned_epoch = epoch;
    core_plan_make(map, cluster_facts(c), c->controller.plan);
    move_progress_see_plan(&c->controller.progress, c->controller.plan, c->now);
    carry_out_plan(c, c->controller.plan);
}

nanos controller_deadline(const struct cluster *c)
{
    if (!c->controller.leads) return NANOS_NEVER;
    if (c->controller.dirty || map_epoch(c->map) != c->controller.planned_epoch)
        return c->controller.next_at;
    return u64_max(c->controller.plan_by, c->controller.next_at);
}
