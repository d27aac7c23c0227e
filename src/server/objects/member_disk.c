/* Which disk has each member's directory, and what follows when that disk fails or fills up. A member
 * never changes its disk: the planner replaces the member, on this node or on another. */
#include "server/objects/objects_internal.h"

#include "wire/peer/map.h"

#define REFUSAL_TIME (5 * 60 * NANOS_SEC)

/* ---- Locating ---- */

struct search {
    struct chunk_dir dir;
    const u8 *incarnation;
    struct buf found;
};

/* ERR_NOT_FOUND only from a disk that is mounted. */
static err list_member(void *context)
{
    struct search *s = context;
    err e = chunk_dir_list(&s->dir, NULL, CHUNK_LIST_IDS_MAX, &s->found);

    return chunk_root_identify(s->dir.env, s->dir.root, s->incarnation) ? ERR_IO : e;
}

bool member_is_new(const struct objects *o, const struct member *m)
{
    const struct core *map = objects_newest_map(o);
    const struct core_part *p = map ? core_part(map, m->dir.group) : NULL;

    if (!o->upkeep.first_new_group) return false;
    return m->dir.group >= o->upkeep.first_new_group ||
           (p && p->op.in == m->dir.replica && p->op.step != CORE_STEP_SWAP);
}

/* The groups of a pool grow alike, so each disk gets members in proportion to its free space. */
static struct node_disk *choose_disk(struct objects *o)
{
    struct node_disk *best = NULL;
    u64 best_share = 0;

    EACH_CHUNK_DISK(disk, o->node.disks)
    {
        u64 members = 1;
        LIST_EACH(at, &o->members.all)
        {
            const struct member *m = CONTAINER_OF(at, struct member, link);
            members += m->disk == disk && !m->is_retired;
        }
        u64 share = disk->state ? 0 : (disk->space.free_bytes + MIB) / members;
        if (disk->state == DISK_FAILED || (best && share <= best_share)) continue;
        best = disk;
        best_share = share;
    }
    return best;
}

/* Two disks have the directory if a disk was left out for a while. The disk with more files wins. */
static struct node_disk *search_disks(struct coroutine *co, const struct member *m)
{
    struct objects *o = objects_of(co);
    struct search s = {m->dir, o->self->identity.incarnation, {0}};
    struct node_disk *best = NULL;
    size_t most = 0;
    bool has_seen_all = true;

    EACH_CHUNK_DISK(disk, o->node.disks)
    {
        s.dir.root = disk->path;
        buf_clear(&s.found);
        err e = disk->state == DISK_FAILED
                    ? ERR_IO
                    : coroutine_run_job(co, lane_on_disk(LANE_BULK, disk->number), list_member, &s);
        has_seen_all &= !e || e == ERR_NOT_FOUND;
        if (e || (best && s.found.len <= most)) continue;
        best = disk;
        most = s.found.len;
    }
    buf_done(&s.found);
    if (best || coroutine_is_cancelled(co)) return best;
    return has_seen_all || member_is_new(o, m) ? choose_disk(o) : NULL;
}

bool member_locate(struct coroutine *co, struct member *m)
{
    struct disks *disks = objects_of(co)->node.disks;

    if (m->disk) return true;
    struct node_disk *disk = disks->count == DISK_CHUNKS + 1 ? &disks->at[DISK_CHUNKS]
                                                             : search_disks(co, m);
    if (disk && !m->disk) { /* another coroutine may have been faster */
        m->disk = disk;
        m->dir.root = disk->path;
    }
    return m->disk != NULL;
}

/* ---- Failures ---- */

bool member_disk_has_failed(const struct member *m)
{
    return m->disk && m->disk->state == DISK_FAILED;
}

void member_note_gap(struct objects *o, struct member *m)
{
    m->gap.is_open = m->gap.is_new = true;
    if (!m->is_busy) upkeep_schedule(o, m, NANOS_SEC); /* a busy member's pass reschedules */
}

bool member_has_its_files(const struct member *m)
{
    if (MUTANT(missing_fragments_count_as_intact)) return true;
    return !(m->disk && disks_is_in_doubt(m->disk)) && !m->gap.is_open && !m->audit.has_loss &&
           !m->inventory.empty_files && (m->inventory.is_done || !m->is_open);
}

enum chunk_status member_note_failure(struct coroutine *co, struct member *m,
                                      enum chunk_status status)
{
    struct objects *o = objects_of(co);

    if (coroutine_is_cancelled(co)) return CHUNK_FAILED;
    const struct core *map = objects_map(co);
    const struct core_part *p = map ? core_part(map, m->dir.group) : NULL;
    if (p &&
        p->op.in == m->dir.replica) /* the planner rolls back, and for a while tries elsewhere */
        o->self->refuses_chunks_until = o->self->now +
                                        u64_min(REFUSAL_TIME, objects_garbage_delay(co));
    if (m->disk && !m->disk->state && !m->gap.is_open)
        env_log(o->self->env, LOG_WARN, "cannot write fragments in %s: %s", m->dir.root,
                status == CHUNK_FULL ? "the disk is full" : "the disk fails");
    if (m->disk) disks_suspect(m->disk);
    member_note_gap(o, m);
    m->failures++;
    m->lacks_space = status == CHUNK_FULL;
    if (!m->failing_since) m->failing_since = o->self->now;
    /* A writer avoids all groups of a node that answers CHUNK_FULL. */
    return m->lacks_space && !disks_take_chunks(o->node.disks, m->disk) ? CHUNK_FULL : CHUNK_FAILED;
}

void objects_put_displaced(const struct objects *o, struct buf *rows)
{
    const struct disks *disks = o->node.disks;
    u32 count = 0;

    for (const struct list *at = o->members.all.next; at != &o->members.all; at = at->next) {
        const struct member *m = CONTAINER_OF(at, struct member, link);
        bool is_disk_bad = m->disk && m->disk->state;
        struct disk_report_row row = {m->dir.group, m->dir.replica,
                                      is_disk_bad ? member_disk_has_failed(m) : !m->lacks_space};
        if (m->is_current &&
            disks_is_overdue(disks, is_disk_bad ? m->disk->bad_since : m->failing_since) &&
            count++ < DISK_REPORT_ROWS_MAX)
            disk_report_row_encode(&row, rows);
    }
}

/* ---- Disks that come back ---- */

static err list_root(void *context)
{
    struct search *s = context;
    err e = chunk_root_list(s->dir.env, s->dir.root, &s->found);

    return e ? e : chunk_root_identify(s->dir.env, s->dir.root, s->incarnation);
}

/* The directories of former members are found only on the disk. */
static bool find_directories(struct coroutine *co, const struct node_disk *disk)
{
    struct objects *o = objects_of(co);
    struct search s = {
        {.env = o->self->env, .root = disk->path}, o->self->identity.incarnation, {0}};
    bool is_listed = coroutine_run_job(co, lane_on_disk(LANE_BULK, disk->number), list_root, &s) ==
                     OK;

    for (struct chunk_dir dir; s.found.len; buf_consume(&s.found, sizeof dir)) {
        mem_copy(&dir, buf_bytes(&s.found), sizeof dir);
        member_get(o, dir.group, dir.replica);
    }
    buf_done(&s.found);
    return is_listed;
}

/* A disk that comes back may be a replacement, so the disk's members are opened and compared again. */
static void follow_state(struct objects *o, const struct node_disk *disk)
{
    LIST_EACH(at, &o->members.all)
    {
        struct member *m = CONTAINER_OF(at, struct member, link);
        if (m->disk == disk && disk->state == DISK_FAILED) {
            m->is_open = false;
            member_note_gap(o, m);
        } else if ((m->disk == disk || !m->disk) && m->gap.is_open && !disk->state) {
            m->failing_since = m->backoff = 0;
            upkeep_schedule(o, m, 0);
        }
    }
}

bool members_follow_disks(struct coroutine *co)
{
    struct objects *o = objects_of(co);
    bool has_listed = false;

    EACH_CHUNK_DISK(disk, o->node.disks)
    {
        struct disk_seen *seen = &o->disks[disk - o->node.disks->at - DISK_CHUNKS];
        if (seen->state != disk->state) follow_state(o, disk);
        seen->state = disk->state;
        for (u32 lane = 0; disk->hangs && disk->number && lane < LANES_PER_DISK; lane++)
            coroutines_fail_waiting(coroutine_set(co), lane_on_disk(lane, disk->number));
        seen->is_listed &= disk->state != DISK_FAILED;
        if (seen->is_listed || disk->state == DISK_FAILED) continue;
        seen->is_listed = find_directories(co, disk);
        has_listed |= seen->is_listed;
    }
    return has_listed;
}
