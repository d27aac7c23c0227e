#include "frontend/proxy/zone.h"

#include "base/hex.h"
#include "base/ip.h"
#include "frontend/proxy/flow.h"
#include "wire/dns/dns.h"

#define ZONE_NAME        "quorate.internal"
#define TCP_IDLE_TIMEOUT (10 * NANOS_SEC)

enum {
    SRV_WEIGHT_FACTOR = 256, /* HAProxy divides a weight by 256 */
    SRV_TARGET_AT = 6,
};

struct answer {
    struct zone *zone;
    const struct dns_query *query;
    struct dns_writer writer;
    struct buf data; /* of the record in the making */
};

static bool strip_suffix(str *name, str suffix)
{
    if (name->len < suffix.len ||
        !mem_equal(name->at + name->len - suffix.len, suffix.at, suffix.len))
        return false;
    name->len -= suffix.len;
    return true;
}

/* ---- records ---- */

static size_t add(struct answer *a, enum dns_section section, size_t owner_at, enum dns_type type)
{
    const struct dns_record record = {owner_at, type, ZONE_TTL_SECONDS, buf_str(&a->data)};
    size_t data_at = dns_add(&a->writer, section, &record);

    buf_clear(&a->data);
    return data_at;
}

static str short_form(const u8 ip[16])
{
    return ip_is_v4(ip) ? str_from(ip + 12, 4) : str_from(ip, 16);
}

static void add_address(struct answer *a, enum dns_section section, size_t owner_at,
                        const u8 ip[16])
{
    enum dns_type type = ip_is_v4(ip) ? DNS_A : DNS_AAAA;

    if (section == DNS_ANSWER && a->query->type != type && a->query->type != DNS_ANY) return;
    buf_append_str(&a->data, short_form(ip));
    (void)add(a, section, owner_at, type);
}

static void add_soa(struct answer *a, enum dns_section section)
{
    static const u32 numbers[] = {1, 3600, 600, 86400, ZONE_TTL_SECONDS};

    (void)dns_put_name(&a->data, STR(ZONE_NAME));
    (void)dns_put_name(&a->data, STR("hostmaster." ZONE_NAME));
    for (size_t i = 0; i < ARRAY_LEN(numbers); i++) dns_put_u32(&a->data, numbers[i]);
    (void)add(a, section, DNS_QUESTION_AT + strlen(a->query->name) - strlen(ZONE_NAME), DNS_SOA);
}

static void add_name_server(struct answer *a)
{
    (void)dns_put_name(&a->data, STR(ZONE_NAME));
    (void)add(a, DNS_ANSWER, DNS_QUESTION_AT, DNS_NS);
}

static bool is_remote(const struct zone *z, const struct instance *i)
{
    return z->datacentre[0] && strcmp(z->datacentre, i->datacentre) != 0;
}

/* The offset of the target's name; 0: the record was left out. */
static size_t add_srv(struct answer *a, const struct instance *i)
{
    char host[NODE_HOST_MAX];
    u8 ip[16];
    u16 port;

    if (!address_parse(str_of(i->address), host, &port)) return 0;
    dns_put_u16(&a->data, is_remote(a->zone, i));
    dns_put_u16(&a->data, (u16)(i->weight * SRV_WEIGHT_FACTOR));
    dns_put_u16(&a->data, port);
    if (ip_parse(str_of(i->address), ip)) {
        str bytes = short_form(ip);
        buf_append_u8(&a->data, (u8)(2 * bytes.len));
        hex_append(&a->data, bytes.at, bytes.len);
        (void)dns_put_name(&a->data, STR("addr." ZONE_NAME));
    } else if (!dns_put_name(&a->data, str_of(host))) {
        buf_clear(&a->data);
        return 0;
    }
    size_t data_at = add(a, DNS_ANSWER, DNS_QUESTION_AT, DNS_SRV);
    return data_at ? data_at + SRV_TARGET_AT : 0;
}

/* ---- names ---- */

struct choice {
    const struct instance *instance;
    bool has_ip;
    u8 ip[16];
    size_t target_at;
};

/* The instances of the best rank. SRV has priorities, so it lists remote instances too. Addresses are
 * shuffled. SRV records are not, so that a client that uses a truncated answer has a stable set. */
static u32 choose(struct answer *a, const struct service *s, struct choice *out)
{
    u32 count = 0, best = UINT32_MAX;

    for (const struct instance *i = s->instances; i < s->instances + s->count; i++) {
        u32 rank = (i->is_draining ? 2U : 0) + (a->query->type != DNS_SRV && is_remote(a->zone, i));
        if (rank > best) continue;
        if (rank < best) count = 0;
        best = rank;
        struct choice c = {.instance = i};
        c.has_ip = ip_parse(str_of(i->address), c.ip);
        u64 at = a->query->type == DNS_SRV ? count : prng_below(a->zone->prng, count + 1);
        out[count++] = out[at];
        out[at] = c;
    }
    return count;
}

/* Instances may share a host, and a set of records has no duplicates. */
static bool has_new_ip(const struct choice *choices, u32 at)
{
    for (u32 i = 0; i < at; i++)
        if (choices[i].has_ip && mem_equal(choices[i].ip, choices[at].ip, 16)) return false;
    return choices[at].has_ip;
}

static bool answer_service(struct answer *a, str name, bool has_addresses)
{
    const struct service *s = services_find(a->zone->services, name);

    if (!s) return false;
    struct choice *choices = mem_zalloc_array(s->count, sizeof *choices);
    u32 count = choose(a, s, choices);
    bool wants_srv = a->query->type == DNS_SRV || (a->query->type == DNS_ANY && !has_addresses);
    for (u32 i = 0; i < count && !a->writer.is_truncated; i++) {
        if (wants_srv)
            choices[i].target_at = add_srv(a, choices[i].instance);
        else if (has_addresses && has_new_ip(choices, i))
            add_address(a, DNS_ANSWER, DNS_QUESTION_AT, choices[i].ip);
    }
    /* HAProxy takes each additional record for one SRV record, so a shared address is repeated. */
    for (u32 i = 0; i < count; i++) {
        size_t at = choices[i].target_at;
        if (at && at <= DNS_OWNER_AT_MAX && choices[i].has_ip)
            add_address(a, DNS_ADDITIONAL, at, choices[i].ip);
    }
    mem_free(choices);
    return true;
}

/* The target of an SRV record is its address in hexadecimal. */
static bool answer_target(struct answer *a, str label)
{
    u8 ip[16], v4[4];

    if (hex_read(label, v4, sizeof v4))
        ip_from_v4(v4, ip);
    else if (!hex_read(label, ip, sizeof ip))
        return false;
    add_address(a, DNS_ANSWER, DNS_QUESTION_AT, ip);
    return true;
}

/* `name` is relative to the zone. False: it does not exist. */
static bool answer_name(struct answer *a, str name)
{
    if (str_equal(name, STR("service")) || str_equal(name, STR("_tcp.service")) ||
        str_equal(name, STR("addr")))
        return true; /* NXDOMAIN would deny the names below these (RFC 8020) */
    if (strip_suffix(&name, STR(".addr"))) return answer_target(a, name);
    if (!strip_suffix(&name, STR(".service"))) return false;
    if (name.at[0] != '_' || !strip_suffix(&name, STR("._tcp")))
        return answer_service(a, name, true);
    return answer_service(a, str_from(name.at + 1, name.len - 1), false);
}

static enum dns_code resolve(struct answer *a)
{
    str name = str_of(a->query->name);
    bool exists = true;

    if (str_equal(name, STR(ZONE_NAME))) {
        if (a->query->type == DNS_SOA || a->query->type == DNS_ANY) add_soa(a, DNS_ANSWER);
        if (a->query->type == DNS_NS || a->query->type == DNS_ANY) add_name_server(a);
    } else if (strip_suffix(&name, STR("." ZONE_NAME))) {
        exists = answer_name(a, name);
    } else {
        return DNS_REFUSED;
    }
    if (!exists && !a->zone->services->is_complete) return DNS_SERVFAIL;
    if (!a->writer.counts[DNS_ANSWER]) add_soa(a, DNS_AUTHORITY);
    return exists ? DNS_NOERROR : DNS_NXDOMAIN;
}

void zone_answer(struct zone *z, str packet, bool is_udp, struct buf *out)
{
    struct dns_query query;
    struct answer a = {.zone = z, .query = &query};

    if (!dns_parse_query(packet, &query)) return;
    dns_begin(&a.writer, &query, is_udp ? dns_udp_limit(&query) : UINT16_MAX, out);
    enum dns_code code = query.problem ? query.problem : resolve(&a);
    dns_end(&a.writer, code);
    z->queries++;
    z->failures += code != DNS_NOERROR && code != DNS_NXDOMAIN;
    buf_done(&a.data);
}

/* ---- UDP and TCP ---- */

void zone_serve_datagrams(struct zone *z, struct env *env, struct datagrams *d)
{
    char host[NODE_HOST_MAX];
    struct buf response = {0};
    str from, packet;
    u16 port;

    for (size_t at = 0; env_datagram_next(d, &at, &from, &packet); buf_clear(&response)) {
        zone_answer(z, packet, true, &response);
        if (response.len && address_parse(from, host, &port))
            env->ops->datagram_send(env, d, host, port, buf_str(&response));
    }
    buf_clear(&d->in);
    buf_done(&response);
}

/* Each message follows its length (RFC 1035, section 4.2.2). */
static void run(struct flow *s)
{
    struct buf *in = &s->client.stream.in, *out = &s->client.stream.out;

    while (leg_has_room(&s->client) && in->len >= 2 && in->len - 2 >= get_u16be(buf_bytes(in))) {
        size_t bytes = get_u16be(buf_bytes(in)), start = out->len;
        buf_append_u16(out, 0);
        zone_answer(s->endpoint->context, str_from(buf_bytes(in) + 2, bytes), false, out);
        buf_consume(in, 2 + bytes);
        if (out->len == start + 2) {
            buf_truncate(out, start);
            flow_close(s);
            return;
        }
        put_u16be(buf_bytes(out) + start, (u16)(out->len - start - 2));
        flow_set_timeout(s, TCP_IDLE_TIMEOUT);
    }
    bool ends = s->client.has_ended || flow_is_stopping(s);
    if (flow_is_late(s) || (ends && !s->client.is_stalled)) flow_close(s);
}

static void start(struct flow *s) { flow_set_timeout(s, TCP_IDLE_TIMEOUT); }

const struct protocol dns_protocol = {
    .name = "dns", .flow_bytes = sizeof(struct flow), .start = start, .run = run};
