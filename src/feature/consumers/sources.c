/* A runner's source: its subscription to a keyspace, or the partitions of a topic. */
#include "feature/consumers/runner.h"

#include "base/mutant.h"
#include "model/kv/redis/restore_subscriptions.h"

#include <stdio.h>
#include <stdlib.h>

#define ACKNOWLEDGE_MS    1000
#define ACKNOWLEDGE_BYTES (128 * KIB) /* well below the smallest backlog */
#define IDLE_BLOCK_MS     30000
#define LANES_AT_ONCE     32
#define POLL_MIN          NANOS_MS
#define POLL_MAX          (100 * NANOS_MS)

static struct record *add_record(struct records *records)
{
    records->at = mem_grow(records->at, records->count, &records->cap, sizeof *records->at);
    return &records->at[records->count++];
}

/* The replies move out of the job, whose next request would free them. */
static void keep_replies(struct runner *r)
{
    buf_done(&r->records.bytes);
    r->records.bytes = r->job.received;
    r->job.received = (struct buf){0};
}

/* ---- A keyspace ---- */

static void put_field(void *context, str field)
{
    struct commands *words = context;
    struct resp_writer w = {&words->bytes, 2};

    resp_bulk_text(&w, "FIELD");
    resp_bulk(&w, field);
    words->count += 2;
}

static bool subscribe(struct runner *r, u32 source, bool takes_over)
{
    const struct consumer *c = &r->consumer;
    const struct consumer_definition *d = &c->definition;
    struct commands list = {0}, fields = {0};

    if (consumer_each_field(d, put_field, &fields) && !fields.count) put_field(&fields, STR(""));
    struct resp_writer w = commands_begin(&list, 6 + (d->backlog_bytes ? 2u : 0) +
                                                     (takes_over ? 2u : 0) + fields.count);
    resp_bulk_text(&w, "Q.FEED");
    resp_bulk_text(&w, "SUBSCRIBE");
    resp_bulk_text(&w, c->id);
    resp_bulk(&w, d->prefix);
    resp_bulk_text(&w, "OVERFLOW");
    resp_bulk_text(&w, c->kind == CORE_VIEW ? "DROP" : "REFUSE");
    if (d->backlog_bytes) {
        resp_bulk_text(&w, "BACKLOG");
        resp_bulk_integer(&w, (i64)d->backlog_bytes);
    }
    if (takes_over) {
        resp_bulk_text(&w, "FROM");
        resp_bulk_text(&w, c->restored_id);
    }
    buf_append_str(w.out, buf_str(&fields.bytes));
    commands_done(&fields);
    return job_send(&r->job, source, &list);
}

/* An owner who may not fetch is told at once, not with the first change. */
static bool may_fetch(struct runner *r, u32 source)
{
    struct change_place upto;
    str records;

    return consumer_fetch(&r->job, &r->consumer, source, 1, 0, &upto, &records) ||
           job_error_is(&r->job, "TOOLATE");
}

/* The next parts of the first record replace all records. */
static void take_parts(struct runner *r)
{
    struct records *records = &r->records;
    struct record part;

    records->whole = records->at[0];
    records->count = 0;
    struct record_parts parts = record_parts_of(&records->whole);
    while (records->count < r->fetch_count && record_parts_next(&parts, &part))
        if (parts.taken >= r->consumer.cursor.next_part) *add_record(records) = part;
    records->upto = parts.taken == parts.count ? records->whole.place : r->consumer.cursor.place;
}

static bool read_feed(struct runner *r, bool may_wait)
{
    u32 block_ms = !may_wait ? 0 : r->unacknowledged_bytes ? ACKNOWLEDGE_MS : IDLE_BLOCK_MS;
    struct consumer c = r->consumer;
    str rest;

    if (!c.cursor.place.hlc) c.cursor.place.nth = 1; /* a fetch from position 0 reports no gap */
    if (!consumer_fetch(&r->job, &c, c.cursor.source, r->fetch_count, block_ms, &r->records.upto,
                        &rest))
        return false;
    keep_replies(r);
    r->unacknowledged_bytes += rest.len;
    while (rest.len)
        if (!record_take_change(&rest, add_record(&r->records)))
            return job_reply_is_malformed(&r->job);
    if (r->records.count && c.cursor.next_part) take_parts(r);
    return r->records.count || job_sleep(&r->job, POLL_MIN);
}

bool source_acknowledge(struct runner *r)
{
    const struct consumer *c = &r->consumer;
    struct commands list = {0};
    char text[CHANGE_PLACE_TEXT];
    bool is_due = c->cursor.build || r->unacknowledged_bytes >= ACKNOWLEDGE_BYTES ||
                  job_now(&r->job) >= r->acknowledged_at + ACKNOWLEDGE_MS * NANOS_MS;

    if (c->definition.is_from_topic || !r->unacknowledged_bytes || !is_due) return true;
    r->unacknowledged_bytes = 0;
    r->acknowledged_at = job_now(&r->job);
    if (!c->cursor.place.hlc) return true;
    const struct change_place *place = MUTANT(acknowledged_before_commit) ? &r->records.upto
                                                                          : &c->cursor.place;
    COMMANDS_ADD(&list, STR("Q.FEED"), STR("ACK"), str_of(c->id), change_place_print(place, text));
    return job_send(&r->job, c->cursor.source, &list);
}

/* ---- A topic ---- */

static bool add_lanes(struct runner *r)
{
    struct consumer *c = &r->consumer;
    const struct core_keyspace *topic = consumer_find_keyspace(&r->job, c->definition.source, true);

    if (!topic) return false;
    cursor_add_lanes(&c->cursor, topic->part_count);
    if (r->lane_count == c->cursor.lane_count) return true;
    r->lane_count = c->cursor.lane_count;
    r->lanes = mem_resize_array(r->lanes, r->lane_count, sizeof *r->lanes);
    r->is_idle = mem_resize_array(r->is_idle, r->lane_count, sizeof *r->is_idle);
    for (u32 i = 0; i < r->lane_count; i++) {
        r->lanes[i].active_at = job_now(&r->job);
        r->is_idle[i] = false;
    }
    return true;
}

static bool take_lane(struct runner *r, u32 lane, str *rest)
{
    struct lane_state *state = &r->lanes[lane];
    nanos idle = (u64)r->consumer.definition.idle_ms * NANOS_MS;
    i64 count;

    if (!resp_take_number(*rest, '*', &count, rest) ||
        !resp_take_number(*rest, ':', &state->next_offset, rest) ||
        !resp_take_number(*rest, '*', &count, rest))
        return false;
    if (count) state->active_at = job_now(&r->job);
    r->is_idle[lane] = !count && job_now(&r->job) >= state->active_at + idle;
    for (; count > 0; count--)
        if (!record_take_message(rest, lane, add_record(&r->records))) return false;
    return true;
}

/* A lane without an offset begins at the partition's oldest record, which the error names. */
static bool move_to_start(struct runner *r, u32 lane)
{
    i64 *offset = &r->consumer.cursor.lanes[lane].offset;

    if (!job_error_is(&r->job, OUT_OF_RANGE) || *offset != OFFSET_AT_START) return false;
    *offset = strtoll(r->job.error + strlen(OUT_OF_RANGE), NULL, 10);
    return true;
}

static u32 count_until_error(str replies)
{
    u32 count = 0;

    for (size_t len; replies.len && replies.at[0] != '-'; count++) {
        len = resp_value_length(replies);
        replies = str_from(replies.at + len, replies.len - len);
    }
    return count;
}

static bool read_topic(struct runner *r, bool may_wait)
{
    struct commands list = {0};

    if (!add_lanes(r)) return false;
    u32 first = r->next_lane % r->lane_count,
        count = (u32)u64_min(r->lane_count - first, LANES_AT_ONCE);
    for (u32 i = 0; i < r->lane_count; i++) r->lanes[i].next_offset = OFFSET_AT_START;
    for (u32 i = 0; i < count; i++)
        consumer_put_topic_read(&r->consumer, first + i, r->fetch_count, &list);
    if (!job_send(&r->job, r->consumer.keyspace, &list))
        return move_to_start(r, first + count_until_error(r->job.replies));
    str rest = r->job.replies;
    keep_replies(r);
    for (u32 i = 0; i < count; i++)
        if (!take_lane(r, first + i, &rest)) return job_reply_is_malformed(&r->job);
    if (!r->suspects) r->next_lane = first + count;
    r->poll_interval = r->records.count ? 0 : u64_min(2 * r->poll_interval + POLL_MIN, POLL_MAX);
    return r->records.count || job_sleep(&r->job, may_wait ? r->poll_interval : POLL_MIN);
}

/* ---- Either ---- */

bool source_begin(struct runner *r, u32 source, struct cursor *next)
{
    next->source = source;
    next->place = (struct change_place){0};
    next->lane_count = 0;
    if (r->consumer.definition.is_from_topic) return true;
    cursor_add_lanes(next, 1);
    if (r->consumer.definition.publishes_snapshot) cursor_begin_build(next, BUILD_FIRST);
    return subscribe(r, source, false) && may_fetch(r, source);
}

/* A restored topic has its old offsets, and a restored keyspace the changes that were pending. */
bool source_inherit(struct runner *r, u32 source, struct cursor *next)
{
    next->source = source;
    if (next->build) cursor_begin_build(next, BUILD_FIRST); /* an unfinished snapshot */
    if (r->consumer.definition.is_from_topic || subscribe(r, source, true)) return true;
    return job_error_is(&r->job, "NOFEED") &&
           job_fail(&r->job,
                    "NOFEED the source was not restored with this consumer, so the changes "
                    "since the backup are missing");
}

bool source_read(struct runner *r, bool may_wait)
{
    r->records.count = 0;
    return r->consumer.definition.is_from_topic ? read_topic(r, may_wait) : read_feed(r, may_wait);
}

void source_pass_all(const struct runner *r, struct cursor *next)
{
    if (!r->consumer.definition.is_from_topic) next->place = r->records.upto;
    for (u32 i = 0; i < r->lane_count; i++)
        if (r->lanes[i].next_offset != OFFSET_AT_START)
            next->lanes[i].offset = r->lanes[i].next_offset -
                                    (MUTANT(topic_offset_stays_behind) && r->lanes[i].next_offset);
}

bool source_has_lost_records(const struct runner *r)
{
    return job_error_is(&r->job, "TOOLATE") || job_error_is(&r->job, "NOFEED") ||
           job_error_is(&r->job, OUT_OF_RANGE);
}

/* A topic's lanes continue at their oldest records. A keyspace's consumer continues from now. */
bool source_skip_loss(struct runner *r, u32 source, struct cursor *next)
{
    struct consumer *c = &r->consumer;
    struct commands list = {0};

    if (source != next->source) return source_begin(r, source, next);
    for (u32 i = 0; c->definition.is_from_topic && i < next->lane_count; i++) {
        consumer_put_topic_read(c, i, 1, &list);
        if (job_send(&r->job, c->keyspace, &list)) continue;
        if (!job_error_is(&r->job, OUT_OF_RANGE)) return false;
        next->lanes[i].offset = OFFSET_AT_START;
    }
    if (c->definition.is_from_topic) return true;
    COMMANDS_ADD(&list, STR("Q.FEED"), STR("UNSUBSCRIBE"), str_of(c->id));
    return job_send(&r->job, source, &list) && source_begin(r, source, next);
}
