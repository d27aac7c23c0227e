/* Loads the subjects' keys, the rows and the scripts of one keyspace. */
#include "cli/backup/backup_cut.h"
#include "cli/backup/blobs.h"
#include "cli/backup/flags.h"
#include "cli/backup/keyspace_calls.h"
#include "cli/backup/restore_internal.h"
#include "cli/backup/subject_keys.h"
#include "server/node/backup_restore.h"

#include <stdatomic.h>

enum { WORKERS_MAX = 4 };

/* A subject whose key is missing counts as erased, so the keys must be at least as new as the backup. */
bool restore_has_subject_keys(struct restore *r, u32 k)
{
    const struct backup_key *key = restore_key_of(r, k);

    if (!key || !json_get(&r->manifest, k, "subjects")) return true;
    if (key->subjects_us >= json_get_u64(&r->manifest, r->root, "subjects-us")) return true;
    return (key->subjects_us && r->call->accept_risk) ||
           restore_fail(
               r,
               "the subjects of keyspace %.*s need --keys FILE, and the file must not be older "
               "than the backup: quorate backup keys FILE writes the current one",
               STR_ARG(json_get_str(&r->manifest, k, "name")));
}

/* A keyspace that --accept-risk has let pass without subjects takes no keys. */
static bool load_subject_keys(struct restore *r, const struct restore_task *t)
{
    str name = t->into.name;
    u32 k = t->source.k;
    struct restore_client client;

    if (!restore_key_of(r, k) || !json_get(&r->manifest, k, "subjects")) return true;
    if (!keyspace_get(r->call, name)) return false;
    if (!json_get(&r->call->answer, keyspace_item(&r->call->answer, 0, name), "subjects"))
        return true;
    bool ok = restore_target_open(&t->into, &client) &&
              (!r->cluster.has_hidden || subject_erasures_restore(restore_key_of(r, k), &client)) &&
              subject_keys_restore(&r->secrets, restore_key_of(r, k),
                                   backup_data_stamp(&r->manifest, r->root), &client);
    if (!ok)
        restore_fail(r, "cannot restore the keys of the subjects of %.*s: %s", STR_ARG(name),
                     client.sink.problem);
    restore_client_close(&client);
    return ok;
}

/* ---- Files. Workers take one after another, each through a client of its own ---- */

struct worker {
    struct pool *pool;
    pthread_t thread;
    struct restore_client client;
    struct backup_blobs blobs;
    struct restore_counts counts;
};

struct pool {
    struct restore *restore;
    const struct restore_task *task;
    u32 *files, count, cap; /* items of the manifest */
    atomic_uint next;
    _Atomic(const char *) problem; /* of the first worker that has failed */
    struct worker workers[WORKERS_MAX];
};

static bool add_progress(void *pool, u64 bytes)
{
    struct pool *p = pool;

    return progress_add(&p->restore->progress, p->task->into.is_dry_run ? 0 : bytes) && !p->problem;
}

static void *work(void *worker)
{
    struct worker *w = worker;
    struct pool *p = w->pool;
    struct restore *r = p->restore;
    bool has_blobs = backup_uses(&r->manifest, p->task->source.k, STORED_BACKUP_BLOBS), ok = true;
    const char *none = NULL;

    w->blobs = (struct backup_blobs){
        .dir = r->dir, .keys = &r->secrets, .progress = &r->progress, .place = w->client.place};
    for (u32 i; ok && !p->problem && (i = p->next++) < p->count;) {
        str file = json_get_str(&r->manifest, p->files[i], "file");
        w->client.sink.partition = (u32)json_get_u64(&r->manifest, p->files[i], "slot-first");
        ok = (!has_blobs || backup_blobs_restore(&w->blobs, str_of(p->task->into.loaded), file)) &&
             restore_client_load(&w->client, r->dir, file, &r->secrets, &w->counts);
    }
    if (!ok || !restore_client_finish(&w->client))
        atomic_compare_exchange_strong(
            &p->problem, &none, w->blobs.problem[0] ? w->blobs.problem : w->client.sink.problem);
    restore_client_close(&w->client);
    return NULL;
}

/* A node has room for two uploads of the largest size, and a worker without room might starve. */
static u32 count_workers(const struct pool *p, const struct restore_client *client)
{
    u64 room = 2 * restore_batch_bytes_max(client->sink.value_bytes_max);
    u64 fitting = room / restore_batch_bytes_max(p->restore->totals.value_bytes_max);

    return (u32)u64_min(u64_min(fitting, p->count), WORKERS_MAX);
}

/* `client` is open and unused, so a copy of it is another client. The caller is the first worker. */
static void run_workers(struct pool *p, const struct restore_client *client, u32 wanted)
{
    struct restore_counts *sum = &p->restore->counts;
    u32 started = 1;

    for (u32 i = 0; i < WORKERS_MAX; i++)
        p->workers[i] = (struct worker){.pool = p, .client = *client};
    while (started < wanted &&
           !pthread_create(&p->workers[started].thread, NULL, work, &p->workers[started]))
        started++;
    work(p->workers);
    for (const struct worker *w = p->workers; w < p->workers + started; w++) {
        if (w != p->workers) pthread_join(w->thread, NULL);
        sum->keys += w->counts.keys;
        sum->shredded += w->counts.shredded;
        sum->libraries += w->counts.libraries;
        sum->scripts += w->counts.scripts;
        sum->definitions += w->counts.definitions;
        sum->offsets += w->counts.offsets;
    }
}

/* The keyspace's files among those that the manifest lists under this name. Files of scripts repeat
 * each other, and one restorer needs all files of the coordinator. */
static bool load_files(struct restore *r, const struct restore_task *t, const char *list)
{
    const struct json *j = &r->manifest;
    u32 files = json_get(j, r->root, list), k = t->source.k;
    bool is_serial = strcmp(list, "scripts") == 0 || backup_is_coordinator(j, k);
    str name = t->into.name;
    struct pool p = {.restore = r, .task = t};
    struct restore_client client;

    u64 id = json_get_u64(j, k, "id");
    for (u32 f = 0; files && (f = json_each(j, files, f));) {
        if (json_get_u64(j, f, "keyspace") != id) continue;
        p.files = mem_grow(p.files, p.count, &p.cap, sizeof *p.files);
        p.files[p.count++] = f;
    }
    if (!p.count) return true;
    bool ok = restore_target_open(&t->into, &client);
    client.progress = add_progress;
    client.context = &p;
    client.sink.topic_ids = buf_str(&r->topic_ids);
    if (ok) run_workers(&p, &client, is_serial ? 1 : count_workers(&p, &client));
    mem_free(p.files);
    const char *problem = ok ? p.problem : client.sink.problem;
    ok = !problem;
    const char *kind = backup_is_bucket(j, k)     ? "bucket "
                       : backup_is_of_kafka(j, k) ? ""
                                                  : "keyspace ";
    if (!ok && t->into.replaces && !t->into.is_guarded)
        restore_fail(r, "%s; %s%.*s is unchanged", problem, kind, STR_ARG(name));
    else if (!ok)
        restore_fail(r, "%s; %s%.*s is incomplete: %s", problem, kind, STR_ARG(name),
                     restore_is_default(t) && !t->into.replaces
                         ? "empty it with FLUSHALL, and restore again"
                         : "restore again with --replace");
    restore_client_close(&client);
    return ok;
}

/* Finds a missing right or an oversized value before any data is deleted. A bucket takes objects in
 * pieces, and a ledger's restorer needs replies. restore_target_begin checks the rights to both. */
static bool dry_run(struct restore *r, struct restore_task t)
{
    struct restore_counts counts = r->counts;
    u32 erased;

    if (backup_is_bucket(&r->manifest, t.source.k) ||
        backup_is_ledger_copy(&r->manifest, t.source.k))
        return true;
    t.into.is_dry_run = true;
    bool ok = restore_find_erasures(&t.into, &t.source, &erased) && load_subject_keys(r, &t) &&
              load_files(r, &t, "groups") && load_files(r, &t, "scripts");
    r->counts = counts;
    return ok;
}

/* Scripts come last, because nodes begin to drive sagas as soon as their functions are there. */
bool restore_load(struct restore *r, struct restore_task *t)
{
    u32 erased, erased_later;

    if (restore_target_deletes_first(&t->into) && !dry_run(r, *t)) return false;
    str topic_id = backup_flags(r->call)->as ? STR("")
                                             : json_get_str(&r->manifest, t->source.k, "topic-id");
    bool ok = restore_target_begin(&t->into, topic_id) &&
              (t->is_new ||
               restore_inherit(&t->into, &t->source, t->gets_settings && r->is_whole)) &&
              restore_copy_records(&t->into, &t->source) && restore_target_renew_guard(&t->into) &&
              restore_find_erasures(&t->into, &t->source, &erased) && load_subject_keys(r, t) &&
              load_files(r, t, "groups") && load_files(r, t, "scripts");
    if (ok && t->into.replaces)
        ok = restore_find_erasures(&t->into, &t->source, &erased_later) &&
             (erased_later == erased ||
              restore_fail(r, "a subject of %.*s was erased during the restore: run it again",
                           STR_ARG(t->into.name)));
    ok = restore_target_end(&t->into, ok);
    r->is_unfenced |= t->into.is_unfenced;
    return ok;
}
