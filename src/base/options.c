/* See options.h. */
#include "base/options.h"

#include "base/assert.h"

const struct option_row *option_find(const struct option_table *t, str option, str *value)
{
    str name = str_cut(&option, '=');

    *value = option.at ? option : STR("");
    for (const struct option_row *row = t->rows; row < t->rows + t->count; row++)
        if (t->is_lenient ? str_is_word(name, row->name)
                          : option.at && str_equal(name, str_of(row->name)))
            return row;
    return NULL;
}

/* ---- Values ---- */

/* The durations of level 3: a whole number, and one of ms, s, m, h and d in either case. */
static bool parse_stored_duration(str text, nanos *out)
{
    u8 lower[24];
    size_t digits = 0;
    i64 number;

    if (!text.len || text.len > sizeof lower) return false;
    while (digits < text.len && text.at[digits] >= '0' && text.at[digits] <= '9') digits++;
    str unit = str_from(text.at + digits, text.len - digits);
    for (size_t i = 0; i < text.len; i++) lower[i] = text.at[i] | 0x20;
    return str_to_i64(str_from(text.at, digits), &number) &&
           (unit.len == 1 || str_is_word(unit, "ms")) &&
           units_parse_duration(str_from(lower, text.len), out);
}

/* 1m is less than 1mb. Where 1mb is the minimum, the user can only mean that. */
static bool parse_size(str text, u64 min, u64 *out)
{
    return (units_parse_bytes(text, UNITS_K_IS_1024, out) && *out == min) ||
           units_parse_bytes(text, UNITS_K_IS_1000, out);
}

static bool parse_choice(const char *choices, str text, u64 *out)
{
    *out = 0;
    for (str rest = str_of(choices); rest.at; ++*out)
        if (str_equal_word(str_cut(&rest, '|'), text)) return true;
    return false;
}

/* *out is the figure that the row's bounds limit. */
static bool parse(const struct option_row *row, str text, u64 *out)
{
    i64 number;

    switch (row->type) {
    case OPTION_IS_TEXT: *out = text.len; return true;
    case OPTION_IS_CHOICE: return parse_choice(row->choices, text, out);
    case OPTION_IS_NUMBER:
        if (!str_to_i64(text, &number) || number < 0) return false;
        *out = (u64)number;
        return true;
    case OPTION_IS_BYTES: return parse_size(text, row->min, out);
    case OPTION_IS_DURATION:
        return parse_stored_duration(text, out) ||
               (units_parse_duration(text, out) && *out % NANOS_MS == 0);
    case OPTION_IS_ARGUMENT:
    case OPTION_IS_CUSTOM: break;
    }
    return false;
}

static bool store(const struct option_row *row, str text, void *target)
{
    void *member = (u8 *)target + row->offset;
    u64 value;

    if (row->type == OPTION_IS_ARGUMENT) {
        *(const char **)member = (const char *)text.at;
        return true;
    }
    if (!parse(row, text, &value) || value < row->min || value > row->max) return false;
    if (row->type == OPTION_IS_DURATION) value /= row->unit;
    assert((row->type == OPTION_IS_TEXT) == (row->size == sizeof(str)));
    switch (row->size) {
    case sizeof(u8): *(u8 *)member = (u8)value; break;
    case sizeof(u16): *(u16 *)member = (u16)value; break;
    case sizeof(u32): *(u32 *)member = (u32)value; break;
    case sizeof(u64): *(u64 *)member = value; break;
    default: *(str *)member = text;
    }
    return true;
}

bool option_take(const struct option_table *t, const struct option_row *row, str value,
                 void *target, u64 *given, struct problem *problem)
{
    u64 bit = (u64)1 << (row - t->rows);

    if (*given & bit && !row->may_repeat)
        return problem_set(problem, "%s= is given twice", row->name);
    *given |= bit;
    return (row->read ? row->read(target, value, problem) : store(row, value, target)) ||
           problem_set(problem, "%s= %s %s", row->name, t->verb, row->expected);
}

/* ---- Stored options ---- */

static bool needs_respelling(const struct option_row *row, str value)
{
    nanos duration;
    i64 bytes;

    return (row->type == OPTION_IS_BYTES &&
            (!str_to_bytes(value, &bytes) || (u64)bytes < row->min)) ||
           (row->type == OPTION_IS_DURATION && !parse_stored_duration(value, &duration));
}

str option_respell_value(const struct option_row *row, str text, struct units_text *room)
{
    u64 value;

    if (!needs_respelling(row, text) || !parse(row, text, &value)) return text;
    *room = row->type == OPTION_IS_BYTES ? units_exact_bytes(value) : units_exact_duration(value);
    return str_of(room->at);
}

void option_respell(const struct option_table *t, str option, struct buf *out)
{
    struct units_text room;
    str value;
    const struct option_row *row = t ? option_find(t, option, &value) : NULL;

    buf_append(out, option.at, option.len - (row ? value.len : 0));
    if (row) buf_append_str(out, option_respell_value(row, value, &room));
}

void options_put(const struct option_table *t, const str *options, u32 count, struct buf *out)
{
    for (u32 i = 0; i < count; i++) {
        size_t start = out->len;
        buf_append_u32(out, 0);
        option_respell(t, options[i], out);
        put_u32(buf_bytes(out) + start, (u32)(out->len - start - sizeof(u32)));
    }
}

bool options_next(struct reader *options, str *out)
{
    if (!reader_left(options)) return false;
    *out = reader_str(options, reader_u32(options));
    return !options->bad;
}
