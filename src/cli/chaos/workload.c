#include "cli/chaos/workload.h"

#include <stdatomic.h>
#include <stdio.h>

enum role { ROLE_WRITER, ROLE_READER, ROLE_TELLER, ROLES };

enum {
    NODES_MAX = 16, /* that have clients */
    PAUSE_MS_MIN = 10,
    RECONNECT_MS = 50,
    OPERATIONS_MAX = 500000, /* of a run: longer runs pause longer, which bounds the history */
};

struct worker {
    struct chaos_workload *workload;
    struct chaos_actor actor;
    enum role role;
    pthread_t thread;
};

struct chaos_workload {
    struct chaos_log *log;
    struct worker workers[ROLES * NODES_MAX];
    u32 count, pause_ms;
    atomic_bool is_stopping;
    bool is_denied; /* guarded by the log's mutex, as is `problem` */
    struct problem problem;
};

/* Writers visit the partitions in turn, which makes their writes a probe for outages. */
static bool run_operation(struct worker *w, u32 turn)
{
    struct chaos_actor *a = &w->actor;
    u32 partition = (a->number + turn) % CHAOS_PARTITIONS;
    bool coin = prng_below(&a->prng, 2);

    if (w->role == ROLE_WRITER) return chaos_write(a, partition, coin);
    if (w->role == ROLE_READER) return chaos_read(a, partition, coin);
    return coin ? chaos_transfer(a) : chaos_audit(a);
}

static void note_problem(struct chaos_workload *all, const struct chaos_actor *a)
{
    pthread_mutex_lock(&all->log->mutex);
    if (!all->is_denied && problem_is_set(&a->problem)) {
        all->problem = a->problem;
        all->is_denied = a->is_denied;
    }
    pthread_mutex_unlock(&all->log->mutex);
}

static void *work(void *context)
{
    struct worker *w = context;
    struct chaos_workload *all = w->workload;
    struct cli_redis *client = &w->actor.redis;

    for (u32 turn = 0; !all->is_stopping; turn++) {
        if (!run_operation(w, turn)) note_problem(all, &w->actor);
        tool_sleep_ms(NULL,
                      (u32)u64_max(all->pause_ms, client->loader.line.is_open ? 0 : RECONNECT_MS));
    }
    cli_redis_close(client);
    return NULL;
}

static struct chaos_actor actor_at(const struct chaos_control *c, u32 node, struct chaos_log *log)
{
    const struct loader_target target = {.places = &c->nodes[node % c->node_count].redis,
                                         .keyspace = str_of(c->keyspace),
                                         .begins_in_db0 = true};
    struct chaos_actor a = {.log = log};

    cli_redis_open(&a.redis, &target);
    return a;
}

struct chaos_workload *chaos_workload_start(const struct chaos_control *c,
                                            const struct chaos_options *o, struct chaos_log *log)
{
    struct chaos_workload *all = mem_zalloc(sizeof *all);

    all->log = log;
    all->count = ROLES * (u32)u64_min(u64_max(c->node_count, 2), NODES_MAX);
    all->pause_ms = (u32)u64_max(PAUSE_MS_MIN, o->seconds * 1000 * all->count / OPERATIONS_MAX);
    for (u32 i = 0; i < all->count; i++) {
        struct worker *w = &all->workers[i];
        *w = (struct worker){
            .workload = all, .actor = actor_at(c, i / ROLES, log), .role = (enum role)(i % ROLES)};
        w->actor.number = i + 1;
        w->actor.reads_locally = o->is_self_test;
        prng_init(&w->actor.prng, ~o->seed, i);
        if (pthread_create(&w->thread, NULL, work, w))
            panic("cannot start a thread; see ulimit -u");
    }
    return all;
}

void chaos_workload_stop(struct chaos_workload *w)
{
    if (!w) return;
    w->is_stopping = true;
    for (u32 i = 0; i < w->count; i++) (void)pthread_join(w->workers[i].thread, NULL);
    mem_free(w);
}

bool chaos_workload_has_done(struct chaos_workload *w, u64 count)
{
    bool has_done = true;

    pthread_mutex_lock(&w->log->mutex);
    for (u32 i = 0; i < CHAOS_OPERATIONS; i++) has_done &= w->log->successes[i] >= count;
    pthread_mutex_unlock(&w->log->mutex);
    return has_done;
}

bool chaos_workload_is_denied(struct chaos_workload *w, char *problem, size_t size)
{
    pthread_mutex_lock(&w->log->mutex);
    bool is_denied = w->is_denied;
    (void)snprintf(problem, size, "%s", w->problem.text);
    pthread_mutex_unlock(&w->log->mutex);
    return is_denied;
}

bool chaos_read_all_keys(const struct chaos_control *c, u32 node, struct chaos_log *log)
{
    struct chaos_actor a = actor_at(c, node, log);

    a.sequence = log->history.count; /* no two attempts give a transaction the same name */
    bool ok = chaos_audit(&a);
    for (u32 p = 0; p < CHAOS_PARTITIONS && ok; p++)
        ok = chaos_read(&a, p, false) && chaos_read(&a, p, true);
    cli_redis_close(&a.redis);
    return ok;
}
