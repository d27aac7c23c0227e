/* Q.CONSUMER LIST: the consumers of a keyspace, each with its state and its lag. */
#include "frontend/redis/consumers/request.h"

#include "frontend/redis/dispatch.h"

#define LAG_UNKNOWN (-1)

static i64 age_ms(const struct job *job, const struct record *r)
{
    i64 age = job_time_ms(job) - r->time_ms;

    return age > 0 ? age : 1;
}

static i64 lag_of_topic(struct job *job, const struct consumer *c)
{
    const struct core_keyspace *topic = consumer_find_keyspace(job, c->definition.source, true);
    struct commands list = {0};
    struct record record;
    i64 lag = 0, number;

    for (u32 i = 0; topic && i < topic->part_count; i++) consumer_put_topic_read(c, i, 1, &list);
    if (!topic || !job_send(job, c->keyspace, &list)) return LAG_UNKNOWN;
    for (str rest = job->replies; rest.len;) {
        if (!resp_take_number(rest, '*', &number, &rest) ||
            !resp_take_number(rest, ':', &number, &rest) ||
            !resp_take_number(rest, '*', &number, &rest) ||
            (number && !record_take_message(&rest, 0, &record)))
            return LAG_UNKNOWN;
        if (number && age_ms(job, &record) > lag) lag = age_ms(job, &record);
    }
    return lag;
}

/* The age of the oldest record that the consumer has not processed. */
static i64 lag_of(struct job *job, const struct consumer *c)
{
    struct change_place upto;
    struct record record;
    str records;

    if (!c->cursor.source || consumer_is_inherited(c)) return LAG_UNKNOWN;
    if (c->definition.is_from_topic) return lag_of_topic(job, c);
    if (!consumer_fetch(job, c, c->cursor.source, 1, 0, &upto, &records)) return LAG_UNKNOWN;
    return records.len && record_take_change(&records, &record) ? age_ms(job, &record) : 0;
}

static const char *state_of(const struct consumer *c)
{
    const struct consumer_requests *asked = &c->definition.controls.requests;
    const struct cursor *cursor = &c->cursor;

    if (!c->owner.len) return "restored";
    if (c->definition.controls.is_paused) return "paused";
    if (cursor->stopped_epoch == c->epoch) return "stopped";
    if (cursor->error[0]) return "retrying";
    if (!cursor->source || consumer_is_inherited(c)) return "starting";
    if (cursor->build == BUILD_FIRST) return "building";
    if (cursor->build == BUILD_REPLACE || asked->rebuilds != cursor->served.rebuilds)
        return "rebuilding";
    return asked->verifications != cursor->served.verifications ? "verifying" : "running";
}

static void put_text(struct resp_writer *w, const char *name, str value)
{
    resp_bulk_text(w, name);
    resp_bulk(w, value);
}

static void put_number(struct resp_writer *w, const char *name, i64 value, bool is_known)
{
    resp_bulk_text(w, name);
    if (is_known)
        resp_integer(w, value);
    else
        resp_null(w);
}

static void put_options(struct resp_writer *w, str options)
{
    size_t count = 0;
    str option;

    for (struct reader r = reader_of(options); consumer_next_option(&r, &option);) count++;
    resp_bulk_text(w, "options");
    resp_array(w, count);
    for (struct reader r = reader_of(options); consumer_next_option(&r, &option);)
        resp_bulk(w, option);
}

static void put_consumer(struct resp_writer *w, const struct consumer *c, i64 lag_ms)
{
    const struct cursor *cursor = &c->cursor;

    resp_map(w, 15);
    put_text(w, "name", c->name);
    put_text(w, "type", str_of(consumer_type_name(c->definition.type)));
    put_text(w, "state", str_of(state_of(c)));
    put_text(w, "owner", c->owner);
    put_options(w, c->definition.options);
    put_text(w, "subscription", c->definition.is_from_topic ? STR("") : str_of(c->id));
    put_number(w, "lag-ms", lag_ms, lag_ms != LAG_UNKNOWN);
    put_number(w, "processed", (i64)cursor->processed, true);
    put_number(w, "dead-letters", (i64)cursor->dead_letters, true);
    put_number(w, "late-records", (i64)cursor->late_records, true);
    put_number(w, "watermark", cursor->watermark_ms, cursor->watermark_ms != TIME_NONE);
    put_text(w, "error", str_of(cursor->error));
    put_text(w, "failed-at", str_of(cursor->failed_at));
    put_number(w, "differences", cursor->differences, cursor->differences != NEVER_VERIFIED);
    put_text(w, "different-key", str_of(cursor->different_key));
}

static bool serve_list(struct consumer_request *r)
{
    u32 total, count = 0;
    const struct core_definition *const *all = core_definitions(job_map(&r->job), r->keyspace, &total);
    struct consumer *consumers = mem_zalloc_array(total + 1, sizeof *consumers);
    bool ok = true;

    for (u32 i = 0; i < total; i++) {
        if (!is_consumer_kind(all[i]->kind) ||
            (r->name.len && !str_equal(r->name, core_str(&all[i]->name))))
            continue;
        if (!consumer_init(&consumers[count++], all[i])) consumer_done(&consumers[--count]);
    }
    resp_array(&r->w, count);
    for (u32 i = 0; i < count; i++) {
        ok = ok && consumer_read_cursor(&r->job, &consumers[i]);
        if (ok) put_consumer(&r->w, &consumers[i], lag_of(&r->job, &consumers[i]));
        consumer_done(&consumers[i]);
    }
    mem_free(consumers);
    return ok;
}

void door_q_consumer_list(struct call *call)
{
    if (call->argc > 3)
        resp_error(&call->w, "ERR syntax error");
    else
        (void)consumer_request_start(call, serve_list);
}
