/* See derived.h. */
#include "server/survey/derived.h"

#include "base/escape.h"
#include "base/mem.h"

#include <stdlib.h>

enum { BUILDS_NAMED = 8 };

/* Several replicas report an index. Two nodes report a consumer during a change of leader. */
static int severity(str state)
{
    static const char *const states[] = {"ready",    "starting", NULL,
                                         "retrying", "stopped",  "over-limit"};
    int of_others = 0;

    for (int i = 0; i < (int)ARRAY_LEN(states); i++) {
        if (!states[i]) of_others = i;
        if (states[i] && str_equal(state, str_of(states[i]))) return i;
    }
    return of_others;
}

static int compare_names(const struct derived_row *a, const struct derived_row *b)
{
    int order = str_compare(a->keyspace, b->keyspace);

    return order ? order : str_compare(a->name, b->name);
}

static int compare_rows(const void *left, const void *right)
{
    const struct derived_row *a = left, *b = right;
    int order = compare_names(a, b);

    return order ? order : severity(b->state) - severity(a->state);
}

static struct derived_row read_row(const struct json *j, u32 item)
{
    return (struct derived_row){.keyspace = json_get_str(j, item, "keyspace"),
                                .name = json_get_str(j, item, "name"),
                                .state = json_get_str(j, item, "state"),
                                .type = json_get_str(j, item, "type"),
                                .error = json_get_str(j, item, "error"),
                                .consumer = json_get_str(j, item, "consumer"),
                                .into = json_get_str(j, item, "into")};
}

struct derived_row *survey_derived(const struct survey *s, const char *member, u32 *count)
{
    struct derived_row *rows = NULL;
    u32 reported = 0, cap = 0;

    for (u32 i = 0; i < s->count; i++) {
        const struct json *j = &s->each[i].local;
        u32 all = s->each[i].answers ? json_get(j, 0, member) : 0;
        for (u32 at = all ? json_each(j, all, 0) : 0; at; at = json_each(j, all, at)) {
            rows = mem_grow(rows, reported, &cap, sizeof *rows);
            rows[reported++] = read_row(j, at);
        }
    }
    if (reported) qsort(rows, reported, sizeof *rows, compare_rows);
    *count = 0;
    for (u32 i = 0; i < reported; i++)
        if (!*count || compare_names(&rows[*count - 1], &rows[i])) rows[(*count)++] = rows[i];
    return rows;
}

bool survey_say_index_builds(const struct survey *s, struct buf *out)
{
    u32 count, building = 0;
    struct derived_row *rows = survey_derived(s, "indexes", &count);

    for (u32 i = 0; i < count; i++) {
        if (!str_equal(rows[i].state, STR("building")) || building++ >= BUILDS_NAMED) continue;
        buf_append_text(out, building == 1 ? "indexes being built: " : ", ");
        escape_word(out, rows[i].name);
        buf_printf(out, " (%.*s)", STR_ARG(rows[i].keyspace));
    }
    if (building > BUILDS_NAMED) buf_printf(out, " and %u more", building - BUILDS_NAMED);
    if (building) buf_append_text(out, "; their queries scan until the build has finished");
    mem_free(rows);
    return building;
}
