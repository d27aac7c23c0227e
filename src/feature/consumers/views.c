/* The policy of a view's keyspace. Clients cannot write. A read waits until the view has every write
 * that its source had completed when the read arrived.
 *
 * One job for each view does the waiting on this node. A round of it takes a barrier at the source,
 * waits for the view's cursor, and releases the clients that were waiting when the round began. */
#include "feature/consumers/feature.h"

#include "base/mutant.h"
#include "feature/consumers/consumer.h"
#include "frontend/redis/commands/transaction.h"
#include "frontend/redis/dispatch.h"
#include "model/kv/redis/call.h"

#define POLL_MIN  (NANOS_MS / 2)
#define POLL_MAX  (20 * NANOS_MS)
#define IDLE_LIFE (10 * NANOS_SEC)

struct gate {
    struct job job;
    u32 keyspace;
    struct list waiting; /* client.paused */
};

static const struct core_definition *view_of(const struct client *c)
{
    const struct core *map = routes_map(c->door->routes);
    bool is_exempt = c->job && c->job->home == c->keyspace->id;

    return map && !is_exempt ? core_view_of(map, c->keyspace->id) : NULL;
}

static const char *refusal_of_write(const struct client *c, const struct redis_command *cmd)
{
    bool changes_keys = command_has_keys(cmd) || cmd->run == cmd_flushdb ||
                        cmd->run == cmd_flushall || cmd->run == cmd_swapdb;
    bool commits_writes = redis_ends_transaction(cmd) && c->tx && c->tx->writes && !c->tx->dirty;

    return ((cmd->flags & CMD_WRITE && changes_keys) || commits_writes) && view_of(c)
               ? "READONLY this keyspace is a view, and only the view's source changes it"
               : NULL;
}

/* ---- A round ---- */

static bool explain_wait(struct job *job, const struct consumer *c)
{
    const struct cursor *cursor = &c->cursor;

    if (!c->owner.len)
        return job_fail(job, "STALE view '%.*s' was restored; run `quorate consumer adopt`",
                        STR_ARG(c->name));
    if (c->definition.controls.is_paused || cursor->stopped_epoch == c->epoch)
        return job_fail(job,
                        "STALE view '%.*s' is %s and behind its source; see `quorate consumer "
                        "list`, or read with AT local",
                        STR_ARG(c->name), cursor->stopped_epoch ? "stopped" : "paused");
    if (!cursor->source || cursor->build == BUILD_FIRST)
        return job_fail(job, "NOTREADY view '%.*s' is being built; try again", STR_ARG(c->name));
    return job_fail(job, "TRYAGAIN view '%.*s' did not catch up with its source in time",
                    STR_ARG(c->name));
}

/* Any barrier of the round will do, and *least is the earliest. A rebuild discards changes, so a later
 * barrier can be earlier; only a cursor that is read after the barrier knows of that rebuild. */
static bool is_current(struct job *job, struct consumer *c, struct change_place *least)
{
    struct change_place barrier;
    u32 source = 0;
    bool has_barrier = consumer_find_source(job, c, &source) &&
                       consumer_read_barrier(job, c, source, &barrier);

    if ((!has_barrier && !job_error_is(job, "NOFEED")) || !consumer_read_cursor(job, c))
        return false;
    if (has_barrier && change_place_compare(&barrier, least) < 0) *least = barrier;
    return (has_barrier && c->cursor.source == source && !consumer_is_inherited(c) &&
            c->cursor.build != BUILD_FIRST && change_place_compare(&c->cursor.place, least) >= 0) ||
           explain_wait(job, c);
}

static bool wait_for_view(struct gate *g)
{
    struct job *job = &g->job;
    const struct core *map = job_map(job);
    const struct core_definition *d = map ? core_view_of(map, g->keyspace) : NULL;
    nanos deadline = job_now(job) + job->door->config->request_timeout, pause = POLL_MIN;
    struct change_place barrier = {.hlc = UINT64_MAX};
    struct consumer c;
    bool ok = false;

    if (!d) return true;
    bool may_succeed = consumer_init(&c, d) ||
                       job_fail(job, "ERR the view's definition is invalid");
    for (; may_succeed && !(ok = is_current(job, &c, &barrier));
         pause = u64_min(pause + pause / 2, POLL_MAX))
        may_succeed = (job_error_is(job, "TRYAGAIN") || job_error_is(job, "NOTREADY")) &&
                      job_now(job) < deadline && job_sleep(job, pause);
    consumer_done(&c);
    return ok;
}

static void release(struct list *clients, const char *refusal)
{
    for (struct list *at; (at = list_first(clients));) {
        struct client *c = CONTAINER_OF(at, struct client, paused);
        list_remove(at);
        if (refusal && c->policy_wait) c->policy_wait->refusal = mem_strdup(refusal);
        redis_client_wake(c);
    }
}

static void run_gate(struct job *job)
{
    struct gate *g = CONTAINER_OF(job, struct gate, job);
    struct list round;

    list_init(&round);
    while (!list_is_empty(&g->waiting)) {
        list_splice(&round, &g->waiting);
        bool ok = wait_for_view(g);
        release(&round, ok ? NULL : job->error);
        if (list_is_empty(&g->waiting)) (void)job_sleep(job, IDLE_LIFE);
    }
}

static void free_gate(struct job *job) { mem_free(CONTAINER_OF(job, struct gate, job)); }

static struct gate *gate_of(struct redis_door *d, u32 keyspace)
{
    LIST_EACH(at, &d->jobs.all)
    {
        struct job *job = CONTAINER_OF(at, struct job, link);
        if (job->run == run_gate && CONTAINER_OF(job, struct gate, job)->keyspace == keyspace)
            return CONTAINER_OF(job, struct gate, job);
    }
    struct gate *g = mem_zalloc(sizeof *g);
    g->job = (struct job){.run = run_gate, .ended = free_gate, .name = "view-reads"};
    g->keyspace = keyspace;
    list_init(&g->waiting);
    job_start(d, &g->job);
    return g;
}

/* ---- Requests ---- */

/* A barrier counts, so that a view of a view is current, too. So does TIME, from which a client takes
 * the timestamp of a snapshot. */
static bool reads_keys(const struct call *call)
{
    const struct redis_command *cmd = call->command;

    if (cmd->serve == door_exec)
        return call->client->tx &&
               (call->client->tx->command_count || call->client->tx->query_count);
    if (cmd->serve)
        return cmd->serve == door_at || cmd->serve == door_q_explain ||
               cmd->serve == door_q_session_call || cmd->serve == door_time;
    if (cmd->run == cmd_q_subject_follow) return true;
    if (cmd->flags & (CMD_WRITE | CMD_INTERNAL)) return false;
    if (!strncmp(cmd->name, "q.feed|", 7))
        return cmd->run == cmd_q_feed_barrier && call->client->job && !call->client->job->home;
    return command_has_keys(cmd) || cmd->flags & CMD_TELLS_KEYS || cmd->run == cmd_dbsize ||
           cmd->categories & ACL_SEARCH;
}

static bool accepts_old_data(const struct call *call)
{
    struct level level = redis_client_level(call->client);
    u32 at = call->command->serve == door_q_explain;

    if (call->command->run == cmd_q_subject_follow) return false;
    if (at + 1 < call->argc && str_is_word(call->argv[at], "at") &&
        !level_parse(call->argv[at + 1], &level))
        return false;
    return level.kind == LEVEL_STALE || level.kind == LEVEL_LOCAL;
}

static enum policy_verdict check(struct call *call, enum call_path path, struct resp_writer *error)
{
    struct client *c = call->client;
    const char *refusal = refusal_of_write(c, call->command);

    if (refusal || path != CALL_DIRECT) return policy_refuse(error, refusal);
    if (!reads_keys(call) || !view_of(c) || accepts_old_data(call) || c->gone ||
        MUTANT(view_read_skips_barrier))
        return POLICY_RUN;
    if (c->policy_wait &&
        c->admission.consumed + call->request_bytes <= c->policy_wait->admitted_until)
        return policy_refuse(error, c->policy_wait->refusal);
    if (c->queue.count) return POLICY_WAIT; /* an earlier request may be a write to the source */
    policy_wait_forget(c);
    c->policy_wait = mem_zalloc(sizeof *c->policy_wait);
    c->policy_wait->admitted_until = c->admission.consumed + c->stream.in.len;
    struct gate *g = gate_of(c->door, c->keyspace->id);
    list_push(&g->waiting, &c->paused);
    if (!g->job.awaited) job_wake(&g->job);
    return POLICY_WAIT;
}

static bool applies(const struct core *map, const struct keyspace_routes *k)
{
    return core_view_of(map, k->id);
}

static bool guard(const struct core *map, u32 keyspace, struct view_guard *out)
{
    const struct core_definition *view = core_view_of(map, keyspace);

    if (view) *out = (struct view_guard){.epoch = view->made, .is_on = true};
    return view;
}

const struct keyspace_policy view_policy = {.applies = applies,
                                            .paths = CALL_DIRECT | CALL_INNER | CALL_WOKEN |
                                                     CALL_GENERATED,
                                            .check = check,
                                            .guard = guard};
