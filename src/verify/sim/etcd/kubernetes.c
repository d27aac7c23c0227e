/* What kube-apiserver does: a paged list at one revision, a watch from there that feeds a cache,
 * writes that compare the cached revision, progress requests, and compaction. */
#include "verify/sim/etcd/workloads.h"

#define PODS_END STR("/pods0")
#define PODS     ((struct etcd_span){STR("/pods/"), PODS_END})

enum { POD_COUNT = 16 };

struct apiserver {
    i64 cache[POD_COUNT]; /* mod revisions; 0: no such pod */
    bool is_listed;
    i64 list_revision; /* 0: the list starts again */
    u32 list_next;     /* the first pod of the next page */
};

static str pod_key(struct client *c, u32 pod) { return session_text(c, "/pods/%c", 'a' + pod); }

static u32 pod_of(str key) { return key.len ? (u32)(key.at[key.len - 1] - 'a') % POD_COUNT : 0; }

static void list_page(struct client *c, struct apiserver *a)
{
    if (!a->list_revision) *a = (struct apiserver){0};
    session_kv(c, &(struct etcd_step){.kind = ETCD_STEP_RANGE,
                                      .span = {pod_key(c, a->list_next), PODS_END},
                                      .revision = a->list_revision,
                                      .limit = (i64)prng_between(&c->chance, 2, 6)});
}

static void on_page(struct client *c, const struct etcd_record *r,
                    const Etcdserverpb__RangeResponse *m)
{
    struct apiserver *a = c->state;

    if (r->result == ETCD_RESULT_COMPACTED) a->list_revision = 0;
    if (!m) return;
    if (!a->list_revision) a->list_revision = r->revision;
    for (size_t i = 0; i < m->n_kvs; i++) {
        u32 pod = pod_of(protobuf_str(m->kvs[i]->key));
        a->cache[pod] = m->kvs[i]->mod_revision;
        a->list_next = pod + 1;
    }
    a->is_listed = !m->more;
    session_of(c)->watchers[0] = (struct session_watcher){.next_revision = a->list_revision + 1};
}

static void write_pod(struct client *c, const struct apiserver *a)
{
    u32 pod = (u32)prng_below(&c->chance, POD_COUNT);
    struct etcd_span key = {.key = pod_key(c, pod)};
    struct etcd_condition *unchanged = etcd_history_alloc(&session_shared(c)->history, 1,
                                                          sizeof *unchanged);
    struct etcd_step write = {.kind = ETCD_STEP_DELETE, .span = key};
    struct etcd_step read = {.kind = ETCD_STEP_RANGE, .span = key};

    *unchanged = (struct etcd_condition){
        .span = key, .field = ETCD_FIELD_MOD, .number = a->cache[pod]};
    if (!a->cache[pod] || !chance_one_in(&c->chance, 3))
        write = (struct etcd_step){.kind = ETCD_STEP_PUT, .span = key, .value = session_value(c)};
    session_kv(c, &(struct etcd_step){.kind = ETCD_STEP_TXN,
                                      .conditions = unchanged,
                                      .condition_count = 1,
                                      .success = session_steps(c, &write, 1),
                                      .failure = session_steps(c, &read, 1)});
}

static void compact(struct client *c)
{
    i64 behind = chance_one_in(&c->chance, 2) ? 0 : (i64)prng_below(&c->chance, 100);
    i64 revision = session_shared(c)->recorded - behind;

    if (revision > 1)
        session_call(
            c, &(struct etcd_record){.method = ETCD_METHOD_COMPACT, .compact_revision = revision});
}

static void turn(struct client *c)
{
    struct apiserver *a = c->state;
    struct session_watcher *w = &session_of(c)->watchers[0];
    u64 action = prng_below(&c->chance, 100);

    if (session_of(c)->call_count) return;
    if (a->is_listed && (w->was_compacted || action < 2)) {
        session_cancel_watch(c, 0);
        *a = (struct apiserver){0};
    }
    if (!a->is_listed) {
        list_page(c, a);
        return;
    }
    if (!w->record)
        session_watch(c, 0,
                      &(struct etcd_watch_record){
                          .span = PODS, .start_revision = w->next_revision, .prev_kv = true});
    if (action < 5)
        compact(c);
    else if (action < 15)
        session_request_progress(c);
    else
        write_pod(c, a);
}

static void on_reply(struct client *c, const struct etcd_record *r, const void *message)
{
    if (r->method == ETCD_METHOD_KV && r->step.kind == ETCD_STEP_RANGE) on_page(c, r, message);
}

static void on_notice(struct client *c, const struct etcd_notice *n)
{
    struct apiserver *a = c->state;

    for (u32 i = 0; i < n->event_count; i++) {
        const struct etcd_change *e = &n->events[i];
        a->cache[pod_of(e->kv.key)] = e->is_delete ? 0 : e->kv.mod_revision;
    }
}

const struct session_workload session_kubernetes = {
    .base = SESSION_WORKLOAD("etcd-kubernetes", struct apiserver),
    .needs_leader = true,
    .turn = turn,
    .on_reply = on_reply,
    .on_notice = on_notice};
