/* IP addresses and networks. An IPv4 address is stored as ::ffff:a.b.c.d. */
#pragma once

#include "base/str.h"

#define IP_TEXT_BYTES 56 /* [ADDRESS]:PORT and a NUL */

struct ip_endpoint {
    u8 address[16];
    u16 port;
};

struct ip_network {
    u8 address[16], bits; /* of the prefix, counted in the IPv6 form */
};

/* ADDRESS, ADDRESS:PORT or [ADDRESS]:PORT. The port is ignored. False: `text` is a name, or invalid. */
bool ip_parse(str text, u8 out[16]);
bool ip_is_v4(const u8 address[16]);
void ip_from_v4(const u8 v4[4], u8 out[16]);
void ip_endpoint_print(const struct ip_endpoint *e, char *out, size_t size);

bool ip_network_parse(str text, struct ip_network *out); /* ADDRESS or ADDRESS/BITS */
bool ip_network_contains(const struct ip_network *n, const u8 address[16]);

#define IP_NETWORKS_MAX 32

struct ip_networks {
    u32 count;
    struct ip_network at[IP_NETWORKS_MAX];
};

bool ip_networks_parse(str text, struct ip_networks *out); /* separated by commas; may be empty */
bool ip_networks_contain(const struct ip_networks *list, const u8 address[16]);
