/* Reports to the leader of the core about the groups that are led here. They hold only what changed
 * since the last one, so groups at rest cost nothing on the wire; and only groups that took a turn
 * since are looked at, so they cost nothing here: whatever there is to tell of a group comes of a
 * turn of it. */
#include "replica/part/reshape.h"
#include "replica/part/status.h"
#include "server/cluster/cluster_internal.h"

#include "base/search.h"

#define LOOK_EVERY   (250 * NANOS_MS)
#define MIDDLE_EVERY NANOS_SEC
#define IN_REACH     1024 /* entries: a replica so little behind does not hold writes up */
#define BODY_BYTES   (256 * KIB)
#define LOAD_LEAST   100 /* requests per second that are worth a report */

/* The row of a group, made if there is none. */
static struct group_told *group_of(struct cluster *c, u64 part)
{
    u32 low;

    LOWER_BOUND(low, c->reports.group_count, c->reports.groups[low].told.part < part);
    if (low < c->reports.group_count && c->reports.groups[low].told.part == part)
        return &c->reports.groups[low];
    c->reports.groups = mem_insert(c->reports.groups, low, &c->reports.group_count,
                                   &c->reports.group_cap, sizeof *c->reports.groups);
    c->reports.groups[low] = (struct group_told){.told = {.part = part}};
    return &c->reports.groups[low];
}

/* ---- what there is to tell of a group ---- */

/* Evened over a few looks. All requests since the group was looked at came since the latest. */
static void measure_load(struct cluster *c, struct group_told *g, struct part *p)
{
    const struct part_stats *s = part_stats(p);
    u64 requests = s->proposed + s->reads_lease + s->reads_index, more = requests - g->requests;
    nanos since = c->now - c->reports.looked_at;

    if (g->is_counted && since && requests >= g->requests)
        g->load = (3 * g->load + more * NANOS_SEC / since) / 4;
    g->requests = requests;
    g->is_counted = true;
}

static void find_caught_up(struct part *p, struct group_report *g)
{
    struct raft *r = part_raft(p);
    const struct raft_config *config = raft_config(r);
    u64 last = raft_last(r).index;

    for (u32 i = 0; i < config->count && g->caught_up_count < REPORT_CAUGHT_UP_MAX; i++) {
        struct raft_peer_status s;
        replica_id id = config->members[i].id;
        bool near = id == g->leader;
        if (!near && raft_peer_status(r, id, &s))
            near = !s.impaired && s.state != 2 && s.match > 0 &&
                   (s.caught_up || s.match + IN_REACH >= last);
        if (near) g->caught_up[g->caught_up_count++] = id;
    }
}

static struct group_report report_of(u64 id, struct part *p, u64 load)
{
    struct raft *r = part_raft(p);
    struct group_report g = {.part = id,
                             .term = raft_term(r),
                             .leader = raft_leader(r),
                             .bytes = part_bytes(p),
                             .load = load};
    find_caught_up(p, &g);
    return g;
}

static bool differs(u64 a, u64 b, u64 least)
{
    u64 gap = a > b ? a - b : b - a;
    return gap > least && gap > a / 16;
}

/* A gap that a split or a merge may depend on, which are of any size. */
static u64 least_gap(u64 least, u64 setting)
{
    return setting ? u64_min(least, setting / 16) : least;
}

bool reports_is_news(const u64 *settings, const struct group_report *g,
                     const struct group_report *told)
{
    u64 bytes = least_gap(least_gap(MIB, settings[CORE_SPLIT_BYTES]), settings[CORE_MERGE_BYTES]);

    if (g->term != told->term || g->leader != told->leader ||
        g->caught_up_count != told->caught_up_count)
        return true;
    if (memcmp(g->caught_up, told->caught_up, sizeof g->caught_up)) return true;
    return differs(g->bytes, told->bytes, bytes) ||
           differs(g->load, told->load, least_gap(LOAD_LEAST, settings[CORE_SPLIT_LOAD]));
}

/* A range that is too large or too busy is to be split: its middle is told, now and then. */
static bool tell_middle(struct cluster *c, struct group_told *g, struct part *p,
                        const struct group_report *now)
{
    const u64 *settings = core_cluster(map_newest(c->map))->settings;
    struct frame f = {.type = FRAME_MIDDLE, .part = now->part};
    u64 load = settings[CORE_SPLIT_LOAD];
    const struct span *span = part_span(p);
    node_id to = c->reports.to;
    struct buf key = {0};

    if (!span || !span->by_key) return false;
    bool is_large = now->bytes > settings[CORE_SPLIT_BYTES];
    bool is_busy = !is_large && load && now->load > load;
    if (!is_busy) part_end_load_sample(p);
    if (!is_large && !is_busy) return false;
    if (c->now < g->middle_at + (part_is_suspended(p) ? 10 * MIDDLE_EVERY : 0)) return true;
    g->middle_at = c->now + MIDDLE_EVERY;
    if (is_busy) part_load_middle(p, now->load, &key);
    err e = is_large ? part_middle(p, &key) : OK;
    if (!e && key.len && to == c->self->config.self) {
        controller_see_middle(c, now->part, buf_str(&key));
    } else if (!e && key.len) {
        struct buf *out = peers_begin(c->peers, to, &f, true);
        if (out) buf_append_str(out, buf_str(&key));
        if (out) peers_end(c->peers);
    }
    buf_done(&key);
    return true;
}

/* True: look at the group again without a turn: its load has to fade, or it has to be split. */
static bool tell_group(struct cluster *c, u64 id, struct part *p)
{
    struct group_told *g = group_of(c, id);
    node_id self = c->self->config.self;

    if (!p || !raft_is_leader(part_raft(p))) {
        if (p) part_end_load_sample(p);
        g->load = 0;
        g->is_counted = false;
        return false;
    }
    measure_load(c, g, p);
    struct group_report now = report_of(id, p, g->load);
    bool is_large = tell_middle(c, g, p, &now);
    if (reports_is_news(core_cluster(map_newest(c->map))->settings, &now, &g->told)) {
        g->told = now;
        if (c->reports.to == self)
            controller_see(c, self, &now);
        else
            group_report_encode(&now, &c->reports.body);
    }
    return g->load || is_large;
}

/* ---- to whom ---- */

/* The term in which the core is led. A node without a replica of it learns that from the map, where
 * each leader writes itself. */
static u64 core_term(const struct cluster *c)
{
    const struct partition *own = map_core_partition(c->map);
    const struct core_part *told = core_part(map_newest(c->map), PART_CORE);

    if (own && own->part) return raft_term(part_raft(own->part));
    return told && !MUTANT(new_core_leader_not_told) ? told->leader_term : 0;
}

/* Without a replica the gateway only guesses the leader, from which node answered it last. No reply
 * to a report would correct a wrong guess. */
static node_id core_leader(const struct cluster *c)
{
    const struct partition *own = map_core_partition(c->map);
    const struct core *map = map_newest(c->map);
    const struct core_part *told = map && !(own && own->part) ? core_part(map, PART_CORE) : NULL;

    return told && told->leader ? core_part_leader_node(told) : map_core_leader(c->map);
}

static void forget_gone(struct cluster *c)
{
    struct group_told *groups = c->reports.groups;
    u32 kept = 0;

    for (u32 i = 0; i < c->reports.group_count; i++)
        if (parts_find(c->parts, groups[i].told.part)) groups[kept++] = groups[i];
    c->reports.group_count = kept;
}

void reports_forget(struct cluster *c)
{
    forget_gone(c);
    for (u32 i = 0; i < c->reports.group_count; i++) {
        struct group_report *told = &c->reports.groups[i].told;
        *told = (struct group_report){.part = told->part};
    }
    for (u32 i = 0; i < parts_count(c->parts); i++)
        parts_note_worked(c->parts, parts_at(c->parts, i));
}

static bool send_reports(struct cluster *c, node_id to)
{
    struct frame f = {.type = FRAME_REPORT};
    struct buf *out = peers_begin(c->peers, to, &f, true);

    if (!out) return false;
    buf_append_str(out, buf_str(&c->reports.body));
    peers_end(c->peers);
    return true;
}

void cluster_report_chunk_groups(struct cluster *c, const struct group_report *reports, u32 count)
{
    node_id to = core_leader(c), self = c->self->config.self;

    buf_clear(&c->reports.body);
    for (u32 i = 0; i < count; i++)
        if (to == self)
            controller_see(c, self, &reports[i]);
        else
            group_report_encode(&reports[i], &c->reports.body);
    if (to && c->reports.body.len) send_reports(c, to);
}

void reports_turn(struct cluster *c)
{
    struct list batch;

    if (c->now < c->reports.next_at) return;
    c->reports.next_at = c->now + LOOK_EVERY;
    node_id to = core_leader(c);
    u64 term = core_term(c);
    if (!to || !map_is_founded(c->map)) return;
    if (to != c->reports.to || term != c->reports.to_term) reports_forget(c); /* it knows nothing */
    if (c->reports.group_count > parts_count(c->parts)) forget_gone(c);
    c->reports.to = to;
    c->reports.to_term = term;
    buf_clear(&c->reports.body);
    list_init(&batch);
    list_splice(&batch, parts_worked(c->parts));
    for (struct list *l; c->reports.body.len < BODY_BYTES && (l = list_first(&batch));) {
        struct partition *h = CONTAINER_OF(l, struct partition, worked);
        list_remove(l);
        parts_hold(c->parts, h);
        if (tell_group(c, h->id, h->part)) parts_note_worked(c->parts, h);
    }
    list_splice(parts_worked(c->parts), &batch);
    c->reports.looked_at = c->now;
    if (c->reports.body.len && !send_reports(c, to)) reports_forget(c);
}
