/* The input is a run of steps, each action:u8 | len:u8 | bytes. A machine takes the bytes as an
 * entry, a read, a batch or a marker, while it compacts, expires and restarts. Its replies must
 * decode, and a restart must give the same state. The whole input also goes to every other decoder. */
#include "model/topic/backup.h"
#include "model/topic/delayed.h"
#include "model/topic/testing/fixture.h"

int LLVMFuzzerTestOneInput(const u8 *data, size_t size);

static void decode_as_stored(str input)
{
    struct fixture *f = fixture_new(1, (struct topic_options){0});
    struct topic_request request;
    struct topic_reply reply;
    struct topic_producer_info info;

    if (!topic_request_decode(input, &request)) {
        topic_request_encode(&request, &f->body);
    } else if (!f->m->ops->state_decode(f->m, input) && input.len) {
        f->m->ops->state_encode(f->m, &f->body);
    }
    assert(!f->body.len || str_equal(buf_str(&f->body), input));
    if (!topic_reply_decode(input, &reply) && !reply.status && reply.kind == TOPIC_PRODUCERS)
        while (topic_producer_info_next(&reply.producers, &info)) continue;
    struct backup_row row = {.type = TOPIC_RECORD_PRODUCER, .value = input};
    for (const char *kind = "aopqrs"; *kind; kind++) {
        const u8 key[9] = {(u8)*kind, [7] = 1};
        row.key = str_from(key, sizeof key);
        (void)topic_backup_format.inspect(&row, STR(""), &(enum backup_item){0});
    }
    struct topic_queue queue = {0};
    delayed_read_index(&queue, input);
    mem_free(queue.pages);
    segments_set_note(f->rig->segments, str_from(input.at, input.len % SEGMENT_NOTE_BYTES_MAX));
    err e = f->m->ops->state_decode(f->m, STR(""));
    assert(!e);
    fixture_free(f);
}

/* A well-formed batch: four bytes choose the header, and every further two a record. */
static void produce(struct fixture *f, u64 serial, struct reader r)
{
    struct kafka_record records[128];
    struct kafka_batch header = {.attributes = (i16)(reader_u8(&r) % KAFKA_COMPRESSIONS)};
    u32 count = 0;

    if (serial) header.attributes |= KAFKA_BATCH_TRANSACTIONAL;
    header.producer_id = reader_u8(&r) % 6 - 1;
    header.producer_epoch = (i16)(reader_u8(&r) % 3);
    header.base_sequence = reader_u8(&r);
    for (const u8 *at; (at = reader_take(&r, 2)); count++)
        records[count] = (struct kafka_record){.timestamp = at[1] ? (i64)f->now_ms - at[1] : -1,
                                               .key = at[0] ? str_from(at, 1) : (str){0},
                                               .value = at[1] % 2 ? str_from(at, 2) : (str){0}};
    fixture_send(f, (struct topic_produce){.log_append_time = count % 5 == 0, .serial = serial},
                 header, records, count);
}

static void mark(struct fixture *f, u64 serial, struct reader r)
{
    struct topic_marker marker = {reader_u8(&r) % 5u, .serial = serial};

    marker.epoch = reader_u8(&r) % 3;
    marker.commits = reader_u8(&r) % 2;
    fixture_mark(f, marker);
}

/* False: the entry is one that stops a replica. */
static bool run_step(struct fixture *f, u8 action, str bytes)
{
    struct topic_request request;
    struct topic_reply reply;

    switch (action % 8) {
    case 0: return !fixture_apply(f, ENTRY_TICK, bytes);
    case 1:
        /* The invariants assume that a load comes from a backup. */
        f->checks.is_off |= !topic_request_decode(bytes, &request) && request.kind == TOPIC_LOAD;
        if (fixture_apply(f, ENTRY_COMMAND, bytes)) return false;
        break;
    case 2:
        if (action < 128)
            fixture_read(f, bytes);
        else
            fixture_fetch(f, bytes.len, 200, TOPIC_READ_COMMITTED | TOPIC_AT_LEAST_ONE);
        break;
    case 3:
        fixture_restart(f);
        f->term++;
        if (action >= 128) f->apply_ver = ENTRY_APPLY_VER_3;
        return true;
    case 4: fixture_run(f, 3, bytes.len); return true;
    case 5: mark(f, action / 32, reader_of(bytes)); break;
    default: produce(f, action / 32, reader_of(bytes)); break;
    }
    err e = topic_reply_decode(buf_str(&f->reply), &reply);
    assert(!e && reply.offsets.start <= reply.offsets.stable);
    assert(reply.offsets.stable <= reply.offsets.end);
    return true;
}

int LLVMFuzzerTestOneInput(const u8 *data, size_t size)
{
    struct topic_options options = {.producers_max = 3,
                                    .aborted_max = 3,
                                    .page_rows = 1,
                                    .compaction_keys = 4,
                                    .upkeep_gap_ms = 1};
    struct fixture *f = fixture_new(1, options);
    struct reader r = reader_of(str_from(data, size));

    f->settings.compacts = true;
    f->settings.retention_ms = 400;
    f->settings.segment_ms = f->settings.delete_retention_ms = 10;
    f->settings.producer_expiration_ms = 300;
    fixture_configure(f);
    for (u32 steps = 0; steps < 40; steps++) {
        u8 action = reader_u8(&r);
        str bytes = reader_str(&r, reader_u8(&r));
        if (r.bad || !run_step(f, action, bytes)) break;
    }
    fixture_free(f);
    decode_as_stored(str_from(data, size));
    return 0;
}
