#include "cli/common/flags.h"

#include "cli/common/complete.h"
#include "cli/common/verbs.h"

#define NOUN_FLAGS_MAX 32

static const struct option_row json_flag = CALL_SWITCH("--json", json, "print the result as JSON");
static const struct option_row dry_run_flag = CALL_SWITCH(
    "--dry-run", dry_run, "show what would happen, but change nothing");

const struct flag_table flags_yes = {.rows = FLAG_ROWS(FLAG_YES)};
const struct flag_table flags_risk = {.rows = FLAG_ROWS(FLAG_RISK)};
const struct flag_table flags_force = {
    .rows = FLAG_ROWS(
        CALL_SWITCH("--force", force,
                    "confirm the loss: of a node for good, or of an origin's pending writes"))};

struct flag_list {
    const struct option_row *rows[NOUN_FLAGS_MAX];
    u32 count;
};

/* A flag of several verbs has the position that the last verb gives it. */
static void add(struct flag_list *list, const struct option_row *row)
{
    u32 kept = 0;

    for (u32 i = 0; i < list->count; i++)
        if (strcmp(list->rows[i]->name, row->name) != 0) list->rows[kept++] = list->rows[i];
    assert(kept < NOUN_FLAGS_MAX);
    list->rows[kept] = row;
    list->count = kept + 1;
}

static struct flag_list flags_of(const struct verb *verbs, u32 count)
{
    struct flag_list list = {{&json_flag}, 1};

    for (u32 v = 0; v < count; v++)
        if (verbs[v].traits & VERB_POSTS) add(&list, &dry_run_flag);
    for (u32 v = 0; v < count; v++)
        for (u32 i = 0; verbs[v].flags && verbs[v].flags->rows[i].name; i++)
            add(&list, &verbs[v].flags->rows[i]);
    return list;
}

int flags_take(struct verb_call *call, char **args, int count, struct problem *problem)
{
    const struct flag_list list = flags_of(call->verb, 1);
    str value = str_of(args[0]), name = str_cut(&value, '=');

    for (u32 i = 0; i < list.count; i++) {
        const struct option_row *row = list.rows[i];
        if (!str_equal(name, str_of(row->name)) || (value.at && !row->placeholder)) continue;
        bool takes_next = row->placeholder && !value.at;
        if (takes_next) value = str_of(count > 1 ? args[1] : "");
        if (!row->placeholder) value = STR("yes");
        const struct option_table table = {.rows = row, .count = 1, .verb = "takes"};
        void *target = row->tags & FLAG_OF_CALL ? call : call->flags;
        if (value.len)
            (void)option_take(&table, row, value, target, &(u64){0}, problem);
        else
            (void)problem_set(problem, "%s needs a value", args[0]);
        return 1 + takes_next;
    }
    return 0;
}

void flags_print_help(const struct noun *noun)
{
    const struct flag_list list = flags_of(noun->verbs, noun->verb_count);

    for (u32 i = 0; i < list.count; i++) {
        const struct option_row *row = list.rows[i];
        if (row->placeholder)
            printf("    %s %s  %s\n", row->name, row->placeholder, row->help);
        else
            printf("    %-18s %s\n", row->name, row->help);
    }
}

void flags_offer(const struct noun *noun, bool explained)
{
    const struct flag_list list = flags_of(noun->verbs, noun->verb_count);

    for (u32 i = 0; i < list.count; i++)
        complete_offer(list.rows[i]->name, list.rows[i]->help, explained);
}
