#include "verify/sim/witness.h"

#include "replica/part/status.h"
#include "server/host/host.h"
#include "verify/sim/observe_internal.h"

#include "base/hash.h"
#include "model/bucket/machine.h"
#include "model/coordinator/machine.h"
#include "model/kv/redis/machine.h"
#include "model/mvcc/machine.h"
#include "model/topic/machine.h"
#include "replica/machine/files.h"
#include "replica/machine/call_decision.h"
#include "replica/part/session.h"
#include "server/node/node_calls.h"
#include "storage/segments/segments.h"
#include "verify/sim/groups.h"
#include "verify/sim/machines.h"

#define WITNESS_TURN_STEPS 1111
#define WITNESS_CHECKS     512 /* of the invariants, spread evenly over a log */

struct replay {
    u32 page_rows;
    struct kvs_image *image;
    struct kvs *kvs;
    struct store *store;
    struct machine *machine;
    struct kv *kv; /* the machine's */
    struct session_table *sessions;
    struct segment_pool *pool; /* of a topic. It gets no turn, so the batches stay in memory */
    struct segments *segments;
};

struct ending { /* of an entry that the log ended (part/work.c) */
    enum machine_stop why;
    u64 steps;
    bool exactly; /* behind its last step, no earlier */
};

static bool find_ending(const struct witness_log *log, u64 index, u64 steps_max, struct ending *out)
{
    for (u64 at = index + 1; at <= log->count; at++) {
        const struct logged *c = &log->entries[at - 1];
        str bytes = str_from(buf_bytes(log->bytes) + c->at, c->bytes);
        struct entry e;
        if (entry_op(bytes) != ENTRY_GO_ON && entry_op(bytes) != ENTRY_END) continue;
        if (entry_decode(bytes, &e)) return false;
        struct reader r = reader_of(e.body);
        if (reader_u64(&r) != index) continue;
        u64 steps = reader_u64(&r);
        if (e.op == ENTRY_GO_ON) steps_max = u64_max(steps_max, steps);
        if (e.op == ENTRY_GO_ON || steps != steps_max) continue;
        u8 why = reader_u8(&r);
        *out = (struct ending){(enum machine_stop)why, steps, reader_u8(&r)};
        return true;
    }
    return false;
}

/* It rests here as well, at other steps than on the replicas. */
static err replay_work(struct replay *r, const struct witness_log *log, const struct entry *e,
                       u64 index, struct buf *reply)
{
    const struct machine_ops *ops = r->machine->ops;
    struct machine_work w;
    struct ending ending;
    err failed = OK;

    if (!ops->long_entries || !ops->long_entries->works(r->machine, &w)) return OK;
    bool ends = find_ending(log, index, w.steps_max, &ending);
    ops->long_entries->allow(r->machine, ends ? ending.steps : UINT64_MAX);
    for (; !failed && ops->long_entries->works(r->machine, &w);
         failed = ops->apply(r->machine, e, index, reply))
        if (ends && (w.waits || !ending.exactly))
            return ops->long_entries->stop(r->machine, ending.why, reply);
    return failed;
}

static err replay_call(struct replay *r, const struct witness_log *log,
                       const struct call_decision *d, u64 index, struct buf *reply, bool *ran)
{
    *ran = kv_has_key(r->kv, d->key);
    if (!*ran) return OK;
    err failed = r->machine->ops->apply(r->machine, &d->entry, index, reply);
    if (!failed) failed = replay_work(r, log, &d->entry, index, reply);
    if (!failed && call_decision_is_final(d, buf_str(reply)))
        session_keep(r->sessions, &d->entry, d->reply, 0);
    return failed;
}

/* The partition's rule for one entry, on a state that never crashes, checkpoints, evicts or moves. Entries that
 * the sessions do not let run have a fixed refusal as their answer: *ran is false. */
static err replay_one(struct replay *r, const struct witness_log *log, const struct entry *e,
                      u64 index, struct buf *reply, bool *ran)
{
    static const struct session_id none;
    bool has_session = e->op != ENTRY_SESSION_OPEN && e->op != ENTRY_SESSION_CLOSE &&
                       e->op != ENTRY_TICK && (e->op < ENTRY_SPLIT || entry_is_of_txn(e->op)) &&
                       !mem_equal(e->session.bytes, none.bytes, sizeof none.bytes);
    str known;

    *ran = true;
    if (e->op == ENTRY_SPAN) { /* the slots of a new partition */
        struct reader body = reader_of(e->body);
        u16 from = reader_u16(&body);
        kv_set_slots(r->kv, from, reader_u16(&body));
        *ran = false;
        return OK;
    }
    if (e->op == ENTRY_SESSION_OPEN) {
        struct reader body = reader_of(e->body);
        *ran = machine_may_run(r->machine, e) && session_open(r->sessions, e, reader_u64(&body));
        outcome_encode(&(struct outcome){.kind = OUTCOME_OK}, reply);
        return OK;
    }
    if (e->op == ENTRY_SESSION_CLOSE) {
        *ran = session_close(r->sessions, e);
        outcome_encode(&(struct outcome){.kind = OUTCOME_OK}, reply);
        return OK;
    }
    if (e->op == ENTRY_SPAN) {
        struct reader body = reader_of(e->body);
        u16 first = reader_u16(&body);
        kv_set_slots(r->kv, first, reader_u16(&body));
        return OK;
    }
    if (e->op == ENTRY_GO_ON || e->op == ENTRY_END) {
        *ran = false;
        return OK;
    }
    if (has_session) {
        enum session_verdict v = session_judge(r->sessions, e, &known);
        if (v == SESSION_KNOWN) {
            buf_append_str(reply, known);
            return OK;
        }
        *ran = v == SESSION_RUN;
        if (!*ran) return OK;
    }
    *ran = machine_may_run(r->machine, e);
    if (!*ran) return OK; /* a transaction over several partitions has its keys */
    struct call_decision call;
    if (call_decision_of(e, &call)) return replay_call(r, log, &call, index, reply, ran);
    err failed = r->machine->ops->apply(r->machine, e, index, reply);
    if (!failed) failed = replay_work(r, log, e, index, reply);
    if (!failed && e->op == ENTRY_COMMAND && r->machine->ops->sessions.has_purged &&
        r->machine->ops->sessions.has_purged(r->machine))
        session_drop_replies(r->sessions);
    if (!failed && has_session)
        session_keep(r->sessions, e, buf_str(reply), machine_keeps(r->machine, e));
    return failed;
}

static bool replay_entry(struct world *w, struct replay *r, const struct witness_log *log,
                         u64 index, struct buf *reply)
{
    const struct logged *c = &log->entries[index - 1];
    unsigned long long part = log->part, at = index;
    struct entry e;
    bool ran;

    str bytes = str_from(buf_bytes(log->bytes) + c->at, c->bytes);
    if (bytes.len == 0 || entry_decode(bytes, &e)) return true; /* a no-op or a configuration */
    e.term = c->term;
    buf_clear(reply);
    if (replay_one(r, log, &e, index, reply, &ran)) {
        world_violation(w, "partition %llu: the entry at index %llu cannot be applied again", part,
                        at);
        return false;
    }
    if (ran && hash64(buf_bytes(reply), reply->len) != c->reply_hash) {
        world_violation(w,
                        "partition %llu: replaying the log from its beginning answers index %llu "
                        "with '%.*s', replica %u "
                        "said otherwise",
                        part, at, (int)size_min(reply->len, 60), (const char *)buf_bytes(reply),
                        c->by);
        return false;
    }
    if (index % (log->count / WITNESS_CHECKS + 1) == 0) machines_check(r->machine, r->store);
    (void)store_tidy(r->store, 4);
    return true;
}

static struct machine *new_topic_machine(struct replay *r, const struct witness_log *log)
{
    const struct segment_pool_options options = {.extent_bytes = 64 * KIB, .write_bytes = 64 * KIB};
    struct machine *m = topic_machine_new(r->store,
                                          &(struct topic_options){.page_rows = r->page_rows});
    err failed = segment_pool_open(log->env, &options, &r->pool);

    assert(!failed);
    r->segments = segments_new(r->pool, log->part, 0);
    m->ops->files->attach(m, r->segments);
    return m;
}

static struct machine *new_machine(struct replay *r, const struct witness_log *log,
                                   const struct kv_options *ko)
{
    /* It pauses at other keys than the replicas. */
    const struct mvcc_options mo = {.keyspace_first = ko->keyspace_first, .turn_rows = 1};

    switch (log->machine) {
    case REPLICA_MVCC: return mvcc_machine_new(r->store, &mo);
    case REPLICA_TOPIC: return new_topic_machine(r, log);
    case REPLICA_COORDINATOR:
        return coordinator_machine_new(
            r->store,
            (struct coordinator_options){ko->keyspace_first, .page_groups = r->page_rows});
    case REPLICA_BUCKET:
        return bucket_machine_new(r->store, ko->keyspace_first, ko->keyspace_count);
    default: return kv_machine_new(kv_new(r->store, ko));
    }
}

void witness_run(struct world *w, const struct witness_log *log)
{
    struct replay r = {.image = kvs_image_new(), .page_rows = w->hosts[0]->config.kafka_page_rows};
    struct store_options so = {.part = log->part,
                               .by_key = log->by_key || log->machine != REPLICA_REDIS,
                               .memory_bytes_max = 1024 * MIB};
    struct kv_options ko = {.span.by_key = log->by_key,
                            .value_bytes_max = w->hosts[0]->config.value_bytes_max,
                            .step_budget = w->hosts[0]->config.entry_steps,
                            /* Under apply rules 1 a script's result can depend on them. */
                            .turn_steps = w->options->upgrade ? w->hosts[0]->config.turn_steps
                                                              : WITNESS_TURN_STEPS};
    struct buf reply = {0};
    u64 digest = 0;
    bool well = true;

    host_place_of(log->part, &ko.keyspace_first, &ko.keyspace_count);
    so.keyspace_first = ko.keyspace_first;
    so.keyspace_count = ko.keyspace_count;
    r.kvs = kvs_memory_open(r.image);
    r.store = store_new(r.kvs, &so);
    r.machine = new_machine(&r, log, &ko);
    r.kv = kv_machine_kv(r.machine);
    r.sessions = session_table_new();
    for (u64 index = 1; index <= log->count && well; index++)
        well = replay_entry(w, &r, log, index, &reply);
    if (well && (r.machine->ops->digest(r.machine, &digest) || digest != log->digest))
        world_violation(w,
                        "partition %llu: replaying the log from its beginning ends in another "
                        "state than the replicas'",
                        (unsigned long long)log->part);
    session_table_free(r.sessions);
    segments_free(r.segments);
    r.machine->ops->free(r.machine);
    segment_pool_free(r.pool);
    store_free(r.store);
    r.kvs->ops->close(r.kvs);
    kvs_image_free(r.image);
    buf_done(&reply);
}

void observe_final(struct world *w)
{
    u64 first = 0;

    if (w->cluster) {
        groups_final(w);
        return;
    }

    for (u32 i = 0; i < w->nodes && !w->stopped; i++) {
        u64 digest;
        if (part_digest(node_part(w->hosts[i]->node), &digest)) {
            world_violation(w, "node %u cannot read its own state", i + 1);
            return;
        }
        if (i == 0) first = digest;
        if (digest != first)
            world_violation(w, "nodes 1 and %u differ in their state at rest, applied index %llu",
                            i + 1, (unsigned long long)w->observer->count);
    }
    world_trace(w, first);
    struct witness_log log = {.part = PART_DEFAULT,
                              .machine = REPLICA_REDIS,
                              .entries = w->observer->entries,
                              .count = w->observer->count,
                              .bytes = &w->observer->bytes,
                              .digest = first};
    if (!w->stopped) witness_run(w, &log);
}
