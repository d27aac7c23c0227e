#include "wire/dns/dns.h"

enum {
    FLAG_RESPONSE = 0x8000,
    FLAG_OPCODE = 0x7800,
    FLAG_AUTHORITATIVE = 0x0400,
    FLAG_TRUNCATED = 0x0200,
    FLAG_RECURSION_DESIRED = 0x0100,
    POINTER = 0xc000,
    LABEL_BYTES_MAX = 63,
    CLASS_IN = 1,
    TYPE_OPT = 41,
    TYPE_IXFR = 251,
    TYPE_AXFR = 252,
    PLAIN_UDP_BYTES = 512,
    RECORD_HEAD_BYTES = 12,
    OPT_BYTES = 11,
};

/* ---- queries ---- */

static u16 read_u16(struct reader *r) { return __builtin_bswap16(reader_u16(r)); }

static char name_char(u8 c)
{
    if (c >= 'A' && c <= 'Z') return (char)(c - 'A' + 'a');
    return (char)(c <= ' ' || c >= 127 || c == '.' ? '?' : c);
}

/* Nothing precedes the question, so its name has no pointer. */
static bool read_question_name(struct reader *r, char out[DNS_NAME_BYTES_MAX])
{
    size_t len = 0;

    for (u8 bytes; (bytes = reader_u8(r));) {
        if (len) out[len++] = '.';
        if (bytes > LABEL_BYTES_MAX || len + bytes + 2 > DNS_NAME_BYTES_MAX) return false;
        str label = reader_str(r, bytes);
        for (size_t i = 0; i < label.len; i++) out[len++] = name_char(label.at[i]);
    }
    out[len] = 0;
    return !r->bad;
}

/* Pointers are not followed. Returns whether the name is the root. */
static bool skip_name(struct reader *r)
{
    bool is_root = true;

    for (u8 bytes; (bytes = reader_u8(r)); is_root = false) {
        if (bytes > LABEL_BYTES_MAX) {
            r->bad |= bytes < POINTER >> 8;
            (void)reader_u8(r);
            return false;
        }
        (void)reader_take(r, bytes);
    }
    return is_root;
}

static enum dns_code read_records(struct reader *r, u32 count, struct dns_query *q)
{
    u8 edns_version = 0;

    for (u32 i = 0; i < count && !r->bad; i++) {
        bool is_root = skip_name(r);
        u16 type = read_u16(r), udp_bytes = read_u16(r);
        const u8 *ttl = reader_take(r, 4);
        (void)reader_take(r, read_u16(r));
        if (r->bad || type != TYPE_OPT) continue;
        if (!is_root || q->udp_bytes) return DNS_FORMERR;
        q->udp_bytes = (u16)u64_max(udp_bytes, PLAIN_UDP_BYTES);
        edns_version = ttl[1];
    }
    if (reader_end(r)) return DNS_FORMERR;
    return edns_version ? DNS_BADVERS : DNS_NOERROR;
}

static enum dns_code read_sections(str packet, struct dns_query *q)
{
    const u8 *counts = packet.at + 4, *question = packet.at + DNS_QUESTION_AT;
    struct reader r = reader_of(str_from(question, packet.len - DNS_QUESTION_AT));

    if (get_u16be(counts) != 1 || !read_question_name(&r, q->name)) return DNS_FORMERR;
    q->type = read_u16(&r);
    u16 class = read_u16(&r);
    if (r.bad) return DNS_FORMERR;
    q->question = str_from(question, (size_t)(r.at - question));

    u32 records = (u32)get_u16be(counts + 2) + get_u16be(counts + 4) + get_u16be(counts + 6);
    enum dns_code code = read_records(&r, records, q);
    if (code) return code;
    bool is_transfer = q->type == TYPE_IXFR || q->type == TYPE_AXFR;
    return class != CLASS_IN || is_transfer ? DNS_REFUSED : DNS_NOERROR;
}

bool dns_parse_query(str packet, struct dns_query *out)
{
    if (packet.len < DNS_QUESTION_AT || get_u16be(packet.at + 2) & FLAG_RESPONSE) return false;
    *out = (struct dns_query){.id = get_u16be(packet.at), .flags = get_u16be(packet.at + 2)};
    out->problem = read_sections(packet, out);
    if (out->flags & FLAG_OPCODE) out->problem = DNS_NOTIMP;
    return true;
}

size_t dns_udp_limit(const struct dns_query *q)
{
    return q->udp_bytes ? size_min(q->udp_bytes, DNS_UDP_BYTES_MAX) : PLAIN_UDP_BYTES;
}

/* ---- responses ---- */

void dns_put_u16(struct buf *out, u16 value) { buf_append_u16(out, __builtin_bswap16(value)); }
void dns_put_u32(struct buf *out, u32 value) { buf_append_u32(out, __builtin_bswap32(value)); }

bool dns_put_name(struct buf *out, str name)
{
    size_t start = out->len;

    if (name.len + 2 > DNS_NAME_BYTES_MAX) return false;
    while (name.len) {
        const u8 *dot = memchr(name.at, '.', name.len);
        size_t len = dot ? (size_t)(dot - name.at) : name.len;
        if (!len || len > LABEL_BYTES_MAX) {
            buf_truncate(out, start);
            return false;
        }
        buf_append_u8(out, (u8)len);
        buf_append(out, name.at, len);
        len += dot != NULL;
        name = str_from(name.at + len, name.len - len);
    }
    buf_append_u8(out, 0);
    return true;
}

void dns_begin(struct dns_writer *w, const struct dns_query *q, size_t limit, struct buf *out)
{
    static const u8 header[DNS_QUESTION_AT];

    assert(limit >= PLAIN_UDP_BYTES && limit <= UINT16_MAX);
    *w = (struct dns_writer){
        .query = q, .out = out, .start = out->len, .limit = limit - (q->udp_bytes ? OPT_BYTES : 0)};
    buf_append(out, header, sizeof header);
    buf_append_str(out, q->question);
}

size_t dns_add(struct dns_writer *w, enum dns_section section, const struct dns_record *r)
{
    size_t data_at = w->out->len - w->start + RECORD_HEAD_BYTES;

    assert(r->owner_at <= DNS_OWNER_AT_MAX);
    if (data_at + r->data.len > w->limit) {
        w->is_truncated |= section == DNS_ANSWER;
        return 0;
    }
    dns_put_u16(w->out, (u16)(POINTER | r->owner_at));
    dns_put_u16(w->out, (u16)r->type);
    dns_put_u16(w->out, CLASS_IN);
    dns_put_u32(w->out, r->ttl);
    dns_put_u16(w->out, (u16)r->data.len);
    buf_append_str(w->out, r->data);
    w->counts[section]++;
    return data_at;
}

void dns_end(struct dns_writer *w, enum dns_code code)
{
    const struct dns_query *q = w->query;
    u32 flags = FLAG_RESPONSE | (q->flags & (FLAG_OPCODE | FLAG_RECURSION_DESIRED)) | (code & 15);

    if (code == DNS_NOERROR || code == DNS_NXDOMAIN) flags |= FLAG_AUTHORITATIVE;
    if (w->is_truncated) flags |= FLAG_TRUNCATED;
    if (q->udp_bytes) {
        buf_append_u8(w->out, 0);
        dns_put_u16(w->out, TYPE_OPT);
        dns_put_u16(w->out, DNS_QUERY_BYTES_MAX);
        dns_put_u32(w->out, (u32)code >> 4 << 24);
        dns_put_u16(w->out, 0);
        w->counts[DNS_ADDITIONAL]++;
    }
    u8 *header = buf_bytes(w->out) + w->start;
    put_u16be(header, q->id);
    put_u16be(header + 2, (u16)flags);
    put_u16be(header + 4, q->question.len > 0);
    for (u32 i = 0; i < DNS_SECTIONS; i++) put_u16be(header + 6 + 2 * i, w->counts[i]);
}
