/* The inventory compares a member's files with its count, and looks for empty files. It reads no data
 * and asks no other node, so it can run all the time, where scrubbing takes days. */
#include "server/objects/objects_internal.h"

#define FILES_PER_JOB 256
#define ROUND_PAUSE   NANOS_SEC
#define IDLE_PER_BUSY 30 /* a paced inventory sleeps so many times as long as it has worked */
#define SLEEP_MAX     (10 * NANOS_SEC)

struct tally {
    const struct chunk_dir *dir;
    u32 disk;
    struct buf ids; /* listed, and not looked at yet */
    struct chunk_id last;
    bool is_last_page;
    u64 bytes;
    u32 files, empty_count;
    struct chunk_id empty[MEMBER_SUSPECTS_MAX];
};

static err count_job(void *context)
{
    struct tally *t = context;

    if (!t->ids.len) {
        err e = chunk_dir_list(t->dir, &t->last, CHUNK_LIST_IDS_MAX, &t->ids);
        if (e) return e;
        t->is_last_page = t->ids.len < CHUNK_LIST_IDS_MAX * sizeof t->last;
    }
    for (u32 i = 0; i < FILES_PER_JOB && t->ids.len; i++) {
        u64 bytes = 0;
        mem_copy(&t->last, buf_bytes(&t->ids), sizeof t->last);
        buf_consume(&t->ids, sizeof t->last);
        err e = fragment_size(t->dir, &t->last, &bytes);
        if (e == ERR_NOT_FOUND) continue;
        t->files++;
        t->bytes += bytes;
        if (!bytes && t->empty_count < MEMBER_SUSPECTS_MAX) t->empty[t->empty_count] = t->last;
        t->empty_count += !bytes; /* or unreadable */
    }
    return OK;
}

static err count_files(struct coroutine *co, struct tally *t, nanos *busy)
{
    err e = OK;

    while (!e && (t->ids.len || !t->is_last_page)) {
        if (busy && *busy) coroutine_sleep(co, u64_min(*busy * IDLE_PER_BUSY, SLEEP_MAX));
        nanos began = coroutine_now(co);
        e = coroutine_run_job(co, lane_on_disk(LANE_SHORT, t->disk), count_job, t);
        if (busy) *busy = coroutine_now(co) - began;
    }
    buf_done(&t->ids);
    return e;
}

bool inventory_take(struct coroutine *co, struct member *m, nanos *busy)
{
    struct objects *o = objects_of(co);
    struct tally t = {.dir = &m->dir, .disk = m->disk->number};
    u32 expected = m->state.fragments, deletes_before = m->deletes_ended;
    err e = count_files(co, &t, busy);

    if (e == ERR_CANCELLED) return false;
    u32 deleted = m->deletes_begun - deletes_before;
    bool has_loss = e || t.files + deleted < expected || t.empty_count > m->inventory.empty_files;
    bool is_news = has_loss && !m->gap.is_open;
    if (is_news)
        env_log(o->self->env, LOG_WARN, "fragment files are missing or empty: group=%llu path=%s",
                (unsigned long long)m->dir.group, m->dir.root);
    if (has_loss) member_note_gap(o, m);
    if (e) return is_news;
    if (!deleted && m->state.fragments == expected && t.files == expected) m->state.bytes = t.bytes;
    if (t.files + deleted < expected) {
        m->audit.is_wanted = m->audit.has_loss = true;
        m->state.fragments -= (u32)u64_min(m->state.fragments, expected - deleted - t.files);
    }
    if (t.empty_count < m->inventory.empty_files) m->backoff = 0; /* the repair makes progress */
    m->inventory.empty_files = t.empty_count;
    m->inventory.is_done = true;
    for (u32 i = 0; i < t.empty_count && i < MEMBER_SUSPECTS_MAX; i++)
        upkeep_suspect(o, m, &t.empty[i]);
    return is_news;
}

/* One loss makes others likely, so the rest of that round and the next round are not paced. */
void inventory_run(struct coroutine *co, void *context)
{
    struct objects *o = objects_of(co);
    const struct node_disk *disk = context;
    struct buf members = {0}; /* passes reorder the list */
    nanos busy = 0;

    for (u64 round = 0, paced_from = 0; coroutine_sleep(co, ROUND_PAUSE); round++) {
        LIST_EACH(at, &o->members.all) buf_append(&members, (const void *)&at, sizeof(void *));
        for (struct list *at; members.len; buf_consume(&members, sizeof(void *))) {
            mem_copy((void *)&at, buf_bytes(&members), sizeof(void *));
            struct member *m = CONTAINER_OF(at, struct member, link);
            if (m->disk != disk) continue;
            if (!m->is_current || !m->is_open || !m->state.fragments || !m->inventory.is_done ||
                m->inventory.empty_files) /* the member's passes take the inventory */
                continue;
            if (inventory_take(co, m, round < paced_from ? NULL : &busy)) paced_from = round + 2;
        }
    }
    buf_done(&members);
}
