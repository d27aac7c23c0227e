/* See encryption.h. */
#include "server/node/encryption.h"

#include "base/hex.h"
#include "replica/part/status.h"
#include "server/node/node_state.h"
#include "server/self/metric.h"
#include "storage/segments/pool.h"

#include <stdio.h>

static void run(struct env_job *job)
{
    struct node *n = job->owner;
    struct encryption *x = &n->encryption;
    struct disk_keys *k = &n->self.identity.disk_keys;
    const struct node_config *c = &n->self.config;

    if (x->takes_key)
        x->failed = disk_keys_renew(k, n->self.env, c, x->now_s, x->problem, sizeof x->problem);
    if (n->host.kvs->ops->reseal) x->files_left = n->host.kvs->ops->reseal(n->host.kvs);
    if (!x->failed && !x->files_left && !x->keeps_keys)
        x->failed = disk_keys_prune(k, n->self.env, c, x->problem, sizeof x->problem);
}

void encryption_look(struct node *n)
{
    const struct disk_keys *k = &n->self.identity.disk_keys;
    struct encryption_view *v = &n->encryption.view;
    const struct key *newest = keys_newest(k->keys);

    v->is_on = true;
    hex_write(k->master, MASTER_NAME_BYTES, v->master);
    v->keys = 0;
    for (u32 i = 0; i < KEYS_MAX; i++)
        v->keys += keys_at(k->keys, i) && keys_at(k->keys, i)->id >= k->oldest;
    v->newest = newest->id;
    v->newest_made_s = newest->made_s;
    v->files_left = n->encryption.files_left;
    snprintf(v->problem, sizeof v->problem, "%s", n->encryption.problem);
}

/* Files that are missing now, as on a disk that is not mounted, may come back and need old keys. */
bool encryption_misses_files(const struct node *n)
{
    for (u32 i = 0; i < parts_count(n->host.parts); i++) {
        const struct part *p = parts_at(n->host.parts, i)->part;
        if (p && part_is_damaged(p)) return true;
    }
    return wal_is_doubtful(n->host.wal);
}

static void on_job_done(struct env_job *job)
{
    struct node *n = job->owner;
    struct encryption *x = &n->encryption;
    u32 before = x->view.newest;

    x->job.run = NULL;
    encryption_look(n);
    if (x->failed)
        env_log(n->self.env, LOG_ERROR, "encryption: %s", x->problem);
    else if (x->view.newest != before)
        env_log(n->self.env, LOG_INFO, "new data is now encrypted with key %u", x->view.newest);
    /* As long a rest as the work took: the disk has other things to do. */
    nanos rest = u64_max(n->self.now - x->began, 10 * NANOS_MS);
    x->next_at = x->files_left ? n->self.now + rest : NANOS_NEVER;
}

void encryption_turn(struct node *n)
{
    struct encryption *x = &n->encryption;

    if (!n->self.identity.disk_keys.keys || x->job.run || n->stop_asked_at ||
        self_is_full(&n->self) || purge_holds_keys(n))
        return;
    if (!x->is_asked && n->self.now < x->next_at) return;
    encryption_look(n);
    x->takes_key = x->is_asked;
    /* The replicas of a new directory begin as damaged, but no earlier file has its keys. */
    x->keeps_keys |= n->self.identity.boot > 1 && encryption_misses_files(n);
    x->is_asked = false;
    x->failed = OK;
    x->problem[0] = 0;
    x->began = n->self.now;
    x->now_s = env_wall_us(n->self.env) / 1000000;
    x->job = (struct env_job){
        .run = run, .done = on_job_done, .owner = n, .stream = ENCRYPTION_JOB_STREAM};
    list_init(&x->job.link);
    env_job_submit(n->self.env, &x->job);
}

void node_encryption(const struct node *n, struct encryption_view *out)
{
    const struct encryption *x = &n->encryption;

    *out = x->view;
    out->files_left += segment_pool_files_to_reseal(parts_segment_pool(n->host.parts));
    out->is_busy = x->is_asked || x->job.run || out->files_left;
}

bool node_renew_key(struct node *n)
{
    if (!n->self.identity.disk_keys.keys) return false;
    n->encryption.is_asked = true;
    n->next_status_at = 0; /* a turn soon */
    return true;
}

void encryption_metrics(const struct node *n, struct buf *out)
{
    struct encryption_view view;
    const struct encryption_view *v = &view;

    node_encryption(n, &view);
    metric_gauge(out, "encryption_key",
                 "Number of the key that encrypts new data; 0 if encryption is off.",
                 v->is_on ? v->newest : 0);
    metric_gauge(out, "encryption_files_left",
                 "Files that do not use the current key and are being rewritten.", v->files_left);
}
