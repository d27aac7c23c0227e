/* See disks.h. An I/O error of the log or the store stops the node, so a data disk usually fails here
 * by hanging or vanishing. The log's own writes show a hang of its disk. Other disks get test writes. */
#include "server/disks/disks.h"

#include "model/core/planner.h"
#include "runtime/env/job_queue.h"
#include "storage/chunks/directory.h"

#include <stdio.h>

#define PROBE_EVERY     NANOS_SEC
#define WRITE_EVERY     (10 * NANOS_SEC)
#define STALLS_AFTER    (5 * NANOS_SEC)
#define HANGS_AFTER     (30 * NANOS_SEC)
#define CEILING_PERIODS 12 /* of replace-after */

_Static_assert(CHUNK_ROOTS_MAX < JOB_DISKS_MAX, "each disk has its own threads");

/* ---- Probes ---- */

/* Writes to open files succeed after their directory has been deleted, so nothing else notices. */
static bool has_vanished(struct env *env, struct node_disk *disk)
{
    if (disk->use == DISK_CHUNKS) return false; /* its members count their files */
    disk->probe.has_existed |= disk->probe.space.bytes != 0;
    return disk->probe.has_existed && !disk->probe.space.bytes &&
           env->ops->dir_sync(env, disk->path) == ERR_NOT_FOUND;
}

static void run_probe(struct env_job *job)
{
    struct node_disk *disk = CONTAINER_OF(job, struct node_disk, probe.job);
    const struct self *self = job->owner;
    struct env *env = self->env;
    err e = chunk_root_identify(env, disk->path, self->identity.incarnation);

    if (e || !env->ops->dir_space || !env->ops->dir_space(env, disk->path, &disk->probe.space))
        disk->probe.space = (struct env_space){0};
    if (has_vanished(env, disk)) e = ERR_NOT_FOUND;
    if (!e && disk->probe.writes) e = chunk_root_try_write(env, disk->path);
    if (!e && disk->use == DISK_CHUNKS && chunk_root_is_full(env, disk->path)) e = ERR_NO_SPACE;
    job->result = e;
}

static void on_probed(struct env_job *job)
{
    struct node_disk *disk = CONTAINER_OF(job, struct node_disk, probe.job);

    if (disk->space.bytes != disk->probe.space.bytes) disk->ceiling_until = 0;
    disk->space = disk->probe.space;
    disk->probe.is_running = false;
    disk->probe.found = job->result == ERR_NO_SPACE ? DISK_FULL : DISK_FAILED;
    if (job->result == OK) disk->probe.found = DISK_OK;
}

static bool needs_test_writes(const struct disks *d, const struct node_disk *disk)
{
    if (disk->path[0] == '/') return true;
    return disk->use != DISK_DATA && disk->space.bytes &&
           disk->space.device != d->at[DISK_LOG].space.device;
}

static void start_probe(struct disks *d, struct node_disk *disk)
{
    struct disk_probe *p = &disk->probe;
    nanos now = d->self->now;

    if (p->is_running) return;
    bool was_logged = p->job.result == ERR_IO || p->job.result == ERR_DENIED;
    if (now < p->began_at + (was_logged ? WRITE_EVERY : PROBE_EVERY)) return;
    p->writes = p->found != DISK_OK || now >= p->write_at;
    if (p->writes || p->write_at == NANOS_NEVER)
        p->write_at = needs_test_writes(d, disk) ? now + WRITE_EVERY : NANOS_NEVER;
    if (!p->writes && disk->path[0] != '/' && !d->self->env->ops->dir_space) return;
    p->is_running = true;
    p->began_at = now;
    list_init(&p->job.link);
    env_job_submit(d->self->env, &p->job);
}

void disks_suspect(struct node_disk *disk) { disk->probe.write_at = 0; }

/* ---- States ---- */

bool disks_is_in_doubt(const struct node_disk *disk)
{
    return disk->is_stalled || disk->state == DISK_FAILED;
}

bool disks_is_data_in_doubt(const struct disks *d)
{
    for (u32 i = 0; i < DISK_CHUNKS; i++)
        if (disks_is_in_doubt(&d->at[i])) return true;
    return false;
}

bool disks_is_overdue(const struct disks *d, nanos bad_since)
{
    return bad_since && d->self->now > bad_since + d->replace_after;
}

u64 disks_capacity(const struct disks *d, const struct node_disk *disk)
{
    u64 capacity = disk->space.used_bytes + disk->space.free_bytes;

    return d->self->now < disk->ceiling_until ? u64_min(capacity, disk->ceiling) : capacity;
}

bool disks_take_chunks(const struct disks *d, const struct node_disk *except)
{
    for (u32 i = DISK_CHUNKS; i < d->count; i++)
        if (&d->at[i] != except && d->at[i].state == DISK_OK) return true;
    return false;
}

static void announce(struct disks *d, const struct node_disk *disk, enum disk_state state)
{
    static const char *const words[] = {"works again", "is full", "has failed"};

    if (disk->use != DISK_CHUNKS && state != DISK_FAILED) return; /* server/node/space.c tells */
    self_event(d->self, state ? LOG_ERROR : LOG_INFO, "directory %s: node=%u path=%s", words[state],
               d->self->config.self, disk->path);
}

/* A disk that hovers around full keeps its timer, until the planner would use the disk again. */
static void set_state(struct disks *d, struct node_disk *disk, enum disk_state state)
{
    nanos now = d->self->now;
    bool has_room = disk->space.used_bytes <=
                    disks_capacity(d, disk) / 100 * CORE_DISK_FULL_PERCENT;

    if (state != disk->state) announce(d, disk, state);
    if ((state == DISK_FAILED) != (disk->state == DISK_FAILED) || (!state && has_room))
        disk->bad_since = 0;
    if (state && !disk->bad_since) disk->bad_since = now;
    if (state == DISK_FULL && disks_is_overdue(d, disk->bad_since)) {
        disk->ceiling = u64_max(disk->space.used_bytes,
                                now < disk->ceiling_until ? disk->ceiling : 0);
        disk->ceiling_until = now + CEILING_PERIODS * d->replace_after;
    }
    disk->state = state;
}

/* The node knows that a write found no space, but not in which of its directories. */
static const struct node_disk *fullest_data_disk(const struct disks *d)
{
    const struct node_disk *fullest = &d->at[DISK_DATA];

    for (const struct node_disk *disk = d->at; disk < d->at + DISK_CHUNKS; disk++)
        if (disks_is_separate(d, disk) && disk->space.free_bytes < fullest->space.free_bytes)
            fullest = disk;
    return fullest;
}

bool disks_is_separate(const struct disks *d, const struct node_disk *disk)
{
    return disk->space.bytes && disk->space.device != d->at[DISK_DATA].space.device;
}

void disks_step(struct disks *d, nanos replace_after, nanos log_write_began)
{
    struct self *self = d->self;
    const struct node_disk *full = self_is_full(self) ? fullest_data_disk(d) : NULL;
    bool has_hung_workers = false; /* those of the data directory also encode and verify chunks */

    d->replace_after = replace_after;
    for (struct node_disk *disk = d->at; disk < d->at + d->count; disk++) {
        nanos waits_since = disk->probe.is_running ? disk->probe.began_at : self->now;
        if (disk->use == DISK_LOG && log_write_began) waits_since = log_write_began;
        enum disk_state state = disk == full ? DISK_FULL : disk->probe.found;
        disk->is_stalled = self->now > waits_since + STALLS_AFTER;
        disk->hangs = self->now > waits_since + HANGS_AFTER;
        set_state(d, disk, disk->hangs ? DISK_FAILED : state);
        has_hung_workers |= disk->hangs && !disk->number;
        start_probe(d, disk);
    }
    if (has_hung_workers || !disks_take_chunks(d, NULL))
        self->refuses_chunks_until = u64_max(self->refuses_chunks_until, self->now + PROBE_EVERY);
}

/* ---- The start ---- */

static void add(struct disks *d, enum disk_use use, const char *path)
{
    struct node_disk *disk = &d->at[d->count++];

    *disk = (struct node_disk){
        .use = use,
        .number = path[0] == '/' ? d->count - DISK_CHUNKS : 0,
        .probe.job = {.run = run_probe, .done = on_probed, .owner = d->self, .is_read = true},
        .probe.write_at = path[0] == '/' ? 0 : NANOS_NEVER};
    if (disk->number) disk->probe.job.stream = job_stream_on_disk(disk->number, 0);
    (void)snprintf(disk->path, sizeof disk->path, "%s", path);
}

void disks_init(struct disks *d, struct self *self)
{
    struct chunk_roots roots;

    *d = (struct disks){.self = self};
    add(d, DISK_DATA, ".");
    add(d, DISK_STORE, "store");
    add(d, DISK_SEGMENTS, "segments");
    add(d, DISK_LOG, "wal");
    if (self->config.fixed_members || !chunk_roots_parse(self->config.chunk_dir, &roots))
        roots.count = 0;
    for (u32 i = 0; i < roots.count; i++) add(d, DISK_CHUNKS, roots.paths[i]);
    if (!roots.count) add(d, DISK_CHUNKS, CHUNK_ROOT_DEFAULT);
}

err disks_open(struct disks *d, char *problem, size_t size)
{
    const struct self *self = d->self;
    err e = self->config.fixed_members
                ? OK
                : chunk_root_check(self->env, self->config.chunk_dir, self->identity.incarnation,
                                   problem, size);

    for (struct node_disk *disk = d->at; !e && disk < d->at + d->count; disk++) {
        run_probe(&disk->probe.job);
        on_probed(&disk->probe.job);
        set_state(d, disk, disk->probe.found);
    }
    return e;
}
