/* What this node knows of its fragments, for /v1/local and /metrics. */
#include "server/objects/objects_internal.h"

#include "model/bucket/machine.h"
#include "server/peers/peers.h"
#include "server/self/metric.h"
#include "wire/json/json.h"

/* A member that has gone since the latest pass counts at once. */
static i32 spare_members(const struct objects *o, const struct core *map, const struct core_part *p)
{
    i32 spare = -core_code_of(core_keyspace(map, p->keyspace)).data;

    for (u32 i = 0; i < p->member_count; i++) {
        const struct core_member *m = &p->members[i];
        spare += m->role == CORE_VOTER && !core_member_is_given_up(map, m) &&
                 (m->node == o->self->config.self || peers_is_connected(o->node.peers, m->node));
    }
    return spare;
}

static void add_member(const struct objects *o, const struct core *map, const struct member *m,
                       struct objects_status *out)
{
    const struct core_part *p = m->is_current ? core_part(map, m->dir.group) : NULL;

    out->fragments += m->state.fragments;
    out->bytes += m->state.bytes;
    if (!p) return;
    out->groups++;
    if (p->op.in == m->dir.replica) {
        out->groups_arriving++;
        return;
    }
    out->groups_unknown += !m->health.is_known;
    out->groups_repairing += m->health.degraded || m->suspect_count || m->gap.is_open;
    out->chunks_degraded += m->health.degraded;
    out->chunks_lost += u64_max(m->health.lost, m->audit.absent);
    if (m->state.fragments && spare_members(o, map, p) < out->least_spare)
        out->least_spare = spare_members(o, map, p);
    if (m->health.is_known && m->health.least_spare < out->least_spare)
        out->least_spare = m->health.least_spare;
}

void objects_status(const struct objects *o, struct objects_status *out)
{
    const struct core *map = objects_newest_map(o);

    *out = (struct objects_status){.least_spare = INT32_MAX, .is_full = o->members.is_full};
    for (const struct list *at = o->members.all.next; map && at != &o->members.all; at = at->next)
        add_member(o, map, CONTAINER_OF(at, struct member, link), out);
}

static struct bucket_counts count_led_rows(const struct objects *o)
{
    struct bucket_counts all = {0}, one;

    for (u32 i = 0; i < parts_count(o->node.parts); i++) {
        const struct partition *h = parts_at(o->node.parts, i);
        if (!h->part || !bucket_machine_counts(part_machine(h->part), &one)) continue;
        if (!raft_is_leader(part_raft(h->part))) continue;
        all.objects += one.objects;
        all.uploads += one.uploads;
        all.garbage += one.garbage;
    }
    return all;
}

void objects_put_status(const struct objects *o, struct buf *out)
{
    struct objects_status s;
    bool first = true;

    disks_put_status(o->node.disks, out);
    if (!objects_are_in_use(o)) return;
    struct bucket_counts led = count_led_rows(o);
    objects_status(o, &s);
    buf_append_text(out, ",\"objects\":{");
    json_put_number(out, &first, "objects-led", led.objects);
    json_put_number(out, &first, "uploads-led", led.uploads);
    json_put_number(out, &first, "garbage-led", led.garbage);
    json_put_number(out, &first, "groups", s.groups);
    json_put_number(out, &first, "groups-unknown", s.groups_unknown);
    json_put_number(out, &first, "groups-repairing", s.groups_repairing);
    json_put_number(out, &first, "groups-arriving", s.groups_arriving);
    json_put_number(out, &first, "fragments", s.fragments);
    json_put_number(out, &first, "bytes", s.bytes);
    json_put_number(out, &first, "chunks-degraded", s.chunks_degraded);
    json_put_number(out, &first, "chunks-lost", s.chunks_lost);
    json_put_bool(out, &first, "full", s.is_full);
    if (s.least_spare != INT32_MAX) buf_printf(out, ",\"least-spare\":%d", s.least_spare);
    buf_append_u8(out, '}');
}

void objects_put_metrics(const struct objects *o, struct buf *out)
{
    struct objects_status s;

    if (!objects_are_in_use(o)) return;
    const struct objects_counters *c = &o->counters;
    struct bucket_counts led = count_led_rows(o);
    objects_status(o, &s);
    const struct {
        void (*put)(struct buf *out, const char *name, const char *help, u64 value);
        const char *name, *help;
        u64 value;
    } rows[] = {
        {metric_gauge, "objects", "Objects in the partitions of buckets that this node leads.",
         led.objects},
        {metric_gauge, "objects_uploads", "Open multipart uploads in those partitions.",
         led.uploads},
        {metric_gauge, "objects_garbage_blobs",
         "Blobs in those partitions that are being written, or wait for deletion.", led.garbage},
        {metric_counter, "objects_collected_blobs_total",
         "Blobs that the garbage collector has deleted.", c->collected},
        {metric_gauge, "objects_memory_bytes",
         "Memory reserved for transfers and for requests to fragments.",
         o->memory.granted + o->memory.parked + o->serving_bytes},
        {metric_counter, "objects_memory_refusals_total",
         "Transfers and requests to fragments that found no memory.", c->memory_refusals},
        {metric_gauge, "chunk_groups", "Chunk groups of which this node is a member.", s.groups},
        {metric_gauge, "chunk_groups_repairing", "Those with a chunk that lacks a fragment.",
         s.groups_repairing},
        {metric_gauge, "chunk_groups_arriving", "Those that are moving to this node.",
         s.groups_arriving},
        {metric_gauge, "chunk_fragments", "Fragment files on this node.", s.fragments},
        {metric_gauge, "chunk_fragment_bytes", "Their size; an estimate after a restart.", s.bytes},
        {metric_gauge, "chunks_degraded",
         "Chunks in this node's groups that lack a fragment on a reachable member.",
         s.chunks_degraded},
        {metric_gauge, "chunks_lost",
         "Chunks with too few intact fragments to rebuild this node's.", s.chunks_lost},
        {metric_gauge, "chunk_disk_full", "1 if the latest write of a fragment found no space.",
         s.is_full},
        {metric_counter, "chunk_written_bytes_total",
         "Data that this node has coded and sent to chunk groups.", c->written_bytes},
        {metric_counter, "chunk_read_bytes_total", "Data that this node has fetched and decoded.",
         c->read_bytes},
        {metric_counter, "chunk_short_writes_total",
         "Chunks that did not reach all members of their group.", c->short_writes},
        {metric_counter, "chunk_degraded_reads_total",
         "Reads that went around a missing or damaged fragment.", c->degraded_reads},
        {metric_counter, "chunk_failed_reads_total", "Reads that found too few fragments.",
         c->failed_reads},
        {metric_counter, "chunk_damaged_fragments_total",
         "Times that a fragment of this node was found damaged.", c->damaged},
        {metric_counter, "chunk_rebuilt_fragments_total",
         "Fragments that repairs and moves have written here.", c->rebuilt},
        {metric_counter, "chunk_rebuilt_bytes_total", "Their bytes.", c->rebuilt_bytes},
        {metric_counter, "chunk_orphans_deleted_total",
         "Fragments that were deleted because no object knows them.", c->orphans},
        {metric_counter, "chunk_verified_bytes_total", "Bytes that scrubbing and checks have read.",
         c->scrubbed_bytes},
    };

    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        rows[i].put(out, rows[i].name, rows[i].help, rows[i].value);
}
