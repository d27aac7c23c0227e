/* CONFIG: the parameters of Redis that clients ask for, with the values that are true here. Most
 * have one possible value; setting them to it is allowed, because many programs do at start, and
 * setting another names what is supported. remembered.h has those that change nothing. */
#include "frontend/redis/commands/acl_change.h"
#include "frontend/redis/commands/buffer_limits.h"
#include "frontend/redis/commands/cache_view.h"
#include "frontend/redis/commands/config_value.h"
#include "frontend/redis/commands/connection.h"
#include "frontend/redis/commands/introspect.h"
#include "frontend/redis/commands/keyspace_settings.h"
#include "frontend/redis/dispatch.h"
#include "frontend/redis/long_call.h"
#include "frontend/redis/version.h"

struct parameter {
    const char *name;
    const char *fixed; /* its only value, ... */
    bool is_immutable; /* ... which in Redis nobody can set, either */
    const char *(*get_text)(const struct redis_door *d);
    /* A text that can be set: false, if it is no such value; the error is written. `d` NULL: it is only tried. */
    bool (*set_text)(struct redis_door *d, struct resp_writer *w, str value);
    i64 (*get)(const struct redis_door *d);
    void (*set)(struct redis_door *d, i64 value); /* NULL: can not be changed */
    struct config_form form;
};

static i64 get_port(const struct redis_door *d) { return redis_door_port(d); }
static i64 get_bulk_max(const struct redis_door *d) { return (i64)d->config->value_bytes_max; }
static i64 get_request_max(const struct redis_door *d)
{
    return (i64)(d->config->value_bytes_max + REQUEST_ROOM_BYTES);
}
static i64 get_databases(const struct redis_door *d) { return (void)d, KV_DATABASES; }
static const char *get_bind(const struct redis_door *d) { return d->config->host; }

static const char *get_unix_socket(const struct redis_door *d) { return d->config->unix_socket; }

/* Only a hash is stored. A tool that sets back what it has read must not remove the password. */
#define HIDDEN_PASSWORD "(hidden)"

static const char *get_password(const struct redis_door *d)
{
    return redis_default_has_password(d) ? HIDDEN_PASSWORD : "";
}

static const char *get_cluster_enabled(const struct redis_door *d)
{
    return routes_map(d->routes) ? "yes" : "no";
}

static i64 get_clients_max(const struct redis_door *d) { return d->admission->count_max; }
static void set_clients_max(struct redis_door *d, i64 value) { admission_set_count_max(d->admission, (u32)value); }

static i64 get_idle_max(const struct redis_door *d)
{
    return (i64)(d->clients.idle_max / NANOS_SEC);
}
static void set_idle_max(struct redis_door *d, i64 value)
{
    d->clients.idle_max = (nanos)value * NANOS_SEC;
    admission_wake_at(d->admission, d->self->now);
}

static i64 get_slower_than(const struct redis_door *d)
{
    return d->slow_log.slower_than == UINT64_MAX ? -1 : (i64)d->slow_log.slower_than;
}
static void set_slower_than(struct redis_door *d, i64 value)
{
    d->slow_log.slower_than = value < 0 ? UINT64_MAX : (u64)value;
}

static i64 get_slow_log_max(const struct redis_door *d) { return d->slow_log.max; }
static void set_slow_log_max(struct redis_door *d, i64 value)
{
    redis_slow_log_limit(&d->slow_log, (u32)value);
}

static i64 get_latency_threshold(const struct redis_door *d) { return (i64)d->events.threshold_ms; }
static void set_latency_threshold(struct redis_door *d, i64 value)
{
    d->events.threshold_ms = (u64)value;
}

static i64 get_tracking(const struct redis_door *d) { return !d->calls.untimed; }
static void set_tracking(struct redis_door *d, i64 value) { redis_calls_time(&d->calls, value); }

static const char *get_percentiles(const struct redis_door *d) { return d->calls.percentiles.text; }
static bool set_percentiles(struct redis_door *d, struct resp_writer *w, str value)
{
    struct percentiles p;
    const char *problem = redis_percentiles_read(value, &p);

    if (problem) config_value_refuse(w, "latency-tracking-info-percentiles", problem);
    if (!problem && d) d->calls.percentiles = p;
    return !problem;
}

static const char *get_save_points(const struct redis_door *d) { return d->remembered.save_points; }
static bool set_save_points(struct redis_door *d, struct resp_writer *w, str value)
{
    char points[SAVE_POINTS_BYTES];

    bool good = remembered_read_save_points(value, points);
    if (!good) config_value_refuse(w, "save", "Invalid save parameters");
    if (good && d) memcpy(d->remembered.save_points, points, sizeof points);
    return good;
}

static i64 get_copies_max(const struct redis_door *d) { return (i64)d->tracking.keys_max; }
static void set_copies_max(struct redis_door *d, i64 value)
{
    d->tracking.keys_max = value ? (u64)value
                                 : UINT64_MAX; /* 0: as many as there are, as in Redis */
}

/* What connections may hold is a part of the node's memory (`quorate limits`). */
static const char *get_clients_memory(const struct redis_door *d) { return (void)d, "0"; }
static bool set_clients_memory(struct redis_door *d, struct resp_writer *w, str value)
{
    const char *problem = "only '0' is supported here";
    bool is_share = value.len && value.at[value.len - 1] == '%';
    i64 number;

    if (is_share ? !str_to_i64(str_from(value.at, value.len - 1), &number) || number < 0
                 : !str_to_bytes(value, &number))
        problem = "argument must be a memory or percent value";
    else if (is_share && number > 100)
        problem = "percentage argument must be less or equal to 100";
    else if (number == 0)
        return true;
    (void)d;
    config_value_refuse(w, "maxmemory-clients", problem);
    return false;
}

#define FIXED(value)     .fixed = value
#define IMMUTABLE(value) .fixed = value, .is_immutable = true
#define YES_NO                                                                                     \
    {                                                                                              \
        CONFIG_YES_NO, 0, 1                                                                        \
    }
#define NUMBER(min, max)                                                                           \
    {                                                                                              \
        CONFIG_NUMBER, min, max                                                                    \
    }

static i64 get_acl_log_max(const struct redis_door *d) { return d->acl_log.max; }
static void set_acl_log_max(struct redis_door *d, i64 value)
{
    acl_log_limit(&d->acl_log, (u32)value);
}

static const struct parameter parameters[] = {
    {"acllog-max-len", .get = get_acl_log_max, .set = set_acl_log_max, .form = NUMBER(0, 10000)},
    {"activedefrag", FIXED("no")},
    {"appendfsync", FIXED("always")},
    {"appendonly", FIXED("yes")},
    {"bind", .get_text = get_bind},
    {"client-output-buffer-limit", .get_text = redis_buffer_limits_text,
     .set_text = redis_buffer_limits_set},
    {"client-query-buffer-limit", .get = get_request_max},
    {"cluster-enabled", .get_text = get_cluster_enabled, .is_immutable = true},
    {"daemonize", IMMUTABLE("no")},
    {"databases", .get = get_databases, .is_immutable = true},
    {"dbfilename", FIXED("")},
    {"dir", FIXED(".")},
    {"hz", FIXED("10")},
    {"io-threads", IMMUTABLE("1")},
    {"latency-monitor-threshold", .get = get_latency_threshold, .set = set_latency_threshold,
     .form = NUMBER(0, INT64_MAX)},
    {"latency-tracking", .get = get_tracking, .set = set_tracking, .form = YES_NO},
    {"latency-tracking-info-percentiles", .get_text = get_percentiles, .set_text = set_percentiles},
    {"logfile", IMMUTABLE("")},
    {"maxclients", .get = get_clients_max, .set = set_clients_max, .form = NUMBER(1, 0)},
    {"maxmemory", .fixed = NULL},
    {"maxmemory-clients", .get_text = get_clients_memory, .set_text = set_clients_memory},
    {"maxmemory-policy", .fixed = NULL},
    {"maxmemory-samples", .fixed = NULL},
    {"min-replicas-to-write", FIXED("0")},
    {"min-slaves-to-write", FIXED("0")},
    {"notify-keyspace-events", .fixed = NULL},
    {"port", .get = get_port},
    {"proto-max-bulk-len", .get = get_bulk_max},
    {"replica-read-only", FIXED("yes")},
    {"replicaof", IMMUTABLE("")},
    {"requirepass", .get_text = get_password}, /* set by changes_password */
    {"save", .get_text = get_save_points, .set_text = set_save_points},
    {"slave-read-only", FIXED("yes")},
    {"slaveof", IMMUTABLE("")},
    {"slowlog-log-slower-than", .get = get_slower_than, .set = set_slower_than,
     .form = NUMBER(-1, INT64_MAX)},
    {"slowlog-max-len", .get = get_slow_log_max, .set = set_slow_log_max,
     .form = NUMBER(0, 1000000)},
    {"stream-node-max-bytes", .fixed = NULL},
    {"stream-node-max-entries", .fixed = NULL},
    {"tcp-keepalive", FIXED("60")},
    {"timeout", .get = get_idle_max, .set = set_idle_max, .form = NUMBER(0, INT32_MAX)},
    {"tracking-table-max-keys", .get = get_copies_max, .set = set_copies_max,
     .form = NUMBER(0, INT64_MAX)},
    {"unixsocket", .get_text = get_unix_socket, .is_immutable = true},
};

/* Those of the connection's keyspace; 0: it is none. */
static enum core_keyspace_setting setting_of(const struct parameter *p)
{
    static const struct {
        const char *name;
        enum core_keyspace_setting setting;
    } rows[] = {{"maxmemory", CORE_MAXMEMORY},
                {"maxmemory-policy", CORE_POLICY},
                {"maxmemory-samples", CORE_SAMPLES},
                {"notify-keyspace-events", CORE_NOTIFY},
                {"stream-node-max-bytes", CORE_STREAM_NODE_BYTES},
                {"stream-node-max-entries", CORE_STREAM_NODE_ENTRIES}};

    for (size_t i = 0; i < ARRAY_LEN(rows); i++)
        if (!strcmp(p->name, rows[i].name)) return rows[i].setting;
    return 0;
}

enum { VALUE_MAX = BUFFER_LIMITS_TEXT_MAX };
#define DAY_MS ((u64)86400000)

static str value_of(const struct call *call, const struct parameter *p, u8 out[VALUE_MAX])
{
    const struct redis_door *d = call->door;
    enum core_keyspace_setting setting = setting_of(p);

    if (setting) return redis_keyspace_setting(call, setting, out, VALUE_MAX);
    if (p->fixed) return str_of(p->fixed);
    if (p->get_text) return str_of(p->get_text(d));
    return str_from(out, config_value_format(p->form, p->get(d), out));
}

/* Never more clients than the process was started for: its open files were counted for that. */
static struct config_form form_of(const struct redis_door *d, const struct parameter *p)
{
    struct config_form form = p->form;

    if (form.max < form.min) form.max = d->config->clients_max;
    return form;
}

/* Those of the table above, then those that are only remembered. */
static const char *name_at(u32 i)
{
    return i < ARRAY_LEN(parameters) ? parameters[i].name
                                     : remembered_name(i - (u32)ARRAY_LEN(parameters));
}

static bool is_in_version(const struct call *call, u32 i)
{
    return i < ARRAY_LEN(parameters) || remembered_since(i - (u32)ARRAY_LEN(parameters)) <= redis_version(call->door);
}

static str value_at(const struct call *call, u32 i, u8 out[VALUE_MAX])
{
    if (i < ARRAY_LEN(parameters)) return value_of(call, &parameters[i], out);
    return str_from(out, remembered_format(&call->door->remembered, i - (u32)ARRAY_LEN(parameters), out));
}

/* Its place; false: there is none of that name. */
static bool find(str name, u32 *i)
{
    for (*i = 0; name_at(*i); ++*i)
        if (str_is_word(name, name_at(*i))) return true;
    return false;
}

/* --- CONFIG GET --- */

static bool is_pattern(str s)
{
    return s.len &&
           (memchr(s.at, '*', s.len) || memchr(s.at, '?', s.len) || memchr(s.at, '[', s.len));
}

/* Which argument asks for this parameter first? 0: none. */
static u32 asked_by(const struct call *call, const char *name)
{
    for (u32 i = 2; i < call->argc && redis_long_call_step(call); i++) {
        str arg = call->argv[i];
        bool hit = is_pattern(arg) ? redis_glob_matches_name(arg, name) : str_is_word(arg, name);
        if (hit) return i;
    }
    return 0;
}

void door_config_get(struct call *call)
{
    u8 value[VALUE_MAX];
    u32 count = 0;

    if (redis_long_call_defers(call, call->argc)) return;
    for (u32 i = 0; name_at(i); i++) count += is_in_version(call, i) && asked_by(call, name_at(i));
    resp_map(&call->w, count);
    for (u32 i = 0; name_at(i); i++) {
        u32 by = asked_by(call, name_at(i));
        if (!by || !is_in_version(call, i)) continue;
        /* Redis spells a plainly named parameter as the client did */
        if (is_pattern(call->argv[by]))
            resp_bulk_text(&call->w, name_at(i));
        else
            resp_bulk(&call->w, call->argv[by]);
        resp_bulk(&call->w, value_at(call, i, value));
    }
}

bool redis_config_is_of_keyspace(const struct redis_command *cmd, const str *argv, u32 argc)
{
    u32 at;

    if (cmd->serve == door_config_get) return true;
    if (cmd->serve != door_config_set) return false;
    for (u32 i = 2; i < argc; i += 2)
        if (!find(argv[i], &at) || at >= ARRAY_LEN(parameters) || !setting_of(&parameters[at]))
            return false;
    return true;
}

/* --- CONFIG SET --- */

/* The letters of events mean something else in capitals. */
static bool is_same(const struct parameter *p, str a, str b)
{
    return setting_of(p) == CORE_NOTIFY ? str_equal(a, b) : str_equal_word(a, b);
}

/* May this be set to this? Replies with the error if not. */
static bool check_value(struct call *call, str name, str value)
{
    u8 text[VALUE_MAX];
    i64 number;
    u32 at;

    bool known = find(name, &at);
    assert(known); /* check_names has said so */
    if (at >= ARRAY_LEN(parameters))
        return remembered_check(&call->w, at - (u32)ARRAY_LEN(parameters), value);
    const struct parameter *p = &parameters[at];
    str present = value_of(call, p, text);
    if (is_same(p, value, present)) return true;
    if (setting_of(p)) return redis_keyspace_setting_check(call, p->name, setting_of(p), value);
    if (p->set) return config_value_read(&call->w, p->name, form_of(call->door, p), value, &number);
    if (p->set_text) return p->set_text(NULL, &call->w, value);
    if (p->is_immutable)
        config_value_refuse(&call->w, p->name, "can't set immutable config");
    else
        resp_errorf(&call->w,
                    "ERR CONFIG SET failed (possibly related to argument '%s') - only '%.*s' is "
                    "supported here",
                    p->name, STR_ARG(present));
    return false;
}

/* After the check. */
static void set_value(struct call *call, str name, str value)
{
    struct redis_door *d = call->door;
    i64 number;
    u32 at;

    if (!find(name, &at)) return;
    if (at >= ARRAY_LEN(parameters)) {
        remembered_set(&d->remembered, at - (u32)ARRAY_LEN(parameters), value);
        node_set_busy_after(d->node,
                            u64_min((u64)remembered_busy_after(&d->remembered), DAY_MS) * NANOS_MS);
        return;
    }
    const struct parameter *p = &parameters[at];
    if (p->set && config_value_read(&call->w, p->name, form_of(d, p), value, &number))
        p->set(d, number);
    else if (p->set_text)
        p->set_text(d, &call->w, value);
}

/* Those of the keyspace that are to be others than they are. */
static u32 take_keyspace_settings(const struct call *call, struct core_setting_row *rows)
{
    u8 text[VALUE_MAX];
    u32 count = 0, at;

    for (u32 i = 2; i < call->argc; i += 2) {
        if (!find(call->argv[i], &at) || at >= ARRAY_LEN(parameters)) continue;
        enum core_keyspace_setting s = setting_of(&parameters[at]);
        str value = call->argv[i + 1];
        if (!s || is_same(&parameters[at], value, value_of(call, &parameters[at], text))) continue;
        rows[count++] = (struct core_setting_row){str_of(core_keyspace_setting_name(s)),
                                                  redis_keyspace_setting_value(s, value)};
    }
    return count;
}

/* Is every parameter known, and named once? Replies with the error if not. */
static bool check_names(struct call *call)
{
    u32 place;

    for (u32 at = 2; at < call->argc; at += 2) {
        str name = call->argv[at];
        u32 before = 2;
        if (!find(name, &place) || !is_in_version(call, place)) {
            resp_errorf(&call->w,
                        "ERR Unknown option or number of arguments for CONFIG SET - '%.*s'",
                        (int)size_min(name.len, 128), (const char *)name.at);
            return false;
        }
        while (!str_equal_word(call->argv[before], name)) before += 2;
        if (before == at) continue;
        resp_errorf(
            &call->w,
            "ERR CONFIG SET failed (possibly related to argument '%.*s') - duplicate parameter",
            STR_ARG(name));
        return false;
    }
    return true;
}

/* Where the call sets a password for the user `default`, or removes one; 0: it does neither. */
static u32 changes_password(const struct call *call)
{
    for (u32 i = 2; i < call->argc; i += 2)
        if (str_is_word(call->argv[i], "requirepass"))
            return str_equal(call->argv[i + 1], str_of(get_password(call->door))) ? 0 : i + 1;
    return 0;
}

void door_config_set(struct call *call)
{
    if (call->argc % 2) {
        resp_error(&call->w, "ERR syntax error");
        return;
    }
    if (!check_names(call)) return; /* all or nothing */
    u32 password = changes_password(call);
    if (password) {
        if (str_equal(call->argv[password], STR(HIDDEN_PASSWORD)))
            config_value_refuse(&call->w, "requirepass",
                                "this value is the placeholder for a hidden password");
        else if (call->argc == 4)
            acl_set_default_password(call, call->argv[password]);
        else
            config_value_refuse(&call->w, "requirepass", "set it in a separate CONFIG SET");
        return;
    }
    for (u32 i = 2; i < call->argc; i += 2)
        if (!check_value(call, call->argv[i], call->argv[i + 1])) return;
    struct core_setting_row rows[KEYSPACE_SETTINGS_MAX];
    u32 count = take_keyspace_settings(call, rows);
    for (u32 i = 2; i < call->argc; i += 2) set_value(call, call->argv[i], call->argv[i + 1]);
    if (count)
        redis_keyspace_settings_change(call, rows, count);
    else
        resp_simple(&call->w, "OK");
}

void door_config_resetstat(struct call *call)
{
    redis_stats_reset(call->door);
    redis_reset_cache_stats(call->door, call->client->keyspace);
    resp_simple(&call->w, "OK");
}

void door_config_rewrite(struct call *call)
{
    resp_error(&call->w, "ERR The server is running without a config file");
}
