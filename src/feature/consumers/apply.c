/* Commits a runner's records. If the transaction fails because of a record, the runner bisects the
 * batch until it has found that record. */
#include "feature/consumers/runner.h"

#include "model/core/flows.h"
#include "model/core/topic_settings.h"
#include "wire/resp/error_texts.h"

#include <stdio.h>

#define FETCH_COUNT_MAX 2000
#define WINDOWS_AT_ONCE 500
#define RETRY_PAUSE     NANOS_SEC

/* ---- Errors ---- */

/* An operator can remove the cause, so on-error=skip does not apply. */
static bool error_is_of_setup(const struct job *job)
{
    static const char *const names[] = {"OOM ",
                                        "NOPERM ",
                                        "NOAUTH ",
                                        "FENCED ",
                                        "READONLY ",
                                        RESP_TEXT_NO_FUNCTION,
                                        "ERR there is no ",
                                        "ERR The user executing the script",
                                        "ERR the keyspace of this connection was dropped"};

    return job_error_is_among(job, names, ARRAY_LEN(names));
}

/* ---- Batches ---- */

static bool begin_batch(struct runner *r, struct batch *b)
{
    const struct consumer *c = &r->consumer;

    batch_init(b, &c->definition, c->name, &c->cursor);
    b->cursor.error[0] = b->cursor.failed_at[0] = 0;
    b->cursor.stopped_epoch = 0;
    b->now_ms = job_time_ms(&r->job);
    b->is_idle = r->is_idle;
    if (c->definition.action != ACTION_PUBLISH) return true;
    const struct core_keyspace *topic = consumer_find_keyspace(&r->job, c->definition.topic, true);
    if (!topic) return false;
    const struct core *map = job_map(&r->job);
    if (r->flows_epoch != core_cluster(map)->epoch)
        r->hides_removals = core_derives_from_subjects(map, c->definition.source);
    r->flows_epoch = core_cluster(map)->epoch;
    b->hides_removals = r->hides_removals;
    b->topic_partitions = topic->part_count;
    b->topic_bytes_max = (u64)core_topic_setting(job_map(&r->job), topic,
                                                 CORE_TOPIC_MAX_MESSAGE_BYTES);
    return true;
}

static bool commit_batch(struct runner *r, struct batch *b)
{
    struct commands effects = {0};

    batch_finish(b, &effects);
    return runner_commit(r, &effects, &b->cursor);
}

/* The replies stay valid until the next request. */
static bool look_up_joins(struct runner *r, u32 count, struct batch *b)
{
    const struct consumer_definition *d = &r->consumer.definition;
    struct commands list = {0};

    if (!d->join_key.len || !count) return true;
    const struct core_keyspace *k = consumer_find_keyspace(&r->job, d->join_keyspace, false);
    if (!k) return false;
    for (u32 i = 0; i < count; i++) batch_put_joins(d, &r->records.at[i], &list);
    if (!job_send(&r->job, k->id, &list)) return false;
    b->joined = r->job.replies;
    return true;
}

/* On failure, *count is the number of records among which the cause may be. */
static bool commit_records(struct runner *r, u32 *count)
{
    struct batch b;
    bool ok = begin_batch(r, &b) && look_up_joins(r, *count, &b);

    for (u32 i = 0; ok && i < *count; i++) {
        ok = batch_add_record(&b, &r->records.at[i]) || job_fail(&r->job, "%s", b.error);
        if (!ok) *count = i + 1;
    }
    if (ok && *count == r->records.count) source_pass_all(r, &b.cursor);
    if (ok && r->consumer.definition.window_ms) batch_advance_watermark(&b);
    bool has_news = *count || r->consumer.cursor.error[0] ||
                    b.cursor.watermark_ms != r->consumer.cursor.watermark_ms;
    if (ok && has_news) ok = commit_batch(r, &b);
    if (ok && !has_news && r->consumer.definition.is_from_topic)
        source_pass_all(r, &r->consumer.cursor);
    batch_done(&b);
    return ok;
}

/* ---- A failing record ---- */

static bool commit_dead_letter(struct runner *r)
{
    struct batch b;
    bool ok = begin_batch(r, &b);

    if (ok) batch_add_dead_letter(&b, &r->records.at[0], r->job.error);
    ok = ok && commit_batch(r, &b);
    if (ok) r->skip_at[0] = 0;
    batch_done(&b);
    return ok;
}

static bool handle_failing_record(struct runner *r)
{
    struct consumer *c = &r->consumer;
    const struct record *record = &r->records.at[0];
    bool is_setup = error_is_of_setup(&r->job);
    struct buf position = {0};
    char error[sizeof c->cursor.error], failed_at[sizeof c->cursor.failed_at];

    record_put_position(record, &position);
    snprintf(failed_at, sizeof failed_at, "%.*s", STR_ARG(buf_str(&position)));
    buf_done(&position);
    r->suspects = 0;
    if ((c->definition.skips_errors && !is_setup) || !strcmp(failed_at, r->skip_at))
        return commit_dead_letter(r);
    r->suspects = 1;
    snprintf(error, sizeof error, "%.280s (key '%.*s')", r->job.error,
             (int)size_min(record->key.len, 100),
             record->key.at ? (const char *)record->key.at : "");
    if (is_setup && !strcmp(error, c->cursor.error) && !c->cursor.stopped_epoch)
        return job_sleep(&r->job, RETRY_PAUSE);
    memcpy(c->cursor.error, error, sizeof error);
    memcpy(c->cursor.failed_at, failed_at, sizeof failed_at);
    c->cursor.stopped_epoch = is_setup ? 0 : c->epoch;
    return runner_commit(r, NULL, &c->cursor);
}

/* ---- The next step ---- */

/* A batch ends before a record that needs a rebuild, and between two transactions if it can. */
static u32 choose_count(const struct runner *r)
{
    const struct record *at = r->records.at;
    u32 count = r->suspects ? (u32)u64_min((r->suspects + 1) / 2, r->records.count)
                            : r->records.count;

    for (u32 i = 0; i < count; i++)
        if (batch_needs_rebuild(&r->consumer.definition, &r->consumer.cursor, &at[i])) count = i;
    u32 whole = count;
    while (whole && whole < r->records.count &&
           records_share_transaction(&at[whole - 1], &at[whole]))
        whole--;
    return whole ? whole : count;
}

static bool rebuild(struct runner *r)
{
    r->suspects = 0;
    return view_begin_build(r, &r->consumer.cursor, BUILD_FIRST);
}

bool runner_apply(struct runner *r)
{
    u32 count = choose_count(r);

    if (r->records.count && !count) return rebuild(r);
    r->lag_ms = count ? job_time_ms(&r->job) - r->records.at[0].time_ms : 0;
    if (commit_records(r, &count)) {
        r->records_committed += count;
        if (!r->suspects && count >= r->fetch_count)
            r->fetch_count = (u32)u64_min(r->fetch_count + r->fetch_count / 8 + 1, FETCH_COUNT_MAX);
        r->suspects -= (u32)u64_min(count ? count : r->suspects, r->suspects);
        return true;
    }
    if (!count || job_error_is_transient(&r->job)) return false;
    if (count == 1) return handle_failing_record(r);
    /* Where failures are frequent, a smaller batch takes fewer attempts for each. */
    r->fetch_count = (u32)u64_min(r->fetch_count, count + 1) / 2 + 1;
    r->suspects = count;
    return true;
}

/* ---- Windows ---- */

static bool close_listed(struct runner *r, str listed)
{
    struct commands list = {0};
    struct batch b;
    str key, score;
    i64 end_ms;

    for (str rest = listed; take_bulk_pair(&rest, &key, &score);)
        COMMANDS_ADD(&list, STR("HGETALL"), key);
    bool ok = begin_batch(r, &b) && job_send(&r->job, r->consumer.keyspace, &list);
    for (str totals = r->job.replies; ok && take_bulk_pair(&listed, &key, &score);) {
        size_t len = resp_value_length(totals);
        batch_close_window(&b, key, event_time_parse(score, &end_ms) ? end_ms : 0,
                           str_from(totals.at, len));
        totals = str_from(totals.at + len, totals.len - len);
    }
    ok = ok && commit_batch(r, &b);
    commands_done(&list);
    batch_done(&b);
    return ok;
}

/* Only the runner writes the windows, and each of its writes changes the cursor's version. So the
 * commit fails unless these reads are still true. */
bool runner_close_windows(struct runner *r)
{
    const struct consumer *c = &r->consumer;
    const struct consumer_definition *d = &c->definition;
    i64 watermark = c->cursor.watermark_ms, count = 0;

    if (!d->window_ms || watermark <= 0) return true;
    i64 latest_end = watermark -
                     (watermark + (CONSUMER_HOPS_MAX * d->hop_ms - d->window_ms)) % d->hop_ms;
    while (latest_end > r->closed_until_ms) {
        struct commands list = {0};
        struct buf key = {0};
        str listed;
        buf_printf(&key, "%.*s" CONSUMER_OPEN_WINDOWS, STR_ARG(c->name));
        COMMANDS_ADD(&list, STR("ZRANGEBYSCORE"), buf_str(&key), STR("-inf"), NUMBER_STR(watermark),
                     STR("WITHSCORES"), STR("LIMIT"), STR("0"), NUMBER_STR(WINDOWS_AT_ONCE));
        buf_done(&key);
        if (!job_send(&r->job, c->keyspace, &list)) return false;
        if (!resp_take_number(r->job.replies, '*', &count, &listed))
            return job_reply_is_malformed(&r->job);
        listed = str_copy(listed);
        bool ok = !count || close_listed(r, listed);
        str_free(&listed);
        if (!ok) return false;
        if (count / 2 < WINDOWS_AT_ONCE) r->closed_until_ms = latest_end;
    }
    return true;
}
