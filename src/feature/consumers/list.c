/* Q.CONSUMER LIST: the consumers of a keyspace, each with its state and its lag. */
#include "feature/catalogue/request.h"

#include "feature/consumers/consumer.h"
#include "feature/consumers/feature.h"
#include "frontend/redis/dispatch.h"
#include "frontend/redis/object_rights.h"
#include "frontend/redis/rights.h"
#include "model/kv/redis/subscription_commands.h"

#include <stdio.h>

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
static i64 lag_of(struct job *job, struct consumer *c)
{
    struct change_place upto;
    struct record record;
    str records;

    if (!c->cursor.source || consumer_is_inherited(c)) return LAG_UNKNOWN;
    if (c->definition.is_from_topic) return lag_of_topic(job, c);
    while (!consumer_fetch(job, c, c->cursor.source, 1, 0, &upto, &records)) {
        if (!c->cursor.place.hlc || !job_error_is(job, KV_FETCH_HAS_GAP)) return LAG_UNKNOWN;
        c->cursor.place = (struct change_place){0}; /* the runner has moved on meanwhile */
    }
    return records.len && record_take_change(&records, &record) ? age_ms(job, &record) : 0;
}

const char *consumer_state(const struct consumer *c)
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

/* A function chooses the text of its errors, so only a known name is safe to show. */
str consumer_error_name(const char *error)
{
    static const char *const names[] = {"DISKFULL", "FENCED",     "NOAUTH",   "NOFEED",   "NOPERM",
                                        "NOQUORUM", "OOM",        "READONLY", "STALE",    "TOOBIG",
                                        "TOOLATE",  "OVERLOADED", "TRYAGAIN", "WRONGTYPE"};
    str rest = str_of(error), name = str_next_word(&rest);

    for (size_t i = 0; i < ARRAY_LEN(names); i++)
        if (str_equal(name, str_of(names[i]))) return name;
    return error[0] ? STR("ERR") : STR("");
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

static void put_consumer(struct resp_writer *w, const struct consumer *c, i64 lag_ms)
{
    const struct cursor *cursor = &c->cursor;

    resp_map(w, 15);
    put_text(w, "name", c->name);
    put_text(w, "type", str_of(consumer_type_name(c->definition.type)));
    put_text(w, "state", str_of(consumer_state(c)));
    put_text(w, "owner", c->owner);
    resp_bulk_text(w, "options");
    catalogue_reply_options(w, c->definition.options);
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

/* An error and a differing key may quote any data that the consumer's owner can read. */
static bool may_see_details(const struct call *call, const struct core_definition *d)
{
    struct principal *p = redis_principal(call->client);
    struct consumer_definition definition;
    struct problem problem;

    if (redis_user_has(call, (struct data_need){AUTH_READ, .keyspace = STR("")})) return true;
    if (!str_equal(principal_name(p), core_str(&d->owner)) ||
        !consumer_parse(d->text, &definition, &problem))
        return false;
    /* The error may be of an earlier owner. */
    return definition.is_from_topic ||
           redis_user_has(call, (struct data_need){AUTH_READ, definition.prefix,
                                                   .keyspace = definition.source});
}

/* The request's text has the `made` of each consumer whose details the user may see. */
static void hide_details(const struct catalogue_request *r, struct consumer *c)
{
    char name[16];

    for (struct reader shown = reader_of(buf_str(&r->text)); reader_left(&shown);)
        if (reader_u64(&shown) == c->made) return;
    c->cursor.different_key[0] = 0;
    if (!c->cursor.error[0]) return;
    snprintf(name, sizeof name, "%.*s", STR_ARG(consumer_error_name(c->cursor.error)));
    snprintf(c->cursor.error, sizeof c->cursor.error,
             "%s the text is hidden, because this user may not read all keys", name);
}

static bool serve_list(struct catalogue_request *r)
{
    u32 total, count = 0;
    const struct core_definition *const *all = core_definitions(job_map(&r->job), r->keyspace,
                                                                &total);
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
        i64 lag_ms = ok ? lag_of(&r->job, &consumers[i]) : LAG_UNKNOWN;
        /* The source also has nothing if the runner has just committed and acknowledged it. */
        ok = ok && (lag_ms || consumer_read_cursor(&r->job, &consumers[i]));
        hide_details(r, &consumers[i]);
        if (ok) put_consumer(&r->w, &consumers[i], lag_ms);
        consumer_done(&consumers[i]);
    }
    mem_free(consumers);
    return ok;
}

void door_q_consumer_list(struct call *call)
{
    if (call->argc > 3) {
        resp_error(&call->w, "ERR syntax error");
        return;
    }
    if (!catalogue_check_keyspace(call, "consumers need")) return;
    struct catalogue_request *r = catalogue_request_start(call, serve_list);
    const struct core *map = routes_map(call->door->routes);
    u32 count = 0;
    const struct core_definition *const *all = map ? core_definitions(map, r->keyspace, &count)
                                                   : NULL;

    for (u32 i = 0; i < count; i++)
        if (is_consumer_kind(all[i]->kind) && may_see_details(call, all[i]))
            buf_append_u64(&r->text, all[i]->made);
}
