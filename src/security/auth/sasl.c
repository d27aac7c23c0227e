/* See sasl.h. */
#include "security/auth/sasl.h"

#include "base/base64.h"
#include "base/mutant.h"
#include "security/auth/auth.h"
#include "security/auth/basic.h"

/* Takes the text before the next separator, and the separator. False: there is none. */
static bool take_until(str *text, u8 separator, str *out)
{
    const u8 *end = text->len ? memchr(text->at, separator, text->len) : NULL;

    if (!end) return false;
    *out = str_from(text->at, (size_t)(end - text->at));
    *text = str_from(end + 1, text->len - out->len - 1);
    return true;
}

static bool take_prefix(str *text, str prefix)
{
    if (!str_begins(*text, prefix)) return false;
    *text = str_from(text->at + prefix.len, text->len - prefix.len);
    return true;
}

/* Takes "x=value" up to a comma or the end. */
static bool take_attribute(str *text, str name, str *value)
{
    if (!take_prefix(text, name)) return false;
    if (!take_until(text, ',', value)) {
        *value = *text;
        text->len = 0;
    }
    return value->len > 0;
}

static bool decode_name(str text, struct buf *out)
{
    while (text.len) {
        if (take_prefix(&text, STR("=2C"))) {
            buf_append_u8(out, ',');
        } else if (take_prefix(&text, STR("=3D"))) {
            buf_append_u8(out, '=');
        } else {
            if (text.at[0] == '=' || text.at[0] == 0) return false;
            buf_append_u8(out, text.at[0]);
            text = str_from(text.at + 1, text.len - 1);
        }
    }
    return true;
}

/* "y" says that the client could bind the channel, and assumes that the server cannot. */
static bool read_gs2_header(str *message, struct buf *acts_as)
{
    str name;

    if (message->len > SASL_MESSAGE_BYTES_MAX) return false;
    if (!take_prefix(message, STR("n,")) && !take_prefix(message, STR("y,"))) return false;
    if (!take_until(message, ',', &name)) return false;
    return !name.len || (take_prefix(&name, STR("a=")) && decode_name(name, acts_as));
}

bool sasl_read_plain(str message, str *user, str *password)
{
    str acts_as;

    if (message.len > SASL_MESSAGE_BYTES_MAX) return false;
    if (!take_until(&message, 0, &acts_as) || !take_until(&message, 0, user)) return false;
    *password = message;
    return user->len && message.len && !memchr(message.at, 0, message.len) &&
           (!acts_as.len || str_equal(acts_as, *user));
}

bool sasl_read_bearer(str message, struct buf *acts_as, str *authorization)
{
    str found = {0};
    str pair;

    if (!read_gs2_header(&message, acts_as) || !take_prefix(&message, STR("\1"))) return false;
    for (;;) {
        if (!take_until(&message, 1, &pair)) return false;
        if (!pair.len) break;
        if (!take_prefix(&pair, STR("auth="))) continue;
        if (found.at) return false;
        found = pair;
    }
    *authorization = found;
    return !message.len && auth_scheme_is(&found, "bearer");
}

/* ---- SCRAM ---- */

static bool is_printable(str text)
{
    for (size_t i = 0; i < text.len; i++)
        if (text.at[i] <= ' ' || text.at[i] > '~') return false;
    return true;
}

/* A mandatory extension ("m=") stands before the name, so it fails here. */
static bool read_first_bare(struct sasl_scram *s, str bare)
{
    str name;
    str nonce;

    buf_append_str(&s->auth_message, bare);
    if (!take_attribute(&bare, STR("n="), &name) || !decode_name(name, &s->user)) return false;
    if (!take_attribute(&bare, STR("r="), &nonce) || !is_printable(nonce)) return false;
    buf_append_str(&s->nonce, nonce);
    s->client_nonce_bytes = nonce.len;
    return true;
}

bool sasl_scram_read_first(struct sasl_scram *s, str message)
{
    struct buf acts_as = {0};
    str bare = message;
    bool is_valid = read_gs2_header(&bare, &acts_as) && read_first_bare(s, bare) &&
                    (!acts_as.len || str_equal(buf_str(&acts_as), buf_str(&s->user)));

    if (is_valid)
        base64_append(&s->binding, str_from(message.at, message.len - bare.len), BASE64_PADDED);
    buf_done(&acts_as);
    return is_valid;
}

void sasl_scram_challenge(struct sasl_scram *s, const struct scram_credential *credential,
                          str nonce, struct buf *out)
{
    size_t start = out->len;

    s->credential = *credential;
    buf_append_str(&s->nonce, nonce);
    buf_printf(out, "r=%.*s,s=", STR_ARG(buf_str(&s->nonce)));
    base64_append(out, str_from(credential->salt, credential->salt_bytes), BASE64_PADDED);
    buf_printf(out, ",i=%u", credential->iterations);
    buf_append_u8(&s->auth_message, ',');
    buf_append(&s->auth_message, buf_bytes(out) + start, out->len - start);
}

/* librdkafka 2.0 sends its own part once more, in front. The proof covers the true nonce anyway. */
static bool is_our_nonce(const struct sasl_scram *s, str nonce)
{
    str whole = buf_str(&s->nonce);

    if (nonce.len > whole.len && !take_prefix(&nonce, str_from(whole.at, s->client_nonce_bytes)))
        return false;
    return str_equal(nonce, whole);
}

bool sasl_scram_read_final(struct sasl_scram *s, str message, struct buf *out)
{
    size_t key_bytes = scram_key_bytes(s->credential.mechanism);
    u8 proof[SCRAM_KEY_BYTES_MAX];
    u8 signature[SCRAM_KEY_BYTES_MAX];
    size_t proof_bytes;
    str value;

    const u8 *comma = message.len ? memrchr(message.at, ',', message.len) : NULL;
    if (!comma || message.len > SASL_MESSAGE_BYTES_MAX) return false;
    str signed_part = str_from(message.at, (size_t)(comma - message.at));
    str last = str_from(comma + 1, message.len - signed_part.len - 1);
    if (!take_prefix(&last, STR("p=")) ||
        !base64_read(last, BASE64_PADDED, proof, sizeof proof, &proof_bytes) ||
        proof_bytes != key_bytes)
        return false;

    str rest = signed_part;
    if (!take_attribute(&rest, STR("c="), &value) || !str_equal(value, buf_str(&s->binding)))
        return false;
    if (!take_attribute(&rest, STR("r="), &value) || !is_our_nonce(s, value)) return false;

    buf_append_u8(&s->auth_message, ',');
    buf_append_str(&s->auth_message, signed_part);
    if (!scram_proof_is_right(&s->credential, buf_str(&s->auth_message), proof) &&
        !MUTANT(kafka_scram_proof_unchecked))
        return false;
    scram_server_signature(&s->credential, buf_str(&s->auth_message), signature);
    buf_append_text(out, "v=");
    base64_append(out, str_from(signature, key_bytes), BASE64_PADDED);
    return true;
}

void sasl_scram_done(struct sasl_scram *s)
{
    buf_done(&s->user);
    buf_done(&s->binding);
    buf_done(&s->nonce);
    buf_done(&s->auth_message);
    auth_wipe(s, sizeof *s);
}
