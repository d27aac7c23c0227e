/* The names of an archive's files, and the loading and storing of its index: archive_index.h. */
#include "cli/backup/archive_index.h"

#include "cli/backup/target.h"

/* Two copies, because the index is the only way into all other files. */
static const char *const index_names[] = {"index", "index-copy"};

void archive_generation_dir(const char *archive_dir, u64 first_log, char out[BACKUP_DIR_MAX])
{
    (void)snprintf(out, BACKUP_DIR_MAX, "%s/%012lu", archive_dir, first_log);
}

void archive_dir_of(const struct archive_index *x, u64 log, char out[BACKUP_DIR_MAX])
{
    u32 at = x->generation_count - 1;

    while (at && x->generations[at].first_log > log) at--;
    archive_generation_dir(x->dir, x->generations[at].first_log, out);
}

void archive_log_name(u64 log, char out[32]) { (void)snprintf(out, 32, "log-%012lu", log); }

static void log_path(const struct archive_index *x, u64 log, char out[BACKUP_PATH_MAX])
{
    char dir[BACKUP_DIR_MAX], name[32];

    archive_dir_of(x, log, dir);
    archive_log_name(log, name);
    (void)snprintf(out, BACKUP_PATH_MAX, "%s/%s", dir, name);
}

void archive_image_path(const struct archive_index *x, const struct archive_base *base,
                        char out[BACKUP_PATH_MAX])
{
    char dir[BACKUP_DIR_MAX];

    archive_dir_of(x, base->first_log, dir);
    (void)snprintf(out, BACKUP_PATH_MAX, "%s/image-%u-%016lx", dir, base->keyspace, base->image);
}

bool archive_log_open(const struct archive_index *x, u64 log, struct archive_reader *r,
                      struct archive_log_head *out)
{
    char path[BACKUP_PATH_MAX];
    struct archive_block block;
    str payload = {0};

    log_path(x, log, path);
    if (!archive_reader_open(r, path, target_open(path))) return false;
    if (!archive_reader_next(r, &block) || !archive_reader_payload(r, &block, NULL, &payload) ||
        block.kind != BLOCK_HEAD || block.label != log || payload.len != sizeof *out)
        return archive_reader_damaged(r, "it is not the log file of that name");
    mem_copy(out, payload.at, sizeof *out);
    return true;
}

static bool is_missing(const char *path)
{
    bool exists;

    return target_exists(path, &exists) && !exists;
}

bool archive_lacks_last_log(const struct archive_index *x)
{
    char path[BACKUP_PATH_MAX];

    log_path(x, x->last_log, path);
    return x->last_log >= x->generations[0].first_log && is_missing(path);
}

/* ---- The index ---- */

bool archive_lacks_index(const struct archive_index *x)
{
    char path[BACKUP_PATH_MAX];

    (void)snprintf(path, sizeof path, "%s/%s", x->dir, index_names[0]);
    return is_missing(path);
}

static bool read_index(struct archive_index *x, const char *name, struct problem *problem)
{
    char path[BACKUP_PATH_MAX];
    struct archive_reader r;
    struct archive_block block;
    str payload;

    (void)snprintf(path, sizeof path, "%s/%s", x->dir, name);
    if (!archive_reader_open(&r, path, target_open(path)) || !archive_reader_next(&r, &block) ||
        !archive_reader_payload(&r, &block, NULL, &payload) || block.kind != BLOCK_INDEX ||
        !archive_index_decode(payload, x))
        (void)archive_reader_damaged(&r, "it is no index");
    if (archive_reader_close(&r, problem)) return true;
    struct archive_index empty = {0};
    mem_copy(empty.dir, x->dir, sizeof empty.dir);
    archive_index_done(x);
    *x = empty;
    return false;
}

/* Any change but a longer range makes the agent store the index, so a range ends at the first point
 * that it misses. */
static void extend_ranges(struct archive_index *x, u64 time_us, str payload)
{
    struct reader in = reader_of(payload);
    struct archive_point_record point = {0};

    archive_point_code((struct codec){.in = &in}, &point);
    for (struct archive_keyspace *k = x->keyspaces; k < x->keyspaces + x->keyspace_count; k++) {
        k->has_missed_point |= in.bad || !archive_point_has(&point, k->range.keyspace) ||
                               k->range.to_us != x->last_us ||
                               !archive_index_base(x, k->range.keyspace, k->range.chain,
                                                   k->range.to_us) ||
                               time_us > k->range.to_us + x->tolerance_us;
        if (!k->has_missed_point) k->range.to_us = time_us;
    }
    x->last_us = time_us;
}

static bool is_end_of_generation(const struct archive_index *x, struct problem *problem)
{
    char path[BACKUP_PATH_MAX], text[sizeof ARCHIVE_END_OF_GENERATION];

    if (x->last_log < x->generations[x->generation_count - 1].first_log) return false;
    log_path(x, x->last_log + 1, path);
    struct target_file *f = target_open(path);
    size_t len = f ? target_read(f, text, sizeof text) : 0;
    if (!f || target_has_failed(f))
        (void)problem_set(problem, "cannot read %s: %s", path, target_problem());
    target_close(f);
    return str_equal(str_from(text, len), STR(ARCHIVE_END_OF_GENERATION));
}

static bool read_later_log(struct archive_index *x, struct problem *problem)
{
    struct archive_reader r;
    struct archive_log_head head;
    struct archive_block block;
    str payload;

    bool is_log = archive_log_open(x, x->last_log + 1, &r, &head);
    if (!is_log && is_end_of_generation(x, problem)) {
        (void)archive_reader_close(&r, &(struct problem){0});
        archive_index_add_generation(x, x->last_us);
        return true;
    }
    x->last_log++;
    if (is_log && !mem_equal(head.previous_salt, x->last_salt, sizeof x->last_salt))
        (void)archive_reader_damaged(&r, "it does not follow the file before it");
    while (archive_reader_next(&r, &block))
        if (block.kind == BLOCK_POINT && archive_reader_payload(&r, &block, NULL, &payload))
            extend_ranges(x, block.label, payload);
    mem_copy(x->last_salt, r.salt, sizeof r.salt);
    return archive_reader_close(&r, problem);
}

static bool read_later_logs(struct archive_index *x, struct problem *problem)
{
    char path[BACKUP_PATH_MAX];
    bool exists;

    for (;;) {
        log_path(x, x->last_log + 1, path);
        if (!target_exists(path, &exists))
            return problem_set(problem, "cannot read %s: %s", path, target_problem());
        if (!exists) return true;
        if (!problem_is_set(problem)) {
            if (!read_later_log(x, problem) && strcmp(problem->code, "CORRUPT") != 0) return false;
        } else if (is_end_of_generation(x, problem)) {
            archive_index_add_generation(x, x->last_us);
        } else {
            x->last_log++; /* no range goes beyond the damaged file */
        }
    }
}

bool archive_index_load(struct archive_index *x, struct problem *problem)
{
    struct problem damage = {0};
    char path[BACKUP_PATH_MAX];
    bool exists;

    for (size_t i = 0; i < ARRAY_LEN(index_names) && !x->generation_count; i++) {
        (void)snprintf(path, sizeof path, "%s/%s", x->dir, index_names[i]);
        if (!target_exists(path, &exists))
            return problem_set(problem, "cannot read %s: %s", path, target_problem());
        if (exists) (void)read_index(x, index_names[i], &damage);
    }
    if (problem_is_set(&damage) && !x->generation_count)
        return problem_set_code(problem, damage.code, "%s", damage.text);
    if (problem_is_set(&damage)) (void)fprintf(stderr, "%s; using its copy\n", damage.text);
    return !x->generation_count || read_later_logs(x, problem);
}

bool archive_index_store(const char *dir, str encoded, struct problem *problem)
{
    struct archive_writer w = {0};
    bool ok = true;

    archive_writer_begin(&w);
    archive_writer_put(&w, (struct archive_block){.kind = BLOCK_INDEX}, NULL, encoded);
    archive_writer_end(&w);
    for (size_t i = 0; i < ARRAY_LEN(index_names) && ok; i++)
        ok = target_put(dir, index_names[i], buf_str(&w.bytes), NULL) ||
             problem_set(problem, "cannot write %s/%s: %s", dir, index_names[i], target_problem());
    archive_writer_done(&w);
    return ok;
}
