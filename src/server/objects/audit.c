/* A repair compares members with each other, so it misses a chunk that all of them have lost. After
 * files have vanished, or if a member starts empty, an audit therefore compares the repaired member
 * with the metadata. One walk over the buckets serves all such members. */
#include "server/objects/check.h"
#include "server/objects/objects_internal.h"

#define PAUSE         NANOS_SEC
#define IDLE_PER_BUSY 4 /* between two audits */

struct audit_walk {
    struct bucket_check check;
    struct coroutine *co;
    bool has_failed;
};

static struct member *audited_member(const struct coroutine *co, u64 group)
{
    const struct core *map = objects_map(co);
    const struct core_part *p = map ? core_part(map, group) : NULL;

    for (u32 i = 0; p && i < p->member_count; i++) {
        struct member *m = member_find(objects_of(co), group, p->members[i].replica);
        if (m && m->audit.is_running) return m;
    }
    return NULL;
}

static bool no_member_has(struct coroutine *co, u64 group, const struct chunk_id *id)
{
    struct chunk_request request = {.op = CHUNK_FOOTER, .id = *id};
    struct chunk_calls calls = {0};
    struct chunk_group g;

    if (!chunk_group_get(co, group, &g)) return false;
    erasure_set holders = chunk_call_each(co, &calls, &g, chunk_group_reachable(co, &g), &request);
    chunk_calls_done(&calls);
    return !holders;
}

static void visit_chunk(struct bucket_check *check, u64 group, const struct chunk_id *id, str name)
{
    struct audit_walk *a = CONTAINER_OF(check, struct audit_walk, check);
    struct member *m = audited_member(a->co, group);
    struct buf footer = {0};
    bool is_missing = m && member_read_footer(a->co, m, id, &footer) == CHUNK_MISSING;

    buf_done(&footer);
    if (!is_missing) return;
    enum chunk_use use = chunk_ask_object(a->co, group, id, name);
    a->has_failed |= use == CHUNK_USE_UNKNOWN;
    if (use == CHUNK_IN_USE && no_member_has(a->co, group, id)) m->audit.absent_so_far++;
}

static bool goes_on(struct bucket_check *check)
{
    return !coroutine_is_cancelled(CONTAINER_OF(check, struct audit_walk, check)->co);
}

static u32 bucket_after(const struct core *map, u32 id) /* 0: there is none */
{
    u32 count = 0;
    const struct core_keyspace *const *all = map ? core_keyspaces(map, &count) : NULL;

    for (u32 i = 0; i < count; i++)
        if (all[i]->id > id && core_is_bucket(all[i])) return all[i]->id;
    return 0;
}

static bool walk_buckets(struct coroutine *co)
{
    struct audit_walk a = {.check = {.visit = visit_chunk, .goes_on = goes_on}, .co = co};

    for (u32 bucket = 0; !a.has_failed && (bucket = bucket_after(objects_map(co), bucket));) {
        do {
            if (bucket_check_some(co, bucket, &a.check, PAUSE)) a.has_failed = true;
        } while (!a.has_failed && a.check.next.len);
    }
    buf_done(&a.check.next);
    return !a.has_failed;
}

static bool begin_audit(struct member *m)
{
    m->audit.is_running = m->audit.is_wanted && m->is_current && !m->gap.is_open &&
                          m->resync.state == MEMBER_COMPLETE;
    m->audit.is_wanted &= !m->audit.is_running;
    m->audit.absent_so_far = 0;
    return m->audit.is_running;
}

/* The audits go on until the objects with lost chunks have been deleted or written again. */
static void end_audit(struct member *m, bool is_complete)
{
    if (!m->audit.is_running) return;
    m->audit.is_running = false;
    if (is_complete) m->audit.absent = m->audit.absent_so_far;
    m->audit.is_wanted |= !is_complete || m->audit.absent;
    m->audit.has_loss = m->audit.absent || (m->audit.has_loss && m->audit.is_wanted);
}

void members_audit(struct coroutine *co, void *context)
{
    struct objects *o = context;

    for (nanos busy = 0; coroutine_sleep(co, PAUSE + busy * IDLE_PER_BUSY);) {
        nanos began = coroutine_now(co);
        bool is_needed = false;
        LIST_EACH(at, &o->members.all)
        {
            is_needed |= begin_audit(CONTAINER_OF(at, struct member, link));
        }
        bool is_complete = is_needed && walk_buckets(co);
        LIST_EACH(at, &o->members.all)
        end_audit(CONTAINER_OF(at, struct member, link), is_complete);
        busy = is_complete ? coroutine_now(co) - began : 0;
    }
}
