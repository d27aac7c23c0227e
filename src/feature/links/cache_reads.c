/* The bound on the age of a hit. One job for each cache measures it on this node. A round notes the
 * time, takes a barrier at the source, and waits until the link's cursor has reached it. The cache then
 * has no value that was replaced before that time. Only this node's monotonic clock is involved. */
#include "feature/links/cache.h"

#include "base/mutant.h"
#include "frontend/redis/dispatch.h"

#include <stdio.h>

#define ROUNDS_PER_BOUND 4
#define IDLE_LIFE        (10 * NANOS_SEC)
#define RETRY_PAUSE      (200 * NANOS_MS)
#define PATIENCE         NANOS_SEC /* a read does not join a round that is older */

struct gate {
    struct job job;
    u32 keyspace;
    u64 made; /* of the link */
    nanos stale;
    bool serves_offline;
    struct list waiting;     /* client.paused */
    nanos used_at, round_at; /* the second is 0 between rounds */
    nanos fresh_until;
    char refusal[JOB_ERROR_BYTES + 100]; /* empty: the latest round has succeeded */
};

/* ---- Rounds ---- */

/* The cursor is read after the barrier, so it knows if the feed has restarted before that. */
static bool await_cursor(struct gate *g, struct link *l, struct change_place barrier)
{
    struct job *job = &g->job;
    nanos deadline = g->round_at + u64_min(g->stale / 2, l->definition.timeout);

    for (nanos pause = NANOS_MS; link_read_cursor(job, l); pause = u64_min(2 * pause, LINK_POLL)) {
        if (l->cursor.stage == LINK_FOLLOWING &&
            change_place_compare(&l->cursor.place, &barrier) >= 0)
            return true;
        if (job_now(job) >= deadline) return job_fail(job, "the link is behind its source");
        if (!job_sleep(job, pause)) break;
    }
    return false;
}

static bool measure(struct gate *g)
{
    struct change_place barrier;
    struct link l;
    struct link_connection *remote = cache_find_link(&g->job, g->keyspace, &l)
                                         ? link_connect(&g->job, &l, LINK_FOR_UPKEEP)
                                         : NULL;
    bool ok = remote && link_feed_barrier(&g->job, &l, remote, &barrier);

    link_release(remote);
    ok = ok && await_cursor(g, &l, barrier);
    link_done(&l);
    return ok;
}

/* An eighth of the bound covers a slow clock, as in leases. */
static bool run_round(struct gate *g)
{
    struct job *job = &g->job;
    nanos until = (g->round_at = job_now(job)) + g->stale - g->stale / 8;
    bool ok = measure(g) &&
              (job_now(job) < until || job_fail(job, "the source answers more slowly than stale="));

    g->round_at = 0;
    g->refusal[0] = 0;
    if (ok)
        g->fresh_until = until;
    else
        (void)snprintf(g->refusal, sizeof g->refusal,
                       "STALE the cache has no invalidations within its bound: %s", job->error);
    for (struct list *at; (at = list_first(&g->waiting));) {
        list_remove(at);
        redis_client_wake(CONTAINER_OF(at, struct client, paused));
    }
    return ok;
}

static void run_gate(struct job *job)
{
    struct gate *g = CONTAINER_OF(job, struct gate, job);
    nanos interval = g->stale / ROUNDS_PER_BOUND;

    do {
        bool ok = run_round(g);
        (void)job_sleep(job, ok ? interval : u64_min(interval, RETRY_PAUSE));
    } while (!list_is_empty(&g->waiting) ||
             (!job->is_cancelled && job_now(job) < g->used_at + IDLE_LIFE + g->stale));
}

static void free_gate(struct job *job) { mem_free(CONTAINER_OF(job, struct gate, job)); }

/* NULL: the definition is invalid. */
static struct gate *gate_of(struct redis_door *door, const struct core_definition *d)
{
    struct link_definition link;
    struct problem problem;

    LIST_EACH(at, &door->jobs.all)
    {
        struct job *job = CONTAINER_OF(at, struct job, link);
        if (job->run == run_gate && CONTAINER_OF(job, struct gate, job)->made == d->made)
            return CONTAINER_OF(job, struct gate, job);
    }
    if (!link_parse(d->text, &link, &problem)) return NULL;
    struct gate *g = mem_zalloc(sizeof *g);
    g->job = (struct job){.run = run_gate, .ended = free_gate, .name = "cache-reads"};
    g->keyspace = core_definition_keyspace(d->id);
    g->made = d->made;
    g->stale = link.stale;
    g->serves_offline = link.serves_offline;
    list_init(&g->waiting);
    job_start(door, &g->job);
    return g;
}

/* ---- Requests ---- */

/* The clock is read afresh, because the request may have arrived after this iteration began. */
enum policy_verdict cache_admit_read(struct call *call, const struct core_definition *d,
                                     struct resp_writer *error)
{
    struct client *c = call->client;
    struct gate *g = gate_of(call->door, d);

    if (!g || call->door->stopping)
        return policy_refuse(error,
                             "TRYAGAIN the node is stopping, or the link's definition is invalid");
    nanos now = g->used_at = env_mono(call->door->env);
    if (now < g->fresh_until || c->gone || MUTANT(cache_hit_ignores_feed)) return POLICY_RUN;
    if (g->refusal[0] || (g->round_at && now >= g->round_at + PATIENCE)) {
        links_of(call->door)->stats.offline_reads++;
        if (g->serves_offline) return POLICY_RUN;
        return policy_refuse(error, g->refusal[0] ? g->refusal
                                                  : "STALE the cache's source does not answer");
    }
    list_remove(&c->paused);
    list_push(&g->waiting, &c->paused);
    if (!g->round_at) job_wake(&g->job);
    return POLICY_WAIT;
}
