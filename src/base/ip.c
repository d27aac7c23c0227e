#include "base/ip.h"

#include <arpa/inet.h>
#include <stdio.h>

static const u8 v4_prefix[12] = {[10] = 0xff, [11] = 0xff};

bool ip_parse(str text, u8 out[16])
{
    char host[INET6_ADDRSTRLEN];
    const u8 *colon = text.len ? memchr(text.at, ':', text.len) : NULL;

    if (text.len && text.at[0] == '[') {
        const u8 *end = memchr(text.at, ']', text.len);
        if (!end) return false;
        text = str_from(text.at + 1, (size_t)(end - text.at) - 1);
    } else if (colon && !memchr(colon + 1, ':', (size_t)(text.at + text.len - colon) - 1)) {
        text.len = (size_t)(colon - text.at); /* a port */
    }
    if (text.len >= sizeof host) return false;
    mem_copy(host, text.at, text.len);
    host[text.len] = 0;
    if (inet_pton(AF_INET6, host, out) == 1) return true;
    memcpy(out, v4_prefix, sizeof v4_prefix);
    return inet_pton(AF_INET, host, out + sizeof v4_prefix) == 1;
}

bool ip_is_v4(const u8 address[16]) { return mem_equal(address, v4_prefix, sizeof v4_prefix); }

void ip_from_v4(const u8 v4[4], u8 out[16])
{
    memcpy(out, v4_prefix, sizeof v4_prefix);
    memcpy(out + sizeof v4_prefix, v4, 4);
}

void ip_endpoint_print(const struct ip_endpoint *e, char *out, size_t size)
{
    char host[INET6_ADDRSTRLEN];

    if (ip_is_v4(e->address))
        snprintf(out, size, "%s:%u",
                 inet_ntop(AF_INET, e->address + sizeof v4_prefix, host, sizeof host), e->port);
    else
        snprintf(out, size, "[%s]:%u", inet_ntop(AF_INET6, e->address, host, sizeof host), e->port);
}

bool ip_network_parse(str text, struct ip_network *out)
{
    const u8 *slash = text.len ? memchr(text.at, '/', text.len) : NULL;
    str address = slash ? str_from(text.at, (size_t)(slash - text.at)) : text;

    if (!ip_parse(address, out->address)) return false;
    bool is_v4 = !memchr(address.at, ':', address.len);
    i64 bits = is_v4 ? 32 : 128;
    if (slash && !str_to_i64(str_from(slash + 1, text.len - address.len - 1), &bits)) return false;
    if (bits < 0 || bits > (is_v4 ? 32 : 128)) return false;
    out->bits = (u8)(bits + (is_v4 ? 96 : 0));
    return true;
}

bool ip_network_contains(const struct ip_network *n, const u8 address[16])
{
    u32 whole = n->bits / 8, rest = n->bits % 8;

    if (!mem_equal(n->address, address, whole)) return false;
    return !rest || (n->address[whole] ^ address[whole]) >> (8 - rest) == 0;
}

bool ip_networks_parse(str text, struct ip_networks *out)
{
    out->count = 0;
    while (text.len) {
        const u8 *comma = memchr(text.at, ',', text.len);
        size_t len = comma ? (size_t)(comma - text.at) : text.len;
        if (out->count == IP_NETWORKS_MAX) return false;
        struct ip_network *n = &out->at[out->count++];
        if (!ip_network_parse(str_from(text.at, len), n)) return false;
        if (ip_is_v4(n->address) && n->bits < 96) return false; /* as 10.0.0.1:80/8 would give */
        len += comma != NULL;
        text = str_from(text.at + len, text.len - len);
    }
    return true;
}

bool ip_networks_contain(const struct ip_networks *list, const u8 address[16])
{
    for (u32 i = 0; i < list->count; i++)
        if (ip_network_contains(&list->at[i], address)) return true;
    return false;
}
