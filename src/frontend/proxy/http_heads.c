/* The parser has checked every name and value, so this file copies them without another check. */
#include "frontend/proxy/http_heads.h"

#include <strings.h>

static inline bool is_word(str text, str word)
{
    return text.len == word.len && str_equal_word(text, word);
}

/* Removes the first element of a list with commas. */
static str next_token(str *list)
{
    const u8 *comma = memchr(list->at, ',', list->len);
    str token = str_from(list->at, comma ? (size_t)(comma - list->at) : list->len);
    size_t used = token.len + (comma != NULL);

    *list = str_from(list->at + used, list->len - used);
    while (token.len && token.at[0] <= ' ') token = str_from(token.at + 1, token.len - 1);
    while (token.len && token.at[token.len - 1] <= ' ') token.len--;
    return token;
}

/* ---- fields ---- */

enum { HOP_NAMES_MAX = 16 };

struct hop_names { /* the options of Connection */
    str at[HOP_NAMES_MAX];
    u32 count;
    bool are_too_many;
};

static void add_hop_names(struct hop_names *names, str value)
{
    while (value.len) {
        str token = next_token(&value);
        if (is_word(token, STR("keep-alive")) || is_word(token, STR("close"))) continue;
        names->are_too_many |= names->count == HOP_NAMES_MAX;
        if (!names->are_too_many) names->at[names->count++] = token;
    }
}

static void find_hop_names(struct http_fields fields, struct hop_names *out)
{
    for (struct http_field f; http_fields_next(&fields, &f);)
        if (is_word(f.name, STR("connection"))) add_hop_names(out, f.value);
}

static bool has_name(const struct hop_names *names, str name)
{
    for (u32 i = 0; i < names->count; i++)
        if (is_word(name, names->at[i])) return true;
    return false;
}

/* Connection cannot remove these: the two sides would then disagree about the message. */
static bool is_essential(str name)
{
    return is_word(name, STR("host")) || is_word(name, STR("content-length")) ||
           is_word(name, STR("transfer-encoding"));
}

static bool is_hop_field(str name, const struct hop_names *names)
{
    return is_word(name, STR("connection")) || is_word(name, STR("keep-alive")) ||
           is_word(name, STR("proxy-connection")) || is_word(name, STR("te")) ||
           is_word(name, STR("upgrade")) || (has_name(names, name) && !is_essential(name));
}

/* A client could claim any address in these. */
static bool is_forwarding_field(str name)
{
    str prefix = STR("x-forwarded-");

    return is_word(str_from(name.at, size_min(name.len, prefix.len)), prefix) ||
           is_word(name, STR("forwarded")) || is_word(name, STR("x-real-ip"));
}

static void put_field(struct buf *out, str name, str value)
{
    size_t bytes = name.len + value.len + 4;
    u8 *at = buf_reserve(out, bytes);

    mem_copy(at, name.at, name.len);
    mem_copy(at + name.len, ": ", 2);
    mem_copy(at + name.len + 2, value.at, value.len);
    mem_copy(at + bytes - 2, "\r\n", 2);
    buf_extend(out, bytes);
}

static void put_upgrade(struct buf *out, const struct http_head *head)
{
    put_field(out, STR("Connection"), STR("upgrade"));
    put_field(out, STR("Upgrade"), http_fields_get(head->fields, "upgrade"));
}

/* ---- requests ---- */

static str without_port(str host)
{
    size_t len = host.len;

    while (len && host.at[len - 1] >= '0' && host.at[len - 1] <= '9') len--;
    return len && host.at[len - 1] == ':' ? str_from(host.at, len - 1) : host;
}

/* Only whitespace is refused: some clients send the path of a socket, or a whole URL. */
static bool is_valid_host(str host)
{
    for (size_t i = 0; i < host.len; i++)
        if (host.at[i] == ' ' || host.at[i] == '\t') return false;
    return true;
}

/* RFC 9110, section 7.6.2. Negative: the request has no such limit. */
static i64 max_forwards_of(const struct http_head *head)
{
    bool counts = str_equal(head->method, STR("OPTIONS")) || str_equal(head->method, STR("TRACE"));
    i64 left;

    return counts && str_to_i64(http_fields_get(head->fields, "max-forwards"), &left) ? left : -1;
}

struct request_facts request_examine(const struct http_head *head)
{
    const u8 *query = memchr(head->target.at, '?', head->target.len);
    struct request_facts facts = {.path = head->target, .max_forwards = max_forwards_of(head)};
    struct http_fields rest = head->fields;
    struct hop_names names;
    bool has_upgrade = false;
    u32 hosts = 0;

    names.count = 0;
    names.are_too_many = false;
    if (query) facts.path.len = (size_t)(query - head->target.at);
    for (struct http_field f; http_fields_next(&rest, &f);) {
        if (is_word(f.name, STR("host")) && !hosts++) facts.host = without_port(f.value);
        if (is_word(f.name, STR("connection"))) add_hop_names(&names, f.value);
        has_upgrade |= is_word(f.name, STR("upgrade"));
    }
    facts.has_host = hosts > 0;
    facts.names_hop_fields = names.count > 0;
    facts.is_valid = hosts <= 1 && is_valid_host(facts.host) &&
                     (hosts || head->minor_version == 0) && !names.are_too_many &&
                     head->minor_version <= 1 && !is_word(head->method, STR("CONNECT")) &&
                     (str_begins(head->target, STR("/")) || str_equal(head->target, STR("*")));

    /* Requests inside an upgrade to HTTP/2 would bypass the routes and X-Forwarded-For. */
    str protocols = has_upgrade ? http_fields_get(head->fields, "upgrade") : STR("");
    facts.wants_upgrade = protocols.len && has_name(&names, STR("upgrade")) &&
                          head->minor_version == 1 && head->framing == HTTP_FRAMING_NONE;
    while (protocols.len) {
        str token = next_token(&protocols);
        if (token.len >= 2 && !strncasecmp((const char *)token.at, "h2", 2))
            facts.wants_upgrade = false;
    }
    return facts;
}

/* /api matches /api and /api/users, but not /apiary. */
static bool has_prefix(str path, str prefix)
{
    if (!str_begins(path, prefix)) return false;
    return !prefix.len || path.len == prefix.len || prefix.at[prefix.len - 1] == '/' ||
           path.at[prefix.len] == '/';
}

struct pool *request_route(const struct request_facts *facts, struct pool *const *pools, u32 count)
{
    struct pool *best = NULL;
    size_t best_score = 0;

    for (u32 i = 0; i < count; i++) {
        const struct route *r = pools[i]->route;
        str prefix = str_of(r->match_prefix);
        size_t score = 1 + prefix.len + (r->match_host[0] ? sizeof r->match_prefix : 0);
        if (score <= best_score || !has_prefix(facts->path, prefix)) continue;
        if (r->match_host[0] && !str_is_word(facts->host, r->match_host)) continue;
        best = pools[i];
        best_score = score;
    }
    return best;
}

bool request_may_repeat(const struct http_head *head, enum route_retry retry)
{
    str m = head->method;

    if (str_equal(m, STR("GET")) || str_equal(m, STR("HEAD")) || str_equal(m, STR("OPTIONS")))
        return retry != ROUTE_RETRY_UNSENT;
    return retry == ROUTE_RETRY_IDEMPOTENT &&
           (str_equal(m, STR("PUT")) || str_equal(m, STR("DELETE")));
}

void request_forward(const struct http_head *head, const struct request_facts *facts,
                     const struct route *route, const char *client_host, struct buf *out)
{
    struct http_fields rest = head->fields;
    struct hop_names names = {0};

    if (facts->names_hop_fields) find_hop_names(head->fields, &names);
    buf_append_str(out, head->method);
    buf_append_u8(out, ' ');
    buf_append_str(out, head->target);
    buf_append_str(out, STR(" HTTP/1.1\r\n"));
    if (!facts->has_host) put_field(out, STR("Host"), str_of(route->service));
    for (struct http_field f; http_fields_next(&rest, &f);)
        if (facts->max_forwards > 0 && is_word(f.name, STR("max-forwards")))
            buf_printf(out, "Max-Forwards: %lld\r\n", (long long)facts->max_forwards - 1);
        else if (!is_hop_field(f.name, &names) && !is_forwarding_field(f.name))
            put_field(out, f.name, f.value);
    if (facts->wants_upgrade) put_upgrade(out, head);
    put_field(out, STR("X-Forwarded-For"), str_of(client_host));
    put_field(out, STR("X-Forwarded-Proto"), route->has_tls ? STR("https") : STR("http"));
    buf_append_str(out, STR("\r\n"));
}

/* ---- responses ---- */

static void put_status_line(struct buf *out, const struct http_head *head)
{
    u32 n = head->status;
    const u8 digits[] = {(u8)('0' + n / 100), (u8)('0' + n / 10 % 10), (u8)('0' + n % 10), ' '};

    buf_append_str(out, STR("HTTP/1.1 "));
    buf_append(out, digits, sizeof digits);
    if (http_is_field_value(head->reason)) buf_append_str(out, head->reason);
    buf_append_str(out, STR("\r\n"));
}

void response_forward(const struct http_head *head, struct response_framing framing,
                      struct buf *out)
{
    struct http_fields rest = head->fields;
    struct hop_names names = {0};

    find_hop_names(head->fields, &names);
    put_status_line(out, head);
    for (struct http_field f; http_fields_next(&rest, &f);)
        if (!is_hop_field(f.name, &names) &&
            !(framing.is_for_1_0 && is_word(f.name, STR("transfer-encoding"))))
            put_field(out, f.name, f.value);
    if (framing.is_chunked && head->framing != HTTP_FRAMING_CHUNKED)
        put_field(out, STR("Transfer-Encoding"), STR("chunked"));
    if (head->status == 101)
        put_upgrade(out, head);
    else if (!framing.keeps_alive)
        put_field(out, STR("Connection"), STR("close"));
    else if (framing.is_for_1_0)
        put_field(out, STR("Connection"), STR("keep-alive"));
    buf_append_str(out, STR("\r\n"));
}

/* ---- bodies ---- */

void body_forward(str piece, bool is_chunked, struct buf *out)
{
    if (is_chunked) buf_printf(out, "%zx\r\n", piece.len);
    buf_append_str(out, piece);
    if (is_chunked) buf_append_str(out, STR("\r\n"));
}

void last_chunk_forward(struct http_fields trailers, struct buf *out)
{
    const struct hop_names none = {0};

    buf_append_str(out, STR("0\r\n"));
    for (struct http_field f; http_fields_next(&trailers, &f);)
        if (!is_hop_field(f.name, &none) && !is_forwarding_field(f.name) && !is_essential(f.name))
            put_field(out, f.name, f.value);
    buf_append_str(out, STR("\r\n"));
}
