#include "wire/s3/form.h"

#include "wire/s3/text.h"

#define BOUNDARY_BYTES_MAX 70

static const u8 *find(str text, str part)
{
    return text.len ? memmem(text.at, text.len, part.at, part.len) : NULL;
}

/* False: `text` lacks the end, and is unchanged. */
static bool take_before(str *text, str end, str *out)
{
    const u8 *at = find(*text, end);

    if (!at) return false;
    *out = str_from(text->at, (size_t)(at - text->at));
    *text = str_from(at + end.len, text->len - out->len - end.len);
    return true;
}

/* Of `kind; name=value; name="value"`. Browsers percent-encode a quote inside a value. */
static str parameter_of(str header, const char *name)
{
    for (s3_take_until(&header, ';'); header.len;) {
        str key = s3_trim(s3_take_until(&header, '=')), value;
        if (s3_take_prefix(&header, "\"")) {
            value = s3_take_until(&header, '"');
            s3_take_until(&header, ';');
        } else {
            value = s3_trim(s3_take_until(&header, ';'));
        }
        if (str_is_word(key, name)) return value;
    }
    return (str){0};
}

static str copy(struct mem_arena *arena, str prefix, str text, bool lowers)
{
    u8 *at = mem_arena_alloc(arena, prefix.len + text.len + 1);

    mem_copy(at, prefix.at, prefix.len);
    for (size_t i = 0; i < text.len; i++) {
        u8 c = text.at[i];
        at[prefix.len + i] = lowers && c >= 'A' && c <= 'Z' ? c | 0x20 : c;
    }
    return str_from(at, prefix.len + text.len);
}

/* Takes the line end after a delimiter, and the headers of the part. */
static bool take_disposition(str *rest, str *out)
{
    str line;

    *out = (str){0};
    if (!take_before(rest, STR("\r\n"), &line) || s3_trim(line).len) return false;
    while (take_before(rest, STR("\r\n"), &line)) {
        if (!line.len) return out->len > 0;
        if (str_is_word(s3_take_until(&line, ':'), "content-disposition")) *out = line;
    }
    return false;
}

static bool has_repeats(struct http_field_list fields)
{
    for (u32 i = 1; i < fields.count; i++)
        if (str_equal(fields.at[i - 1].name, fields.at[i].name)) return true;
    return false;
}

enum s3_error s3_form_parse(str content_type, str start, struct mem_arena *arena,
                            struct s3_form *out)
{
    struct http_field *fields = mem_arena_alloc(arena, S3_FORM_FIELDS_MAX * sizeof *fields);
    str boundary = parameter_of(content_type, "boundary"), rest = start, disposition, value;

    if (!str_is_word(s3_trim(s3_take_until(&content_type, ';')), "multipart/form-data") ||
        !boundary.len || boundary.len > BOUNDARY_BYTES_MAX)
        return S3_BAD_FORM;
    *out = (struct s3_form){copy(arena, STR("\r\n--"), boundary, false), .fields.at = fields};
    if (!take_before(&rest, str_from(out->delimiter.at + 2, out->delimiter.len - 2), &value))
        return S3_BAD_FORM;
    while (take_disposition(&rest, &disposition)) {
        str name = copy(arena, STR(""), parameter_of(disposition, "name"), true);
        if (str_equal(name, STR("file"))) {
            s3_sort_fields(fields, out->fields.count);
            out->filename = copy(arena, STR(""), parameter_of(disposition, "filename"), false);
            out->bytes = start.len - rest.len;
            return has_repeats(out->fields) ? S3_BAD_FORM : S3_OK;
        }
        if (!name.len || out->fields.count == S3_FORM_FIELDS_MAX ||
            !take_before(&rest, out->delimiter, &value))
            break;
        fields[out->fields.count++] = (struct http_field){name, copy(arena, STR(""), value, false)};
    }
    return S3_BAD_FORM;
}

size_t s3_form_file_bytes(const struct s3_form *form, str input, bool *has_ended)
{
    const u8 *end = find(input, form->delimiter);

    *has_ended = end != NULL;
    if (end) return (size_t)(end - input.at);
    return input.len - size_min(input.len, form->delimiter.len - 1);
}
