#include "cli/start/node_settings.h"

#include "model/core/topics.h"
#include "base/assert.h"
#include "cli/start/announce.h"
#include "cli/common/commands.h"
#include "cli/start/listener_settings.h"
#include "cli/start/jwt_settings.h"
#include "cli/start/processors.h"
#include "cli/start/secret_file.h"
#include "cli/common/values.h"
#include "server/self/address.h"
#include "server/self/rack.h"
#include "storage/wal/wal.h"
#include "cli/common/read_file.h"
#include "wire/http/message.h"

#include <ctype.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static bool seeds_from(const char *join, struct node_config *c, char *problem, size_t size)
{
    str rest = str_of(join);

    while (rest.len) {
        size_t end = 0;
        while (end < rest.len && rest.at[end] != ',') end++;
        struct node_member *m = &c->seeds[c->seed_count];
        if (c->seed_count == NODE_SEEDS_MAX ||
            !address_parse(str_from(rest.at, end), m->host, &m->peer_port)) {
            snprintf(problem, size,
                     "--join %s: give the peer addresses of up to %d members, as HOST:PORT,HOST:PORT",
                     join, NODE_SEEDS_MAX);
            return false;
        }
        c->seed_count++;
        end += end < rest.len;
        rest = str_from(rest.at + end, rest.len - end);
    }
    return true;
}

static bool members_from(const struct settings *s, struct node_config *c, char *problem,
                         size_t size)
{
    const char *peers = settings_text(s, SET_PEERS), *why;
    u64 self = settings_is_set(s, SET_NODE) ? settings_number(s, SET_NODE) : 0;
    bool found = false;

    if (settings_text(s, SET_JOIN)) {
        if (!peers && !self) return seeds_from(settings_text(s, SET_JOIN), c, problem, size);
        snprintf(problem, size,
                 "with --join, the cluster assigns this node's id and members: remove --node and --peers");
        return false;
    }
    if (!peers) {
        if (self > 1) {
            snprintf(problem, size,
                     "--node %lu: a node id other than 1 needs the list of members in --peers",
                     self);
            return false;
        }
        if (settings_is_set(s, SET_CLUSTER_ID)) c->self = (node_id)self; /* for a lost `identity` */
        return true; /* a bare start founds a cluster of one */
    }
    bool ok = value_peers(peers, c->members, &c->member_count, &why);
    assert(ok); /* checked while reading */
    c->self = (node_id)self;
    if (self == 0) {
        snprintf(problem, size, "--peers needs --node, to say which member this node is");
        return false;
    }
    for (u32 i = 0; i < c->member_count; i++) {
        if (c->members[i].id != c->self) continue;
        found = true;
        snprintf(c->host, sizeof c->host, "%s", c->members[i].host);
        c->peer_port = c->members[i].peer_port;
    }
    if (!found) snprintf(problem, size, "--node %lu is not among --peers %s", self, peers);
    return found;
}

static u16 port_of(const struct settings *s, enum setting_id id)
{
    return settings_is_set(s, id) ? (u16)settings_number(s, id) : 0;
}

static bool announced_from(const struct settings *s, struct node_config *c, char *problem, size_t size)
{
    const char *given = settings_text(s, SET_ANNOUNCE);
    str host = str_of(given ? given : "");

    c->announce_redis_port = port_of(s, SET_ANNOUNCE_REDIS_PORT);
    c->announce_peer_port = port_of(s, SET_ANNOUNCE_PEER_PORT);
    c->announce_admin_port = port_of(s, SET_ANNOUNCE_ADMIN_PORT);
    c->announce_kafka_port = port_of(s, SET_ANNOUNCE_KAFKA_PORT);
    if (!given) {
        c->announce_is_guess = host_is_any(c->host);
        if (c->announce_is_guess) announce_guess(c->host, c->seed_count ? c->seeds : NULL, c->announce);
        return true;
    }
    if (host.len > 2 && host.at[0] == '[' && host.at[host.len - 1] == ']') host = str_from(host.at + 1, host.len - 2);
    snprintf(c->announce, sizeof c->announce, "%.*s", STR_ARG(host));
    bool is_ascii = true; /* the cluster map takes no other address */
    for (size_t i = 0; i < host.len; i++) is_ascii &= host.at[i] > ' ' && host.at[i] < 127;
    if (is_ascii && host.len && host.len < sizeof c->announce && !host_is_any(c->announce) && !strpbrk(c->announce, " /[]")) return true;
    snprintf(problem, size, "--announce %s: give one host name or address, without a port", given);
    return false;
}

static bool addresses_from(const struct settings *s, struct node_config *c, char *problem,
                           size_t size)
{
    const char *host = settings_text(s, SET_HOST);

    if (host && strlen(host) >= sizeof c->host) {
        snprintf(problem, size, "--host %s is too long", host);
        return false;
    }
    if (host) snprintf(c->host, sizeof c->host, "%s", host);
    c->redis_port = (u16)settings_number(s, SET_REDIS_PORT);
    c->admin_port = (u16)settings_number(s, SET_ADMIN_PORT);
    if (settings_is_set(s, SET_PEER_PORT)) c->peer_port = (u16)settings_number(s, SET_PEER_PORT);
    if (c->redis_port != c->admin_port && c->redis_port != c->peer_port &&
        c->admin_port != c->peer_port)
        return announced_from(s, c, problem, size);
    snprintf(problem, size,
             "--redis-port %u, --peer-port %u and --admin-port %u must be three different ports",
             c->redis_port, c->peer_port, c->admin_port);
    return false;
}

/* The lease is shorter than the shortest election by a bound on clock drift; both keep the ratio of
 * the defaults, so that one knob cannot make leases unsafe. */
static bool timing_from(const struct settings *s, struct node_config *c, char *problem, size_t size)
{
    c->request_timeout = settings_duration(s, SET_REQUEST_TIMEOUT);
    c->entry_time_max = settings_duration(s, SET_ENTRY_TIME);
    if (settings_is_set(s, SET_ELECTION_TIMEOUT)) {
        nanos asked = settings_duration(s, SET_ELECTION_TIMEOUT), usual = c->election_timeout_min;
        assert(usual > 0);
        c->election_timeout_max = (nanos)((unsigned __int128)c->election_timeout_max * asked /
                                          usual);
        c->lease = (nanos)((unsigned __int128)c->lease * asked / usual);
        c->heartbeat_every = (nanos)((unsigned __int128)c->heartbeat_every * asked / usual);
        c->election_timeout_min = asked;
    }
    if (settings_is_set(s, SET_HEARTBEAT)) c->heartbeat_every = settings_duration(s, SET_HEARTBEAT);
    c->clock_offset_max = settings_duration(s, SET_MAX_OFFSET);
    if (c->heartbeat_every * 3 <= c->election_timeout_min) return true;
    snprintf(problem, size,
             "--heartbeat %lums is too slow for --election-timeout %lums: a follower must get three heartbeats per election timeout",
             c->heartbeat_every / NANOS_MS, c->election_timeout_min / NANOS_MS);
    return false;
}

/* An entry is in one file of the log. */
static bool log_holds_values(const struct node_config *c, char *problem, size_t size)
{
    u64 enough = MIB;

    if (wal_segment_holds(c->wal_segment_bytes, node_frame_bytes_max(c))) return true;
    while (!wal_segment_holds(enough, node_frame_bytes_max(c))) enough *= 2;
    snprintf(problem, size,
             "--wal-segment %luKB is too small for --value-max %luKB: take --wal-segment %luMB, or a smaller --value-max",
             c->wal_segment_bytes / KIB, c->value_bytes_max / KIB, enough / MIB);
    return false;
}

static bool add_header(char *line, struct buf *out)
{
    char *name = strsep(&line, ":");

    if (!line || !http_is_token(str_of(name)) || !http_is_field_value(str_of(line))) return false;
    buf_printf(out, "%s:%s\n", name, line + strspn(line, " \t"));
    return true;
}

/* The message quotes no line, because the lines have secrets. */
static bool trace_headers_from(const char *path, struct trace_collector *to, char *problem, size_t size)
{
    struct buf text = {0}, lines = {0};
    bool is_read = read_file(path, sizeof to->headers - 2, &text), is_valid = is_read;

    buf_append_u8(&text, 0);
    if (str_begins(buf_str(&text), STR("\xef\xbb\xbf"))) buf_consume(&text, 3);
    for (char *rest = (char *)buf_bytes(&text), *line; is_valid && (line = strsep(&rest, "\r\n"));)
        is_valid = !line[0] || add_header(line, &lines);
    if (is_valid)
        mem_copy(to->headers, buf_bytes(&lines), lines.len);
    else
        snprintf(problem, size, "--trace-headers-file %s: %s", path,
                 is_read ? "each line must be NAME: VALUE" : "give a readable file of less than 4 KiB");
    buf_done(&text);
    buf_done(&lines);
    return is_valid;
}

/* http://HOST:PORT or https://..., and a path other than the usual one. */
static bool traces_from(const struct settings *s, struct node_config *c, char *problem, size_t size)
{
    const char *to = settings_text(s, SET_TRACE_TO), *share = settings_text(s, SET_TRACE_SAMPLE);
    u64 millionths;

    if (!value_percent(share, 100000000, &millionths)) {
        snprintf(problem, size, "--trace-sample %s is not a percentage like 0.1%%", share);
        return false;
    }
    c->traces.millionths = (u32)(millionths / 100);
    const char *headers = settings_text(s, SET_TRACE_HEADERS_FILE);
    if (headers && !trace_headers_from(headers, &c->traces, problem, size)) return false;
    if (!to) return true;
    c->traces.by_tls = str_begins(str_of(to), STR("https://"));
    const char *at = c->traces.by_tls || str_begins(str_of(to), STR("http://")) ? strchr(to, ':') + strlen("://") : "";
    const char *path = strchrnul(at, '/');
    char place[NODE_HOST_MAX + 8];
    snprintf(place, sizeof place, "%.*s", (int)(path - at), at);
    snprintf(c->traces.path, sizeof c->traces.path, "%s", path[0] && path[1] ? path : "/v1/traces");
    if ((size_t)(path - at) < sizeof place && strlen(path) < sizeof c->traces.path && !strpbrk(path, " \r\n") &&
        value_host_port(place, c->traces.host, &c->traces.port))
        return true;
    snprintf(problem, size, "--trace-to %s: give the collector's http://HOST:PORT, like http://127.0.0.1:4318", to);
    return false;
}

static bool log_topic_from(const struct settings *s, struct node_config *c, char *problem, size_t size)
{
    const char *name = settings_text(s, SET_LOG_TOPIC);

    if (!name) return true;
    snprintf(c->log_topic, sizeof c->log_topic, "%s", name);
    if (core_topic_name_is_valid(str_of(name))) return true;
    snprintf(problem, size, "--log-topic: a topic's name has 1 to 249 letters, digits, '.', '_' and '-'");
    return false;
}

/* HOST:PORT,HOST:PORT */
static bool allow_list_from(const char *all, const char *flag, char *out, size_t out_size, char *problem, size_t size)
{
    const char *at = all ? all : "";
    char place[NODE_HOST_MAX + 8], host[NODE_HOST_MAX];
    u16 port;

    for (size_t len; *at; at += len + (at[len] == ',')) {
        len = strcspn(at, ",");
        snprintf(place, sizeof place, "%.*s", (int)size_min(len, sizeof place), at);
        if (len < sizeof place && value_host_port(place, host, &port)) continue;
        snprintf(problem, size, "%s %s: give addresses like 10.0.0.7:8080,pay.internal:80", flag, all);
        return false;
    }
    if (all && strlen(all) >= out_size) {
        snprintf(problem, size, "%s is longer than %zu bytes", flag, out_size);
        return false;
    }
    snprintf(out, out_size, "%s", all ? all : "");
    return true;
}

/* The node opens files relative to its own directory, so it gets an absolute path. */
static bool link_credentials_from(const char *dir, struct node_config *c, char *problem, size_t size)
{
    char path[PATH_MAX];

    if (!dir) return true;
    if (realpath(dir, path) && strlen(path) < sizeof c->link_credentials) {
        mem_copy(c->link_credentials, path, strlen(path) + 1);
        return true;
    }
    snprintf(problem, size, "--link-credentials %s: give an existing directory with a path of at most %zu bytes", dir,
             sizeof c->link_credentials - 1);
    return false;
}

static bool allow_lists_from(const struct settings *s, struct node_config *c, char *problem, size_t size)
{
    return allow_list_from(settings_text(s, SET_SAGA_HTTP), "--saga-http", c->saga_http, sizeof c->saga_http, problem, size) &&
           allow_list_from(settings_text(s, SET_ORIGIN_HTTP), "--origin-http", c->origin_http, sizeof c->origin_http, problem, size) &&
           allow_list_from(settings_text(s, SET_LINK_TO), "--link-to", c->link_to, sizeof c->link_to, problem, size) &&
           link_credentials_from(settings_text(s, SET_LINK_CREDENTIALS), c, problem, size);
}

/* A rack is in a datacentre: the map knows it as NAME/LABEL. */
static bool rack_from(const struct settings *s, struct node_config *c, char *problem, size_t size)
{
    const char *rack = settings_text(s, SET_RACK), *datacentre = settings_text(s, SET_DATACENTRE);

    if (datacentre && (!datacentre[0] || strchr(datacentre, '/'))) {
        snprintf(problem, size, "--datacentre %s: the name must not be empty or contain '/'", datacentre);
        return false;
    }
    struct buf stored = {0};
    bool is_text = !datacentre || rack_encode(str_of(datacentre), &stored);
    if (datacentre) buf_append_u8(&stored, '/');
    is_text = is_text && (!rack || rack_encode(str_of(rack), &stored));
    bool fits = stored.len < sizeof c->rack;
    if (is_text && fits && stored.len) snprintf(c->rack, sizeof c->rack, "%.*s", STR_ARG(buf_str(&stored)));
    buf_done(&stored);
    if (is_text && fits) return true;
    if (!is_text)
        snprintf(problem, size, "--rack and --datacentre take UTF-8 text without control characters");
    else
        snprintf(problem, size, "%s%s%s%s are longer than %d bytes; a space and each byte outside ASCII count as three",
                 datacentre ? "--datacentre " : "--rack ", datacentre ? datacentre : rack,
                 datacentre && rack ? " --rack " : "", datacentre && rack ? rack : "", NODE_RACK_MAX - 1);
    return false;
}

static bool redis_version_from(const struct settings *s, struct node_config *c, char *problem, size_t size)
{
    const char *text = settings_text(s, SET_REDIS_VERSION);
    unsigned major, minor, patch;
    int end = 0;

    bool is_one = isdigit((u8)text[0]) && sscanf(text, "%2u.%2u.%3u%n", &major, &minor, &patch, &end) == 3 && !text[end];
    if (is_one)
        snprintf(c->redis_version, sizeof c->redis_version, "%u.%u.%u", major, minor, patch);
    else
        snprintf(problem, size, "--redis-version %s: give a version like 7.4.0", text);
    return is_one;
}

static bool unix_socket_from(const struct settings *s, struct node_config *c, char *problem, size_t size)
{
    const char *path = settings_text(s, SET_UNIX_SOCKET), *mode = settings_text(s, SET_UNIX_SOCKET_MODE);
    size_t digits = strspn(mode, "01234567");

    c->unix_socket_mode = (u32)strtoul(mode, NULL, 8);
    if (!digits || digits > 4 || mode[digits] || c->unix_socket_mode > 0777) {
        snprintf(problem, size, "--unix-socket-mode %s: give octal permissions, like 660", mode);
        return false;
    }
    if (path && strlen(path) >= sizeof c->unix_socket) {
        snprintf(problem, size, "--unix-socket: the path of a socket has at most %zu bytes", sizeof c->unix_socket - 1);
        return false;
    }
    if (path) snprintf(c->unix_socket, sizeof c->unix_socket, "%s", path);
    return true;
}

/* Clients split an announcement at its spaces, so a name has none. */
static bool sentinel_from(const struct settings *s, struct node_config *c, char *problem, size_t size)
{
    const char *names = settings_text(s, SET_SENTINEL_MASTER);

    if (settings_is_set(s, SET_SENTINEL_PORT)) c->sentinel_port = (u16)settings_number(s, SET_SENTINEL_PORT);
    c->sentinel_anonymous = settings_switch(s, SET_SENTINEL_ANONYMOUS);
    if (!names) return true;
    size_t len = strlen(names);
    bool has_empty = !len || names[0] == ',' || names[len - 1] == ',' || strstr(names, ",,");
    if (has_empty || len >= sizeof c->sentinel_masters || strpbrk(names, " \t\r\n")) {
        snprintf(problem, size, "--sentinel-master: give names without spaces, separated by commas, %zu bytes at most",
                 sizeof c->sentinel_masters - 1);
        return false;
    }
    snprintf(c->sentinel_masters, sizeof c->sentinel_masters, "%s", names);
    return true;
}

bool trusted_proxies_from(const struct settings *s, struct ip_networks *out, char *problem, size_t size)
{
    const char *text = settings_text(s, SET_TRUSTED_PROXIES);

    if (ip_networks_parse(str_of(text ? text : ""), out)) return true;
    snprintf(problem, size, "--trusted-proxies %s: give up to %d addresses or networks like 10.0.0.7,10.1.0.0/16", text, IP_NETWORKS_MAX);
    return false;
}

bool node_config_from(const struct settings *s, struct node_config *c, char *problem, size_t size)
{
    const char *cluster_id = settings_text(s, SET_CLUSTER_ID);

    node_config_defaults(c);
    if (!members_from(s, c, problem, size) || !addresses_from(s, c, problem, size) ||
        !timing_from(s, c, problem, size) || !traces_from(s, c, problem, size) || !log_topic_from(s, c, problem, size) ||
        !allow_lists_from(s, c, problem, size) ||
        !secret_settings_from(s, c, problem, size) || !jwt_settings_from(s, c, problem, size))
        return false;
    c->any_node_changes_users = strcmp(settings_text(s, SET_USER_CHANGES), "any") == 0;
    c->anonymous_users.redis = settings_text(s, SET_REDIS_ANONYMOUS_USER);
    c->anonymous_users.etcd = settings_text(s, SET_ETCD_ANONYMOUS_USER);
    c->anonymous_users.kafka = settings_text(s, SET_KAFKA_ANONYMOUS_USER);
    c->anonymous_users.s3 = settings_text(s, SET_S3_ANONYMOUS_USER);
    if (!rack_from(s, c, problem, size) || !redis_version_from(s, c, problem, size)) return false;
    if (!unix_socket_from(s, c, problem, size) || !sentinel_from(s, c, problem, size)) return false;
    if (cluster_id) c->has_cluster_id = value_cluster_id(cluster_id, c->cluster_id);
    c->memory_bytes = settings_bytes(s, SET_MEMORY);
    c->is_memory_strict = settings_switch(s, SET_MEMORY_STRICT);
    c->value_bytes_max = settings_bytes(s, SET_VALUE_MAX);
    c->clients_max = (u32)settings_number(s, SET_CLIENTS_MAX);
    c->hot_key_reads = (u32)settings_number(s, SET_HOT_KEY_READS);
    c->wal_segment_bytes = settings_bytes(s, SET_WAL_SEGMENT);
    if (settings_is_set(s, SET_LOG_KEEP)) c->log_bytes_max = settings_bytes(s, SET_LOG_KEEP);
    if (settings_is_set(s, SET_CHECKPOINT_DIRTY))
        c->checkpoint_dirty_bytes = settings_bytes(s, SET_CHECKPOINT_DIRTY);
    if (settings_is_set(s, SET_CHECKPOINT_EVERY))
        c->checkpoint_every = settings_duration(s, SET_CHECKPOINT_EVERY);
    c->history_interval = settings_duration(s, SET_HISTORY_INTERVAL);
    c->processors = processors_share();
    c->debug_commands = settings_switch(s, SET_DEBUG_COMMANDS);
    c->pid = (u64)getpid();
    c->version = QUORATE_VERSION;
    if (c->wal_segment_bytes & (c->wal_segment_bytes - 1)) {
        snprintf(problem, size, "--wal-segment %s is not a power of two; use a size like 64MB",
                 settings_text(s, SET_WAL_SEGMENT));
        return false;
    }
    return etcd_settings_from(s, c, problem, size) && kafka_settings_from(s, c, problem, size) &&
           s3_settings_from(s, c, problem, size) &&
           log_holds_values(c, problem, size);
}

const char *node_dir(const struct settings *s)
{
    return settings_text(s, SET_DIR) ? settings_text(s, SET_DIR) : "quorate-data";
}

bool node_dir_holds(const struct settings *s, const char *path)
{
    const char *dir = node_dir(s), *slash = path ? strrchr(path, '/') : NULL;
    size_t len = strlen(dir);

    while (len > 1 && dir[len - 1] == '/') len--;
    return slash && str_equal(str_from(path, (size_t)(slash - path)), str_from(dir, len));
}
