#include "wire/s3/lifecycle.h"

#include "base/hash.h"
#include "wire/s3/text.h"

#include <stdio.h>

#define RULES_MAX          1000
#define ID_CHARACTERS_MAX  255
#define ID_BYTES_MAX       ((size_t)4 * ID_CHARACTERS_MAX)
#define GENERATED_ID       "%016llx"
#define GENERATED_ID_BYTES 16
#define DAY_S              86400
#define DAYS_MAX           1000000

static enum s3_error read_days(str text, u64 *out)
{
    return s3_read_decimal(text, out) && *out && *out <= DAYS_MAX ? S3_OK : S3_BAD_RULE_DAYS;
}

static bool read_date(str text, i64 *out)
{
    return s3_read_iso_time(text, out) && *out > 0 && *out % DAY_S == 0;
}

/* A misread filter would delete too much, so a repeated or unknown element is refused. */
static enum s3_error read_condition(const struct s3_element *e, struct s3_lifecycle_rule *out)
{
    u64 bytes;

    if (s3_xml_is(e, "Tag")) return s3_tags_add_element(&out->tags, e);
    if (e->children) return S3_BAD_XML;
    if (s3_xml_is(e, "Prefix") && !out->prefix.len) {
        out->prefix = e->text;
        return S3_OK;
    }
    if (!s3_read_decimal(e->text, &bytes)) return S3_BAD_XML;
    if (s3_xml_is(e, "ObjectSizeGreaterThan") && !out->size_min)
        out->size_min = bytes + 1;
    else if (s3_xml_is(e, "ObjectSizeLessThan") && bytes && out->size_max == UINT64_MAX)
        out->size_max = bytes - 1;
    else
        return S3_BAD_XML;
    return S3_OK;
}

static enum s3_error read_filter(const struct s3_element *filter, struct s3_lifecycle_rule *out)
{
    enum s3_error error = S3_OK;

    if (filter->children && !filter->children->next && s3_xml_is(filter->children, "And"))
        filter = filter->children;
    S3_EACH_CHILD(e, filter)
    {
        if (!error) error = read_condition(e, out);
    }
    for (size_t i = 0; i < filter->text.len; i++)
        if (filter->text.at[i] > ' ') return S3_BAD_XML;
    return error;
}

static enum s3_error read_expiration(const struct s3_element *expiration,
                                     struct s3_lifecycle_rule *out)
{
    const struct s3_element *e = expiration->children;
    const struct s3_element *marker = s3_xml_child(expiration, "ExpiredObjectDeleteMarker");

    if (!e || out->days || out->date) return S3_BAD_XML;
    if (e == marker && !e->next) return S3_OK;
    if (e == marker) e = e->next;
    if (e->next && (e->next != marker || e->next->next)) return S3_BAD_XML;
    if (s3_xml_is(e, "Days")) return read_days(e->text, &out->days);
    if (!s3_xml_is(e, "Date")) return S3_UNKNOWN_RULE;
    return read_date(e->text, &out->date) ? S3_OK : S3_BAD_RULE;
}

static enum s3_error refuse_action(const struct s3_element *action)
{
    str text = s3_xml_text(action, "Date");
    i64 date;

    return text.at && !read_date(text, &date) ? S3_BAD_RULE : S3_UNKNOWN_RULE;
}

static enum s3_error read_element(const struct s3_element *e, struct s3_lifecycle_rule *out)
{
    if (s3_xml_is(e, "ID") || s3_xml_is(e, "Status")) return S3_OK;
    if (s3_xml_is(e, "Prefix")) return read_condition(e, out);
    if (s3_xml_is(e, "Filter")) return read_filter(e, out);
    if (s3_xml_is(e, "Expiration")) return read_expiration(e, out);
    if (s3_xml_is(e, "NoncurrentVersionExpiration")) return S3_OK; /* there are no such versions */
    if (!s3_xml_is(e, "AbortIncompleteMultipartUpload")) return refuse_action(e);
    return read_days(s3_xml_text(e, "DaysAfterInitiation"), &out->abort_days);
}

enum s3_error s3_lifecycle_rule_of(const struct s3_element *rule, struct s3_lifecycle_rule *out)
{
    str status = s3_xml_text(rule, "Status");

    *out = (struct s3_lifecycle_rule){str_equal(status, STR("Enabled")), .size_max = UINT64_MAX};
    if (!s3_xml_is(rule, "Rule") || (!out->is_enabled && !str_equal(status, STR("Disabled"))))
        return S3_BAD_XML;
    S3_EACH_CHILD(e, rule)
    {
        enum s3_error error = read_element(e, out);
        if (error) return error;
    }
    bool selects_objects = out->tags.count || out->size_min || out->size_max != UINT64_MAX;
    bool expires = s3_xml_child(rule, "Expiration") ||
                   s3_xml_child(rule, "NoncurrentVersionExpiration");
    if (out->abort_days ? selects_objects : !expires) return S3_BAD_RULE;
    return out->size_min <= out->size_max ? S3_OK : S3_BAD_RULE;
}

static bool is_valid_id(str id, const str *earlier, u32 count)
{
    size_t characters = 0;

    for (size_t i = 0; i < id.len; i++) characters += (id.at[i] & 0xc0) != 0x80;
    for (u32 i = 0; id.len && i < count; i++)
        if (str_equal(id, earlier[i])) return false;
    return characters <= ID_CHARACTERS_MAX;
}

enum s3_error s3_lifecycle_check(const struct s3_element *configuration)
{
    struct s3_lifecycle_rule parsed;
    str ids[RULES_MAX];
    u32 count = 0;

    S3_EACH_CHILD(rule, configuration)
    {
        enum s3_error error = ++count > RULES_MAX ? S3_BAD_XML
                                                  : s3_lifecycle_rule_of(rule, &parsed);
        if (error) return error;
        ids[count - 1] = s3_xml_text(rule, "ID");
        if (!is_valid_id(ids[count - 1], ids, count - 1)) return S3_BAD_RULE_ID;
    }
    return count && s3_xml_is(configuration, "LifecycleConfiguration") ? S3_OK : S3_BAD_XML;
}

u32 s3_lifecycle_parse(str document, struct mem_arena *arena, struct s3_lifecycle_rule **out)
{
    const struct s3_element *root;
    u32 room = 0, count = 0;

    if (!document.len || s3_xml_parse(document, arena, &root)) return 0;
    u64 seed = hash64(document.at, document.len);
    S3_EACH_CHILD(e, root) room++;
    *out = mem_arena_alloc(arena, room * sizeof **out);
    S3_EACH_CHILD(e, root)
    {
        str id = s3_xml_text(e, "ID");
        if (!id.len) {
            char *text = mem_arena_alloc(arena, GENERATED_ID_BYTES + 1);
            (void)snprintf(text, GENERATED_ID_BYTES + 1, GENERATED_ID, (unsigned long long)seed++);
            id = str_of(text);
        }
        id.len = size_min(id.len, ID_BYTES_MAX); /* earlier releases stored IDs of any length */
        if (!s3_lifecycle_rule_of(e, &(*out)[count])) (*out)[count++].id = id;
    }
    return count;
}

void s3_lifecycle_put(const struct s3_element *configuration, str document, struct buf *out)
{
    u64 seed = hash64(document.at, document.len);

    s3_xml_begin(out, "LifecycleConfiguration");
    S3_EACH_CHILD(rule, configuration)
    {
        bool has_id = s3_xml_text(rule, "ID").len > 0;
        buf_append_text(out, "<Rule>");
        if (!has_id) buf_printf(out, "<ID>" GENERATED_ID "</ID>", (unsigned long long)seed++);
        S3_EACH_CHILD(e, rule)
        {
            if (has_id || !s3_xml_is(e, "ID")) s3_xml_put_element(out, e);
        }
        buf_append_text(out, "</Rule>");
    }
    buf_append_text(out, "</LifecycleConfiguration>");
}

static i64 days_after(u64 days, i64 since)
{
    return days ? (since / DAY_S + (i64)days + 1) * DAY_S : S3_NEVER;
}

i64 s3_lifecycle_expiry_time(const struct s3_lifecycle_rule *rule, u64 size, i64 modified)
{
    if (!rule->is_enabled || size < rule->size_min || size > rule->size_max) return S3_NEVER;
    return rule->date ? rule->date : days_after(rule->days, modified);
}

i64 s3_lifecycle_abort_time(const struct s3_lifecycle_rule *rule, i64 started)
{
    return rule->is_enabled ? days_after(rule->abort_days, started) : S3_NEVER;
}

bool s3_lifecycle_expires(const struct s3_lifecycle_rule *rule, u64 size, i64 modified, i64 now)
{
    return now >= s3_lifecycle_expiry_time(rule, size, modified);
}

bool s3_lifecycle_aborts(const struct s3_lifecycle_rule *rule, i64 started, i64 now)
{
    return now >= s3_lifecycle_abort_time(rule, started);
}
