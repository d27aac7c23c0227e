/* Watches all keys from the first revision, and resumes on any node. The checker learns from these
 * events what became of requests with an unknown result. At the end the recorder reads all keys,
 * until none has a lease. */
#include "verify/sim/etcd/workloads.h"

#define PROBE_EVERY (250 * NANOS_MS)

struct recorder {
    nanos probe_at;
};

static void turn(struct client *c)
{
    struct recorder *r = c->state;
    struct session *s = session_of(c);
    const struct sim_etcd *e = session_shared(c);

    if (s->watchers[0].was_compacted)
        world_violation(c->host->world, "etcd: a watch from %lld was cancelled as compacted",
                        (long long)s->watchers[0].next_revision);
    if (!s->watchers[0].record)
        session_watch(c, 0,
                      &(struct etcd_watch_record){.span = SESSION_ALL_KEYS,
                                                  .start_revision = e->recorded + 1,
                                                  .prev_kv = chance_one_in(&c->chance, 2)});
    if (client_now(c) < r->probe_at) return;
    r->probe_at = client_now(c) + PROBE_EVERY;
    session_request_progress(c); /* without an answer the session tries another node */
    if (e->is_finishing && !e->has_last_read && !s->call_count)
        session_kv(c, &(struct etcd_step){.kind = ETCD_STEP_RANGE, .span = SESSION_ALL_KEYS});
}

static void on_reply(struct client *c, const struct etcd_record *r, const void *message)
{
    const Etcdserverpb__RangeResponse *m = message;

    if (r->result != ETCD_RESULT_OK) return;
    for (size_t i = 0; i < m->n_kvs; i++)
        if (m->kvs[i]->lease) return;
    session_shared(c)->has_last_read = true;
}

static void on_notice(struct client *c, const struct etcd_notice *n)
{
    (void)n;
    session_shared(c)->recorded = session_of(c)->watchers[0].next_revision - 1;
}

const struct session_workload session_recorder = {
    .base = SESSION_WORKLOAD("etcd-recorder", struct recorder),
    .needs_leader = true,
    .turn = turn,
    .on_reply = on_reply,
    .on_notice = on_notice};
