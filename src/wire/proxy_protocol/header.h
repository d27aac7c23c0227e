/* The PROXY protocol, version 2: a header before a connection's first byte, in which a proxy names
 * its client. Source: Tarreau, "The PROXY protocol", section 2.2.
 *
 *     signature:12 | 2:4 bits, command:4 bits | family:u8 | length:u16be |
 *     source address | destination address | source port | destination port | options
 *
 * Options are skipped. A header of version 1 is recognized, so that it can be refused. */
#pragma once

#include "base/buf.h"
#include "base/ip.h"

#define PROXY_HEADER_BYTES_MAX 4096

enum proxy_header_status {
    PROXY_HEADER_ABSENT,     /* the connection begins with other bytes */
    PROXY_HEADER_UNDECIDED,  /* too few bytes to tell whether there is a header */
    PROXY_HEADER_INCOMPLETE, /* there is one, and more bytes are needed */
    PROXY_HEADER_INVALID,    /* malformed, too long, of version 1, or not of TCP over IP */
    PROXY_HEADER_LOCAL,      /* the proxy's own connection, such as a health check */
    PROXY_HEADER_CLIENT,
};

struct proxy_header {
    enum proxy_header_status status;
    size_t bytes;                           /* with LOCAL and CLIENT */
    struct ip_endpoint source, destination; /* with CLIENT */
};

struct proxy_header proxy_header_parse(str input);
void proxy_header_write(const struct ip_endpoint *source, const struct ip_endpoint *destination,
                        struct buf *out);
