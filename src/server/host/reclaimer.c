/* See reclaimer.h. */
#include "server/host/reclaimer.h"

#include "server/host/host.h"

#define LOOK_EVERY       (100 * NANOS_MS)
#define CHECKPOINT_EVERY NANOS_SEC
#define FOR_PEER_EVERY   (10 * NANOS_SEC)
#define LEND_TIME        (3 * NANOS_SEC) /* longer than the pause before a failed write is retried */
#define FILLER_TIME      (2 * NANOS_SEC) /* for another program that is filling the disk to fail */
#define SETTLE_TIME      (2 * NANOS_SEC) /* free space swings with each compaction */
#define CLEANUP_TIME     (3600 * NANOS_SEC)
#define GROWTH_BYTES     (16 * MIB) /* of the reserve, in one job */
#define JOB_STREAM       0x7265736572766500

/* On a disk with ample space. */
#define SLOW_GROWTH_BYTES (4 * MIB)         /* in a second, so that the log's writes do not wait */
#define ROWS_MIN          (8 * MIB)         /* deleting less would not make a full disk writable */
#define QUOTA_PAUSE       (600 * NANOS_SEC) /* after a file system quota has refused a write */

/* ---- The reserve ---- */

static void run_resize(struct env_job *job)
{
    const struct reclaimer *r = job->owner;
    struct env *env = r->host->self->env;
    u64 bytes = env_reserve(env, r->job_bytes);

    if (bytes >= r->job_bytes + MIB) env_reserve_give(env, bytes - r->job_bytes);
}

static void on_resized(struct env_job *job) { job->run = NULL; }

static void resize(struct reclaimer *r, u64 bytes)
{
    if (r->job.run) return;
    r->job_bytes = bytes;
    r->job = (struct env_job){
        .run = run_resize, .done = on_resized, .owner = r, .stream = JOB_STREAM};
    list_init(&r->job.link);
    env_job_submit(r->host->self->env, &r->job);
}

/* A start needs these bytes, so the node never lends them. */
static u64 kept_bytes(const struct disk_usage *u) { return u->reserve_min / 3; }

/* Shrinks the reserve to `rest` bytes. False: the reserve is already that small, or at its minimum. */
static bool lend(struct reclaimer *r, const struct disk_usage *u, u64 rest)
{
    rest = u64_max(rest, kept_bytes(u));
    if (u->reserve < rest + MIB) return false;
    resize(r, rest);
    return true;
}

static u64 row_bytes(const struct replica_host *host)
{
    return host->kvs->ops->bytes_on_disk(host->kvs) + wal_bytes_live(host->wal);
}

/* Another program can fill any disk at once, and a file system quota gives no warning. */
static void grow_on_ample_disk(struct reclaimer *r, const struct disk_usage *u)
{
    const struct self *self = r->host->self;

    if (!u->size || self->now < r->grow_at || r->job.run) return;
    r->grow_at = self->now + NANOS_SEC;
    u64 rows = row_bytes(r->host), wanted = u->reserve_min + headroom_working_bytes(u->size, rows);
    if (rows >= ROWS_MIN && r->job_bytes + SLOW_GROWTH_BYTES <= wanted)
        resize(r, r->job_bytes + SLOW_GROWTH_BYTES);
}

/* The reserve shrinks only while the node needs space, or the program that has filled the disk would
 * take that space too. */
static void keep_reserve(struct reclaimer *r, const struct disk_usage *u)
{
    const struct self *self = r->host->self;
    u64 wanted = r->headroom.reserve_bytes;

    r->was_full |= self_is_full(self);
    if (self->now < r->lent_until) {
        u64 present = u->free + u->reserve, working = r->headroom.working_bytes;
        bool is_not_enough = !working || r->lent_until > r->lent_since + 2 * LEND_TIME;
        lend(r, u, is_not_enough ? 0 : present - u64_min(present, working));
    } else if (wanted) {
        bool grows = wanted >= u->reserve + MIB && u->free >= MIB && !r->is_collecting;
        if (grows || u->reserve >= wanted + MIB)
            resize(r, u64_min(wanted, u->reserve + GROWTH_BYTES));
    } else if (r->was_full && !self_is_full(self) && !r->job.run) {
        r->was_full = false;
        r->grow_at = self->now + QUOTA_PAUSE;
        resize(r, u->reserve_min);
    } else if (!r->was_full) {
        grow_on_ample_disk(r, u);
    }
}

void reclaimer_lend(struct reclaimer *r)
{
    nanos now = r->host->self->now;

    if (now >= r->lent_until) r->lent_since = now;
    r->lent_until = now + LEND_TIME;
}

/* ---- Deletions become free space ---- */

static void checkpoint_if_due(struct reclaimer *r, const struct disk_usage *u)
{
    const struct headroom *h = &r->headroom;
    const struct self *self = r->host->self;
    u64 lsn = wal_staged(r->host->wal);
    bool is_wanted = self_is_full(self) || (h->is_tight && u->log_surplus);
    nanos age = self->now - r->checkpoint_at;
    bool is_due = lsn - r->checkpoint_lsn >= h->unsaved_bytes ||
                  (is_wanted && age >= CHECKPOINT_EVERY);
    /* A snapshot for a full follower has all rows that were deleted after the last checkpoint. */
    bool helps_peer = self->full_nodes.count && !self_is_full(self) && age >= FOR_PEER_EVERY;

    if (!(h->working_bytes && is_due) && !helps_peer) return;
    r->checkpoint_at = self->now;
    r->checkpoint_lsn = lsn;
    parts_checkpoint(r->host->parts);
}

/* True: a garbage collection is running, or is waiting for space. */
static bool collect_if_due(struct reclaimer *r, const struct disk_usage *u)
{
    const struct headroom *h = &r->headroom;
    struct kvs *kvs = r->host->kvs;
    nanos now = r->host->self->now;

    /* The first deleted files end a shortage. The remaining garbage would keep new replicas away. */
    bool was_low = r->low_until && now < r->low_until + CLEANUP_TIME;
    bool is_wanted = h->is_tight || was_low || (h->working_bytes && u->free < u->size / 2);
    if (!kvs->ops->pass_state || (!is_wanted && !r->is_collecting)) return false;
    enum kvs_pass state = kvs->ops->pass_state(kvs, h->is_low, now);
    if (state == KVS_PASS_RESTS) return false;
    if (state == KVS_PASS_RUNS) return true;
    if (u->reserve > h->reserve_in_pass && now < r->low_since + FILLER_TIME) return false;
    if (lend(r, u, h->reserve_in_pass)) return true;
    kvs->ops->begin_pass(kvs, now);
    return true;
}

/* ---- The turn ---- */

static struct disk_usage measure(const struct replica_host *host)
{
    struct env *env = host->self->env;
    struct disk_usage u = {.reserve_min = host->self->config.reserve_bytes,
                           .log_file = host->self->config.wal_segment_bytes,
                           .log_surplus = wal_surplus_bytes(host->wal)};

    if (env->ops->disk_space) env->ops->disk_space(env, &u.free, &u.size);
    if (!u.size || (u.free >= HEADROOM_AMPLE_BYTES && !self_is_full(host->self))) return u;
    u.reserve = env_reserve(env, 0);
    u.rows = row_bytes(host);
    return u;
}

static void settle(struct reclaimer *r, bool was_low)
{
    struct headroom *h = &r->headroom;
    nanos now = r->host->self->now;

    if (!was_low) r->low_since = now;
    if (h->is_low) r->low_until = now + SETTLE_TIME;
    h->is_low = now < r->low_until;
    /* A compaction uses space only for a while, so the disk is exhausted only if the log grows too. */
    if (!h->is_exhausted) r->exhausted_lsn = r->looked_lsn;
    h->is_exhausted = r->looked_lsn - r->exhausted_lsn > h->unsaved_bytes / 4;
}

void reclaimer_init(struct reclaimer *r, struct replica_host *host)
{
    *r = (struct reclaimer){.host = host};
    u64 held = measure(host).size ? env_reserve(host->self->env, 0) : 0;
    resize(r, u64_max(host->self->config.reserve_bytes, held));
}

bool reclaimer_turn(struct reclaimer *r)
{
    struct self *self = r->host->self;
    struct headroom before = r->headroom;
    u64 lsn = wal_staged(r->host->wal);
    bool has_grown = before.unsaved_bytes && lsn - r->looked_lsn > before.unsaved_bytes / 4;

    if (LIKELY(self->now < r->looked_at + LOOK_EVERY && !has_grown)) return false;
    r->looked_at = self->now;
    r->looked_lsn = lsn;
    struct disk_usage u = measure(r->host);
    r->headroom = headroom_of(&u, before.is_low);
    settle(r, before.is_low);
    self->is_low = r->headroom.is_low;
    wal_set_growth(r->host->wal, r->headroom.log);
    const struct wal_stats *log = wal_stats(r->host->wal);
    if (log->full || log->held) reclaimer_lend(r);
    checkpoint_if_due(r, &u);
    r->is_collecting = collect_if_due(r, &u);
    keep_reserve(r, &u);
    return true;
}
