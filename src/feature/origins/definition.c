/* See definition.h. */
#include "feature/origins/definition.h"

#include "base/mutant.h"
#include "base/hash.h"
#include "base/hex.h"
#include "feature/links/definition.h"
#include "feature/links/requests.h"
#include "model/consumer/options.h"
#include "server/http/allow_list.h"

#include <stdarg.h>
#include <stdio.h>

#define SECOND_US     ((u64)1000000)
#define TTL_US_MIN    (SECOND_US / 10)
#define TTL_US_MAX    (SECOND_US * 3650 * 86400)
#define URL_BYTES_MAX 2048

enum { FMT = 1, IS_DROPPING = 1 };

/* ---- Encoding ---- */

void origin_encode(const str *options, u32 count, struct buf *out)
{
    buf_append_u8(out, FMT);
    buf_append_u8(out, 0);
    options_encode(options, count, out);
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
    for (size_t i = 0; i < bytes.len; i++) {
        u8 byte = bytes.at[i], letter = byte | 0x20;
        if ((letter >= 'a' && letter <= 'z') || (byte >= '0' && byte <= '9') ||
            (byte && strchr("-._~", byte)) || MUTANT(origin_url_not_escaped))
            buf_append_u8(out, byte);
        else
            buf_printf(out, "%%%02X", byte);
    }
}

void origin_put_url(const struct origin_definition *d, str key, struct buf *out)
{
    str suffix = key;

    (void)option_take_prefix(&suffix, d->settings.prefix);
    for (str rest = d->url; rest.len;) {
        if (option_take_prefix(&rest, STR("$key")))
            put_escaped(key, out);
        else if (option_take_prefix(&rest, STR("$suffix")))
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
            const u8 *last = buf_bytes(out) + out->len - 3;
            u8 byte;
            if (last[0] != '%' || !hex_read(str_from(last + 1, 2), &byte, 1)) break;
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
static bool read_url(struct origin_definition *d, str value)
{
    bool is_in_path = false, names_key = false;

    d->url = value;
    if (value.len > URL_BYTES_MAX || !http_is_one_word(value) ||
        !(option_take_prefix(&value, STR("http://")) ||
          option_take_prefix(&value, STR("https://"))))
        return false;
    while (value.len) {
        if (is_in_path && (option_take_prefix(&value, STR("$key")) ||
                           option_take_prefix(&value, STR("$suffix")))) {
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

static bool read_duration(str text, u64 min_us, u64 max_us, u64 *us)
{
    i64 ms;

    if (!option_read_duration(text, &ms)) return false;
    *us = (u64)ms * 1000;
    return *us >= min_us && *us <= max_us;
}

static bool read_number(str text, const char *unit, u64 min, u64 max, u64 *out)
{
    size_t digits = text.len - size_min(text.len, strlen(unit));
    i64 number;

    if (!str_equal(str_from(text.at + digits, text.len - digits), str_of(unit)) ||
        !str_to_i64(str_from(text.at, digits), &number) || number < 0)
        return false;
    *out = (u64)number;
    return *out >= min && *out <= max;
}

static bool read_type(struct origin_definition *d, str value)
{
    d->settings.type = 0;
    if (str_is_word(value, "string")) d->settings.type = HEAD_TYPE_STRING;
    if (str_is_word(value, "hash")) d->settings.type = HEAD_TYPE_HASH;
    if (str_is_word(value, "json")) d->settings.type = HEAD_TYPE_JSON;
    return d->settings.type;
}

static bool read_prefix(struct origin_definition *d, str value)
{
    d->settings.prefix = value;
    return value.len <= UINT8_MAX;
}

static bool read_ttl(struct origin_definition *d, str value)
{
    return read_duration(value, TTL_US_MIN, TTL_US_MAX, &d->settings.ttl_us);
}

static bool read_miss_ttl(struct origin_definition *d, str value)
{
    return read_duration(value, TTL_US_MIN, TTL_US_MAX, &d->settings.miss_ttl_us);
}

static bool read_refresh_ahead(struct origin_definition *d, str value)
{
    u64 percent = 0;
    bool is_valid = read_number(value, "%", 1, 99, &percent);

    d->settings.refresh_percent = (u8)percent;
    return is_valid;
}

static bool read_write(struct origin_definition *d, str value)
{
    if (str_is_word(value, "through")) d->settings.write_mode = ORIGIN_WRITE_THROUGH;
    if (str_is_word(value, "behind")) d->settings.write_mode = ORIGIN_WRITE_BEHIND;
    return d->settings.write_mode || str_is_word(value, "none");
}

static bool read_on_refusal(struct origin_definition *d, str value)
{
    d->settings.drops_refused = str_is_word(value, "drop");
    return d->settings.drops_refused || str_is_word(value, "keep");
}

static bool read_conditional(struct origin_definition *d, str value)
{
    d->names_conditional = true;
    d->settings.is_conditional = str_is_word(value, "yes");
    return d->settings.is_conditional || str_is_word(value, "no");
}

static bool read_pending_max(struct origin_definition *d, str value)
{
    return read_number(value, "", 1, 100000000, &d->settings.pending_max);
}

static bool read_timeout(struct origin_definition *d, str value)
{
    u64 us = 0;
    bool is_valid = read_duration(value, 1000, 60 * SECOND_US, &us);

    d->timeout = us * 1000;
    return is_valid;
}

static const struct {
    const char *name; /* with its '=' */
    bool (*read)(struct origin_definition *d, str value);
    const char *expected;
} known_options[] = {
    {"url=", read_url, "an http or https URL with $key or $suffix in its path or query"},
    {"type=", read_type, "string, hash or json"},
    {"prefix=", read_prefix, "at most 255 bytes"},
    {"ttl=", read_ttl, "a duration of at least 100ms, such as 5m"},
    {"miss-ttl=", read_miss_ttl, "a duration of at least 100ms, such as 10s"},
    {"refresh-ahead=", read_refresh_ahead, "1% to 99%"},
    {"write=", read_write, "none, through or behind"},
    {"conditional=", read_conditional, "yes or no"},
    {"on-refusal=", read_on_refusal, "keep or drop"},
    {"pending-max=", read_pending_max, "1 to 100000000"},
    {"timeout=", read_timeout, "a duration of 1ms to 60s"},
};

static bool fail(struct origin_problem *problem, const char *format, ...) PRINTF_LIKE(2, 3);
static bool fail(struct origin_problem *problem, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    (void)vsnprintf(problem->text, sizeof problem->text, format, args);
    va_end(args);
    return false;
}

static bool read_option(struct origin_definition *d, str option, u32 *seen,
                        struct origin_problem *problem)
{
    for (u32 i = 0; i < ARRAY_LEN(known_options); i++) {
        const char *name = known_options[i].name;
        if (!option_take_prefix(&option, str_of(name))) continue;
        if (*seen & BIT(i)) return fail(problem, "%s is given twice", name);
        *seen |= BIT(i);
        return known_options[i].read(d, option) ||
               fail(problem, "%s takes %s", name, known_options[i].expected);
    }
    return fail(problem, "an origin has no option '%.*s'", (int)size_min(option.len, 60),
                (const char *)option.at);
}

bool origin_parse(str text, struct origin_definition *out, struct origin_problem *problem)
{
    struct reader r = reader_of(text);
    u8 fmt = reader_u8(&r), flags = reader_u8(&r);
    u32 seen = 0;

    if (fmt == LINK_FMT)
        return link_parse_as_origin(text, out) || fail(problem, "the link's definition is damaged");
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
    if (r.bad || fmt != FMT) return fail(problem, "the origin's definition is damaged");
    if (out->is_dropping) out->settings.pending_max = 0;
    return out->url.len || fail(problem, "an origin needs url=");
}

/* ---- Copies ---- */

bool origin_copy_init(struct origin_copy *c, const struct core *map, u32 keyspace)
{
    const struct core_definition *d = map ? core_origin_of(map, keyspace) : NULL;
    struct origin_problem problem;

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
