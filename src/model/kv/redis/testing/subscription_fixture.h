/* For tests of subscriptions and cursors: replies as short texts, and restarts from checkpoints. */
#pragma once

#include "model/kv/redis/subscriptions.h"
#include "model/kv/redis/testing/prepare_fixture.h"

#include <stdarg.h>

#define ROLLED_BACK(call) "EVAL \"redis.call(" call ") return string.rep('x', 2^30)\" 0"

static inline bool contains(str all, const char *text)
{
    return all.at && memmem(all.at, all.len, text, strlen(text)) != NULL;
}

static inline str applyf(struct kv_fixture *f, const char *format, ...) PRINTF_LIKE(2, 3);
static inline str applyf(struct kv_fixture *f, const char *format, ...)
{
    char line[512];
    va_list args;

    va_start(args, format);
    int len = vsnprintf(line, sizeof line, format, args);
    va_end(args);
    CHECK(len < (int)sizeof line);
    return apply(f, line);
}

/* The command, and a last argument of so many bytes. */
static inline str apply_padded(struct kv_fixture *f, const char *command, size_t bytes)
{
    struct resp_parser words = words_of(command);
    struct buf value = {0};
    str argv[8];

    CHECK(words.argc < ARRAY_LEN(argv));
    mem_copy(argv, words.args, words.argc * sizeof *argv);
    memset(buf_reserve(&value, bytes), 'x', bytes);
    buf_extend(&value, bytes);
    argv[words.argc] = buf_str(&value);
    buf_clear(&f->body);
    entry_encode_command(f->db, argv, words.argc + 1, &f->body);
    buf_done(&value);
    resp_parser_done(&words);
    return fixture_apply(f, ENTRY_COMMAND);
}

static inline void tick(struct kv_fixture *f)
{
    buf_clear(&f->body);
    buf_append_u32(&f->body, 0);
    fixture_apply(f, ENTRY_TICK);
}

/* Takes one value, and writes it as in "[hash 0 [a 1]]". Null is "-", and a long text its length. */
static inline void put_as_text(str *rest, struct buf *out)
{
    str whole, text;
    i64 number;

    if (str_begins(*rest, STR("$-1\r\n"))) {
        *rest = str_from(rest->at + 5, rest->len - 5);
        buf_append_u8(out, '-');
    } else if (rest->at[0] == ':') {
        CHECK(resp_take_number(*rest, ':', &number, rest));
        buf_printf(out, "%lld", (long long)number);
    } else if (rest->at[0] == '*') {
        CHECK(resp_take_number(*rest, '*', &number, rest));
        buf_append_u8(out, '[');
        for (i64 i = 0; i < number; i++) {
            if (i) buf_append_u8(out, ' ');
            put_as_text(rest, out);
        }
        buf_append_u8(out, ']');
    } else {
        CHECK(resp_take_bulk(rest, &whole, &text));
        if (text.len > 64)
            buf_printf(out, "<%zu>", text.len);
        else
            buf_append_str(out, text);
    }
}

struct follower { /* a reader of the subscription "s" */
    char place[CHANGE_PLACE_TEXT];
    struct buf text;
};

/* One FETCH. Each record is "event key before after backfill", with "; " between two. */
static inline const char *fetch_some(struct kv_fixture *f, struct follower *r, u32 count)
{
    char line[128];
    str whole, text;
    i64 records, parts;

    snprintf(line, sizeof line, "Q.FEED FETCH s %s COUNT %u", r->place[0] ? r->place : "0", count);
    str rest = read_now(f, line);
    CHECK(resp_take_number(rest, '*', &parts, &rest) && resp_take_bulk(&rest, &whole, &text));
    snprintf(r->place, sizeof r->place, "%.*s", STR_ARG(text));
    CHECK(resp_take_number(rest, '*', &records, &rest));
    buf_clear(&r->text);
    for (i64 i = 0; i < records; i++) {
        CHECK(resp_take_number(rest, '*', &parts, &rest) && resp_take_bulk(&rest, &whole, &text));
        for (i64 part = 1; part < parts; part++) {
            buf_append_text(&r->text, part > 1 ? " " : i ? "; " : "");
            put_as_text(&rest, &r->text);
        }
    }
    buf_append_u8(&r->text, 0);
    return (const char *)buf_bytes(&r->text);
}

#define CHECK_FETCHES(f, follower, records)                                                        \
    assert_string_equal(fetch_some(f, follower, 1000), records)

static inline bool read_waits(struct kv_fixture *f, const char *line)
{
    u64 since = 0;

    buf_clear(&f->body);
    fixture_add_command(f, str_of(line));
    return machine_waits(f->machine,
                         &(struct entry){.op = ENTRY_COMMAND, .body = buf_str(&f->body)},
                         MACHINE_ADMITS, &since);
}

static inline u64 machine_digest_of(struct kv_fixture *f)
{
    u64 digest;

    CHECK_OK(f->machine->ops->digest(f->machine, &digest));
    return digest;
}

/* ---- Checkpoints: `disk` has the partition-local rows ---- */

static inline void save_row(void *disk, str key, str value)
{
    if (value.at)
        kept_put(disk, key, value);
    else
        kept_remove(disk, key);
}

static inline void checkpoint(struct kv_fixture *f, struct kept *disk)
{
    f->machine->ops->local_rows->each(f->machine, MACHINE_ROWS_CHANGED, save_row, disk);
}

static inline void restart_from(struct kv_fixture *f, struct kept *disk)
{
    struct buf state = {0};
    str key, value;

    checkpoint(f, disk);
    kv_state_encode(f->kv, &state);
    CHECK_OK(f->machine->ops->state_decode(f->machine, buf_str(&state)));
    for (u32 at = 0; kept_next(disk, &at, STR(""), &key, &value);)
        CHECK_OK(f->machine->ops->local_rows->restore(f->machine, key, value));
    buf_done(&state);
}

/* ---- Two neighbours. The left one has the key "b", and the right one "a" ---- */

static inline void restore_row(void *to, str key, str value)
{
    struct machine *m = to;

    CHECK_OK(m->ops->local_rows->restore(m, key, value));
}

/* As a split does with the local rows. The keys stay in the left one's store. */
static inline void split_rows(struct kv_fixture *left, struct kv_fixture *right)
{
    fixture_init(right);
    left->machine->ops->local_rows->each(left->machine, MACHINE_ROWS_ALL, restore_row,
                                         right->machine);
    left->kv->span.slot_last = 8191;
    CHECK(kv_set_slots(right->kv, 8192, 16383));
    CHECK(!kv_has_key(left->kv, STR("a")) && !kv_has_key(right->kv, STR("b")));
    right->now_us = left->now_us;
    tick(right);
}

static inline void merge_rows(struct kv_fixture *left, struct kv_fixture *right)
{
    left->machine->ops->sharding->merge(left->machine, right->machine, ++left->ver,
                                        ENTRY_APPLY_VER_MAX);
    left->now_us = u64_max(left->now_us, right->now_us);
    fixture_done(right);
    tick(left);
}
