/* See archive_agent.h. */
#include "cli/backup/archive_agent.h"

#include "base/percent.h"
#include "cli/backup/flags.h"

struct shared_map *shared_map_hold(struct shared_map *m)
{
    m->references++;
    return m;
}

void shared_map_release(struct shared_map *m)
{
    if (!m || --m->references) return;
    core_free(m->core);
    buf_done(&m->page);
    mem_free(m);
}

void queued_point_free(struct queued_point *q)
{
    point_done(&q->point);
    shared_map_release(q->map);
    mem_free(q);
}

void archive_agent_init(struct archive_agent *a, const char *repository, str name)
{
    pthread_mutex_init(&a->lock, NULL);
    list_init(&a->queue);
    a->seed = a->call->place;
    a->name.len = (u8)name.len;
    mem_copy(a->name.bytes, name.at, name.len);
    (void)snprintf(a->dir, sizeof a->dir, "%.*s/%.*s-%.*s" ARCHIVE_DIR_SUFFIX,
                   SCHEDULE_REPOSITORY_MAX, repository, SHOWN(name),
                   (int)size_min(a->cluster.len, 16), (const char *)a->cluster.at);
}

void archive_agent_done(struct archive_agent *a)
{
    archive_points_free(a->points);
    archive_log_free(a->log);
    archive_images_free(a->images);
    LIST_EACH_SAFE(at, &a->queue)
    queued_point_free(CONTAINER_OF(at, struct queued_point, link));
    shared_map_release(a->map);
    archive_index_done(&a->index);
    backup_keys_done(&a->keys);
    mem_free(a->archived);
    buf_done(&a->intervals);
    buf_done(&a->marks);
    pthread_mutex_destroy(&a->lock);
}

void archive_note_problem(struct archive_agent *a, enum archive_activity of,
                          const struct problem *problem)
{
    archive_lock(a);
    bool is_new = problem->text[0] && strcmp(a->problems[of].text, problem->text) != 0;
    a->problems[of] = *problem;
    archive_unlock(a);
    if (is_new && !a->env) (void)fprintf(stderr, "archive: %s\n", problem->text);
}

bool archive_ask(struct archive_agent *a, struct archive_nodes *nodes, u64 node, const char *path,
                 str body, struct http_answer *out)
{
    const char *datacentre = backup_flags(a->call)->datacentre;
    struct buf target = {0};

    archive_lock(a);
    struct archive_node *n = archive_nodes_get(nodes, a->map->core, node);
    archive_unlock(a);
    buf_append_text(&target, path);
    if (datacentre) {
        buf_append_text(&target, strchr(path, '?') ? "&datacentre=" : "?datacentre=");
        percent_append(&target, str_of(datacentre), PERCENT_UNRESERVED);
    }
    buf_append_u8(&target, 0);
    bool ok = archive_node_ask(n, a->env, (const char *)buf_bytes(&target), body, out);
    buf_done(&target);
    return ok;
}

static void repeat(struct archive_agent *a, u32 (*step)(struct archive_agent *a))
{
    while (!a->is_fenced) tool_sleep_ms(NULL, step(a));
}

static void *take_points(void *agent)
{
    repeat(agent, archive_points_step);
    return NULL;
}

static void *take_images(void *agent)
{
    repeat(agent, archive_images_step);
    return NULL;
}

/* The process ends afterwards, so no thread waits for an image that is being copied. */
void archive_agent_run(struct archive_agent *a)
{
    pthread_t thread;

    if (!pthread_create(&thread, NULL, take_points, a) &&
        !pthread_create(&thread, NULL, take_images, a))
        repeat(a, archive_log_step);
}
