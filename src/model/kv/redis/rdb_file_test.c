/* Dump files record by record. That Redis's own are read: tests/redis/import. */
#include "base/testing/test.h"
#include "model/kv/redis/rdb_file.h"

#include "base/crc.h"

static void put_key(struct buf *out, const char *key, const char *value)
{
    buf_append_u8(out, RDB_STRING);
    rdb_put_string(out, str_of(key));
    rdb_put_string(out, str_of(value));
}

static void end(struct buf *out)
{
    buf_append_u8(out, 0xff);
    buf_append_u64(out, crc64_jones(buf_bytes(out), out->len));
}

static struct rdb_record next(struct rdb_file *f)
{
    struct rdb_record r = {0};

    CHECK(rdb_file_next(f, &r));
    return r;
}

TEST(rdb_file, tells_keys_with_their_database_and_time)
{
    struct buf file = {0};
    struct rdb_file f;
    struct rdb_record none;

    buf_append_text(&file, "REDIS0010\xfe\x03\xfb\x02\x01");
    put_key(&file, "a", "first");
    buf_append_u8(&file, 0xfc);
    buf_append_u64(&file, 1234);
    buf_append_text(&file, "\xf9\x07");
    put_key(&file, "12", "second");
    end(&file);
    CHECK(rdb_file_open(&f, buf_str(&file)));
    struct rdb_record a = next(&f);
    CHECK(str_equal(a.key, STR("a")) && a.db == 3 && !a.expires && a.used == -1);
    CHECK(str_equal(a.value, STR("\x05"
                                 "first")));
    struct rdb_record b = next(&f);
    CHECK(str_equal(b.key, STR("12")) && b.db == 3 && b.expires && b.expire_ms == 1234 &&
          b.used == 7);
    CHECK(!rdb_file_next(&f, &none) && f.ended && !reader_left(&f.r));
    /* From there again, as who was killed behind the first one does. */
    rdb_file_done(&f);
    CHECK(rdb_file_open(&f, buf_str(&file)));
    rdb_file_go(&f, b.at, b.db);
    CHECK(next(&f).expire_ms == 1234);
    rdb_file_done(&f);
    buf_done(&file);
}

TEST(rdb_file, passes_over_what_a_module_wrote_and_says_whose_it_is)
{
    struct buf file = {0};
    struct rdb_file f;

    buf_append_text(&file, "REDIS0010\x07");
    rdb_put_string(&file, STR("m"));
    rdb_put_len(&file, (u64)0x0410c31 << 36); /* nine letters of six bits, and a version */
    buf_append(&file,
               "\x02\x05\x05\x03xyz\x04"
               "12345678\x00",
               17);
    put_key(&file, "a", "b");
    end(&file);
    CHECK(rdb_file_open(&f, buf_str(&file)));
    struct rdb_record m = next(&f);
    CHECK(m.kind == RDB_RECORD_MODULE_KEY && str_equal(m.key, STR("m")) && strlen(m.module) == 9);
    CHECK(str_equal(next(&f).key, STR("a")));
    rdb_file_done(&f);
    buf_done(&file);
}

/* Whatever byte is another one or missing, somebody notices, and says where. Only the version may say that there is no checksum. */
TEST(rdb_file, notices_each_damaged_byte)
{
    struct buf file = {0};

    buf_append_text(&file, "REDIS0010");
    put_key(&file, "key", "a value that is longer");
    end(&file);
    for (size_t at = 9; at < 2 * file.len; at++) {
        struct buf damaged = {0};
        struct rdb_file f;
        struct rdb_record r;
        buf_append(&damaged, buf_bytes(&file), at < file.len ? file.len : at - file.len);
        if (at < file.len) buf_bytes(&damaged)[at] ^= 1;
        if (rdb_file_open(&f, buf_str(&damaged)))
            while (rdb_file_next(&f, &r)) continue;
        CHECK(!f.ended && !strncmp(f.problem, "byte ", 5));
        rdb_file_done(&f);
        buf_done(&damaged);
    }
    buf_done(&file);
}

TEST_MAIN(RUN(rdb_file, tells_keys_with_their_database_and_time),
          RUN(rdb_file, passes_over_what_a_module_wrote_and_says_whose_it_is),
          RUN(rdb_file, notices_each_damaged_byte))
