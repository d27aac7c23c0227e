/* Dump files and append-only files that real servers wrote (tests/redis/record_files.py): each value
 * goes through RESTORE and is read back. */
#include "model/kv/redis/testing/kv_fixture.h"

#include "base/crc.h"
#include "model/kv/redis/aof.h"
#include "model/kv/redis/rdb_file.h"
#include "model/kv/redis/rdb_value.h"
#include "model/kv/redis/value_digest.h"

#define TEN  "xxxxxxxxxx"
#define LONG "$100\r\n" TEN TEN TEN TEN TEN TEN TEN TEN TEN TEN "\r\n"

static const struct sample {
    const char *server;
    u32 version, keys;
    bool has_field_times;
} samples[] = {
    {"redis-6.2", 9, 11, false}, {"redis-7.0", 10, 11, false}, {"redis-7.4", 12, 13, true},
    {"redis-8.8", 14, 17, true}, {"valkey-9.1", 80, 13, true}, {"valkey-rdb-11", 11, 11, false},
};

static struct buf read_file(const char *server, const char *suffix, const char *name)
{
    struct buf bytes = {0};
    char path[400], block[4096];

    (void)snprintf(path, sizeof path, "tests/redis/files/%s%s%s", server, suffix, name);
    FILE *file = fopen(path, "rb");
    CHECK(file != NULL);
    while (!feof(file) && !ferror(file))
        buf_append(&bytes, block, fread(block, 1, sizeof block, file));
    CHECK(!ferror(file));
    (void)fclose(file);
    return bytes;
}

static str restore(struct kv_fixture *f, str key, u8 byte, str value, u32 version)
{
    struct buf payload = {0};

    buf_append_u8(&payload, byte);
    buf_append_str(&payload, value);
    buf_append_u16(&payload, (u16)version);
    buf_append_u64(&payload, crc64_jones(buf_bytes(&payload), payload.len));
    str argv[] = {STR("RESTORE"), key, STR("0"), buf_str(&payload), STR("REPLACE")};
    buf_clear(&f->body);
    entry_encode_command(f->db, argv, ARRAY_LEN(argv), &f->body);
    buf_done(&payload);
    return fixture_apply(f, ENTRY_COMMAND);
}

static u64 digest_of(u8 type, str value)
{
    struct value_digest d = value_digest_begin(rdb_head_type(type));
    struct rdb_value v = {
        .r = reader_of(value), .bytes_max = MIB, .each = value_digest_add, .context = &d};

    CHECK_OK(rdb_value_each(&v, type));
    CHECK(!reader_left(&v.r));
    rdb_value_done(&v);
    return d.sum;
}

/* Our DUMP of the key has the elements that the file has. */
static void check_dump(struct kv_fixture *f, const struct rdb_record *r)
{
    char line[80];
    str whole, payload;

    (void)snprintf(line, sizeof line, "DUMP %.*s", STR_ARG(r->key));
    str reply = read_now(f, line);
    CHECK(resp_take_bulk(&reply, &whole, &payload));
    str value = str_from(payload.at + 1, payload.len - 1 - RDB_FOOTER_BYTES);
    CHECK_EQ(digest_of(payload.at[0], value), digest_of(r->type, r->value));
}

/* Restores each key of a dump file. Returns what follows the file's end. */
static str load(struct kv_fixture *f, const struct sample *s, str bytes)
{
    struct rdb_file file;
    struct rdb_record r;
    u32 keys = 0;

    CHECK(rdb_file_open(&file, bytes));
    CHECK_EQ(file.version, s->version);
    while (rdb_file_next(&file, &r)) {
        keys += r.kind <= RDB_RECORD_MODULE_KEY;
        if (r.kind != RDB_RECORD_KEY) continue;
        CHECK_EQ(r.expires ? r.expire_ms : 0, str_equal(r.key, STR("string")) ? 4102444800000 : 0);
        CHECK_STR(restore(f, r.key, rdb_type_byte(r.type), r.value, s->version), "+OK\r\n");
        check_dump(f, &r);
    }
    CHECK_STR(str_of(file.problem), "");
    CHECK_EQ(keys, s->keys);
    rdb_file_done(&file);
    return str_from(file.r.at, reader_left(&file.r));
}

static void check_values(struct kv_fixture *f, const struct sample *s)
{
    CHECK_STR(read_now(f, "GET string"), LONG);
    CHECK_STR(read_now(f, "LRANGE list 0 -1"), "*3\r\n$1\r\na\r\n$1\r\n1\r\n" LONG);
    CHECK_STR(read_now(f, "SMEMBERS intset"), "*3\r\n$1\r\n1\r\n$1\r\n2\r\n$5\r\n70000\r\n");
    CHECK_STR(read_now(f, "SMEMBERS small-set"), "*1\r\n$1\r\na\r\n");
    CHECK_STR(read_now(f, "SMEMBERS set"), "*1\r\n" LONG);
    CHECK_STR(read_now(f, "HMGET small-hash a b"), "*2\r\n$1\r\n1\r\n$1\r\n2\r\n");
    CHECK_STR(read_now(f, "HMGET hash a b"), "*2\r\n" LONG "$1\r\n2\r\n");
    CHECK_STR(read_now(f, "ZMSCORE small-zset a b"), "*2\r\n$3\r\n1.5\r\n$4\r\n-inf\r\n");
    CHECK_STR(read_now(f, "ZRANGE zset 1.5 1.5 BYSCORE"), "*1\r\n" LONG);
    CHECK_STR(read_now(f, "XRANGE stream 3 +"),
              "*1\r\n*2\r\n$3\r\n3-1\r\n*2\r\n$1\r\nf\r\n$1\r\nx\r\n");
    CHECK_STR(read_now(f, "XPENDING stream g"),
              "*4\r\n:3\r\n$3\r\n1-1\r\n$3\r\n3-1\r\n*1\r\n*2\r\n$1\r\nc\r\n$1\r\n3\r\n");
    if (!s->has_field_times) return;
    CHECK_STR(read_now(f, "HPEXPIRETIME small-timed FIELDS 2 a b"),
              "*2\r\n:4102444800000\r\n:-1\r\n");
    CHECK_STR(read_now(f, "HPEXPIRETIME timed FIELDS 3 a b c"),
              "*3\r\n:4102444800000\r\n:-1\r\n:4102444800005\r\n");
}

TEST(rdb_samples, restores_the_dump_file_of_each_server)
{
    for (u32 i = 0; i < ARRAY_LEN(samples); i++) {
        struct buf file = read_file(samples[i].server, ".rdb", "");
        struct kv_fixture f;
        fixture_init(&f);
        CHECK(!load(&f, &samples[i], buf_str(&file)).len);
        check_values(&f, &samples[i]);
        CHECK_STR(read_now(&f, "GET number"), "$6\r\n-70000\r\n");
        fixture_done(&f);
        buf_done(&file);
    }
}

static void replay(struct kv_fixture *f, const struct sample *s, const char *name)
{
    struct buf file = read_file(s->server, ".aof/", name);
    str rest = rdb_file_is(buf_str(&file)) ? load(f, s, buf_str(&file)) : buf_str(&file);
    struct aof_parser p;

    aof_parser_init(&p);
    for (size_t used; rest.len; rest = str_from(rest.at + used, rest.len - used)) {
        CHECK_EQ(aof_next(&p, rest, &used), AOF_COMMAND);
        if (str_is_word(p.resp.args[0], "select")) continue;
        buf_clear(&f->body);
        entry_encode_command(0, p.resp.args, p.resp.argc, &f->body);
        str reply = fixture_apply(f, ENTRY_COMMAND);
        CHECK(reply.at && reply.at[0] != '-');
    }
    aof_parser_done(&p);
    buf_done(&file);
}

TEST(rdb_samples, replays_the_append_only_files_of_each_server)
{
    for (u32 i = 0; i + 1 < ARRAY_LEN(samples); i++) { /* the last one has only a dump file */
        const struct sample *s = &samples[i];
        struct aof_file parts[4] = {{.name = "appendonly.aof"}};
        struct kv_fixture f;
        int count = 1;
        if (s->version >= RDB_VERSION) {
            struct buf manifest = read_file(s->server, ".aof/", "appendonly.aof.manifest");
            count = aof_manifest_read(buf_str(&manifest), parts, ARRAY_LEN(parts));
            CHECK_EQ(count, 2);
            buf_done(&manifest);
        }
        fixture_init(&f);
        for (int part = 0; part < count; part++) replay(&f, s, parts[part].name);
        check_values(&f, s);
        CHECK_STR(read_now(&f, "MGET number later"), "*2\r\n$-1\r\n$1\r\n1\r\n");
        fixture_done(&f);
    }
}

/* Calls RESTORE with one key of Redis 8.8's file. `foreign`: what the file says of the key. */
static str restore_sample(struct kv_fixture *f, const char *key, const char *foreign)
{
    struct buf bytes = read_file("redis-8.8", ".rdb", "");
    struct rdb_file file;
    struct rdb_record r;

    CHECK(rdb_file_open(&file, buf_str(&bytes)));
    do CHECK(rdb_file_next(&file, &r));
    while (!str_equal(r.key, str_of(key)));
    CHECK_EQ(r.kind, *foreign ? RDB_RECORD_MODULE_KEY : RDB_RECORD_KEY);
    CHECK(!strcmp(r.foreign, foreign));
    str reply = restore(f, r.key, r.type, r.value, file.version);
    rdb_file_done(&file);
    buf_done(&bytes);
    return reply;
}

TEST(rdb_samples, names_the_types_that_are_missing)
{
    struct kv_fixture f;

    fixture_init(&f);
    CHECK_STR(restore_sample(&f, "array", "array"),
              "-ERR Bad data format: array is not supported\r\n");
    CHECK_STR(restore_sample(&f, "vectors", "module type vectorset"),
              "-ERR Bad data format: module type vectorset is not supported\r\n");
    CHECK_STR(apply(&f, "DBSIZE"), ":0\r\n");
    fixture_done(&f);
}

TEST(rdb_samples, keeps_released_entries)
{
    struct kv_fixture f;

    fixture_init(&f);
    CHECK_STR(restore_sample(&f, "{stream}released", ""), "+OK\r\n");
    CHECK_STR(read_now(&f, "XPENDING {stream}released g IDLE 99999999999999 - + 9"),
              "*2\r\n*4\r\n$3\r\n1-1\r\n$0\r\n\r\n:-1\r\n:0\r\n"
              "*4\r\n$3\r\n3-1\r\n$0\r\n\r\n:-1\r\n:9223372036854775807\r\n");
    fixture_done(&f);
}

TEST(rdb_samples, refuses_newer_payloads_under_apply_rules_1)
{
    static const char *const keys[][2] = {{"string", ""}, {"stream", ""}, {"array", "array"}};
    struct kv_fixture f;

    fixture_init(&f);
    f.apply_ver = ENTRY_APPLY_VER;
    for (u32 i = 0; i < ARRAY_LEN(keys); i++)
        CHECK_STR(restore_sample(&f, keys[i][0], keys[i][1]),
                  "-ERR DUMP payload version or checksum are wrong\r\n");
    CHECK_STR(restore_sample(&f, "timed", ""), "+OK\r\n");
    fixture_done(&f);
}

/* Redis 7.4 and 8.8 accept this payload with the same result. */
TEST(rdb_samples, tells_type_22_of_redis_from_that_of_valkey)
{
    str value = STR("\x02\x81\x00\x00\x03\xa3\x52\x94\x40\x00\x01p\x01q\x00\x01r\x01s");
    struct kv_fixture f;

    fixture_init(&f);
    CHECK_STR(restore(&f, STR("h"), 22, value, RDB_VERSION_VALKEY), "-ERR Bad data format\r\n");
    CHECK_STR(restore(&f, STR("h"), 22, value, RDB_VERSION_TIMED), "+OK\r\n");
    CHECK_STR(read_now(&f, "HPEXPIRETIME h FIELDS 2 p r"), "*2\r\n:4000000000000\r\n:-1\r\n");
    f.apply_ver = ENTRY_APPLY_VER;
    CHECK_STR(restore(&f, STR("h"), 22, value, RDB_VERSION), "-ERR Bad data format\r\n");
    fixture_done(&f);
}

/* Redis 8.8 reads these bytes as metadata of the class KEY1. */
TEST(rdb_samples, names_key_metadata_and_goes_on)
{
    str bytes = STR("REDIS0014\xf3\x01\x19\x35\x46\x28\x02\x05\x05\x01x\x00"
                    "\x00\x01k\x01v\x00\x01l\x01w\xff\0\0\0\0\0\0\0\0");
    struct rdb_file file;
    struct rdb_record r;

    CHECK(rdb_file_open(&file, bytes) && rdb_file_next(&file, &r));
    CHECK(r.kind == RDB_RECORD_MODULE_KEY && str_equal(r.key, STR("k")));
    CHECK_STR(str_of(r.foreign), "key metadata KEY1");
    CHECK(rdb_file_next(&file, &r) && r.kind == RDB_RECORD_KEY && str_equal(r.key, STR("l")));
    CHECK(!rdb_file_next(&file, &r) && file.ended);
    rdb_file_done(&file);
}

TEST_MAIN(RUN(rdb_samples, restores_the_dump_file_of_each_server),
          RUN(rdb_samples, replays_the_append_only_files_of_each_server),
          RUN(rdb_samples, names_the_types_that_are_missing),
          RUN(rdb_samples, keeps_released_entries),
          RUN(rdb_samples, refuses_newer_payloads_under_apply_rules_1),
          RUN(rdb_samples, tells_type_22_of_redis_from_that_of_valkey),
          RUN(rdb_samples, names_key_metadata_and_goes_on))
