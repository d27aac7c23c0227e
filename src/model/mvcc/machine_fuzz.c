/* The input is a run of bodies, each len:u8 | kind:u8 | rest. A machine runs each as a write and as
 * a read, and its replies must decode. The whole input also goes to every other decoder. */
#include "model/mvcc/backup.h"
#include "model/mvcc/mvcc_internal.h"
#include "replica/machine/testing/checks.h"

int LLVMFuzzerTestOneInput(const u8 *data, size_t size);

static void decode_as_reply(struct reader body)
{
    struct mvcc_result result;
    struct mvcc_row row;
    struct mvcc_events events;
    struct mvcc_event event;
    struct mvcc_lease_info info;
    struct mvcc_summary summary;
    struct mvcc_alarm alarm;
    struct mvcc_hash hash;
    struct mvcc_records records;
    u64 compacted;
    str key;

    for (struct reader results = body; mvcc_result_next(&results, &result);)
        while (mvcc_row_next(&result.rows, &row)) continue;
    if (!mvcc_events_decode(body, &events))
        while (mvcc_event_next(&events.events, &event)) continue;
    if (!mvcc_lease_info_decode(body, &info))
        while (mvcc_key_next(&info.keys, &key)) continue;
    if (!mvcc_summary_decode(body, &summary))
        while (mvcc_alarm_next(&summary.alarms, &alarm)) continue;
    if (!mvcc_hash_decode(body, &hash, &compacted)) assert(hash.resume.len <= reader_left(&body));
    if (!mvcc_records_decode(body, &records)) assert(records.bytes.len <= reader_left(&body));
}

static void decode_as_stored(str input)
{
    struct mvcc_state state;
    struct mvcc_key_row row;
    struct mvcc_change change;
    struct buf again = {0};
    enum backup_item item;

    if (!mvcc_key_row_decode(input, &row)) {
        mvcc_key_row_encode(&row, &again);
    } else if (input.len && !mvcc_state_decode(input, &state)) {
        mvcc_state_encode(&state, &again);
    } else if (!mvcc_change_decode(STR("twelve bytes"), input, &change)) {
        mvcc_change_encode(&change, &again);
        buf_append_str(&again, change.row.value);
    }
    assert(!again.len || str_equal(buf_str(&again), input));
    buf_done(&again);
    for (u32 type = MVCC_RECORD_STATE; type <= MVCC_RECORD_KEY; type++) {
        struct backup_row record = {
            .type = (u8)type, .key = {input.at, input.len % 9}, .value = input};
        (void)mvcc_backup_format.inspect(&record, STR(""), &item);
    }
}

static void apply(struct machine *m, struct machine_checks *checks, const struct entry *e,
                  struct buf *out)
{
    struct machine_work work;

    buf_clear(out);
    do {
        err failed = m->ops->apply(m, e, 0, out);
        assert(!failed);
    } while (m->ops->long_entries->works(m, &work));
    machine_check_entry(m, checks);
}

static void check_reply(str bytes)
{
    struct mvcc_reply reply;
    err bad = mvcc_reply_decode(bytes, &reply);

    assert(!bad);
    decode_as_reply(reply.body);
}

static void run_body(struct machine *m, struct machine_checks *checks, str body)
{
    struct entry e = {
        .op = ENTRY_COMMAND, .hlc = machine_clock_hlc(m) + hlc_from_us(MICROS_SEC), .body = body};
    struct buf out = {0}, tick = {0};
    bool need_tick;

    err failed = m->ops->read(m, &e, hlc_us(e.hlc), 0, &out, &need_tick);
    assert(!failed);
    check_reply(buf_str(&out));
    if (!m->ops->requests.newer(m, &e, &out)) {
        apply(m, checks, &e, &out);
        check_reply(buf_str(&out));
    }
    m->ops->maintenance->find(m, &(struct machine_look){hlc_us(e.hlc), 60 * NANOS_SEC, false, true},
                              &tick);
    apply(m, checks, &(struct entry){.op = ENTRY_TICK, .hlc = e.hlc + 1, .body = buf_str(&tick)},
          &out);
    buf_done(&out);
    buf_done(&tick);
}

int LLVMFuzzerTestOneInput(const u8 *data, size_t size)
{
    struct kvs_image *image = kvs_image_new();
    struct kvs *kvs = kvs_memory_open(image);
    struct store *store = store_new(
        kvs, &(struct store_options){.part = 3, .by_key = true, .memory_bytes_max = 64 * MIB});
    struct machine *m = mvcc_machine_new(store, &(struct mvcc_options){100, 1});
    struct machine_checks checks = {0};
    struct buf body = {0};

    decode_as_reply(reader_of(str_from(data, size)));
    decode_as_stored(str_from(data, size));
    for (struct reader r = reader_of(str_from(data, size)); mvcc_has_more(&r);) {
        buf_clear(&body);
        buf_append_u8(&body, MVCC_FORMAT);
        buf_append_str(&body, reader_str(&r, reader_u8(&r)));
        run_body(m, &checks, buf_str(&body));
    }
    buf_done(&body);
    m->ops->free(m);
    store_free(store);
    kvs->ops->close(kvs);
    kvs_image_free(image);
    return 0;
}
