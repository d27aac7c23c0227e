/* The functions of expressions. Times are seconds since 1970, in UTC. */
#include "model/kv/geo.h"
#include "model/search/expression.h"
#include "model/search/text.h"

#include <math.h>
#include <time.h>

#define SECONDS_MAX 1e14 /* the year fits into an int */
#define DAY_S       86400

#define FUNCTION(name)                                                                             \
    static struct search_value name(                                                               \
        __attribute__((unused)) const struct search_function *f, const struct search_value *args,  \
        __attribute__((unused)) u32 count, __attribute__((unused)) struct search_scratch *scratch)

static const struct search_value null = {.type = SEARCH_NULL};

/* The string that was built in scratch->text. */
static struct search_value take_text(struct search_scratch *scratch)
{
    str text = search_scratch_copy(scratch, buf_str(&scratch->text));

    buf_clear(&scratch->text);
    return search_string(text);
}

static bool are_strings(const struct search_value *args, u32 count)
{
    for (u32 i = 0; i < count; i++)
        if (args[i].type != SEARCH_STRING) return false;
    return true;
}

FUNCTION(exists) { return search_number(args[0].type != SEARCH_NULL); }

FUNCTION(choose) { return args[search_is_true(args[0]) ? 1 : 2]; }

FUNCTION(of_number)
{
    double x;

    if (!search_value_to_number(args[0], &x)) return null;
    return search_number(f->of_number ? f->of_number(x) : x);
}

/* ---- Strings ---- */

FUNCTION(to_string)
{
    if (args[0].type != SEARCH_NUMBER) return args[0];
    search_value_print(args[0], &scratch->text);
    return take_text(scratch);
}

FUNCTION(change_case)
{
    if (!are_strings(args, 1)) return null;
    (f->name[0] == 'u' ? search_upper : search_fold)(args[0].bytes, &scratch->text);
    return take_text(scratch);
}

FUNCTION(length) { return are_strings(args, 1) ? search_number((double)args[0].bytes.len) : null; }

FUNCTION(starts_with)
{
    return are_strings(args, 2) ? search_number(str_begins(args[0].bytes, args[1].bytes)) : null;
}

FUNCTION(count_occurrences)
{
    u64 found = 0;

    if (!are_strings(args, 2)) return null;
    str text = args[0].bytes, part = args[1].bytes;
    if (!part.len) return search_number((double)text.len + 1);
    for (const u8 *at; (at = memmem(text.at, text.len, part.at, part.len)); found++)
        text = str_from(at + part.len, text.len - (size_t)(at + part.len - text.at));
    return search_number((double)found);
}

/* A negative offset counts from the end, and a negative length leaves so many bytes out, less one. */
FUNCTION(substring)
{
    double from, len;

    if (!are_strings(args, 1) || !search_value_to_number(args[1], &from) ||
        !search_value_to_number(args[2], &len))
        return null;
    double size = (double)args[0].bytes.len;
    from = fmin(fmax(trunc(from < 0 ? size + from : from), 0), size);
    len = fmin(fmax(trunc(len < 0 ? size - from + len + 1 : len), 0), size - from);
    return search_string(str_from(args[0].bytes.at + (size_t)from, (size_t)len));
}

FUNCTION(format)
{
    u32 next = 1;

    if (!are_strings(args, 1)) return null;
    str text = args[0].bytes;
    for (size_t i = 0; i < text.len && scratch->text.len <= SEARCH_SCRATCH_MAX; i++) {
        u8 code = text.at[i] == '%' && i + 1 < text.len ? text.at[++i] : 0;
        if (!code || code == '%') {
            buf_append_u8(&scratch->text, text.at[i]);
        } else if (code != 's' || next == count) {
            buf_clear(&scratch->text);
            return null;
        } else {
            struct search_value v = args[next++];
            search_value_print(v.type == SEARCH_NULL ? search_string(STR("(null)")) : v,
                               &scratch->text);
        }
    }
    return take_text(scratch);
}

static bool is_in(str set, u8 c) { return memchr(set.at, c, set.len) != NULL; }

FUNCTION(split)
{
    if (!are_strings(args, count)) return null;
    str text = args[0].bytes, separators = count > 1 ? args[1].bytes : STR(",");
    str stripped = count > 2 ? args[2].bytes : STR(" ");
    if (separators.len > 256 || stripped.len > 256) return null;
    for (size_t from = 0, end; from < text.len; from = end + 1) {
        for (end = from; end < text.len && !is_in(separators, text.at[end]);) end++;
        size_t to = end;
        while (from < to && is_in(stripped, text.at[from])) from++;
        while (from < to && is_in(stripped, text.at[to - 1])) to--;
        if (from < to)
            search_value_encode(search_string(str_from(text.at + from, to - from)), &scratch->text);
    }
    return search_list(take_text(scratch).bytes);
}

/* ---- Times ---- */

static bool to_calendar(double seconds, struct tm *out)
{
    return fabs(seconds) < SECONDS_MAX && gmtime_r(&(time_t){(time_t)floor(seconds)}, out);
}

static double start_of_minute(double s) { return floor(s / 60) * 60; }
static double start_of_hour(double s) { return floor(s / 3600) * 3600; }
static double start_of_day(double s) { return floor(s / DAY_S) * DAY_S; }

#define OF_CALENDAR(name, value)                                                                   \
    static double name(double s)                                                                   \
    {                                                                                              \
        struct tm t;                                                                               \
        return to_calendar(s, &t) ? (double)(value) : (double)NAN;                                 \
    }
OF_CALENDAR(start_of_month, start_of_day(s) - (t.tm_mday - 1.0) * DAY_S)
OF_CALENDAR(day_of_week, t.tm_wday)
OF_CALENDAR(day_of_month, t.tm_mday)
OF_CALENDAR(day_of_year, t.tm_yday)
OF_CALENDAR(month_of_year, t.tm_mon)
OF_CALENDAR(year, t.tm_year + 1900)

static bool to_c_string(struct search_value v, char out[128])
{
    if (v.type != SEARCH_STRING || v.bytes.len >= 128) return false;
    memcpy(out, v.bytes.at, v.bytes.len);
    out[v.bytes.len] = 0;
    return true;
}

FUNCTION(print_time)
{
    char layout[128] = "%FT%TZ", text[256];
    double seconds;
    struct tm t;

    if (!search_value_to_number(args[0], &seconds) || !to_calendar(seconds, &t)) return null;
    if (count > 1 && !to_c_string(args[1], layout)) return null;
    buf_append(&scratch->text, text, strftime(text, sizeof text, layout, &t));
    return take_text(scratch);
}

FUNCTION(parse_time)
{
    char text[128], layout[128];
    struct tm t = {.tm_mday = 1, .tm_year = 70};

    if (!to_c_string(args[0], text) || !to_c_string(args[1], layout) || !strptime(text, layout, &t))
        return null;
    long offset = t.tm_gmtoff;
    return search_number((double)(timegm(&t) - offset));
}

/* ---- Places ---- */

bool search_parse_point(str text, struct geo_point *out)
{
    size_t at = 0;

    text = search_trim(text);
    while (at < text.len && text.at[at] != ',' && text.at[at] != ' ') at++;
    return at < text.len && search_parse_number(str_from(text.at, at), &out->longitude) &&
           search_parse_number(search_trim(str_from(text.at + at + 1, text.len - at - 1)),
                               &out->latitude) &&
           geo_is_valid(*out);
}

/* One string, or two numbers. */
static bool take_point(const struct search_value **args, const struct search_value *end,
                       struct geo_point *out)
{
    const struct search_value *v = *args;

    if (v == end) return false;
    *args += 1;
    if (v->type == SEARCH_STRING && search_parse_point(v->bytes, out)) return true;
    if (*args == end) return false;
    *args += 1;
    return search_value_to_number(v[0], &out->longitude) &&
           search_value_to_number(v[1], &out->latitude) && geo_is_valid(*out);
}

/* In metres, to a centimetre. */
FUNCTION(distance)
{
    const struct search_value *end = args + count;
    struct geo_point a, b;

    if (!take_point(&args, end, &a) || !take_point(&args, end, &b) || args != end) return null;
    return search_number(round(geo_distance(a, b) * 100) / 100);
}

static const struct search_function functions[] = {
    {"abs", 1, 1, of_number, fabs},
    {"case", 3, 3, choose, NULL},
    {"ceil", 1, 1, of_number, ceil},
    {"contains", 2, 2, count_occurrences, NULL},
    {"day", 1, 1, of_number, start_of_day},
    {"dayofmonth", 1, 1, of_number, day_of_month},
    {"dayofweek", 1, 1, of_number, day_of_week},
    {"dayofyear", 1, 1, of_number, day_of_year},
    {"exists", 1, 1, exists, NULL},
    {"exp", 1, 1, of_number, exp},
    {"floor", 1, 1, of_number, floor},
    {"format", 1, 64, format, NULL},
    {"geodistance", 2, 4, distance, NULL},
    {"hour", 1, 1, of_number, start_of_hour},
    {"log", 1, 1, of_number, log},
    {"log2", 1, 1, of_number, log2},
    {"lower", 1, 1, change_case, NULL},
    {"minute", 1, 1, of_number, start_of_minute},
    {"month", 1, 1, of_number, start_of_month},
    {"monthofyear", 1, 1, of_number, month_of_year},
    {"parsetime", 2, 2, parse_time, NULL},
    {"split", 1, 3, split, NULL},
    {"sqrt", 1, 1, of_number, sqrt},
    {"startswith", 2, 2, starts_with, NULL},
    {"strlen", 1, 1, length, NULL},
    {"substr", 3, 3, substring, NULL},
    {"timefmt", 1, 2, print_time, NULL},
    {"to_number", 1, 1, of_number, NULL},
    {"to_str", 1, 1, to_string, NULL},
    {"upper", 1, 1, change_case, NULL},
    {"year", 1, 1, of_number, year},
};

const struct search_function *search_function_named(str name)
{
    for (u32 i = 0; i < ARRAY_LEN(functions); i++)
        if (str_is_word(name, functions[i].name)) return &functions[i];
    return NULL;
}
