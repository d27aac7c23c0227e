/* See replay.h. */
#include "server/recovery/replay.h"

#include "replica/part/image.h"
#include "replica/part/offline.h"
#include "replica/part/status.h"
#include "server/recovery/offline_node.h"
#include "storage/segments/pool.h"
#include "storage/wal/tail.h"

#include <stdlib.h>

#define CHECKPOINT_BYTES (256 * MIB) /* of entries, after which all replicas free their memory */

enum { REPLICA = 1, IDLE_ROUNDS = 3 };

struct replay {
    struct recovery *recovery;
    struct offline_node node;
    bool is_open;
    const struct core *map;

    struct part_install *install; /* NULL: no image is under way */
    u64 installed_part;
    struct buf unborn; /* frames of upper halves whose split has not been applied yet */
    u64 bytes_since_checkpoint;
};

struct ordered_frame {
    struct wal_tail_frame frame;
    u32 order;
};

static bool check(struct replay *r, u64 part, err e)
{
    return !e || problem_set(&r->recovery->problem, "partition %lu: %s", part, err_text(e));
}

struct replay *replay_new(struct recovery *recovery, const struct core *map, u32 node)
{
    struct node_config *config = &recovery->self.config;
    struct problem *problem = &recovery->problem;
    struct replicas catalog;
    bool is_found;

    config->self = node;
    config->has_cluster_id = true;
    mem_copy(config->cluster_id, &core_cluster(map)->uuid, sizeof config->cluster_id);
    err e = identity_open(recovery->self.env, config, problem->text, sizeof problem->text,
                          &recovery->self.identity);
    recovery->self.identity.has_joined = true; /* the node founds nothing */
    if (!e) e = replicas_open(recovery->self.env, &catalog, &is_found);
    if (!e) {
        catalog.dirty = true;
        e = replicas_save(&catalog);
        replicas_done(&catalog);
    }
    if (e) {
        (void)problem_set(problem, "cannot write the directory: %s", err_text(e));
        return NULL;
    }
    struct replay *r = mem_zalloc(sizeof *r);
    *r = (struct replay){recovery, .is_open = true, .map = map};
    offline_init(&r->node, recovery, false);
    e = offline_replay(&r->node);
    r->node.has_damaged_log = false; /* there is no log yet */
    if (!e) segment_pool_start(parts_segment_pool(r->node.host->parts));
    if (check(r, 0, e)) return r;
    replay_free(r);
    return NULL;
}

void replay_free(struct replay *r)
{
    if (!r) return;
    if (r->install) (void)!part_install_end(r->install, ERR_CANCELLED);
    if (r->is_open) offline_done(&r->node);
    buf_done(&r->unborn);
    mem_free(r);
}

struct part *replay_replica(struct replay *r, u64 part) { return offline_find(&r->node, part); }

static struct part *create_replica(struct replay *r, const struct core_keyspace *k, u64 part)
{
    err e = part == PART_CORE || parts_find(r->node.host->parts, part)
                ? ERR_MALFORMED
                : offline_create(&r->node, core_keyspace(r->map, k->id), part, REPLICA);

    return check(r, part, e) ? offline_find(&r->node, part) : NULL;
}

/* ---- Images ---- */

bool replay_end_image(struct replay *r)
{
    struct part_install *install = r->install;

    if (!install) return true;
    r->install = NULL;
    err e = part_install_finish(install);
    if (!e) e = offline_run_jobs(&r->node);
    return check(r, r->installed_part, part_install_end(install, e));
}

bool replay_image_piece(struct replay *r, const struct core_keyspace *k, u64 part, str piece)
{
    if (r->installed_part != part && !replay_end_image(r)) return false;
    if (!r->install) {
        struct part *p = create_replica(r, k, part);
        if (!p || !check(r, part, offline_run_jobs(&r->node))) return false;
        r->install = part_install_new(p);
        r->installed_part = part;
    }
    err e = part_install_piece(r->install, piece);
    return check(r, part, e ? e : offline_run_jobs(&r->node));
}

/* ---- Entries ---- */

static int by_partition(const void *a, const void *b)
{
    const struct ordered_frame *x = a, *y = b;

    if (x->frame.part != y->frame.part) return x->frame.part < y->frame.part ? -1 : 1;
    return (x->order > y->order) - (x->order < y->order);
}

static bool append(struct replay *r, struct part *p, const struct ordered_frame *frames, u32 count)
{
    struct raft_entry *entries = mem_zalloc_array(count, sizeof *entries);
    struct log_pos last = raft_last(part_raft(p));
    u32 taken = 0;
    bool ok = true;

    for (u32 i = 0; i < count && ok; i++) {
        const struct wal_tail_frame *f = &frames[i].frame;
        if (f->index <= last.index) continue;
        ok = f->index == last.index + 1 && f->term && f->term >= last.term && f->kind;
        last = ok ? (struct log_pos){f->term, f->index} : last;
        if (ok)
            entries[taken++] = (struct raft_entry){last, f->kind,
                                                   f->data.len ? rcbuf_from(f->data) : NULL};
    }
    if (ok && taken) part_replay_append(p, entries, taken);
    for (u32 i = 0; i < taken; i++) rcbuf_unref(entries[i].data);
    mem_free(entries);
    if (!ok)
        return problem_set(&r->recovery->problem, "the archive lacks entry %lu of partition %lu",
                           last.index + 1, part_id(p));
    return check(r, part_id(p), offline_run(&r->node, p, part_replay_turn));
}

static bool apply_frames(struct replay *r, const struct core_keyspace *k, str bytes)
{
    struct ordered_frame *frames = NULL, next = {0};
    struct reader in = reader_of(bytes);
    u32 count = 0, cap = 0;

    for (; wal_tail_frame_next(&in, &next.frame); next.order++) {
        frames = mem_grow(frames, count, &cap, sizeof *frames);
        frames[count++] = next;
    }
    bool ok = check(r, 0, in.bad ? ERR_MALFORMED : OK);
    if (count) qsort(frames, count, sizeof *frames, by_partition);
    for (u32 first = 0, end = 0; first < count && ok; first = end) {
        u64 part = frames[first].frame.part;
        while (end < count && frames[end].frame.part == part) end++;
        struct part *p = offline_find(&r->node, part);
        bool is_known = parts_find(r->node.host->parts, part);
        if (!is_known && frames[first].frame.index == 1) ok = (p = create_replica(r, k, part));
        if (p) ok = append(r, p, frames + first, end - first);
        for (u32 i = first; !p && !is_known && i < end; i++)
            wal_tail_frame_append(&frames[i].frame, &r->unborn);
    }
    mem_free(frames);
    return ok;
}

static bool has_waiting_merge(const struct replay *r)
{
    struct parts *parts = r->node.host->parts;

    for (u32 i = 0; i < parts_count(parts); i++) {
        const struct partition *h = parts_at(parts, i);
        if (h->part && !h->was_merged && part_waits_for_right(h->part)) return true;
    }
    return false;
}

/* The two halves of a merge take turns: the left asks the right for a checkpoint, and waits for it. */
static bool run_merges(struct replay *r)
{
    struct parts *parts = r->node.host->parts;
    bool ok = true;

    for (u32 idle = 0; idle < IDLE_ROUNDS && ok && has_waiting_merge(r); idle++) {
        for (u32 i = 0; i < parts_count(parts) && ok; i++) {
            struct part *p = offline_find(&r->node, parts_at(parts, i)->id);
            if (!p) continue;
            u64 applied = part_applied(p);
            ok = check(r, part_id(p), offline_run(&r->node, p, part_replay_turn));
            if (part_applied(p) != applied) idle = 0;
        }
    }
    return ok;
}

static bool checkpoint_all(struct replay *r)
{
    struct parts *parts = r->node.host->parts;
    bool ok = true;

    r->bytes_since_checkpoint = 0;
    for (u32 i = 0; i < parts_count(parts) && ok; i++) {
        struct part *p = offline_find(&r->node, parts_at(parts, i)->id);
        if (p) part_checkpoint(p);
        if (p) ok = check(r, part_id(p), offline_run(&r->node, p, part_replay_turn));
    }
    return ok;
}

bool replay_entries(struct replay *r, const struct core_keyspace *k, str frames)
{
    bool ok = true;

    r->bytes_since_checkpoint += frames.len;
    buf_append_str(&r->unborn, frames); /* behind the frames that wait */
    for (size_t before = 0; ok && r->unborn.len && r->unborn.len != before;) {
        struct buf waiting = r->unborn;
        before = waiting.len;
        r->unborn = (struct buf){0};
        ok = apply_frames(r, k, buf_str(&waiting)) && run_merges(r);
        buf_done(&waiting);
    }
    return ok && (r->bytes_since_checkpoint < CHECKPOINT_BYTES || checkpoint_all(r));
}

/* ---- The end ---- */

static bool has_applied_all(struct replay *r)
{
    struct parts *parts = r->node.host->parts;
    struct wal_tail_frame frame;
    struct reader unborn = reader_of(buf_str(&r->unborn));

    if (wal_tail_frame_next(&unborn, &frame))
        return problem_set(&r->recovery->problem,
                           "the archive lacks the split that made partition %lu", frame.part);
    for (u32 i = 0; i < parts_count(parts); i++) {
        struct part *p = offline_find(&r->node, parts_at(parts, i)->id);
        if (p && part_applied(p) != raft_last(part_raft(p)).index)
            return problem_set(&r->recovery->problem, "partition %lu cannot apply entry %lu",
                               part_id(p), part_applied(p) + 1);
    }
    return true;
}

/* The chunk groups are not replayed: a restore takes the blobs from the archive. */
static bool has_all_partitions(struct replay *r, const struct recovery_plan *plan)
{
    for (const struct planned_part *p = plan->parts; p < plan->parts + plan->part_count; p++)
        if (p->state != PLANNED_KEPT && !p->row.is_chunk_group)
            return problem_set(&r->recovery->problem, "the archive lacks partition %lu", p->row.id);
    return true;
}

bool replay_finish(struct replay *r)
{
    struct recovery *recovery = r->recovery;
    struct recovery_plan *plan = mem_zalloc(sizeof *plan);
    struct buf file = {0}, request = {0};

    bool ok = check(r, 0, offline_settle_all(&r->node)) && has_applied_all(r) &&
              check(r, 0, offline_report(&r->node, r->map, &file));
    buf_append_u8(&request, 0);
    buf_append_u32(&request, (u32)file.len);
    buf_append_str(&request, buf_str(&file));
    ok = ok &&
         recovery_plan_make(buf_str(&request), &recovery->master_keys, plan, &recovery->problem) &&
         has_all_partitions(r, plan) && check(r, 0, offline_reconfigure(&r->node, plan));
    offline_done(&r->node);
    r->is_open = false;
    ok = ok && recovery_finish(recovery, plan);
    recovery_plan_done(plan);
    mem_free(plan);
    buf_done(&file);
    buf_done(&request);
    return ok;
}
