/* See deliveries.h. A round walks over the partition's pending marks. Each key is delivered with its
 * current value, so writes that follow each other quickly make one request. */
#include "feature/origins/deliveries.h"

#include "feature/catalogue/status.h"
#include "feature/origins/origins.h"
#include "frontend/redis/dispatch.h"
#include "model/core/hidden.h"
#include "server/host/parts.h"
#include "server/node/node_calls.h"

#define BATCH_MAX      16 /* requests of one partition at a time */
#define ROUND_INTERVAL (500 * NANOS_MS)
#define FAILURE_SHOWN  (15 * NANOS_SEC) /* longer than the pause before a retry */

struct delivery_task {
    struct task task;
    struct job job;
    u32 keyspace;
    bool is_busy;
    struct buf keys; /* bulk strings, for the job that delivers */
    u64 cursor;      /* of the round; 0: none is under way */
    u64 events;      /* of the partition when the round began */
    u64 pending;
    nanos paused_until; /* after a failure */
    nanos failed_at;    /* of the latest delivery that has to be tried again; 0: none */
};

static struct delivery_task *task_of(struct task *task)
{
    return CONTAINER_OF(task, struct delivery_task, task);
}

static struct origins *context_of(const struct delivery_task *t) { return t->task.context; }
static nanos now_of(const struct delivery_task *t) { return context_of(t)->redis->self->now; }

static const struct kv *kv_of(const struct delivery_task *t)
{
    struct partition *h = parts_find(node_parts(context_of(t)->redis->node), t->task.partition);
    const struct machine *m = h && h->part ? part_machine(h->part) : NULL;

    return m ? kv_machine_kv(m) : NULL;
}

/* ---- Deliveries ---- */

static void put_settle(str key, str version, const char *outcome, const char *value,
                       struct commands *out)
{
    COMMANDS_ADD(out, STR("Q.ORIGIN"), STR("SETTLE"), key, version, str_of(outcome), str_of(value));
}

/* Returns whether the write has failed, and is tried again. */
static bool put_outcome(struct origins *o, const struct origin_call *call, struct commands *out)
{
    bool is_gone = (call->status == 404 || call->status == 410) && !strcmp(call->method, "DELETE");

    if ((call->status >= 200 && call->status < 300) || is_gone) {
        o->stats.writes++;
        put_settle(call->key, call->version, "DONE", "", out);
    } else if (call->newer_version[0]) {
        put_settle(call->key, call->version, "NEWER", call->newer_version, out);
    } else if (outbound_status_is_refusal(call->status)) {
        o->stats.write_refusals++;
        put_settle(call->key, call->version, "REFUSED", call->error, out);
        const struct origin_settings *s = &call->definition->settings;
        return s->write_mode != ORIGIN_WRITE_THROUGH && !s->drops_refused;
    } else {
        o->stats.write_failures++;
        put_settle(call->key, call->version, "FAILED", call->error, out);
        return true;
    }
    return false;
}

static bool take_pending(str *replies, i64 *delivery, struct origin_call *call)
{
    i64 count;
    str whole;

    return resp_take_number(*replies, '*', &count, replies) &&
           resp_take_number(*replies, ':', delivery, replies) &&
           resp_take_bulk(replies, &whole, &call->version) &&
           resp_take_bulk(replies, &whole, &call->series) &&
           resp_take_bulk(replies, &whole, &call->base) &&
           resp_take_bulk(replies, &whole, &call->set_fields) &&
           resp_take_bulk(replies, &whole, &call->body);
}

/* NULL: nothing is sent. */
static const char *method_of(i64 delivery)
{
    switch (delivery) {
    case ORIGIN_DELIVER_PUT: return "PUT";
    case ORIGIN_DELIVER_PATCH: return "PATCH";
    case ORIGIN_DELIVER_DELETE: return "DELETE";
    default: return NULL;
    }
}

/* The calls borrow from the job's replies, which stay until its next request. A full batch of
 * failures is followed by a pause. */
static bool deliver_batch(struct delivery_task *t, const struct origin_definition *d,
                          const str *keys, u32 key_count)
{
    struct origins *o = context_of(t);
    struct origin_call calls[BATCH_MAX];
    struct commands list = {0};
    u32 count = 0;

    for (u32 i = 0; i < key_count; i++)
        COMMANDS_ADD(&list, STR("Q.ORIGIN"), STR("PENDING"), keys[i]);
    bool ok = job_send(&t->job, t->keyspace, &list);
    for (u32 i = 0; ok && i < key_count; i++) {
        struct origin_call *call = &calls[count];
        i64 delivery = ORIGIN_DELIVER_NOTHING;
        *call = (struct origin_call){.key = keys[i]};
        ok = take_pending(&t->job.replies, &delivery, call);
        call->method = method_of(delivery);
        count += call->method != NULL;
        if (!ok || delivery != ORIGIN_DELIVER_LOST) continue;
        env_log(o->redis->env, LOG_ERROR,
                "a pending write to an origin has lost its value keyspace=%u", t->keyspace);
        put_settle(keys[i], call->version, "DONE", "", &list);
    }
    ok = ok && origin_calls_run(o, &t->job, d, calls, count);
    u32 failures = 0;
    for (u32 i = 0; i < count; i++) {
        if (ok) failures += put_outcome(o, &calls[i], &list);
        origin_call_done(&calls[i]);
    }
    if (failures) t->failed_at = now_of(t);
    ok = ok && (!list.count || job_send(&t->job, t->keyspace, &list));
    commands_done(&list);
    return ok && (failures < BATCH_MAX || job_sleep(&t->job, ROUND_INTERVAL));
}

/* While the breaker is open the job ends after one batch, so that it does not log a failure for each key. */
static void deliver(struct job *job)
{
    struct delivery_task *t = CONTAINER_OF(job, struct delivery_task, job);
    struct origin_copy origin;
    bool ok = origin_copy_init(&origin, job_map(job), t->keyspace) && !origin.is_restored;

    for (str rest = buf_str(&t->keys), whole; ok && rest.len;) {
        str keys[BATCH_MAX];
        u32 count = 0;
        while (count < BATCH_MAX && resp_take_bulk(&rest, &whole, &keys[count])) count++;
        ok = count && deliver_batch(t, &origin.definition, keys, count) &&
             !origin_is_failing(context_of(t), &origin.definition);
    }
    if (!ok) t->paused_until = job_now(job) + ROUND_INTERVAL;
    origin_copy_done(&origin);
}

/* ---- Settings ---- */

static void configure(struct job *job)
{
    struct delivery_task *t = CONTAINER_OF(job, struct delivery_task, job);
    const struct core *map = job_map(job);
    struct origin_copy origin;

    if (origin_copy_init(&origin, map, t->keyspace)) {
        if (!origin.is_restored) (void)origin_configure(job, &origin.definition.settings);
    } else if (map && !core_origin_of(map, t->keyspace)) {
        (void)origin_configure(job, &(struct origin_settings){.epoch = core_cluster(map)->epoch,
                                                              .keyspace = t->keyspace});
    }
    origin_copy_done(&origin);
    t->paused_until = job_now(job) + ORIGIN_POLL_MAX;
}

static bool has_old_settings(const struct core *map, const struct core_definition *d,
                             const struct kv_origin *attached)
{
    if (!d) return attached && attached->settings.epoch < core_cluster(map)->epoch;
    return d->owner.len && (!attached || attached->settings.epoch < d->changed);
}

/* ---- The task ---- */

static void continue_round(struct delivery_task *t)
{
    t->is_busy = false;
    task_wake_at(&t->task, u64_max(now_of(t) + (t->cursor ? 0 : ROUND_INTERVAL), t->paused_until));
}

static void end_job(struct job *job)
{
    struct delivery_task *t = CONTAINER_OF(job, struct delivery_task, job);

    buf_done(&t->keys);
    if (!job->is_cancelled) continue_round(t);
}

static void start_job(struct delivery_task *t, void (*run)(struct job *job))
{
    t->is_busy = true;
    t->job = (struct job){.run = run, .ended = end_job, .name = "origin-writes"};
    job_start(context_of(t)->redis, &t->job);
}

static bool take_due(struct delivery_task *t, str rest)
{
    str whole, text;
    i64 count;

    if (!resp_take_number(rest, '*', &count, &rest) || !resp_take_bulk(&rest, &whole, &text) ||
        !origin_parse_u64(text, &t->cursor) || !resp_take_number(rest, '*', &count, &rest))
        return false;
    for (; count > 0 && resp_take_bulk(&rest, &whole, &text); count--)
        origin_load_in_background(context_of(t), t->keyspace, text, true);
    if (!resp_take_number(rest, '*', &count, &rest)) return false;
    buf_append_str(&t->keys, rest);
    return true;
}

static void on_due(struct task *task, const struct gateway_reply *reply)
{
    struct delivery_task *t = task_of(task);

    if (reply->failed || reply->outcome.kind || !take_due(t, reply->bytes)) t->cursor = 0;
    if (t->keys.len)
        start_job(t, deliver);
    else
        continue_round(t);
}

static void ask_due(struct delivery_task *t)
{
    struct buf cursor = {0};

    buf_printf(&cursor, "%llu", (unsigned long long)t->cursor);
    const str words[] = {STR("Q.ORIGIN"), STR("DUE"), buf_str(&cursor)};
    struct rcbuf *entry = redis_command_entry(context_of(t)->redis, false,
                                              &(struct entry){.op = ENTRY_COMMAND}, 0, words, 3);
    buf_done(&cursor);
    t->is_busy = true;
    task_send(&t->task, GATEWAY_READ, entry, on_due);
}

static const struct core_part *partition_in_map(struct origins *o, u64 partition,
                                                const struct core **map)
{
    routes_look(o->redis->routes);
    *map = routes_map(o->redis->routes);
    return *map ? core_part(*map, partition) : NULL;
}

static void run_task(struct task *task)
{
    struct delivery_task *t = task_of(task);
    const struct core *map;
    const struct core_part *p = partition_in_map(context_of(t), task->partition, &map);
    const struct kv *kv = kv_of(t);

    if (t->is_busy) return;
    task_wake_at(task, u64_max(now_of(t) + ROUND_INTERVAL, t->paused_until));
    if (!p || !kv || now_of(t) < t->paused_until) return;
    t->keyspace = p->keyspace;
    const struct core_definition *d = core_origin_of(map, p->keyspace);
    if (kv->origin && !t->cursor) t->events = kv->origin->events;
    if (has_old_settings(map, d, kv->origin))
        start_job(t, configure);
    else if (d && d->owner.len && !core_is_paused(core_keyspace(map, p->keyspace)) &&
             (kv->dbs[ORIGIN_DB_PENDING].keys || kv->origin->hints.len))
        ask_due(t);
    else
        t->cursor = 0;
}

void origin_task_poll(struct task *task)
{
    struct delivery_task *t = task_of(task);
    const struct kv *kv = kv_of(t);

    t->pending = kv && kv->origin ? kv->dbs[ORIGIN_DB_PENDING].keys : 0;
    if (t->is_busy || !kv || !kv->origin || kv->origin->events == t->events) return;
    if (t->keyspace) task_wake_at(task, t->paused_until);
}

u64 origin_task_pending(const struct task *task)
{
    return CONTAINER_OF(task, const struct delivery_task, task)->pending;
}

void origin_task_put_status(const struct task *task, const struct core *map, struct buf *out)
{
    const struct delivery_task *t = CONTAINER_OF(task, const struct delivery_task, task);
    const struct core_definition *d = core_origin_of(map, t->keyspace);
    bool is_retrying = t->pending && t->failed_at && now_of(t) < t->failed_at + FAILURE_SHOWN;
    struct definition_status status = {.keyspace = t->keyspace,
                                       .state = is_retrying ? STR("retrying") : STR("active")};

    if (!d || d->kind != CORE_ORIGIN) return;
    if (!d->owner.len) status.state = STR("restored");
    catalogue_put_status(map, &status, out);
}

static void stop_task(struct task *task) { job_cancel(&task_of(task)->job); }

static bool is_needed(void *context, u64 partition, const struct machine *m)
{
    const struct kv *kv = kv_machine_kv(m);
    const struct core *map;
    const struct core_part *p = kv ? partition_in_map(context, partition, &map) : NULL;

    return p && (kv->origin || core_origin_of(map, p->keyspace));
}

const struct task_type origin_task_type = {.task_bytes = sizeof(struct delivery_task),
                                           .is_needed = is_needed,
                                           .run = run_task,
                                           .stop = stop_task};
