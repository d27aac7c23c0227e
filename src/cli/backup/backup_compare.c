#include "cli/backup/backup_compare.h"

#include "cli/backup/blobs.h"
#include "cli/backup/keyspace_calls.h"
#include "cli/backup/keyspace_row.h"
#include "cli/backup/record_digest.h"
#include "model/bucket/backup.h"
#include "model/core/topics.h"
#include "model/kv/redis/backup_format.h"
#include "runtime/env/env_real.h"

#include <stdlib.h>

struct pass {
    struct backup_comparison *result;
    struct record_digest empty;
    struct progress progress;
};

/* The scratch node keeps `default` off, so that nobody else can read the data. */
static bool is_own_user(const struct pass *p, const struct backup_row *row)
{
    return row->type == BACKUP_USER &&
           (str_equal(row->key, p->result->own_user) || str_equal(row->key, STR("default")));
}

/* `repeats`: an earlier file had the keyspace's scripts and definitions. */
static void add_file(struct pass *p, const struct backup_side *s, str file, bool repeats,
                     struct record_digest *d)
{
    struct backup_blobs blobs = {.dir = s->dir, .keys = s->keys, .progress = &p->progress};
    struct backup_reader r;
    struct backup_row row;
    struct blob_record blob;
    u8 tag[BACKUP_BLOB_TAG_BYTES];
    bool ok = backup_reader_open(&r, s->dir, file, s->keys);

    for (u64 shown = 0; ok && backup_reader_next(&r, &row); shown = r.bytes) {
        if (bucket_backup_chunked_blob(&row, &blob)) {
            ok = backup_blob_read_tag(&blobs, &row, tag);
            row.value = str_from(tag, sizeof tag);
        }
        if (ok && !is_own_user(p, &row) && (!repeats || row.type == BACKUP_FEED_STATE))
            record_digest_add(d, &row);
        if (r.bytes != shown) ok = ok && progress_add(&p->progress, r.bytes - shown);
    }
    if (r.problem[0] || blobs.problem[0])
        (void)fprintf(stderr, "%s: %s%s\n", s->dir, r.problem, blobs.problem);
    p->result->differences += !ok || r.problem[0];
    backup_reader_close(&r);
}

/* With `k` 0, all files of the list. */
static void add_files(struct pass *p, const struct backup_side *s, u32 k, const char *list,
                      struct record_digest *d)
{
    const struct json *j = &s->manifest;
    u32 all = json_get(j, s->root, list), count = 0;
    u64 id = json_get_u64(j, k, "id");

    for (u32 f = 0; all && (f = json_each(j, all, f));) {
        if (k && json_get_u64(j, f, "keyspace") != id) continue;
        if (backup_is_topic(j, k)) d->partition = (u32)json_get_u64(j, f, "slot-first");
        add_file(p, s, json_get_str(j, f, "file"), count++ > 0 && !strcmp(list, "scripts"), d);
    }
}

static void digest(struct pass *p, const struct backup_side *s, u32 k, struct record_digest *out)
{
    *out = p->empty;
    add_files(p, s, k, k ? "groups" : "users", out);
    if (k) add_files(p, s, k, "scripts", out);
    record_digest_end(out);
}

/* Of a keyspace in both manifests, or with 0 of the users. */
static void compare(struct pass *p, str name, u32 original, u32 restored)
{
    struct backup_comparison *c = p->result;
    struct record_digest before, after;

    digest(p, &c->original, original, &before);
    digest(p, &c->restored, restored, &after);
    for (u32 type = 0; type < DIGEST_TYPES && !progress_is_stopped(); type++) {
        const struct digest_sum *x = &before.sums[type], *y = &after.sums[type];
        if (mem_equal(x, y, sizeof *x)) {
            c->equal += x->count;
            continue;
        }
        c->differences++;
        (void)fprintf(
            stderr, "%.*s: the records of type %u differ: %lu items in the backup, %lu restored\n",
            STR_ARG(name), type, x->count, y->count);
    }
    c->differences += before.unchecked || after.unchecked;
    if (before.unchecked)
        (void)fprintf(stderr, "%.*s: %lu records cannot be compared\n", STR_ARG(name),
                      before.unchecked);
}

/* Without what depends on the number of nodes. `default` has the partitions of its cluster. */
static bool encode_settings(const struct json *j, u32 k, struct buf *out)
{
    struct core_keyspace row;

    if (!keyspace_row_read(j, k, &row)) return false;
    keyspace_row_fit_one_node(&row);
    row.accepted_risk = false;
    core_topic_config_put(&row.topic_config, CORE_TOPIC_MIN_INSYNC_REPLICAS, 1);
    if (str_equal(json_get_str(j, k, "name"), STR("default"))) row.settings[CORE_PARTITIONS] = 1;
    core_keyspace_encode(&row, out);
    return true;
}

static void compare_settings(struct backup_comparison *c, str name, u32 original, u32 restored)
{
    struct buf before = {0}, after = {0};

    if (!encode_settings(&c->original.manifest, original, &before) ||
        !encode_settings(&c->restored.manifest, restored, &after) ||
        !str_equal(buf_str(&before), buf_str(&after))) {
        c->differences++;
        (void)fprintf(stderr, "%.*s: the settings differ\n", STR_ARG(name));
    }
    buf_done(&before);
    buf_done(&after);
}

void backup_compare(struct backup_comparison *c)
{
    const struct json *j = &c->original.manifest;
    u32 all = json_get(j, c->original.root, "keyspaces");
    struct buf ids = {0};
    u8 id[16];

    for (u32 k = 0; (k = json_each(j, all, k));)
        if (core_topic_id_parse(json_get_str(j, k, "topic-id"), id))
            buf_append(&ids, id, sizeof id);
    if (ids.len) qsort(buf_bytes(&ids), ids.len / sizeof id, sizeof id, record_digest_compare_ids);
    struct pass p = {.result = c,
                     .empty = {.now_us = env_real_wall_us(), .topic_ids = buf_str(&ids)}};
    progress_begin(&p.progress, "compare", 2 * c->bytes);
    compare(&p, STR("users"), 0, 0);
    for (u32 k = 0; (k = json_each(j, all, k));) {
        if (backup_is_coordinator(j, k) && !ids.len) continue; /* restored only with a topic */
        str name = json_get_str(j, k, "name");
        u32 restored = keyspace_item(&c->restored.manifest, c->restored.root, name);
        c->differences += !restored;
        if (restored && json_get(j, k, "row")) compare_settings(c, name, k, restored);
        if (restored)
            compare(&p, name, k, restored);
        else
            (void)fprintf(stderr, "%.*s was not restored\n", STR_ARG(name));
    }
    c->differences += progress_is_stopped();
    progress_end(&p.progress);
    buf_done(&ids);
}
