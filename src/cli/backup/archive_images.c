/* Gives each chain a base in the latest generation, and deletes expired generations: archive_agent.h.
 *
 * The images of a keyspace need no common instant. They must only be of the partitions that the
 * keyspace had at some archived point, so all are opened first, and a split or merge in between
 * fails the attempt. The base serves the points whose holds began after that. */
#include "base/mutant.h"
#include "cli/backup/archive_blobs.h"
#include "cli/backup/archive_chains.h"
#include "cli/backup/target.h"
#include "model/core/buckets.h"

#include <stdlib.h>

#define OPEN_WITHIN (20 * NANOS_SEC)
#define RETRY_AFTER NANOS_SEC

enum { PARTS_PER_BATCH = 256, IDLE_MS = 100, POLL_MS = 10, DELETES_PER_STEP = 100 };

struct image_part {
    u64 id, index;
    u32 node, tries;
    bool is_open;
};

struct image_job {
    struct archive_base base;
    struct archive_key key;
    const struct core_keyspace *row;
    struct image_part *parts;
    u32 part_count;
    char dir[BACKUP_DIR_MAX], earlier_dir[BACKUP_DIR_MAX], path[BACKUP_PATH_MAX];
    nanos hold_at; /* a bucket's hold on its garbage is renewed then */
    struct problem problem;
};

struct image_taker {
    struct archive_nodes nodes;
    struct blob_copiers copiers;
    struct archive_writer file;

    struct shared_map *map; /* of the batch; NULL: there is none */
    struct image_job *jobs;
    u32 job_count, job_cap;
    u64 id, opened_at_hold;

    u64 swept_to_log;
    char expired_dir[BACKUP_DIR_MAX];
    struct buf expired_files;
};

static void free_batch(struct image_taker *t)
{
    while (t->job_count) mem_free(t->jobs[--t->job_count].parts);
    shared_map_release(t->map);
    t->map = NULL;
}

void archive_images_free(struct image_taker *t)
{
    if (!t) return;
    free_batch(t);
    archive_nodes_done(&t->nodes);
    blob_copiers_done(&t->copiers);
    archive_writer_done(&t->file);
    buf_done(&t->expired_files);
    mem_free(t->jobs);
    mem_free(t);
}

/* ---- The batch ---- */

static bool needs_base(const struct archive_agent *a, const struct archive_keyspace *k)
{
    const struct archive_index *x = &a->index;
    const struct archive_base *base = archive_index_base(x, k->range.keyspace, k->range.chain,
                                                         UINT64_MAX);

    return k->stream_count && tool_now(a->env) >= k->image_retry_at &&
           (!base || base->first_log < x->generations[x->generation_count - 1].first_log);
}

static u32 add_job(struct archive_agent *a, const struct archive_keyspace *k)
{
    const struct archive_index *x = &a->index;
    struct image_taker *t = a->images;
    const struct archive_base *earlier = archive_index_base(x, k->range.keyspace, k->range.chain,
                                                            UINT64_MAX);
    struct image_job j = {.base = {k->range.keyspace, k->range.chain, .log_us = k->cursor_us,
                                   .first_log = x->last_log + 1, .image = tool_random(a->env) | 1},
                          .row = core_keyspace(a->map->core, k->range.keyspace)};

    if (!j.row || (key_name_is_set(k->range.key) &&
                   !backup_keys_find_archive_key(&a->keys, k->range.key, &j.key)))
        return 0;
    j.parts = mem_zalloc_array(k->stream_count, sizeof *j.parts);
    for (const struct archive_stream *s = k->streams; j.part_count < k->stream_count; s++)
        j.parts[j.part_count++] = (struct image_part){.id = s->part, .index = s->at.index};
    archive_dir_of(x, j.base.first_log, j.dir);
    archive_dir_of(x, earlier ? earlier->first_log : j.base.first_log, j.earlier_dir);
    archive_image_path(x, &j.base, j.path);
    t->jobs = mem_grow(t->jobs, t->job_count, &t->job_cap, sizeof *t->jobs);
    t->jobs[t->job_count++] = j;
    return j.part_count;
}

static bool choose_batch(struct archive_agent *a)
{
    struct image_taker *t = a->images;
    u32 parts = 0;

    archive_lock(a);
    for (u32 i = 0;
         a->is_loaded && a->map && i < a->index.keyspace_count && parts < PARTS_PER_BATCH; i++)
        if (needs_base(a, &a->index.keyspaces[i])) parts += add_job(a, &a->index.keyspaces[i]);
    if (parts) {
        t->map = shared_map_hold(a->map);
        t->id = a->image = (tool_random(a->env) >> 2) + 1;
        a->image_log = a->index.last_log + 1;
    }
    archive_unlock(a);
    return parts;
}

static bool has_failed(const struct image_job *j) { return problem_is_set(&j->problem); }

static bool fail(struct image_job *j, const char *why)
{
    struct core_text label = core_keyspace_label(j->row);

    return problem_set(&j->problem, "no image of %.*s: %s", STR_ARG(core_str(&label)), why);
}

/* ---- Opening ---- */

/* The leader comes first, because it is the least behind. 0: all members were tried. */
static u32 node_of(const struct image_taker *t, const struct image_part *p)
{
    const struct core_part *row = core_part(t->map->core, p->id);
    u32 leader = 0;

    if (!row || p->tries >= row->member_count) return 0;
    for (u32 i = 0; i < row->member_count; i++)
        if (row->members[i].replica == row->leader) leader = i;
    return row->members[(leader + p->tries) % row->member_count].node;
}

/* No blob that dies from now on is deleted. If the hold lapses, a copy fails. */
static void hold_garbage(struct archive_agent *a)
{
    struct image_taker *t = a->images;
    char path[CORE_TEXT_BYTES_MAX + 64];

    for (struct image_job *j = t->jobs; j < t->jobs + t->job_count; j++) {
        if (!core_is_bucket(j->row) || has_failed(j) || tool_now(a->env) < j->hold_at) continue;
        struct http_answer answer;
        (void)snprintf(path, sizeof path, "/v1/buckets/%.*s/hold?id=%lu",
                       STR_ARG(core_str(&j->row->name)), t->id);
        j->hold_at = tool_now(a->env) +
                     core_cluster(t->map->core)->settings[CORE_GARBAGE_DELAY_S] * NANOS_SEC / 3;
        (void)archive_ask(a, &t->nodes, node_of(t, j->parts), path, STR(""), &answer);
        http_answer_done(&answer);
    }
}

/* False: a checkpoint is still being written. */
static bool open_part(struct archive_agent *a, struct image_job *j, struct image_part *p)
{
    struct image_taker *t = a->images;
    struct http_answer answer = {.problem = "a partition has been merged"};
    char path[128];

    (void)snprintf(path, sizeof path, "/v1/archive/open?id=%lu&group=%lu&index=%lu", t->id, p->id,
                   p->index);
    for (; (p->node = node_of(t, p)); p->tries++) {
        bool ok = archive_ask(a, &t->nodes, p->node, path, STR(""), &answer);
        p->is_open = ok && answer.status == 200;
        http_answer_done(&answer);
        if (ok) return p->is_open;
    }
    return !fail(j, answer.problem);
}

static void open_batch(struct archive_agent *a)
{
    struct image_taker *t = a->images;
    nanos until = tool_now(a->env) + OPEN_WITHIN;

    hold_garbage(a);
    for (bool is_waiting = true; is_waiting;) {
        is_waiting = false;
        for (struct image_job *j = t->jobs; j < t->jobs + t->job_count; j++) {
            for (struct image_part *p = j->parts; p < j->parts + j->part_count; p++) {
                if (has_failed(j) || p->is_open || open_part(a, j, p)) continue;
                is_waiting = true;
                if (tool_now(a->env) > until) (void)fail(j, "a replica writes no checkpoint");
            }
        }
        if (is_waiting) tool_sleep_ms(a->env, POLL_MS);
    }
    archive_lock(a);
    t->opened_at_hold = a->holds_begun;
    archive_unlock(a);
}

/* ---- Copying ---- */

static bool drain_file(struct image_taker *t, struct image_job *j, struct target_file *f)
{
    bool ok = target_write(f, buf_str(&t->file.bytes)) || fail(j, target_problem());

    j->base.bytes += t->file.bytes.len;
    buf_clear(&t->file.bytes);
    return ok;
}

static bool copy_part(struct archive_agent *a, struct image_job *j, const struct image_part *p,
                      struct target_file *f)
{
    struct image_taker *t = a->images;
    struct blob_copy blobs = {a, t->map, j->row, j->dir,
                              .earlier_dir = strcmp(j->dir, j->earlier_dir) != 0 ? j->earlier_dir
                                                                                 : NULL};
    char path[96];

    (void)snprintf(path, sizeof path, "/v1/archive/image?id=%lu&group=%lu", t->id, p->id);
    for (bool is_last = false; !is_last && !has_failed(j);) {
        struct http_answer answer;
        struct problem problem = {0};
        hold_garbage(a);
        if (!archive_ask(a, &t->nodes, p->node, path, STR(""), &answer))
            (void)fail(j, answer.problem);
        struct reader r = reader_of(buf_str(&answer.body));
        is_last = reader_u8(&r);
        str piece = reader_str(&r, reader_u32(&r)), records = reader_str(&r, reader_left(&r));
        if (r.bad) (void)fail(j, "a node's answer is malformed");
        if (!has_failed(j)) {
            archive_writer_put(&t->file,
                               (struct archive_block){BLOCK_IMAGE, j->row->id, .label = p->id},
                               &j->key, piece);
            if (drain_file(t, j, f) && !archive_copy_blobs(&t->copiers, &blobs, records, &problem))
                (void)fail(j, problem.text);
        }
        http_answer_done(&answer);
    }
    j->base.bytes += blobs.bytes;
    return !has_failed(j);
}

static bool copy_image(struct archive_agent *a, struct image_job *j)
{
    struct image_taker *t = a->images;
    struct target_file *f = target_create_whole(j->path);
    bool ok = f || fail(j, target_problem());

    archive_writer_begin(&t->file);
    for (u32 i = 0; i < j->part_count && ok; i++) ok = copy_part(a, j, &j->parts[i], f);
    archive_writer_end(&t->file);
    ok = ok && drain_file(t, j, f) &&
         ((target_commit(f) && target_sync_dir(j->dir)) || fail(j, target_problem()));
    target_close(f);
    return ok;
}

static void copy_batch(struct archive_agent *a, u64 from_us)
{
    struct image_taker *t = a->images;
    struct problem problem = {0};

    for (struct image_job *j = t->jobs; j < t->jobs + t->job_count; j++) {
        bool ok = !has_failed(j) && copy_image(a, j);
        j->base.from_us = u64_max(from_us, j->base.log_us + 1); /* of an earlier agent, too */
        if (MUTANT(image_serves_earlier_point)) j->base.from_us = a->point_us;
        j->hold_at = NANOS_NEVER;
        if (!ok) (void)problem_set(&problem, "%s", j->problem.text);
        archive_lock(a);
        struct archive_keyspace *k = archive_index_keyspace(&a->index, j->base.keyspace);
        if (ok) archive_index_add_base(&a->index, j->base);
        if (!ok && k) k->image_retry_at = tool_now(a->env) + RETRY_AFTER;
        if (k && (ok || !k->image_fails_since)) k->image_fails_since = ok ? 0 : tool_now(a->env);
        a->must_store_index |= ok;
        archive_unlock(a);
    }
    archive_lock(a);
    a->image = 0;
    bool others_fail = chains_failing_images(a);
    archive_unlock(a);
    free_batch(t);
    if (problem_is_set(&problem) || !others_fail) archive_note_problem(a, ARCHIVE_IMAGES, &problem);
}

/* ---- Expired generations ---- */

static bool find_expired_dir(struct archive_agent *a, u64 first_log)
{
    struct image_taker *t = a->images;
    struct buf names = {0};
    char expected[BACKUP_DIR_MAX];

    t->expired_dir[0] = 0;
    bool is_listed = target_list(a->dir, TARGET_DIRS, &names);
    for (str rest = buf_str(&names); rest.len && !t->expired_dir[0];) {
        const char *name = (const char *)str_cut(&rest, 0).at;
        u64 log = strtoull(name, NULL, 10);
        archive_generation_dir(a->dir, log, expected);
        if (log < first_log && !strcmp(strrchr(expected, '/') + 1, name))
            mem_copy(t->expired_dir, expected, sizeof expected);
    }
    buf_done(&names);
    if (is_listed && !t->expired_dir[0]) t->swept_to_log = first_log;
    return t->expired_dir[0] && target_list(t->expired_dir, TARGET_FILES, &t->expired_files);
}

/* A generation has many files, so an image that is due waits only for some of them. */
static bool delete_expired_files(struct archive_agent *a)
{
    struct image_taker *t = a->images;
    struct problem problem = {0};

    archive_lock(a);
    u64 first_log = a->stored_first_log;
    archive_unlock(a);
    if (!t->expired_files.len && (first_log <= t->swept_to_log || !find_expired_dir(a, first_log)))
        return false;
    bool ok = true;
    for (u32 i = 0; i < DELETES_PER_STEP && t->expired_files.len && ok; i++) {
        const char *name = (const char *)buf_bytes(&t->expired_files);
        ok = target_remove_in(t->expired_dir, name);
        buf_consume(&t->expired_files, strlen(name) + 1);
    }
    if (ok && (t->expired_files.len || target_remove_dir(t->expired_dir))) return true;
    (void)problem_set(&problem, "cannot delete %s", t->expired_dir);
    archive_note_problem(a, ARCHIVE_IMAGES, &problem);
    buf_clear(&t->expired_files);
    t->swept_to_log = first_log; /* until the next generation expires */
    return false;
}

u32 archive_images_step(struct archive_agent *a)
{
    struct image_taker *t = a->images ? a->images : (a->images = mem_zalloc(sizeof *t));

    if (!t->map) {
        if (!choose_batch(a)) return delete_expired_files(a) ? 0 : IDLE_MS;
        open_batch(a);
    }
    archive_lock(a);
    u64 from_us = a->point_hold > t->opened_at_hold ? a->point_from_us : 0;
    archive_unlock(a);
    if (from_us) copy_batch(a, from_us);
    return from_us ? 0 : POLL_MS;
}
