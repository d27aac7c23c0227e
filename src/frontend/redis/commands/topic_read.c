/* Q.TOPIC READ topic partition offset [COUNT count]: one fetch at the leader, filtered as a
 * read_committed consumer filters it. */
#include "frontend/redis/commands/topic.h"

#include "frontend/redis/audit_data.h"
#include "model/topic/committed.h"

#define FETCH_BYTES     (256 * KIB)
#define REPLY_BYTES_MAX MIB /* a reply takes no further record beyond this */

enum { TOPIC_AT = 2, PARTITION_AT, OFFSET_AT, OPTIONS_AT };

struct reading { /* the slot's state */
    u64 offset;  /* of the next record */
    u64 wanted, found;
    u32 topic;
};

static void put_nullable(struct resp_writer *w, str bytes)
{
    if (bytes.at)
        resp_bulk(w, bytes);
    else
        resp_null(w);
}

static void put_record(struct resp_writer *w, struct kafka_record record)
{
    str name, value;

    resp_array(w, 5);
    resp_integer(w, record.offset);
    resp_integer(w, record.timestamp);
    put_nullable(w, record.key);
    put_nullable(w, record.value);
    resp_array(w, 2 * (size_t)record.header_count);
    while (kafka_header_next(&record.headers, &name, &value)) {
        resp_bulk(w, name);
        put_nullable(w, value);
    }
}

/* False: the reply is full. */
static bool put_batch(struct reading *reading, struct kafka_records *records, struct resp_writer *w)
{
    struct kafka_record record;

    while (kafka_records_next(records, &record)) {
        if ((u64)record.offset < reading->offset) continue;
        if (reading->found == reading->wanted || w->out->len >= REPLY_BYTES_MAX) return false;
        put_record(w, record);
        reading->found++;
        reading->offset = (u64)record.offset + 1;
    }
    return true;
}

/* False: a batch cannot be read. */
static bool put_records(struct reading *reading, struct topic_fetched fetched,
                        struct resp_writer *w)
{
    struct topic_committed committed = topic_committed_of(&fetched);
    struct kafka_records records;
    struct kafka_batch batch;
    struct buf scratch = {0};
    bool has_room = true, is_readable = true;

    while (has_room && is_readable && topic_committed_next(&committed, &batch)) {
        is_readable = !kafka_records_open(&batch, KAFKA_RECORDS_BYTES_MAX, &scratch, &records);
        has_room = is_readable && put_batch(reading, &records, w);
    }
    if (has_room) reading->offset = u64_max(reading->offset, fetched.next_offset);
    topic_committed_done(&committed);
    buf_done(&scratch);
    return is_readable;
}

static void put_reply(struct reading *reading, str bytes, struct resp_writer *w)
{
    struct buf records = {0};
    struct topic_reply said;
    u8 status = topic_reply_decode(bytes, &said) ? TOPIC_UNREADABLE : said.status;

    if (!status && !put_records(reading, said.fetched, &(struct resp_writer){&records, w->proto}))
        status = TOPIC_UNREADABLE;
    if (status == TOPIC_BEFORE_START || status == TOPIC_BEYOND_END) {
        resp_errorf(w,
                    "ERR the offset is out of range: the partition starts at %lu and ends at %lu",
                    said.offsets.start, said.offsets.end);
    } else if (status) {
        redis_topic_put_refusal(status, w);
    } else {
        resp_array(w, 2);
        resp_integer(w, (i64)reading->offset);
        resp_array(w, reading->found);
        buf_append_str(w->out, buf_str(&records));
    }
    buf_done(&records);
}

static void finish(struct slot *s, const struct gateway_reply *reply)
{
    const struct reading *reading = s->state;
    struct buf out = {0};

    if (reply->failed || reply->outcome.kind)
        buf_append_str(&out, reply->bytes);
    else
        put_reply(s->state, reply->bytes, &(struct resp_writer){&out, s->client->settings.proto});
    if (reading->found) redis_audit_topic_read(s->client, reading->topic);
    redis_slot_answer(s, buf_str(&out));
    buf_done(&out);
}

/* False: the error is written. */
static bool read_arguments(struct call *call, struct reading *out)
{
    i64 offset, count = INT64_MAX;

    if (call->argc != OPTIONS_AT &&
        (call->argc != OPTIONS_AT + 2 || !str_is_word(call->argv[OPTIONS_AT], "count"))) {
        resp_error(&call->w, "ERR syntax error");
        return false;
    }
    if (!str_to_i64(call->argv[OFFSET_AT], &offset) || offset < 0 ||
        (call->argc > OPTIONS_AT &&
         (!str_to_i64(call->argv[OPTIONS_AT + 1], &count) || count < 1))) {
        resp_error(&call->w, "ERR value is not an integer or out of range");
        return false;
    }
    *out = (struct reading){.offset = (u64)offset, .wanted = (u64)count};
    return true;
}

void door_q_topic_read(struct call *call)
{
    const struct core_keyspace *topic = redis_topic_find(call->client, KAFKA_OP_READ,
                                                         call->argv[TOPIC_AT], &call->w);
    const struct core_part *p =
        topic ? redis_topic_partition(topic, call->argv[PARTITION_AT], &call->w) : NULL;
    struct reading reading;
    struct buf body = {0};

    if (!p || !read_arguments(call, &reading)) return;
    reading.topic = topic->id;
    topic_request_encode(
        &(struct topic_request){TOPIC_FETCH,
                                .fetch = {reading.offset, FETCH_BYTES,
                                          .flags = TOPIC_READ_COMMITTED | TOPIC_AT_LEAST_ONE}},
        &body);
    struct slot *s = redis_topic_ask(
        call, p,
        &(struct entry){.apply_ver = ENTRY_APPLY_VER, .op = ENTRY_COMMAND, .body = buf_str(&body)},
        finish);
    if (s) {
        *(struct reading *)redis_slot_state(s, sizeof reading) = reading;
        redis_slot_hold(s); /* so a connection has one such reply in memory at a time */
    }
    buf_done(&body);
}
