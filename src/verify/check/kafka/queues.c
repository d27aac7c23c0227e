/* Jobs: records that were committed together with a key, and that a share group has worked on. */
#include "verify/check/kafka/check_internal.h"

#define FAIL(k, ...) kafka_checker_fail(k, (k)->history->queue.log, __VA_ARGS__)

struct fate {   /* of one stored job */
    u32 counts; /* a bit for each delivery count that a member has seen */
    u32 letters;
    bool may_be_accepted;
    const struct kafka_job_ack *confirmed;
};

/* ---- the outbox ---- */

static u32 next_of_key(const struct kafka_queue_history *q, u32 key, u32 offset)
{
    while (offset < q->stored.count && q->jobs.at[q->stored.at[offset].job].key != key) offset++;
    return offset;
}

/* Each key was read before the records, so its list may only be shorter. */
static void check_outbox(struct kafka_checker *k)
{
    const struct kafka_queue_history *q = &k->history->queue;
    u32 next[KAFKA_JOB_KEYS] = {0};
    u8 *is_listed = mem_zalloc(q->jobs.count + 1);

    for (u32 i = 0; i < q->listed.count; i++) {
        u32 job = q->listed.at[i].job, key = q->jobs.at[job].key;
        u32 offset = next_of_key(q, key, next[key]);
        if (is_listed[job]++ || q->jobs.at[job].outcome == KAFKA_JOB_REFUSED)
            FAIL(k, "job %u is in its key twice, or although its transaction was refused", job);
        if (offset == q->stored.count || q->stored.at[offset].job != job)
            FAIL(k, "job %u is next in key %u, but is not that key's next record", job, key);
        next[key] = offset + (offset < q->stored.count);
        k->coverage[KAFKA_COVERED_JOBS]++;
    }
    for (u32 job = 0; job < q->jobs.count; job++)
        if (q->jobs.at[job].outcome == KAFKA_JOB_DONE && q->jobs.at[job].is_early &&
            !is_listed[job])
            FAIL(k, "job %u was committed, but is not in its key", job);
    mem_free(is_listed);
}

/* ---- the share group ---- */

static void note_acks(struct kafka_checker *k, struct fate *fates)
{
    const struct kafka_queue_history *q = &k->history->queue;

    for (const struct kafka_job_ack *a = q->acks.at; a && a < q->acks.at + q->acks.count; a++) {
        if (a->offset >= q->stored.count || a->outcome == KAFKA_JOB_REFUSED) continue;
        struct fate *f = &fates[a->offset];
        f->may_be_accepted |= !a->rejects;
        if (a->outcome != KAFKA_JOB_DONE) continue;
        if (f->confirmed) FAIL(k, "offset %u was finished twice", a->offset);
        f->confirmed = a;
    }
}

static void check_delivery(struct kafka_checker *k, const struct kafka_job_delivery *d,
                           struct fate *f)
{
    const struct kafka_queue_history *q = &k->history->queue;

    if (d->job != q->stored.at[d->offset].job)
        FAIL(k, "a member got job %u at offset %u, which has another", d->job, d->offset);
    else if (!d->count || d->count > q->deliveries_max || f->counts & BIT(d->count))
        FAIL(k, "offset %u was delivered with the count %u, which is wrong", d->offset, d->count);
    else if (f->confirmed && f->confirmed->returned < d->invoked)
        FAIL(k, "offset %u was delivered after it had been finished", d->offset);
    else if (latest_log_time(k, d->returned) < q->jobs.at[d->job].due)
        FAIL(k, "offset %u was delivered before its delay had passed", d->offset);
    else
        f->counts |= BIT(d->count);
    k->coverage[KAFKA_COVERED_REDELIVERIES] += d->count > 1;
}

static void check_end(struct kafka_checker *k, u32 offset, const struct fate *f)
{
    if (f->letters > 1) FAIL(k, "offset %u has %u dead letters", offset, f->letters);
    if (f->confirmed && f->confirmed->rejects != f->letters)
        FAIL(k, "offset %u was %s dead letter", offset,
             f->letters ? "accepted, but has a" : "rejected, but has no");
    if (!f->letters && !f->may_be_accepted)
        FAIL(k, "offset %u is lost: it was not accepted, and has no dead letter", offset);
}

void kafka_check_queue(struct kafka_checker *k)
{
    const struct kafka_queue_history *q = &k->history->queue;
    struct fate *fates = mem_zalloc_array(q->stored.count + 1, sizeof *fates);

    if (q->is_complete) check_outbox(k);
    note_acks(k, fates);
    for (u32 i = 0; i < q->deliveries.count; i++) {
        const struct kafka_job_delivery *d = &q->deliveries.at[i];
        if (d->offset < q->stored.count) check_delivery(k, d, &fates[d->offset]);
    }
    for (u32 i = 0; i < q->letters.count; i++) {
        const struct kafka_dead_letter *letter = &q->letters.at[i];
        if (letter->offset >= q->stored.count) continue;
        fates[letter->offset].letters++;
        if (letter->job != KAFKA_NO_INDEX && letter->job != q->stored.at[letter->offset].job)
            FAIL(k, "the dead letter of offset %u has the value of another job", letter->offset);
        k->coverage[KAFKA_COVERED_DEAD_LETTERS]++;
    }
    for (u32 offset = 0; q->is_complete && offset < q->stored.count; offset++)
        check_end(k, offset, &fates[offset]);
    mem_free(fates);
}
