/* What the nodes report of their disks, as facts for the planner. Each node gets the figures, and
 * only the metadata leader gets the displaced members. Each report replaces the previous one. */
#include "server/cluster/cluster_internal.h"

#include <stdlib.h>

#define DISKS_LEVEL 4

struct disks_seen {
    node_id node;
    struct disk_report report;
    struct core_displaced *displaced;
    u32 count, cap;
};

static bool nodes_report(const struct cluster *c)
{
    const struct core_cluster *cluster = core_cluster(map_newest(c->map));

    return cluster && cluster->version >= DISKS_LEVEL;
}

static struct disks_seen *find(const struct cluster *c, node_id node)
{
    for (u32 i = 0; i < c->disks.count; i++)
        if (c->disks.seen[i].node == node) return &c->disks.seen[i];
    return NULL;
}

static int by_partition(const void *a, const void *b)
{
    const struct core_displaced *x = a, *y = b;

    return (x->part > y->part) - (x->part < y->part);
}

void disk_reports_take(struct cluster *c, node_id from, str body)
{
    struct reader r = reader_of(body);
    struct disks_seen *s = find(c, from);
    struct disk_report report;
    struct disk_report_row row;

    if (!disk_report_decode(&r, &report)) return;
    c->controller.dirty |= !s || report.evacuates || reader_left(&r);
    if (!s) {
        c->disks.seen = mem_grow(c->disks.seen, c->disks.count, &c->disks.cap, sizeof *s);
        s = &c->disks.seen[c->disks.count++];
        *s = (struct disks_seen){.node = from};
    }
    s->report = report;
    for (s->count = 0; s->count < DISK_REPORT_ROWS_MAX && disk_report_row_next(&r, &row);) {
        s->displaced = mem_grow(s->displaced, s->count, &s->cap, sizeof *s->displaced);
        s->displaced[s->count++] = (struct core_displaced){row.part, row.replica, row.has_failed};
    }
    if (s->count) qsort(s->displaced, s->count, sizeof *s->displaced, by_partition);
}

void cluster_report_disks(struct cluster *c, const struct disk_report *report, str rows)
{
    struct peer_view peers[NODE_MEMBERS_MAX];
    struct buf body = {0};

    if (!nodes_report(c)) return;
    disk_report_encode(report, &body);
    size_t without_rows = body.len;
    buf_append_str(&body, rows);
    disk_reports_take(c, c->self->config.self, buf_str(&body));
    for (u32 i = peers_view(c->peers, peers, NODE_MEMBERS_MAX); i-- > 0;) {
        struct frame f = {.type = FRAME_DISKS};
        struct buf *out = peers[i].alive ? peers_begin(c->peers, peers[i].id, &f, true) : NULL;
        if (!out) continue;
        buf_append(out, buf_bytes(&body), peers[i].id == c->reports.to ? body.len : without_rows);
        peers_end(c->peers);
    }
    buf_done(&body);
}

void disk_reports_see(const struct cluster *c, struct core_node_fact *f)
{
    const struct disks_seen *s = find(c, f->node);

    f->busy = f->alive && (s ? s->report.has_failed : nodes_report(c));
    if (!s) return;
    f->disk_used = s->report.used;
    f->disk_bytes = s->report.bytes;
    f->chunk_disk_used = s->report.chunk_used;
    f->chunk_disk_bytes = s->report.chunk_bytes;
    f->evacuates = s->report.evacuates;
    f->displaced = s->displaced;
    f->displaced_count = s->count;
}

void disk_reports_free(struct cluster *c)
{
    for (u32 i = 0; i < c->disks.count; i++) mem_free(c->disks.seen[i].displaced);
    mem_free(c->disks.seen);
}
