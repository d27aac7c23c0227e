/* The tombstones of a flush. The keyspace has forgotten its keys, so the runner finds the keys in the
 * topic. The cursor stays before the flush meanwhile. A repeated tombstone is therefore harmless, and
 * the progress needs only memory. */
#include "feature/consumers/runner.h"

#include "model/consumer/tombstones.h"
#include "model/core/topics.h"
#include "model/topic/participant.h"

#include <stdlib.h>

#define RECORDS_AT_ONCE 1000
#define ENDS_AT         " and ends at "

static bool read_page(struct runner *r, u32 partition, i64 offset)
{
    struct commands list = {0};

    COMMANDS_ADD(&list, STR("Q.TOPIC"), STR("READ"), r->consumer.definition.topic,
                 NUMBER_STR(partition), NUMBER_STR(offset), STR("COUNT"),
                 NUMBER_STR(RECORDS_AT_ONCE));
    return job_send(&r->job, r->consumer.keyspace, &list);
}

/* Only the error of a read names the bounds. */
static bool read_bounds(struct runner *r, u32 partition, i64 *start, i64 *end)
{
    char *rest;

    if (read_page(r, partition, TOPIC_BARRIER_OFFSET)) return job_reply_is_malformed(&r->job);
    if (!job_error_is(&r->job, OUT_OF_RANGE)) return false;
    *start = strtoll(r->job.error + strlen(OUT_OF_RANGE), &rest, 10);
    if (!str_begins(str_of(rest), STR(ENDS_AT))) return job_reply_is_malformed(&r->job);
    *end = strtoll(rest + strlen(ENDS_AT), NULL, 10);
    return true;
}

/* The owner needs no right to read the topic, and learns nothing from these requests. */
bool runner_await_appends(struct runner *r)
{
    const struct core *map = job_map(&r->job);
    const struct core_keyspace *topic = map ? core_topic_named(map, r->consumer.definition.topic)
                                            : NULL;
    u32 count = topic ? topic->part_count : 0;
    bool ok = true;

    job_disconnect(&r->job);
    r->job.user = (str){0};
    for (u32 i = 0; ok && i < count; i++) ok = read_bounds(r, i, &(i64){0}, &(i64){0});
    job_disconnect(&r->job);
    r->job.user = r->consumer.owner;
    r->has_appended_all = ok;
    return ok;
}

static bool sweep_page(struct runner *r, u32 partition, i64 *offset)
{
    struct commands effects = {0};
    i64 count, next;
    str rest;

    if (!read_page(r, partition, *offset))
        return job_error_is(&r->job, OUT_OF_RANGE) &&
               job_fail(&r->job, "TRYAGAIN the topic has deleted its oldest records");
    if (!resp_take_number(r->job.replies, '*', &count, &rest) ||
        !resp_take_number(rest, ':', &next, &rest) || !resp_take_number(rest, '*', &count, &rest) ||
        !tombstones_put(&r->consumer.definition, partition, rest, &effects))
        return job_reply_is_malformed(&r->job);
    if (effects.count && !runner_commit(r, &effects, &r->consumer.cursor)) return false;
    if (next == *offset) return job_fail(&r->job, "TRYAGAIN the topic has an open transaction");
    *offset = next;
    return true;
}

bool runner_sweep_topic(struct runner *r)
{
    const struct core_keyspace *topic = consumer_find_keyspace(&r->job,
                                                               r->consumer.definition.topic, true);
    struct sweep *s = &r->sweep;

    if (!topic) return false;
    if (s->topic != topic->id || s->count != topic->part_count) {
        mem_free(s->offsets);
        *s = (struct sweep){topic->id, topic->part_count,
                            mem_zalloc_array(topic->part_count, sizeof *s->offsets)};
    }
    for (u32 i = 0; i < s->count; i++) {
        i64 start = 0, end = 0;
        if (!read_bounds(r, i, &start, &end)) return false;
        if (s->offsets[i] < start) s->offsets[i] = start;
        while (s->offsets[i] < end)
            if (!sweep_page(r, i, &s->offsets[i])) return false;
    }
    return true;
}
