/* This node's members of chunk groups: each file call as a job, and the counts that it changes. */
#include "server/objects/objects_internal.h"

#include "base/hash.h"
#include "runtime/env/byte_window.h"

#define POLL (2 * NANOS_MS) /* while another coroutine opens or fences the member */

bool member_is_of_this_disk(const struct objects *o, const struct core_member *row)
{
    return row->node == o->self->config.self &&
           mem_equal(&row->incarnation, o->self->identity.incarnation, sizeof row->incarnation);
}

struct member *member_find(const struct objects *o, u64 group, u32 replica)
{
    for (struct hash_link *l = hash_table_find(&o->members.by_id, hash_mix(group, replica)); l;
         l = hash_table_next(l)) {
        struct member *m = CONTAINER_OF(l, struct member, by_id);
        if (m->dir.group == group && m->dir.replica == replica) return m;
    }
    return NULL;
}

struct member *member_get(struct objects *o, u64 group, u32 replica)
{
    struct member *m = member_find(o, group, replica);

    if (m) return m;
    m = mem_zalloc(sizeof *m);
    m->dir = (struct chunk_dir){o->self->env, NULL, group, replica};
    m->due = NANOS_NEVER;
    list_init(&m->writes);
    list_push(&o->members.all, &m->link);
    hash_table_add(&o->members.by_id, &m->by_id, hash_mix(group, replica));
    return m;
}

void members_free(struct objects *o)
{
    LIST_EACH_SAFE(at, &o->members.all) mem_free(CONTAINER_OF(at, struct member, link));
    hash_table_done(&o->members.by_id);
}

enum chunk_status chunk_status_of(err e)
{
    switch (e) {
    case OK: return CHUNK_OK;
    case ERR_NOT_FOUND: return CHUNK_MISSING;
    case ERR_CORRUPT: return CHUNK_DAMAGED;
    case ERR_IO: return CHUNK_READ_ERROR;
    case ERR_NO_SPACE: return CHUNK_FULL;
    default: return CHUNK_FAILED;
    }
}

/* The arguments and results of a job. Each kind of job uses some. */
struct file_job {
    const struct chunk_dir *dir;
    const struct chunk_id *id;
    u64 number;
    u32 offset, length;
    struct buf *out;
    struct chunk_dir_state state;
};

struct disk_job {
    const struct chunk_dir *dir;
    const u8 *incarnation;
    err (*work)(void *context);
    void *context;
};

/* Other members take CHUNK_MISSING as final, but an unmounted disk may come back. */
static err run_and_check_mount(void *context)
{
    const struct disk_job *job = context;
    err e = job->work(job->context);

    if (e != ERR_NOT_FOUND || MUTANT(unmounted_disk_counts_as_empty)) return e;
    return chunk_root_identify(job->dir->env, job->dir->root, job->incarnation) ? ERR_WRONG_IDENTITY
                                                                                : e;
}

/* A failed disk gets only reads, and not even those if it hangs. */
static enum chunk_status run(struct coroutine *co, struct member *m, enum coroutine_lane lane,
                             err (*work)(void *context), void *job)
{
    if (!member_locate(co, m)) return CHUNK_FAILED;
    bool may_be_readable = lane == LANE_SHORT && !m->disk->hangs;
    if (member_disk_has_failed(m) && !may_be_readable) return CHUNK_FAILED;
    return chunk_status_of(coroutine_run_job(
        co, lane_on_disk(lane, m->disk->number), run_and_check_mount,
        &(struct disk_job){&m->dir, objects_of(co)->self->identity.incarnation, work, job}));
}

/* ---- The directory ---- */

static err open_job(void *context)
{
    struct file_job *job = context;
    err e = chunk_dir_open(job->dir, &job->state);

    if (e != ERR_CORRUPT) return e;
    job->state.fence = job->number; /* in place of the damaged one */
    return chunk_dir_set_fence(job->dir, job->number);
}

enum chunk_status member_open(struct coroutine *co, struct member *m)
{
    while (m->is_opening)
        if (!coroutine_sleep(co, POLL)) return CHUNK_FAILED;
    if (m->is_open) return CHUNK_OK;
    const struct core *map = objects_map(co);
    const struct core_part *group = map ? core_part(map, m->dir.group) : NULL;
    struct file_job job = {.dir = &m->dir, .number = group ? group->epoch : 0};
    m->is_opening = true;
    enum chunk_status status = run(co, m, LANE_BULK, open_job, &job);
    m->is_opening = false;
    if (status) return member_note_failure(co, m, status);
    m->is_open = true;
    m->inventory.is_done = !job.state.fragments;
    m->audit.has_loss |= job.state.fragments < m->state.fragments;
    m->audit.is_wanted |= m->audit.has_loss ||
                          (!job.state.fragments && !member_is_new(objects_of(co), m));
    m->state = job.state;
    m->durable_fence = job.state.fence;
    return CHUNK_OK;
}

static err fence_job(void *context)
{
    struct file_job *job = context;

    return chunk_dir_set_fence(job->dir, job->number);
}

enum chunk_status member_raise_fence(struct coroutine *co, struct member *m, u64 epoch)
{
    struct file_job job = {.dir = &m->dir, .number = epoch};

    m->state.fence = u64_max(m->state.fence, epoch);
    while (m->is_fencing)
        if (!coroutine_sleep(co, POLL)) return CHUNK_FAILED;
    if (m->durable_fence >= epoch) return CHUNK_OK;
    m->is_fencing = true;
    enum chunk_status status = run(co, m, LANE_BULK, fence_job, &job);
    m->is_fencing = false;
    if (!status) m->durable_fence = epoch;
    return status;
}

static err list_job(void *context)
{
    struct file_job *job = context;

    return chunk_dir_list(job->dir, job->id, CHUNK_LIST_IDS_MAX, job->out);
}

enum chunk_status member_list(struct coroutine *co, struct member *m, const struct chunk_id *after,
                              struct buf *ids)
{
    enum chunk_status status = run(co, m, LANE_BULK, list_job,
                                   &(struct file_job){.dir = &m->dir, .id = after, .out = ids});

    if (status == CHUNK_MISSING) { /* the directory was deleted by hand */
        m->is_open = false;
        m->resync.state = MEMBER_LACKING;
    }
    if (status) member_note_failure(co, m, status);
    return status;
}

/* ---- Reading ---- */

static err read_job(void *context)
{
    struct file_job *job = context;

    return fragment_read(job->dir, job->id, job->offset, job->length, job->out);
}

enum chunk_status member_read(struct coroutine *co, struct member *m, const struct chunk_request *r,
                              struct buf *out)
{
    struct file_job job = {
        .dir = &m->dir, .id = &r->id, .offset = r->offset, .length = r->length, .out = out};

    return run(co, m, LANE_SHORT, read_job, &job);
}

static err footer_job(void *context)
{
    struct file_job *job = context;

    return fragment_read_footer(job->dir, job->id, job->out);
}

enum chunk_status member_read_footer(struct coroutine *co, struct member *m,
                                     const struct chunk_id *id, struct buf *out)
{
    return run(co, m, LANE_SHORT, footer_job,
               &(struct file_job){.dir = &m->dir, .id = id, .out = out});
}

struct verification {
    const struct chunk_dir *dir;
    struct stripes stripes;
    u32 position, sum;
};

static err verify_job(void *context)
{
    struct verification *v = context;
    struct stripes *s = &v->stripes;
    struct buf *bytes = &s->fragments[v->position];

    buf_clear(bytes);
    err e = fragment_read(v->dir, &s->id, fragment_bytes(s->format, s->offset),
                          fragment_bytes(s->format, s->length), bytes);
    if (e || !stripes_verify(s, v->position)) return e ? e : ERR_CORRUPT;
    v->sum = stripes_sum(s, v->position, v->sum);
    return OK;
}

enum chunk_status member_verify(struct coroutine *co, struct member *m, const struct chunk_id *id,
                                u64 bytes_per_s, struct buf *footer)
{
    enum chunk_status status = member_read_footer(co, m, id, footer);
    struct fragment_footer f;

    if (status || !fragment_footer_decode(buf_str(footer), &f))
        return status ? status : CHUNK_DAMAGED;
    struct verification v = {&m->dir, {.id = *id, .format = f.format}, f.position, 0};
    for (struct stripes *s = &v.stripes; !status && s->offset < f.length; s->offset += s->length) {
        s->length = (u32)u64_min(chunk_batch_bytes(f.format), f.length - s->offset);
        status = run(co, m, LANE_SHORT, verify_job, &v);
        u64 bytes = fragment_bytes(f.format, s->length);
        objects_of(co)->counters.scrubbed_bytes += bytes;
        if (bytes_per_s) coroutine_sleep(co, bytes * NANOS_SEC / bytes_per_s);
    }
    stripes_done(&v.stripes);
    return status || v.sum == f.sums[f.position] ? status : CHUNK_DAMAGED;
}

/* ---- Deleting and writing ---- */

static err delete_job(void *context)
{
    struct file_job *job = context;

    return fragment_delete(job->dir, job->id, &job->number);
}

enum chunk_status member_delete(struct coroutine *co, struct member *m, const struct chunk_id *id)
{
    struct file_job job = {.dir = &m->dir, .id = id};

    m->deletes_begun++;
    enum chunk_status status = run(co, m, LANE_BULK, delete_job, &job);
    m->deletes_ended++;
    if (status) return status == CHUNK_MISSING ? CHUNK_OK : status;
    m->state.fragments -= m->state.fragments > 0;
    m->state.bytes = m->state.fragments ? m->state.bytes - u64_min(m->state.bytes, job.number) : 0;
    objects_of(co)->members.is_full = false; /* until the next write finds it so */
    return CHUNK_OK;
}

struct write_job {
    struct member_write *write;
    str bytes;
    bool is_last;
    bool replaces; /* a file of `old_bytes` */
    u64 old_bytes;
};

static err write_job(void *context)
{
    struct write_job *job = context;
    struct fragment_writer *file = &job->write->file;

    if (!file->bytes && chunk_root_is_full(file->dir.env, file->dir.root)) return ERR_NO_SPACE;
    err e = fragment_append(file, job->bytes);
    if (e || !job->is_last) return e;
    job->replaces = fragment_size(&file->dir, &job->write->id, &job->old_bytes) != ERR_NOT_FOUND;
    return fragment_commit(file, &job->write->id);
}

static void wake_writer(void *co) { coroutine_wake(co); }

/* A write to the log's disk counts in the log's window. */
static enum chunk_status run_write(struct coroutine *co, struct member *m, struct write_job *job)
{
    struct env *env = objects_of(co)->self->env;
    struct byte_claim claim;

    if (!m->disk || m->disk->number || coroutine_is_cancelled(co) ||
        !owners_contend(env, coroutine_now(co)))
        return run(co, m, LANE_BULK, write_job, job);
    byte_claim_init(&claim, byte_window_of(env, BYTE_WINDOW_DISK), owner_running(env), wake_writer,
                    co);
    claim.is_untimed = true; /* most pieces only reach the page cache */
    while (!byte_claim_take(&claim, job->bytes.len, coroutine_now(co)) &&
           coroutine_wait(co, NANOS_NEVER))
        continue;
    enum chunk_status status = run(co, m, LANE_BULK, write_job, job);
    if (!coroutine_is_cancelled(co)) byte_claim_lower(&claim, 0, env_mono(env));
    byte_claim_done(&claim);
    return status;
}

enum chunk_status member_write(struct coroutine *co, struct member_write *w, str bytes,
                               bool is_last)
{
    struct objects *o = objects_of(co);
    struct member *m = w->member;
    struct write_job job = {.write = w, .bytes = bytes, .is_last = is_last};

    if (!w->file.serial)
        w->file = (struct fragment_writer){.dir = m->dir, .serial = ++o->members.next_serial};
    enum chunk_status status = run_write(co, m, &job);
    o->members.is_full = status == CHUNK_FULL;
    if (status) return member_note_failure(co, m, status);
    if (is_last) {
        m->state.fragments += !job.replaces;
        m->state.bytes += w->file.bytes - u64_min(m->state.bytes, job.old_bytes);
    }
    return CHUNK_OK;
}

static err discard_job(void *file)
{
    fragment_discard(file);
    return OK;
}

void member_write_done(struct coroutine *co, struct member_write *w)
{
    if (w->file.file)
        (void)!coroutine_run_job(co, lane_on_disk(LANE_BULK, w->member->disk->number), discard_job,
                                 &w->file);
    fragment_writer_done(&w->file);
}
