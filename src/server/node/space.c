/* A disk without space, as the whole node sees it. The others are told, so that they lead in its place; it takes part again
 * by itself when there is space. */
#include "server/node/space.h"

#include "server/node/node_state.h"
#include "server/node/segment_metrics.h"

/* Partitions write only what finds room in the log that there is. */
static void tell_parts(struct node *n, bool full)
{
    if (full == n->space.log_full) return;
    n->space.log_full = full;
    for (u32 i = 0; i < parts_count(n->host.parts); i++)
        if (parts_at(n->host.parts, i)->part) part_on_disk_full(parts_at(n->host.parts, i)->part, full);
    parts_touch_all(n->host.parts);
}

static void tell_others(struct node *n, bool full)
{
    n->space.was_full = full;
    n->next_status_at = 0; /* they hear of it before its groups have other leaders */
    self_event(&n->self, full ? LOG_ERROR : LOG_INFO,
               full
                   ? "disk full: other nodes take over leadership from node %u until there is space"
                   : "disk has space again: node %u resumes normal operation",
               n->self.config.self);
}

/* ---- the reserve ---- */

static void run_reserving(struct env_job *job)
{
    const struct node *n = job->owner;
    env_reserve(n->self.env, n->self.config.reserve_bytes);
}

static void on_reserved(struct env_job *job) { job->run = NULL; }

void space_begin(struct node *n)
{
    if (n->space.job.run) return; /* under way */
    n->space.job = (struct env_job){.run = run_reserving, .done = on_reserved, .owner = n};
    list_init(&n->space.job.link);
    env_job_submit(n->self.env, &n->space.job);
}

/* ---- the turn ---- */

void space_turn(struct node *n)
{
    const struct wal_stats *log = wal_stats(n->host.wal);

    tell_parts(n, log->full);
    if (log->full || log->held) self_note_full(&n->self);
    if (self_is_full(&n->self) == n->space.was_full) return;
    tell_others(n, self_is_full(&n->self));
    if (!n->space.was_full) space_begin(n); /* some of the reserve may be gone */
}

static void put_node(struct buf *out, node_id id, bool full)
{
    buf_printf(out, "quorate_node_disk_full{node=\"%u\"} %u\n", id, full);
}

void space_metrics(const struct node *n, struct buf *out)
{
    struct peer_view peers[NODE_MEMBERS_MAX];
    u32 count = peers_view(n->peers, peers, NODE_MEMBERS_MAX);

    buf_append_text(out, "# HELP quorate_node_disk_full 1 for each node that reports a full disk.\n"
                         "# TYPE quorate_node_disk_full gauge\n");
    put_node(out, n->self.config.self, self_is_full(&n->self));
    for (u32 i = 0; i < count; i++) put_node(out, peers[i].id, peers[i].alive && peers[i].status.marks & STATUS_DISK_FULL);
    segment_metrics(parts_segment_pool(n->host.parts), out);
}
