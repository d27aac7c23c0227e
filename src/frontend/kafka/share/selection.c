/* Decides what each acquired offset is: a record to deliver, a delayed one, nothing (a marker, an
 * aborted or a compacted record), or beyond what has been read. */
#include "frontend/kafka/share/share_internal.h"

#include "base/mutant.h"
#include "model/topic/committed.h"

struct selection {
    struct share_part *part;
    u64 now_us;
    struct reader ranges;
    struct share_acquired range; /* what is left of the current one; empty after the last */
    struct share_acquired run;   /* of delivered records, not yet listed */
    /* Beyond the last range: the first offset without a verdict, and how many more may be deferred. */
    u64 ahead;
    u32 ahead_left;
};

static void end_run(struct selection *s)
{
    if (s->run.first < s->run.end) share_acquired_append(&s->run, &s->part->delivered);
}

/* Takes the offsets below `end` off the current range. */
static void advance(struct selection *s, u64 end)
{
    s->range.first = end;
    if (s->range.first == s->range.end && !share_acquired_next(&s->ranges, &s->range))
        s->range.first = s->range.end = UINT64_MAX;
}

static void judge_below(struct selection *s, u64 offset, enum share_verdict verdict, u64 due_us)
{
    while (s->range.first < offset) {
        u64 end = u64_min(offset, s->range.end);
        share_ack_append(&(struct share_ack){s->range.first, end, (u8)verdict, due_us},
                         &s->part->verdicts);
        advance(s, end);
    }
}

static u64 due_us_of(const struct kafka_record *record)
{
    u64 delay_ms;

    if (!kafka_record_delay(record, &delay_ms) || !delay_ms || record->timestamp < 0) return 0;
    return (u64_min((u64)record->timestamp, KAFKA_DELAY_MS_MAX << 4) + delay_ms) * 1000;
}

/* If an entry with verdicts is due anyway, it also passes the gaps and the delayed records that follow
 * the acquired offsets. So a long run of them takes few rounds, however few records a fetch wants. */
static void look_ahead(struct selection *s, u64 offset, u64 due_us)
{
    struct buf *verdicts = &s->part->verdicts;

    if (!verdicts->len) s->ahead_left = 0;
    if (!s->ahead_left) return;
    if (offset > s->ahead)
        share_ack_append(&(struct share_ack){s->ahead, offset, .verdict = SHARE_SKIP}, verdicts);
    if (due_us)
        share_ack_append(&(struct share_ack){offset, offset + 1, SHARE_DEFER, due_us}, verdicts);
    s->ahead = offset + 1;
    s->ahead_left = due_us ? s->ahead_left - 1 : 0;
}

/* Returns whether the offset is delivered. */
static bool take(struct selection *s, u64 offset, u64 due_us)
{
    if (due_us <= s->now_us || MUTANT(queue_delay_ignored)) due_us = 0;
    judge_below(s, offset, SHARE_SKIP, 0);
    if (offset >= s->ahead) look_ahead(s, offset, due_us);
    if (offset != s->range.first) return false;
    if (due_us) {
        s->part->has_deferred = true;
        judge_below(s, offset + 1, SHARE_DEFER, due_us);
        return false;
    }
    if (s->run.end != offset || s->run.deliveries != s->range.deliveries) {
        end_run(s);
        s->run = (struct share_acquired){offset, .deliveries = s->range.deliveries};
    }
    s->run.end = offset + 1;
    advance(s, offset + 1);
    return true;
}

static bool keeps(void *selection, const struct kafka_record *record)
{
    return take(selection, (u64)record->offset, due_us_of(record));
}

/* The response gets only the delivered records. A batch that cannot be read here is sent whole, and
 * the client reports it. */
static void take_batch(struct selection *s, const struct kafka_batch *batch, struct buf *scratch)
{
    struct buf *out = &s->part->records;
    size_t before = out->len;
    u32 kept;

    if (kafka_batch_filter(batch, scratch, out, &kept, keeps, s) == OK) {
        if (!kept) buf_truncate(out, before);
        return;
    }
    for (i64 at = batch->base_offset; at <= kafka_batch_last_offset(batch); at++)
        take(s, (u64)at, 0);
    if (s->run.end > (u64)batch->base_offset) buf_append_str(out, batch->bytes);
}

void share_select(struct share_part *p, u64 now_us)
{
    struct selection s = {p, now_us, reader_of(buf_str(&p->acquired)),
                          .ahead_left = SHARE_LOOK_AHEAD};
    struct reader fetches = reader_of(buf_str(&p->fetches));
    struct buf scratch = {0};
    struct topic_reply said;
    struct kafka_batch batch;

    for (struct reader r = s.ranges; share_acquired_next(&r, &s.range);) s.ahead = s.range.end;
    p->has_deferred = false;
    share_acquired_next(&s.ranges, &s.range);
    for (str bytes; coordinator_list_next(&fetches, &bytes) && !topic_reply_decode(bytes, &said);) {
        struct topic_committed visible = topic_committed_of(&said.fetched);
        while (topic_committed_next(&visible, &batch)) take_batch(&s, &batch, &scratch);
        topic_committed_done(&visible);
    }
    end_run(&s);
    judge_below(&s, p->read_end, SHARE_SKIP, 0);
    judge_below(&s, UINT64_MAX, SHARE_RETURN, 0);
    if (p->read_end > s.ahead) look_ahead(&s, p->read_end, 0);
    buf_done(&scratch);
}
