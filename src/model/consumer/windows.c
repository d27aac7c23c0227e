/* Tumbling and hopping windows by event time. The state of an open window is a hash, whose key ends
 * with the window's start; a sorted set lists these keys by the window's end.
 *
 * Source: Akidau et al. 2015, "The Dataflow Model", for watermarks and late data. */
#include "model/consumer/batch_internal.h"

#include "base/mutant.h"
#include "wire/json/bytes.h"

#include <inttypes.h>

#define AHEAD_MS_MAX                                                                               \
    ((i64)3600 * 1000) /* of the node's clock; a later time would close every window */
#define TIME_MS_MAX ((i64)1 << 52)

/* ---- Event times ---- */

/* Takes exactly `digits` digits, and then one of the bytes in `separators` unless that is empty. */
static bool take_number(struct reader *r, u32 digits, const char *separators, i64 *out)
{
    for (*out = 0; digits; digits--) {
        unsigned digit = (unsigned)(reader_u8(r) - '0');
        if (digit > 9) return false;
        *out = *out * 10 + digit;
    }
    u8 next = *separators ? reader_u8(r) : 0;
    return !*separators || (next && strchr(separators, next));
}

static i64 days_since_1970(i64 year, i64 month, i64 day)
{
    static const i64 before_month[] = {0, 31, 59, 90, 120, 151, 181, 212, 243, 273, 304, 334};
    i64 leap_years = year - (month <= 2);

    return (year - 1970) * 365 + leap_years / 4 - leap_years / 100 + leap_years / 400 - 477 +
           before_month[month - 1] + day - 1;
}

static i64 days_in(i64 year, i64 month)
{
    return days_since_1970(year + month / 12, month % 12 + 1, 1) - days_since_1970(year, month, 1);
}

static bool take_zone(struct reader *r, u8 sign, i64 *minutes)
{
    i64 hours;

    *minutes = 0;
    if (sign == 'Z' || sign == 'z') return true;
    if ((sign != '+' && sign != '-') || !take_number(r, 2, ":", &hours) ||
        !take_number(r, 2, "", minutes) || hours > 23 || *minutes > 59)
        return false;
    *minutes = (hours * 60 + *minutes) * (sign == '-' ? -1 : 1);
    return true;
}

static bool parse_rfc3339(str text, i64 *ms)
{
    struct reader r = reader_of(text);
    i64 year, month, day, hour, minute, second, fraction = 0, zone;

    if (!take_number(&r, 4, "-", &year) || !take_number(&r, 2, "-", &month) ||
        !take_number(&r, 2, "Tt ", &day) || !take_number(&r, 2, ":", &hour) ||
        !take_number(&r, 2, ":", &minute) || !take_number(&r, 2, "", &second))
        return false;
    u8 next = reader_u8(&r);
    if (next == '.')
        for (i64 unit = 100; (unsigned)((next = reader_u8(&r)) - '0') <= 9; unit /= 10)
            fraction += (next - '0') * unit;
    if (!take_zone(&r, next, &zone) || reader_end(&r) || month < 1 || month > 12 || day < 1 ||
        day > days_in(year, month) || hour > 23 || minute > 59 || second > 60)
        return false;
    *ms = (((days_since_1970(year, month, day) * 24 + hour) * 60 + minute - zone) * 60 + second) *
              1000 +
          fraction;
    return true;
}

bool event_time_parse(str text, i64 *ms)
{
    decimal number;

    if (!decimal_parse(text, &number)) return parse_rfc3339(text, ms) && *ms >= 0;
    if (number < 0 || number / DECIMAL_ONE > TIME_MS_MAX) return false;
    *ms = (i64)(number / DECIMAL_ONE);
    return true;
}

/* ---- The watermark ---- */

/* The least time of the lanes that are not idle. If all are idle, the greatest. */
void batch_advance_watermark(struct batch *b)
{
    struct cursor *c = &b->cursor;
    i64 least = INT64_MAX, greatest = TIME_NONE;

    for (u32 i = 0; i < c->lane_count; i++) {
        i64 time_ms = c->lanes[i].time_max_ms;
        if (time_ms > greatest) greatest = time_ms;
        if (time_ms < least && !(b->is_idle && b->is_idle[i])) least = time_ms;
    }
    if (least == INT64_MAX || MUTANT(watermark_follows_fastest_lane)) least = greatest;
    if (least != TIME_NONE && least - b->definition->grace_ms > c->watermark_ms)
        c->watermark_ms = least - b->definition->grace_ms;
}

/* ---- Records ---- */

static bool read_event_time(struct batch *b, const struct scope *scope, i64 *ms)
{
    str field = b->definition->time_field;

    *ms = scope->record->time_ms;
    if (!field.len) return *ms >= 0 || batch_fail(b, "ERR the record has no timestamp");
    buf_clear(&b->scratch);
    return (scope_put_field(scope, field, &b->scratch) &&
            event_time_parse(buf_str(&b->scratch), ms)) ||
           batch_fail(b, "ERR the field '%.*s' is not a time in Unix milliseconds or RFC 3339",
                      STR_ARG(field));
}

static void put_late(struct batch *b, const struct record *r)
{
    if (b->is_late) return;
    b->is_late = true;
    str json = batch_stored_json(b, r);
    COMMANDS_ADD(&b->live.commands, STR("XADD"), batch_own_key(b, CONSUMER_LATE_RECORDS), STR("*"),
                 STR("record"), json);
    b->cursor.late_records++;
}

static void note_time(struct batch *b, const struct record *r, i64 time_ms)
{
    struct lane *lane = &b->cursor.lanes[r->partition];

    if (time_ms <= lane->time_max_ms || time_ms - AHEAD_MS_MAX > b->now_ms) return;
    lane->time_max_ms = time_ms;
    batch_advance_watermark(b);
}

/* A row that the template filters out still moves the watermark, if it has a time. Otherwise a
 * partition of such rows would keep all windows open. */
bool windows_add(struct batch *b, const struct scope *scope)
{
    const struct consumer_definition *d = b->definition;
    decimal amounts[CONSUMER_SUMS_MAX];
    bool is_in_group, is_late = true;
    i64 time_ms;

    if (!totals_read(b, scope, amounts, &is_in_group)) return false;
    if (!is_in_group) {
        if (scope->row->type && read_event_time(b, scope, &time_ms))
            note_time(b, scope->record, time_ms);
        return true;
    }
    if (!read_event_time(b, scope, &time_ms)) return false;
    if (time_ms - AHEAD_MS_MAX > b->now_ms) {
        if (!b->is_from_future)
            batch_put_dead_letter(b, scope->record,
                                  "ERR the event time is over an hour in the future");
        b->is_from_future = true;
        return true;
    }
    size_t group_len = b->key.len;
    for (i64 start = time_ms - time_ms % d->hop_ms;
         start + d->window_ms > time_ms && start + d->window_ms > b->cursor.watermark_ms;
         start -= d->hop_ms) {
        buf_truncate(&b->key, group_len);
        buf_printf(&b->key, ":%" PRId64, start);
        if (!totals_add(b, &b->live, amounts, 1, start + d->window_ms)) return false;
        is_late = false;
    }
    if (is_late) put_late(b, scope->record);
    note_time(b, scope->record, time_ms);
    return true;
}

/* ---- Results ---- */

/* Clients may have written the hash, so a value that is no number is quoted. */
static void put_result(str group, i64 start_ms, i64 end_ms, str totals, struct buf *out)
{
    str name, value;
    decimal number;
    i64 count;

    buf_append_u8(out, '{');
    json_put_bytes(out, &(bool){true}, "key", group);
    buf_printf(out, ",\"start\":%" PRId64 ",\"end\":%" PRId64, start_ms, end_ms);
    for ((void)resp_take_number(totals, '*', &count, &totals);
         take_bulk_pair(&totals, &name, &value);) {
        buf_append_u8(out, ',');
        json_put(out, name);
        buf_append_u8(out, ':');
        if (decimal_parse(value, &number))
            decimal_print(number, out);
        else
            json_put(out, value);
    }
    buf_append_u8(out, '}');
}

void batch_close_window(struct batch *b, str key, i64 end_ms, str totals)
{
    const struct consumer_definition *d = b->definition;
    struct commands *out = &b->live.commands;
    const u8 *colon = key.len ? memrchr(key.at, ':', key.len) : NULL;
    str group = str_from(key.at, colon ? (size_t)(colon - key.at) : key.len);

    COMMANDS_ADD(out, STR("ZREM"), batch_own_key(b, CONSUMER_OPEN_WINDOWS), key);
    if (!d->emit_topic.len && !d->emit_stream.len) return;
    buf_clear(&b->scratch);
    put_result(group, end_ms - d->window_ms, end_ms, totals, &b->scratch);
    if (d->emit_topic.len)
        COMMANDS_ADD(out, STR("Q.TOPIC"), STR("ADD"), d->emit_topic, group, buf_str(&b->scratch));
    else
        COMMANDS_ADD(out, STR("XADD"), d->emit_stream, STR("*"), STR("result"),
                     buf_str(&b->scratch));
    COMMANDS_ADD(out, STR("DEL"), key);
}

void batch_abandon_window(struct batch *b, str key, i64 end_ms, const char *reason)
{
    COMMANDS_ADD(&b->live.commands, STR("ZREM"), batch_own_key(b, CONSUMER_OPEN_WINDOWS), key);
    batch_put_dead_letter(
        b, &(struct record){.event = STR("window"), .key = key, .time_ms = end_ms}, reason);
}
