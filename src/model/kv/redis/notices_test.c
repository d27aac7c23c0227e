/* Which notifications a command causes: tests/redis/events.txt has what a real Redis told. */
#include "model/kv/redis/testing/kv_fixture.h"
#include "replica/machine/feed.h"
#include "replica/machine/notices.h"

#include <stdlib.h>

struct events {
    struct kv_fixture f;
    struct feed feed;
    struct buf file;
    u32 line, compared, failed;
};

/* "$ 0 set k", a line for each. */
static void put_told(struct events *e, struct buf *out)
{
    struct reader r = reader_of(buf_str(&e->feed.bytes));
    struct feed_event told;
    struct notice n;

    while (feed_next(&r, &told)) {
        if (told.kind != FEED_NOTICE) continue;
        CHECK(notice_decode(told.subject, &n));
        buf_append_text(out, "= ");
        notice_flags_print(told.count, out);
        buf_printf(out, " %u %.*s %.*s\n", n.db, STR_ARG(n.event), STR_ARG(n.key));
    }
    feed_clear(&e->feed);
}

static void compare(struct events *e, str request, str wanted)
{
    struct buf told = {0}, kept = {0};
    struct reader r = reader_of(wanted);

    put_told(e, &told);
    while (reader_left(&r)) { /* misses are of reads */
        const u8 *end = memchr(r.at, '\n', reader_left(&r));
        str line = reader_str(&r, (size_t)(end + 1 - r.at));
        if (line.at[2] != 'm') buf_append_str(&kept, line);
    }
    e->compared++;
    if (!str_equal(buf_str(&told), buf_str(&kept))) {
        e->failed++;
        print_error("> %.*s\nwanted\n%.*sgot\n%.*s", STR_ARG(request), STR_ARG(buf_str(&kept)),
                    STR_ARG(buf_str(&told)));
    }
    buf_done(&told);
    buf_done(&kept);
}

static void read_file(struct buf *out)
{
    FILE *file = fopen("tests/redis/events.txt", "rb");

    CHECK(file != NULL);
    for (size_t got = 1; got;) {
        got = fread(buf_reserve(out, 65536), 1, 65536, file);
        buf_extend(out, got);
    }
    fclose(file);
}

static void step(struct events *e, str line)
{
    char number[16];

    snprintf(number, sizeof number, "%.*s", (int)size_min(line.len - 7, 15),
             (const char *)line.at + 7);
    if (line.at[0] == '>' &&
        str_equal(str_from(line.at + 2, size_min(line.len - 2, 7)), STR("SELECT "))) {
        e->f.db = (u8)(line.at[9] - '0');
    } else if (line.at[0] == '>') {
        apply_str(&e->f, str_from(line.at + 2, line.len - 2));
    } else { /* @ wait: and the leader finds what has expired */
        struct kv_fixture *f = &e->f;
        u32 found;
        f->now_us += (u64)atoi(number) * 1000;
        buf_clear(&f->body);
        CHECK_OK(kv_find_expired(f->kv, f->now_us, 1000, &f->body, &found));
        fixture_apply(f, ENTRY_TICK);
    }
}

TEST(notices, are_those_of_a_real_redis)
{
    struct events e = {0};

    read_file(&e.file);
    fixture_init(&e.f);
    e.feed.wants = BIT(FEED_NOTICE);
    e.f.machine->ops->feed->listen(e.f.machine, &e.feed);
    str rest = buf_str(&e.file), request = {0}, wanted = {0};
    while (rest.len) {
        const u8 *end = memchr(rest.at, '\n', rest.len);
        str line = str_from(rest.at, (size_t)(end - rest.at));
        rest = str_from(end + 1, rest.len - line.len - 1);
        if (line.at[0] == '=') {
            if (!wanted.len) wanted.at = line.at;
            wanted.len = (size_t)(end + 1 - wanted.at);
            continue;
        }
        if (request.len) compare(&e, request, wanted);
        wanted = (str){0};
        request = line.at[0] == '#' ? (str){0} : line;
        if (request.len) step(&e, line);
    }
    compare(&e, request, wanted);
    CHECK(e.compared > 200);
    CHECK_EQ(e.failed, 0);
    buf_done(&e.file);
    buf_done(&e.feed.bytes);
    fixture_done(&e.f);
}

TEST(notices, of_a_script_that_is_undone_are_not_told)
{
    struct kv_fixture f;
    struct feed feed = {.wants = BIT(FEED_NOTICE)};

    fixture_init(&f);
    f.machine->ops->feed->listen(f.machine, &feed);
    apply(&f, "SET a 1");
    size_t told = feed.bytes.len;
    CHECK(told > 0);
    str reply = apply(&f, "EVAL \"redis.call('set', KEYS[1], 2) while true do end\" 1 a");
    CHECK(reply.at[0] == '-');
    CHECK_EQ(feed.bytes.len, told);
    buf_done(&feed.bytes);
    fixture_done(&f);
}

TEST(notices, of_a_hash_whose_last_field_expires_end_with_del)
{
    static const char *const examples[][2] = {
        {"@ wait 20", "= h 0 hexpired h\n= g 0 del h\n"},
        {"> HSET h b 1", "= h 0 hexpired h\n= g 0 del h\n= n 0 new h\n= h 0 hset h\n"}};
    struct events e = {.feed.wants = BIT(FEED_NOTICE)};

    fixture_init(&e.f);
    e.f.machine->ops->feed->listen(e.f.machine, &e.feed);
    for (size_t i = 0; i < ARRAY_LEN(examples); i++) {
        apply(&e.f, "HSET h a 1");
        apply(&e.f, "HPEXPIRE h 10 FIELDS 1 a");
        feed_clear(&e.feed);
        e.f.now_us += 20000;
        step(&e, str_of(examples[i][0]));
        compare(&e, str_of(examples[i][0]), str_of(examples[i][1]));
    }
    CHECK_EQ(e.failed, 0);
    buf_done(&e.feed.bytes);
    fixture_done(&e.f);
}

TEST(notices, flags_are_read_and_said_as_redis_does)
{
    static const char *const both[][2] = {
        {"gKE", "gKE"}, {"$lshzxeKE", "$lshzxeKE"}, {"KA", "AK"}, {"EA", "AE"}, {"KEAn", "AKEn"},
        {"", ""},       {"KEg$lshzxetd", "AKE"}};
    struct buf out = {0};
    u64 flags;

    for (u32 i = 0; i < ARRAY_LEN(both); i++) {
        CHECK(notice_flags_parse(str_of(both[i][0]), &flags));
        buf_clear(&out);
        notice_flags_print(flags, &out);
        CHECK(str_equal(buf_str(&out), str_of(both[i][1])));
    }
    CHECK(!notice_flags_parse(STR("KEq"), &flags));
    buf_done(&out);
}

TEST_MAIN(RUN(notices, are_those_of_a_real_redis),
          RUN(notices, of_a_script_that_is_undone_are_not_told),
          RUN(notices, of_a_hash_whose_last_field_expires_end_with_del),
          RUN(notices, flags_are_read_and_said_as_redis_does))
