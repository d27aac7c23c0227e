/* Commits a runner's records. If the transaction fails because of a record, the runner bisects the
 * batch until it has found that record. */
#include "feature/consumers/runner.h"

#include "frontend/redis/door_state.h"
#include "model/consumer/tombstones.h"
#include "model/core/flows.h"
#include "model/core/topic_settings.h"

#define FETCH_COUNT_MAX 2000
#define WINDOWS_AT_ONCE 500

/* ---- Batches ---- */

bool runner_begin_batch(struct runner *r, struct batch *b)
{
    const struct consumer *c = &r->consumer;

    batch_init(b, &c->definition, c->name, &c->cursor);
    b->cursor.error[0] = b->cursor.failed_at[0] = 0;
    b->cursor.stopped_epoch = 0;
    b->now_ms = job_time_ms(&r->job);
    b->skipped = r->records.skipped;
    b->is_idle = r->is_idle;
    b->stored_bytes_max = r->job.door->config->value_bytes_max;
    b->remembers_skips = consumer_level_has_fmt_2(job_map(&r->job));
    if (!consumer_forwards(&c->definition)) return true;
    const struct core *map = job_map(&r->job);
    if (!map) return job_fail(&r->job, "TRYAGAIN this node has no cluster map yet");
    if (r->flows_epoch != core_cluster(map)->epoch)
        r->hides_removals = !c->definition.is_from_topic &&
                            core_derives_from_subjects(map, c->definition.source);
    r->flows_epoch = core_cluster(map)->epoch;
    b->hides_removals = r->hides_removals;
    if (c->definition.action != ACTION_PUBLISH) return true;
    const struct core_keyspace *topic = consumer_find_keyspace(&r->job, c->definition.topic, true);
    if (!topic) return false;
    b->is_topic_compacted = core_topic_setting(map, topic, CORE_TOPIC_CLEANUP_POLICY) &
                            CORE_CLEANUP_COMPACT;
    b->topic_partitions = topic->part_count;
    b->topic_bytes_max = core_topic_batch_bytes_max(job_map(&r->job), topic);
    return true;
}

bool runner_commit_batch(struct runner *r, struct batch *b)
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

static bool look_up_skips(struct runner *r)
{
    const struct consumer *c = &r->consumer;
    struct skipped_ids *ids = &r->records.skipped;
    struct commands list = {0};

    ids->count = 0;
    for (u32 i = 0; i < r->records.count; i++)
        if (batch_uses_skips(&c->definition, &r->records.at[i]))
            skipped_ids_collect(ids, &c->cursor.skipped, &r->records.at[i]);
    if (!ids->count) return true;
    skipped_ids_put_lookup(ids, c->definition.controls.token, &list);
    return job_send(&r->job, c->keyspace, &list) &&
           (skipped_ids_keep_found(ids, r->job.replies) || job_reply_is_malformed(&r->job));
}

/* On failure, *count is the number of records among which the cause may be. */
static bool commit_records(struct runner *r, u32 *count)
{
    struct batch b;
    bool ok = runner_begin_batch(r, &b) && look_up_joins(r, *count, &b);

    for (u32 i = 0; ok && i < *count; i++) {
        ok = batch_add_record(&b, &r->records.at[i]) || job_fail(&r->job, "%s", b.error);
        if (!ok) *count = i + 1;
    }
    if (ok && *count == r->records.count) source_pass_all(r, &b.cursor);
    if (ok && r->consumer.definition.window_ms) batch_advance_watermark(&b);
    bool has_news = *count || r->consumer.cursor.error[0] ||
                    b.cursor.watermark_ms != r->consumer.cursor.watermark_ms;
    if (ok && has_news) ok = runner_commit_batch(r, &b);
    if (ok && !has_news && r->consumer.definition.is_from_topic)
        source_pass_all(r, &r->consumer.cursor);
    batch_done(&b);
    return ok;
}

/* ---- The next step ---- */

/* Each partition reports a flush, and the first report is enough. */
static bool needs_sweep(const struct runner *r, u32 index)
{
    const struct consumer_definition *d = &r->consumer.definition;

    return index < r->records.count && tombstones_are_due(d, &r->records.at[index]) &&
           !(index && tombstones_are_due(d, &r->records.at[index - 1]));
}

/* A batch ends before a record that needs a rebuild or a sweep, and between two transactions if it can. */
static u32 choose_count(const struct runner *r)
{
    const struct record *at = r->records.at;
    u32 count = r->suspects ? (u32)u64_min((r->suspects + 1) / 2, r->records.count)
                            : r->records.count;

    for (u32 i = 0; i < count; i++)
        if ((i && needs_sweep(r, i)) ||
            batch_needs_rebuild(&r->consumer.definition, &r->consumer.cursor, &r->records.skipped,
                                &at[i]))
            count = i;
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

/* A batch that is larger than a queue on its way gets -OVERLOADED each time. */
static bool may_be_too_large(const struct job *job)
{
    return job_error_is(job, "TOOBIG") || job_error_is(job, "OVERLOADED");
}

bool runner_apply(struct runner *r)
{
    bool needs_rebuild = false;

    if (r->records.count && !r->has_appended_all && !runner_await_appends(r)) return false;
    if (needs_sweep(r, 0) && !runner_sweep_topic(r)) return false;
    if (!runner_look_up_erasures(r) || !look_up_skips(r)) return false;
    if (r->consumer.kind == CORE_VIEW && !view_check_erasures(r, &needs_rebuild)) return false;
    u32 count = choose_count(r);
    if (needs_rebuild || (r->records.count && !count)) return rebuild(r);
    r->lag_ms = count ? job_time_ms(&r->job) - r->records.at[0].time_ms : 0;
    if (commit_records(r, &count)) {
        r->records_committed += count;
        if (!r->suspects && count >= r->fetch_count)
            r->fetch_count = (u32)u64_min(r->fetch_count + r->fetch_count / 8 + 1, FETCH_COUNT_MAX);
        r->suspects -= (u32)u64_min(count ? count : r->suspects, r->suspects);
        return true;
    }
    bool is_transient = job_error_is_transient(&r->job);
    if (!count || (is_transient && (count == 1 || !may_be_too_large(&r->job)))) return false;
    if (count == 1) return runner_handle_failing_record(r);
    /* Where failures are frequent, a smaller batch takes fewer attempts for each. */
    r->fetch_count = (u32)u64_min(r->fetch_count, count + 1) / 2 + 1;
    r->suspects = count;
    return !is_transient;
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
    bool ok = runner_begin_batch(r, &b) && job_send(&r->job, r->consumer.keyspace, &list);
    for (str totals = r->job.replies; ok && take_bulk_pair(&listed, &key, &score);) {
        size_t len = resp_value_length(totals);
        batch_close_window(&b, key, event_time_parse(score, &end_ms) ? end_ms : 0,
                           str_from(totals.at, len));
        totals = str_from(totals.at + len, totals.len - len);
    }
    ok = ok && runner_commit_batch(r, &b);
    commands_done(&list);
    batch_done(&b);
    return ok;
}

static bool abandon_listed(struct runner *r, str listed)
{
    struct batch b;
    str key, score;
    i64 end_ms;
    bool ok = runner_begin_batch(r, &b) && take_bulk_pair(&listed, &key, &score);

    b.stored_bytes_max = 0;
    if (ok)
        batch_abandon_window(&b, key, event_time_parse(score, &end_ms) ? end_ms : 0, r->job.error);
    ok = ok && runner_commit_batch(r, &b);
    batch_done(&b);
    return ok;
}

static bool close_some(struct runner *r, u32 count_max, bool *has_more)
{
    const struct consumer *c = &r->consumer;
    struct commands list = {0};
    struct buf key = {0};
    str listed;
    i64 count;

    buf_printf(&key, "%.*s" CONSUMER_OPEN_WINDOWS, STR_ARG(c->name));
    COMMANDS_ADD(&list, STR("ZRANGEBYSCORE"), buf_str(&key), STR("-inf"),
                 NUMBER_STR(c->cursor.watermark_ms), STR("WITHSCORES"), STR("LIMIT"), STR("0"),
                 NUMBER_STR(count_max));
    buf_done(&key);
    if (!job_send(&r->job, c->keyspace, &list)) return false;
    if (!resp_take_number(r->job.replies, '*', &count, &listed))
        return job_reply_is_malformed(&r->job);
    listed = str_copy(listed);
    bool ok = !count || close_listed(r, listed) ||
              (count / 2 == 1 && job_error_is(&r->job, "TOOBIG") && abandon_listed(r, listed));
    str_free(&listed);
    if (ok) *has_more = count / 2 == count_max;
    return ok;
}

/* Only the runner writes the windows, and each of its writes changes the cursor's version. So the
 * commit fails unless these reads are still true. */
bool runner_close_windows(struct runner *r)
{
    const struct consumer *c = &r->consumer;
    const struct consumer_definition *d = &c->definition;
    i64 watermark = c->cursor.watermark_ms;

    if (!d->window_ms || watermark <= 0) return true;
    i64 latest_end = watermark -
                     (watermark + (CONSUMER_HOPS_MAX * d->hop_ms - d->window_ms)) % d->hop_ms;
    bool has_more = latest_end > r->closed_until_ms;
    for (u32 count = WINDOWS_AT_ONCE; has_more;) {
        if (close_some(r, count, &has_more))
            count = (u32)u64_min(2 * (u64)count, WINDOWS_AT_ONCE);
        else if (count > 1 && may_be_too_large(&r->job))
            count /= 2;
        else
            return false;
    }
    r->closed_until_ms = latest_end;
    return true;
}
