#include "security/tls/certificate.h"

#include "base/buf.h"

#include <arpa/inet.h>
#include <openssl/x509v3.h>
#include <time.h>

u64 certificate_time(const ASN1_TIME *t)
{
    struct tm parts;

    if (ASN1_TIME_to_tm(t, &parts) != 1) return 0;
    time_t seconds = timegm(&parts);
    return seconds > 0 ? (u64)seconds : 0;
}

/* Names are lines: one that has a control character, or an end inside, could pass for two. */
static void put_line(struct buf *out, const char *prefix, const u8 *at, int bytes)
{
    if (bytes <= 0) return;
    for (int i = 0; i < bytes; i++)
        if (at[i] < ' ' || at[i] == 127) return;
    buf_printf(out, "%s%.*s\n", prefix, bytes, (const char *)at);
}

/* Wide characters are converted, because their bytes could spell another name in ASCII. */
static void put_name(struct buf *out, const char *prefix, const ASN1_STRING *value)
{
    int type = ASN1_STRING_type(value);
    u8 *text = NULL;

    if (type == V_ASN1_BMPSTRING || type == V_ASN1_UNIVERSALSTRING) {
        int bytes = ASN1_STRING_to_UTF8(&text, value);
        put_line(out, prefix, text, bytes);
        OPENSSL_free(text);
    } else {
        put_line(out, prefix, ASN1_STRING_get0_data(value), ASN1_STRING_length(value));
    }
}

static void put_common_names(struct buf *out, const X509_NAME *subject)
{
    for (int i = -1; (i = X509_NAME_get_index_by_NID(subject, NID_commonName, i)) >= 0;)
        put_name(out, "CN:", X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, i)));
}

static char *text_of(struct buf *b)
{
    buf_append_u8(b, 0);
    char *text = mem_copy_of(buf_bytes(b), b->len);
    buf_done(b);
    return text;
}

char *certificate_issuer(const X509 *of)
{
    struct buf out = {0};

    put_common_names(&out, X509_get_issuer_name(of));
    return text_of(&out);
}

char *certificate_units(const X509 *of)
{
    const X509_NAME *subject = X509_get_subject_name(of);
    struct buf out = {0};

    for (int i = -1; (i = X509_NAME_get_index_by_NID(subject, NID_organizationalUnitName, i)) >= 0;)
        put_name(&out, "", X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, i)));
    return text_of(&out);
}

static void put_address(struct buf *out, const ASN1_STRING *value)
{
    int family = ASN1_STRING_length(value) == 4 ? AF_INET : AF_INET6;
    char text[INET6_ADDRSTRLEN];

    if (family == AF_INET6 && ASN1_STRING_length(value) != 16) return;
    if (inet_ntop(family, ASN1_STRING_get0_data(value), text, sizeof text))
        buf_printf(out, "IP:%s\n", text);
}

char *certificate_names(const X509 *of)
{
    GENERAL_NAMES *names = X509_get_ext_d2i(of, NID_subject_alt_name, NULL, NULL);
    struct buf out = {0};

    put_common_names(&out, X509_get_subject_name(of));
    for (int i = 0; i < sk_GENERAL_NAME_num(names); i++) {
        const GENERAL_NAME *name = sk_GENERAL_NAME_value(names, i);
        if (name->type == GEN_URI) put_name(&out, "URI:", name->d.uniformResourceIdentifier);
        if (name->type == GEN_DNS) put_name(&out, "DNS:", name->d.dNSName);
        if (name->type == GEN_IPADD) put_address(&out, name->d.iPAddress);
        if (name->type == GEN_EMAIL) put_name(&out, "EMAIL:", name->d.rfc822Name);
    }
    GENERAL_NAMES_free(names);
    return text_of(&out);
}

struct tls_life certificate_life(const X509 *of)
{
    return (struct tls_life){.begins = certificate_time(X509_get0_notBefore(of)),
                             .ends = certificate_time(X509_get0_notAfter(of))};
}

static bool is_renewed(const X509 *old, const STACK_OF(X509) * list)
{
    for (int i = 0; i < sk_X509_num(list); i++) {
        const X509 *other = sk_X509_value(list, i);
        if (certificate_life(other).ends > certificate_life(old).ends &&
            X509_subject_name_cmp(old, other) == 0 &&
            X509_PUBKEY_eq(X509_get_X509_PUBKEY(old), X509_get_X509_PUBKEY(other)) == 1)
            return true;
    }
    return false;
}

struct tls_life certificate_first_to_expire(const STACK_OF(X509) * list)
{
    struct tls_life first = {0};

    for (int i = 0; i < sk_X509_num(list); i++) {
        X509 *one = sk_X509_value(list, i);
        struct tls_life life = certificate_life(one);
        life.is_authority = X509_check_ca(one) != 0;
        if ((!first.ends || life.ends < first.ends) && !is_renewed(one, list)) first = life;
    }
    return first;
}

/* A longer list is a bundle of public authorities, in which some unused one always expires. */
struct tls_life certificate_authority_life(X509_STORE *trusted)
{
    enum { PRIVATE_AUTHORITIES_MAX = 32 };
    STACK_OF(X509) *all = X509_STORE_get1_all_certs(trusted);
    struct tls_life first = {0};

    if (sk_X509_num(all) <= PRIVATE_AUTHORITIES_MAX) first = certificate_first_to_expire(all);
    sk_X509_pop_free(all, X509_free);
    return first;
}
