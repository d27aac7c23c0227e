#include "wire/s3/request.h"

#include "base/percent.h"
#include "wire/http/form.h"
#include "wire/s3/text.h"

#include <stdlib.h>

#define AMZ STR("x-amz-")

str s3_field(struct http_field_list fields, const char *name)
{
    for (u32 i = 0; i < fields.count; i++)
        if (str_equal(fields.at[i].name, str_of(name))) return fields.at[i].value;
    return (str){0};
}

/* The values of one header lie in the order in which they were sent. */
static int compare_fields(const void *a, const void *b)
{
    const struct http_field *x = a, *y = b;
    uintptr_t first = (uintptr_t)x->value.at, second = (uintptr_t)y->value.at;
    int order = str_compare(x->name, y->name);

    return order ? order : (first > second) - (first < second);
}

void s3_sort_fields(struct http_field *fields, u32 count)
{
    qsort(fields, count, sizeof *fields, compare_fields);
}

/* ---- Headers and query ---- */

static str lower_case(str text, struct mem_arena *arena)
{
    u8 *copy = mem_arena_alloc(arena, text.len + 1);

    for (size_t i = 0; i < text.len; i++)
        copy[i] = text.at[i] >= 'A' && text.at[i] <= 'Z' ? (u8)(text.at[i] | 0x20) : text.at[i];
    return str_from(copy, text.len);
}

static struct http_field_list parse_headers(struct http_fields fields, struct mem_arena *arena)
{
    struct http_field field;
    u32 count = 0, kept = 0;

    for (struct http_fields rest = fields; http_fields_next(&rest, &field);) count++;
    struct http_field *all = mem_arena_alloc(arena, (count + 1) * sizeof *all);
    u8 *room = mem_arena_alloc(arena, fields.text.len + 1);
    for (u32 i = 0; http_fields_next(&fields, &field); i++)
        all[i] = (struct http_field){lower_case(field.name, arena), field.value};
    s3_sort_fields(all, count);
    for (u32 i = 0; i < count; i++) {
        field = all[i];
        if (kept && str_equal(field.name, all[kept - 1].name))
            *room++ = ',';
        else
            all[kept++] = (struct http_field){field.name, str_from(room, 0)};
        mem_copy(room, field.value.at, field.value.len);
        room += field.value.len;
        all[kept - 1].value.len = (size_t)(room - all[kept - 1].value.at);
    }
    return (struct http_field_list){all, kept};
}

static bool has_repeat(const struct http_field *sorted, u32 count)
{
    for (u32 i = 1; i < count; i++)
        if (str_equal(sorted[i - 1].name, sorted[i].name)) return true;
    return false;
}

enum s3_error s3_query_parse(str text, struct mem_arena *arena, struct http_field_list *out)
{
    size_t most = size_min(text.len / 2 + 1, S3_PARAMETERS_MAX);
    struct http_field pair, *all = mem_arena_alloc(arena, most * sizeof *all);
    char *room = mem_arena_alloc(arena, text.len + 1);
    enum http_form_step step;
    u32 count = 0;

    while ((step = http_form_next(&text, &room, &pair)) == HTTP_FORM_PAIR) {
        if (count == most) return S3_BAD_QUERY;
        all[count++] = pair;
    }
    if (step == HTTP_FORM_BROKEN) return S3_BAD_URI;
    s3_sort_fields(all, count);
    *out = (struct http_field_list){all, count};
    return has_repeat(all, count) ? S3_BAD_QUERY : S3_OK;
}

/* Metadata from the query is later sent as headers, so it must be valid there. A client may send a
 * header that its URL has too. */
static enum s3_error collect_amz(struct s3_request *r, struct mem_arena *arena)
{
    struct http_field *all = mem_arena_alloc(arena,
                                             (r->headers.count + r->query.count + 1) * sizeof *all);
    u32 count = 0, kept = 0;

    for (u32 i = 0; i < r->headers.count; i++)
        if (str_begins(r->headers.at[i].name, AMZ)) all[count++] = r->headers.at[i];
    for (u32 i = 0; i < r->query.count; i++) {
        struct http_field f = {lower_case(r->query.at[i].name, arena), r->query.at[i].value};
        if (!str_begins(f.name, AMZ)) continue;
        if (!http_is_token(f.name) || !http_is_field_value(f.value)) return S3_BAD_URI;
        all[count++] = f;
    }
    s3_sort_fields(all, count);
    for (u32 i = 0; i < count; i++) {
        if (!kept || !str_equal(all[i].name, all[kept - 1].name))
            all[kept++] = all[i];
        else if (!str_equal(all[i].value, all[kept - 1].value))
            return S3_REPEATED_HEADER;
    }
    r->amz = (struct http_field_list){all, kept};
    return S3_OK;
}

/* ---- Bucket and key ---- */

/* Unlike in a query, a plus sign stays. */
static bool decode_path(str text, struct mem_arena *arena, str *out)
{
    return percent_read(text, PERCENT_STRICT, mem_arena_alloc(arena, text.len + 1), out);
}

static bool is_alphanumeric(u8 c) { return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9'); }

/* A name must be usable in a host name, and must not look like an IPv4 address. */
bool s3_is_bucket_name(str name)
{
    u32 labels = 0, numbers = 0;
    u64 number;

    if (name.len < 3 || name.len > 63 || name.at[name.len - 1] == '.') return false;
    for (; name.len; labels++) {
        str label = s3_take_until(&name, '.');
        if (!label.len || label.at[0] == '-' || label.at[label.len - 1] == '-') return false;
        for (size_t i = 0; i < label.len; i++)
            if (!is_alphanumeric(label.at[i]) && label.at[i] != '-') return false;
        numbers += s3_read_decimal(label, &number);
    }
    return labels != 4 || numbers != 4;
}

static bool is_utf8(str text)
{
    for (u32 len; text.len; text = str_from(text.at + len, text.len - len))
        if (!(len = text.at[0] < 0x80 ? 1 : str_utf8(text))) return false;
    return true;
}

/* Empty: the host is not below the domain. */
static str bucket_of_host(str host, str domain)
{
    host = s3_take_until(&host, ':');
    if (!domain.len || host.len <= domain.len + 1) return STR("");
    size_t dot = host.len - domain.len - 1;
    bool is_below = host.at[dot] == '.' &&
                    str_equal_word(str_from(host.at + dot + 1, domain.len), domain);
    return str_from(host.at, is_below ? dot : 0);
}

enum s3_error s3_request_parse(const struct s3_head *head, str domain, struct mem_arena *arena,
                               struct s3_request *out)
{
    str query = head->target;
    struct s3_request r = {head->method, s3_take_until(&query, '?'),
                           .headers = parse_headers(head->fields, arena)};

    if (!str_begins(r.sent_path, STR("/")) || !decode_path(r.sent_path, arena, &r.path))
        return S3_BAD_URI;
    enum s3_error error = s3_query_parse(query, arena, &r.query);
    if (!error) error = collect_amz(&r, arena);
    if (error) return error;

    r.key = str_from(r.path.at + 1, r.path.len - 1);
    r.bucket = lower_case(bucket_of_host(s3_field(r.headers, "host"), domain), arena);
    r.is_virtual_hosted = r.bucket.len;
    if (!r.is_virtual_hosted) r.bucket = s3_take_until(&r.key, '/');
    if ((r.is_virtual_hosted || r.path.len > 1) && !s3_is_bucket_name(r.bucket))
        return S3_BAD_BUCKET_NAME;
    error = s3_check_key(r.key);
    if (!error) *out = r;
    return error;
}

enum s3_error s3_check_key(str key)
{
    if (key.len > S3_KEY_BYTES_MAX) return S3_KEY_TOO_LONG;
    return is_utf8(key) && !(key.len && memchr(key.at, 0, key.len)) ? S3_OK : S3_BAD_KEY;
}
