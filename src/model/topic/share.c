/* See share.h. */
#include "model/topic/request.h"

static bool has_more(const struct reader *r) { return !r->bad && reader_left(r); }

static u8 read_below(struct reader *r, u32 end)
{
    u8 value = reader_u8(r);

    r->bad |= value >= end;
    return value;
}

void share_ack_append(const struct share_ack *ack, struct buf *out)
{
    buf_append_u64(out, ack->first);
    buf_append_u64(out, ack->end);
    buf_append_u8(out, ack->verdict);
    if (ack->verdict == SHARE_DEFER) buf_append_u64(out, ack->due_us);
}

bool share_ack_next(struct reader *acks, struct share_ack *out)
{
    if (!has_more(acks)) return false;
    out->first = reader_u64(acks);
    out->end = reader_u64(acks);
    out->verdict = read_below(acks, SHARE_VERDICTS);
    out->due_us = out->verdict == SHARE_DEFER ? reader_u64(acks) : 0;
    return !acks->bad;
}

void share_acquired_append(const struct share_acquired *range, struct buf *out)
{
    buf_append_u64(out, range->first);
    buf_append_u64(out, range->end);
    buf_append_u16(out, range->deliveries);
}

bool share_acquired_next(struct reader *r, struct share_acquired *out)
{
    if (!has_more(r)) return false;
    out->first = reader_u64(r);
    out->end = reader_u64(r);
    out->deliveries = reader_u16(r);
    return !r->bad;
}

void share_dead_letters_append(const struct share_dead_letters *d, struct buf *out)
{
    buf_append(out, d->topic, sizeof d->topic);
    buf_append_u32(out, d->partition);
    buf_append_u64(out, d->producer_id);
    buf_append_u32(out, d->sequence);
    buf_append_u64(out, d->first);
    buf_append_u32(out, d->count);
    buf_append_u16(out, d->deliveries);
    buf_append_u8(out, d->was_rejected);
}

void share_dead_letters_read(struct reader *r, struct share_dead_letters *out)
{
    const u8 *topic = reader_take(r, sizeof out->topic);

    *out = (struct share_dead_letters){.partition = reader_u32(r)};
    if (topic) mem_copy(out->topic, topic, sizeof out->topic);
    out->producer_id = reader_u64(r);
    out->sequence = reader_u32(r);
    out->first = reader_u64(r);
    out->count = reader_u32(r);
    out->deliveries = reader_u16(r);
    out->was_rejected = read_below(r, 2);
    r->bad |= out->count > SHARE_DEAD_LETTERS_MAX || out->producer_id > INT64_MAX;
}

void share_summary_append(const struct share_summary *s, struct buf *out)
{
    buf_append_u32(out, (u32)s->group.len);
    buf_append_str(out, s->group);
    buf_append_u64(out, s->start);
    buf_append_u64(out, s->depth);
    buf_append_u64(out, s->locked);
    buf_append_u64(out, s->delayed);
    buf_append_u64(out, s->dead);
}

bool share_summary_next(struct reader *r, struct share_summary *out)
{
    if (!has_more(r)) return false;
    out->group = reader_str(r, reader_u32(r));
    out->start = reader_u64(r);
    out->depth = reader_u64(r);
    out->locked = reader_u64(r);
    out->delayed = reader_u64(r);
    out->dead = reader_u64(r);
    return !r->bad;
}

/* ---- Requests ---- */

void share_request_encode(u8 kind, const struct share_request *r, struct buf *out)
{
    buf_append_u32(out, (u32)r->group.len);
    buf_append_str(out, r->group);
    if (kind == TOPIC_SHARE) {
        const struct share_policy *policy = &r->delivery.policy;
        buf_append_u64(out, r->delivery.member);
        buf_append_u8(out, policy->flags);
        buf_append_u16(out, policy->deliveries_max);
        buf_append_u32(out, policy->lock_ms);
        buf_append_u32(out, policy->window);
        buf_append_u64(out, policy->initial);
        buf_append_u32(out, r->delivery.acquire_max);
        buf_append_str(out, r->delivery.acks);
    } else if (kind == TOPIC_DEAD_LETTERS) {
        buf_append_u8(out, r->dead.outcome);
        buf_append_u64(out, r->dead.producer_id);
        buf_append_u32(out, r->dead.sequence);
        share_dead_letters_append(&r->dead.next, out);
    } else if (kind == TOPIC_RESET_QUEUE) {
        buf_append_u64(out, r->start);
    }
}

static bool do_ascend(str acks)
{
    struct reader r = reader_of(acks);
    struct share_ack ack;

    for (u64 end = 0; share_ack_next(&r, &ack); end = ack.end)
        if (ack.first < end || ack.first >= ack.end) return false;
    return !r.bad;
}

static void decode_delivery(struct reader *r, struct share_delivery *out)
{
    out->member = reader_u64(r);
    out->policy.flags = read_below(r, SHARE_FLAGS_END);
    out->policy.deliveries_max = reader_u16(r);
    out->policy.lock_ms = reader_u32(r);
    out->policy.window = reader_u32(r);
    out->policy.initial = reader_u64(r);
    out->acquire_max = reader_u32(r);
    out->acks = reader_str(r, reader_left(r));
    r->bad |= !out->member || out->policy.window > SHARE_WINDOW_MAX || !do_ascend(out->acks);
}

void share_request_decode(u8 kind, struct reader *r, struct share_request *out)
{
    out->group = reader_str(r, reader_u32(r));
    r->bad |= out->group.len > SHARE_GROUP_BYTES_MAX || (!out->group.len && kind != TOPIC_QUEUES);
    if (kind == TOPIC_SHARE) {
        decode_delivery(r, &out->delivery);
    } else if (kind == TOPIC_DEAD_LETTERS) {
        out->dead.outcome = read_below(r, SHARE_DEAD_OUTCOMES);
        out->dead.producer_id = reader_u64(r);
        out->dead.sequence = reader_u32(r);
        share_dead_letters_read(r, &out->dead.next);
    } else if (kind == TOPIC_RESET_QUEUE) {
        out->start = reader_u64(r);
    }
}
