/* Writes the log files and the index: archive_agent.h. The agent repeats a write until the repository
 * accepts the write. Meanwhile the points wait in the queue, and the entries in the nodes' logs. */
#include "base/bytes.h"
#include "base/mutant.h"
#include "cli/backup/archive_blobs.h"
#include "cli/backup/archive_chains.h"
#include "cli/backup/archive_expiry.h"
#include "cli/backup/archive_fetch.h"
#include "cli/backup/archive_keys.h"
#include "cli/backup/s3_client.h"
#include "cli/backup/target.h"
#include "model/core/hidden.h"

#include <stdlib.h>

#define FILE_BYTES           (8 * MIB)
#define GENERATION_BYTES_MIN (256 * MIB)
#define GENERATION_US_MAX    (24 * 3600 * 1000000ULL)
#define STORE_INDEX_EVERY    (5 * NANOS_SEC)
#define BLOBS_RETRY_AFTER    (2 * NANOS_SEC)
#define OLD_MAP_PATIENCE_US  10000000 /* nodes that only lag catch up within this time */

enum { IDLE_MS = 20, RETRY_MS = 1000, POINTS_PER_STEP = 100 };

struct log_writer {
    struct archive_nodes nodes;
    struct blob_copiers copiers;
    struct archive_keys keys;
    struct archive_writer file;
    bool is_open;
    u64 time_us; /* of the point that is being copied */
    u64 map_log, map_digest;
    struct key_name map_key;
    u64 old_map_since_us;
    u64 lost_log; /* was missing at the start, so no chain crosses it */
    nanos store_at;
    struct buf stored_index;  /* encoded */
    bool has_shortened_index; /* the repository lacks the latest expiry of `stored_index` */
    bool has_unstored_key;    /* the first key of a keyspace with subjects */
    struct problem problem;
};

void archive_log_free(struct log_writer *w)
{
    if (!w) return;
    archive_nodes_done(&w->nodes);
    blob_copiers_done(&w->copiers);
    backup_keys_done(&w->keys.taken);
    archive_writer_done(&w->file);
    buf_done(&w->stored_index);
    mem_free(w);
}

/* ---- Files ---- */

/* False: the next file would follow a hole. A repository without an index may only be unmounted,
 * so the agent waits. If an older copy is back, the next archiver continues from that copy's index. */
static bool may_append(struct archive_agent *a)
{
    struct problem problem = {0};

    if (a->index.last_log == a->log->lost_log || !archive_lacks_last_log(&a->index)) return true;
    if (archive_lacks_index(&a->index)) {
        (void)problem_set(&problem,
                          "cannot write to %s, which is gone: bring it back, or restart the agent "
                          "for a new archive",
                          a->dir);
        archive_note_problem(a, ARCHIVE_LOG, &problem);
        tool_sleep_ms(a->env, RETRY_MS);
    } else if (archive_lacks_last_log(&a->index)) { /* the repository may have just returned */
        if (!a->env) (void)fprintf(stderr, "archive: %s has lost its latest files\n", a->dir);
        a->is_fenced = true;
    }
    return false;
}

/* The repository may be full, so expiry goes on meanwhile. The shortened index is the first file that
 * gets the freed space. */
static void wait_for_repository(struct archive_agent *a, const struct problem *problem)
{
    struct log_writer *w = a->log;

    archive_note_problem(a, ARCHIVE_LOG, problem);
    archive_lock(a);
    w->has_shortened_index |= archive_expire_stored(a, &w->stored_index);
    archive_unlock(a);
    tool_sleep_ms(a->env, RETRY_MS);
    if (w->has_shortened_index && may_append(a))
        w->has_shortened_index = !archive_index_store(a->index.dir, buf_str(&w->stored_index),
                                                      &(struct problem){0});
}

static void wait_for_directory(struct archive_agent *a, const char *dir)
{
    struct problem problem = {0};

    (void)problem_set(&problem, "cannot write to %s: %s", dir, target_problem());
    wait_for_repository(a, &problem);
}

/* Only one agent can create a file, so an agent that has lost its lease cannot fork the archive. */
static void create_file(struct archive_agent *a, const char *dir, const char *name, str bytes)
{
    bool is_taken = false;

    while (!a->is_fenced) {
        if (!may_append(a)) continue;
        if (target_put(dir, name, bytes, &is_taken)) break;
        if (is_taken && !a->env)
            (void)fprintf(stderr, "archive: another agent has written %s/%s\n", dir, name);
        if (is_taken) a->is_fenced = true;
        if (!is_taken) wait_for_directory(a, dir);
    }
}

/* Another agent may not know the latest generation, and would continue the one before. */
static void end_file(struct archive_agent *a)
{
    struct log_writer *w = a->log;
    char dir[BACKUP_DIR_MAX], previous_dir[BACKUP_DIR_MAX], name[32];

    if (!w->is_open) return;
    w->is_open = false;
    archive_writer_end(&w->file);
    archive_dir_of(&a->index, a->index.last_log, previous_dir);
    archive_dir_of(&a->index, a->index.last_log + 1, dir);
    archive_log_name(a->index.last_log + 1, name);
    if (strcmp(dir, previous_dir) != 0 && a->index.last_log != w->lost_log)
        create_file(a, previous_dir, name, STR(ARCHIVE_END_OF_GENERATION));
    create_file(a, dir, name, buf_str(&w->file.bytes));
    archive_lock(a);
    a->index.last_log++;
    a->index.log_bytes += w->file.bytes.len;
    mem_copy(a->index.last_salt, w->file.salt, sizeof w->file.salt);
    archive_unlock(a);
}

static void put_block(struct archive_agent *a, u8 kind, u32 keyspace, const struct archive_key *key,
                      str payload)
{
    struct log_writer *w = a->log;

    if (!w->is_open) {
        struct archive_log_head head = {.time_us = w->time_us};
        mem_copy(head.previous_salt, a->index.last_salt, sizeof head.previous_salt);
        archive_writer_begin(&w->file);
        archive_writer_put(&w->file,
                           (struct archive_block){BLOCK_HEAD, .label = a->index.last_log + 1}, NULL,
                           str_from(&head, sizeof head));
        w->is_open = true;
    }
    archive_writer_put(&w->file, (struct archive_block){kind, keyspace, .label = w->time_us}, key,
                       payload);
    if (w->file.bytes.len >= FILE_BYTES) end_file(a);
}

static void put_entries(void *agent, const struct fetch_keyspace *k, str frames)
{
    put_block(agent, BLOCK_ENTRIES, k->row->id, &k->key, frames);
}

/* ---- One point ---- */

static void note_keyspace(struct archive_agent *a, const struct archive_keyspace *k,
                          const char *why)
{
    if (a->log->time_us > u64_max(k->range.to_us, k->range.since_us) + a->index.tolerance_us)
        (void)problem_set(&a->log->problem, "%.*s has no recovery points: %s",
                          STR_ARG(core_str(&k->range.label)), why);
}

static void break_chain(struct archive_agent *a, struct archive_keyspace *k, const char *why)
{
    if (!a->env)
        (void)fprintf(stderr, "archive: %.*s needs a new image, because %s\n",
                      STR_ARG(core_str(&k->range.label)), why);
    archive_lock(a);
    chain_break(a, k);
    archive_unlock(a);
}

/* False: the point is left out. */
static bool follows_history(struct archive_agent *a, const struct archive_point *p)
{
    struct log_writer *w = a->log;
    struct archive_index *x = &a->index;

    if (p->time_us <= x->last_us)
        return problem_set(&w->problem, "the cluster's clock is behind the archive's latest point");
    if (p->epoch >= x->epoch) w->old_map_since_us = 0;
    if (p->epoch < x->epoch && !w->old_map_since_us) w->old_map_since_us = p->time_us;
    if (p->epoch < x->epoch && p->time_us < w->old_map_since_us + OLD_MAP_PATIENCE_US) return false;
    archive_lock(a);
    /* --value-max decides what an entry does. */
    if (p->epoch < x->epoch || p->timeline != x->timeline ||
        (p->value_bytes_max && p->value_bytes_max != x->value_bytes_max))
        chains_break_all(a);
    if (p->value_bytes_max) x->value_bytes_max = p->value_bytes_max;
    archive_unlock(a);
    return true;
}

/* The archive's entries mix all subjects, so a purge destroys the key of all entries. */
static bool shred_purged(struct archive_agent *a, const struct queued_point *q,
                         const struct point_keyspace *at)
{
    const struct core_keyspace *row = core_keyspace(q->map->core, at->id);
    struct archive_range *latest = NULL, *r;

    if (!at->purged || !row->settings[CORE_SUBJECTS]) return true;
    for (u32 i = 0; (r = archive_index_range(&a->index, i)); i++)
        if (r->keyspace == at->id && key_name_is_set(r->key)) latest = r;
    if (!latest || latest->purged >= at->purged || MUTANT(archive_survives_purge)) return true;
    if (!archive_keys_renew(a, &a->log->keys, q, row)) return false;
    archive_lock(a);
    latest->purged = at->purged;
    chains_add_event(a, ARCHIVE_PURGE, a->index.last_us, &latest->label);
    archive_unlock(a);
    return true;
}

static bool is_committed(const struct archive_point *p, const struct point_keyspace *at)
{
    for (const struct point_position *i = p->positions + at->first;
         i < p->positions + at->first + at->count; i++)
        if (!i->at.index || i->safe_term != i->at.term) return false;
    return true;
}

/* A purge shreds only the keys that the index names, so the index is stored before a first use. */
static void change_key(struct archive_agent *a, struct archive_keyspace *k,
                       const struct fetch_keyspace *f)
{
    if (k->range.from_us) break_chain(a, k, "its key has changed");
    archive_lock(a);
    if (f->row->settings[CORE_SUBJECTS] && !key_name_is_set(k->range.key)) {
        k->range.purged = f->wanted->purged;
        a->must_store_index = a->log->has_unstored_key = true;
    }
    k->range.key = f->key.name;
    k->range.is_locked = false;
    archive_unlock(a);
}

/* Returns why the keyspace cannot have the point, or NULL. */
static const char *prepare(struct archive_agent *a, const struct queued_point *q,
                           struct archive_keyspace *k, struct fetch_keyspace *out)
{
    *out = (struct fetch_keyspace){k, point_keyspace(&q->point, k->range.keyspace),
                                   .row = core_keyspace(q->map->core, k->range.keyspace)};
    if (!out->wanted->is_complete || (!k->range.chain && !is_committed(&q->point, out->wanted)))
        return "a partition has no quorum";
    if (core_is_guarded(out->row)) return "its restore is incomplete";
    if (tool_now(a->env) < k->retry_at) return "its objects cannot be copied";
    if (!shred_purged(a, q, out->wanted)) return a->log->keys.failure.text;
    if (out->wanted->erased > k->erased && !MUTANT(archive_precedes_erasure) &&
        !archive_keys_cover(a, &a->log->keys, q))
        return a->log->keys.failure.text;
    const char *why = archive_keys_get(a, &a->log->keys, q, out->row, &out->key);
    if (why) return why;
    if (!mem_equal(&out->key.name, &k->range.key, sizeof k->range.key)) change_key(a, k, out);
    if (a->log->has_unstored_key && out->row->settings[CORE_SUBJECTS] && !k->range.from_us)
        return "the stored index lacks its key";
    return k->range.chain || is_committed(&q->point, out->wanted) ? NULL : "it has no leader";
}

static void copy_blobs(struct archive_agent *a, const struct queued_point *q,
                       struct archive_keyspace *k, struct fetch_keyspace *f)
{
    char dir[BACKUP_DIR_MAX];
    struct blob_copy copy = {a, q->map, f->row, .dir = dir};
    struct problem problem = {0};

    if (f->verdict || !f->blobs.len || MUTANT(archive_point_precedes_blob)) return;
    archive_dir_of(&a->index, a->index.last_log + 1, dir);
    bool ok = archive_copy_blobs(&a->log->copiers, &copy, buf_str(&f->blobs), &problem);
    archive_lock(a);
    a->index.log_bytes += copy.bytes;
    archive_unlock(a);
    if (ok) return;
    f->verdict = strcmp(problem.code, "DELETED") != 0 ? FETCH_SKIPPED : FETCH_BROKEN;
    f->why = "an object was deleted before the agent could copy it";
    if (f->verdict == FETCH_SKIPPED) (void)problem_set(&a->log->problem, "%s", problem.text);
    if (f->verdict == FETCH_SKIPPED) k->retry_at = tool_now(a->env) + BLOBS_RETRY_AFTER;
}

static void advance(struct archive_agent *a, struct archive_keyspace *k,
                    const struct archive_point *p)
{
    archive_lock(a);
    chain_advance(a, k, p);
    archive_unlock(a);
}

static void copy_keyspaces(struct archive_agent *a, const struct queued_point *q)
{
    struct archive_index *x = &a->index;
    struct archive_fetch f = {a, &a->log->nodes, &q->point, .emit = put_entries, .context = a};

    f.keyspaces = mem_zalloc_array(x->keyspace_count + 1, sizeof *f.keyspaces);
    for (struct archive_keyspace *k = x->keyspaces; k < x->keyspaces + x->keyspace_count; k++) {
        const char *why = prepare(a, q, k, &f.keyspaces[f.keyspace_count]);
        if (why)
            note_keyspace(a, k, why);
        else if (k->range.chain)
            f.keyspace_count++;
        else
            advance(a, k, &q->point);
    }
    archive_fetch(&f);
    for (struct fetch_keyspace *i = f.keyspaces; i < f.keyspaces + f.keyspace_count; i++) {
        struct archive_keyspace *k = archive_index_keyspace(x, i->row->id);
        copy_blobs(a, q, k, i);
        if (i->verdict == FETCH_DONE) advance(a, k, &q->point);
        if (i->verdict == FETCH_SKIPPED) note_keyspace(a, k, i->why);
        if (i->verdict == FETCH_BROKEN) break_chain(a, k, i->why);
        buf_done(&i->blobs);
    }
    mem_free(f.keyspaces);
}

/* The map has the users, so the map gets the key of `default`, as the users of a backup do. */
static void put_map(struct archive_agent *a, const struct queued_point *q)
{
    struct log_writer *w = a->log;
    struct archive_key key;

    if (archive_keys_get(a, &w->keys, q, core_keyspace(q->map->core, CORE_KEYSPACE_DEFAULT),
                         &key)) {
        w->map_log = 0; /* `default` lacks the point too */
    } else if (!w->map_log || w->map_digest != q->map->digest ||
               !mem_equal(&w->map_key, &key.name, sizeof key.name)) {
        w->map_log = a->index.last_log + 1;
        w->map_digest = q->map->digest;
        w->map_key = key.name;
        put_block(a, BLOCK_MAP, CORE_KEYSPACE_DEFAULT, &key, buf_str(&q->map->page));
    }
}

static int by_id(const void *a, const void *b)
{
    return (get_u32(a) > get_u32(b)) - (get_u32(a) < get_u32(b));
}

static void copy_point(struct archive_agent *a, const struct queued_point *q)
{
    struct log_writer *w = a->log;
    struct archive_index *x = &a->index;
    struct buf incomplete = {0}, record = {0};

    problem_clear(&w->problem);
    if (!follows_history(a, &q->point)) return;
    w->time_us = q->point.time_us;
    archive_lock(a);
    x->tolerance_us = q->tolerance_us;
    chains_follow_map(a, q, &incomplete);
    archive_unlock(a);
    for (u32 i = 0; i < q->point.keyspace_count; i++) /* dropped keyspaces that are kept */
        if (!archive_index_keyspace(x, q->point.keyspaces[i].id))
            (void)shred_purged(a, q, &q->point.keyspaces[i]);
    copy_keyspaces(a, q);
    put_map(a, q);
    for (struct archive_keyspace *k = x->keyspaces; k < x->keyspaces + x->keyspace_count; k++) {
        k->has_missed_point = k->range.to_us != w->time_us;
        if (k->has_missed_point) buf_append_u32(&incomplete, k->range.keyspace);
    }
    if (incomplete.len)
        qsort(buf_bytes(&incomplete), incomplete.len / sizeof(u32), sizeof(u32), by_id);
    archive_point_code((struct codec){.out = &record},
                       &(struct archive_point_record){q->point.early_us, w->map_log,
                                                      x->value_bytes_max, buf_str(&incomplete)});
    put_block(a, BLOCK_POINT, 0, NULL, buf_str(&record));
    archive_lock(a);
    chains_end_point(a, q);
    archive_unlock(a);
    buf_done(&incomplete);
    buf_done(&record);
}

/* ---- Generations and the index ---- */

/* A restore reads the log since the images, so that log should not be longer than the data. */
static bool is_generation_due(const struct archive_agent *a)
{
    const struct archive_index *x = &a->index;
    const struct archive_generation *g = &x->generations[x->generation_count - 1];
    u64 bytes = 0;

    for (u32 i = 0; i < x->base_count; i++)
        if (x->bases[i].first_log >= g->first_log) bytes += x->bases[i].bytes;
    return x->last_us > g->began_us + u64_min(GENERATION_US_MAX, a->schedule.keep_ms * 1000) ||
           (!a->image && x->log_bytes > u64_max(bytes, GENERATION_BYTES_MIN));
}

static void begin_generation(struct archive_agent *a)
{
    struct archive_index *x = &a->index;
    char dir[BACKUP_DIR_MAX];

    archive_generation_dir(x->dir, x->last_log + 1, dir);
    while (!a->is_fenced && !(target_ensure_dir(x->dir) && target_ensure_dir(dir)))
        wait_for_directory(a, x->dir);
    if (x->generation_count && x->last_log < x->generations[x->generation_count - 1].first_log)
        return; /* the latest generation is still empty */
    archive_lock(a);
    archive_index_add_generation(x, x->last_us ? x->last_us : tool_wall_us(a->env));
    a->log->map_log = 0;
    a->must_store_index = true;
    archive_unlock(a);
}

static void store_index(struct archive_agent *a)
{
    struct buf encoded = {0};

    for (;;) {
        struct problem problem = {0};
        if (a->is_fenced) return;
        if (!may_append(a)) continue;
        archive_lock(a);
        archive_expire(a);
        a->must_store_index = false;
        archive_index_encode(&a->index, &encoded);
        archive_unlock(a);
        if (archive_index_store(a->index.dir, buf_str(&encoded), &problem)) break;
        buf_done(&encoded);
        wait_for_repository(a, &problem);
    }
    buf_done(&a->log->stored_index);
    a->log->stored_index = encoded;
    a->log->has_shortened_index = a->log->has_unstored_key = false;
    a->log->store_at = tool_now(a->env) + STORE_INDEX_EVERY;
    archive_lock(a);
    mem_free(a->archived);
    a->archived_count = chains_oldest_cursors(&a->index, &a->archived);
    a->stored_first_log = a->index.generations[0].first_log;
    archive_unlock(a);
}

static bool load_index(struct archive_agent *a)
{
    struct archive_index x = {0};
    struct problem *problem = &a->log->problem;

    mem_copy(x.dir, a->dir, sizeof x.dir);
    problem_clear(problem);
    if (!a->env && target_is_remote(x.dir) && s3_client_is_cluster(x.dir, a->cluster))
        return problem_set(problem, "the S3 server is this very cluster");
    /* An absent repository must not pass for an empty one, whose index is then overwritten. */
    if (!target_ensure_dir(x.dir))
        return problem_set(problem, "cannot write to %s: %s", x.dir, target_problem());
    if (!archive_index_load(&x, problem)) {
        archive_index_done(&x);
        return false;
    }
    if (x.generation_count && archive_lacks_last_log(&x)) {
        (void)problem_set(problem, "%s lacks its latest log file", x.dir);
        a->log->lost_log = x.last_log;
    }
    if (x.generation_count) archive_index_encode(&x, &a->log->stored_index);
    x.schedule = a->name;
    x.selects_default = schedule_selects(&a->schedule, STR("default"));
    for (u32 i = 0; i < x.keyspace_count; i++) x.keyspaces[i].has_missed_point = true;
    archive_lock(a);
    a->index = x;
    if (problem_is_set(problem)) chains_break_all(a);
    archive_unlock(a);
    if (!x.generation_count || problem_is_set(problem)) {
        begin_generation(a);
        store_index(a);
    }
    archive_lock(a);
    a->is_loaded = true;
    chains_summarise(a, &a->index);
    archive_unlock(a);
    return true;
}

static struct queued_point *take_decided_point(struct archive_agent *a)
{
    archive_lock(a);
    struct list *first = list_first(&a->queue);
    struct queued_point *q = first ? CONTAINER_OF(first, struct queued_point, link) : NULL;
    if (q && !q->is_decided) q = NULL;
    if (q) list_remove(first);
    if (q) a->queue_bytes -= q->bytes;
    archive_unlock(a);
    return q;
}

u32 archive_log_step(struct archive_agent *a)
{
    struct log_writer *w = a->log ? a->log : (a->log = mem_zalloc(sizeof *w));
    struct queued_point *q;
    u32 count = 0;

    if (!a->is_loaded) {
        bool ok = load_index(a);
        archive_note_problem(a, ARCHIVE_LOG, &w->problem);
        return ok ? 0 : RETRY_MS;
    }
    for (; count < POINTS_PER_STEP && (q = take_decided_point(a)); count++) {
        copy_point(a, q);
        queued_point_free(q);
    }
    if (!count) return IDLE_MS;
    end_file(a);
    if (a->is_fenced) return 0;
    archive_lock(a);
    bool is_due = is_generation_due(a);
    archive_unlock(a);
    if (is_due) begin_generation(a);
    if (a->must_store_index || tool_now(a->env) >= w->store_at) store_index(a);
    archive_lock(a);
    /* The status tells only what is stored. */
    if (!a->must_store_index) chains_summarise(a, &a->index);
    archive_unlock(a);
    archive_note_problem(a, ARCHIVE_LOG, &w->problem);
    return 0;
}
