/* See definition.h. */
#include "feature/links/definition.h"

#include "base/options.h"
#include "feature/links/links.h"
#include "model/kv/redis/subscription_commands.h"
#include "wire/s3/request.h"

#include <ctype.h>

#define URL_BYTES_MAX 2048
#define DAY           (86400 * NANOS_SEC)

void link_encode(const struct link_definition *d, struct buf *out)
{
    str option;

    buf_append_u8(out, LINK_FMT);
    buf_append_u8(out, (u8)d->phase);
    buf_append_u64(out, d->token);
    buf_append_u32(out, d->cancels);
    buf_append(out, d->peer.cluster.bytes, sizeof d->peer.cluster.bytes);
    buf_append_u32(out, d->peer.keyspace);
    for (struct reader r = reader_of(d->options); options_next(&r, &option);)
        options_put(&link_options, &option, 1, out);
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
    out->is_bucket = str_take_prefix(&text, STR("http"));
    if (!out->is_bucket && !str_take_prefix(&text, STR("redis"))) return false;
    out->by_tls = str_take_prefix(&text, STR("s"));
    if (!str_take_prefix(&text, STR("://")) || memchr(text.at, '@', text.len)) return false;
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

static bool read_from(void *target, str value, struct problem *problem)
{
    struct link_definition *d = target;

    (void)problem;
    return read_url(value, &d->from);
}

static bool read_back(void *target, str value, struct problem *problem)
{
    struct link_definition *d = target;

    (void)problem;
    return read_url(value, &d->back) && !d->back.is_bucket;
}

static bool read_mode(void *target, str value, struct problem *problem)
{
    struct link_definition *d = target;

    (void)problem;
    d->mode = link_mode_named(value);
    return d->mode;
}

static bool read_credentials(void *target, str value, struct problem *problem)
{
    struct link_definition *d = target;

    (void)problem;
    d->credentials = value;
    return link_name_is_valid(value);
}

static bool read_back_credentials(void *target, str value, struct problem *problem)
{
    struct link_definition *d = target;

    (void)problem;
    d->back_credentials = value;
    return link_name_is_valid(value);
}

#define URL_FORM                                                                                   \
    "rediss://HOST:PORT/KEYSPACE or redis://..., with up to 8 addresses and no password"
#define FILE_FORM "the name of a file in --link-credentials"

/* The tags of a row are the kinds of link that have the option; 0: all. */
enum {
    MIRROR = BIT(CORE_MIRROR),
    CACHE = BIT(CORE_CACHE_LINK),
    BUCKET = BIT(CORE_LINK),
    MERGE = BIT(CORE_HUB),
    EDGE = BIT(CORE_EDGE),
};

#define D struct link_definition
static const struct option_row rows[] = {
    {"from", URL_FORM "; for a bucket, https://HOST:PORT/BUCKET or http://...", .read = read_from},
    {"mode", "mirror, cache or merge", .read = read_mode},
    {"credentials", FILE_FORM, .read = read_credentials},
    {"timeout", "a duration of 100ms to 60s",
     OPTION_DURATION(D, timeout, 1, 100 * NANOS_MS, 60 * NANOS_SEC)},
    {"backlog", "a size of 1mb to 1gb",
     OPTION_BYTES(D, backlog, BACKLOG_BYTES_MIN, BACKLOG_BYTES_MAX), .tags = MIRROR | CACHE},
    {"replace", "yes or no", OPTION_CHOICE(D, replaces, "no|yes"), .tags = MIRROR},
    {"back", URL_FORM, .read = read_back, .tags = MIRROR},
    {"back-credentials", FILE_FORM, .read = read_back_credentials, .tags = MIRROR},
    {"stale", "a duration of 100ms to 1d", OPTION_DURATION(D, stale, 1, 100 * NANOS_MS, DAY),
     .tags = CACHE | BUCKET},
    {"offline", "refuse or serve", OPTION_CHOICE(D, serves_offline, "refuse|serve"),
     .tags = CACHE | BUCKET},
    {"size", "a size of at least 64kb", OPTION_BYTES(D, size, 64 * KIB, (u64)1 << 60),
     .tags = BUCKET},
    {"object-max", "a size of at most 5gb", OPTION_BYTES(D, object_max, 1, (u64)5 << 30),
     .tags = BUCKET},
    {"keep", "yes or no", OPTION_CHOICE(D, keeps, "no|yes"), .tags = MERGE},
    {"forget-after", "a duration of 5s to 365d",
     OPTION_DURATION(D, forget_after, 1, 5 * NANOS_SEC, 365 * DAY), .tags = MERGE | EDGE},
};
const struct option_table link_options = {rows, ARRAY_LEN(rows), .verb = "takes"};

static bool read_option(struct link_definition *d, str option, u64 *seen, struct problem *problem)
{
    str value;
    const struct option_row *row = option_find(&link_options, option, &value);

    if (row) return option_take(&link_options, row, value, d, seen, problem);
    int name_len = 0; /* the rest may be a URL with a password */
    while (name_len < (int)size_min(option.len, 60) && !strchr("=:", option.at[name_len]))
        name_len++;
    return problem_set(problem, "a link has no option '%.*s'", name_len, (const char *)option.at);
}

bool link_parse(str text, struct link_definition *out, struct problem *problem)
{
    struct reader r = reader_of(text);
    u8 fmt = reader_u8(&r), phase = reader_u8(&r);
    u64 seen = 0;

    problem_clear(problem);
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
        return problem_set(problem, "the link's definition is damaged");
    if (!out->mode || !(out->from.text.len || out->mode->is_dialed))
        return problem_set(problem, "a link needs from= and mode=");
    bool is_bucket = out->from.is_bucket;
    if (is_bucket && !(out->mode = link_mode_for_bucket(out->mode)))
        return problem_set(problem, "a bucket can be linked only with mode=cache");
    for (u32 i = 0; i < ARRAY_LEN(rows); i++)
        if (seen & BIT(i) && rows[i].tags && !(rows[i].tags & BIT(out->mode->kind)))
            return problem_set(problem, "mode=%s has no option %s=%s", out->mode->name,
                               rows[i].name, is_bucket ? " for a bucket" : "");
    return out->object_max <= out->size / 2 ||
           problem_set(problem, "object-max= can be half of size= at most");
}
