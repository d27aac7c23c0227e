/* See dataset.h. */
#include "security/privacy/dataset.h"

#include "base/mutant.h"
#include "base/problem.h"

#include <stdarg.h>
#include <stdio.h>

static bool fail(struct dataset_problem *problem, const char *format, ...) PRINTF_LIKE(2, 3);
static bool fail(struct dataset_problem *problem, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    (void)vsnprintf(problem->text, sizeof problem->text, format, args);
    va_end(args);
    return false;
}

/* Returns the text before the separator, and leaves what follows. */
static str take_until(str *text, u8 separator)
{
    const u8 *at = text->len ? memchr(text->at, separator, text->len) : NULL;
    str first = at ? str_from(text->at, (size_t)(at - text->at)) : *text;

    *text = at ? str_from(at + 1, text->len - first.len - 1) : STR("");
    return first;
}

str dataset_next_group(str *names) { return take_until(names, ','); }

const struct dataset_bounds *dataset_bounds_of(const struct dataset *d, str field)
{
    for (u32 i = 0; i < d->bounds_count; i++)
        if (str_equal(d->bounds[i].field, field)) return &d->bounds[i];
    return NULL;
}

const struct dataset_groups *dataset_groups_of(const struct dataset *d, str field)
{
    for (u32 i = 0; i < d->groups_count; i++)
        if (str_equal(d->groups[i].field, field)) return &d->groups[i];
    return NULL;
}

u64 dataset_sensitivity(const struct dataset *d, const struct dataset_bounds *summed)
{
    i64 magnitude = !summed ? 1 : summed->high > -summed->low ? summed->high : -summed->low;

    return (MUTANT(sensitivity_of_one_row) ? 1 : d->rows_max) * (u64)magnitude;
}

static bool take_bounds(struct dataset *d, str value, struct dataset_problem *problem)
{
    struct dataset_bounds b = {.field = take_until(&value, ':')};
    str low = take_until(&value, ':');

    if (!b.field.len || !str_to_i64(low, &b.low) || !str_to_i64(value, &b.high) ||
        b.low >= b.high || b.low < -DATASET_BOUND_MAX || b.high > DATASET_BOUND_MAX)
        return fail(problem, "bounds= needs FIELD:LOW:HIGH, with integers from -10^12 to 10^12 and "
                             "LOW below HIGH");
    if (dataset_bounds_of(d, b.field))
        return fail(problem, "the field '%.*s' has bounds twice", SHOWN(b.field));
    if (d->bounds_count == DATASET_FIELDS_MAX)
        return fail(problem, "at most %d fields have bounds", DATASET_FIELDS_MAX);
    d->bounds[d->bounds_count++] = b;
    return true;
}

static bool has_group(str names, str name)
{
    while (names.len)
        if (str_equal(dataset_next_group(&names), name)) return true;
    return false;
}

static bool take_groups(struct dataset *d, str value, struct dataset_problem *problem)
{
    static const char form[] = "groups= needs FIELD:NAME,NAME,... without an empty name";
    struct dataset_groups g = {.field = take_until(&value, ':')};

    g.names = value;
    if (!g.field.len || !value.len || value.at[value.len - 1] == ',')
        return fail(problem, "%s", form);
    while (value.len) {
        str name = dataset_next_group(&value);
        if (!name.len) return fail(problem, "%s", form);
        if (++g.count > DATASET_GROUPS_MAX)
            return fail(problem, "a field has at most %d groups", DATASET_GROUPS_MAX);
        if (has_group(value, name))
            return fail(problem, "the group '%.*s' is listed twice", SHOWN(name));
    }
    if (dataset_groups_of(d, g.field))
        return fail(problem, "the field '%.*s' has groups twice", SHOWN(g.field));
    if (d->groups_count == DATASET_FIELDS_MAX)
        return fail(problem, "at most %d fields have groups", DATASET_FIELDS_MAX);
    d->groups[d->groups_count++] = g;
    return true;
}

static bool take_option(struct dataset *d, str *rows, str value, struct dataset_problem *problem)
{
    str name = take_until(&value, '=');
    str *single = str_is_word(name, "index")         ? &d->index
                  : str_is_word(name, "unit-source") ? &d->unit_source
                  : str_is_word(name, "unit")        ? &d->unit
                  : str_is_word(name, "max-rows")    ? rows
                  : str_is_word(name, "delay")       ? &d->delay
                                                     : NULL;

    if (str_is_word(name, "bounds")) return take_bounds(d, value, problem);
    if (str_is_word(name, "groups")) return take_groups(d, value, problem);
    if (!single) return fail(problem, "a data set has no option '%.*s'", SHOWN(name));
    if (single->len) return fail(problem, "%.*s= is given twice", SHOWN(name));
    *single = value;
    return value.len || fail(problem, "%.*s= needs a value", SHOWN(name));
}

bool dataset_parse(const str *options, u32 count, struct dataset *out,
                   struct dataset_problem *problem)
{
    str rows = {0};
    i64 rows_max = 1;

    *out = (struct dataset){0};
    for (u32 i = 0; i < count; i++)
        if (!take_option(out, &rows, options[i], problem)) return false;
    if (!out->index.len || !out->unit.len)
        return fail(problem, "a data set needs index= and unit=");
    if (rows.len && (!str_to_i64(rows, &rows_max) || rows_max < 1 || rows_max > DATASET_ROWS_MAX))
        return fail(problem, "max-rows= needs a number from 1 to %d", DATASET_ROWS_MAX);
    out->rows_max = (u32)rows_max;
    return true;
}
