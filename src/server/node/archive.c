/* See archive.h. */
#include "server/node/archive.h"

#include "model/bucket/backup.h"
#include "model/bucket/machine.h"
#include "model/core/definitions.h"
#include "model/core/rewrite.h"
#include "model/kv/redis/machine.h"
#include "model/kv/redis/rounds.h"
#include "model/kv/redis/subjects.h"
#include "replica/part/image.h"
#include "replica/part/preempt.h"
#include "replica/part/reshape.h"
#include "replica/part/status.h"
#include "server/cluster/backup_schedule.h"
#include "server/node/node_state.h"

#define HOLD_MAX       NANOS_SEC
#define IMAGE_PATIENCE (30 * NANOS_SEC) /* without a status that names the image */
#define DRAIN_PATIENCE (20 * NANOS_SEC) /* a purge waits so long for the agent */

enum { TAILS_MAX = 8 };

struct archive_schedule {
    struct core_text name;
    u64 backlog_bytes;
    struct buf status; /* empty: the agent has sent none */
    struct wal_cursor archived;
};

struct open_image {
    u64 id, part, index_min;
    nanos until;
    bool has_blobs;
    struct part_image *image; /* NULL: it waits for a checkpoint */
};

/* ---- Schedules, and the retention of the log ---- */

static struct archive_schedule *find_schedule(const struct node_archive *a, str name)
{
    for (u32 i = 0; i < a->schedule_count; i++)
        if (str_equal(core_str(&a->schedules[i].name), name)) return &a->schedules[i];
    return NULL;
}

static void free_schedules(struct node_archive *a)
{
    for (u32 i = 0; i < a->schedule_count; i++) buf_done(&a->schedules[i].status);
    mem_free(a->schedules);
}

static void follow_map(struct node_archive *a, const struct core *map)
{
    u32 count, kept = 0;
    const struct core_definition *const *all = core_definitions(map, CORE_KEYSPACE, &count);
    struct archive_schedule *schedules = count ? mem_zalloc_array(count, sizeof *schedules) : NULL;
    struct backup_schedule s;

    for (u32 i = 0; i < count; i++) {
        if (all[i]->kind != CORE_SCHEDULE || !schedule_decode(all[i]->text, &s) || !s.archive)
            continue;
        struct archive_schedule *old = find_schedule(a, core_str(&all[i]->name));
        if (old) schedules[kept] = *old;
        if (old) old->status = (struct buf){0};
        schedules[kept].name = all[i]->name;
        schedules[kept++].backlog_bytes = s.backlog_bytes;
    }
    free_schedules(a);
    a->schedules = schedules;
    a->schedule_count = kept;
    a->epoch = core_cluster(map)->epoch;
}

static void retain_log(struct node *n)
{
    struct node_archive *a = &n->archive;
    u64 log = wal_durable_cursor(n->host.wal).log, from = UINT64_MAX, bytes_max = 0;

    for (const struct archive_schedule *s = a->schedules; s < a->schedules + a->schedule_count;
         s++) {
        from = u64_min(from, s->archived.log == log ? s->archived.lsn : 0);
        bytes_max = u64_max(bytes_max, s->backlog_bytes);
    }
    if (n->purge.step != PURGE_DRAIN)
        a->drains_since = 0;
    else if (!a->drains_since)
        a->drains_since = n->self.now;
    bool yields = a->drains_since && n->self.now > a->drains_since + DRAIN_PATIENCE;
    wal_retain_from(n->host.wal, from, yields || MUTANT(archive_log_not_retained) ? 0 : bytes_max);
}

static void close_image(struct node_archive *a, struct open_image *o)
{
    part_image_free(o->image);
    *o = a->images[--a->image_count];
}

void node_archive_turn(struct node *n)
{
    struct node_archive *a = &n->archive;
    u64 epoch = map_epoch(node_map(n));
    bool is_new_map = epoch && epoch != a->epoch;

    if (UNLIKELY(is_new_map)) follow_map(a, map_newest(node_map(n)));
    if (UNLIKELY(is_new_map || a->schedule_count)) retain_log(n);
    if (LIKELY(!a->image_count) || n->self.now < a->images[0].until) return;
    for (u32 i = a->image_count; i-- > 0;)
        if (n->self.now >= a->images[i].until) close_image(a, &a->images[i]);
}

void node_archive_done(struct node *n)
{
    struct node_archive *a = &n->archive;

    while (a->image_count) close_image(a, a->images);
    while (a->tail_count) wal_tail_free(a->tails[--a->tail_count]);
    mem_free(a->images);
    mem_free((void *)a->tails);
    free_schedules(a);
}

bool node_archive_set_status(struct node *n, str schedule, str status)
{
    struct node_archive *a = &n->archive;
    struct archive_schedule *s = find_schedule(a, schedule);
    struct archive_status decoded;

    if (!s || !archive_status_decode(status, &decoded)) return false;
    buf_clear(&s->status);
    buf_append_str(&s->status, status);
    s->archived = decoded.archived;
    for (u32 i = a->image_count; i-- > 0;) {
        if (a->images[i].id == decoded.images) a->images[i].until = n->self.now + IMAGE_PATIENCE;
        if (n->self.now >= a->images[i].until) close_image(a, &a->images[i]);
    }
    return true;
}

bool node_archive_status(const struct node *n, str schedule, struct archive_status *out)
{
    const struct archive_schedule *s = find_schedule(&n->archive, schedule);

    *out = (struct archive_status){0};
    return s && s->status.len && archive_status_decode(buf_str(&s->status), out);
}

/* ---- Recovery points ---- */

/* NULL: the node has no replica of the partition that an archive follows. */
static struct partition *replica_at(struct node *n, u32 i)
{
    struct partition *h = parts_at(n->host.parts, i);

    if (!h->part || h->id == PART_CORE || h->retiring || h->was_merged) return NULL;
    return part_options(h->part)->raft.is_alone ? NULL : h;
}

void node_archive_hold(struct node *n, u64 id, nanos how_long)
{
    nanos until = env_mono(n->self.env) + u64_min(how_long, HOLD_MAX);

    n->archive.hold = id;
    n->archive.held = (struct archive_report){.held_us = parts_time_us(n->host.parts),
                                              .held_epoch = map_epoch(node_map(n)),
                                              .held = wal_durable_cursor(n->host.wal)};
    for (u32 i = 0; i < parts_count(n->host.parts) && n->archive.held.held_us; i++) {
        struct partition *h = replica_at(n, i);
        if (h) part_hold(h->part, id, until);
    }
}

void node_archive_report(struct node *n, u64 id, struct buf *out)
{
    struct archive_report report = {0};

    if (id && id == n->archive.hold && n->archive.held.held_us) report = n->archive.held;
    report.node = n->self.config.self;
    report.timeline = n->self.identity.timeline.number;
    report.value_bytes_max = n->self.config.value_bytes_max;
    report.epoch = map_epoch(node_map(n));
    report.cursor = wal_durable_cursor(n->host.wal);
    archive_report_append(report, out);
    for (u32 i = 0; i < parts_count(n->host.parts); i++) {
        struct partition *h = replica_at(n, i);
        if (!h) continue;
        const struct machine *m = part_machine(h->part);
        struct subject_marks marks = subjects_marks_of(m);
        struct archive_replica r = {
            .part = h->id,
            .span = part_span(h->part) ? archive_span_hash(part_span(h->part)) : 0,
            .erased = marks.erased,
            .purged = marks.purged,
            .flushed_us = kv_machine_flushed_us(m)};
        if (part_end_hold(h->part, id, &r.position)) parts_touch(n->host.parts, h);
        buf_append(out, &r, sizeof r);
    }
}

/* An erasure destroys a backup key in the map and in the keys file, so no archive may have it. */
static bool strip_secrets(void *context, const struct core_object *o, struct buf *row)
{
    struct core_keyspace k;

    (void)context;
    if (o->kind == CORE_KEPT_KEY) return false;
    if (o->kind == CORE_DEFINITION) return core_definition_keyspace(o->id) != CORE_KEYSPACE;
    if (o->kind != CORE_KS || core_keyspace_decode(o->row, &k) || !k.key.len) return true;
    k.key.len = CORE_KEY_NAME_BYTES + 1; /* the shortest that a row may have */
    k.key.bytes[CORE_KEY_NAME_BYTES] = 0;
    core_keyspace_encode(&k, row);
    return true;
}

void node_archive_map(const struct node *n, struct buf *out)
{
    core_rewrite_page(map_newest(node_map(n)), strip_secrets, NULL, out);
}

/* ---- The log ---- */

static void on_tail_done(struct env_job *job)
{
    struct node_archive *a = &((struct node *)job->owner)->archive;
    struct wal_tail *t = CONTAINER_OF(job, struct wal_tail, job);
    u32 at = 0;

    while (a->tails[at] != t) at++;
    a->tails[at] = a->tails[--a->tail_count];
    job->done = NULL;
    if (t->is_dropped) wal_tail_free(t);
}

struct wal_tail *node_archive_read_log(struct node *n, struct wal_cursor from, u64 until, str parts)
{
    struct node_archive *a = &n->archive;

    if (a->tail_count == TAILS_MAX) return NULL;
    struct wal_tail *t = wal_tail_new(n->host.wal, from, until, parts);
    a->tails = mem_grow((void *)a->tails, a->tail_count, &a->tail_cap, sizeof(void *));
    a->tails[a->tail_count++] = t;
    t->job.owner = n;
    t->job.done = on_tail_done;
    env_job_submit(n->self.env, &t->job);
    return t;
}

void node_archive_drop_read(struct wal_tail *t)
{
    t->is_dropped = true;
    if (!t->job.done) wal_tail_free(t);
}

/* ---- Images ---- */

static struct open_image *find_image(const struct node_archive *a, u64 id, u64 part)
{
    for (u32 i = 0; i < a->image_count; i++)
        if (a->images[i].id == id && a->images[i].part == part) return &a->images[i];
    return NULL;
}

static void note_shares(void *has_shares, str name, const struct round *r)
{
    (void)name;
    *(bool *)has_shares |= r->contributors && r->state != ROUND_RELEASED;
}

err node_archive_open_image(struct node *n, u64 id, u64 part, u64 index)
{
    struct node_archive *a = &n->archive;
    struct partition *h = parts_find(n->host.parts, part);
    struct open_image *o = find_image(a, id, part);
    bool has_shares = false;

    if (o && o->image) return OK;
    if (!h || !h->part || part == PART_CORE) return ERR_NOT_FOUND;
    if (part_is_suspended(h->part)) return ERR_WOULD_BLOCK;
    const struct machine *m = part_machine(h->part);
    if (kv_machine_kv(m)) kv_each_round(m, note_shares, &has_shares);
    if (has_shares) return ERR_UNSUPPORTED;
    if (!o) {
        a->images = mem_grow(a->images, a->image_count, &a->image_cap, sizeof *a->images);
        o = &a->images[a->image_count++];
        /* An older checkpoint may have shares that are deleted by now. */
        *o = (struct open_image){id,
                                 part,
                                 u64_max(index, part_applied(h->part)),
                                 n->self.now + IMAGE_PATIENCE,
                                 bucket_machine_kv(m) != NULL,
                                 NULL};
    }
    parts_touch(n->host.parts, h);
    return part_image_open(h->part, o->index_min, index, &o->image);
}

static void append_chunked_blobs(str records, struct buf *out)
{
    struct backup_row row;
    struct blob_record blob;

    for (struct reader r = reader_of(records); reader_left(&r) && backup_row_decode(&r, &row);)
        if (bucket_backup_chunked_blob(&row, &blob)) backup_row_encode(&row, out);
}

err node_archive_read_image(struct node *n, u64 id, u64 part, struct buf *out)
{
    struct open_image *o = find_image(&n->archive, id, part);
    struct buf piece = {0}, records = {0};
    bool is_last = false;

    if (!o || !o->image) return ERR_NOT_FOUND;
    err e = part_image_next(o->image, &piece, o->has_blobs ? &records : NULL, &is_last);
    if (!e) {
        buf_append_u8(out, is_last);
        buf_append_u32(out, (u32)piece.len);
        buf_append_str(out, buf_str(&piece));
        append_chunked_blobs(buf_str(&records), out);
    }
    if (is_last || (e && e != ERR_WOULD_BLOCK)) close_image(&n->archive, o);
    buf_done(&piece);
    buf_done(&records);
    return e;
}
