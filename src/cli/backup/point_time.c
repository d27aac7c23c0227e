/* See point_time.h. */
#include "cli/backup/point_time.h"

#include "base/units.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#define MICROS 1000000

enum { DAY_S = 86400, UNIX_DIGITS = 11 };

static void skip(str *text, size_t bytes) { *text = str_from(text->at + bytes, text->len - bytes); }

static void skip_blanks(str *text)
{
    while (text->len && text->at[0] == ' ') skip(text, 1);
}

static bool take_word(str *text, const char *word)
{
    size_t len = strlen(word);

    if (text->len < len || !str_is_word(str_from(text->at, len), word)) return false;
    skip(text, len);
    return true;
}

static bool take_number(str *text, u32 digits_min, u32 digits_max, i64 *out)
{
    u32 digits = 0;

    for (*out = 0; digits < digits_max && text->len && isdigit(text->at[0]);
         digits++, skip(text, 1))
        *out = *out * 10 + (text->at[0] - '0');
    return digits >= digits_min;
}

static bool take_field(str *text, const char *before, u32 digits_min, int max, int *out)
{
    i64 number;

    if (!take_word(text, before) || !take_number(text, digits_min, 2, &number)) return false;
    *out = (int)number;
    return number <= max;
}

static u64 take_fraction(str *text)
{
    u64 us = 0;

    if (!take_word(text, ".")) return 0;
    for (u64 unit = MICROS / 10; text->len && isdigit(text->at[0]); unit /= 10, skip(text, 1))
        us += unit * (u64)(text->at[0] - '0');
    return us;
}

/* 10m ago, 1h30m ago, 10 minutes ago */
static bool parse_ago(str text, u64 now_us, u64 *out)
{
    static const struct {
        const char *name;
        u64 seconds;
    } units[] = {{"second", 1},  {"sec", 1},     {"minute", 60},     {"min", 60},
                 {"hour", 3600}, {"day", DAY_S}, {"week", 7 * DAY_S}};
    str rest = text, first = str_cut(&rest, ' ');
    nanos duration = 0;
    i64 count;

    if (!str_is_word(rest, "ago") || !units_parse_duration(first, &duration)) {
        if (!take_number(&text, 1, 6, &count)) return false;
        skip_blanks(&text);
        size_t unit = 0;
        while (unit < ARRAY_LEN(units) && !take_word(&text, units[unit].name)) unit++;
        (void)take_word(&text, "s");
        if (unit == ARRAY_LEN(units) || !str_is_word(text, " ago")) return false;
        *out = now_us - u64_min(now_us, (u64)count * units[unit].seconds * MICROS);
        return true;
    }
    *out = now_us - u64_min(now_us, duration / 1000);
    return true;
}

struct wall_time {
    struct tm tm;
    u64 fraction_us;
    bool has_date, has_offset;
    int days_back; /* -1: as few as possible */
    long offset_s;
};

static bool take_date(str *text, struct wall_time *t)
{
    str rest = *text;
    i64 year;

    t->days_back = take_word(text, "yesterday") ? 1 : take_word(text, "today") ? 0 : -1;
    t->has_date = take_number(&rest, 4, 4, &year);
    if (!t->has_date) return true;
    *text = rest;
    t->tm.tm_year = (int)year - 1900;
    if (!take_field(text, "-", 1, 12, &t->tm.tm_mon) ||
        !take_field(text, "-", 1, 31, &t->tm.tm_mday))
        return false;
    t->tm.tm_mon--;
    return take_word(text, "t") || take_word(text, " ");
}

static bool take_zone(str *text, struct wall_time *t)
{
    int hours = 0, minutes = 0;

    t->has_offset = take_word(text, "z") || take_word(text, "utc");
    bool is_west = text->len && text->at[0] == '-';
    if (!text->len) return true;
    t->has_offset = true;
    if (!take_field(text, is_west ? "-" : "+", 1, 14, &hours)) return false;
    if (text->len && !take_field(text, text->at[0] == ':' ? ":" : "", 2, 59, &minutes))
        return false;
    t->offset_s = (is_west ? -60L : 60L) * (hours * 60 + minutes);
    return !text->len;
}

static bool parse_wall_time(str text, struct wall_time *t)
{
    if (!take_date(&text, t)) return false;
    skip_blanks(&text);
    if (!take_field(&text, "", 1, 23, &t->tm.tm_hour) ||
        !take_field(&text, ":", 2, 59, &t->tm.tm_min))
        return false;
    if (text.len && text.at[0] == ':') {
        if (!take_field(&text, ":", 2, 59, &t->tm.tm_sec)) return false;
        t->fraction_us = take_fraction(&text);
    }
    skip_blanks(&text);
    return take_zone(&text, t);
}

static struct tm in_zone(const struct wall_time *t, time_t at)
{
    struct tm tm;

    at += t->offset_s;
    (void)(t->has_offset ? gmtime_r : localtime_r)(&at, &tm);
    return tm;
}

/* Returns how many instants have this wall time. Around a change of the clocks, that is 0 or 2. */
static u32 resolve(const struct wall_time *t, time_t *out)
{
    u32 count = 0;

    for (int is_dst = 0; is_dst <= !t->has_offset; is_dst++) {
        struct tm tm = t->tm;
        tm.tm_isdst = is_dst;
        time_t at = t->has_offset ? timegm(&tm) - t->offset_s : mktime(&tm);
        tm = in_zone(t, at);
        if (at < 0 || tm.tm_mon != t->tm.tm_mon || tm.tm_mday != t->tm.tm_mday ||
            tm.tm_hour != t->tm.tm_hour || tm.tm_min != t->tm.tm_min || (count && at == *out))
            continue;
        *out = at;
        count++;
    }
    return count;
}

static int second_of_day(const struct tm *tm)
{
    return (tm->tm_hour * 60 + tm->tm_min) * 60 + tm->tm_sec;
}

static void choose_date(struct wall_time *t, time_t now)
{
    struct tm day = in_zone(t, now);

    day.tm_mday -= t->days_back >= 0 ? t->days_back : second_of_day(&t->tm) > second_of_day(&day);
    (void)timegm(&day); /* carries into the month and the year */
    t->tm.tm_year = day.tm_year;
    t->tm.tm_mon = day.tm_mon;
    t->tm.tm_mday = day.tm_mday;
}

bool point_time_parse(str text, u64 now_us, u64 *out_us, struct problem *problem)
{
    struct wall_time t = {0};
    str rest = text;
    time_t at = 0;
    i64 seconds;

    *out_us = POINT_TIME_LATEST;
    if (str_is_word(text, "latest") || parse_ago(text, now_us, out_us)) return true;
    if (take_word(&rest, "@") && take_number(&rest, 1, UNIX_DIGITS, &seconds)) {
        *out_us = (u64)seconds * MICROS + take_fraction(&rest);
        if (!rest.len) return true;
    }
    if (!parse_wall_time(text, &t))
        return problem_set(problem,
                           "'%.*s' is no time; give one like '2027-01-09 14:03:00', '14:03 UTC', "
                           "'yesterday 14:03', '10m ago' or 'latest'",
                           SHOWN(text));
    if (!t.has_date) choose_date(&t, (time_t)(now_us / MICROS));
    u32 count = resolve(&t, &at);
    *out_us = (u64)at * MICROS + t.fraction_us;
    if (count > 1)
        return problem_set(problem,
                           "'%.*s' comes twice, because the clocks go back: add an offset "
                           "like +01:00",
                           SHOWN(text));
    return count || problem_set(problem, "'%.*s' does not exist in this zone", SHOWN(text));
}

struct point_time_text point_time_print(u64 unix_us)
{
    u64 ms = unix_us / 1000 + (unix_us % 1000 != 0);
    struct tm tm = in_zone(&(struct wall_time){0}, (time_t)(ms / 1000));
    u32 offset_min = (u32)labs(tm.tm_gmtoff / 60);
    struct point_time_text text;

    size_t len = strftime(text.at, sizeof text.at, "%Y-%m-%d %H:%M:%S", &tm);
    (void)snprintf(text.at + len, sizeof text.at - len, ".%03u %c%02u:%02u", (u32)(ms % 1000),
                   tm.tm_gmtoff < 0 ? '-' : '+', offset_min / 60 % 100, offset_min % 60);
    return text;
}
