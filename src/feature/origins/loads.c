/* Loads of keys. All misses of a key on this node wait for one job, and the jobs of all nodes compete
 * for one lease. So the origin gets one request. */
#include "feature/origins/origins.h"

#include "base/hash.h"
#include "feature/origins/source.h"
#include "frontend/redis/door_state.h"
#include "model/document/document.h"
#include "model/kv/redis/subscriptions.h"

#include <stdio.h>

#define RUNNING_MAX          64        /* of one keyspace */
#define BACKGROUND_BYTES_MAX (4 * MIB) /* of the loads that no client waits for */
#define LEASE_MARGIN         (2 * NANOS_SEC)
#define EXACT_NUMBERS_LEVEL  4 /* from which a document may have numbers longer than a double */
#define NOTHING_WAS_DONE     "; nothing was done"

struct queue { /* of a keyspace */
    struct list link;
    u32 keyspace;
    struct list running, awaited, background;
    u32 running_count;
};

struct load {
    struct job job;
    struct origins *origins;
    struct queue *queue;
    struct list link; /* in one of its lists */
    struct hash_link by_key;
    str key; /* owned */
    struct list waiters;
    size_t background_bytes;
    bool refreshes, has_failed;
    char token[24];
};

/* ---- A load ---- */

bool origin_take_state(str *replies, enum origin_state *state, str *error)
{
    i64 count, number;
    str whole;

    if (!resp_take_number(*replies, '*', &count, replies) ||
        !resp_take_number(*replies, ':', &number, replies) || number < 0 ||
        number > ORIGIN_FORGOTTEN)
        return false;
    *state = (enum origin_state)number;
    return resp_take_bulk(replies, &whole, error);
}

static bool is_awaited(const struct load *l) { return !list_is_empty(&l->waiters); }

/* Each of these commands can be repeated. */
static bool send_words(struct load *l, const str *words, size_t count)
{
    for (;;) {
        struct commands list = {0};
        commands_add(&list, words, count);
        if (job_send(&l->job, l->queue->keyspace, &list)) return true;
        if (job_error_is(&l->job, KV_BACKLOG_IS_FULL)) return false;
        if (!job_error_is_transient(&l->job) || !is_awaited(l) ||
            !job_sleep(&l->job, ORIGIN_POLL_MAX))
            return false;
    }
}

/* The canonical form respells numbers, and a write of the hash would send them back so. This makes the
 * numbers among the members of a valid object strings. */
static void quote_numbers(str object, struct buf *out)
{
    bool in_string = false, in_number = false, is_escaped = false;
    u32 depth = 0;

    for (size_t i = 0; i < object.len; i++) {
        u8 byte = object.at[i];
        bool is_of_number = !in_string && depth == 1 &&
                            strchr(in_number ? "0123456789+-.eE" : "0123456789-", byte);
        if (is_of_number != in_number) buf_append_u8(out, '"');
        buf_append_u8(out, byte);
        in_number = is_of_number;
        if (!in_string) depth += (u32)((byte == '{' || byte == '[') - (byte == '}' || byte == ']'));
        in_string ^= byte == '"' && !is_escaped;
        is_escaped = byte == '\\' && !is_escaped;
    }
}

/* Why the body is no value of the origin's type. NULL: it is one, and is canonical now. */
static const char *make_canonical(const struct job *job, u8 type, struct buf *body)
{
    const struct core *map = job_map(job);
    bool keeps_digits = map && core_cluster(map)->version >= EXACT_NUMBERS_LEVEL;
    struct doc_meter meter = {.limit = UINT64_MAX};
    struct doc_problem problem;
    struct buf canonical = {0};
    u32 depth;

    if (type == HEAD_TYPE_STRING || type == ORIGIN_TYPE_LINKED) return NULL;
    err e = (keeps_digits ? doc_parse_exact : doc_parse)(buf_str(body), &meter, &canonical, &depth,
                                                         &problem);
    if (!e && type == HEAD_TYPE_HASH) {
        struct buf quoted = {0};
        quote_numbers(buf_str(body), &quoted);
        buf_clear(&canonical);
        e = doc_parse_exact(buf_str(&quoted), &meter, &canonical, &depth, &problem);
        buf_done(&quoted);
    }
    buf_done(body);
    *body = canonical;
    if (e) return "the body is not JSON";
    if (body->len > job->door->config->value_bytes_max)
        return "the body is larger than --value-max";
    if (type == HEAD_TYPE_HASH && doc_type_of(buf_str(body)) != DOC_OBJECT)
        return "the body is not a JSON object, which type=hash needs";
    return NULL;
}

static bool fill(struct load *l, const struct origin_definition *d, struct origin_call *call)
{
    struct origin_stats *stats = &l->origins->stats;
    bool is_absent = call->status == 404 || call->status == 410;
    const char *error = is_absent ? NULL : call->error;

    if (call->status == 200) error = make_canonical(&l->job, d->settings.type, &call->response);
    str words[] = {STR("Q.ORIGIN"), STR("FILL"), l->key, str_of(l->token), STR("ABSENT"), STR("")};
    if (!is_absent) {
        words[4] = error ? STR("FAILED") : STR("FOUND");
        words[5] = error ? str_of(error) : buf_str(&call->response);
    }
    stats->loads++;
    stats->refreshes += l->refreshes;
    stats->load_failures += error != NULL;
    bool is_filled = send_words(l, words, ARRAY_LEN(words));
    stats->late_fills += is_filled && str_equal(l->job.replies, STR(":0\r\n"));
    return error ? job_fail(&l->job, KV_ORIGIN_ERROR "the load failed: %s" NOTHING_WAS_DONE, error)
                 : is_filled;
}

static bool fetch(struct load *l, const struct origin_definition *d)
{
    struct origin_call call = {.method = "GET", .key = l->key};
    bool is_answered = d->settings.type == ORIGIN_TYPE_LINKED
                           ? origin_linked_source->load(&l->job, l->queue->keyspace, &call)
                           : origin_calls_run(l->origins, &l->job, d, &call, 1);
    bool ok = is_answered && fill(l, d, &call);

    origin_call_done(&call);
    return ok;
}

static bool ask_state(struct load *l, const struct origin_definition *d, bool wants_lease,
                      enum origin_state *state, str *error)
{
    const str words[] = {STR("Q.ORIGIN"),
                         wants_lease ? STR("LEASE") : STR("STATE"),
                         l->key,
                         str_of(l->token),
                         NUMBER_STR((d->timeout + LEASE_MARGIN) / NANOS_MS),
                         l->refreshes ? STR("REFRESH") : STR("MISS")};

    return send_words(l, words, wants_lease ? 6 : 3) &&
           (origin_take_state(&l->job.replies, state, error) || job_reply_is_malformed(&l->job));
}

/* Only a lease is logged, so the job reads while another node loads or a write is pending. */
static bool load_key(struct load *l, const struct origin_definition *d)
{
    struct job *job = &l->job;
    nanos unconfirmed_until = job_now(job) + d->timeout, pause = ORIGIN_POLL_MIN;
    enum origin_state state = l->refreshes ? ORIGIN_MISSING : ORIGIN_LOADING;
    str error = {0};

    while (ask_state(l, d, state == ORIGIN_MISSING, &state, &error)) {
        if (state == ORIGIN_LEASED) return fetch(l, d);
        if (state == ORIGIN_MISSING) continue;
        if (state == ORIGIN_READY || !is_awaited(l)) return true;
        if (state == ORIGIN_FAILED)
            return job_fail(job, KV_ORIGIN_ERROR "the load failed: %.*s" NOTHING_WAS_DONE,
                            STR_ARG(error));
        if (state == ORIGIN_UNCONFIRMED && job_now(job) >= unconfirmed_until)
            return job_fail(job, KV_ORIGIN_ERROR "the origin has not confirmed an earlier write of "
                                                 "the key" NOTHING_WAS_DONE);
        if (!job_sleep(job, pause)) return false;
        pause = origin_next_poll(pause);
    }
    return false;
}

static void run_load(struct job *job)
{
    struct load *l = CONTAINER_OF(job, struct load, job);
    struct origin_copy origin;

    (void)snprintf(l->token, sizeof l->token, "%016llx",
                   (unsigned long long)env_random(job->door->env));
    if (origin_copy_init(&origin, job_map(job), l->queue->keyspace) && !origin.is_restored)
        l->has_failed = !load_key(l, &origin.definition);
    else
        l->has_failed = !job_fail(job,
                                  "TRYAGAIN the keyspace's origin is changing" NOTHING_WAS_DONE);
    if (l->has_failed && job_error_is(job, "UNKNOWN")) /* the client's command has not run */
        (void)job_fail(job, "TRYAGAIN the key could not be loaded" NOTHING_WAS_DONE);
    origin_copy_done(&origin);
}

/* ---- Queues ---- */

static void start_queued(struct origins *o, struct queue *q)
{
    while (q->running_count < RUNNING_MAX) {
        struct list *next = list_first(list_is_empty(&q->awaited) ? &q->background : &q->awaited);
        if (!next) break;
        list_remove(next);
        list_push(&q->running, next);
        q->running_count++;
        job_start(o->redis, &CONTAINER_OF(next, struct load, link)->job);
    }
    if (q->running_count) return;
    list_remove(&q->link);
    mem_free(q);
}

static void unlink_load(struct load *l)
{
    hash_table_remove(&l->origins->loads.by_key, &l->by_key);
    l->origins->loads.background_bytes -= l->background_bytes;
    list_remove(&l->link);
}

static void free_load(struct load *l)
{
    str_free(&l->key);
    mem_free(l);
}

static void end_load(struct job *job)
{
    struct load *l = CONTAINER_OF(job, struct load, job);
    struct origins *o = l->origins;

    unlink_load(l);
    l->queue->running_count--;
    start_queued(o, l->queue);
    for (struct list *at; (at = list_first(&l->waiters));)
        origin_waiter_end(CONTAINER_OF(at, struct origin_waiter, link),
                          l->has_failed ? job->error : NULL);
    free_load(l);
}

static struct queue *queue_of(struct origins *o, u32 keyspace)
{
    LIST_EACH(at, &o->loads.queues)
    {
        struct queue *q = CONTAINER_OF(at, struct queue, link);
        if (q->keyspace == keyspace) return q;
    }
    struct queue *q = mem_zalloc(sizeof *q);
    q->keyspace = keyspace;
    list_init(&q->running);
    list_init(&q->awaited);
    list_init(&q->background);
    list_push(&o->loads.queues, &q->link);
    return q;
}

static u64 hash_of(u32 keyspace, str key) { return hash_mix(hash64(key.at, key.len), keyspace); }

static struct load *find_load(struct origins *o, u32 keyspace, str key)
{
    for (struct hash_link *at = hash_table_find(&o->loads.by_key, hash_of(keyspace, key)); at;
         at = hash_table_next(at)) {
        struct load *l = CONTAINER_OF(at, struct load, by_key);
        if (l->queue->keyspace == keyspace && str_equal(l->key, key)) return l;
    }
    return NULL;
}

static struct load *add_load(struct origins *o, u32 keyspace, str key)
{
    struct load *l = mem_zalloc(sizeof *l);

    l->job = (struct job){.run = run_load, .ended = end_load, .name = "origin-load"};
    l->origins = o;
    l->queue = queue_of(o, keyspace);
    l->key = str_copy(key);
    list_init(&l->waiters);
    list_push(&l->queue->background, &l->link);
    hash_table_add(&o->loads.by_key, &l->by_key, hash_of(keyspace, key));
    return l;
}

/* A connection has one waiter at most, so the number of connections bounds these loads. */
bool origin_load_for(struct origins *o, u32 keyspace, str key, struct origin_waiter *waiter)
{
    struct load *found = find_load(o, keyspace, key),
                *l = found ? found : add_load(o, keyspace, key);

    if (!l->job.fiber && !is_awaited(l)) {
        list_remove(&l->link);
        list_push(&l->queue->awaited, &l->link);
    }
    list_push(&l->waiters, &waiter->link);
    o->loads.waiters_due = u64_min(o->loads.waiters_due, waiter->deadline);
    o->stats.misses++;
    start_queued(o, l->queue);
    return !found;
}

void origin_load_in_background(struct origins *o, u32 keyspace, str key, bool refreshes)
{
    size_t bytes = sizeof(struct load) + key.len;

    if (!key.len || key.len > ORIGIN_KEY_BYTES_MAX ||
        o->loads.background_bytes + bytes > BACKGROUND_BYTES_MAX || find_load(o, keyspace, key))
        return;
    struct load *l = add_load(o, keyspace, key);
    l->refreshes = refreshes;
    l->background_bytes = bytes;
    o->loads.background_bytes += bytes;
    start_queued(o, l->queue);
}

/* ---- Deadlines ---- */

static void take_late_waiters(struct origins *o, struct list *loads, struct list *late)
{
    LIST_EACH(at, loads)
    {
        struct list *waiters = &CONTAINER_OF(at, struct load, link)->waiters;
        LIST_EACH_SAFE(waiter, waiters)
        {
            nanos deadline = CONTAINER_OF(waiter, struct origin_waiter, link)->deadline;
            if (deadline > o->redis->self->now) {
                o->loads.waiters_due = u64_min(o->loads.waiters_due, deadline);
                continue;
            }
            list_remove(waiter);
            list_push(late, waiter);
        }
    }
}

static void drop_abandoned_loads(struct queue *q)
{
    LIST_EACH_SAFE(at, &q->awaited)
    {
        struct load *l = CONTAINER_OF(at, struct load, link);
        if (is_awaited(l)) continue;
        unlink_load(l);
        free_load(l);
    }
}

void origin_loads_expire_waiters(struct origins *o)
{
    struct list late;

    if (o->redis->self->now < o->loads.waiters_due) return;
    o->loads.waiters_due = NANOS_NEVER;
    list_init(&late);
    LIST_EACH(at, &o->loads.queues)
    {
        struct queue *q = CONTAINER_OF(at, struct queue, link);
        take_late_waiters(o, &q->running, &late);
        take_late_waiters(o, &q->awaited, &late);
        drop_abandoned_loads(q);
    }
    for (struct list *at; (at = list_first(&late));)
        origin_waiter_end(CONTAINER_OF(at, struct origin_waiter, link), NULL);
}
