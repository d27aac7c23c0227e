/* What follows a failing record: the consumer stops, retries, or skips the record. A view skips only
 * the rows that fail, because later changes retract the record's other rows. */
#include "feature/consumers/runner.h"

#include "wire/resp/error_texts.h"

#include <stdio.h>

#define RETRY_PAUSE NANOS_SEC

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

static bool error_is_of_record(const struct job *job)
{
    return !job_error_is_transient(job) && !error_is_of_setup(job);
}

/* ---- Skipping ---- */

/* If the transaction is too large, the dead letter has only the sizes of the values. A record can
 * name any key, so an earlier result may occupy the key of the dead letters. */
static bool commit_dead_letter(struct runner *r, const char *reason,
                               bool (*add)(struct batch *b, const struct record *r,
                                           const char *reason))
{
    for (bool is_brief = false, is_diverted = false;;) {
        struct batch b;
        bool ok = runner_begin_batch(r, &b);
        if (is_brief) b.stored_bytes_max = 0;
        b.diverts_letters = is_diverted;
        ok = ok && (add(&b, &r->records.at[0], reason) || job_fail(&r->job, "%s", b.error)) &&
             runner_commit_batch(r, &b);
        batch_done(&b);
        if (ok && !r->consumer.cursor.next_part) r->skip_at[0] = 0;
        if (ok) return true;
        if (!is_brief && job_error_is(&r->job, "TOOBIG"))
            is_brief = true;
        else if (!is_diverted && job_error_is(&r->job, "WRONGTYPE"))
            is_diverted = true;
        else
            return false;
    }
}

static bool can_split(const struct runner *r, const struct record *record)
{
    return consumer_level_has_fmt_2(job_map(&r->job)) && record_parts_of(record).count > 1 &&
           !str_equal(record->event, STR("backfill-trimmed"));
}

/* From the next read on, the source gives the record's parts. */
static bool split_record(struct runner *r)
{
    struct batch b;
    bool ok = runner_begin_batch(r, &b);

    b.cursor.next_part = 1;
    ok = ok && runner_commit_batch(r, &b);
    batch_done(&b);
    return ok;
}

static bool skip_record(struct runner *r)
{
    struct consumer *c = &r->consumer;
    const struct record *record = &r->records.at[0];
    bool is_built_in_view = c->kind == CORE_VIEW && c->definition.action != ACTION_FUNCTION;
    char reason[sizeof r->job.error];

    memcpy(reason, r->job.error, sizeof reason);
    if (is_built_in_view) {
        if (commit_dead_letter(r, reason, batch_add_readable_rows)) return true;
        if (job_error_is_transient(&r->job)) return false;
    }
    if (c->kind == CORE_VIEW && can_split(r, record)) return split_record(r);
    if (commit_dead_letter(r, reason, batch_add_dead_letter)) return true;
    /* The old rows cannot be retracted, and a build does not find them. */
    return is_built_in_view && record->before.type && error_is_of_record(&r->job) &&
           view_begin_build(r, &c->cursor, BUILD_FIRST);
}

/* ---- The decision ---- */

bool runner_handle_failing_record(struct runner *r)
{
    struct consumer *c = &r->consumer;
    const struct record *record = &r->records.at[0];
    struct buf position = {0};
    char error[sizeof c->cursor.error], failed_at[sizeof c->cursor.failed_at];

    record_put_position(record, &position);
    snprintf(failed_at, sizeof failed_at, "%.*s", STR_ARG(buf_str(&position)));
    buf_done(&position);
    r->suspects = 0;
    bool skips = ((c->definition.skips_errors || record->whole) && error_is_of_record(&r->job)) ||
                 !strcmp(failed_at, r->skip_at);
    if (skips) return skip_record(r);
    bool is_setup = error_is_of_setup(&r->job);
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
