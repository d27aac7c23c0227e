/* See purge.h. The file `purged`, integers little-endian:
 *
 *   "QRTPURG1" | records | crc:u32 of all before
 *   record     keyspace:u32 | mark:u64 | complete:u64 | unix_s:u64 */
#include "server/node/purge.h"

#include "base/crc.h"
#include "model/kv/redis/subjects.h"
#include "replica/part/status.h"
#include "server/node/node_state.h"
#include "server/self/metric.h"
#include "storage/segments/pool.h"
#include "wire/json/json.h"

#include <stdio.h>

#define FILE_NAME  "purged"
#define MAGIC      "QRTPURG1"
#define LOOK_EVERY (100 * NANOS_MS)
#define PATIENCE   (600 * NANOS_SEC) /* with a step that waits for others */

enum { MAGIC_BYTES = 8, RECORD_BYTES = 28 };

static const char *const step_names[PURGE_STEPS] = {
    [PURGE_IDLE] = "idle",         [PURGE_APPLY] = "apply",     [PURGE_FORGET] = "cut-log",
    [PURGE_READY] = "ready",       [PURGE_COMPACT] = "compact", [PURGE_ROTATE] = "rotate",
    [PURGE_MANIFEST] = "manifest", [PURGE_DRAIN] = "drain-log", [PURGE_CHECKPOINT] = "checkpoint",
    [PURGE_DESTROY] = "destroy"};

/* ---- Records ---- */

struct record {
    u32 keyspace;
    u64 mark;
    u64 complete; /* the highest mark of a purge in which all nodes took part */
    u64 unix_s;
};

static bool next_record(struct reader *r, struct record *out)
{
    if (reader_left(r) < RECORD_BYTES) return false;
    out->keyspace = reader_u32(r);
    out->mark = reader_u64(r);
    out->complete = reader_u64(r);
    out->unix_s = reader_u64(r);
    return true;
}

static void put_record(struct buf *out, const struct record *r)
{
    buf_append_u32(out, r->keyspace);
    buf_append_u64(out, r->mark);
    buf_append_u64(out, r->complete);
    buf_append_u64(out, r->unix_s);
}

static struct record find_record(const struct purge *p, u32 keyspace)
{
    struct record record;

    for (struct reader r = reader_of(buf_str(&p->records)); next_record(&r, &record);)
        if (record.keyspace == keyspace) return record;
    return (struct record){.keyspace = keyspace};
}

/* A file that is missing or damaged means that nothing was purged. */
void purge_load(struct node *n)
{
    struct buf file = {0};

    err e = env_file_read(n->self.env, FILE_NAME, (size_t)CORE_KEYSPACES_MAX * 2 * RECORD_BYTES,
                          &file);
    if (!e && file.len >= MAGIC_BYTES + 4 && str_begins(buf_str(&file), STR(MAGIC)) &&
        get_u32(buf_bytes(&file) + file.len - 4) == crc32c(buf_bytes(&file), file.len - 4))
        buf_append(&n->purge.records, buf_bytes(&file) + MAGIC_BYTES, file.len - MAGIC_BYTES - 4);
    buf_done(&file);
}

static void prepare_records(struct node *n)
{
    struct purge *p = &n->purge;
    struct record own = find_record(p, p->request.keyspace), other;

    own.mark = u64_max(own.mark, p->request.mark);
    if (p->request.is_complete) own.complete = u64_max(own.complete, p->request.mark);
    own.unix_s = env_wall_us(n->self.env) / 1000000;
    buf_clear(&p->next_records);
    put_record(&p->next_records, &own);
    for (struct reader r = reader_of(buf_str(&p->records)); next_record(&r, &other);)
        if (other.keyspace != own.keyspace && core_keyspace(map_newest(&n->map), other.keyspace))
            put_record(&p->next_records, &other);
}

static err save_records(struct node *n)
{
    struct buf file = {0};

    buf_append_text(&file, MAGIC);
    buf_append_str(&file, buf_str(&n->purge.next_records));
    buf_append_u32(&file, crc32c(buf_bytes(&file), file.len));
    err e = env_file_replace(n->self.env, FILE_NAME, buf_str(&file));
    buf_done(&file);
    return e;
}

/* ---- Steps ---- */

static void go_to(struct node *n, enum purge_step step)
{
    n->purge.step = step;
    n->purge.part = 0;
    n->purge.look_at = n->self.now;
    n->purge.give_up_at = n->self.now + PATIENCE;
}

static void fail(struct node *n, const char *why)
{
    struct purge *p = &n->purge;

    (void)snprintf(p->problem, sizeof p->problem, "step %s: %.200s", step_names[p->step], why);
    env_log(n->self.env, LOG_ERROR, "a purge has failed: %s", p->problem);
    go_to(n, PURGE_IDLE);
}

/* The first partition that a forced recovery has quarantined, or 0. */
static u64 find_quarantined(const struct node *n)
{
    const struct replicas *catalog = &n->host.replicas;

    for (u32 i = 0; i < catalog->count; i++)
        if (catalog->rows[i].is_quarantined && !catalog->rows[i].deleting)
            return catalog->rows[i].part;
    return 0;
}

/* Such files may be older than the node's encryption, so destroying keys is not enough. */
static bool has_quarantined_files(struct env *env, const char *directory)
{
    const str prefix = STR("quarantine-");
    struct buf names = {0};
    bool is_found = !env->ops->dir_list(env, directory, &names) && names.len &&
                    memmem(buf_bytes(&names), names.len, prefix.at, prefix.len);

    buf_done(&names);
    return is_found;
}

static const char *obstacle_of(const struct node *n)
{
    if (!n->self.identity.disk_keys.keys)
        return "the node does not encrypt its disk, so old files and free blocks would keep their "
               "contents; start it with --master-key-file";
    if (n->encryption.keeps_keys || encryption_misses_files(n))
        return "the node has missed files that may need its old keys; restart it when it has "
               "resynced";
    if (find_quarantined(n))
        return "a quarantined partition may hold the subjects; quorate status tells how to delete "
               "it";
    if (self_is_full(&n->self) || wal_stats(n->host.wal)->full) return "the disk is full";
    return n->stop_asked_at ? "the node is stopping" : NULL;
}

static void run(struct env_job *job)
{
    struct node *n = job->owner;
    struct purge *p = &n->purge;
    struct kvs *kvs = n->host.kvs;

    if (p->step == PURGE_COMPACT) {
        job->result = kvs->ops->drop_deleted ? kvs->ops->drop_deleted(kvs) : OK;
    } else if (p->step == PURGE_MANIFEST) {
        job->result = kvs->ops->renew_manifest ? kvs->ops->renew_manifest(kvs) : OK;
    } else {
        job->result = disk_keys_destroy_old(&n->self.identity.disk_keys, n->self.env,
                                            &n->self.config, p->job_problem, sizeof p->job_problem);
        if (!job->result) job->result = save_records(n);
    }
}

static void on_job_done(struct env_job *job)
{
    struct node *n = job->owner;
    struct purge *p = &n->purge;

    p->job.run = NULL;
    encryption_look(n);
    if (job->result == ERR_WOULD_BLOCK) return;
    if (job->result) {
        fail(n, p->job_problem[0] ? p->job_problem : err_text(job->result));
    } else if (p->step == PURGE_COMPACT) {
        p->old_key = n->encryption.view.newest;
        (void)node_renew_key(n);
        go_to(n, PURGE_ROTATE);
    } else if (p->step == PURGE_MANIFEST) {
        if (obstacle_of(n)) return; /* wal_drain needs space; the next turn fails the purge */
        wal_drain(n->host.wal);
        go_to(n, PURGE_DRAIN);
    } else {
        buf_clear(&p->records);
        buf_append_str(&p->records, buf_str(&p->next_records));
        env_log(n->self.env, LOG_INFO, "a purge has destroyed the data keys before key %u",
                n->encryption.view.newest);
        go_to(n, PURGE_IDLE);
    }
}

static void submit_job(struct node *n)
{
    struct purge *p = &n->purge;

    if (n->encryption.job.run) return;
    if (p->step == PURGE_DESTROY) prepare_records(n);
    p->job_problem[0] = 0;
    p->job = (struct env_job){
        .run = run, .done = on_job_done, .owner = n, .stream = ENCRYPTION_JOB_STREAM};
    list_init(&p->job.link);
    env_job_submit(n->self.env, &p->job);
}

/* The rows of a replica that has left are deleted before the compaction. */
static bool has_applied(struct node *n, struct partition *h)
{
    const struct core_part *row = core_part(map_newest(&n->map), h->id);

    if (!h->part) return !h->store;
    if (!row || h->retiring || part_is_suspended(h->part)) return false;
    if (row->keyspace == n->purge.request.keyspace &&
        subjects_marks_of(part_machine(h->part)).purged < n->purge.request.mark)
        return false;
    part_forget_log(h->part, part_applied(h->part));
    return true;
}

static bool has_forgotten(struct node *n, struct partition *h)
{
    (void)n;
    return h->part ? part_has_forgotten_log(h->part) : !h->store;
}

static bool is_checkpointed(struct node *n, struct partition *h)
{
    (void)n;
    return !h->part || part_files_are_checkpointed(h->part);
}

/* Goes on from the first partition for which `is_done` has not yet been true. */
static bool all_are_done(struct node *n, bool (*is_done)(struct node *n, struct partition *h))
{
    for (u32 i = 0; i < parts_count(n->host.parts); i++) {
        struct partition *h = parts_at(n->host.parts, i);
        if (h->id < n->purge.part) continue;
        n->purge.part = h->id;
        parts_touch(n->host.parts, h);
        if (!is_done(n, h)) return false;
    }
    return true;
}

static void watch_rotation(struct node *n)
{
    struct encryption_view keys;

    node_encryption(n, &keys);
    if (keys.is_busy)
        n->purge.give_up_at = n->self.now + PATIENCE;
    else if (keys.newest == n->purge.old_key)
        fail(n, keys.problem);
    else
        go_to(n, PURGE_MANIFEST);
}

/* Segment files that a snapshot has brought meanwhile may have the old key. */
static bool has_only_new_files(const struct node *n)
{
    return !segment_pool_files_to_reseal(parts_segment_pool(n->host.parts)) &&
           cluster_map_file_has_key(n->cluster, n->encryption.view.newest);
}

static void take_step(struct node *n)
{
    struct purge *p = &n->purge;

    switch (p->step) {
    case PURGE_APPLY:
        if (all_are_done(n, has_applied)) go_to(n, PURGE_FORGET);
        break;
    case PURGE_FORGET:
        parts_touch_all(n->host.parts);
        if (all_are_done(n, has_forgotten))
            go_to(n, p->request.destroys ? PURGE_COMPACT : PURGE_READY);
        break;
    case PURGE_ROTATE: watch_rotation(n); break;
    case PURGE_DRAIN:
        if (wal_is_drained(n->host.wal) || MUTANT(purge_destroys_key_of_log))
            go_to(n, PURGE_CHECKPOINT);
        else if (!parts_checkpoint_is_under_way(n->host.parts))
            parts_checkpoint(n->host.parts);
        break;
    case PURGE_CHECKPOINT:
        if (!has_only_new_files(n)) p->part = 0;
        if (has_only_new_files(n) && all_are_done(n, is_checkpointed)) go_to(n, PURGE_DESTROY);
        break;
    default: submit_job(n);
    }
}

static bool is_at_work(const struct purge *p)
{
    return p->step != PURGE_IDLE && p->step != PURGE_READY;
}

void purge_turn(struct node *n)
{
    struct purge *p = &n->purge;

    if (LIKELY(!is_at_work(p)) || p->job.run || n->self.now < p->look_at) return;
    p->look_at = n->self.now + LOOK_EVERY;
    if (obstacle_of(n))
        fail(n, obstacle_of(n));
    else if (n->self.now >= p->give_up_at)
        fail(n,
             "no progress in ten minutes; a partition may lack its quorum, or a backup is running");
    else
        take_step(n);
}

nanos purge_deadline(const struct node *n)
{
    return is_at_work(&n->purge) && !n->purge.job.run ? n->purge.look_at : NANOS_NEVER;
}

bool purge_holds_keys(const struct node *n)
{
    return n->purge.step > PURGE_ROTATE || n->purge.job.run;
}

enum purge_answer purge_begin(struct node *n, const struct purge_request *request, const char **why)
{
    struct purge *p = &n->purge;

    if ((*why = obstacle_of(n))) return PURGE_REFUSED;
    *why = "the files wal/quarantine-* in the node's directory may hold the subjects; delete them";
    if (n->self.identity.timeline.number && has_quarantined_files(n->self.env, "wal"))
        return PURGE_REFUSED;
    *why = "the files segments/quarantine-* in the node's directory may hold the subjects; delete "
           "them";
    if (n->self.identity.timeline.number && has_quarantined_files(n->self.env, SEGMENTS_DIR))
        return PURGE_REFUSED;
    *why = "the directories store.quarantine-* in the node's directory may hold the subjects; "
           "delete them";
    if (has_quarantined_files(n->self.env, "")) return PURGE_REFUSED;
    *why = "the node could not delete its orphaned pages at its start; restart the node";
    if (p->has_unswept_pages) return PURGE_REFUSED;
    *why = "another purge is in progress on this node";
    if (is_at_work(p)) return PURGE_BUSY;
    p->request = *request;
    p->problem[0] = 0;
    n->self.purges++;
    hot_keys_done(&node_admission(n)->hot_keys);
    go_to(n, PURGE_APPLY);
    return PURGE_BEGUN;
}

void purge_done(struct purge *p)
{
    buf_done(&p->records);
    buf_done(&p->next_records);
}

/* ---- Status ---- */

void purge_put_status(const struct node *n, u32 keyspace, struct buf *out)
{
    const struct purge *p = &n->purge;
    struct record record = find_record(p, keyspace);
    bool first = true, is_own = p->request.keyspace == keyspace;

    buf_append_u8(out, '{');
    json_put_number(out, &first, "node", n->self.config.self);
    json_put_bool(out, &first, "encrypted", n->self.identity.disk_keys.keys);
    json_put_number(out, &first, "purged-mark", record.mark);
    json_put_number(out, &first, "complete-mark", record.complete);
    json_put_number(out, &first, "purged-unix-s", record.unix_s);
    json_put_text(out, &first, "step", str_of(step_names[is_own ? p->step : PURGE_IDLE]));
    json_put_number(out, &first, "mark", is_own ? p->request.mark : 0);
    json_put_number(out, &first, "waits-for-group", is_own ? p->part : 0);
    json_put_text(out, &first, "problem", str_of(is_own ? p->problem : ""));
    buf_append_text(out, "}\n");
}

static bool is_unpurged(const struct node *n, const struct core_keyspace *k)
{
    u64 purged = find_record(&n->purge, k->id).complete;

    for (u32 i = 0; i < k->part_count; i++) {
        const struct partition *h = parts_find(n->host.parts, k->parts[i]->id);
        if (h && h->part && subjects_marks_of(part_machine(h->part)).erased > purged) return true;
    }
    return false;
}

/* With `out`, appends the member "unpurged" unless there is no such keyspace. */
static u32 list_unpurged(const struct node *n, struct buf *out)
{
    const struct core *map = n->cluster ? map_newest(&n->map) : NULL;
    u32 count = 0, listed = 0;
    const struct core_keyspace *const *all = map ? core_keyspaces(map, &count) : NULL;

    for (u32 i = 0; i < count; i++) {
        if (!all[i]->settings[CORE_SUBJECTS] || all[i]->hidden || !is_unpurged(n, all[i])) continue;
        if (out) buf_append_text(out, listed ? "," : ",\"unpurged\":[");
        if (out) json_put(out, core_str(&all[i]->name));
        listed++;
    }
    if (out && listed) buf_append_u8(out, ']');
    return listed;
}

void purge_put_unpurged(const struct node *n, struct buf *out)
{
    u64 quarantined = find_quarantined(n);

    (void)list_unpurged(n, out);
    if (quarantined) json_put_number(out, &(bool){false}, "quarantined-partition", quarantined);
}

void purge_metrics(const struct node *n, struct buf *out)
{
    metric_gauge(
        out, "subjects_unpurged_keyspaces",
        "Keyspaces with a replica here whose erased subjects no complete purge has covered.",
        list_unpurged(n, NULL));
}
