#include "wire/s3/conditions.h"

#include "wire/http/date.h"
#include "wire/s3/text.h"

enum s3_error s3_range_of(str header, u64 size, struct s3_range *out)
{
    u64 first = 0, last = INT64_MAX;

    *out = (struct s3_range){.bytes = size};
    if (!s3_take_prefix(&header, "bytes=") || !memchr(header.at, '-', header.len)) return S3_OK;
    str from = s3_take_until(&header, '-');
    if ((from.len && !s3_read_decimal(from, &first)) ||
        ((header.len || !from.len) && !s3_read_decimal(header, &last)) || last < first)
        return S3_OK;
    if (!from.len) first = size - u64_min(last, size); /* the last bytes */
    if (first >= size) return S3_BAD_RANGE;
    *out = (struct s3_range){first, (from.len ? u64_min(last + 1, size) : size) - first, true};
    return S3_OK;
}

enum comparison { STRONG, WEAK };

/* Clients also send tags without quotes. */
static bool lists(str tags, str etag, enum comparison comparison)
{
    if (str_equal(tags, STR("*"))) return true;
    while (tags.len) {
        str tag = s3_trim(s3_take_until(&tags, ','));
        if (comparison == WEAK) s3_take_prefix(&tag, "W/");
        if (tag.len >= 2 && tag.at[0] == '"' && tag.at[tag.len - 1] == '"')
            tag = str_from(tag.at + 1, tag.len - 2);
        if (str_equal(tag, etag)) return true;
    }
    return false;
}

/* A condition on the tag replaces the one on the time. A malformed date is no condition. */
enum s3_error s3_conditions_check(const struct s3_conditions *c, str etag, i64 modified_s)
{
    i64 since;

    if (c->match.at ? !lists(c->match, etag, STRONG)
                    : http_parse_date(c->unmodified_since, &since) && modified_s > since)
        return S3_PRECONDITION_FAILED;
    if (c->none_match.at ? lists(c->none_match, etag, WEAK)
                         : http_parse_date(c->modified_since, &since) && modified_s <= since)
        return S3_NOT_MODIFIED;
    return S3_OK;
}
