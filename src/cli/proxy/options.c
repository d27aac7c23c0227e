#include "cli/proxy/options.h"

#include "cli/client/who.h"
#include "cli/common/values.h"
#include "wire/http/message.h"

#include <stdio.h>

#define HTTP_TIMEOUT (60 * NANOS_SEC)

bool listen_address_parse(const char *text, char host[NODE_HOST_MAX], u16 *port)
{
    char whole[DOOR_TEXT_MAX];

    if (strlen(text) + sizeof "0.0.0.0" > sizeof whole) return false;
    snprintf(whole, sizeof whole, "%s%s", text[0] == ':' ? "0.0.0.0" : "", text);
    return value_host_port(whole, host, port);
}

bool datacentre_is_valid(const char *name)
{
    return strlen(name) < DATACENTRE_BYTES && http_is_field_value(str_of(name));
}

/* ---- routes ---- */

const char *const route_flags[] = {
    [ROUTE_HTTP] = "--http", [ROUTE_RESP] = "--resp", [ROUTE_TCP] = "--tcp", [ROUTE_DNS] = "--dns"};

struct route_draft {
    struct route route;
    bool sets_tls, sets_backend_tls;
};

static bool copy_text(char *to, size_t size, const char *text)
{
    return text[0] && snprintf(to, size, "%s", text) < (int)size;
}

static bool read_balance(struct route *r, const char *value)
{
    static const struct {
        const char *name;
        enum balance_rule rule;
    } rules[] = {{"latency", BALANCE_LATENCY},
                 {"round-robin", BALANCE_ROUND_ROBIN},
                 {"least", BALANCE_LEAST},
                 {"hash:client", BALANCE_HASH}};
    static const char header[] = "hash:header:";

    r->key = ROUTE_KEY_CLIENT;
    for (size_t i = 0; i < ARRAY_LEN(rules); i++) {
        r->rule = rules[i].rule;
        if (strcmp(value, rules[i].name) == 0) return true;
    }
    if (r->protocol != ROUTE_HTTP) return false;
    r->rule = BALANCE_HASH;
    r->key = strcmp(value, "hash:path") == 0 ? ROUTE_KEY_PATH : ROUTE_KEY_HEADER;
    return r->key == ROUTE_KEY_PATH ||
           (str_begins(str_of(value), STR(header)) &&
            http_is_token(str_of(value + strlen(header))) &&
            copy_text(r->key_header, sizeof r->key_header, value + strlen(header)));
}

static bool read_retry(struct route *r, const char *value)
{
    static const char *const names[] = {[ROUTE_RETRY_SAFE] = "safe",
                                        [ROUTE_RETRY_UNSENT] = "unsent",
                                        [ROUTE_RETRY_IDEMPOTENT] = "idempotent"};

    for (r->retry = 0; r->retry < ARRAY_LEN(names); r->retry++)
        if (strcmp(value, names[r->retry]) == 0) return true;
    return false;
}

static const char *read_switch(const char *value, bool *out)
{
    return value_switch(value, out) ? NULL
                                    : "tls=, backend-tls=, send-proxy= and failover= are on or off";
}

static const char *read_option(struct route_draft *d, const char *name, const char *value)
{
    struct route *r = &d->route;
    bool is_http = r->protocol == ROUTE_HTTP;

    d->sets_tls |= strcmp(name, "tls") == 0;
    d->sets_backend_tls |= strcmp(name, "backend-tls") == 0;
    if (strcmp(name, "tls") == 0) return read_switch(value, &r->has_tls);
    if (strcmp(name, "backend-tls") == 0) return read_switch(value, &r->has_backend_tls);
    if (strcmp(name, "send-proxy") == 0) return read_switch(value, &r->sends_header);
    if (strcmp(name, "failover") == 0 && r->protocol == ROUTE_RESP)
        return read_switch(value, &r->fails_over);
    if (strcmp(name, "balance") == 0)
        return read_balance(r, value) ? NULL
                                      : "balance= is latency, round-robin, least or hash:client, "
                                        "and for HTTP also hash:path or hash:header:NAME";
    if (strcmp(name, "timeout") == 0)
        return value_duration(value, &r->timeout) && r->timeout <= 365 * 86400 * NANOS_SEC
                   ? NULL
                   : "timeout= is a duration such as 30s, or 0s for none";
    if (strcmp(name, "retry") == 0 && is_http)
        return read_retry(r, value) ? NULL : "retry= is safe, unsent or idempotent";
    if (strcmp(name, "host") == 0 && is_http)
        return copy_text(r->match_host, sizeof r->match_host, value) && http_is_token(str_of(value))
                   ? NULL
                   : "host= is a host name without a port";
    if (strcmp(name, "prefix") == 0 && is_http)
        return value[0] == '/' && copy_text(r->match_prefix, sizeof r->match_prefix, value)
                   ? NULL
                   : "prefix= is a path of at most 255 bytes that begins with /";
    return "this kind of route has no such option";
}

/* A TCP route passes TLS through, unless it ends TLS itself. */
static const char *settle_tls(struct route_draft *d, struct route_defaults defaults)
{
    struct route *r = &d->route;
    bool is_to_secure_nodes = defaults.cluster_has_tls && service_is_of_nodes(str_of(r->service));

    if (!d->sets_tls) r->has_tls = defaults.has_certificate && r->protocol != ROUTE_TCP;
    if (!d->sets_backend_tls)
        r->has_backend_tls = is_to_secure_nodes && (r->protocol != ROUTE_TCP || r->has_tls);
    if (r->has_tls && !defaults.has_certificate) return "tls=on needs --cert and --key";
    if (r->has_backend_tls && !r->has_tls && !d->sets_tls && !host_is_loopback(r->host))
        return "the backends use TLS but the clients would not; give --cert and --key, or tls=off";
    return NULL;
}

static const char *route_parse(const char *text, enum route_protocol protocol,
                               struct route_defaults defaults, struct route *out)
{
    struct route_draft d = {.route = {.protocol = protocol,
                                      .timeout = protocol == ROUTE_HTTP ? HTTP_TIMEOUT : 0,
                                      .fails_over = true}};
    char copy[2048], *rest = copy;

    if (!copy_text(copy, sizeof copy, text)) return "the route is empty or too long";
    if (!listen_address_parse(strsep(&rest, "="), d.route.host, &d.route.port))
        return "the address must be HOST:PORT or :PORT";
    if (protocol == ROUTE_DNS) {
        *out = d.route;
        return rest ? "--dns takes only an address" : NULL;
    }
    const char *service = strsep(&rest, ",");
    if (!service || !service_name_is_valid(str_of(service)))
        return "the address needs =SERVICE, a name of up to 62 small letters, digits and hyphens";
    snprintf(d.route.service, sizeof d.route.service, "%s", service);
    for (char *value; (value = strsep(&rest, ","));) {
        const char *name = strsep(&value, "=");
        const char *problem = value ? read_option(&d, name, value) : "an option is NAME=VALUE";
        if (problem) return problem;
    }
    const char *problem = settle_tls(&d, defaults);
    *out = d.route;
    return problem;
}

static const char *route_conflict(const struct route *a, const struct route *b)
{
    if (!route_shares_address(a, b)) return NULL;
    if (a->protocol != ROUTE_HTTP || b->protocol != ROUTE_HTTP)
        return "only HTTP routes can share an address";
    if (a->has_tls != b->has_tls) return "routes that share an address need the same tls=";
    bool is_same = str_is_word(str_of(a->match_host), b->match_host) &&
                   strcmp(a->match_prefix, b->match_prefix) == 0;
    return is_same ? "routes that share an address must differ in host= or prefix=" : NULL;
}

const char *route_append(const char *text, enum route_protocol protocol,
                         struct route_defaults defaults, struct route *all, u32 count)
{
    const char *problem = route_parse(text, protocol, defaults, &all[count]);

    for (u32 i = 0; i < count && !problem; i++) problem = route_conflict(&all[i], &all[count]);
    return problem;
}

/* ---- the cluster ---- */

void cluster_access_from(const struct http_place *seeds, u32 count, struct buf *authorization,
                         struct cluster_access *access, struct env_tls_options *tls)
{
    who_ask();
    who_put(authorization);
    *access = (struct cluster_access){.seed_count = count,
                                      .by_tls = place_wants_tls(seeds, &tls->stranger_files),
                                      .user = str_of(who_name()),
                                      .password = str_of(who_password() ? who_password() : ""),
                                      .authorization = buf_str(authorization)};
    tls->strangers = access->by_tls;
    for (u32 i = 0; i < count; i++)
        address_print(access->seeds[i], sizeof access->seeds[i], seeds[i].host, seeds[i].port);
}
