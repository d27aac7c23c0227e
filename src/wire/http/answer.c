#include "wire/http/answer.h"

#include <llhttp.h>
#include <stdio.h>
#include <time.h>

struct reading {
    struct answer *answer;
    struct buf name, value; /* of the header that arrives */
};

static struct reading *reading_of(llhttp_t *p) { return p->data; }

/* Perhaps behind a "100 Continue". */
static int on_begin(llhttp_t *p)
{
    struct answer *a = reading_of(p)->answer;

    answer_done(a);
    *a = (struct answer){0};
    return 0;
}

static int on_header_name(llhttp_t *p, const char *at, size_t bytes)
{
    buf_append(&reading_of(p)->name, at, bytes);
    return 0;
}

static int on_header_value(llhttp_t *p, const char *at, size_t bytes)
{
    buf_append(&reading_of(p)->value, at, bytes);
    return 0;
}

static int on_header(llhttp_t *p)
{
    struct reading *r = reading_of(p);
    str value = buf_str(&r->value);
    struct buf *kept = NULL;

    while (value.at && value.len && value.at[value.len - 1] <= ' ') value.len--;
    if (str_is_word(buf_str(&r->name), "retry-after")) kept = &r->answer->retry_after;
    if (str_is_word(buf_str(&r->name), "date")) kept = &r->answer->date;
    if (kept && !kept->len) buf_append_str(kept, value);
    buf_clear(&r->name);
    buf_clear(&r->value);
    return 0;
}

static int on_head(llhttp_t *p)
{
    if (p->status_code >= HTTP_STATUS_OK) reading_of(p)->answer->status = p->status_code;
    return 0;
}

static int on_body(llhttp_t *p, const char *at, size_t bytes)
{
    buf_append(&reading_of(p)->answer->body, at, bytes);
    return 0;
}

static int on_complete(llhttp_t *p)
{
    struct answer *a = reading_of(p)->answer;

    a->is_whole = a->status != 0;
    return a->is_whole ? HPE_PAUSED : 0;
}

void answer_read(str bytes, bool has_ended, struct answer *out)
{
    static const llhttp_settings_t settings = {.on_message_begin = on_begin,
                                               .on_header_field = on_header_name,
                                               .on_header_value = on_header_value,
                                               .on_header_value_complete = on_header,
                                               .on_headers_complete = on_head,
                                               .on_body = on_body,
                                               .on_message_complete = on_complete};
    struct reading r = {.answer = out};
    llhttp_t parser;

    *out = (struct answer){0};
    llhttp_init(&parser, HTTP_RESPONSE, &settings);
    parser.data = &r;
    if (llhttp_execute(&parser, (const char *)bytes.at, bytes.len) == HPE_OK && has_ended)
        llhttp_finish(&parser);
    buf_done(&r.name);
    buf_done(&r.value);
}

void answer_done(struct answer *a)
{
    buf_done(&a->body);
    buf_done(&a->retry_after);
    buf_done(&a->date);
}

bool answer_is_complete(str bytes)
{
    struct answer a;

    answer_read(bytes, false, &a);
    answer_done(&a);
    return a.is_whole;
}

/* ---- Retry-After ---- */

/* The three forms of RFC 9110, 5.6.7. `out` is in seconds since 1970. */
static bool parse_date(str text, i64 *out)
{
    static const char *const forms[] = {"%a, %d %b %Y %H:%M:%S GMT", "%a, %d-%b-%y %H:%M:%S GMT",
                                        "%a %b %d %H:%M:%S %Y"};
    char copy[64];

    if (!text.len || text.len >= sizeof copy) return false;
    snprintf(copy, sizeof copy, "%.*s", STR_ARG(text));
    for (size_t i = 0; i < ARRAY_LEN(forms); i++) {
        struct tm parts = {0};
        const char *end = strptime(copy, forms[i], &parts);
        if (!end || *end) continue;
        *out = timegm(&parts);
        return true;
    }
    return false;
}

static bool parse_seconds(str text, u64 *out)
{
    *out = 0;
    for (size_t i = 0; text.at && i < text.len; i++) {
        if (text.at[i] < '0' || text.at[i] > '9') return false;
        *out = u64_min(*out * 10 + (u64)(text.at[i] - '0'), UINT32_MAX);
    }
    return true;
}

nanos answer_retry_after(const struct answer *a, u64 wall_us, nanos max)
{
    i64 until, now;
    u64 seconds;

    if (!parse_seconds(buf_str(&a->retry_after), &seconds)) {
        if (!parse_date(buf_str(&a->retry_after), &until)) return 0;
        if (!parse_date(buf_str(&a->date), &now)) now = (i64)(wall_us / 1000000);
        seconds = until > now ? u64_min((u64)(until - now), UINT32_MAX) : 0;
    }
    return u64_min(seconds * NANOS_SEC, max);
}
