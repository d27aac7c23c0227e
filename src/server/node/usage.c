/* See usage.h. */
#include "server/node/usage.h"

#include "base/search.h"
#include "model/core/hidden.h"
#include "replica/part/space.h"
#include "replica/part/status.h"
#include "server/node/node_state.h"
#include "server/self/metric.h"

#define USAGE_LEVEL  4
#define REPEAT_EVERY (2 * NANOS_SEC) /* unchanged sizes, for nodes that have missed them */
#define FRAME_BYTES  (256 * KIB)

void usage_done(struct usage *u)
{
    mem_free(u->rows);
    buf_done(&u->news);
}

/* NULL: there is no map with quotas yet. */
static const struct core *map_of(const struct node *n)
{
    const struct core *map = n->cluster ? map_newest(&n->map) : NULL;

    return map && core_cluster(map) && core_cluster(map)->version >= USAGE_LEVEL ? map : NULL;
}

/* ---- The sizes ---- */

static u32 place_of(const struct usage *u, u64 part)
{
    u32 at;

    LOWER_BOUND(at, u->count, u->rows[at].part < part);
    return at;
}

const struct usage_report *usage_of_partition(const struct usage *u, u64 part)
{
    u32 at = place_of(u, part);

    return at < u->count && u->rows[at].part == part ? &u->rows[at] : NULL;
}

/* True: the row has changed. */
static bool note(struct usage *u, struct usage_report row)
{
    const struct usage_report *old = usage_of_partition(u, row.part);
    u32 at = place_of(u, row.part);

    if (row.usage == UINT64_MAX) row.usage = old ? old->usage : 0;
    if (old && old->bytes == row.bytes && old->usage == row.usage) return false;
    if (!old) u->rows = mem_insert(u->rows, at, &u->count, &u->cap, sizeof row);
    u->rows[at] = row;
    return true;
}

static void forget_dropped(struct usage *u, const struct core *map)
{
    u32 kept = 0;

    for (u32 i = 0; i < u->count; i++)
        if (core_part(map, u->rows[i].part)) u->rows[kept++] = u->rows[i];
    u->count = kept;
}

u64 usage_of_keyspace(const struct node *n, const struct core_keyspace *k)
{
    u64 sum = 0;

    for (u32 i = 0; i < k->part_count; i++) {
        const struct usage_report *row = usage_of_partition(&n->space.usage, k->parts[i]->id);
        if (row) sum += row->usage;
    }
    return sum;
}

/* ---- Between nodes ---- */

/* In a leaderless engine each member leads its own log, and so judges by its own copy. */
static struct part *led_here(struct node *n, const struct core_part *p)
{
    for (const struct core_member *m = p->members; m < p->members + p->member_count; m++) {
        if (m->node != n->self.config.self || m->replica == p->op.in) continue;
        struct partition *h = parts_find(n->host.parts, p->id);
        return h && h->part && raft_is_leader(part_raft(h->part)) ? h->part : NULL;
    }
    return NULL;
}

void usage_on_frame(struct node *n, str body)
{
    const struct core *map = map_of(n);
    struct usage_report row;

    for (struct reader r = reader_of(body); map && usage_report_next(&r, &row);) {
        const struct core_part *p = core_part(map, row.part);
        if (p && !led_here(n, p)) note(&n->space.usage, row);
    }
}

static void send_news(struct node *n)
{
    struct buf *news = &n->space.usage.news;
    struct peer_view peers[NODE_MEMBERS_MAX];
    const struct frame f = {.type = FRAME_USAGE};

    for (u32 i = news->len ? peers_view(n->peers, peers, NODE_MEMBERS_MAX) : 0; i-- > 0;) {
        struct buf *out = peers[i].alive ? peers_begin(n->peers, peers[i].id, &f, true) : NULL;
        if (!out) continue;
        buf_append_str(out, buf_str(news));
        peers_end(n->peers);
    }
    buf_clear(news);
}

static bool has_full_member(const struct node *n, const struct core_part *p)
{
    for (u32 i = 0; i < p->member_count; i++)
        if (self_knows_full(&n->self, p->members[i].node)) return true;
    return false;
}

static void report(struct node *n, const struct core_part *p)
{
    struct usage *u = &n->space.usage;
    struct part *replica = led_here(n, p);

    if (!replica) return;
    struct usage_report row = {p->id, part_bytes(replica), part_usage(replica)};
    if (note(u, row) || n->self.now >= u->repeat_at) usage_report_encode(&row, &u->news);
    if (u->news.len >= FRAME_BYTES) send_news(n);
}

/* ---- The verdict ---- */

static bool update_keyspace(struct node *n, const struct core_keyspace *k)
{
    u64 quota = k->settings[CORE_DISK_QUOTA];
    bool has_changed = false;

    for (u32 i = 0; i < k->part_count; i++)
        if (quota || has_full_member(n, k->parts[i])) report(n, k->parts[i]);
    bool is_over = quota && !core_is_guarded(k) && usage_of_keyspace(n, k) >= quota;
    for (u32 i = 0; i < k->part_count; i++) {
        struct partition *h = parts_way(n->host.parts, k->parts[i]->id);
        if (!h) continue;
        has_changed |= h->has_quota != (quota > 0) || h->is_over_quota != is_over;
        h->has_quota = quota > 0;
        h->is_over_quota = is_over;
    }
    return has_changed;
}

bool usage_update(struct node *n)
{
    struct usage *u = &n->space.usage;
    const struct core *map = map_of(n);
    u32 count;

    if (!map) return false;
    bool is_new = u->epoch != core_cluster(map)->epoch;
    if (LIKELY(!is_new && !u->has_quotas && !n->self.full_nodes.count)) return false;
    bool visits_all = n->self.full_nodes.count || (is_new && u->has_quotas);
    bool repeats = n->self.now >= u->repeat_at, has_changed = false;
    const struct core_keyspace *const *all = core_keyspaces(map, &count);
    if (is_new) forget_dropped(u, map);
    u->epoch = core_cluster(map)->epoch;
    u->has_quotas = false;
    for (u32 i = 0; i < count; i++) {
        bool has_quota = all[i]->settings[CORE_DISK_QUOTA];
        if (has_quota || visits_all) has_changed |= update_keyspace(n, all[i]);
        u->has_quotas |= has_quota;
    }
    send_news(n);
    if (repeats) u->repeat_at = n->self.now + REPEAT_EVERY;
    return has_changed || (u->has_quotas && (is_new || repeats)); /* for new replicas */
}

void usage_metrics(const struct node *n, struct buf *out)
{
    const struct core *map = map_of(n);
    u32 count = 0;
    const struct core_keyspace *const *all = map ? core_keyspaces(map, &count) : NULL;

    metric_head(
        out, "disk_quota_used_ratio", "gauge",
        "The data of each keyspace, topic and bucket with a disk-quota, as a share of that quota.");
    for (u32 i = 0; i < count; i++) {
        u64 quota = all[i]->settings[CORE_DISK_QUOTA];
        if (!quota) continue;
        struct core_text label = core_keyspace_label(all[i]);
        buf_printf(out, "quorate_disk_quota_used_ratio{keyspace=\"%.*s\"} %.4f\n",
                   STR_ARG(core_str(&label)), (double)usage_of_keyspace(n, all[i]) / (double)quota);
    }
}
