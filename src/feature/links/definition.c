/* See definition.h. */
#include "feature/links/definition.h"

#include "feature/links/links.h"
#include "model/consumer/options.h"
#include "model/kv/redis/subscription_commands.h"
#include "wire/s3/request.h"

#include <ctype.h>
#include <stdarg.h>
#include <stdio.h>

#define URL_BYTES_MAX 2048
#define DAY           (86400 * NANOS_SEC)

void link_encode(const struct link_definition *d, struct buf *out)
{
    buf_append_u8(out, LINK_FMT);
    buf_append_u8(out, (u8)d->phase);
    buf_append_u64(out, d->token);
    buf_append_u32(out, d->cancels);
    buf_append(out, d->peer.cluster.bytes, sizeof d->peer.cluster.bytes);
    buf_append_u32(out, d->peer.keyspace);
    buf_append_str(out, d->options);
}

enum link_phase link_phase_of(const struct core_definition *d)
{
    bool is_known = d->text.len > 1 && d->text.at[1] < LINK_PHASES;

    return is_known ? (enum link_phase)d->text.at[1] : LINK_STARTING;
}

bool link_is_restored(const struct core_definition *d)
{
    return !d->owner.len && link_phase_of(d) != LINK_PREPARING;
}

bool link_sides_equal(const struct link_side *a, const struct link_side *b)
{
    return a->keyspace == b->keyspace &&
           mem_equal(a->cluster.bytes, b->cluster.bytes, sizeof a->cluster.bytes);
}

bool link_name_is_valid(str name)
{
    for (size_t i = 0; i < name.len; i++) {
        u8 byte = name.at[i];
        if (byte > 127 || !(isalnum(byte) || (i && (byte == '_' || byte == '-' || byte == '.'))))
            return false;
    }
    return name.len && name.len <= LINK_NAME_BYTES_MAX;
}

/* ---- Options ---- */

static bool has_port(str address)
{
    const u8 *colon = memrchr(address.at, ':', address.len);
    i64 port;

    return colon && colon > address.at &&
           str_to_i64(str_from(colon + 1, (size_t)(address.at + address.len - colon - 1)), &port) &&
           port > 0 && port <= UINT16_MAX;
}

/* A URL with a user is refused, because the catalogue and the audit log would show its password. */
static bool read_url(str text, struct link_url *out)
{
    *out = (struct link_url){.text = text};
    if (text.len > URL_BYTES_MAX || !http_is_one_word(text)) return false;
    out->is_bucket = option_take_prefix(&text, STR("http"));
    if (!out->is_bucket && !option_take_prefix(&text, STR("redis"))) return false;
    out->by_tls = option_take_prefix(&text, STR("s"));
    if (!option_take_prefix(&text, STR("://")) || memchr(text.at, '@', text.len)) return false;
    for (size_t from = 0, at = 0; at < text.len; at++) {
        if (text.at[at] != ',' && text.at[at] != '/') continue;
        str address = str_from(text.at + from, at - from);
        if (out->address_count == LINK_ADDRESSES_MAX || !has_port(address)) return false;
        out->addresses[out->address_count++] = address;
        from = at + 1;
        if (text.at[at] == ',') continue;
        out->keyspace = str_from(text.at + from, text.len - from);
        break;
    }
    if (out->is_bucket) return s3_is_bucket_name(out->keyspace);
    i64 database;
    return out->keyspace.len && !str_to_i64(out->keyspace, &database);
}

static bool read_from(struct link_definition *d, str value) { return read_url(value, &d->from); }

static bool read_back(struct link_definition *d, str value)
{
    return read_url(value, &d->back) && !d->back.is_bucket;
}

static bool read_mode(struct link_definition *d, str value)
{
    d->mode = link_mode_named(value);
    return d->mode;
}

static bool read_credentials(struct link_definition *d, str value)
{
    d->credentials = value;
    return link_name_is_valid(value);
}

static bool read_back_credentials(struct link_definition *d, str value)
{
    d->back_credentials = value;
    return link_name_is_valid(value);
}

static bool read_backlog(struct link_definition *d, str value)
{
    i64 bytes = 0;
    bool is_size = str_to_bytes(value, &bytes);

    d->backlog = (u64)bytes;
    return is_size && d->backlog >= BACKLOG_BYTES_MIN && d->backlog <= BACKLOG_BYTES_MAX;
}

static bool read_bytes(str text, u64 least, u64 *out)
{
    i64 bytes = 0;
    bool is_size = str_to_bytes(text, &bytes);

    *out = (u64)bytes;
    return is_size && *out >= least && *out <= (u64)1 << 60;
}

static bool read_size(struct link_definition *d, str value)
{
    return read_bytes(value, 64 * KIB, &d->size);
}

static bool read_object_max(struct link_definition *d, str value)
{
    return read_bytes(value, 1, &d->object_max) && d->object_max <= (u64)5 << 30;
}

static bool read_duration(str text, nanos max, nanos *out)
{
    i64 ms = 0;
    bool is_duration = option_read_duration(text, &ms);

    *out = is_duration ? (nanos)ms * NANOS_MS : 0;
    return *out >= 100 * NANOS_MS && *out <= max;
}

static bool read_timeout(struct link_definition *d, str value)
{
    return read_duration(value, 60 * NANOS_SEC, &d->timeout);
}

static bool read_stale(struct link_definition *d, str value)
{
    return read_duration(value, DAY, &d->stale);
}

static bool read_offline(struct link_definition *d, str value)
{
    d->serves_offline = str_is_word(value, "serve");
    return d->serves_offline || str_is_word(value, "refuse");
}

static bool read_replace(struct link_definition *d, str value)
{
    d->replaces = str_is_word(value, "yes");
    return d->replaces || str_is_word(value, "no");
}

static bool read_keep(struct link_definition *d, str value)
{
    d->keeps = str_is_word(value, "yes");
    return d->keeps || str_is_word(value, "no");
}

static bool read_forget_after(struct link_definition *d, str value)
{
    return read_duration(value, 365 * DAY, &d->forget_after) && d->forget_after >= 5 * NANOS_SEC;
}

#define URL_FORM                                                                                   \
    "rediss://HOST:PORT/KEYSPACE or redis://..., with up to 8 addresses and no password"
#define FILE_FORM "the name of a file in --link-credentials"

static const struct {
    const char *name; /* with its '=' */
    bool (*read)(struct link_definition *d, str value);
    const char *expected;
    const char *modes; /* that have the option, or "bucket"; NULL: all */
} known_options[] = {
    {"from=", read_from, URL_FORM "; for a bucket, https://HOST:PORT/BUCKET or http://...", NULL},
    {"mode=", read_mode, "mirror, cache or merge", NULL},
    {"credentials=", read_credentials, FILE_FORM, NULL},
    {"timeout=", read_timeout, "a duration of 100ms to 60s", NULL},
    {"backlog=", read_backlog, "a size of 1mb to 1gb", "mirror cache"},
    {"replace=", read_replace, "yes or no", "mirror"},
    {"back=", read_back, URL_FORM, "mirror"},
    {"back-credentials=", read_back_credentials, FILE_FORM, "mirror"},
    {"stale=", read_stale, "a duration of 100ms to 1d", "cache bucket"},
    {"offline=", read_offline, "refuse or serve", "cache bucket"},
    {"size=", read_size, "a size of at least 64kb", "bucket"},
    {"object-max=", read_object_max, "a size of at most 5gb", "bucket"},
    {"keep=", read_keep, "yes or no", "merge"},
    {"forget-after=", read_forget_after, "a duration of 5s to 365d", "merge edge"},
};

static bool fail(struct link_problem *problem, const char *format, ...) PRINTF_LIKE(2, 3);
static bool fail(struct link_problem *problem, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    (void)vsnprintf(problem->text, sizeof problem->text, format, args);
    va_end(args);
    return false;
}

static bool read_option(struct link_definition *d, str option, u32 *seen,
                        struct link_problem *problem)
{
    for (u32 i = 0; i < ARRAY_LEN(known_options); i++) {
        const char *name = known_options[i].name;
        if (!option_take_prefix(&option, str_of(name))) continue;
        if (*seen & BIT(i)) return fail(problem, "%s is given twice", name);
        *seen |= BIT(i);
        return known_options[i].read(d, option) ||
               fail(problem, "%s takes %s", name, known_options[i].expected);
    }
    int name_len = 0; /* the rest may be a URL with a password */
    while (name_len < (int)size_min(option.len, 60) && !strchr("=:", option.at[name_len]))
        name_len++;
    return fail(problem, "a link has no option '%.*s'", name_len, (const char *)option.at);
}

bool link_parse(str text, struct link_definition *out, struct link_problem *problem)
{
    struct reader r = reader_of(text);
    u8 fmt = reader_u8(&r), phase = reader_u8(&r);
    u32 seen = 0;

    *out = (struct link_definition){.phase = (enum link_phase)phase,
                                    .token = reader_u64(&r),
                                    .backlog = BACKLOG_BYTES_DEFAULT,
                                    .size = (u64)1 << 30,
                                    .timeout = 5 * NANOS_SEC,
                                    .stale = 5 * NANOS_SEC,
                                    .forget_after = 30 * DAY};
    out->cancels = reader_u32(&r);
    str cluster = reader_str(&r, sizeof out->peer.cluster.bytes);
    mem_copy(out->peer.cluster.bytes, cluster.at, cluster.len);
    out->peer.keyspace = reader_u32(&r);
    out->options = str_from(r.at, reader_left(&r));
    for (str option; fmt == LINK_FMT && options_next(&r, &option);)
        if (!read_option(out, option, &seen, problem)) return false;
    if (r.bad || fmt != LINK_FMT || phase >= LINK_PHASES)
        return fail(problem, "the link's definition is damaged");
    if (!out->mode || !(out->from.text.len || out->mode->is_dialed))
        return fail(problem, "a link needs from= and mode=");
    bool is_bucket = out->from.is_bucket;
    if (is_bucket && !(out->mode = link_mode_for_bucket(out->mode)))
        return fail(problem, "a bucket can be linked only with mode=cache");
    for (u32 i = 0; i < ARRAY_LEN(known_options); i++) {
        const char *modes = known_options[i].modes;
        if (seen & BIT(i) && modes && !strstr(modes, is_bucket ? "bucket" : out->mode->name))
            return fail(problem, "mode=%s has no option %s%s", out->mode->name,
                        known_options[i].name, is_bucket ? " for a bucket" : "");
    }
    return out->object_max <= out->size / 2 ||
           fail(problem, "object-max= can be half of size= at most");
}
