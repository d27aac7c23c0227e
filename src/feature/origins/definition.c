/* See definition.h. */
#include "feature/origins/definition.h"

#include "base/hash.h"
#include "base/mutant.h"
#include "base/options.h"
#include "base/percent.h"
#include "feature/origins/source.h"
#include "server/http/allow_list.h"

#define SECOND_US     ((u64)1000000)
#define URL_BYTES_MAX 2048

enum { FMT = 1, IS_DROPPING = 1 };

const struct origin_source *origin_linked_source;

/* ---- Encoding ---- */

void origin_encode(const str *options, u32 count, struct buf *out)
{
    buf_append_u8(out, FMT);
    buf_append_u8(out, 0);
    options_put(&origin_options, options, count, out);
}

void origin_encode_dropping(const struct origin_definition *d, struct buf *out)
{
    buf_append_u8(out, FMT);
    buf_append_u8(out, IS_DROPPING);
    buf_append_str(out, d->options);
}

/* ---- URLs ---- */

static u8 take_byte(str *text)
{
    u8 byte = text->at[0];

    *text = str_from(text->at + 1, text->len - 1);
    return byte;
}

/* Only the unreserved characters of RFC 3986 stay as they are. */
static void put_escaped(str bytes, struct buf *out)
{
    if (MUTANT(origin_url_not_escaped))
        buf_append_str(out, bytes);
    else
        percent_append(out, bytes, PERCENT_UNRESERVED);
}

void origin_put_url(const struct origin_definition *d, str key, struct buf *out)
{
    str suffix = key;

    (void)str_take_prefix(&suffix, d->settings.prefix);
    for (str rest = d->url; rest.len;) {
        if (str_take_prefix(&rest, STR("$key")))
            put_escaped(key, out);
        else if (str_take_prefix(&rest, STR("$suffix")))
            put_escaped(suffix, out);
        else
            buf_append_u8(out, take_byte(&rest));
    }
}

/* The path as the most lenient server would read it, or a proxy and a server that both decode it. */
static void put_decoded_path(str url, struct buf *out)
{
    for (size_t i = 0; url.at && i < url.len && url.at[i] != '?'; i++) {
        buf_append_u8(out, url.at[i]);
        while (out->len >= 3) {
            u8 byte;
            if (!percent_read_escape(buf_str(out), out->len - 3, &byte)) break;
            buf_truncate(out, out->len - 3);
            buf_append_u8(out, byte);
        }
    }
}

/* "." and "..". Some servers take a backslash for a slash, or drop a segment's ";parameters". */
static u32 count_dot_segments(str url)
{
    struct buf decoded = {0};
    u32 count = 0;

    put_decoded_path(url, &decoded);
    const u8 *path = buf_bytes(&decoded);
    for (size_t i = 0; path && i < decoded.len; i++) {
        if (path[i] != '/' && path[i] != '\\') continue;
        size_t end = i + 1;
        while (end < decoded.len && end <= i + 2 && path[end] == '.') end++;
        u8 next = end < decoded.len ? path[end] : '/';
        count += end > i + 1 && (next == '/' || next == '\\' || next == ';');
    }
    buf_done(&decoded);
    return count;
}

bool origin_key_leaves_path(const struct origin_definition *d, str key)
{
    struct buf url = {0};

    origin_put_url(d, key, &url);
    u32 count = count_dot_segments(buf_str(&url));
    buf_done(&url);
    return count && count > count_dot_segments(d->url);
}

/* A key must not choose the host, so the placeholders follow the first slash of the path. */
static bool read_url(void *target, str value, struct problem *problem)
{
    struct origin_definition *d = target;
    bool is_in_path = false, names_key = false;

    (void)problem;
    d->url = value;
    if (value.len > URL_BYTES_MAX || !http_is_one_word(value) ||
        !(str_take_prefix(&value, STR("http://")) || str_take_prefix(&value, STR("https://"))))
        return false;
    while (value.len) {
        if (is_in_path &&
            (str_take_prefix(&value, STR("$key")) || str_take_prefix(&value, STR("$suffix")))) {
            names_key = true;
            continue;
        }
        u8 byte = take_byte(&value);
        if (byte == '$' || byte == '#') return false;
        is_in_path |= byte == '/';
    }
    return names_key;
}

/* ---- Options ---- */

static bool read_type(void *target, str value, struct problem *problem)
{
    struct origin_definition *d = target;

    (void)problem;
    d->settings.type = 0;
    if (str_is_word(value, "string")) d->settings.type = HEAD_TYPE_STRING;
    if (str_is_word(value, "hash")) d->settings.type = HEAD_TYPE_HASH;
    if (str_is_word(value, "json")) d->settings.type = HEAD_TYPE_JSON;
    return d->settings.type;
}

static bool read_refresh_ahead(void *target, str value, struct problem *problem)
{
    struct origin_definition *d = target;
    i64 percent = 0;
    bool is_valid = str_to_i64(str_cut(&value, '%'), &percent) && value.at && !value.len;

    (void)problem;
    d->settings.refresh_percent = (u8)percent;
    return is_valid && percent >= 1 && percent <= 99;
}

static bool read_conditional(void *target, str value, struct problem *problem)
{
    struct origin_definition *d = target;

    (void)problem;
    d->names_conditional = true;
    d->settings.is_conditional = str_is_word(value, "yes");
    return d->settings.is_conditional || str_is_word(value, "no");
}

_Static_assert(ORIGIN_WRITE_THROUGH == 1 && ORIGIN_WRITE_BEHIND == 2, "the choices of write=");

#define D           struct origin_definition
#define TTL(member) OPTION_DURATION(D, member, NANOS_MS / 1000, 100 * NANOS_MS, OPTION_DURATION_MAX)
static const struct option_row rows[] = {
    {"url", "an http or https URL with $key or $suffix in its path or query", .read = read_url},
    {"type", "string, hash or json", .read = read_type},
    {"prefix", "at most 255 bytes", OPTION_TEXT(D, settings.prefix, 0, UINT8_MAX)},
    {"ttl", "a duration of at least 100ms, such as 5m", TTL(settings.ttl_us)},
    {"miss-ttl", "a duration of at least 100ms, such as 10s", TTL(settings.miss_ttl_us)},
    {"refresh-ahead", "1% to 99%", .read = read_refresh_ahead},
    {"write", "none, through or behind",
     OPTION_CHOICE(D, settings.write_mode, "none|through|behind")},
    {"conditional", "yes or no", .read = read_conditional},
    {"on-refusal", "keep or drop", OPTION_CHOICE(D, settings.drops_refused, "keep|drop")},
    {"pending-max", "1 to 100000000", OPTION_NUMBER(D, settings.pending_max, 1, 100000000)},
    {"timeout", "a duration of 1ms to 60s",
     OPTION_DURATION(D, timeout, 1, NANOS_MS, 60 * NANOS_SEC)},
};
const struct option_table origin_options = {rows, ARRAY_LEN(rows), .verb = "takes"};

static bool read_option(struct origin_definition *d, str option, u64 *seen, struct problem *problem)
{
    str value;
    const struct option_row *row = option_find(&origin_options, option, &value);

    return row ? option_take(&origin_options, row, value, d, seen, problem)
               : problem_set(problem, "an origin has no option '%.*s'",
                             (int)size_min(option.len, 60), (const char *)option.at);
}

bool origin_parse(str text, struct origin_definition *out, struct problem *problem)
{
    struct reader r = reader_of(text);
    u8 fmt = reader_u8(&r), flags = reader_u8(&r);
    u64 seen = 0;

    problem_clear(problem);
    if (origin_linked_source && fmt == origin_linked_source->fmt)
        return origin_linked_source->parse(text, out) ||
               problem_set(problem, "the link's definition is damaged");
    *out = (struct origin_definition){.settings = {.type = HEAD_TYPE_STRING,
                                                   .ttl_us = 300 * SECOND_US,
                                                   .miss_ttl_us = 10 * SECOND_US,
                                                   .pending_max = 100000,
                                                   .prefix = STR("")},
                                      .options = str_from(r.at, reader_left(&r)),
                                      .timeout = 5 * NANOS_SEC,
                                      .is_dropping = flags & IS_DROPPING};
    for (str option; fmt == FMT && options_next(&r, &option);)
        if (!read_option(out, option, &seen, problem)) return false;
    if (r.bad || fmt != FMT) return problem_set(problem, "the origin's definition is damaged");
    if (out->is_dropping) out->settings.pending_max = 0;
    return out->url.len || problem_set(problem, "an origin needs url=");
}

/* ---- Copies ---- */

bool origin_copy_init(struct origin_copy *c, const struct core *map, u32 keyspace)
{
    const struct core_definition *d = map ? core_origin_of(map, keyspace) : NULL;
    struct problem problem;

    *c = (struct origin_copy){0};
    if (!d) return false;
    c->text = str_copy(d->text);
    c->is_restored = !d->owner.len;
    bool is_valid = origin_parse(c->text, &c->definition, &problem);
    c->definition.settings.epoch = d->changed;
    c->definition.settings.keyspace = keyspace;
    c->definition.settings.generation = hash_mix(
        hash64(&core_cluster(map)->uuid, sizeof core_cluster(map)->uuid), d->made);
    return is_valid;
}

void origin_copy_done(struct origin_copy *c) { str_free(&c->text); }
