/* Writes a queue's dead records to the group's dead-letter topic, exactly once. The queue logs each
 * batch before it is written, with a producer id and a sequence. So any broker can write it again, and
 * the dead-letter topic stores it once. Without such a topic, the records are dropped. */
#include "frontend/kafka/share/share_internal.h"

#include "model/core/residency.h"
#include "model/topic/committed.h"
#include "wire/kafka/compression.h"

#include <inttypes.h>
#include <stdio.h>

#define WRITERS_MAX   64
#define BATCHES_MAX   10000 /* of one writer; the next reads the settings again */
#define WARN_EVERY    (60 * NANOS_SEC)
#define WARNING_LASTS (3 * SHARE_SWEEP_EVERY) /* in the status; each sweep renews it */

struct writer { /* call->state */
    struct list link;
    u64 part;
    str group;
    struct share_settings settings;
    struct share_dead_step step;
    struct share_dead_letters letters; /* that the queue has logged */
    struct buf batch;
    u32 batches;

    /* The record that a letter copies, and the memory that it borrows from. */
    struct kafka_record original;
    struct buf fetched, scratch;
};

static void warn(struct kafka_call *call, const char *why)
{
    const struct self *self = call->frontend->self;
    struct kafka_shares *all = call->frontend->shares;
    const struct writer *w = call->state;

    buf_clear(&all->warning);
    buf_printf(
        &all->warning,
        "the dead letters of share group %.*s wait, and will stop its deliveries: topic %s %s",
        STR_ARG(kafka_group_quoted(call, w->group)), w->settings.dead_topic, why);
    all->warning_ends_at = self->now + WARNING_LASTS;
    if (self->now < all->warn_at) return;
    all->warn_at = self->now + WARN_EVERY;
    env_log(self->env, LOG_WARN, "%.*s", STR_ARG(buf_str(&all->warning)));
}

/* The sweep begins again. */
static void give_up(struct kafka_call *call, const char *why)
{
    if (why) warn(call, why);
    kafka_finish(call);
}

/* ---- A batch ---- */

static void add_header(struct kafka_record *record, struct buf *headers, const char *name,
                       str value)
{
    kafka_header_append(headers, str_of(name), value);
    record->header_count++;
}

static void add_number(struct kafka_record *record, struct buf *headers, const char *name,
                       u64 value)
{
    char text[24];

    (void)snprintf(text, sizeof text, "%" PRIu64, value);
    add_header(record, headers, name, str_of(text));
}

/* `original` has no key and no value if they are not copied. */
static void make_batch(struct kafka_call *call, const struct core_part *source,
                       struct kafka_record original)
{
    struct writer *w = call->state;
    const struct share_dead_letters *d = &w->letters;
    const struct core_keyspace *topic = core_keyspace(kafka_map(call->frontend), source->keyspace);
    struct kafka_batch_builder builder = {
        .header = {.producer_id = (i64)d->producer_id, .base_sequence = (i32)d->sequence}};
    struct buf headers = {0};

    for (u32 i = 0; i < d->count; i++) {
        struct kafka_record letter = {i, (i64)(node_time_us(call->frontend->node) / 1000),
                                      original.key, .value = original.value};
        buf_clear(&headers);
        add_header(&letter, &headers, "__dlq.errors.topic", core_str(&topic->name));
        add_number(&letter, &headers, "__dlq.errors.partition",
                   (u64)core_topic_partition_index(source));
        add_number(&letter, &headers, "__dlq.errors.offset", d->first + i);
        add_header(&letter, &headers, "__dlq.errors.group", w->group);
        add_number(&letter, &headers, "__dlq.errors.delivery.count", d->deliveries);
        add_header(&letter, &headers, "__dlq.errors.message",
                   d->was_rejected ? STR("the consumer has rejected the record")
                                   : STR("the record has reached the limit of deliveries"));
        letter.headers = buf_str(&headers);
        kafka_batch_add(&builder, &letter);
    }
    buf_clear(&w->batch);
    kafka_batch_finish(&builder, &w->batch);
    buf_done(&headers);
}

static void take_step(struct kafka_call *call, enum share_dead_outcome outcome);

static void on_produced(struct kafka_call *call, void *context, const struct kafka_reply *reply)
{
    const struct writer *w = context;
    struct topic_reply said;
    enum kafka_error error = kafka_decode_topic_reply(reply, &said);

    if (!error && !said.produced.is_duplicate)
        call->frontend->shares->dead_letters += w->letters.count;
    if (!error || said.status == TOPIC_OUT_OF_SEQUENCE)
        take_step(call, error ? SHARE_DEAD_REFUSED : SHARE_DEAD_WRITTEN);
    else
        give_up(call, NULL);
}

/* A copy that is too large for the topic is left out, or it would stop the queue. */
static void produce(struct kafka_call *call, void *context)
{
    struct writer *w = context;
    const struct core *map = kafka_map(call->frontend);
    const struct core_part *source = map ? core_part(map, w->part) : NULL;
    struct coordinator_partition key = coordinator_partition_of(w->letters.topic,
                                                                w->letters.partition);
    const struct core_part *target = share_find_part(map, &key);

    if (!source || (!target && kafka_map_may_be_old(call->frontend))) {
        give_up(call, NULL);
    } else if (!target) {
        take_step(call, SHARE_DEAD_REFUSED);
    } else {
        const struct core_keyspace *topic = core_keyspace(map, target->keyspace);
        make_batch(call, source, w->original);
        if (w->batch.len > core_topic_batch_bytes_max(map, topic))
            make_batch(call, source, (struct kafka_record){0});
        kafka_batch_shrink(&w->batch, core_topic_codec(map, topic), &(size_t){KAFKA_SHRINK_BUDGET});
        struct topic_produce write = {
            buf_str(&w->batch), (i64)(node_time_us(call->frontend->node) / 1000),
            .log_append_time = !node_knows_time(call->frontend->node) ||
                               core_topic_setting(map, topic, CORE_TOPIC_LOG_APPEND_TIME)};
        kafka_write(
            call, target->id,
            kafka_topic_body(call, &(struct topic_request){TOPIC_PRODUCE, .produce = write}),
            on_produced, w);
    }
}

/* Runs on a worker, because the batch may be compressed. A record that has been deleted meanwhile is
 * not found, and gets its letter without a copy. */
static void find_original(void *context)
{
    struct writer *w = context;
    struct kafka_record record;
    struct kafka_records records;
    struct kafka_batch batch;
    struct topic_reply said;

    if (topic_reply_decode(buf_str(&w->fetched), &said) || said.status) return;
    struct topic_committed visible = topic_committed_of(&said.fetched);
    if (topic_committed_next(&visible, &batch) &&
        !kafka_records_open(&batch, KAFKA_RECORDS_BYTES_MAX, &w->scratch, &records))
        while (kafka_records_next(&records, &record))
            if ((u64)record.offset == w->letters.first) w->original = record;
    topic_committed_done(&visible);
}

static void on_fetched(struct kafka_call *call, void *context, const struct kafka_reply *reply)
{
    struct writer *w = context;
    struct topic_reply said;

    if (kafka_decode_topic_reply(reply, &said) && said.status != TOPIC_BEFORE_START) {
        give_up(call, NULL);
        return;
    }
    buf_clear(&w->fetched);
    buf_append_str(&w->fetched, reply->bytes);
    kafka_run_job(call, find_original, produce, w);
}

/* ---- The queue's side ---- */

static void on_logged(struct kafka_call *call, void *context, const struct kafka_reply *reply)
{
    struct writer *w = context;
    struct topic_reply said;
    enum kafka_error error = kafka_decode_topic_reply(reply, &said);

    share_dead_letters_read(&said.share, &w->letters);
    w->original = (struct kafka_record){0};
    struct topic_request fetch = {TOPIC_FETCH,
                                  .fetch = {w->letters.first, .flags = TOPIC_AT_LEAST_ONE}};
    if (w->settings.policy.flags & SHARE_READ_COMMITTED) fetch.fetch.flags |= TOPIC_READ_COMMITTED;
    if (error || !w->letters.count || ++w->batches > BATCHES_MAX)
        give_up(call, NULL);
    else if (w->settings.copies_dead && w->letters.count == 1)
        kafka_read(call, w->part, KAFKA_LEASE_READ, kafka_topic_body(call, &fetch), on_fetched, w);
    else
        produce(call, w);
}

/* Each step offers a new producer id, so no id is ever used with two sequences that begin at 0. */
static void log_step(struct kafka_call *call, i64 spare_id)
{
    struct writer *w = call->state;
    const struct core *map = kafka_map(call->frontend);
    const struct core_part *source = map ? core_part(map, w->part) : NULL;
    str name = str_of(w->settings.dead_topic);
    const struct core_keyspace *topic = source && name.len ? core_topic_named(map, name) : NULL;

    if (spare_id < 0 || !source) {
        give_up(call, NULL);
    } else if (name.len && !topic) {
        give_up(call, "does not exist");
    } else if (topic && topic->id == source->keyspace) {
        give_up(call, "is their source, so each letter would be delivered and die again");
    } else if (topic && !core_topic_setting(map, topic, CORE_TOPIC_DEAD_LETTER_ENABLE)) {
        give_up(call, "lacks errors.deadletterqueue.group.enable=true");
    } else if (topic && !core_may_flow(core_keyspace(map, source->keyspace), topic)) {
        give_up(call, "is not within the residency of their source");
    } else {
        w->step.next = (struct share_dead_letters){.producer_id = (u64)spare_id};
        if (topic) {
            mem_copy(w->step.next.topic, topic->topic_id.bytes, sizeof w->step.next.topic);
            w->step.next.partition = (u32)core_topic_partition_index(source) % topic->part_count;
            w->step.next.count = w->settings.copies_dead ? 1 : SHARE_DEAD_LETTERS_MAX;
        }
        struct topic_request write = {TOPIC_DEAD_LETTERS, .share = {w->group, .dead = w->step}};
        kafka_write(call, w->part, kafka_topic_body(call, &write), on_logged, w);
    }
}

static void take_step(struct kafka_call *call, enum share_dead_outcome outcome)
{
    struct writer *w = call->state;

    call->deadline = call->frontend->self->now + KAFKA_REQUEST_TIME;
    w->step = (struct share_dead_step){(u8)outcome, w->letters.producer_id,
                                       .sequence = w->letters.sequence};
    kafka_take_producer_id(call, log_step);
}

static void on_config(struct kafka_call *call, void *context, const struct kafka_reply *reply)
{
    struct writer *w = context;
    struct coordinator_reply said;
    struct coordinator_share share;
    const struct core *map = kafka_map(call->frontend);
    const struct core_part *source = map ? core_part(map, w->part) : NULL;

    /* A restore brings the group's record after its queues. Without the settings in it, dead records
     * would be dropped. */
    if (!source || reply->error || coordinator_reply_decode(reply->bytes, &said) ||
        !coordinator_share_next(&said.body, &share) ||
        !coordinator_set_topic(share.topics,
                               core_keyspace(map, source->keyspace)->topic_id.bytes)) {
        give_up(call, NULL);
        return;
    }
    w->settings = share_settings_of(share.settings);
    take_step(call, SHARE_DEAD_UNKNOWN);
}

static void release(struct kafka_call *call)
{
    struct writer *w = call->state;

    list_remove(&w->link);
    buf_done(&w->batch);
    buf_done(&w->fetched);
    buf_done(&w->scratch);
}

bool share_write_dead_letters(struct kafka_frontend *f, u64 part, str group)
{
    static const struct kafka_handler handler = {.state_bytes = sizeof(struct writer),
                                                 .release = release};
    u32 running = 0;

    LIST_EACH(link, &f->shares->writers)
    {
        const struct writer *w = CONTAINER_OF(link, struct writer, link);
        if (w->part == part && str_equal(w->group, group)) return true;
        running++;
    }
    if (running == WRITERS_MAX) return false;
    struct kafka_call *call = kafka_background_call(f, &handler);
    struct writer *w = call->state;
    struct coordinator_request read = {COORDINATOR_SHARE_CONFIG, .group = group};

    *w = (struct writer){.part = part, .group = kafka_copy_str(&call->arena, group)};
    list_push(&f->shares->writers, &w->link);
    if (kafka_group_submit(call, KAFKA_GROUP_READ, &read, on_config, w)) kafka_finish(call);
    return true;
}
