/* See options.h. */
#include "model/consumer/options.h"

#include "wire/resp/resp.h"

#define DURATION_MS_MAX ((i64)3650 * 86400 * 1000)

void options_encode(const str *options, u32 count, struct buf *out)
{
    for (u32 i = 0; i < count; i++) {
        buf_append_u32(out, (u32)options[i].len);
        buf_append_str(out, options[i]);
    }
}

void options_reply(struct resp_writer *w, str options)
{
    size_t count = 0;
    str option;

    for (struct reader r = reader_of(options); options_next(&r, &option);) count++;
    resp_array(w, count);
    for (struct reader r = reader_of(options); options_next(&r, &option);) resp_bulk(w, option);
}

bool option_take_prefix(str *text, str prefix)
{
    if (!str_begins(*text, prefix)) return false;
    *text = str_from(text->at + prefix.len, text->len - prefix.len);
    return true;
}

bool option_read_duration(str text, i64 *ms)
{
    static const struct {
        const char *name;
        i64 ms;
    } units[] = {{"ms", 1}, {"s", 1000}, {"m", 60000}, {"h", 3600000}, {"d", 86400000}};

    for (u32 i = 0; i < ARRAY_LEN(units); i++) {
        size_t len = text.len - size_min(text.len, strlen(units[i].name));
        if (!len || !str_is_word(str_from(text.at + len, text.len - len), units[i].name)) continue;
        if (!str_to_i64(str_from(text.at, len), ms)) return false;
        return *ms >= 0 && *ms <= DURATION_MS_MAX / units[i].ms && (*ms *= units[i].ms, true);
    }
    return false;
}
