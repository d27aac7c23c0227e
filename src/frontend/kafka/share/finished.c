/* Every second a broker tells its partitions how far the groups of retain-for have got: a consumer
 * group by its committed offset, and a share group by the oldest unfinished record of its queue.
 *
 * A group without a position has finished nothing. After any error the partition keeps its last
 * report, so a failure can only delay a deletion. */
#include "base/bytes.h"
#include "base/mutant.h"
#include "frontend/kafka/brokers.h"
#include "frontend/kafka/share/share_internal.h"
#include "model/core/retain_for.h"

#define REPORT_EVERY NANOS_SEC
#define STEP_TIME    (2 * NANOS_SEC)
#define NO_POSITION  UINT64_MAX

struct partition_survey {
    struct topic_survey *topic;
    u64 id;
    u64 *positions; /* of each group; NULL: another broker has the partition */
    struct topic_finished finished;
};

struct group_survey {
    struct topic_survey *topic;
    str name;
};

struct topic_survey { /* in the call's arena, because the map may change */
    struct topic_survey *next;
    u64 hash, since;
    struct group_survey *groups;
    struct partition_survey *partitions;
    u32 group_count, partition_count;
    bool has_failed;
};

struct survey { /* call->state */
    struct topic_survey *topics;
};

/* ---- The partitions ---- */

static void ask(struct kafka_call *call, struct partition_survey *p, u8 kind, kafka_reply_fn done)
{
    call->deadline = call->frontend->self->now + STEP_TIME;
    kafka_read(call, p->id, KAFKA_LEASE_READ,
               kafka_topic_body(call, &(struct topic_request){.kind = kind}), done, p);
}

static void on_reported(struct kafka_call *call, void *context, const struct kafka_reply *reply)
{
    (void)call, (void)context, (void)reply; /* the next survey finds a report that is missing */
}

static void on_described(struct kafka_call *call, void *context, const struct kafka_reply *reply)
{
    const struct partition_survey *p = context;
    const struct topic_request report = {TOPIC_FINISHED, .finished = p->finished};
    struct topic_reply said;

    if (kafka_decode_topic_reply(reply, &said) ||
        mem_equal(&said.stats.finished, &p->finished, sizeof p->finished))
        return;
    call->deadline = call->frontend->self->now + STEP_TIME;
    kafka_write(call, p->id, kafka_topic_body(call, &report), on_reported, NULL);
}

/* An offset beyond the end is no proof that the group has read anything. */
static void on_queues(struct kafka_call *call, void *context, const struct kafka_reply *reply)
{
    struct partition_survey *p = context;
    const struct topic_survey *t = p->topic;
    struct share_summary queue;
    struct topic_reply said;

    if (kafka_decode_topic_reply(reply, &said)) return;
    while (share_summary_next(&said.share, &queue))
        for (u32 g = 0; g < t->group_count; g++)
            if (str_equal(queue.group, t->groups[g].name))
                p->positions[g] = u64_min(p->positions[g], queue.start);
    p->finished = (struct topic_finished){t->hash, .offset = NO_POSITION};
    for (u32 g = MUTANT(retention_forgets_first_group); g < t->group_count; g++) {
        u64 offset = p->positions[g] > said.offsets.end ? 0 : p->positions[g];
        if (offset < p->finished.offset) p->finished = (struct topic_finished){t->hash, offset, g};
    }
    ask(call, p, TOPIC_DESCRIBE, on_described);
}

static void ask_partitions(struct kafka_call *call)
{
    const struct survey *survey = call->state;

    for (struct topic_survey *t = survey->topics; t; t = t->next)
        for (u32 i = 0; !t->has_failed && i < t->partition_count; i++)
            if (t->partitions[i].positions) ask(call, &t->partitions[i], TOPIC_QUEUES, on_queues);
    kafka_then(call, kafka_finish);
}

/* ---- The coordinator ---- */

static void on_offsets(struct kafka_call *call, void *context, const struct kafka_reply *reply)
{
    const struct group_survey *group = context;
    struct topic_survey *t = group->topic;
    struct kafka_group_answer a = kafka_group_answer_of(call, group->name, reply);
    struct coordinator_offset o;

    if (a.error) t->has_failed = true;
    while (!a.error && coordinator_offset_next(&a.reply.body, &o)) {
        u32 index = MUTANT(retention_mixes_partitions) ? 0 : get_u32be(o.partition.index);
        if (index < t->partition_count && t->partitions[index].positions && o.offset >= 0 &&
            o.map_epoch >= t->since)
            t->partitions[index].positions[group - t->groups] = (u64)o.offset;
    }
}

static void ask_coordinator(struct kafka_call *call, struct topic_survey *t, str partitions)
{
    for (u32 g = 0; g < t->group_count; g++) {
        const struct coordinator_request fetch = {COORDINATOR_FETCH, t->groups[g].name, .epoch = -1,
                                                  .fetch.partitions = partitions};
        if (kafka_group_submit(call, KAFKA_GROUP_READ, &fetch, on_offsets, &t->groups[g]))
            t->has_failed = true;
    }
}

/* ---- A survey ---- */

static struct topic_survey *add_topic(struct kafka_call *call, const struct core_keyspace *k)
{
    struct survey *survey = call->state;
    struct topic_survey *t = kafka_alloc(call, 1, sizeof *t);

    *t = (struct topic_survey){survey->topics, core_retain_for_hash(k), k->topic_since,
                               .partition_count = k->part_count};
    survey->topics = t;
    while (core_retain_for_group(k, t->group_count).len) t->group_count++;
    t->groups = kafka_alloc(call, t->group_count, sizeof *t->groups);
    t->partitions = kafka_alloc(call, t->partition_count, sizeof *t->partitions);
    for (u32 g = 0; g < t->group_count; g++)
        t->groups[g] = (struct group_survey){
            t, kafka_copy_str(&call->arena, core_retain_for_group(k, g))};
    return t;
}

static void survey_topic(struct kafka_call *call, const struct core *map,
                         const struct core_keyspace *k)
{
    struct kafka_frontend *f = call->frontend;
    struct topic_survey *t = NULL;
    struct buf set = {0};

    for (u32 i = 0; i < k->part_count; i++) {
        if (kafka_broker_of(f, k->parts[i]) != f->self->identity.node) continue;
        if (!t) t = add_topic(call, k);
        u64 *positions = kafka_alloc(call, t->group_count, sizeof *positions);
        for (u32 g = 0; g < t->group_count; g++) positions[g] = NO_POSITION;
        t->partitions[i] = (struct partition_survey){t, k->parts[i]->id, .positions = positions};
        struct coordinator_partition key = kafka_partition_key(k, (i32)i);
        buf_append(&set, &key, sizeof key);
    }
    if (t && core_coordinator(map)) ask_coordinator(call, t, buf_str(&set));
    buf_done(&set);
}

static void release(struct kafka_call *call)
{
    call->frontend->shares->report_at = call->frontend->self->now + REPORT_EVERY;
}

static void turn(struct kafka_frontend *f)
{
    static const struct kafka_handler handler = {.state_bytes = sizeof(struct survey),
                                                 .release = release};
    const struct core_keyspace *k;
    struct kafka_call *call = NULL;

    if (f->self->now < f->shares->report_at) return;
    const struct core *map = kafka_map(f);
    for (u32 at = 0; map && (k = core_topic_next(map, &at));) {
        if (!k->texts[CORE_RETAIN_FOR].len) continue;
        if (!call) call = kafka_background_call(f, &handler);
        call->deadline = f->self->now + STEP_TIME;
        survey_topic(call, map, k);
    }
    f->shares->report_at = call ? NANOS_NEVER : f->self->now + REPORT_EVERY;
    if (call) kafka_then(call, ask_partitions);
}

/* It needs no deadline, because the sweep of transactions wakes the loop every second. */
const struct kafka_service kafka_finished_service = {.turn = turn};
