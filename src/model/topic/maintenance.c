/* The TICK entry that the leader proposes by itself. It carries decisions and no settings, so
 * replicas apply it alike whatever settings they have at that moment:
 *
 *     1:u32 | new start offset:u64 | producers idle since before this stamp expire:u64 */
#include "model/topic/topic_internal.h"

#define TICK_MAINTAINS 1

static u64 trim_due_ms(const struct topic *t)
{
    if (u64_min(topic_stable_offset(t), topic_finished_offset(t)) <= t->state.start)
        return TOPIC_UNLIMITED;
    return u64_max(topic_retention_due_ms(t), t->trimmed_at_ms + t->options.upkeep_gap_ms);
}

/* An entry waits a tenth longer than it must, so that it expires many producers at once. */
static u64 producers_due_ms(const struct topic *t)
{
    u64 span_ms = t->settings.producer_expiration_ms;
    u64 oldest_us = t->producers.oldest_us - u64_min(t->producers.oldest_us, t->state.ahead_us);

    if (!t->producers.count) return TOPIC_UNLIMITED;
    return topic_after(topic_after(oldest_us / 1000 + 1, span_ms), span_ms / 10);
}

u64 topic_maintenance_due_us(const struct topic *t)
{
    u64 due_ms = u64_min(trim_due_ms(t), producers_due_ms(t));

    if (topic_aborted_has_before(&t->aborted, t->state.start)) return 0;
    return due_ms > UINT64_MAX / 1000 ? UINT64_MAX : due_ms * 1000;
}

static void encode_tick(u64 start, u64 idle_before_us, struct buf *body)
{
    buf_append_u32(body, TICK_MAINTAINS);
    buf_append_u64(body, start);
    buf_append_u64(body, idle_before_us);
}

void topic_maintenance_find(const struct topic *t, u64 now_us, struct buf *body)
{
    u64 now_ms = now_us / 1000, start = t->state.start, idle_before_us = 0;

    if (trim_due_ms(t) <= now_ms) start = topic_retention_start(t, now_ms);
    if (producers_due_ms(t) <= now_ms)
        idle_before_us = now_us + t->state.ahead_us - t->settings.producer_expiration_ms * 1000;
    if (start > t->state.start || idle_before_us || topic_aborted_has_before(&t->aborted, start))
        encode_tick(start, idle_before_us, body);
}

/* The log's reserve holds few entries, so each must free a file. */
void topic_maintenance_find_space(const struct topic *t, u64 now_us, struct buf *body)
{
    u64 start = topic_retention_start(t, now_us / 1000);

    if (topic_trim_frees_file(t, start)) encode_tick(start, 0, body);
}

u64 topic_maintenance_fetch(const struct topic *t, str body)
{
    struct reader r = reader_of(body);

    if (reader_u32(&r) != TICK_MAINTAINS) return 0;
    u64 ticket = topic_trim_fetch(t, reader_u64(&r));
    if (!reader_u64(&r)) return ticket;
    return u64_max(ticket, topic_rows_fetch(&t->rows, TOPIC_PRODUCER_ROW, t->producers.pass_from,
                                            t->rows.is_paged ? 0 : t->options.producers_max));
}

err topic_maintenance_apply(struct topic *t, str body)
{
    struct reader r = reader_of(body);
    u32 kind = reader_u32(&r);

    if (!kind) { /* the partition's own */
        entry_tells_ahead(body, &t->state.ahead_us);
        return OK;
    }
    if (kind != TICK_MAINTAINS) return ERR_UNSUPPORTED;
    u64 start = u64_min(reader_u64(&r), topic_stable_offset(t));
    u64 idle_before_us = reader_u64(&r);
    if (reader_end(&r)) return ERR_MALFORMED;
    if (start > t->state.start) t->trimmed_at_ms = topic_time_ms(t);
    topic_trim(t, start);
    topic_producers_expire(&t->producers, idle_before_us, hlc_us(t->state.clock));
    return OK;
}
