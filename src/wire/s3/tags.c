#include "wire/s3/tags.h"

#include "base/percent.h"
#include "wire/http/form.h"

enum { KEY_CHARACTERS_MAX = 128, VALUE_CHARACTERS_MAX = 256, BUCKET_TAGS_MAX = 50 };

static bool is_text(str text, u32 characters_max)
{
    for (u32 len, count = 0; text.len; text = str_from(text.at + len, text.len - len)) {
        len = text.at[0] < 0x80 ? text.at[0] >= ' ' : str_utf8(text);
        if (!len || ++count > characters_max) return false;
    }
    return true;
}

static const struct http_field *find(const struct s3_tags *tags, str key)
{
    for (u32 i = 0; i < tags->count; i++)
        if (str_equal(tags->at[i].name, key)) return &tags->at[i];
    return NULL;
}

static enum s3_error add(struct s3_tags *tags, struct http_field tag)
{
    if (tags->count == S3_TAGS_MAX || !tag.name.len || find(tags, tag.name) ||
        !is_text(tag.name, KEY_CHARACTERS_MAX) || !is_text(tag.value, VALUE_CHARACTERS_MAX))
        return S3_BAD_TAG;
    tags->at[tags->count++] = tag;
    return S3_OK;
}

enum s3_error s3_tags_parse(str encoded, struct mem_arena *arena, struct s3_tags *out)
{
    char *room = mem_arena_alloc(arena, encoded.len + 1);
    struct http_field tag;
    enum http_form_step step;

    out->count = 0;
    while ((step = http_form_next(&encoded, &room, &tag)) == HTTP_FORM_PAIR)
        if (add(out, tag)) return S3_BAD_TAG;
    return step == HTTP_FORM_END ? S3_OK : S3_BAD_TAG;
}

enum s3_error s3_tags_add_element(struct s3_tags *tags, const struct s3_element *tag)
{
    struct http_field field = {s3_xml_text(tag, "Key"), s3_xml_text(tag, "Value")};

    return s3_xml_is(tag, "Tag") && field.name.at && field.value.at ? add(tags, field) : S3_BAD_XML;
}

enum s3_error s3_tags_of_xml(const struct s3_element *tagging, struct s3_tags *out)
{
    const struct s3_element *set = s3_xml_child(tagging, "TagSet");

    out->count = 0;
    if (!s3_xml_is(tagging, "Tagging") || !set) return S3_BAD_XML;
    S3_EACH_CHILD(tag, set)
    {
        enum s3_error error = s3_tags_add_element(out, tag);
        if (error) return error;
    }
    return S3_OK;
}

enum s3_error s3_bucket_tags_check(const struct s3_element *tagging)
{
    const struct s3_element *set = s3_xml_child(tagging, "TagSet");
    u32 count = 0;

    if (!s3_xml_is(tagging, "Tagging") || !set) return S3_BAD_XML;
    S3_EACH_CHILD(tag, set)
    {
        enum s3_error error = s3_tags_add_element(&(struct s3_tags){0}, tag);
        if (error == S3_BAD_XML) return error;
        if (error || ++count > BUCKET_TAGS_MAX) return S3_BAD_BUCKET_TAG;
        for (const struct s3_element *other = set->children; other != tag; other = other->next)
            if (str_equal(s3_xml_text(other, "Key"), s3_xml_text(tag, "Key")))
                return S3_BAD_BUCKET_TAG;
    }
    return S3_OK;
}

void s3_tags_encode(const struct s3_tags *tags, struct buf *out)
{
    for (u32 i = 0; i < tags->count; i++) {
        if (i) buf_append_u8(out, '&');
        percent_append(out, tags->at[i].name, PERCENT_UNRESERVED);
        buf_append_u8(out, '=');
        percent_append(out, tags->at[i].value, PERCENT_UNRESERVED);
    }
}

bool s3_tags_include(const struct s3_tags *tags, const struct s3_tags *wanted)
{
    for (u32 i = 0; i < wanted->count; i++) {
        const struct http_field *tag = find(tags, wanted->at[i].name);
        if (!tag || !str_equal(tag->value, wanted->at[i].value)) return false;
    }
    return true;
}
