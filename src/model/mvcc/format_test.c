/* The vectors of docs/formats/mvcc.md. */
#include "base/hex.h"
#include "model/mvcc/testing/fixture.h"

static void check_bytes(str bytes, const char *hex)
{
    struct buf got = {0}, wanted = {0};

    hex_append(&got, bytes.at, bytes.len);
    buf_append_u8(&got, 0);
    for (; *hex; hex++)
        if (*hex != ' ') buf_append_u8(&wanted, (u8)*hex);
    buf_append_u8(&wanted, 0);
    assert_string_equal((const char *)buf_bytes(&got), (const char *)buf_bytes(&wanted));
    buf_done(&got);
    buf_done(&wanted);
}

static void send_both(struct fixture *f)
{
    mvcc_encode_txn(NULL, &f->body);
    mvcc_encode_put(&(struct mvcc_put){.key = STR("k"), .value = STR("v")}, &f->body);
    check_bytes(buf_str(&f->body), "7101 00 07 00 0000000000000000 010000006b 0100000076 ");
    fixture_send(f);
    check_bytes(buf_str(&f->out), "00 0200000000000000 07 0200000000000000 00000000 00000000 ");

    mvcc_encode_txn(NULL, &f->body);
    mvcc_encode_mark(MVCC_IF, &f->body);
    mvcc_encode_compare(
        &(struct mvcc_compare){.span.key = STR("k"), .target = MVCC_MOD, .number = 2}, &f->body);
    mvcc_encode_mark(MVCC_THEN, &f->body);
    mvcc_encode_put(&(struct mvcc_put){STR("k"), STR("w"), 0, MVCC_PREVIOUS}, &f->body);
    mvcc_encode_mark(MVCC_ELSE, &f->body);
    mvcc_encode_mark(MVCC_END, &f->body);
    check_bytes(buf_str(&f->body),
                "7101 00 01 02 02 00 010000006b 00000000 0200000000000000 03 07 01 "
                "0000000000000000 010000006b 0100000077 04 05 ");
    fixture_send(f);
    check_bytes(buf_str(&f->out),
                "00 0300000000000000 01 0200000000000000 01 01000000 07 0300000000000000 "
                "01000000 2a000000 0200000000000000 0200000000000000 0100000000000000 "
                "0000000000000000 01000000 01000000 6b 76 ");
}

TEST(format, entries_replies_rows_state_and_records_are_as_documented)
{
    struct fixture f;
    struct mvcc_records records;
    str value = {0};

    fixture_init(&f);
    send_both(&f);
    CHECK_OK(store_get(f.store, FIXTURE_KEYSPACE + 1, STR("k"), &value, &(bool){false}));
    check_bytes(value,
                "0200000000000000 0200000000000000 0000000000000000 0200000000000000 3d000000 "
                "03000000000000000000000000 03000000000000000000000000 ");
    CHECK_OK(store_get(f.store, FIXTURE_KEYSPACE + 3, STR("\0\0\0\0\0\0\0\3\0\0\0\0"), &value,
                       &(bool){false}));
    check_bytes(value, "00 0200000000000000 0200000000000000 0000000000000000 30000000 01 "
                       "02000000000000000000000000 010000006b 77 ");
    buf_clear(&f.out);
    f.machine->ops->state_encode(f.machine, &f.out);
    check_bytes(buf_str(&f.out),
                "01 020000e48141a260 0000000000000000 0300000000000000 0000000000000000 "
                "0000000000000000 00000000 0100000000000000 0200000000000000 ac00000000000000 "
                "0000000000000000 0000000000000000 00000000 0000000000000000 01 00 00 "
                "0000000000000000 0000000000000000 0000000000000000 00 ");
    mvcc_encode_export(&(struct mvcc_export){0}, &f.body);
    CHECK_EQ(fixture_send(&f), MVCC_OK);
    CHECK_OK(mvcc_records_decode(f.reply.body, &records));
    check_bytes(records.bytes,
                "0d 00 0000000000000000 00000000 08000000 0300000000000000 0f 00 "
                "0000000000000000 01000000 21000000 6b 0200000000000000 0300000000000000 "
                "0200000000000000 0000000000000000 77 ");
    fixture_done(&f);
}

static err decode_nested(u32 depth)
{
    struct buf body = {0};
    struct mvcc_request request;

    mvcc_encode_txn(NULL, &body);
    for (u32 i = 0; i < depth; i++) buf_append(&body, (u8[]){MVCC_IF, MVCC_THEN}, 2);
    for (u32 i = 0; i < depth; i++) buf_append(&body, (u8[]){MVCC_ELSE, MVCC_END}, 2);
    err e = mvcc_request_decode(buf_str(&body), &request);
    for (size_t len = 0; len < body.len; len++)
        CHECK_EQ(mvcc_request_decode(str_from(buf_bytes(&body), len), &request), ERR_MALFORMED);
    buf_done(&body);
    return e;
}

TEST(format, a_transaction_must_be_complete_and_not_too_deep)
{
    CHECK_OK(decode_nested(MVCC_DEPTH_MAX));
    CHECK_EQ(decode_nested(MVCC_DEPTH_MAX + 1), ERR_MALFORMED);
}

TEST_MAIN(RUN(format, entries_replies_rows_state_and_records_are_as_documented),
          RUN(format, a_transaction_must_be_complete_and_not_too_deep))
