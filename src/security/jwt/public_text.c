#include "security/jwt/public_text.h"

#include "base/base64.h"

#include <sodium.h>

static bool decode_hex(str digits, struct buf *out)
{
    size_t bytes;

    if (sodium_hex2bin(buf_reserve(out, digits.len), digits.len, (const char *)digits.at,
                       digits.len, ":", &bytes, NULL))
        return false;
    buf_extend(out, bytes);
    return true;
}

static void decode_base64(struct buf *digits, struct buf *out)
{
    while (digits->len % 4) buf_append_u8(digits, 'A'); /* also completes a truncated text */
    base64_decode(buf_str(digits), BASE64_LENIENT, out);
}

static void wipe(struct buf *b)
{
    if (b->len) sodium_memzero(buf_bytes(b), b->len);
    buf_done(b);
}

void public_text_decode(str text, struct buf *out)
{
    static const char skipped[] =
        " \t\r\n\"'=\xef\xbb\xbf\xff\xfe"; /* with byte order marks, NUL */
    struct buf digits = {0};

    for (size_t i = 0; i < text.len; i++) {
        u8 c = text.at[i];
        if (memchr(skipped, c, sizeof skipped)) continue;
        buf_append_u8(&digits, c >= 0x80 ? '/' : c); /* a stray character must not hide a key */
    }
    if (digits.len && !decode_hex(buf_str(&digits), out)) decode_base64(&digits, out);
    wipe(&digits);
}

static bool has_mark(str text)
{
    static const char *const marks[] = {
        /* PEM and JWK */
        "---BEGIN", "-- BEGIN", "PUBLIC KEY", "\"kty\"", "'kty'", "\\\"kty\\\"", "\"keys\"",
        /* OpenSSH, XML and HTML */
        "ssh-rsa", "ssh-ed25519", "ecdsa-sha2-", "<RSAKeyValue", "<?xml", "<html", "<HTML",
        "<!DOCTYPE", "<!doctype",
        /* DER: the object identifiers of PKCS #1, of EC public keys and of Ed25519 */
        "\x2a\x86\x48\x86\xf7\x0d\x01\x01", "\x2a\x86\x48\xce\x3d\x02\x01",
        "\x30\x05\x06\x03\x2b\x65\x70",
        /* the same inside other text, as base64: RSA and P-256 */
        "ANBgkqhkiG9w0BAQ", "MFkwEwYHKoZIzj0"};

    for (size_t i = 0; i < ARRAY_LEN(marks) && text.at; i++)
        if (memmem(text.at, text.len, marks[i], strlen(marks[i]))) return true;
    return false;
}

bool public_text_is_recognised(str text)
{
    struct buf narrow = {0}; /* without zero bytes, so that UTF-16 is recognised too */

    for (size_t i = 0; i < text.len; i++)
        if (text.at[i]) buf_append_u8(&narrow, text.at[i]);
    bool is_public = has_mark(buf_str(&narrow)) || str_begins(buf_str(&narrow), STR("https://")) ||
                     str_begins(buf_str(&narrow), STR("http://"));
    wipe(&narrow);
    return is_public;
}
