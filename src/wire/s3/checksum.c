#include "wire/s3/checksum.h"

#include "base/base64.h"
#include "base/crc.h"

#include <isa-l/crc.h>
#include <openssl/evp.h>
#define XXH_INLINE_ALL
#include <xxhash.h>
#ifdef __x86_64__
#include <immintrin.h>
#endif

static const struct {
    const char *name;
    u32 bytes;
    u64 polynomial; /* of a CRC, reflected */
    const EVP_MD *(*md)(void);
} rows[S3_ALGORITHMS] = {
    [S3_NO_ALGORITHM] = {.name = ""},
    [S3_CRC32] = {"crc32", 4, .polynomial = 0xedb88320},
    [S3_CRC32C] = {"crc32c", 4, .polynomial = 0x82f63b78},
    [S3_CRC64NVME] = {"crc64nvme", 8, .polynomial = 0x9a6c9329ac4bc9b5},
    [S3_MD5] = {"md5", 16, .md = EVP_md5},
    [S3_SHA1] = {"sha1", 20, .md = EVP_sha1},
    [S3_SHA256] = {"sha256", 32, .md = EVP_sha256},
    [S3_SHA512] = {"sha512", 64, .md = EVP_sha512},
    [S3_XXHASH64] = {"xxhash64", .bytes = 8},
    [S3_XXHASH3] = {"xxhash3", .bytes = 8},
    [S3_XXHASH128] = {"xxhash128", .bytes = 16},
};

enum s3_algorithm s3_algorithm_named(str name)
{
    for (enum s3_algorithm a = S3_CRC32; a < S3_ALGORITHMS; a++)
        if (str_is_word(name, rows[a].name)) return a;
    return S3_NO_ALGORITHM;
}

const char *s3_algorithm_name(enum s3_algorithm algorithm) { return rows[algorithm].name; }

str s3_digest_str(const struct s3_digest *d)
{
    return str_from(d->bytes, rows[d->algorithm].bytes);
}

bool s3_digest_read(enum s3_algorithm algorithm, str base64, struct s3_digest *out)
{
    *out = (struct s3_digest){.algorithm = algorithm};
    return base64_read_exact(base64, BASE64_PADDED, out->bytes, rows[algorithm].bytes);
}

static void put_number(u8 *at, u32 bytes, u64 value)
{
    for (; bytes; value >>= 8) at[--bytes] = (u8)value;
}

static u64 number_of(const struct s3_digest *d)
{
    u64 value = 0;

    for (u32 i = 0; i < rows[d->algorithm].bytes; i++) value = value << 8 | d->bytes[i];
    return value;
}

/* ---- CRCs. A reflected polynomial has the coefficient of x^0 in its highest bit. ---- */

static u64 times_x(u64 p, enum s3_algorithm a) { return p >> 1 ^ (p & 1 ? rows[a].polynomial : 0); }

/* ISA-L 2.30 lacks CRC-64/NVME. Table n gives the CRC of a byte that n zero bytes follow. */
static u64 nvme_tables[8][256];

/* Folding multiplies the two halves of a 16-byte lane by x^(512+64) and x^512, which moves the lane
 * 64 bytes ahead. A reflected carry-less product has one factor x already. */
#define FOLD_LANES 4
#define FOLD_BYTES (FOLD_LANES * (size_t)16)
static u64 nvme_fold_factors[2];

static u64 power_of_x(size_t exponent)
{
    u64 power = (u64)1 << 63;

    while (exponent--) power = times_x(power, S3_CRC64NVME);
    return power;
}

__attribute__((constructor)) static void fill_nvme_tables(void)
{
    nvme_fold_factors[0] = power_of_x(8 * FOLD_BYTES + 63);
    nvme_fold_factors[1] = power_of_x(8 * FOLD_BYTES - 1);
    for (u32 byte = 0; byte < 256; byte++) {
        u64 crc = byte;
        for (u32 n = 0; n < 8; n++) {
            for (u32 bit = 0; bit < 8; bit++) crc = times_x(crc, S3_CRC64NVME);
            nvme_tables[n][byte] = crc;
        }
    }
}

static u64 nvme_by_tables(u64 crc, str bytes)
{
    size_t at = 0;

    for (; bytes.len - at >= 8; at += 8) {
        u64 word = crc ^ get_u64(bytes.at + at);
        crc = 0;
        for (u32 n = 0; n < 8; n++) crc ^= nvme_tables[7 - n][(u8)(word >> 8 * n)];
    }
    for (; at < bytes.len; at++) crc = crc >> 8 ^ nvme_tables[0][(u8)crc ^ bytes.at[at]];
    return crc;
}

#ifdef __x86_64__
/* Takes all whole blocks, at least one, from the front of `bytes`. */
__attribute__((target("pclmul"))) static u64 nvme_by_folding(u64 crc, str *bytes)
{
    __m128i factors, lanes[FOLD_LANES], next;
    size_t at = FOLD_BYTES;

    memcpy(&factors, nvme_fold_factors, sizeof factors);
    memcpy(lanes, bytes->at, sizeof lanes);
    lanes[0] ^= _mm_cvtsi64_si128((long long)crc);
    for (; bytes->len - at >= FOLD_BYTES; at += FOLD_BYTES) {
#pragma GCC unroll 4
        for (size_t i = 0; i < FOLD_LANES; i++) {
            memcpy(&next, bytes->at + at + i * sizeof next, sizeof next);
            lanes[i] = _mm_clmulepi64_si128(lanes[i], factors, 0x00) ^
                       _mm_clmulepi64_si128(lanes[i], factors, 0x11) ^ next;
        }
    }
    *bytes = str_from(bytes->at + at, bytes->len - at);
    return nvme_by_tables(0, str_from(lanes, sizeof lanes));
}
#endif

static u64 crc64_nvme(u64 crc, str bytes)
{
    crc = ~crc;
#ifdef __x86_64__
    if (bytes.len >= FOLD_BYTES && __builtin_cpu_supports("pclmul"))
        crc = nvme_by_folding(crc, &bytes);
#endif
    return ~nvme_by_tables(crc, bytes);
}

static u64 multiply(u64 p, u64 q, enum s3_algorithm a)
{
    u64 product = 0;

    for (u32 bit = 8 * rows[a].bytes; bit--; q = times_x(q, a))
        if (p >> bit & 1) product ^= q;
    return product;
}

bool s3_algorithm_combines(enum s3_algorithm algorithm) { return rows[algorithm].polynomial; }

/* crc(AB) = crc(A) * x^(8 * |B|) + crc(B), because the initial value equals the final XOR. */
struct s3_digest s3_digest_combine(const struct s3_digest *first, const struct s3_digest *second,
                                   u64 second_bytes)
{
    enum s3_algorithm a = first->algorithm;
    struct s3_digest both = {.algorithm = a};

    assert(s3_algorithm_combines(a) && second->algorithm == a);
    u64 crc = number_of(first), power = (u64)1 << (rows[a].bytes == 4 ? 23 : 55); /* x^8 */
    for (; second_bytes; second_bytes >>= 1, power = multiply(power, power, a))
        if (second_bytes & 1) crc = multiply(crc, power, a);
    put_number(both.bytes, rows[a].bytes, crc ^ number_of(second));
    return both;
}

/* ---- Streams ---- */

static void must(bool ok)
{
    if (!ok) panic("a checksum cannot be computed");
}

static bool is_xxh3(enum s3_algorithm a) { return a == S3_XXHASH3 || a == S3_XXHASH128; }

static void begin(struct s3_checksum *c)
{
    c->crc = 0;
    if (rows[c->algorithm].md)
        must(c->state && EVP_DigestInit_ex(c->state, rows[c->algorithm].md(), NULL));
    else if (c->algorithm == S3_XXHASH64)
        must(c->state && !XXH64_reset(c->state, 0));
    else if (is_xxh3(c->algorithm)) /* both widths have the same state */
        must(c->state && !XXH3_64bits_reset(c->state));
}

void s3_checksum_init(struct s3_checksum *c, enum s3_algorithm algorithm)
{
    *c = (struct s3_checksum){.algorithm = algorithm};
    if (rows[algorithm].md) c->state = EVP_MD_CTX_new();
    if (algorithm == S3_XXHASH64) c->state = XXH64_createState();
    if (is_xxh3(algorithm)) c->state = XXH3_createState();
    begin(c);
}

void s3_checksum_done(struct s3_checksum *c)
{
    if (rows[c->algorithm].md) EVP_MD_CTX_free(c->state);
    if (c->algorithm == S3_XXHASH64) XXH64_freeState(c->state);
    if (is_xxh3(c->algorithm)) XXH3_freeState(c->state);
    *c = (struct s3_checksum){0};
}

void s3_checksum_add(struct s3_checksum *c, str b)
{
    if (!b.len) return;
    switch (c->algorithm) {
    case S3_NO_ALGORITHM: break;
    case S3_CRC32: c->crc = crc32_gzip_refl((u32)c->crc, b.at, b.len); break;
    case S3_CRC32C: c->crc = crc32c_more((u32)c->crc, b.at, b.len); break;
    case S3_CRC64NVME: c->crc = crc64_nvme(c->crc, b); break;
    case S3_XXHASH64: must(!XXH64_update(c->state, b.at, b.len)); break;
    case S3_XXHASH3:
    case S3_XXHASH128: must(!XXH3_64bits_update(c->state, b.at, b.len)); break;
    default: must(EVP_DigestUpdate(c->state, b.at, b.len));
    }
}

struct s3_digest s3_checksum_take(struct s3_checksum *c)
{
    struct s3_digest d = {.algorithm = c->algorithm};

    if (rows[c->algorithm].md) {
        must(EVP_DigestFinal_ex(c->state, d.bytes, NULL));
    } else if (c->algorithm == S3_XXHASH128) {
        XXH128_hash_t hash = XXH3_128bits_digest(c->state);
        put_number(d.bytes, 8, hash.high64);
        put_number(d.bytes + 8, 8, hash.low64);
    } else {
        if (c->algorithm == S3_XXHASH64) c->crc = XXH64_digest(c->state);
        if (c->algorithm == S3_XXHASH3) c->crc = XXH3_64bits_digest(c->state);
        put_number(d.bytes, rows[c->algorithm].bytes, c->crc);
    }
    begin(c);
    return d;
}

struct s3_digest s3_digest_of(enum s3_algorithm algorithm, str bytes)
{
    struct s3_checksum c;

    s3_checksum_init(&c, algorithm);
    s3_checksum_add(&c, bytes);
    struct s3_digest d = s3_checksum_take(&c);
    s3_checksum_done(&c);
    return d;
}
