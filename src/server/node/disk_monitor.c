/* See disk_monitor.h. */
#include "server/node/disk_monitor.h"

#include "server/node/node_state.h"
#include "wire/peer/map.h"

#define REPORT_EVERY NANOS_SEC

/* A replica stops applying entries when its store or its segment files hang, even if its log works. */
static void note_stall(struct node *n)
{
    bool stalls = n->host.disk.is_stalling || disks_is_data_in_doubt(&n->disks);

    if (stalls == n->self.disk_stalls) return;
    n->self.disk_stalls = stalls;
    if (stalls)
        self_event(&n->self, LOG_WARN, "disk stalls node=%u: nodes with faster disks should lead",
                   n->self.config.self);
    parts_touch_all(n->host.parts);
}

void disk_monitor_step(struct node *n)
{
    const struct core_cluster *cluster = n->cluster ? core_cluster(map_newest(&n->map)) : NULL;
    u64 replace_after_s = cluster ? cluster->settings[CORE_REPLACE_AFTER_S] : UINT32_MAX;
    struct disk_report report;
    struct buf rows = {0};

    sizes_step(&n->sizes, n->host.parts);
    scrub_step(n);
    disks_step(&n->disks, replace_after_s * NANOS_SEC,
               n->host.disk.lsn ? n->host.disk.began_at : 0);
    note_stall(n);
    if (!cluster || n->self.now < n->report_disks_at) return;
    n->report_disks_at = n->self.now + REPORT_EVERY;
    disks_report(&n->disks, &report);
    objects_put_displaced(n->objects, &rows);
    cluster_report_disks(n->cluster, &report, buf_str(&rows));
    buf_done(&rows);
}
