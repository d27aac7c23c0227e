/* What an authoritative DNS server needs of RFC 1035 and EDNS (RFC 6891): it parses a query and
 * writes the response, without I/O.
 *
 *     if (!dns_parse_query(packet, &q)) return;
 *     dns_begin(&w, &q, dns_udp_limit(&q), out);
 *     dns_add(&w, DNS_ANSWER, &record);
 *     dns_end(&w, DNS_NOERROR); */
#pragma once

#include "base/buf.h"

#define DNS_NAME_BYTES_MAX  255
#define DNS_QUERY_BYTES_MAX 1200
#define DNS_UDP_BYTES_MAX   8192 /* of a response; what HAProxy asks for at most */
#define DNS_QUESTION_AT     12   /* the offset of the question's name in a message */
#define DNS_OWNER_AT_MAX    0x3fff

enum dns_type { DNS_A = 1, DNS_NS = 2, DNS_SOA = 6, DNS_AAAA = 28, DNS_SRV = 33, DNS_ANY = 255 };
enum dns_section { DNS_ANSWER, DNS_AUTHORITY, DNS_ADDITIONAL, DNS_SECTIONS };

enum dns_code {
    DNS_NOERROR,
    DNS_FORMERR,
    DNS_SERVFAIL,
    DNS_NXDOMAIN,
    DNS_NOTIMP,
    DNS_REFUSED,
    DNS_BADVERS = 16,
};

struct dns_query {
    enum dns_code problem; /* the response's code, unless it is DNS_NOERROR */
    u16 id, flags, type;
    str question; /* borrowed, in the sender's letter case; empty if it is malformed */
    /* In lower case, with dots and without the final one. A dot or an unprintable byte inside a
     * label becomes '?'. The label at name[i] is at DNS_QUESTION_AT + i in the message. */
    char name[DNS_NAME_BYTES_MAX];
    u16 udp_bytes; /* that the sender accepts; 0: it does not use EDNS */
};

/* False: the packet gets no response, because it has no header or is itself a response. */
bool dns_parse_query(str packet, struct dns_query *out);
size_t dns_udp_limit(const struct dns_query *q);

struct dns_record {
    size_t owner_at; /* the offset of its name earlier in the message, at most DNS_OWNER_AT_MAX */
    enum dns_type type;
    u32 ttl;
    str data;
};

struct dns_writer {
    const struct dns_query *query;
    struct buf *out;
    size_t start, limit;
    u16 counts[DNS_SECTIONS];
    bool is_truncated;
};

/* The response is appended to `out`, and takes at most `limit` bytes: 512 to 65,535. */
void dns_begin(struct dns_writer *w, const struct dns_query *q, size_t limit, struct buf *out);
/* Sections must come in order. Returns the offset of the record's data. 0: the record does not
 * fit, which for an answer marks the response as truncated. */
size_t dns_add(struct dns_writer *w, enum dns_section section, const struct dns_record *r);
void dns_end(struct dns_writer *w, enum dns_code code);

/* Appends a dotted name without compression. False: it is no valid name, and `out` is unchanged. */
bool dns_put_name(struct buf *out, str name);
void dns_put_u16(struct buf *out, u16 value);
void dns_put_u32(struct buf *out, u32 value);
