/* See words.h. */
#include "model/search/words.h"

#include "wire/resp/resp.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>

bool words_take(struct search_words *w, const char *keyword)
{
    bool is_next = words_left(w) && str_is_word(*w->at, keyword);

    w->at += is_next;
    return is_next;
}

bool words_next(struct search_words *w, const char *option, str *out)
{
    if (!words_left(w)) {
        (void)problem_set(w->error, "ERR %s needs another argument", option);
        return false;
    }
    *out = *w->at++;
    return true;
}

bool words_number(struct search_words *w, const char *option, u64 *out)
{
    str word;
    i64 number;

    if (!words_next(w, option, &word)) return false;
    if (str_to_i64(word, &number) && number >= 0) {
        *out = (u64)number;
        return true;
    }
    (void)problem_set(w->error, "ERR %s needs an integer that is not negative, not '%.*s'", option,
                      SHOWN(word));
    return false;
}

bool words_list(struct search_words *w, const char *option, struct search_words *out)
{
    u64 count;

    if (!words_number(w, option, &count)) return false;
    if (count > (u64)(w->end - w->at)) {
        (void)problem_set(w->error, "ERR %s has fewer arguments than its count says", option);
        return false;
    }
    *out = (struct search_words){w->at, w->at + count, w->error};
    w->at += count;
    return true;
}

bool words_refuse(struct search_words *w, const struct search_unsupported *known)
{
    for (; known->keyword; known++)
        if (str_is_word(*w->at, known->keyword))
            return problem_set(w->error, "ERR %s is not supported: %s", known->keyword, known->why);
    return problem_set(w->error, "ERR Unknown argument '%.*s'", SHOWN(*w->at));
}

void words_encode(const str *words, size_t count, struct buf *out)
{
    for (size_t i = 0; i < count; i++) resp_bulk(&(struct resp_writer){out, 2}, words[i]);
}

bool words_decode(str text, str **out, u32 *count)
{
    u32 cap = 0;
    str whole;

    *count = 0;
    for (*out = mem_grow(NULL, 0, &cap, sizeof **out); text.len; ++*count) {
        *out = mem_grow(*out, *count, &cap, sizeof **out);
        if (!resp_take_bulk(&text, &whole, &(*out)[*count])) return false;
    }
    return true;
}

bool search_parse_number(str text, double *out)
{
    char copy[400], *end;
    i64 integer;

    if (str_to_i64(text, &integer)) {
        *out = (double)integer;
        return true;
    }
    if (!text.len || text.len >= sizeof copy || text.at[0] <= ' ') return false;
    memcpy(copy, text.at, text.len);
    copy[text.len] = 0;
    *out = strtod(copy, &end);
    return end == copy + text.len && !isnan(*out) && !strpbrk(copy, "xX");
}
