/* See archive_blobs.h. Each blob is a file, so several threads hide the repository's latency. */
#include "cli/backup/archive_blobs.h"

#include "cli/backup/blobs.h"
#include "server/objects/bucket.h"
#include "model/core/regions.h"

struct copier {
    struct blob_copy *copy;
    struct archive_nodes *nodes;
    struct reader *records; /* shared, as is `problem`: under the agent's lock */
    struct problem *problem;
    u32 next_node;
    bool is_deleted, is_unreadable;
    pthread_t thread;
};

void blob_copiers_done(struct blob_copiers *c)
{
    for (u32 i = 0; i < BLOB_COPIERS; i++) archive_nodes_done(&c->nodes[i]);
}

/* Tries each node once: a bucket in trouble must not delay the other keyspaces. */
static bool read_piece(void *context, str body, struct http_answer *out)
{
    struct copier *c = context;
    const struct core_keyspace *bucket = c->copy->bucket;
    u32 count;
    const struct core_node *const *nodes = core_nodes(c->copy->map->core, &count);
    char path[CORE_TEXT_BYTES_MAX + 32];

    (void)snprintf(path, sizeof path, "/v1/buckets/%.*s/read", STR_ARG(core_str(&bucket->name)));
    *out = (struct http_answer){.problem = "no node may read the bucket"};
    for (u32 tries = 0; tries < count; tries++, c->next_node++) {
        const struct core_node *n = nodes[c->next_node % count];
        if (n->state == CORE_REMOVED || !core_may_hold(bucket, n)) continue;
        http_answer_done(out);
        if (archive_ask(c->copy->agent, c->nodes, n->id, path, body, out)) return true;
        c->is_deleted = !strcmp(out->reason, bucket_status_text(BUCKET_NO_BLOB));
        c->is_unreadable = !strcmp(out->reason, bucket_status_text(BUCKET_UNREADABLE));
        if (c->is_deleted || c->is_unreadable || out->status == 504) break;
    }
    return false;
}

static bool next_record(struct copier *c, struct backup_row *out)
{
    archive_lock(c->copy->agent);
    bool has_next = !problem_is_set(c->problem) && reader_left(c->records) &&
                    backup_row_decode(c->records, out);
    archive_unlock(c->copy->agent);
    return has_next;
}

static void *copy_blobs(void *copier)
{
    struct copier *c = copier;
    struct archive_agent *a = c->copy->agent;
    struct backup_blobs b = {
        .dir = c->copy->dir, .base = c->copy->earlier_dir, .read = read_piece, .context = c};
    struct backup_row row;

    while (next_record(c, &row)) {
        c->is_deleted = c->is_unreadable = false;
        bool ok = backup_blob_take(&b, core_str(&c->copy->bucket->name), &row);
        if (!ok && c->is_unreadable && !a->env) (void)fprintf(stderr, "archive: %s\n", b.problem);
        if (ok || c->is_unreadable) continue;
        archive_lock(a);
        (void)problem_set_code(c->problem, c->is_deleted ? "DELETED" : "FAILED", "%s", b.problem);
        archive_unlock(a);
    }
    archive_lock(a);
    c->copy->bytes += b.bytes;
    archive_unlock(a);
    return NULL;
}

bool archive_copy_blobs(struct blob_copiers *c, struct blob_copy *copy, str records,
                        struct problem *problem)
{
    struct reader next = reader_of(records);
    struct problem own = {0};
    struct copier all[BLOB_COPIERS];
    u32 threads = 1;

    for (u32 i = 0; i < BLOB_COPIERS; i++)
        all[i] = (struct copier){copy, &c->nodes[i], &next, &own, .next_node = i};
    while (records.len && !copy->agent->env && threads < BLOB_COPIERS &&
           !pthread_create(&all[threads].thread, NULL, copy_blobs, &all[threads]))
        threads++;
    copy_blobs(&all[0]);
    while (--threads) pthread_join(all[threads].thread, NULL);
    return !problem_is_set(&own) || problem_set_code(problem, own.code, "%s", own.text);
}
