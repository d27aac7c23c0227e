/* The grammar of sizes, durations and percentages: see units.h. */
#include "base/units.h"

#include <inttypes.h>
#include <stdio.h>

enum { BILLION = 1000000000 };

struct quantity {
    u64 whole, billionths;
};

struct unit {
    const char *name;
    u64 size;
};

/* Largest first, and the short name of a unit before the long one. */
static const struct unit time_units[] = {{"d", 86400 * NANOS_SEC}, {"h", 3600 * NANOS_SEC},
                                         {"m", 60 * NANOS_SEC},    {"min", 60 * NANOS_SEC},
                                         {"s", NANOS_SEC},         {"sec", NANOS_SEC},
                                         {"ms", NANOS_MS}};
static const struct unit redis_size_units[] = {
    {"gb", 1024 * MIB}, {"mb", MIB}, {"kb", KIB}, {"", 1}};

static bool take_digit(str *text, u64 *out)
{
    if (!text->len || text->at[0] < '0' || text->at[0] > '9') return false;
    *out = (u64)(text->at[0] - '0');
    *text = str_from(text->at + 1, text->len - 1);
    return true;
}

/* Leaves the unit in *text. */
static bool take_quantity(str *text, struct quantity *out)
{
    u64 digit, weight = BILLION;

    out->billionths = 0;
    if (!take_digit(text, &out->whole)) return false;
    while (take_digit(text, &digit))
        if (__builtin_mul_overflow(out->whole, 10, &out->whole) ||
            __builtin_add_overflow(out->whole, digit, &out->whole))
            return false;
    if (str_take_prefix(text, STR("."))) {
        while (take_digit(text, &digit)) out->billionths += digit * (weight /= 10);
        if (weight == BILLION) return false;
    }
    while (str_take_prefix(text, STR(" "))) continue;
    return true;
}

static bool scale(struct quantity q, u64 unit, u64 *out)
{
    unsigned __int128 value = (unsigned __int128)q.whole * unit +
                              (unsigned __int128)q.billionths * unit / BILLION;

    if (value > UINT64_MAX) return false;
    *out = (u64)value;
    return true;
}

bool units_parse_bytes(str text, enum units_kilo kilo, u64 *out)
{
    static const char letters[] = "kmgt";
    struct quantity q;
    u64 unit = 1;

    if (!take_quantity(&text, &q)) return false;
    const char *letter = text.len ? strchr(letters, text.at[0] | 0x20) : NULL;
    if (letter) {
        text = str_from(text.at + 1, text.len - 1);
        for (const char *l = letters; l <= letter; l++) unit *= text.len ? 1024 : (u64)kilo;
        (void)str_take_prefix(&text, STR("i"));
    }
    return (!text.len || str_is_word(text, "b")) && (letter || !q.billionths) &&
           scale(q, unit, out);
}

bool units_parse_duration(str text, nanos *out)
{
    struct quantity q;

    if (!take_quantity(&text, &q)) return false;
    for (u32 i = 0; i < ARRAY_LEN(time_units); i++)
        if (str_equal(text, str_of(time_units[i].name))) return scale(q, time_units[i].size, out);
    return false;
}

bool units_parse_duration_in(str text, nanos unit, u64 *out)
{
    nanos duration;

    if (!units_parse_duration(text, &duration) || duration % unit) return false;
    *out = duration / unit;
    return true;
}

bool units_parse_percent(str text, u64 of, u64 *out)
{
    struct quantity q;

    return take_quantity(&text, &q) && str_equal(text, STR("%")) && q.whole <= 100 &&
           scale(q, of / 100, out);
}

/* Takes the first unit that divides the value, or else the last. */
static struct units_text spell(u64 value, const struct unit *units, u32 count)
{
    struct units_text out;

    while (--count && value % units->size) units++;
    (void)snprintf(out.at, sizeof out.at, "%" PRIu64 "%s", value / units->size, units->name);
    return out;
}

struct units_text units_exact_bytes(u64 bytes)
{
    return spell(bytes, redis_size_units, ARRAY_LEN(redis_size_units));
}

struct units_text units_exact_duration(nanos duration)
{
    return spell(duration, time_units, ARRAY_LEN(time_units));
}
