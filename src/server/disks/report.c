/* The node's directories for the planner, /v1/local and /metrics. */
#include "server/disks/disks.h"

#include "server/self/metric.h"
#include "wire/json/json.h"
#include "wire/peer/map.h"

static const char *const use_names[] = {"data", "store", "segments", "log", "chunks"};
static const char *const state_names[] = {"ok", "full", "failed"};

struct disk_total disks_chunk_total(const struct disks *d, enum disk_state worst)
{
    struct disk_total total = {0};
    bool has_separate = false;

    for (const struct node_disk *disk = d->at + DISK_CHUNKS; disk < d->at + d->count; disk++) {
        bool counts = disk->state <= worst;
        for (const struct node_disk *other = d->at + DISK_CHUNKS; counts && other < disk; other++)
            counts = other->state > worst || other->space.device != disk->space.device;
        if (!counts) continue;
        has_separate |= disks_is_separate(d, disk);
        total.used += disk->space.used_bytes;
        total.bytes += disks_capacity(d, disk);
    }
    return has_separate ? total : (struct disk_total){0};
}

static const struct node_disk *disk_of(const struct disks *d, enum disk_use use)
{
    return &d->at[disks_is_separate(d, &d->at[use]) ? use : DISK_DATA];
}

/* A replica goes into the store or into segment files, so the tighter of the two counts. */
void disks_report(const struct disks *d, struct disk_report *out)
{
    const struct node_disk *store = disk_of(d, DISK_STORE), *segments = disk_of(d, DISK_SEGMENTS);
    const struct node_disk *tightest = segments->space.free_bytes < store->space.free_bytes
                                           ? segments
                                           : store;
    struct disk_total chunks = disks_chunk_total(d, DISK_OK);

    *out = (struct disk_report){.chunk_used = chunks.used, .chunk_bytes = chunks.bytes};
    out->used = tightest->space.used_bytes;
    out->bytes = disks_capacity(d, tightest);
    for (const struct node_disk *disk = d->at; disk < d->at + DISK_CHUNKS; disk++) {
        out->has_failed |= disk->state == DISK_FAILED;
        out->evacuates |= disk->state && disks_is_overdue(d, disk->bad_since);
    }
}

/* A subdirectory of the data directory is listed only if there is something to say of it alone. */
static bool is_listed(const struct disks *d, const struct node_disk *disk)
{
    return disk->use == DISK_DATA || disk->path[0] == '/' || disks_is_separate(d, disk) ||
           disk->state == DISK_FAILED;
}

void disks_put_status(const struct disks *d, struct buf *out)
{
    buf_append_text(out, ",\"directories\":[");
    for (const struct node_disk *disk = d->at; disk < d->at + d->count; disk++) {
        bool first = true;
        if (!is_listed(d, disk)) continue;
        json_begin_element(out);
        json_put_text(out, &first, "path", str_of(disk->path));
        json_put_text(out, &first, "kind", str_of(use_names[disk->use]));
        json_put_text(out, &first, "state", str_of(state_names[disk->state]));
        json_put_number(out, &first, "disk-free", disk->space.free_bytes);
        json_put_number(out, &first, "disk-bytes", disk->space.bytes);
        buf_append_u8(out, '}');
    }
    buf_append_u8(out, ']');
}

void disks_put_metrics(const struct disks *d, struct buf *out)
{
    static const char *const gauges[][2] = {
        {"directory_size_bytes", "Size of the file system of each of the node's directories."},
        {"directory_free_bytes", "Free space on the file system of the directory."},
        {"directory_full", "1 if the directory has no space for new data."},
        {"directory_failed", "1 if the directory is not mounted, fails its probe, or hangs."}};

    for (u32 i = 0; i < ARRAY_LEN(gauges); i++) {
        metric_head(out, gauges[i][0], "gauge", gauges[i][1]);
        for (const struct node_disk *disk = d->at; disk < d->at + d->count; disk++) {
            const u64 values[] = {disk->space.bytes, disk->space.free_bytes,
                                  disk->state == DISK_FULL, disk->state == DISK_FAILED};
            if (!is_listed(d, disk)) continue;
            buf_printf(out, "quorate_%s{kind=\"%s\",path=", gauges[i][0], use_names[disk->use]);
            json_put(out, str_of(disk->path));
            buf_printf(out, "} %llu\n", (unsigned long long)values[i]);
        }
    }
}
