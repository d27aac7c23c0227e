/* Scrubbing: once in each scrub-interval, every fragment is read and verified, and its object is
 * asked whether it is still needed. The repair mends what is found. */
#include "server/objects/objects_internal.h"

#define BYTES_PER_S    (32 * MIB)
#define LOOK_EVERY_MAX (10 * NANOS_SEC)

static u64 wall_s(const struct coroutine *co)
{
    return env_wall_us(objects_of(co)->self->env) / 1000000;
}

static u64 interval_s(const struct coroutine *co)
{
    const struct core *map = objects_map(co);

    return map ? core_cluster(map)->settings[CORE_SCRUB_INTERVAL_S] : UINT32_MAX;
}

/* False: the fragment was not judged. */
static bool scrub_fragment(struct coroutine *co, struct member *m, const struct chunk_id *id)
{
    struct objects *o = objects_of(co);
    struct buf footer = {0};
    enum chunk_status status = member_verify(co, m, id, BYTES_PER_S, &footer);
    enum chunk_use use = status ? CHUNK_IN_USE
                                : chunk_ask_use(co, m->dir.group, buf_str(&footer), NULL);

    buf_done(&footer);
    if (use == CHUNK_UNUSED && !member_delete(co, m, id)) o->counters.orphans++;
    if (!chunk_needs_rebuild(status)) return status == CHUNK_OK || status == CHUNK_MISSING;
    bool has_room = m->suspect_count < MEMBER_SUSPECTS_MAX;
    upkeep_suspect(o, m, id);
    return has_room;
}

static err save_job(void *context)
{
    const struct member *m = context;

    return chunk_dir_set_scrubbed(&m->dir, m->state.scrubbed_s);
}

_Static_assert(sizeof(struct chunk_id) == sizeof((struct fragment_scrub *)0)->after, "an id fits");

struct fragment_scrub *objects_scrub_position(struct objects *o) { return &o->scrub; }

/* A restart forgets the suspects, so the position does not pass a fragment that awaits its repair. */
static void scrub_member(struct coroutine *co, void *context)
{
    struct member *m = context;
    struct fragment_scrub *at = &objects_of(co)->scrub;
    struct chunk_id id = {0};
    struct buf ids = {0};
    bool is_complete = true, is_listed;

    mem_copy(&id, at->after, sizeof id);
    while ((is_listed = !member_list(co, m, &id, &ids)) && ids.len) {
        for (; ids.len && m->is_current; buf_consume(&ids, sizeof id)) {
            mem_copy(&id, buf_bytes(&ids), sizeof id);
            is_complete &= scrub_fragment(co, m, &id);
            if (at->group != m->dir.group) break;
            if (is_complete && !m->suspect_count) mem_copy(at->after, &id, sizeof id);
        }
        if (!m->is_current || at->group != m->dir.group) break;
    }
    buf_done(&ids);
    if (at->group != m->dir.group) return; /* the disk hung, and the scrubber has gone on */
    if (!coroutine_is_cancelled(co)) *at = (struct fragment_scrub){0};
    if (!is_listed || !is_complete) return;
    m->state.scrubbed_s = wall_s(co);
    if (coroutine_run_job(co, lane_on_disk(LANE_BULK, m->disk->number), save_job, m))
        disks_suspect(m->disk);
}

/* A call to a disk that hangs cannot be cancelled, so another coroutine makes the calls. */
static bool scrub_unless_hung(struct coroutine *co, struct member *m)
{
    struct objects *o = objects_of(co);
    const struct node_disk *disk = m->disk;
    u64 before_s = m->state.scrubbed_s;
    nanos pause = NANOS_MS;

    if (o->scrub.group != m->dir.group) o->scrub = (struct fragment_scrub){.group = m->dir.group};
    objects_start(o, scrub_member, m);
    while (o->scrub.group && !disk->hangs && coroutine_sleep(co, pause))
        pause = u64_min(2 * pause, NANOS_SEC);
    return m->state.scrubbed_s != before_s;
}

/* A time in the future comes from a clock that was wrong. Repairs reorder the list of members, so
 * one that fails does not keep the others waiting. */
static struct member *find_due(struct coroutine *co, const struct member *failed)
{
    u64 now_s = wall_s(co);
    struct member *oldest = NULL;

    LIST_EACH(at, &objects_of(co)->members.all)
    {
        struct member *m = CONTAINER_OF(at, struct member, link);
        if (!m->is_current || !m->is_open || !m->state.fragments || m == failed) continue;
        if (m->disk->is_stalled) continue;
        if (m->state.scrubbed_s <= now_s && now_s - m->state.scrubbed_s < interval_s(co)) continue;
        if (m->dir.group == objects_of(co)->scrub.group) return m;
        if (!oldest || m->state.scrubbed_s < oldest->state.scrubbed_s) oldest = m;
    }
    return oldest;
}

void scrub_run(struct coroutine *co, void *context)
{
    const struct member *failed = NULL;
    bool has_more = false;

    (void)context;
    while (coroutine_sleep(co, has_more ? NANOS_MS
                                        : u64_min(LOOK_EVERY_MAX, interval_s(co) * NANOS_SEC))) {
        struct member *m = find_due(co, failed);
        has_more = m && scrub_unless_hung(co, m);
        failed = has_more ? NULL : m;
    }
}
