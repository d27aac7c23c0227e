#include "cli/backup/backup_base.h"

#include "base/mem.h"
#include "base/search.h"
#include "cli/backup/backup_delta.h"
#include "cli/backup/target.h"

#include <stdlib.h>

enum { BASE_BYTES_MIN = 1024 };

static int by_group(const void *a, const void *b, void *manifest)
{
    u64 x = json_get_u64(manifest, *(const u32 *)a, "group");
    u64 y = json_get_u64(manifest, *(const u32 *)b, "group");

    return (x > y) - (x < y);
}

bool backup_base_open(struct backup_base *b, const char *dir, char problem[BACKUP_PROBLEM_MAX])
{
    struct json *j = &b->manifest;

    *b = (struct backup_base){.dir = dir};
    if (!backup_manifest_read(dir, j, &b->root, problem, BACKUP_PROBLEM_MAX)) return false;
    u32 all = json_get(j, b->root, "groups");
    b->files = mem_zalloc_array(json_count(j, all) + 1, sizeof *b->files);
    for (u32 f = 0; (f = json_each(j, all, f));) b->files[b->file_count++] = f;
    qsort_r(b->files, b->file_count, sizeof *b->files, by_group, j);
    return true;
}

void backup_base_done(struct backup_base *b)
{
    json_done(&b->manifest);
    mem_free(b->files);
}

/* A base keeps deleted rows, so the base of a plain backup would keep erased subjects. A slow base
 * may be the reason why transfers of the group have failed. */
static bool may_use_base(const struct backup_cut *c, const struct backup_group *g)
{
    return c->base && (c->keys || !json_get(&c->keyspaces, g->keyspace_item, "subjects")) &&
           g->failed_reads < 2 &&
           str_equal(json_get_str(&c->base->manifest, c->base->root, "cluster"),
                     json_get_str(&c->cluster, 0, "cluster"));
}

/* The size of the group's last full file. 0: there is none, or too much has changed since. */
static u64 find_full_file(const struct backup_base *b, u64 group, char path[BACKUP_PATH_MAX])
{
    const struct json *j = &b->manifest;
    u32 at;

    LOWER_BOUND(at, b->file_count, json_get_u64(j, b->files[at], "group") < group);
    u32 f = b->files[at];
    if (!f || json_get_u64(j, f, "group") != group) return 0;
    u64 bytes = json_get_u64(j, f, "file-bytes"), base_bytes = json_get_u64(j, f, "base-bytes");
    (void)snprintf(path, BACKUP_PATH_MAX, "%s/%s-%lu.rows", b->dir, base_bytes ? "base" : "group",
                   group);
    if (!base_bytes) return bytes;
    bool is_outdated = bytes > base_bytes / 2 || json_get_u64(j, f, "row-bytes") < base_bytes / 2;
    return is_outdated ? 0 : base_bytes;
}

bool backup_base_open_writer(const struct backup_cut *c, const struct backup_group *g,
                             const char *dir, struct backup_writer *out)
{
    char from[BACKUP_PATH_MAX], to[BACKUP_PATH_MAX];
    u64 bytes = may_use_base(c, g) ? find_full_file(c->base, g->id, from) : 0;
    struct delta_encoder *delta = NULL;

    (void)snprintf(to, sizeof to, "%s/base-%lu.rows", dir, g->id);
    if (bytes >= BASE_BYTES_MIN)
        delta = delta_encoder_new(c->base->dir, str_of(strrchr(from, '/') + 1), c->keys);
    if (delta && !target_share(from, to, bytes)) {
        delta_encoder_free(delta);
        delta = NULL;
    }
    *out = (struct backup_writer){.delta = delta, .base_bytes = delta ? bytes : 0};
    return backup_writer_begin(out, dir, "group", g->id, (u32)g->keyspace, c->stamp, c->keys);
}
