#include "wire/s3/cors.h"

#include "wire/http/message.h"
#include "wire/s3/text.h"

#define RULES_MAX 100

static const u8 *star_of(str text) { return text.len ? memchr(text.at, '*', text.len) : NULL; }

static bool has_two_stars(str text)
{
    const u8 *star = star_of(text);

    return star && star_of(str_from(star + 1, (size_t)(text.at + text.len - star - 1)));
}

static bool is_method(str text)
{
    for (str methods = STR("GET HEAD PUT POST DELETE"); methods.len;)
        if (str_equal(str_next_word(&methods), text)) return true;
    return false;
}

static enum s3_error check_element(const struct s3_element *e)
{
    bool is_valid;
    u64 seconds;

    if (s3_xml_is(e, "AllowedOrigin") || s3_xml_is(e, "AllowedHeader"))
        is_valid = e->text.len && http_is_field_value(e->text) && !has_two_stars(e->text);
    else if (s3_xml_is(e, "AllowedMethod"))
        is_valid = is_method(e->text);
    else if (s3_xml_is(e, "ExposeHeader"))
        is_valid = http_is_token(e->text) && !star_of(e->text);
    else if (s3_xml_is(e, "MaxAgeSeconds"))
        is_valid = s3_read_decimal(e->text, &seconds);
    else
        return s3_xml_is(e, "ID") ? S3_OK : S3_BAD_XML;
    return is_valid ? S3_OK : S3_BAD_RULE;
}

enum s3_error s3_cors_check(const struct s3_element *configuration)
{
    u32 count = 0;

    S3_EACH_CHILD(rule, configuration)
    {
        if (!s3_xml_is(rule, "CORSRule") || ++count > RULES_MAX ||
            !s3_xml_child(rule, "AllowedOrigin") || !s3_xml_child(rule, "AllowedMethod"))
            return S3_BAD_XML;
        S3_EACH_CHILD(e, rule)
        {
            if (check_element(e)) return check_element(e);
        }
    }
    return count && s3_xml_is(configuration, "CORSConfiguration") ? S3_OK : S3_BAD_XML;
}

/* A pattern has at most one star. Letter case does not matter. */
static bool matches(str pattern, str text)
{
    const u8 *star = star_of(pattern);

    if (!star) return str_equal_word(pattern, text);
    size_t head = (size_t)(star - pattern.at), tail = pattern.len - head - 1;
    return text.len >= head + tail &&
           str_equal_word(str_from(pattern.at, head), str_from(text.at, head)) &&
           str_equal_word(str_from(star + 1, tail), str_from(text.at + text.len - tail, tail));
}

static const struct s3_element *find(const struct s3_element *rule, const char *name, str text)
{
    S3_EACH_CHILD(e, rule)
    {
        if (text.len && s3_xml_is(e, name) && matches(e->text, text)) return e;
    }
    return NULL;
}

static bool allows_headers(const struct s3_element *rule, str headers)
{
    while (headers.len) {
        str name = s3_trim(s3_take_until(&headers, ','));
        if (name.len && !find(rule, "AllowedHeader", name)) return false;
    }
    return true;
}

const struct s3_element *s3_cors_match(const struct s3_element *configuration,
                                       const struct s3_cors_request *r, bool *is_for_all)
{
    S3_EACH_CHILD(rule, configuration)
    {
        const struct s3_element *origin = find(rule, "AllowedOrigin", r->origin);
        if (!origin || !find(rule, "AllowedMethod", r->method) || !allows_headers(rule, r->headers))
            continue;
        *is_for_all = str_equal(origin->text, STR("*"));
        return rule;
    }
    return NULL;
}

void s3_cors_join(const struct s3_element *rule, const char *name, struct buf *out)
{
    size_t start = out->len;

    S3_EACH_CHILD(e, rule)
    {
        if (!s3_xml_is(e, name)) continue;
        if (out->len > start) buf_append_text(out, ", ");
        buf_append_str(out, e->text);
    }
}
