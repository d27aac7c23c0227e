/* See offline_node.h. */
#include "server/recovery/offline_node.h"

#include "replica/part/offline.h"
#include "replica/part/status.h"
#include "server/host/mending.h"
#include "server/host/replica_stash.h"
#include "server/node/engines.h"
#include "server/node/models.h"
#include "server/node/node_state.h"
#include "storage/segments/pool.h"
#include "storage/store/stash.h"

#define IDLE_TURNS 3 /* a replica may take a turn to notice the end of a job */

/* ---- In place of the event loop ---- */

static struct offline_node *node_of(struct env *env)
{
    return CONTAINER_OF(env->ops, struct offline_node, ops);
}

static void submit_job(struct env *env, struct env_job *job)
{
    struct offline_node *o = node_of(env);

    if (o->host->is_dry_run && job->owner == parts_segment_pool(o->host->parts)) return;
    job->with = NULL;
    list_init(&job->link);
    list_push(&o->jobs, &job->link);
}

static err submit_bulk_job(struct env *env, struct env_job *job)
{
    submit_job(env, job);
    return OK;
}

static void submit_write(struct env *env, struct disk_op *op)
{
    op->result = env->ops->file_pwrite(env, op->file, op->offset, op->data, op->bytes);
    if (!op->result) op->result = env->ops->file_sync(env, op->file);
    list_init(&op->link);
    list_push(&node_of(env)->writes, &op->link);
}

static struct env_job *run_next_job(struct offline_node *o)
{
    struct list *first = list_first(&o->jobs);

    if (!first) return NULL;
    struct env_job *job = CONTAINER_OF(first, struct env_job, link);
    list_remove(first);
    job->run(job);
    return job;
}

err offline_flush(struct offline_node *o, struct wal *wal)
{
    nanos now = env_mono(o->host->self->env);
    err e = OK;

    for (bool is_busy = true; is_busy && !e;) {
        wal_flush(wal, now);
        struct list *write = list_first(&o->writes);
        struct env_job *job = write ? NULL : run_next_job(o);
        is_busy = write || job;
        if (job) e = wal_on_job_done(wal, job, now);
        if (!write) continue;
        list_remove(write);
        e = wal_on_disk_done(wal, CONTAINER_OF(write, struct disk_op, link), now);
    }
    return e || wal_durable(wal) >= wal_staged(wal) ? e : ERR_NO_SPACE;
}

/* ---- What replicas ask of their node ---- */

static void drop_frame(void *context, const struct wal_frame *f, const str *parts, u32 count)
{
    (void)context, (void)f, (void)parts, (void)count;
}
static void ignore_release(void *context, u64 part, u64 index)
{
    (void)context, (void)part, (void)index;
}
static void ignore_retain(void *context, const struct wal_retention *r) { (void)context, (void)r; }
static void ignore_hold(void *context, bool hold) { (void)context, (void)hold; }
static void ignore_line(void *context, enum log_level level, const char *line)
{
    (void)context, (void)level, (void)line;
}

static u32 level_of(void *context) { return (void)context, QUORATE_LEVEL_MAX; }

static struct part *find_replica(void *context, u64 part) { return offline_find(context, part); }

static void on_born(void *context, struct part *parent, u64 child)
{
    struct offline_node *o = context;

    buf_append_u64(&o->births, part_id(parent));
    buf_append_u64(&o->births, child);
}

static void on_merged(void *context, u64 part)
{
    struct offline_node *o = context;

    parts_find(o->host->parts, part)->was_merged = true;
}

static void on_unit(void *context, const struct wal_unit_info *u)
{
    if (u->valid) ((struct offline_node *)context)->unread_frames += u->frames;
}

static bool has_stashed_log(struct part *p)
{
    return p && store_stash_state(part_store(p)) == STASH_ROWS_RETURNED;
}

static err replay_stashes(struct parts *parts)
{
    err e = OK;

    for (u32 i = 0; i < parts_count(parts) && !e; i++)
        if (has_stashed_log(parts_at(parts, i)->part))
            e = replica_replay_stash(parts_at(parts, i)->part);
    return e;
}

static void on_frame(void *context, const struct wal_replayed *r)
{
    struct offline_node *o = context;

    o->unread_frames--;
    if (!has_stashed_log(offline_find(o, r->frame.part))) parts_on_replay(o->host->parts, r);
}

static void on_damage(void *context, const struct wal_damage *d)
{
    struct offline_node *o = context;

    o->has_damaged_log |= !d->accepted;
    parts_on_damage(o->host->parts, d);
}

static struct machine *core_machine(void *context, struct store *store,
                                    const struct parts_place *place)
{
    (void)context, (void)place;
    return core_machine_new(core_new(store));
}

void offline_init(struct offline_node *o, struct recovery *r, bool is_dry_run)
{
    static const struct wal_lane_ops lane = {drop_frame, ignore_release, ignore_retain,
                                             ignore_hold};
    struct node *n = mem_zalloc(sizeof *n);

    *o = (struct offline_node){.recovery = r,
                               .host = &n->host,
                               .node = n,
                               .ops = *r->self.env->ops,
                               .env_ops = r->self.env->ops,
                               .lane = wal_lane_new(&lane, NULL)};
    list_init(&o->jobs);
    list_init(&o->writes);
    o->ops.job_submit = submit_job;
    o->ops.job_submit_bulk = submit_bulk_job;
    o->ops.disk_submit = submit_write;
    r->self.env->ops = &o->ops;
    n->self = r->self;
    if (is_dry_run) n->self.config.open_kvs = r->open_kvs_copy;
    n->scripts.parts = &n->host.parts;
    n->host = (struct replica_host){.self = &n->self,
                                    .machines = {[REPLICA_CORE] = core_machine},
                                    .accepts_loss = true,
                                    .is_offline = true,
                                    .is_dry_run = is_dry_run};
    node_models_register(&n->host);
    engines_register(&n->self, &n->host);
}

void offline_done(struct offline_node *o)
{
    parts_free(o->host->parts);
    host_close(o->host);
    scripts_done(&o->node->scripts);
    mem_free(o->node);
    wal_free(o->lane);
    buf_done(&o->births);
    o->recovery->self.env->ops = o->env_ops;
}

/* ---- Replicas ---- */

struct part *offline_find(struct offline_node *o, u64 part)
{
    const struct partition *h = parts_find(o->host->parts, part);

    return h && !h->was_merged ? h->part : NULL;
}

u32 offline_keyspace_of(const struct replica_row *row)
{
    if (row->part == PART_CORE) return CORE_KEYSPACE;
    return row->keyspace ? row->keyspace : CORE_KEYSPACE_DEFAULT;
}

static struct replica_row row_like(const struct replica_row *other, u64 part)
{
    struct replica_row row = {.part = part,
                              .replica = other->replica,
                              .machine = other->machine,
                              .started = true,
                              .by_key = other->by_key,
                              .keyspace = other->keyspace};

    host_place_of(part, &row.keyspace_first, &row.keyspace_count);
    return row;
}

static struct replica_row row_in(const struct core_keyspace *k, u64 part, replica_id replica)
{
    const struct core_model *model = core_keyspace_model(k);
    struct replica_row kind = {.replica = replica,
                               .machine = part == PART_CORE ? REPLICA_CORE : model->machine,
                               .by_key = part != PART_CORE &&
                                         (k->parts[0]->is_range || model->is_ordered),
                               .keyspace = k->id};

    return row_like(&kind, part);
}

static struct store *open_store(struct offline_node *o, const struct replica_row *row)
{
    return parts_open_store(
        o->host->parts, row->part,
        &(struct parts_place){row->keyspace_first, row->keyspace_count, .by_key = row->by_key});
}

static err open_replica(struct offline_node *o, struct replica_row row)
{
    replicas_add(&o->host->replicas, &row);
    err e = host_add(o->host, &row);

    return e ? e : part_offline_boot(offline_find(o, row.part), o->lane, o->host->is_dry_run);
}

err offline_adopt(struct offline_node *o, const struct core_keyspace *k, u64 part)
{
    struct raft_config members = {0};

    if (!k || part >= PARTITIONS_MAX || replicas_find(&o->host->replicas, part)) return OK;
    if (!core_keyspace_can_split(k)) return OK;
    struct replica_row row = row_in(k, part, 0);
    struct store *store = open_store(o, &row);
    bool is_found = part_stored_members(store, &members);
    store_free(store);
    for (u32 i = 0; is_found && i < members.count; i++)
        if (members.members[i].node == o->host->self->config.self)
            row.replica = members.members[i].id;
    return row.replica ? open_replica(o, row) : OK;
}

err offline_create(struct offline_node *o, const struct core_keyspace *k, u64 part,
                   replica_id replica)
{
    struct partition *h = parts_find(o->host->parts, part);
    struct replica_row row = row_in(k, part, replica);

    for (u32 i = 0; i < k->part_count && core_keyspace_can_split(k); i++) {
        if (k->parts[i]->id != part || k->parts[i]->is_range) continue;
        row.slot_first = k->parts[i]->slot_first; /* a log says them only before its first write */
        row.slot_last = k->parts[i]->slot_last;
    }
    if (h) {
        part_free(h->part);
        store_free(h->store);
        h->part = NULL;
        h->store = NULL;
        h->was_merged = false;
    }
    struct store *store = open_store(o, &row);
    err e = store_erase(store);
    store_free(store);
    return e ? e : open_replica(o, row);
}

/* ---- Running ---- */

static err open_children(struct offline_node *o)
{
    err e = OK;

    for (struct reader in = reader_of(buf_str(&o->births)); !e && reader_left(&in);) {
        const struct replica_row *parent = replicas_find(&o->host->replicas, reader_u64(&in));
        e = open_replica(o, row_like(parent, reader_u64(&in)));
    }
    buf_clear(&o->births);
    return e;
}

err offline_run_jobs(struct offline_node *o)
{
    err e = OK;

    for (struct env_job *job; !e && (job = run_next_job(o));) e = parts_on_job(o->host->parts, job);
    return e;
}

err offline_run(struct offline_node *o, struct part *p, err (*turn)(struct part *p, bool *more))
{
    err e = OK;

    for (u32 idle = 0; idle < IDLE_TURNS && !e;) {
        bool more = false;
        e = turn(p, &more);
        idle = more || !list_is_empty(&o->jobs) ? 0 : idle + 1;
        if (!e) e = offline_run_jobs(o);
    }
    return e ? e : open_children(o);
}

err offline_settle(struct offline_node *o, struct part *p)
{
    err e = offline_run(o, p, part_offline_turn);
    bool may_be_unsaved = part_is_frozen(p) || (o->host->is_dry_run && part_segments(p));

    return e || may_be_unsaved || part_marker(p) == part_applied(p) ? e : ERR_IO;
}

/* A merge waits for another replica, which may come later in a round. */
err offline_settle_all(struct offline_node *o)
{
    struct parts *parts = o->host->parts;
    err e = OK;

    for (bool has_advanced = true; has_advanced && !e;) {
        has_advanced = false;
        for (u32 i = 0; i < parts_count(parts) && !e; i++) {
            struct part *p = offline_find(o, parts_at(parts, i)->id);
            if (!p) continue;
            u64 applied = part_applied(p);
            offline_progress(o, "applying the log", i, parts_count(parts));
            e = offline_settle(o, p);
            has_advanced |= part_applied(p) != applied;
            if (e)
                problem_set(&o->recovery->problem, "partition %llu cannot apply its log: %s",
                            (unsigned long long)part_id(p), err_text(e));
        }
    }
    return e;
}

err offline_replay(struct offline_node *o)
{
    struct part_host calls = {.context = o,
                              .replica = find_replica,
                              .born = on_born,
                              .gone = on_merged,
                              .level = level_of,
                              .log = ignore_line};
    struct problem *problem = &o->recovery->problem;
    const struct self *self = o->host->self;

    err e = host_open_store(o->host, &calls, &(struct parts_ways){.free = gateway_free},
                            problem->text, sizeof problem->text);
    if (!e && !o->host->is_dry_run)
        e = mending_end(o->host); /* a report needs to know the damage */
    if (!e) e = replay_stashes(o->host->parts);
    if (e) return e;
    segment_pool_keep_in_memory(parts_segment_pool(o->host->parts));
    e = wal_inspect(self->env, "wal/r0", "witness", self->identity.disk_keys.keys, on_unit,
                    on_frame, on_damage, o);
    if (e == ERR_NOT_FOUND) {
        on_damage(o, &(struct wal_damage){0});
        e = OK;
    }
    if (!e && o->unread_frames > 0) e = ERR_WRONG_KEY;
    if (e) problem_set(problem, "cannot read the log in wal/r0: %s", err_text(e));
    for (u32 i = 0; i < parts_count(o->host->parts) && !e; i++)
        e = part_offline_boot(parts_at(o->host->parts, i)->part, o->lane, o->host->is_dry_run);
    return e ? e : offline_settle_all(o);
}
