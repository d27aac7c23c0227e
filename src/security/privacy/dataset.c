/* See dataset.h. */
#include "security/privacy/dataset.h"

#include "base/mutant.h"
#include "base/problem.h"

str dataset_next_group(str *names) { return str_cut(names, ','); }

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

static bool take_bounds(void *target, str value, struct problem *problem)
{
    struct dataset *d = target;
    struct dataset_bounds b = {.field = str_cut(&value, ':')};
    str low = str_cut(&value, ':');

    if (!b.field.len || !str_to_i64(low, &b.low) || !str_to_i64(value, &b.high) ||
        b.low >= b.high || b.low < -DATASET_BOUND_MAX || b.high > DATASET_BOUND_MAX)
        return problem_set(problem,
                           "bounds= needs FIELD:LOW:HIGH, with integers from -10^12 to 10^12 and "
                           "LOW below HIGH");
    if (dataset_bounds_of(d, b.field))
        return problem_set(problem, "the field '%.*s' has bounds twice", SHOWN(b.field));
    if (d->bounds_count == DATASET_FIELDS_MAX)
        return problem_set(problem, "at most %d fields have bounds", DATASET_FIELDS_MAX);
    d->bounds[d->bounds_count++] = b;
    return true;
}

static bool has_group(str names, str name)
{
    while (names.len)
        if (str_equal(dataset_next_group(&names), name)) return true;
    return false;
}

static bool take_groups(void *target, str value, struct problem *problem)
{
    struct dataset *d = target;
    static const char form[] = "groups= needs FIELD:NAME,NAME,... without an empty name";
    struct dataset_groups g = {.field = str_cut(&value, ':')};

    g.names = value;
    if (!g.field.len || !value.len || value.at[value.len - 1] == ',')
        return problem_set(problem, "%s", form);
    while (value.len) {
        str name = dataset_next_group(&value);
        if (!name.len) return problem_set(problem, "%s", form);
        if (++g.count > DATASET_GROUPS_MAX)
            return problem_set(problem, "a field has at most %d groups", DATASET_GROUPS_MAX);
        if (has_group(value, name))
            return problem_set(problem, "the group '%.*s' is listed twice", SHOWN(name));
    }
    if (dataset_groups_of(d, g.field))
        return problem_set(problem, "the field '%.*s' has groups twice", SHOWN(g.field));
    if (d->groups_count == DATASET_FIELDS_MAX)
        return problem_set(problem, "at most %d fields have groups", DATASET_FIELDS_MAX);
    d->groups[d->groups_count++] = g;
    return true;
}

#define NAME(member) "a value", OPTION_TEXT(struct dataset, member, 1, SIZE_MAX)
static const struct option_row rows[] = {
    {"index", NAME(index)},
    {"unit", NAME(unit)},
    {"unit-source", NAME(unit_source)},
    {"max-rows", "a number from 1 to 1000",
     OPTION_NUMBER(struct dataset, rows_max, 1, DATASET_ROWS_MAX)},
    {"delay", "a duration from 1ms to 1m",
     OPTION_DURATION(struct dataset, delay, 1, NANOS_MS, 60 * NANOS_SEC)},
    {"bounds", "FIELD:LOW:HIGH", .read = take_bounds, .may_repeat = true},
    {"groups", "FIELD:NAME,NAME,...", .read = take_groups, .may_repeat = true},
};
const struct option_table dataset_options = {rows, ARRAY_LEN(rows), .is_lenient = true,
                                             .verb = "needs"};

bool dataset_parse(const str *options, u32 count, struct dataset *out, struct problem *problem)
{
    u64 given = 0;

    problem_clear(problem);
    *out = (struct dataset){.rows_max = 1, .delay = NANOS_SEC};
    for (u32 i = 0; i < count; i++) {
        str value = options[i], name = str_cut(&value, '=');
        const struct option_row *row = option_find(&dataset_options, options[i], &value);
        if (!row) return problem_set(problem, "a data set has no option '%.*s'", SHOWN(name));
        if (!value.len && !row->read && !(given & BIT(row - rows)))
            return problem_set(problem, "%.*s= needs a value", SHOWN(name));
        if (!option_take(&dataset_options, row, value, out, &given, problem)) return false;
    }
    return (out->index.len && out->unit.len) ||
           problem_set(problem, "a data set needs index= and unit=");
}
