#include "cli/backup/repository.h"

#include "base/glob.h"
#include "base/mem.h"
#include "base/search.h"
#include "cli/backup/backup_cut.h"
#include "cli/backup/backup_file.h"
#include "cli/backup/target.h"
#include "cli/common/progress.h"
#include "server/cluster/backup_schedule.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>

#define MANIFEST   "manifest.json"
#define TIME_SHAPE "0000-00-00T000000.000Z"

/* ---- Names ---- */

static void put_run_path(const char *dir, const struct json *cluster, u32 schedule, u64 unix_ms,
                         char out[BACKUP_DIR_MAX])
{
    const struct units_text time = units_utc(unix_ms);
    str id = json_get_str(cluster, 0, "cluster");

    (void)snprintf(out, BACKUP_DIR_MAX, "%.*s/%.*s-%.*s-%.13s%.2s%.7s", SCHEDULE_REPOSITORY_MAX,
                   dir, SHOWN(json_get_str(cluster, schedule, "name")), (int)size_min(id.len, 16),
                   (const char *)id.at, time.at, time.at + 14,
                   time.at + 17); /* without the colons */
}

void repository_init(struct repository *r, const struct json *cluster, u32 schedule)
{
    str to = json_get_str(cluster, schedule, "to");
    u64 now_ms = json_get_u64(cluster, schedule, "now-ms");
    u64 keep_ms = u64_min(json_get_u64(cluster, schedule, "keep-ms"), now_ms);

    while (to.len > 1 && to.at[to.len - 1] == '/') to.len--;
    (void)snprintf(r->dir, sizeof r->dir, "%.*s", STR_ARG(to));
    put_run_path(r->dir, cluster, schedule, now_ms, r->run);
    put_run_path(r->dir, cluster, schedule, now_ms - keep_ms, r->oldest_kept);
    r->rehearsed[0] = 0;
    u32 age = json_get(cluster, schedule, "rehearsal-age-ms");
    if (age && json_get_u64(cluster, schedule, "rehearse-ms"))
        put_run_path(r->dir, cluster, schedule, now_ms - json_u64(cluster, age), r->rehearsed);
}

static bool is_own_run(const struct repository *r, const char *path)
{
    size_t len = strlen(r->run), time_at = len - strlen(TIME_SHAPE);

    if (strlen(path) != len || strncmp(path, r->run, time_at) != 0) return false;
    for (size_t i = time_at; i < len; i++)
        if ((isdigit((u8)path[i]) ? '0' : path[i]) != TIME_SHAPE[i - time_at]) return false;
    return strcmp(path, r->run) <= 0;
}

static bool take_digits(str *text, int (*is_digit)(int))
{
    size_t before = text->len;

    while (text->len && is_digit(text->at[0])) *text = str_from(text->at + 1, text->len - 1);
    return text->len < before;
}

/* blob-HEX or KIND-N.rows, and in S3 their continuations NAME.N */
static bool is_backup_file(str name)
{
    if (str_equal(name, STR(MANIFEST ".tmp"))) return true;
    bool fits = str_equal(str_cut(&name, '-'), STR("blob"))
                    ? take_digits(&name, isxdigit)
                    : take_digits(&name, isdigit) && str_take_prefix(&name, STR(".rows"));
    if (fits && str_take_prefix(&name, STR("."))) fits = take_digits(&name, isdigit);
    return fits && !name.len;
}

static bool join(const char *dir, str name, char out[BACKUP_DIR_MAX])
{
    return snprintf(out, BACKUP_DIR_MAX, "%s/%.*s", dir, STR_ARG(name)) < BACKUP_DIR_MAX;
}

/* ---- Sorted sets of borrowed texts ---- */

struct name_set {
    struct name_entry {
        str name;
        bool is_covered;
    } * at;
    u32 count, cap;
};

static void set_add(struct name_set *s, str name)
{
    s->at = mem_grow(s->at, s->count, &s->cap, sizeof *s->at);
    s->at[s->count++] = (struct name_entry){.name = name};
}

static int by_name(const void *a, const void *b)
{
    return str_compare(((const struct name_entry *)a)->name, ((const struct name_entry *)b)->name);
}

static void set_sort(struct name_set *s)
{
    if (s->count) qsort(s->at, s->count, sizeof *s->at, by_name);
}

static struct name_entry *set_find(const struct name_set *s, str name)
{
    u32 at;

    LOWER_BOUND(at, s->count, str_compare(s->at[at].name, name) < 0);
    return at < s->count && str_equal(s->at[at].name, name) ? &s->at[at] : NULL;
}

/* True: the set has the name, which was not covered before. */
static bool set_cover(struct name_set *s, str name)
{
    struct name_entry *e = set_find(s, name);

    if (!e || e->is_covered) return false;
    return e->is_covered = true;
}

/* ---- Listing and deleting ---- */

struct dir_listing {
    struct buf text;
    struct name_set names; /* each is followed by a NUL */
};

static bool check(bool ok, const char *action, const char *path)
{
    if (!ok) (void)fprintf(stderr, "cannot %s %s: %s\n", action, path, target_problem());
    return ok;
}

/* The listing is empty after a failure. */
static bool list_quietly(const char *dir, enum target_entries entries, struct dir_listing *out)
{
    *out = (struct dir_listing){0};
    if (!target_list(dir, entries, &out->text)) return false;
    for (str rest = buf_str(&out->text); rest.len;) set_add(&out->names, str_cut(&rest, 0));
    set_sort(&out->names);
    return true;
}

static bool list_dir(const char *dir, enum target_entries entries, struct dir_listing *out)
{
    return check(list_quietly(dir, entries, out), "list", dir);
}

static void dir_listing_done(struct dir_listing *l)
{
    buf_done(&l->text);
    mem_free(l->names.at);
}

bool repository_print_backups(const char *dir)
{
    char path[BACKUP_PATH_MAX], problem[BACKUP_PROBLEM_MAX];
    struct dir_listing runs;
    bool found = false;

    (void)list_quietly(dir, TARGET_DIRS, &runs);
    for (u32 i = 0; i < runs.names.count; i++) {
        struct json manifest;
        u32 root;
        (void)snprintf(path, sizeof path, "%s/%.*s", dir, STR_ARG(runs.names.at[i].name));
        if (!backup_manifest_read(path, &manifest, &root, problem, sizeof problem)) continue;
        json_done(&manifest);
        (void)fprintf(stderr, "  %s\n", path);
        found = true;
    }
    dir_listing_done(&runs);
    return found;
}

bool repository_find_preceding(const char *archive_dir, u64 unix_us, char out[BACKUP_DIR_MAX])
{
    size_t prefix_len = strlen(archive_dir) - strlen(ARCHIVE_DIR_SUFFIX) + 1;
    char dir[BACKUP_DIR_MAX], problem[BACKUP_PROBLEM_MAX];
    const char *slash = strrchr(archive_dir, '/');
    struct dir_listing runs;
    bool is_found = false;

    (void)snprintf(dir, sizeof dir, "%.*s", slash ? (int)(slash - archive_dir) : 1,
                   slash ? archive_dir : ".");
    (void)list_quietly(dir, TARGET_DIRS, &runs);
    for (u32 i = runs.names.count; i-- > 0 && !is_found;) {
        struct json manifest;
        u32 root;
        if (!join(dir, runs.names.at[i].name, out) ||
            !str_begins(str_of(out + (slash ? 0 : 2)), str_from(archive_dir, prefix_len)) ||
            !backup_manifest_read(out, &manifest, &root, problem, sizeof problem))
            continue;
        is_found = json_get_u64(&manifest, root, "unix-us") <= unix_us;
        json_done(&manifest);
    }
    dir_listing_done(&runs);
    return is_found;
}

/* Any foreign file stays, and so does its directory. */
static bool delete_dir(const char *dir)
{
    struct dir_listing files;
    bool ok = list_dir(dir, TARGET_FILES, &files);

    for (u32 i = 0; ok && i < files.names.count; i++) {
        str name = files.names.at[i].name;
        if (is_backup_file(name))
            ok = check(target_remove_in(dir, (const char *)name.at), "delete", dir);
    }
    if (ok && target_remove_dir(dir)) (void)fprintf(stderr, "deleted %s\n", dir);
    dir_listing_done(&files);
    return ok;
}

/* An interrupted run may have the rows of leaderless replicas in subdirectories. */
static bool delete_run(const char *run)
{
    char path[BACKUP_DIR_MAX];
    struct dir_listing dirs;
    bool ok = list_dir(run, TARGET_DIRS, &dirs);

    for (u32 i = 0; ok && i < dirs.names.count; i++)
        if (glob_match(STR("replica-[0-9]*-[0-9]*"), dirs.names.at[i].name) &&
            join(run, dirs.names.at[i].name, path))
            ok = delete_dir(path);
    dir_listing_done(&dirs);
    return ok && delete_dir(run);
}

/* ---- Expiry, from the newest run to the oldest ---- */

/* A replaced keyspace keeps only its name, and a dropped keyspace only its id. */
struct expiry_needs {
    struct name_set names, ids;
    bool has_rehearsed;
    u64 timeline;        /* of the previous run, */
    bool is_within_keep; /* which is younger than `keep` */
};

static void find_live(const struct json *j, struct expiry_needs *out)
{
    for (u32 all = json_get(j, 0, "keyspaces"), k = 0; (k = json_each(j, all, k));) {
        set_add(&out->names, json_get_str(j, k, "name"));
        set_add(&out->ids, json_get_str(j, k, "id"));
    }
    for (u32 all = json_get(j, 0, "hidden"), k = 0; all && (k = json_each(j, all, k));)
        if (str_equal(json_get_str(j, k, "state"), STR("dropped")))
            set_add(&out->ids, json_get_str(j, k, "id"));
    set_sort(&out->names);
    set_sort(&out->ids);
}

/* True: no newer backup is complete for some live keyspace, and this backup is. */
static bool cover_keyspaces(struct expiry_needs *needs, const struct json *j, u32 root,
                            const struct name_set *files)
{
    struct name_set partial = {0};
    bool covers = false;

    for (u32 all = json_get(j, root, "groups"), g = 0; (g = json_each(j, all, g));)
        if (json_get_u64(j, g, "missing") || !set_find(files, json_get_str(j, g, "file")))
            set_add(&partial, json_get_str(j, g, "keyspace"));
    set_sort(&partial);
    for (u32 all = json_get(j, root, "keyspaces"), k = 0; (k = json_each(j, all, k));) {
        if (set_find(&partial, json_get_str(j, k, "id"))) continue;
        covers |= set_cover(&needs->ids, json_get_str(j, k, "id"));
        covers |= set_cover(&needs->names, json_get_str(j, k, "name"));
    }
    mem_free(partial.at);
    return covers;
}

/* A forced recovery may have lost data. So the backups of a timeline replace no earlier backup until
 * the first of them is older than `keep`. */
static void note_timeline(struct expiry_needs *needs, u64 timeline, bool is_within_keep)
{
    if (timeline != needs->timeline && needs->is_within_keep) {
        for (u32 i = 0; i < needs->names.count; i++) needs->names.at[i].is_covered = false;
        for (u32 i = 0; i < needs->ids.count; i++) needs->ids.at[i].is_covered = false;
    }
    needs->timeline = timeline;
    needs->is_within_keep = is_within_keep;
}

/* Only a listing proves that a manifest is absent. A run with an unreadable manifest stays. */
static bool expire_run(const struct repository *r, const char *run, struct expiry_needs *needs,
                       char base[BACKUP_DIR_MAX])
{
    char problem[BACKUP_PROBLEM_MAX];
    struct dir_listing files;
    struct json manifest = {0};
    u32 root;
    bool ok = list_dir(run, TARGET_FILES, &files);

    if (!set_find(&files.names, STR(MANIFEST))) {
        ok = ok && delete_run(run);
    } else if (!backup_manifest_read(run, &manifest, &root, problem, sizeof problem)) {
        (void)fprintf(stderr, "%s\n", problem);
        ok = false;
    } else {
        note_timeline(needs, json_get_u64(&manifest, root, "timeline"),
                      strcmp(run, r->oldest_kept) >= 0);
        bool is_needed = cover_keyspaces(needs, &manifest, root, &files.names);
        if (!needs->has_rehearsed && strcmp(run, r->rehearsed) <= 0)
            is_needed = needs->has_rehearsed = true;
        if (!base[0])
            (void)snprintf(base, BACKUP_DIR_MAX, "%s", run);
        else if (!is_needed && strcmp(run, r->oldest_kept) < 0)
            ok = check(target_remove_first(run, MANIFEST), "delete", run) && delete_run(run);
    }
    json_done(&manifest);
    dir_listing_done(&files);
    return ok;
}

bool repository_expire(const struct repository *r, const struct json *keyspaces,
                       char base[BACKUP_DIR_MAX])
{
    char run[BACKUP_DIR_MAX];
    struct expiry_needs needs = {0};
    struct dir_listing runs;
    bool ok = list_dir(r->dir, TARGET_DIRS, &runs);

    base[0] = 0;
    find_live(keyspaces, &needs);
    for (u32 i = runs.names.count; i-- > 0 && !progress_is_stopped();)
        if (join(r->dir, runs.names.at[i].name, run) && is_own_run(r, run))
            ok &= expire_run(r, run, &needs, base);
    mem_free(needs.names.at);
    mem_free(needs.ids.at);
    dir_listing_done(&runs);
    return ok;
}
