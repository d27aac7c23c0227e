/* A trigger with call= posts each record, and moves its cursor only past records that the service has
 * accepted or that are dead letters. So a record arrives at least once, always with the same
 * Idempotency-Key. A record is sent only after the earlier records of its key are settled.
 *
 * Each trigger has its own fiber and its own connections, so a slow service delays no other trigger. */
#include "feature/consumers/runner.h"

#include "base/hash.h"
#include "base/mutant.h"
#include "feature/sagas/post.h"
#include "feature/sagas/sagas_door.h"
#include "frontend/redis/door_state.h"

#include <inttypes.h>
#include <stdio.h>

#define CALLS_AT_ONCE 16
#define LOOKAHEAD     64 /* records after the first unsettled one, among which calls are chosen */
#define COMMIT_EVERY  (250 * NANOS_MS)
#define BREAKER_POLL  (250 * NANOS_MS)
/* As for the steps of a saga. */
#define WAIT_FIRST (500 * NANOS_MS)
#define WAIT_MAX   (60 * NANOS_SEC)

enum delivery_state { DELIVERY_WAITING, DELIVERY_SENT, DELIVERY_FAILED, DELIVERY_SETTLED };

struct delivery { /* of the record with the same index */
    struct http_post post;
    struct round *round;
    enum delivery_state state;
    u32 attempts;
    u32 status; /* of the latest attempt; 0: no response */
    nanos retry_at;
};

struct round { /* one read of the source */
    struct runner *runner;
    struct delivery *deliveries;
    u32 committed, settled; /* the records before these indexes */
    u32 sent;
    nanos commit_at, breaker_until;
    bool is_breaker_open, is_asleep;
};

bool consumer_check_url(struct job *job, str url)
{
    return http_post_is_allowed(sagas_http_pool(job->door->node), url) ||
           job_fail(job, "NOPERM the URL of call= is invalid, or this node may not call that "
                         "address: --saga-http HOST:PORT");
}

/* ---- An attempt ---- */

static nanos backoff(const struct delivery *d)
{
    nanos wait = u64_min(WAIT_FIRST << u64_min(d->attempts - 1, 16), WAIT_MAX);

    return wait / 2 + env_random(d->round->runner->job.door->env) % (wait / 2);
}

/* The body of a response is ignored, so no error can quote a value. */
static void on_result(struct http_post *p, const struct http_post_result *result)
{
    struct delivery *d = CONTAINER_OF(p, struct delivery, post);
    struct runner *r = d->round->runner;

    d->round->sent--;
    d->attempts++;
    d->status = result->status;
    if (http_post_status_is_success(result->status)) {
        d->state = DELIVERY_SETTLED;
    } else if (outbound_status_is_refusal(result->status) ||
               d->attempts > r->consumer.definition.retries) {
        d->state = DELIVERY_FAILED;
    } else {
        d->state = DELIVERY_WAITING;
        d->retry_at = job_now(&r->job) + u64_max(backoff(d), result->retry_after);
    }
    if (d->round->is_asleep) job_wake(&r->job);
}

/* A restore keeps the token and the positions. A topic that is created again repeats its offsets, but
 * not their times. */
static void put_idempotency_key(const struct consumer *c, const struct record *record,
                                struct buf *out)
{
    if (!MUTANT(triggers_share_idempotency_keys))
        buf_printf(out, "%016" PRIx64 "-", hash64(c->token, strlen(c->token)));
    record_put_position(record, out);
    if (record->is_of_topic) buf_printf(out, "-%" PRId64, record->time_ms);
}

/* An open breaker uses up no attempt, because the calls of other tenants may have opened it. */
static void send_record(struct round *round, const struct batch *b, u32 index)
{
    struct runner *r = round->runner;
    const struct consumer_definition *definition = &r->consumer.definition;
    const struct record record = batch_redact(b, r->records.at[index]);
    struct delivery *d = &round->deliveries[index];
    struct buf key = {0}, body = {0};

    put_idempotency_key(&r->consumer, &record, &key);
    record_put_json(&record, &body);
    const struct http_post_request request = {definition->url, buf_str(&key), buf_str(&body),
                                              (u64)definition->timeout_ms, .keeps_alive = true};
    round->is_breaker_open = http_post_begin(sagas_http_pool(r->job.door->node), &d->post,
                                             &request) != HTTP_POST_STARTED;
    if (round->is_breaker_open) {
        round->breaker_until = job_now(&r->job) + BREAKER_POLL;
    } else {
        d->state = DELIVERY_SENT;
        round->sent++;
    }
    buf_done(&key);
    buf_done(&body);
}

/* A flush is ordered with all keys. The records of a topic that have no key have no order. */
static bool are_ordered(const struct record *a, const struct record *b)
{
    if (record_is_flush(a) || record_is_flush(b)) return !MUTANT(call_passes_flush);
    return a->key.at && b->key.at && str_equal(a->key, b->key) && !MUTANT(calls_of_one_key_overlap);
}

static bool is_next_of_its_key(const struct round *round, u32 index)
{
    const struct record *records = round->runner->records.at;

    for (u32 i = index; i-- > round->settled;)
        if (round->deliveries[i].state != DELIVERY_SETTLED &&
            are_ordered(&records[i], &records[index]))
            return false;
    return true;
}

/* Lowers *wake_at to the time of the next retry. */
static bool send_due(struct round *round, nanos *wake_at)
{
    struct runner *r = round->runner;
    u32 end = (u32)u64_min(r->records.count, (u64)round->settled + LOOKAHEAD);
    nanos now = job_now(&r->job);
    struct batch b;
    bool ok = runner_begin_batch(r, &b);

    for (u32 i = round->settled; ok && i < end && round->sent < CALLS_AT_ONCE; i++) {
        const struct delivery *d = &round->deliveries[i];
        if (d->state != DELIVERY_WAITING || !is_next_of_its_key(round, i)) continue;
        if (u64_max(d->retry_at, round->breaker_until) <= now) send_record(round, &b, i);
        if (d->state == DELIVERY_WAITING)
            *wake_at = u64_min(*wake_at, u64_max(d->retry_at, round->breaker_until));
    }
    batch_done(&b);
    return ok;
}

/* ---- The cursor ---- */

static void describe_failure(struct runner *r, const struct delivery *d)
{
    if (!d->attempts)
        (void)job_fail(&r->job, "ERR the call was not made: %s",
                       d->state == DELIVERY_FAILED ? "an operator has skipped the record"
                                                   : "the circuit breaker is open");
    else if (d->status)
        (void)job_fail(&r->job, "ERR the call has failed with status %u", d->status);
    else
        (void)job_fail(&r->job, "ERR the call has got no response");
}

/* While the oldest record waits for a retry, the cursor says why, and an operator can skip it. */
static void report_retry(struct round *round, struct cursor *next)
{
    struct runner *r = round->runner;
    const struct delivery *d = &round->deliveries[round->settled];
    struct buf position = {0};

    if (d->state == DELIVERY_FAILED || (!d->attempts && !round->is_breaker_open)) return;
    describe_failure(r, d);
    record_put_position(&r->records.at[round->settled], &position);
    (void)snprintf(next->error, sizeof next->error, "%.*s", (int)sizeof next->error - 1,
                   r->job.error);
    (void)snprintf(next->failed_at, sizeof next->failed_at, "%.*s", STR_ARG(buf_str(&position)));
    buf_done(&position);
}

static bool commit_settled(struct round *round)
{
    struct runner *r = round->runner;
    u32 count = round->settled - round->committed;
    struct batch b;
    bool ok = runner_begin_batch(r, &b);

    for (u32 i = round->committed; ok && i < round->settled; i++)
        ok = batch_add_record(&b, &r->records.at[i]);
    if (round->settled == r->records.count || MUTANT(call_cursor_passes_unsettled))
        source_pass_all(r, &b.cursor);
    else
        report_retry(round, &b.cursor);
    if (ok && (count || round->settled == r->records.count ||
               strcmp(b.cursor.error, r->consumer.cursor.error) != 0))
        ok = runner_commit_batch(r, &b);
    batch_done(&b);
    if (ok) r->records_committed += count;
    r->unacknowledged_bytes += count; /* so that source_acknowledge has work */
    round->committed = round->settled;
    round->commit_at = job_now(&r->job) + COMMIT_EVERY;
    return ok;
}

/* The first unsettled record becomes a dead letter, or stops the trigger. */
static bool give_up(struct round *round)
{
    struct runner *r = round->runner;
    struct record *records = r->records.at, first = records[0];

    describe_failure(r, &round->deliveries[round->settled]);
    records[0] = records[round->settled]; /* where failures.c looks */
    bool ok = runner_handle_failing_record(r);
    records[0] = first;
    round->deliveries[round->settled].state = DELIVERY_SETTLED;
    round->committed = ++round->settled;
    return ok;
}

/* ---- A round ---- */

static bool is_skipped(const struct runner *r, const struct record *record)
{
    struct buf position = {0};

    if (!r->skip_at[0]) return false;
    record_put_position(record, &position);
    bool is_same = str_equal(buf_str(&position), str_of(r->skip_at));
    buf_done(&position);
    return is_same;
}

/* Each partition reports a flush, and the first report is enough. */
static enum delivery_state first_state(const struct runner *r, u32 index)
{
    const struct record *record = &r->records.at[index];

    if (index && record_is_flush(record) && record_is_flush(record - 1) &&
        records_share_transaction(record - 1, record))
        return DELIVERY_SETTLED;
    return is_skipped(r, record) ? DELIVERY_FAILED : DELIVERY_WAITING;
}

static bool sleep_until(struct round *round, nanos at)
{
    struct job *job = &round->runner->job;

    round->is_asleep = true;
    bool ok = job_sleep(job, at - u64_min(at, job_now(job)));
    round->is_asleep = false;
    return ok;
}

/* A round can last as long as an outage, so it looks for new erasures with each commit. */
static bool run_round(struct round *round)
{
    struct runner *r = round->runner;
    const struct delivery *all = round->deliveries;

    for (u32 count = r->records.count;;) {
        while (round->settled < count && all[round->settled].state == DELIVERY_SETTLED)
            round->settled++;
        if (round->settled == count) return commit_settled(round);
        r->lag_ms = job_time_ms(&r->job) - r->records.at[round->settled].time_ms;
        if (all[round->settled].state == DELIVERY_FAILED) {
            if (!commit_settled(round) || !runner_look_up_erasures(r) || !give_up(round))
                return false;
            if (r->consumer.cursor.stopped_epoch) return true;
        } else if (job_now(&r->job) >= round->commit_at) {
            if (!commit_settled(round) || !source_acknowledge(r) || !runner_look_up_erasures(r))
                return false;
            round->commit_at = job_now(&r->job) + COMMIT_EVERY;
        } else {
            nanos wake_at = round->commit_at;
            if (!send_due(round, &wake_at) || !sleep_until(round, wake_at)) return false;
        }
    }
}

bool runner_call(struct runner *r)
{
    if (!consumer_check_url(&r->job, r->consumer.definition.url) || !runner_look_up_erasures(r))
        return false;
    struct round round = {r, mem_zalloc(r->records.count * sizeof *round.deliveries),
                          .commit_at = job_now(&r->job) + COMMIT_EVERY};

    for (u32 i = 0; i < r->records.count; i++)
        round.deliveries[i] = (struct delivery){
            .post.done = on_result, .round = &round, .state = first_state(r, i)};
    bool ok = run_round(&round);
    for (u32 i = 0; i < r->records.count; i++) http_post_abandon(&round.deliveries[i].post);
    mem_free(round.deliveries);
    return ok;
}
