/* What an object has beside its bytes, from requests and into responses. Stored headers are lines of
 * `name:value`, as http_fields_next reads them. */
#include "base/base64.h"
#include "frontend/s3/s3_internal.h"

#include "base/hex.h"

#define USER_METADATA_BYTES_MAX (2 * KIB)
#define HEADERS_BYTES_MAX       (8 * KIB)
#define UNLESS_ETAG_LEVEL       4
#define META_PREFIX             "x-amz-meta-"

/* ---- From requests ---- */

/* Values from a query or a form can hold anything. */
static bool put_header(struct buf *out, str name, str value)
{
    buf_printf(out, "%.*s:%.*s\n", STR_ARG(name), STR_ARG(s3_trim(value)));
    return http_is_token(name) && http_is_field_value(value);
}

/* aws-chunked describes the request, not the object. */
static bool put_content_encoding(struct buf *out, str codings)
{
    struct buf kept = {0};

    while (codings.len) {
        str coding = s3_trim(s3_take_until(&codings, ','));
        if (!coding.len || str_is_word(coding, "aws-chunked")) continue;
        if (kept.len) buf_append_text(&kept, ", ");
        buf_append_str(&kept, coding);
    }
    bool is_valid = !kept.len || put_header(out, STR("Content-Encoding"), buf_str(&kept));
    buf_done(&kept);
    return is_valid;
}

static enum s3_error put_headers(const struct s3_call *call, struct buf *out)
{
    static const char *const names[][2] = {{"content-type", "Content-Type"},
                                           {"cache-control", "Cache-Control"},
                                           {"content-language", "Content-Language"},
                                           {"content-disposition", "Content-Disposition"},
                                           {"expires", "Expires"}};
    bool is_valid = put_content_encoding(out, s3_header(call, "content-encoding"));
    size_t user_bytes = 0;

    for (size_t i = 0; i < ARRAY_LEN(names); i++) {
        str value = s3_header(call, names[i][0]);
        if (value.len) is_valid &= put_header(out, str_of(names[i][1]), value);
    }
    for (u32 i = 0; i < call->request.amz.count; i++) {
        struct http_field f = call->request.amz.at[i];
        bool is_users = str_begins(f.name, STR(META_PREFIX));
        bool is_encrypted = str_equal(f.name, STR(S3_ENCRYPTION_HEADER));
        bool is_redirect = str_equal(f.name, STR(S3_REDIRECT_HEADER));
        if (is_users) user_bytes += f.name.len - STR(META_PREFIX).len + f.value.len;
        if (is_users || is_encrypted || is_redirect) is_valid &= put_header(out, f.name, f.value);
    }
    if (s3_lacks_master_key(call)) return S3_NEEDS_MASTER_KEY; /* a form's field */
    if (!is_valid) return S3_BAD_HEADER;
    return user_bytes > USER_METADATA_BYTES_MAX || out->len > HEADERS_BYTES_MAX
               ? S3_METADATA_TOO_LARGE
               : S3_OK;
}

enum s3_error s3_read_metadata(struct s3_call *call, struct object_record *out)
{
    struct buf text = {0};
    struct s3_tags tags;
    enum s3_error error = put_headers(call, &text);

    out->headers = s3_keep_buf(call, &text);
    if (!error) error = s3_tags_parse(s3_amz(call, "x-amz-tagging"), &call->arena, &tags);
    if (error) return error;
    s3_sort_fields(tags.at, tags.count);
    s3_tags_encode(&tags, &text);
    out->tags = s3_keep_buf(call, &text);
    return S3_OK;
}

str s3_unquote(str etag)
{
    etag = s3_trim(etag);
    if (etag.len >= 2 && etag.at[0] == '"' && etag.at[etag.len - 1] == '"')
        return str_from(etag.at + 1, etag.len - 2);
    return etag;
}

void s3_require_etag(str etag, struct bucket_request *out)
{
    out->expected = s3_unquote(etag);
    out->condition = str_equal(out->expected, STR("*")) ? BUCKET_IF_PRESENT : BUCKET_IF_ETAG;
}

enum s3_error s3_read_write_condition(struct s3_call *call, struct bucket_request *out)
{
    str match = s3_header(call, "if-match"), none_match = s3_header(call, "if-none-match");

    if (s3_header(call, "if-modified-since").at || s3_header(call, "if-unmodified-since").at)
        return S3_BAD_WRITE_CONDITION;
    if (match.at) {
        if (none_match.at || (match.len && memchr(match.at, ',', match.len)))
            return S3_BAD_WRITE_CONDITION;
        s3_require_etag(match, out);
    } else if (none_match.at && str_equal(s3_unquote(none_match), STR("*"))) {
        out->condition = BUCKET_IF_ABSENT;
    } else if (none_match.at) {
        if (!none_match.len || memchr(none_match.at, ',', none_match.len) ||
            !s3_has_level(call, UNLESS_ETAG_LEVEL))
            return S3_BAD_WRITE_CONDITION;
        s3_take_prefix(&none_match, "W/");
        out->expected = s3_unquote(none_match);
        out->condition = BUCKET_UNLESS_ETAG;
    }
    return S3_OK;
}

enum s3_error s3_check_version_id(str id)
{
    return !id.len || str_equal(id, STR("null")) ? S3_OK : S3_NO_VERSION;
}

enum s3_error s3_read_algorithm(struct s3_call *call, enum s3_algorithm *out)
{
    str name = s3_amz(call, "x-amz-checksum-algorithm");

    *out = s3_algorithm_named(name);
    return name.len && !*out ? S3_OTHER_ALGORITHM : S3_OK;
}

/* ---- Records ---- */

str s3_encode_record(struct s3_call *call, const struct object_record *record)
{
    struct buf encoded = {0};

    object_record_append(record, &encoded);
    return s3_keep_buf(call, &encoded);
}

enum s3_error s3_answered_record(struct s3_call *call, struct object_record *out)
{
    return object_record_decode(s3_keep(call, call->answer.reply.record), out) ? S3_OK
                                                                               : S3_UNKNOWN_OUTCOME;
}

/* ---- Into responses ---- */

str s3_hex(struct s3_call *call, str bytes)
{
    char *digits = mem_arena_alloc(&call->arena, 2 * bytes.len + 1);

    hex_write(bytes.at, bytes.len, digits);
    return str_from(digits, 2 * bytes.len);
}

void s3_add_etag(struct s3_call *call, str etag)
{
    s3_add_fieldf(call, "ETag", "\"%.*s\"", STR_ARG(etag));
}

void s3_xml_put_etag(struct buf *out, str etag)
{
    struct buf quoted = {0};

    buf_printf(&quoted, "\"%.*s\"", STR_ARG(etag));
    s3_xml_put(out, "ETag", buf_str(&quoted));
    buf_done(&quoted);
}

void s3_xml_put_owner(struct buf *out, const char *name)
{
    buf_printf(out, "<%s><ID>quorate</ID><DisplayName>quorate</DisplayName></%s>", name, name);
}

struct object_checksum s3_checksum_of(const struct s3_digest *digest)
{
    return (struct object_checksum){(u8)digest->algorithm, false, s3_digest_str(digest)};
}

struct s3_digest s3_digest_of_checksum(struct object_checksum checksum)
{
    struct s3_digest digest = {checksum.algorithm < S3_ALGORITHMS ? checksum.algorithm : 0, {0}};

    mem_copy(digest.bytes, checksum.digest.at, size_min(checksum.digest.len, sizeof digest.bytes));
    return digest;
}

str s3_checksum_type(struct object_checksum checksum)
{
    return checksum.is_composite ? STR("COMPOSITE") : STR("FULL_OBJECT");
}

struct s3_algorithm_names s3_names_of(u8 algorithm)
{
    struct s3_algorithm_names names = {"x-amz-checksum-", "Checksum", ""};
    const char *name = algorithm && algorithm < S3_ALGORITHMS ? s3_algorithm_name(algorithm) : "";

    for (size_t i = 0, header = strlen(names.header), element = strlen(names.element); name[i];
         i++) {
        names.header[header + i] = name[i];
        names.upper[i] = (char)(name[i] >= 'a' ? name[i] - 0x20 : name[i]);
        names.element[element + i] = names.upper[i];
    }
    return names;
}

void s3_checksum_append(struct object_checksum checksum, u32 part_count, struct buf *out)
{
    base64_append(out, checksum.digest, BASE64_PADDED);
    if (checksum.is_composite && part_count) buf_printf(out, "-%u", part_count);
}

void s3_add_checksum(struct s3_call *call, struct object_checksum checksum, u32 part_count)
{
    struct buf text = {0};

    if (!checksum.digest.len) return;
    s3_checksum_append(checksum, part_count, &text);
    struct s3_algorithm_names names = s3_names_of(checksum.algorithm);
    s3_add_field(call, str_of(names.header), buf_str(&text));
    buf_done(&text);
}

void s3_xml_put_checksum(struct buf *out, struct object_checksum checksum, u32 part_count)
{
    struct buf text = {0};

    if (!checksum.digest.len) return;
    s3_checksum_append(checksum, part_count, &text);
    s3_xml_put(out, s3_names_of(checksum.algorithm).element, buf_str(&text));
    buf_done(&text);
}

void s3_xml_put_algorithm(struct buf *out, struct object_checksum checksum)
{
    struct s3_algorithm_names names = s3_names_of(checksum.algorithm);

    if (!checksum.algorithm) return;
    s3_xml_put(out, "ChecksumAlgorithm", str_of(names.upper));
    s3_xml_put(out, "ChecksumType", s3_checksum_type(checksum));
}

void s3_add_encryption(struct s3_call *call, const struct object_record *record)
{
    str value = http_fields_get((struct http_fields){record->headers}, S3_ENCRYPTION_HEADER);

    if (value.at) s3_add_field(call, STR(S3_ENCRYPTION_HEADER), value);
}

/* A cache stores nothing of a write, so its source decides. */
bool s3_lacks_master_key(const struct s3_call *call)
{
    return s3_amz(call, S3_ENCRYPTION_HEADER).at && !call->cache &&
           !call->frontend->self->config.read_master;
}
