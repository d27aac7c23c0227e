/* For the tests of this folder: definitions and records from short texts, and commands as text. */
#pragma once

#include "base/testing/test.h"
#include "model/consumer/batch.h"

#include <stdio.h>

#define CHECK_TEXT(buffer, expected) assert_string_equal(text_of(buffer), expected)

static inline const char *text_of(struct buf *b)
{
    *buf_reserve(b, 1) = 0;
    return (const char *)buf_bytes(b);
}

/* `options` has spaces between them. */
static inline void encode_options(enum consumer_type type, const char *options, struct buf *out)
{
    str words[16], rest = str_of(options);
    u32 count = 0;

    while ((words[count] = str_next_word(&rest)).len) CHECK(++count < ARRAY_LEN(words));
    buf_clear(out);
    consumer_encode(type, 1, words, count, out);
}

/* "-" is an absent key. Else the type and its texts, as in "hash a 1". A stream has one entry. */
static inline void put_test_image(struct resp_writer *w, const char *image)
{
    str rest = str_of(image), type = str_next_word(&rest), word;
    size_t count = 0;

    if (str_equal(type, STR("-"))) {
        resp_null(w);
        return;
    }
    resp_array(w, 3);
    resp_bulk(w, type);
    resp_integer(w, 0);
    for (str left = rest; str_next_word(&left).len;) count++;
    if (count && str_equal(type, STR("stream"))) {
        resp_array(w, 2);
        resp_bulk(w, str_next_word(&rest));
        count--;
    }
    if (!str_equal(type, STR("string")) && !str_equal(type, STR("json"))) resp_array(w, count);
    while ((word = str_next_word(&rest)).len) resp_bulk(w, word);
}

/* The record borrows from `bytes`. `key` NULL: a flush. */
static inline struct record change_of(struct buf *bytes, const char *event, const char *key,
                                      const char *before, const char *after)
{
    struct resp_writer w = {bytes, 2};
    struct record r;

    buf_clear(bytes);
    resp_array(&w, 6);
    resp_bulk_text(&w, "7-8-9");
    resp_bulk_text(&w, event);
    if (key)
        resp_bulk_text(&w, key);
    else
        resp_null(&w);
    put_test_image(&w, before);
    put_test_image(&w, after);
    resp_integer(&w, 0);
    str rest = buf_str(bytes);
    CHECK(record_take_change(&rest, &r));
    CHECK_EQ(rest.len, 0);
    return r;
}

/* Words with spaces between them, and "; " between two commands. A binary word is "<binary>". */
static inline void commands_print(const struct commands *list, struct buf *out)
{
    str rest = buf_str(&list->bytes), whole, word;
    i64 words;

    buf_clear(out);
    for (u32 i = 0; i < list->count; i++) {
        CHECK(resp_take_number(rest, '*', &words, &rest));
        for (i64 at = 0; at < words; at++) {
            CHECK(resp_take_bulk(&rest, &whole, &word));
            buf_append_text(out, at ? " " : i ? "; " : "");
            buf_append_str(out, memchr(word.at, 0, word.len) ? STR("<binary>") : word);
        }
    }
    CHECK_EQ(rest.len, 0);
}

struct batch_fixture {
    struct consumer_definition definition;
    struct batch batch;
    struct buf text, record, printed;
};

/* The consumer has the name "c". */
static inline void fixture_define(struct batch_fixture *f, enum consumer_type type,
                                  const char *options)
{
    struct problem problem;
    struct cursor cursor;

    *f = (struct batch_fixture){0};
    encode_options(type, options, &f->text);
    CHECK(consumer_parse(buf_str(&f->text), &f->definition, &problem));
    cursor_init(&cursor);
    batch_init(&f->batch, &f->definition, STR("c"), &cursor);
    cursor_add_lanes(&f->batch.cursor, 1);
}

static inline void fixture_drop(struct batch_fixture *f)
{
    batch_done(&f->batch);
    buf_done(&f->text);
    buf_done(&f->record);
    buf_done(&f->printed);
}

static inline bool add_change(struct batch_fixture *f, const char *key, const char *before,
                              const char *after)
{
    struct record r = change_of(&f->record, "write", key, before, after);

    return batch_add_record(&f->batch, &r);
}

/* Ends the batch, and begins the next one at its cursor. */
static inline void fixture_finish(struct batch_fixture *f, struct commands *out)
{
    struct batch next;

    batch_finish(&f->batch, out);
    batch_init(&next, &f->definition, f->batch.name, &f->batch.cursor);
    batch_done(&f->batch);
    f->batch = next;
}

static inline const char *effects_of(struct batch_fixture *f)
{
    struct commands list = {0};

    fixture_finish(f, &list);
    commands_print(&list, &f->printed);
    commands_done(&list);
    return text_of(&f->printed);
}

#define CHECK_EFFECTS(f, expected) assert_string_equal(effects_of(f), expected)
