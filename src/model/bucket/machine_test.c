#include "model/bucket/testing/fixture.h"

#include "base/hex.h"
#include "base/testing/test.h"
#include "model/bucket/backup.h"
#include "storage/store/testing/lost_rows.h"

enum { DELAY_US = 900 * 1000 * 1000, CHUNKED_BYTES = 5000, UNKNOWN = 99 };

#define ID(n) ((struct object_id){{(n)}})
#define KEY   STR("k")

static struct fixture fixture, *const f = &fixture;
static struct buf record_bytes, blob_bytes, list_bytes, text;

static int set_up(void **state)
{
    (void)state;
    fixture_init(f);
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    fixture_done(f);
    buf_done(&record_bytes);
    buf_done(&blob_bytes);
    buf_done(&list_bytes);
    buf_done(&text);
    return 0;
}

#define RUN_FRESH(name) cmocka_unit_test_setup_teardown(bucket__##name, set_up, tear_down)

/* The name is KEY and the epoch is 1, unless the request has others. */
static enum bucket_status ask(struct fixture *at, struct bucket_request r)
{
    if (!r.name.at) r.name = KEY;
    if (!r.epoch) r.epoch = 1;
    str body = fixture_encode(at, &r);
    CHECK(machine_covers(at->m, &(struct entry){.op = ENTRY_COMMAND, .body = body}));
    CHECK_OK(bucket_op_is_read(r.op) ? fixture_read(at, body)
                                     : fixture_apply(at, ENTRY_COMMAND, body));
    return fixture_status(at);
}

#define ASK_AT(at, ...) ask(at, (struct bucket_request){.op = __VA_ARGS__})
#define ASK(...)        ASK_AT(f, __VA_ARGS__)
#define MUST(...)       CHECK_EQ(ASK(__VA_ARGS__), BUCKET_OK)

static str encoded_record(struct object_record object)
{
    buf_clear(&record_bytes);
    object_record_append(&object, &record_bytes);
    return buf_str(&record_bytes);
}

static str record(const char *etag)
{
    return encoded_record(
        (struct object_record){.etag = str_of(etag), .headers = STR("h"), .tags = STR("t")});
}

static str inline_blob(const char *data)
{
    buf_clear(&blob_bytes);
    blob_record_append(&(struct blob_record){.is_inline = true, .data = str_of(data)}, &blob_bytes);
    return buf_str(&blob_bytes);
}

static str chunked_blob(void)
{
    struct buf chunks = {0};

    blob_chunk_append((struct blob_chunk){7, CHUNKED_BYTES - 1}, &chunks);
    blob_chunk_append((struct blob_chunk){8, 1}, &chunks);
    buf_clear(&blob_bytes);
    blob_record_append(&(struct blob_record){.key = {0xaa, [31] = 0xbb},
                                             .code = {4, 2},
                                             .cell_bytes = 4096,
                                             .first_number = 9,
                                             .chunks = buf_str(&chunks)},
                       &blob_bytes);
    buf_done(&chunks);
    return buf_str(&blob_bytes);
}

static void begin(u8 id) { MUST(BUCKET_BEGIN_BLOB, .id = ID(id), .blob = chunked_blob()); }

static enum bucket_status commit(u8 id)
{
    return ASK(BUCKET_PUT, .id = ID(id), .blob = chunked_blob(), .record = record("chunked"));
}

static void put(const char *name, u8 id, const char *data)
{
    MUST(BUCKET_PUT, .name = str_of(name), .id = ID(id), .blob = inline_blob(data),
         .record = record(data));
}

static u64 state_of(u8 id)
{
    enum bucket_status status = ASK(BUCKET_GET_BLOB, .id = ID(id));

    CHECK(status == BUCKET_OK || status == BUCKET_NO_BLOB);
    return status ? UNKNOWN : f->reply.number;
}

static struct object_record get(u8 flags)
{
    struct object_record object;

    MUST(BUCKET_GET, .flags = flags);
    CHECK(object_record_decode(f->reply.record, &object));
    return object;
}

static struct bucket_counts counts_of(const struct fixture *at)
{
    struct bucket_counts counts;

    CHECK(bucket_machine_counts(at->m, &counts));
    return counts;
}

/* The reply's listing: NAME for an object, NAME* for a prefix, NAME:ID for an upload or a blob. */
static str entries_of(const struct fixture *at)
{
    struct reader r = reader_of(at->reply.list);
    struct bucket_entry e;

    buf_clear(&text);
    while (bucket_entry_next(&r, &e)) {
        buf_printf(&text, "%s%.*s%s", text.len ? " " : "", STR_ARG(e.name), e.is_prefix ? "*" : "");
        if (e.id.bytes[0]) buf_printf(&text, ":%u", e.id.bytes[0]);
    }
    CHECK(!r.bad);
    return buf_str(&text);
}

/* The reply's parts, as NUMBER:BLOB:SIZE. */
static str parts(void)
{
    struct reader r = reader_of(f->reply.list);
    struct part_record p;

    buf_clear(&text);
    while (part_record_next(&r, &p))
        buf_printf(&text, "%s%u:%u:%u", text.len ? " " : "", p.number, p.blob.bytes[0],
                   (u32)p.size);
    CHECK(!r.bad);
    return buf_str(&text);
}

static str due(void)
{
    MUST(BUCKET_LIST_GARBAGE, .name = STR(""), .delay_us = DELAY_US);
    return entries_of(f);
}

static void make_dead(u8 id)
{
    begin(id);
    MUST(BUCKET_ABANDON_BLOB, .id = ID(id));
}

static void note_loss(struct fixture *at)
{
    struct buf tick = {0};

    at->m->ops->loss.note(at->m, 1, &tick);
    CHECK(tick.len);
    CHECK_OK(fixture_apply(at, ENTRY_TICK, buf_str(&tick)));
    buf_done(&tick);
}

/* ---- Blobs ---- */

TEST(bucket, blob_goes_from_pending_to_live_to_dead_to_unknown)
{
    CHECK_EQ(commit(1), BUCKET_NOT_PENDING);
    CHECK_EQ(ASK(BUCKET_BEGIN_BLOB, .id = ID(1), .blob = inline_blob("x")), BUCKET_MALFORMED);
    CHECK_EQ(state_of(1), UNKNOWN);
    begin(1);
    CHECK_EQ(ASK(BUCKET_FORGET_BLOB, .id = ID(1)), BUCKET_NO_BLOB);
    CHECK_EQ(state_of(1), BLOB_PENDING);

    CHECK_EQ(commit(1), BUCKET_OK);
    CHECK_EQ(get(BUCKET_WITH_BLOB).size, CHUNKED_BYTES);
    CHECK(str_equal(f->reply.blob, chunked_blob()));
    f->now_us += DELAY_US;
    for (u32 op = BUCKET_BEGIN_BLOB; op <= BUCKET_FORGET_BLOB; op++) {
        CHECK(ASK((u8)op, .id = ID(1), .blob = chunked_blob()) != BUCKET_OK);
        CHECK_EQ(state_of(1), BLOB_LIVE);
    }

    MUST(BUCKET_DELETE);
    CHECK_EQ(ASK(BUCKET_GET), BUCKET_NO_OBJECT);
    CHECK_EQ(state_of(1), BLOB_DEAD);
    f->now_us += DELAY_US - 5;
    CHECK_STR(due(), "");
    CHECK_EQ(f->reply.number, 5);
    f->now_us += 5;
    CHECK_STR(due(), "k:1");
    MUST(BUCKET_FORGET_BLOB, .id = ID(1));
    CHECK_EQ(state_of(1), UNKNOWN);
    CHECK_EQ(f->m->ops->bytes(f->m), 0);
}

TEST(bucket, expired_blob_is_never_published)
{
    begin(1);
    f->now_us += DELAY_US;
    CHECK_STR(due(), "k:1");
    MUST(BUCKET_EXTEND_BLOB, .id = ID(1), .blob = chunked_blob());
    f->now_us += DELAY_US - 1;
    MUST(BUCKET_EXPIRE_BLOB, .id = ID(1), .delay_us = DELAY_US);
    CHECK_EQ(state_of(1), BLOB_PENDING);
    f->now_us++;
    MUST(BUCKET_EXPIRE_BLOB, .id = ID(1), .delay_us = DELAY_US);

    const u8 ops[] = {BUCKET_PUT, BUCKET_APPEND, BUCKET_BEGIN_BLOB, BUCKET_EXTEND_BLOB,
                      BUCKET_RESTORE_BLOB};
    for (size_t i = 0; i < ARRAY_LEN(ops); i++) {
        CHECK_EQ(ASK(ops[i], .id = ID(1), .blob = chunked_blob(), .record = record("e")),
                 BUCKET_NOT_PENDING);
        CHECK_EQ(state_of(1), BLOB_DEAD);
    }
    CHECK_EQ(ASK(BUCKET_GET), BUCKET_NO_OBJECT);
}

TEST(bucket, replaced_blob_dies_and_an_inline_body_leaves_no_garbage)
{
    put("k", 1, "small");
    begin(2);
    CHECK_EQ(commit(2), BUCKET_OK);
    CHECK_EQ(counts_of(f).garbage, 0);
    get(BUCKET_WITH_BLOB);
    CHECK(str_equal(f->reply.blob, chunked_blob()));

    put("k", 3, "again");
    CHECK_EQ(state_of(2), BLOB_DEAD);
    CHECK_EQ(counts_of(f).garbage, 1);
    CHECK_EQ(get(BUCKET_WITH_BLOB).version.bytes[0], 3);
    CHECK(str_equal(f->reply.blob, inline_blob("again")));
}

TEST(bucket, hold_restarts_the_delay_of_dead_blobs_only)
{
    const struct object_id ids[] = {{{1}}, {{3}}, {{4}}};

    make_dead(1);
    make_dead(2);
    begin(3);
    f->now_us += DELAY_US;
    CHECK_EQ(ASK(BUCKET_HOLD_BLOBS, .list = str_from(ids, sizeof ids - 1)), BUCKET_MALFORMED);
    MUST(BUCKET_HOLD_BLOBS, .list = str_from(ids, sizeof ids));
    CHECK_STR(due(), "k:2 k:3");
    f->now_us += DELAY_US;
    CHECK_STR(due(), "k:1 k:2 k:3");
}

TEST(bucket, hold_all_keeps_what_dies_after_its_start)
{
    make_dead(1);
    f->now_us++;
    MUST(BUCKET_HOLD_ALL, .number = 77, .delay_us = DELAY_US);
    make_dead(2);
    begin(3);
    f->now_us += DELAY_US;
    MUST(BUCKET_HOLD_ALL, .number = 77, .delay_us = DELAY_US);
    CHECK_STR(due(), "k:1 k:3");

    for (u64 id = 1; id <= 8; id++) { /* more than the state has slots for */
        f->now_us++;
        MUST(BUCKET_HOLD_ALL, .number = id, .delay_us = DELAY_US);
    }
    CHECK_STR(due(), "k:1 k:3");
    f->now_us += DELAY_US;
    CHECK_STR(due(), "k:1 k:2 k:3");
    f->now_us++;
    MUST(BUCKET_HOLD_ALL, .number = 78, .delay_us = DELAY_US);
    CHECK_STR(due(), "k:1 k:2 k:3");
}

TEST(bucket, the_short_delay_spares_uploads_and_held_blobs)
{
    const struct object_id held = {{2}};

    make_dead(1);
    make_dead(2);
    begin(3);
    f->now_us++;
    MUST(BUCKET_HOLD_BLOBS, .list = str_from(&held, sizeof held));
    MUST(BUCKET_HOLD_ALL, .number = 77, .delay_us = DELAY_US);
    make_dead(4);
    f->now_us += DELAY_US / 2;
    MUST(BUCKET_LIST_GARBAGE, .name = STR(""), .delay_us = DELAY_US, .number = DELAY_US / 4);
    CHECK_STR(entries_of(f), "k:1");
}

TEST(bucket, usage_follows_the_changes_on_both_sides_of_its_scan)
{
    static const char names[] = "abcdefgh";
    u64 bytes = UINT64_MAX;

    for (u32 i = 0; bytes == UINT64_MAX; i++) {
        for (u32 n = 0; n < 8; n++)
            MUST(BUCKET_PUT, .name = str_from(names + n, 1), .id = ID(1),
                 .blob = inline_blob(i % 2 ? "x" : "yz"), .record = record("e"));
        CHECK_OK(f->m->ops->usage(f->m, 1, &bytes));
    }
    for (u32 n = 1; n < 8; n++) MUST(BUCKET_DELETE, .name = str_from(names + n, 1));
    MUST(BUCKET_PUT, .name = STR("a"), .id = ID(1), .blob = inline_blob("12345"),
         .record = record("e"));
    CHECK_OK(f->m->ops->usage(f->m, 0, &bytes));
    CHECK_EQ(bytes, 1 + 5);
}

/* ---- Objects ---- */

static enum bucket_status put_if(u8 condition, str expected)
{
    return ASK(BUCKET_PUT, .condition = condition, .expected = expected, .id = ID(1),
               .blob = inline_blob("x"), .record = record("e"));
}

TEST(bucket, write_checks_its_condition)
{
    CHECK_EQ(put_if(BUCKET_IF_PRESENT, STR("")), BUCKET_NO_OBJECT);
    CHECK_EQ(put_if(BUCKET_IF_ETAG, STR("e")), BUCKET_NO_OBJECT);
    CHECK_EQ(put_if(BUCKET_IF_ABSENT, STR("")), BUCKET_OK);
    CHECK_EQ(put_if(BUCKET_IF_ABSENT, STR("")), BUCKET_CONDITION_FAILED);
    CHECK_EQ(put_if(BUCKET_IF_PRESENT, STR("")), BUCKET_OK);
    CHECK_EQ(put_if(BUCKET_IF_ETAG, STR("e")), BUCKET_OK);
    CHECK_EQ(put_if(BUCKET_IF_VERSION, object_id_str(&ID(2))), BUCKET_CONDITION_FAILED);
    CHECK_EQ(put_if(BUCKET_IF_VERSION, object_id_str(&ID(1))), BUCKET_OK);

    MUST(BUCKET_CREATE_UPLOAD, .upload = ID(9), .record = record(""));
    const u8 ops[] = {BUCKET_PUT, BUCKET_APPEND, BUCKET_DELETE, BUCKET_UPDATE, BUCKET_COMPLETE};
    for (size_t i = 0; i < ARRAY_LEN(ops); i++) {
        u8 id = (u8)(10 + i);
        begin(id);
        CHECK_EQ(ASK(ops[i], .condition = BUCKET_IF_ETAG, .expected = STR("other"), .id = ID(id),
                     .upload = ID(9), .number = 1, .blob = chunked_blob(), .record = record("new")),
                 BUCKET_CONDITION_FAILED);
        CHECK_STR(get(0).etag, "e");
    }
    CHECK_EQ(state_of(10), BLOB_DEAD);
    CHECK_EQ(state_of(11), BLOB_DEAD);
}

TEST(bucket, update_changes_only_what_it_names_and_outdates_a_listing)
{
    struct bucket_entry entry;

    put("k", 1, "e");
    MUST(BUCKET_LIST, .number = BUCKET_OBJECTS, .limit = 1, .flags = BUCKET_WITH_TAGS);
    struct reader r = reader_of(f->reply.list);
    CHECK(bucket_entry_next(&r, &entry));
    str listed = str_copy(entry.record);
    str change = encoded_record((struct object_record){.headers = STR("H"), .tags = STR("T")});

    f->now_us++;
    MUST(BUCKET_UPDATE, .flags = BUCKET_SETS_TAGS, .record = change, .condition = BUCKET_IF_LISTED,
         .expected = listed);
    CHECK_STR(get(0).tags, "T");
    CHECK_STR(get(0).headers, "h");
    CHECK_EQ(get(0).modified_us, FIXTURE_BEGINS_US);
    CHECK_EQ(ASK(BUCKET_DELETE, .condition = BUCKET_IF_LISTED, .expected = listed),
             BUCKET_CONDITION_FAILED);
    MUST(BUCKET_UPDATE, .flags = BUCKET_SETS_HEADERS, .record = record("other"));
    CHECK_STR(get(0).tags, "T");
    CHECK_STR(get(0).etag, "e");
    CHECK_EQ(get(0).modified_us, f->now_us);
    str_free(&listed);
}

static enum bucket_status append(u8 id, u64 offset, str blob)
{
    return ASK(BUCKET_APPEND, .id = ID(id), .number = offset, .blob = blob, .record = record("e"));
}

TEST(bucket, append_adds_a_part_at_the_end_only)
{
    CHECK_EQ(append(1, 1, inline_blob("abc")), BUCKET_NO_OBJECT);
    CHECK_EQ(append(1, 0, inline_blob("abc")), BUCKET_OK);
    CHECK_EQ(append(2, 2, inline_blob("de")), BUCKET_WRONG_OFFSET);
    CHECK_EQ(append(2, 4, inline_blob("de")), BUCKET_WRONG_OFFSET);
    CHECK_EQ(append(2, 3, inline_blob("de")), BUCKET_OK);
    begin(3);
    CHECK_EQ(append(3, 5, chunked_blob()), BUCKET_OK);

    struct object_record object = get(BUCKET_WITH_PARTS);
    CHECK_EQ(object.size, 5 + CHUNKED_BYTES);
    CHECK_STR(object.etag, "03000000000000000000000000000000-3");
    CHECK_STR(parts(), "1:1:3 2:2:2 3:3:5000");
    CHECK_EQ(state_of(1), BLOB_LIVE);
    CHECK(str_equal(f->reply.blob, inline_blob("abc")));
    CHECK_EQ(state_of(3), BLOB_LIVE);
    MUST(BUCKET_DELETE);
    f->now_us += DELAY_US;
    CHECK_STR(due(), "k:1 k:2 k:3");
}

/* ---- Uploads ---- */

enum { UPLOAD = 9 };

static enum bucket_status put_part(u16 number, u8 id, str blob)
{
    buf_clear(&list_bytes);
    part_record_append(&(struct part_record){.number = number}, &list_bytes);
    return ASK(BUCKET_PUT_PART, .upload = ID(UPLOAD), .id = ID(id), .blob = blob,
               .list = buf_str(&list_bytes));
}

static enum bucket_status complete(u16 first, u8 first_id, u16 second, u8 second_id)
{
    buf_clear(&list_bytes);
    buf_append_str(&list_bytes, object_id_str(&ID(first_id)));
    buf_append_u16(&list_bytes, first);
    buf_append_str(&list_bytes, object_id_str(&ID(second_id)));
    buf_append_u16(&list_bytes, second);
    return ASK(BUCKET_COMPLETE, .upload = ID(UPLOAD), .record = record("e-2"),
               .list = buf_str(&list_bytes));
}

TEST(bucket, complete_takes_the_chosen_parts_and_kills_the_others)
{
    begin(1);
    CHECK_EQ(commit(1), BUCKET_OK);
    MUST(BUCKET_CREATE_UPLOAD, .upload = ID(UPLOAD), .record = record(""));
    CHECK_EQ(put_part(0, 2, inline_blob("a")), BUCKET_MALFORMED);
    CHECK_EQ(put_part(OBJECT_PARTS_MAX + 1, 2, inline_blob("a")), BUCKET_MALFORMED);
    CHECK_EQ(put_part(OBJECT_PARTS_MAX, 2, inline_blob("last")), BUCKET_OK);
    CHECK_EQ(put_part(256, 3, inline_blob("unused")), BUCKET_OK);
    CHECK_EQ(put_part(1, 4, inline_blob("replaced")), BUCKET_OK);
    CHECK_EQ(put_part(1, 5, chunked_blob()), BUCKET_NOT_PENDING);
    begin(5);
    CHECK_EQ(put_part(1, 5, chunked_blob()), BUCKET_OK);
    MUST(BUCKET_GET_UPLOAD, .upload = ID(UPLOAD), .number = 1, .limit = 1);
    CHECK_STR(parts(), "256:3:6");

    CHECK_EQ(complete(1, 4, OBJECT_PARTS_MAX, 2), BUCKET_PARTS_CHANGED);
    CHECK_EQ(complete(2, 5, OBJECT_PARTS_MAX, 2), BUCKET_PARTS_CHANGED);
    CHECK_EQ(complete(OBJECT_PARTS_MAX, 2, 1, 5), BUCKET_PARTS_CHANGED);
    CHECK_EQ(ASK(BUCKET_COMPLETE, .upload = ID(UPLOAD), .record = record("e")),
             BUCKET_PARTS_CHANGED);
    CHECK_EQ(complete(1, 5, OBJECT_PARTS_MAX, 2), BUCKET_OK);
    CHECK_EQ(complete(1, 5, OBJECT_PARTS_MAX, 2), BUCKET_NO_UPLOAD);

    struct object_record object = get(BUCKET_WITH_PARTS);
    CHECK_EQ(object.size, CHUNKED_BYTES + 4);
    CHECK_EQ(object.version.bytes[0], UPLOAD);
    CHECK_STR(parts(), "1:5:5000 10000:2:4");
    f->now_us += DELAY_US;
    CHECK_STR(due(), "k:1 k:3 k:4");
}

TEST(bucket, abort_kills_all_parts_and_a_late_one)
{
    MUST(BUCKET_CREATE_UPLOAD, .upload = ID(UPLOAD), .record = record(""));
    MUST(BUCKET_CREATE_UPLOAD, .upload = ID(UPLOAD + 1), .record = record(""));
    CHECK_EQ(put_part(1, 1, inline_blob("a")), BUCKET_OK);
    begin(2);
    MUST(BUCKET_ABORT, .upload = ID(UPLOAD));
    CHECK_EQ(ASK(BUCKET_ABORT, .upload = ID(UPLOAD)), BUCKET_NO_UPLOAD);
    CHECK_EQ(put_part(2, 2, chunked_blob()), BUCKET_NO_UPLOAD);
    CHECK_EQ(state_of(1), BLOB_DEAD);
    CHECK_EQ(state_of(2), BLOB_DEAD);
    MUST(BUCKET_LIST, .number = BUCKET_UPLOADS, .limit = 10);
    CHECK_STR(entries_of(f), "k:10");
}

/* ---- Listings ---- */

static str list(struct fixture *at, const char *from, const char *prefix, const char *delimiter,
                u32 limit)
{
    CHECK_EQ(ASK_AT(at, BUCKET_LIST, .number = BUCKET_OBJECTS, .name = str_of(from),
                    .prefix = str_of(prefix), .delimiter = str_of(delimiter), .limit = limit),
             BUCKET_OK);
    return entries_of(at);
}

static void put_names(str names)
{
    while (names.len)
        MUST(BUCKET_PUT, .name = str_next_word(&names), .blob = inline_blob("x"),
             .record = record("e"));
}

TEST(bucket, listing_folds_names_at_the_delimiter)
{
    put_names(STR("a a/ a/b a/c/d a/c/e a0 b--x b-y \xff/1 \xff\xff/2"));
    CHECK_STR(list(f, "", "", "/", 100), "a a/* a0 b--x b-y \xff/* \xff\xff/*");
    CHECK(!f->reply.has_more);
    CHECK_STR(list(f, "a/", "a/", "/", 100), "a/ a/b a/c/*");
    CHECK(!f->reply.has_more);
    CHECK_STR(list(f, "a/c", "a/", "", 100), "a/c/d a/c/e");
    CHECK_STR(list(f, "b", "", "--", 2), "b--* b-y");
    CHECK_STR(list(f, "c", "", "\xff", 100), "\xff*");
    CHECK(!f->reply.has_more);

    CHECK_STR(list(f, "", "", "/", 2), "a a/*");
    CHECK(f->reply.has_more);
    CHECK_STR(f->reply.next, "a0");
    CHECK_EQ(ASK(BUCKET_LIST, .number = BUCKET_OBJECTS, .prefix = STR("z"), .limit = 1),
             BUCKET_MALFORMED);
    CHECK_EQ(ASK(BUCKET_LIST, .number = BUCKET_BODIES, .limit = 1), BUCKET_MALFORMED);
}

/* ---- The partition ---- */

TEST(bucket, closed_partition_refuses_its_epoch_and_older_ones)
{
    put("k", 1, "x");
    CHECK_EQ(ASK(BUCKET_CLOSE, .epoch = 5), BUCKET_NOT_EMPTY);
    MUST(BUCKET_DELETE);
    begin(2);
    MUST(BUCKET_CLOSE, .epoch = 5);
    MUST(BUCKET_CLOSE, .epoch = 3);

    CHECK_EQ(commit(2), BUCKET_CLOSED);
    CHECK_EQ(ASK(BUCKET_GET, .epoch = 5), BUCKET_CLOSED);
    for (u32 op = BUCKET_PUT; op < BUCKET_OPS; op++)
        if (op != BUCKET_CLOSE)
            CHECK_EQ(ASK((u8)op, .epoch = 5, .blob = inline_blob("x"), .record = record("e")),
                     BUCKET_CLOSED);
    MUST(BUCKET_ABANDON_BLOB, .id = ID(2));
    MUST(BUCKET_PUT, .epoch = 6, .blob = inline_blob("x"), .record = record("e"));
}

TEST(bucket, malformed_entry_is_refused_and_a_newer_one_stops_the_replica)
{
    CHECK_EQ(ASK(BUCKET_DELETE, .name = STR("a\0b")), BUCKET_MALFORMED);
    CHECK_EQ(ASK(BUCKET_DELETE, .name = STR("")), BUCKET_MALFORMED);
    put("k", 1, "x");
    str body = fixture_encode(f, &(struct bucket_request){BUCKET_DELETE, .name = KEY, .epoch = 1});
    CHECK_OK(fixture_read(f, body));
    CHECK_EQ(fixture_status(f), BUCKET_MALFORMED);
    for (size_t len = 0; len < body.len; len++) {
        CHECK_OK(fixture_apply(f, ENTRY_COMMAND, str_from(body.at, len)));
        CHECK_EQ(fixture_status(f), BUCKET_MALFORMED);
    }
    CHECK_EQ(counts_of(f).objects, 1);
    CHECK_EQ(fixture_apply(f, ENTRY_COMMAND, str_from((u8[]){BUCKET_FORMAT, BUCKET_OPS}, 2)),
             ERR_UNSUPPORTED);
}

TEST(bucket, state_survives_a_restart)
{
    MUST(BUCKET_HOLD_ALL, .number = 77, .delay_us = DELAY_US);
    make_dead(1);
    MUST(BUCKET_SET_CONFIG, .name = STR(""), .number = BUCKET_CONFIG_CORS, .record = STR("rules"));
    f->now_us += DELAY_US;
    MUST(BUCKET_HOLD_ALL, .number = 77, .delay_us = DELAY_US);
    MUST(BUCKET_CLOSE, .epoch = 5);
    note_loss(f);
    u64 digest = fixture_digest(f);

    fixture_restart(f);
    CHECK_EQ(fixture_digest(f), digest);
    CHECK_EQ(counts_of(f).garbage, 1);
    CHECK_STR(due(), "");
    CHECK_EQ(ASK(BUCKET_GET, .epoch = 5), BUCKET_CLOSED);
    CHECK_EQ(ASK(BUCKET_GET_BLOB, .id = ID(2)), BUCKET_BLOB_UNSURE);
    MUST(BUCKET_GET_CONFIG, .name = STR(""), .number = BUCKET_CONFIG_CORS, .epoch = 6);
    CHECK_STR(f->reply.record, "rules");
    CHECK_EQ(f->m->ops->state_decode(f->m, STR("\x02")), ERR_UNSUPPORTED);
}

static void split(str key, struct fixture *right)
{
    struct buf state = {0}, row_key = {0}, row = {0};
    struct store_extents extents = {0};

    *right = (struct fixture){.kvs = f->kvs, .part = 2, .now_us = f->now_us, .ver = f->ver};
    CHECK(f->m->ops->sharding->can_split(f->m, 0, key));
    CHECK_OK(f->m->ops->sharding->split(f->m, 0, key, right->part * FIXTURE_KEYSPACES,
                                        FIXTURE_KEYSPACES, &state, &extents));
    store_extents_encode(&extents, &row);
    store_local_key(right->part, STORE_LOCAL_EXTENTS, STR(""), &row_key);
    store_set_companion(f->store, right->part);
    fixture_checkpoint(f, &(struct kvs_row){.key = buf_str(&row_key), .value = buf_str(&row)}, 1);
    store_hand_over(f->store, NULL);
    fixture_open(right, buf_str(&state));
    extents_done(&extents);
    buf_done(&state);
    buf_done(&row_key);
    buf_done(&row);
}

static void merge(struct fixture *right)
{
    CHECK(f->m->ops->sharding->can_merge(f->m, right->m) &&
          !f->m->ops->sharding->can_merge(right->m, f->m));
    fixture_checkpoint(right, NULL, 0);
    fixture_checkpoint(f, NULL, 0);
    f->ver = u64_max(f->ver, right->ver);
    f->m->ops->sharding->merge(f->m, right->m, f->ver, ENTRY_APPLY_VER_MAX);
    fixture_done(right);
}

TEST(bucket, split_keeps_the_rows_of_a_name_together)
{
    struct fixture right;

    for (u8 id = 1; id <= 4; id++) begin(id);
    buf_clear(&text);
    CHECK_OK(f->m->ops->sharding->middle(f->m, &text));
    CHECK_STR(buf_str(&text), "k");
    CHECK(!f->m->ops->sharding->can_split(f->m, 0, STR("k\0\2")));
    put_names(STR("a d/1 d/2 k z"));
    split(STR("d/2"), &right);

    str body = fixture_encode(f, &(struct bucket_request){BUCKET_GET, .name = KEY});
    CHECK(!machine_covers(f->m, &(struct entry){.op = ENTRY_COMMAND, .body = body}));
    CHECK_STR(list(f, "", "", "", 10), "a d/1");
    CHECK(f->reply.has_more);
    CHECK_STR(f->reply.next, "d/2");
    CHECK_STR(list(f, "", "", "/", 10), "a d/*");
    CHECK(f->reply.has_more);
    CHECK_STR(f->reply.next, "d0");
    CHECK_STR(list(&right, "d/2", "", "", 10), "d/2 k z");
    CHECK_EQ(counts_of(f).garbage, 0);
    CHECK_EQ(counts_of(&right).garbage, 4);

    merge(&right);
    CHECK_STR(list(f, "", "", "", 10), "a d/1 d/2 k z");
    CHECK_EQ(commit(1), BUCKET_OK);
    CHECK_EQ(counts_of(f).objects, 5);
}

TEST(bucket, split_copies_the_state_and_merge_keeps_the_stricter)
{
    struct fixture right;

    make_dead(1);
    MUST(BUCKET_HOLD_ALL, .number = 77, .delay_us = DELAY_US);
    MUST(BUCKET_CLOSE, .epoch = 3);
    split(STR("c"), &right);
    CHECK_EQ(ASK_AT(&right, BUCKET_GET, .epoch = 3), BUCKET_CLOSED);
    MUST(BUCKET_CLOSE, .name = STR(""), .epoch = 4);
    CHECK(f->reply.has_more);
    CHECK_STR(f->reply.next, "c");

    right.now_us = f->now_us += DELAY_US;
    CHECK_EQ(ASK_AT(&right, BUCKET_HOLD_ALL, .number = 77, .delay_us = DELAY_US), BUCKET_OK);
    CHECK_EQ(ASK_AT(&right, BUCKET_CLOSE, .epoch = 5), BUCKET_OK);
    CHECK(!right.reply.has_more);
    note_loss(&right);
    merge(&right);
    CHECK_EQ(ASK(BUCKET_GET, .epoch = 5), BUCKET_CLOSED);
    CHECK_EQ(ASK(BUCKET_GET_BLOB, .id = ID(2)), BUCKET_BLOB_UNSURE);
    MUST(BUCKET_LIST, .number = BUCKET_BLOBS, .limit = 1, .epoch = 6);
    CHECK_EQ(ASK(BUCKET_LIST, .flags = BUCKET_IF_COMPLETE, .number = BUCKET_BLOBS, .limit = 1,
                 .epoch = 6),
             BUCKET_BLOB_UNSURE);
    CHECK_STR(due(), "");
    f->now_us += DELAY_US;
    CHECK_STR(due(), "k:1");
}

/* ---- Changed names ---- */

/* The names after this position, or "lost". */
static str changes_after(struct fixture *at, const char *from, u64 position)
{
    enum bucket_status status = ASK_AT(at, BUCKET_LIST_CHANGES, .name = str_of(from),
                                       .number = position);

    CHECK(status == BUCKET_OK || status == BUCKET_CHANGES_LOST);
    buf_clear(&text);
    for (struct reader r = reader_of(at->reply.list); reader_left(&r);) {
        if (text.len) buf_append_u8(&text, ' ');
        buf_append_str(&text, reader_str(&r, reader_u16(&r)));
    }
    return status ? STR("lost") : buf_str(&text);
}

static u64 watch(void)
{
    MUST(BUCKET_WATCH);
    CHECK_STR(changes_after(f, "", UINT64_MAX), "lost");
    return f->reply.number;
}

TEST(bucket, changes_name_each_written_object_while_they_are_watched)
{
    put("a", 1, "x");
    CHECK_EQ(ASK(BUCKET_LIST_CHANGES), BUCKET_NOT_WATCHED);
    u64 start = watch();
    CHECK_STR(changes_after(f, "", start), "");
    CHECK_STR(changes_after(f, "", start - 1), "lost");

    put("b", 2, "x");
    MUST(BUCKET_UPDATE, .name = STR("b"), .flags = BUCKET_SETS_TAGS, .record = record(""));
    MUST(BUCKET_DELETE, .name = STR("a"));
    MUST(BUCKET_DELETE, .name = STR("absent"));
    begin(3);
    fixture_restart(f);
    CHECK_STR(changes_after(f, "", start), "b b a");
    u64 end = f->reply.number;
    CHECK_EQ(commit(3), BUCKET_OK);
    CHECK_STR(changes_after(f, "", end), "k");

    u64 rolled_back = f->reply.number + 1;
    f->now_us += 1000;
    put("d", 5, "x");
    CHECK_STR(changes_after(f, "", rolled_back), "lost");

    end = f->reply.number;
    f->now_us += (u64)49 * 3600 * 1000000;
    put("c", 4, "x");
    watch();
    CHECK_STR(changes_after(f, "", end), "lost");
}

TEST(bucket, changes_are_lost_at_their_limit_and_with_entries)
{
    char name[OBJECT_NAME_BYTES_MAX + 1] = {0};
    u64 start = watch();

    memset(name, 'n', OBJECT_NAME_BYTES_MAX);
    for (size_t id = 1; id <= BUCKET_CHANGES_BYTES_MAX / OBJECT_NAME_BYTES_MAX; id++)
        put(name, (u8)id, "x");
    CHECK_STR(changes_after(f, "", start), "lost");
    u64 end = f->reply.number;
    CHECK_STR(changes_after(f, "", end - 1), name);
    note_loss(f);
    CHECK_STR(changes_after(f, "", end), "lost");
    MUST(BUCKET_GET, .name = str_of(name));
}

static enum bucket_status ask_for_cache(u8 op, u8 condition, u8 expected, u8 id)
{
    return ASK(op, .flags = BUCKET_FOR_CACHE | BUCKET_SETS_HEADERS, .condition = condition,
               .expected = object_id_str(&ID(expected)), .id = ID(id), .blob = inline_blob("x"),
               .record = record("x"));
}

TEST(bucket, entry_of_a_cache_from_before_a_loss_is_never_renewed)
{
    CHECK_EQ(ask_for_cache(BUCKET_PUT, BUCKET_IF_ABSENT, 0, 1), BUCKET_OK);
    note_loss(f);
    CHECK_EQ(ask_for_cache(BUCKET_UPDATE, BUCKET_IF_VERSION, 1, 0), BUCKET_NO_OBJECT);
    CHECK_EQ(ask_for_cache(BUCKET_PUT, BUCKET_IF_VERSION, 1, 2), BUCKET_NO_OBJECT);
    CHECK_EQ(ASK(BUCKET_GET, .flags = BUCKET_FOR_CACHE), BUCKET_NO_OBJECT);
    f->now_us++;
    CHECK_EQ(ask_for_cache(BUCKET_PUT, BUCKET_IF_ABSENT, 0, 3), BUCKET_OK);
    MUST(BUCKET_GET, .flags = BUCKET_FOR_CACHE);
}

TEST(bucket, entry_of_a_cache_from_before_a_loss_can_be_evicted)
{
    CHECK_EQ(ask_for_cache(BUCKET_PUT, BUCKET_IF_ABSENT, 0, 1), BUCKET_OK);
    note_loss(f);
    CHECK_EQ(ask_for_cache(BUCKET_DELETE, BUCKET_IF_VERSION, 1, 0), BUCKET_OK);
    MUST(BUCKET_CLOSE);
}

TEST(bucket, changes_survive_a_split_and_not_a_merge)
{
    struct fixture right;
    u64 start = watch();

    put_names(STR("a z"));
    split(STR("m"), &right);
    put("b", 9, "x");
    CHECK_STR(changes_after(f, "", start), "a b");
    CHECK_STR(f->reply.next, "m");
    CHECK_STR(changes_after(&right, "m", start), "z");
    u64 left_end = f->reply.number, right_end = right.reply.number;
    merge(&right);
    CHECK_STR(changes_after(f, "", left_end), "lost");
    CHECK_STR(changes_after(f, "m", right_end), "lost");
}

/* ---- Backups ---- */

static void back_up(struct buf *out)
{
    struct buf state = {0}, cursor = {0}, chunk = {0};
    bool is_last, is_told;
    u64 rows, from = 0;
    u32 keyspace;
    str key;

    fixture_checkpoint(f, NULL, 0);
    f->m->ops->backup->begin(f->m, &state, &rows);
    struct machine_backup backup = {buf_str(&state), store_snapshot_new(f->store)};
    CHECK_OK(store_snapshot_chunk(backup.snapshot, &cursor, MIB, &chunk, &is_last));
    CHECK(is_last);
    for (struct reader r = reader_of(buf_str(&chunk)); reader_left(&r);) {
        u32 key_bytes = reader_u32(&r), value_bytes = reader_u32(&r);
        str stored_key = reader_str(&r, key_bytes), value = reader_str(&r, value_bytes);
        if (!store_snapshot_key(stored_key, &keyspace, &key)) continue;
        CHECK_OK(f->m->ops->backup->row(&backup, keyspace, key, value, &from, out, &is_told));
        rows -= is_told;
    }
    CHECK_EQ(rows, 0);
    store_snapshot_free(backup.snapshot);
    buf_done(&state);
    buf_done(&cursor);
    buf_done(&chunk);
}

static void expect_row(enum bucket_table table, str key, str value, struct buf *out)
{
    struct backup_row row = {BUCKET_RECORD_ROW, (u8)table, .key = key, .value = value};
    enum backup_item item;

    CHECK_OK(bucket_backup_format.inspect(&row, STR(""), &item));
    CHECK_EQ(item, table == BUCKET_OBJECTS ? BACKUP_ITEM_KEY : BACKUP_ITEM_NONE);
    backup_row_encode(&row, out);
}

static str blob_key(u8 id)
{
    buf_clear(&text);
    bucket_key_append(KEY, &ID(id), &text);
    return buf_str(&text);
}

TEST(bucket, backup_has_the_records_of_live_blobs_only)
{
    struct buf actual = {0}, expected = {0};

    make_dead(1);
    begin(2);
    CHECK_EQ(commit(2), BUCKET_OK);
    begin(3);
    back_up(&actual);

    get(0);
    expect_row(BUCKET_GARBAGE, blob_key(1), STR(""), &expected);
    expect_row(BUCKET_BLOBS, blob_key(2), chunked_blob(), &expected);
    expect_row(BUCKET_GARBAGE, blob_key(3), STR(""), &expected);
    expect_row(BUCKET_OBJECTS, KEY, f->reply.record, &expected);
    expect_row(BUCKET_GARBAGE, blob_key(1), STR(""), &expected);
    expect_row(BUCKET_GARBAGE, blob_key(3), STR(""), &expected);
    CHECK(str_equal(buf_str(&actual), buf_str(&expected)));
    buf_done(&actual);
    buf_done(&expected);
}

TEST(bucket, backup_of_a_cache_has_only_its_rules)
{
    struct buf actual = {0}, expected = {0};

    MUST(BUCKET_SET_CONFIG, .name = STR(""), .number = BUCKET_CONFIG_CORS, .record = STR("rules"));
    MUST(BUCKET_PUT, .flags = BUCKET_FOR_CACHE, .id = ID(1), .blob = inline_blob("x"),
         .record = record("x"));
    back_up(&actual);
    expect_row(BUCKET_CONFIGS, STR("\0\1"), STR("rules"), &expected);
    CHECK(str_equal(buf_str(&actual), buf_str(&expected)));

    MUST(BUCKET_DELETE, .flags = BUCKET_FOR_CACHE);
    MUST(BUCKET_CLOSE);
    MUST(BUCKET_CREATE_UPLOAD, .epoch = 2, .upload = ID(2), .record = record(""));
    buf_clear(&actual);
    back_up(&actual);
    CHECK(actual.len > expected.len);
    buf_done(&actual);
    buf_done(&expected);
}

TEST(bucket, restore_takes_only_valid_rows)
{
    f->checks.is_off = true; /* the restore stays unfinished */
    CHECK_EQ(ASK(BUCKET_RESTORE_ROW, .number = BUCKET_OBJECTS, .record = STR("x")),
             BUCKET_MALFORMED);
    CHECK_EQ(ASK(BUCKET_RESTORE_ROW, .number = BUCKET_UPLOADS, .record = record("e")),
             BUCKET_MALFORMED);
    CHECK_EQ(ASK(BUCKET_RESTORE_ROW, .number = BUCKET_GARBAGE, .name = blob_key(1)),
             BUCKET_MALFORMED);
    CHECK_EQ(ASK(BUCKET_RESTORE_ROW, .number = BUCKET_BLOBS, .name = blob_key(1),
                 .record = chunked_blob()),
             BUCKET_MALFORMED);

    begin(1);
    MUST(BUCKET_RESTORE_BLOB, .id = ID(1), .blob = chunked_blob());
    MUST(BUCKET_RESTORE_ROW, .number = BUCKET_OBJECTS,
         .record = encoded_record((struct object_record){ID(1), .modified_us = 42}));
    CHECK_EQ(state_of(1), BLOB_LIVE);
    CHECK_EQ(get(BUCKET_WITH_BLOB).modified_us, 42);
    CHECK(str_equal(f->reply.blob, chunked_blob()));
}

/* ---- Stored formats ---- */

static str hex_of(str bytes)
{
    buf_clear(&text);
    hex_append(&text, bytes.at, bytes.len);
    return buf_str(&text);
}

#define ZEROS_15 "000000000000000000000000000000"

TEST(bucket, stored_formats_do_not_change)
{
    const struct bucket_request request = {.op = BUCKET_APPEND,
                                           .flags = BUCKET_WITH_BLOB,
                                           .condition = BUCKET_IF_ETAG,
                                           .name = KEY,
                                           .epoch = 4,
                                           .id = ID(5),
                                           .upload = ID(6),
                                           .number = 7,
                                           .delay_us = 8,
                                           .limit = 9,
                                           .expected = STR("a"),
                                           .record = STR("b"),
                                           .blob = STR("c"),
                                           .list = STR("d"),
                                           .prefix = STR("e"),
                                           .delimiter = STR("f")};
    const struct object_record object = {.version = ID(1),
                                         .size = 2,
                                         .modified_us = 3,
                                         .part_count = 4,
                                         .etag = STR("e"),
                                         .checksum = {5, true, STR("c")},
                                         .headers = STR("h"),
                                         .tags = STR("t")};
    const struct part_record part = {ID(1), 2, 3, 4, .md5 = {5}};

    /* clang-format off */
    CHECK_STR(hex_of(fixture_encode(f, &request)),
              "b1" "21" "02" "03" "010000006b" "0400000000000000" "05" ZEROS_15 "06" ZEROS_15
              "0700000000000000" "0800000000000000" "09000000"
              "0100000061" "0100000062" "0100000063" "0100000064" "0100000065" "0100000066");
    CHECK_STR(hex_of(encoded_record(object)),
              "01" ZEROS_15 "0200000000000000" "0300000000000000" "0400" "0100000065"
              "05" "01" "0100000063" "0100000068" "0100000074");
    part_record_append(&part, &list_bytes);
    CHECK_STR(hex_of(buf_str(&list_bytes)),
              "01" ZEROS_15 "0200" "0300000000000000" "0400000000000000" "05" ZEROS_15 "00");
    CHECK_STR(hex_of(inline_blob("ab")), "01" "020000006162");
    CHECK_STR(hex_of(chunked_blob()),
              "00" "aa" ZEROS_15 ZEROS_15 "bb" "0402" "00100000" "09000000" "18000000"
              "0700000000000000" "87130000" "0800000000000000" "01000000");
    /* clang-format on */
}

static void put_rows_of_each_kind(void)
{
    put("inline", 1, "v");
    begin(2);
    CHECK_EQ(commit(2), BUCKET_OK);
    begin(3);
    CHECK_EQ(commit(3), BUCKET_OK);
    MUST(BUCKET_APPEND, .id = ID(4), .number = CHUNKED_BYTES, .blob = inline_blob("end"),
         .record = record("e"));
    begin(5);
    MUST(BUCKET_CREATE_UPLOAD, .upload = ID(UPLOAD), .record = record(""));
    CHECK_EQ(put_part(1, 6, inline_blob("part")), BUCKET_OK);
    MUST(BUCKET_BEGIN_BLOB, .name = STR("l"), .id = ID(7), .blob = chunked_blob());
    MUST(BUCKET_PUT, .name = STR("l"), .id = ID(7), .blob = chunked_blob(), .record = record("e"));
}

TEST(bucket, a_loss_of_any_rows_is_repaired)
{
    struct lost_rows lost = {0};

    do {
        put_rows_of_each_kind();
        fixture_restart(f);
        u64 digest = fixture_digest(f);
        CHECK_OK(f->m->ops->loss.recount(f->m));
        CHECK_EQ(fixture_digest(f), digest);
        lose_rows(f->kvs, f->store, &lost);
        CHECK_OK(f->m->ops->loss.recount(f->m));
        CHECK_OK(f->m->ops->check(f->m));
        fixture_done(f);
        fixture_init(f);
    } while (lost_rows_next(&lost));
}

TEST_MAIN(RUN_FRESH(a_loss_of_any_rows_is_repaired),
          RUN_FRESH(usage_follows_the_changes_on_both_sides_of_its_scan),
          RUN_FRESH(the_short_delay_spares_uploads_and_held_blobs),
          RUN_FRESH(blob_goes_from_pending_to_live_to_dead_to_unknown),
          RUN_FRESH(expired_blob_is_never_published),
          RUN_FRESH(replaced_blob_dies_and_an_inline_body_leaves_no_garbage),
          RUN_FRESH(hold_restarts_the_delay_of_dead_blobs_only),
          RUN_FRESH(hold_all_keeps_what_dies_after_its_start),
          RUN_FRESH(write_checks_its_condition),
          RUN_FRESH(update_changes_only_what_it_names_and_outdates_a_listing),
          RUN_FRESH(append_adds_a_part_at_the_end_only),
          RUN_FRESH(complete_takes_the_chosen_parts_and_kills_the_others),
          RUN_FRESH(abort_kills_all_parts_and_a_late_one),
          RUN_FRESH(listing_folds_names_at_the_delimiter),
          RUN_FRESH(closed_partition_refuses_its_epoch_and_older_ones),
          RUN_FRESH(malformed_entry_is_refused_and_a_newer_one_stops_the_replica),
          RUN_FRESH(state_survives_a_restart), RUN_FRESH(split_keeps_the_rows_of_a_name_together),
          RUN_FRESH(split_copies_the_state_and_merge_keeps_the_stricter),
          RUN_FRESH(changes_name_each_written_object_while_they_are_watched),
          RUN_FRESH(changes_are_lost_at_their_limit_and_with_entries),
          RUN_FRESH(entry_of_a_cache_from_before_a_loss_is_never_renewed),
          RUN_FRESH(entry_of_a_cache_from_before_a_loss_can_be_evicted),
          RUN_FRESH(changes_survive_a_split_and_not_a_merge),
          RUN_FRESH(backup_has_the_records_of_live_blobs_only),
          RUN_FRESH(backup_of_a_cache_has_only_its_rules), RUN_FRESH(restore_takes_only_valid_rows),
          RUN_FRESH(stored_formats_do_not_change))
