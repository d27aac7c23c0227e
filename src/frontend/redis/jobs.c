/* See jobs.h. */
#include "frontend/redis/jobs.h"

#include "base/fiber.h"
#include "base/mutant.h"
#include "frontend/redis/commands/transaction.h"
#include "frontend/redis/dispatch.h"
#include "model/consumer/skipped.h"
#include "model/kv/redis/call.h"
#include "runtime/env/run_queue.h"
#include "server/access/tokens.h"
#include "wire/resp/errors.h"

#include <stdarg.h>
#include <stdio.h>

#define LOCAL_ADDRESS "127.0.0.1:0"

void redis_jobs_init(struct jobs *jobs)
{
    list_init(&jobs->all);
    jobs->wake_at = NANOS_NEVER;
}

nanos job_now(const struct job *job) { return job->door->self->now; }

i64 job_time_ms(const struct job *job) { return (i64)(node_time_us(job->door->node) / 1000); }

const struct core *job_map(const struct job *job)
{
    routes_look(job->door->routes);
    return routes_map(job->door->routes);
}

bool job_fail(struct job *job, const char *format, ...)
{
    char text[sizeof job->error]; /* an argument may be the previous error */
    va_list args;

    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    memcpy(job->error, text, sizeof text);
    return false;
}

bool job_reply_is_malformed(struct job *job)
{
    return job_fail(job, "TRYAGAIN a reply is malformed");
}

bool job_error_is(const struct job *job, const char *beginning)
{
    return !strncmp(job->error, beginning, strlen(beginning));
}

bool job_error_is_among(const struct job *job, const char *const *beginnings, size_t count)
{
    for (size_t i = 0; i < count; i++)
        if (job_error_is(job, beginnings[i])) return true;
    return false;
}

/* The same request may succeed later. */
bool job_error_is_transient(const struct job *job)
{
    enum resp_error_code code = resp_error_of_text(str_of(job->error));

    /* A name without a message is a function's own error. */
    return (strchr(job->error, ' ') &&
            resp_error_is_transient(code, RESP_RETRY_CLOCK | RESP_RETRY_SLOW)) ||
           job_error_is(job, "EXECABORT Transaction discarded because of: NOPERM the rules");
}

/* ---- Scheduling ---- */

static void wake_at(struct job *job, nanos at)
{
    job->wake_at = at;
    job->door->jobs.wake_at = u64_min(job->door->jobs.wake_at, at);
}

void job_wake(struct job *job) { wake_at(job, 0); }

static bool wait_until(struct job *job, nanos at)
{
    if (!job->is_cancelled) {
        wake_at(job, at);
        fiber_pause(job->fiber);
    }
    return !job->is_cancelled || job_fail(job, "TRYAGAIN the node is stopping; try again");
}

bool job_sleep(struct job *job, nanos duration)
{
    return wait_until(job, duration == NANOS_NEVER ? duration : job_now(job) + duration);
}

static void run_job(void *context)
{
    struct job *job = context;

    job->run(job);
}

void job_start(struct redis_door *d, struct job *job)
{
    job->door = d;
    job->ready = (struct fair_item){0};
    job->is_cancelled = d->stopping;
    job->fiber = fiber_new(FIBER_STACK);
    fiber_begin(job->fiber, run_job, job);
    list_push(&d->jobs.all, &job->link);
    job_wake(job);
}

static void resume(struct job *job)
{
    fair_item_remove(&job->ready);
    job->wake_at = NANOS_NEVER;
    if (fiber_resume(job->fiber)) return;
    job_disconnect(job);
    fiber_free(job->fiber);
    job->fiber = NULL;
    list_remove(&job->link);
    buf_done(&job->received);
    if (job->ended) job->ended(job);
}

void job_cancel(struct job *job)
{
    if (!job->fiber) return;
    job->is_cancelled = true;
    resume(job);
}

void redis_jobs_cancel_all(struct redis_door *d)
{
    for (struct list *at; (at = list_first(&d->jobs.all));)
        job_cancel(CONTAINER_OF(at, struct job, link));
}

/* A job is the work of the keyspace that it used last. */
static void make_ready(struct job *job)
{
    struct owner *o = owner_hold(job->door->self->env,
                                 job->client ? job->client->keyspace->id : OWNER_CONNECTIONS);

    run_queue_push(o, RUN_JOBS, &job->ready);
    owner_release(o);
}

bool redis_jobs_turn(struct redis_door *d)
{
    if (LIKELY(d->self->now < d->jobs.wake_at)) return false;
    d->jobs.wake_at = NANOS_NEVER;
    LIST_EACH_SAFE(at, &d->jobs.all)
    {
        struct job *job = CONTAINER_OF(at, struct job, link);
        if (job->wake_at <= d->self->now)
            make_ready(job);
        else
            wake_at(job, job->wake_at);
    }
    struct run_round round = {.env = d->self->env, .stage = RUN_JOBS};
    for (struct fair_item *item; (item = run_queue_next(&round));)
        resume(CONTAINER_OF(item, struct job, ready));
    if (run_queue_has(round.env, RUN_JOBS)) d->jobs.wake_at = 0;
    return true;
}

/* ---- The connection ---- */

void job_disconnect(struct job *job)
{
    struct client *c = job->client;

    buf_done(&job->unsent);
    job->awaited = 0;
    if (!c) return;
    job->client = NULL;
    c->job = NULL;
    c->closing = c->closed = true;
    redis_client_closed(c);
}

static bool connect_job(struct job *job)
{
    struct redis_door *d = job->door;
    struct client *c = job->client = redis_client_new(d, false);

    c->is_internal = c->is_certificate_seen = true;
    c->job = job;
    c->address = mem_strdup("internal:0");
    c->settings.has_level = true; /* linearizable, whatever the keyspace's default */
    (void)redis_client_set_name(&c->name, str_of(job->name));
    principal_init(d->access, &c->principal, LOCAL_ADDRESS, (struct env_proof){0});
    if (!job->user.len || access_is_open(d->access)) return true;
    enum auth_reason refusal = access_assume(d->access, &c->principal, job->user);
    if (!refusal) {
        /* Anyone can log in as a user without credentials, so it does not satisfy auth=required. */
        const struct auth_user *u = access_user(d->access, &c->principal);
        c->principal.is_verified = u && !auth_is_anonymous(auth_user_rules(u));
        return true;
    }
    job_disconnect(job);
    if (refusal == AUTH_NO_MAP && !MUTANT(job_blames_unknown_owner))
        return job_fail(job, "NOTREADY this node cannot look up the owner yet");
    return job_fail(job, "NOAUTH the owner '%.*s' is dropped, off, or restricted to other hosts",
                    STR_ARG(job->user));
}

static void count_replies(struct job *job)
{
    while (job->awaited && job->counted < job->received.len) {
        size_t len = resp_value_length(
            str_from(buf_bytes(&job->received) + job->counted, job->received.len - job->counted));
        if (!len) return;
        job->counted += len;
        if (!--job->awaited) job_wake(job);
    }
}

void job_exchange(struct client *c)
{
    struct job *job = c->job;
    struct buf *in = &c->stream.in;

    if (!job) return;
    buf_append_str(&job->received, buf_str(&c->stream.out));
    buf_done(&c->stream.out);
    count_replies(job);
    size_t bytes = in->limit > in->len ? size_min(in->limit - in->len, job->unsent.len) : 0;
    if (!bytes) return;
    buf_append(in, buf_bytes(&job->unsent), bytes);
    buf_consume(&job->unsent, bytes);
    redis_client_received(c);
}

static bool find_error(struct job *job)
{
    for (str rest = job->replies; rest.len;) {
        size_t len = resp_value_length(rest);
        if (str_begins(rest, STR("-")))
            return !job_fail(job, "%.*s", (int)len - 3, (const char *)rest.at + 1);
        rest = str_from(rest.at + len, rest.len - len);
    }
    return false;
}

static bool await_replies(struct job *job)
{
    while (job->awaited && !job->client->closed)
        if (!wait_until(job, NANOS_NEVER)) return false;
    if (!job->awaited) return true;
    job_disconnect(job);
    return job_fail(job, "UNKNOWN the internal connection was closed");
}

/* A client's login outlives `off`, but a job's connection may stay open for months. */
static bool is_user_off(const struct job *job)
{
    struct access *a = job->door->access;

    return job->user.len && !access_is_open(a) && !access_credentials_id(a, job->user);
}

bool job_send(struct job *job, u32 keyspace, struct commands *commands)
{
    job->replies = STR("");
    if (job->client && (job->client->closing || is_user_off(job))) job_disconnect(job);
    if (job->is_cancelled ? !job_sleep(job, 0) : !job->client && !connect_job(job)) {
        commands_done(commands);
        return false;
    }
    routes_look(job->door->routes);
    if (job->client->keyspace->id != keyspace) redis_client_enter(job->client, keyspace);
    buf_done(&job->unsent);
    buf_done(&job->received);
    job->unsent = commands->bytes;
    job->awaited = commands->count;
    job->counted = 0;
    *commands = (struct commands){0};
    job_exchange(job->client);
    if (!await_replies(job)) return false;
    job->replies = buf_str(&job->received);
    return !find_error(job);
}

/* Among the jobs with a user, only a consumer's runner selects this database of its home. */
static bool is_at_skipped_rows(const struct client *c)
{
    return c->job->home == c->keyspace->id &&
           (redis_transaction_is_open(c) ? c->tx->db : c->settings.db) == VIEW_SKIPPED_DATABASE;
}

/* A consumer's owner needs rights for the data that it reads and writes, not for the bookkeeping. */
bool job_is_exempt(const struct client *c, const struct redis_command *cmd)
{
    if (!c->job || !c->job->user.len) return c->job != NULL;
    if (cmd->flags & CMD_INTERNAL) return cmd->run != cmd_q_consumer_add;
    if (!strncmp(cmd->name, "q.feed|", 7)) return cmd->run != cmd_q_feed_fetch;
    return cmd->serve == door_multi || cmd->serve == door_exec || cmd->serve == door_select ||
           cmd->run == cmd_dbsize || cmd->run == cmd_q_subject_mark ||
           ((cmd->categories & ACL_SET || cmd->run == cmd_del) && is_at_skipped_rows(c));
}
