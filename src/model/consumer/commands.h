/* A list of commands in RESP. */
#pragma once

#include "wire/resp/resp.h"

struct commands { /* zero is empty */
    struct buf bytes;
    u32 count;
};

/* The caller writes `words` bulk strings with the result. */
static inline struct resp_writer commands_begin(struct commands *list, size_t words)
{
    struct resp_writer w = {&list->bytes, 2};

    list->count++;
    resp_array(&w, words);
    return w;
}

static inline void commands_add(struct commands *list, const str *words, size_t count)
{
    struct resp_writer w = commands_begin(list, count);

    for (size_t i = 0; i < count; i++) resp_bulk(&w, words[i]);
}

#define COMMANDS_ADD(list, ...)                                                                    \
    commands_add(list, (const str[]){__VA_ARGS__}, sizeof((const str[]){__VA_ARGS__}) / sizeof(str))

static inline void commands_append(struct commands *list, const struct commands *more)
{
    buf_append_str(&list->bytes, buf_str(&more->bytes));
    list->count += more->count;
}

static inline void commands_done(struct commands *list)
{
    buf_done(&list->bytes);
    list->count = 0;
}

struct number_text {
    u8 digits[RESP_I64_TEXT];
};

static inline str number_str(i64 number, struct number_text *out)
{
    return str_from(out->digits, resp_format_i64(number, out->digits));
}

/* Valid until the end of the enclosing block. */
#define NUMBER_STR(number) number_str((i64)(number), &(struct number_text){{0}})
