/* Workers take one partition after another, each with its own copy of the cut and of the blobs'
 * state. The calling thread meanwhile renews the snapshots and the holds. */
#include "cli/backup/backup_copy.h"

#include "base/mem.h"
#include "cli/backup/backup_manifest.h"
#include "cli/backup/lost_objects.h"
#include "runtime/env/env_real.h"

#include <pthread.h>
#include <stdatomic.h>
#include <time.h>

enum { WORKERS = 4, JOIN_US = 100000 };

struct result { /* of a group */
    struct backup_entry entry;
    bool has_broken_off;
};

struct worker {
    struct pool *pool;
    pthread_t thread;
    struct backup_cut cut;
    struct backup_blobs blobs;
    struct problem problem;
};

struct pool {
    void (*copy)(struct worker *w, const struct backup_group *g, struct result *out);
    struct result *results;
    u32 count;
    atomic_uint next;
    atomic_bool is_final; /* a new cut would fail too */
    struct worker workers[WORKERS];
};

static void fail(struct worker *w, const char *problem, bool wants_new_cut)
{
    if (!wants_new_cut) problem_clear(&w->problem);
    (void)problem_set_code(&w->problem, wants_new_cut ? "" : "FAILED", "%s", problem);
    if (!wants_new_cut) w->pool->is_final = true;
    /* With --skip-damaged, one pass must find all unreadable partitions. */
    if (!wants_new_cut || !w->cut.skips_damaged) w->pool->next = w->pool->count;
}

static bool write_missing(const struct worker *w, const struct backup_group *g,
                          struct backup_writer *out)
{
    struct buf span = {0};

    backup_describe_span(&w->cut, g, &span);
    bool ok = backup_writer_open(out, w->blobs.dir, g->may_be_stale ? "gap" : "group", g->id,
                                 (u32)g->keyspace, w->cut.stamp, w->cut.keys) &&
              backup_writer_put_missing(out, buf_str(&span)) && backup_writer_end(out);
    buf_done(&span);
    return backup_writer_close(out) && ok;
}

static void copy_rows(struct worker *w, const struct backup_group *g, struct result *out)
{
    struct backup_writer file = {0};

    if (g->is_missing ? write_missing(w, g, &file)
                      : backup_take_rows(&w->cut, g, w->blobs.dir, w->blobs.progress, &file)) {
        out->entry = backup_entry_of(&file);
        return;
    }
    out->has_broken_off = file.broke_off;
    fail(w, file.problem, file.broke_off);
}

static void copy_blobs(struct worker *w, const struct backup_group *g, struct result *out)
{
    const struct json *j = &w->cut.keyspaces;
    struct backup_blobs *b = &w->blobs;
    struct backup_writer file;
    u32 k = g->keyspace_item;

    if (g->is_missing || !backup_uses(j, k, STORED_BACKUP_BLOBS)) return;
    if (json_get(j, k, "residency")) b->place = w->cut.nodes[g->node].place;
    if (!backup_blobs_take(b, json_get_str(j, k, "name"), str_of(out->entry.file)))
        fail(w, b->problem, b->wants_new_cut);
    else if (b->lost.len && lost_objects_remove(b, g, &file))
        out->entry = backup_entry_of(&file);
    else if (b->lost.len)
        fail(w, file.problem, false);
    buf_done(&b->lost);
}

static void *work(void *worker)
{
    struct worker *w = worker;
    struct pool *p = w->pool;

    for (u32 i; (i = p->next++) < p->count;) p->copy(w, &w->cut.groups[i], &p->results[i]);
    return NULL;
}

static bool start_worker(struct pool *p, const struct backup_blobs *blobs, struct worker *w)
{
    *w = (struct worker){.pool = p, .cut = *blobs->cut, .blobs = *blobs};
    w->cut.is_kept_elsewhere = true;
    w->blobs.has_waited = false;
    w->blobs.cut = &w->cut;
    return !pthread_create(&w->thread, NULL, work, w);
}

static bool has_joined(const struct worker *w)
{
    u64 until_us = env_real_wall_us() + JOIN_US;
    struct timespec until = {(time_t)(until_us / 1000000), (long)(until_us % 1000000 * 1000)};

    return !pthread_timedjoin_np(w->thread, NULL, &until);
}

static bool run_workers(struct pool *p, struct backup_copy *copy)
{
    struct backup_blobs *blobs = copy->blobs;
    u32 started = 0;

    p->next = 0;
    while (started < WORKERS && start_worker(p, blobs, &p->workers[started])) started++;
    if (!started) (void)snprintf(copy->problem, sizeof copy->problem, "cannot start a thread");
    for (struct worker *w = p->workers; w < p->workers + started; w++) {
        while (!has_joined(w)) backup_cut_keep(blobs->cut);
        blobs->bytes += w->blobs.bytes;
        blobs->shared_bytes += w->blobs.shared_bytes;
        if (!copy->problem[0] || w->problem.code[0])
            (void)snprintf(copy->problem, sizeof copy->problem, "%s", w->problem.text);
    }
    copy->wants_new_cut = copy->problem[0] && !p->is_final;
    return !copy->problem[0];
}

static u32 format_of(const struct backup_cut *c, const struct backup_group *g,
                     const struct backup_entry *e)
{
    if (g->is_ledger || backup_is_ledger_copy(&c->keyspaces, g->keyspace_item)) return 10;
    if (e->base_bytes || e->missing) return 9;
    /* A program of level 2 would take the TTL records of level 3 for no TTL. */
    if (g->is_eventual) return json_get_u64(&c->cluster, 0, "version") >= 3 ? 5 : 4;
    return e->has_newer_types ? 2 : 1;
}

bool backup_copy_groups(struct backup_copy *copy)
{
    struct backup_cut *c = copy->blobs->cut;
    struct pool p = {.copy = copy_rows, .count = c->group_count + c->missing_count};

    p.results = mem_zalloc_array(p.count + 1, sizeof *p.results);
    bool ok = run_workers(&p, copy);
    if (ok) backup_cut_end(c); /* the nodes need their snapshots no longer */
    p.copy = copy_blobs;
    ok = ok && run_workers(&p, copy);
    for (u32 i = 0; i < p.count; i++) {
        const struct backup_entry *e = &p.results[i].entry;
        if (p.results[i].has_broken_off) backup_cut_note_failed_read(c, &c->groups[i]);
        backup_manifest_put_entry(copy->manifest, &c->groups[i], e);
        copy->format = (u32)u64_max(copy->format, format_of(c, &c->groups[i], e));
        copy->bytes += e->bytes + e->base_bytes;
        copy->base_bytes += e->base_bytes;
        copy->missing += e->missing;
    }
    mem_free(p.results);
    return ok;
}
