#include "wire/s3/body.h"

#include "base/hex.h"
#include "wire/s3/text.h"

#define CHECKSUM_PREFIX   "x-amz-checksum-"
#define LENGTH_DIGITS_MAX 15
#define TRAILER_LINES_MAX 6 /* with the empty lines, of which minio-go sends more than others */

enum state { PLAIN, CHUNK_HEAD, CHUNK_DATA, CHUNK_END, TRAILER };

/* ---- What the headers announce ---- */

static enum s3_error read_payload_form(struct s3_body *b, const struct s3_request *r)
{
    str form = s3_field(r->amz, "x-amz-content-sha256");
    str length = s3_field(r->amz, "x-amz-decoded-content-length");

    if (length.at && !s3_read_decimal(length, &b->announced_bytes)) return S3_NO_DECODED_LENGTH;
    if (!form.at || str_equal(form, STR("UNSIGNED-PAYLOAD"))) return S3_OK;
    if (!s3_take_prefix(&form, "STREAMING-")) {
        b->given_sha256.algorithm = S3_SHA256;
        s3_checksum_init(&b->sha256, S3_SHA256);
        return hex_read(form, b->given_sha256.bytes, s3_digest_str(&b->given_sha256).len)
                   ? S3_OK
                   : S3_BAD_PAYLOAD_HASH;
    }
    b->has_signatures = s3_take_prefix(&form, "AWS4-HMAC-SHA256-PAYLOAD");
    if (!b->has_signatures && !s3_take_prefix(&form, "UNSIGNED-PAYLOAD"))
        return S3_BAD_PAYLOAD_HASH;
    b->has_trailer = s3_take_prefix(&form, "-TRAILER");
    if (form.len) return S3_BAD_PAYLOAD_HASH;
    b->state = CHUNK_HEAD;
    if (b->has_signatures && b->has_signer) s3_checksum_init(&b->sha256, S3_SHA256);
    return S3_OK;
}

static enum s3_algorithm algorithm_of_field(str name)
{
    str prefix = STR(CHECKSUM_PREFIX);

    if (name.len < prefix.len || !str_equal_word(str_from(name.at, prefix.len), prefix))
        return S3_NO_ALGORITHM;
    return s3_algorithm_named(str_from(name.at + prefix.len, name.len - prefix.len));
}

static bool is_checksum_option(str name)
{
    return str_equal(name, STR(CHECKSUM_PREFIX "algorithm")) ||
           str_equal(name, STR(CHECKSUM_PREFIX "mode")) ||
           str_equal(name, STR(CHECKSUM_PREFIX "type"));
}

/* AWS's SDK for JavaScript presigns a URL with the CRC32 of an empty body, whatever is sent later. */
static bool is_placeholder(const struct s3_request *r, struct http_field f)
{
    return str_equal(f.name, STR(CHECKSUM_PREFIX "crc32")) && str_equal(f.value, STR("AAAAAA==")) &&
           !s3_field(r->headers, CHECKSUM_PREFIX "crc32").at;
}

/* A checksum that cannot be verified is refused. */
static bool read_checksum_headers(struct s3_body *b, const struct s3_request *r)
{
    str trailer = s3_field(r->amz, "x-amz-trailer");
    str named = s3_field(r->amz, "x-amz-sdk-checksum-algorithm");
    struct s3_digest *given = &b->given_checksum;

    b->awaits_checksum = trailer.at;
    given->algorithm = algorithm_of_field(trailer);
    if (trailer.at && (!given->algorithm || !b->has_trailer)) return false;
    for (u32 i = 0; i < r->amz.count; i++) {
        struct http_field f = r->amz.at[i];
        if (!str_begins(f.name, STR(CHECKSUM_PREFIX)) || is_checksum_option(f.name)) continue;
        if (is_placeholder(r, f)) {
            named = (str){0};
            continue;
        }
        enum s3_algorithm algorithm = algorithm_of_field(f.name);
        if (!algorithm || given->algorithm || !s3_digest_read(algorithm, f.value, given))
            return false;
    }
    return !named.at || (given->algorithm && s3_algorithm_named(named) == given->algorithm);
}

enum s3_error s3_body_init(struct s3_body *b, const struct s3_request *r,
                           const struct s3_body_options *options)
{
    str md5 = s3_field(r->headers, "content-md5");

    if (!md5.at) md5 = s3_field(r->query, "content-md5");
    if (!md5.at) md5 = s3_field(r->query, "Content-MD5");
    *b = (struct s3_body){HTTP_LENGTH_UNKNOWN, .has_signer = options->signer};
    if (options->signer) b->signer = *options->signer;
    enum s3_error error = read_payload_form(b, r);
    if (error) return error;
    if (md5.at && !s3_digest_read(S3_MD5, md5, &b->given_md5)) return S3_BAD_MD5;
    if (!options->is_manifest && !read_checksum_headers(b, r)) return S3_BAD_CHECKSUM;
    b->awaits_signature = b->has_signatures && b->has_trailer;
    s3_checksum_init(&b->md5, S3_MD5);
    s3_checksum_init(&b->checksum, b->given_checksum.algorithm ? b->given_checksum.algorithm
                                                               : options->algorithm);
    return S3_OK;
}

void s3_body_done(struct s3_body *b)
{
    s3_checksum_done(&b->sha256);
    s3_checksum_done(&b->md5);
    s3_checksum_done(&b->checksum);
    explicit_bzero(&b->signer, sizeof b->signer);
}

/* ---- aws-chunked ---- */

static enum s3_error end_chunk(struct s3_body *b, enum state next)
{
    struct s3_digest digest = s3_checksum_take(&b->sha256);
    str signature = str_from(b->chunk_signature, sizeof b->chunk_signature);

    b->state = (u8)next;
    return !digest.algorithm || s3_signer_verify_chunk(&b->signer, &digest, signature)
               ? S3_OK
               : S3_WRONG_SIGNATURE;
}

static enum s3_error on_chunk_head(struct s3_body *b, str line)
{
    str length = s3_take_until(&line, ';');

    if (!length.len || length.len > LENGTH_DIGITS_MAX) return S3_BAD_CHUNK;
    for (size_t i = 0; i < length.len; i++) {
        int digit = hex_digit(length.at[i]);
        if (digit < 0) return S3_BAD_CHUNK;
        b->chunk_left = b->chunk_left << 4 | (u64)digit;
    }
    if (b->has_signatures
            ? !s3_take_prefix(&line, "chunk-signature=") || line.len != sizeof b->chunk_signature
            : line.len > 0)
        return S3_BAD_CHUNK;
    mem_copy(b->chunk_signature, line.at, line.len);
    if (b->chunk_left > b->announced_bytes - b->bytes) return S3_WRONG_LENGTH;
    b->state = CHUNK_DATA;
    return b->chunk_left ? S3_OK : end_chunk(b, TRAILER);
}

static enum s3_error on_trailer(struct s3_body *b, str line)
{
    str value = line, name = s3_take_until(&value, ':');
    enum s3_algorithm algorithm = b->given_checksum.algorithm;

    if (++b->trailer_lines > TRAILER_LINES_MAX) return S3_BAD_CHUNK;
    if (!line.len) return S3_OK;
    if (b->awaits_checksum) {
        b->awaits_checksum = false;
        s3_checksum_add(&b->sha256, line);
        s3_checksum_add(&b->sha256, STR("\n"));
        return algorithm_of_field(name) == algorithm &&
                       s3_digest_read(algorithm, s3_trim(value), &b->given_checksum)
                   ? S3_OK
                   : S3_BAD_CHECKSUM;
    }
    if (!b->awaits_signature || !str_is_word(name, "x-amz-trailer-signature")) return S3_BAD_CHUNK;
    b->awaits_signature = false;
    struct s3_digest digest = s3_checksum_take(&b->sha256);
    return !digest.algorithm || s3_signer_verify_trailer(&b->signer, &digest, s3_trim(value))
               ? S3_OK
               : S3_WRONG_SIGNATURE;
}

static enum s3_error take_line(struct s3_body *b, str *input)
{
    size_t had = input->len;
    str piece = s3_take_until(input, '\n');

    if (piece.len > sizeof b->line - b->line_bytes) return S3_BAD_CHUNK;
    mem_copy(b->line + b->line_bytes, piece.at, piece.len);
    b->line_bytes += (u32)piece.len;
    if (piece.len == had) return S3_OK;

    bool has_return = b->line_bytes && b->line[b->line_bytes - 1] == '\r';
    str line = str_from(b->line, b->line_bytes - has_return);
    b->line_bytes = 0;
    if (b->state == TRAILER) return on_trailer(b, line); /* minio-go ends these with \n alone */
    if (!has_return) return S3_BAD_CHUNK;
    if (b->state == CHUNK_HEAD) return on_chunk_head(b, line);
    return line.len ? S3_BAD_CHUNK : end_chunk(b, CHUNK_HEAD);
}

/* ---- The stream ---- */

enum s3_error s3_body_next(struct s3_body *b, str *input, str *data)
{
    assert(input->len);
    *data = str_from(input->at, 0);
    if (b->state != PLAIN && b->state != CHUNK_DATA) return take_line(b, input);
    data->len = b->state == PLAIN ? input->len : (size_t)u64_min(input->len, b->chunk_left);
    *input = str_from(input->at + data->len, input->len - data->len);
    b->bytes += data->len;
    if (b->state == CHUNK_DATA && !(b->chunk_left -= data->len)) b->state = CHUNK_END;
    s3_checksum_add(&b->sha256, *data);
    s3_checksum_add(&b->md5, *data);
    s3_checksum_add(&b->checksum, *data);
    return S3_OK;
}

static bool differs(const struct s3_digest *given, const struct s3_digest *computed)
{
    return given->algorithm && !str_equal(s3_digest_str(given), s3_digest_str(computed));
}

enum s3_error s3_body_finish(struct s3_body *b, struct s3_body_summary *out)
{
    struct s3_body_summary found = {b->bytes, s3_checksum_take(&b->md5),
                                    s3_checksum_take(&b->checksum)};
    struct s3_digest sha256 = s3_checksum_take(&b->sha256);

    if ((b->state != PLAIN && b->state != TRAILER) || b->line_bytes || b->awaits_checksum ||
        b->awaits_signature ||
        (b->announced_bytes != HTTP_LENGTH_UNKNOWN && b->announced_bytes != b->bytes))
        return S3_WRONG_LENGTH;
    if (differs(&b->given_sha256, &sha256)) return S3_WRONG_PAYLOAD_HASH;
    if (differs(&b->given_md5, &found.md5)) return S3_WRONG_MD5;
    if (differs(&b->given_checksum, &found.checksum)) return S3_WRONG_CHECKSUM;
    *out = found;
    return S3_OK;
}
