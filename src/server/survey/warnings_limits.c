/* The shared limits that are nearly used up (server/self/limits.h). Each gets one warning, from the
 * node that reports the highest use. */
#include "server/survey/warnings_internal.h"
#include "wire/remedy/remedy.h"

static u32 next_item(const struct survey_node *n, u32 item)
{
    u32 all = n->answers ? json_get(&n->local, 0, "limit-warnings") : 0;

    return all ? json_each(&n->local, all, item) : 0;
}

static const struct survey_node *fullest_node(const struct survey *s, str limit)
{
    const struct survey_node *fullest = NULL;
    u64 most = 0;

    for (const struct survey_node *n = s->each; n < s->each + s->count; n++) {
        for (u32 i = next_item(n, 0); i; i = next_item(n, i)) {
            u64 percent = json_get_u64(&n->local, i, "percent");
            if (percent <= most || !str_equal(json_get_str(&n->local, i, "limit"), limit)) continue;
            most = percent;
            fullest = n;
        }
    }
    return fullest;
}

void warnings_of_limits(const struct survey *s, struct warnings *w)
{
    for (const struct survey_node *n = s->each; n < s->each + s->count; n++) {
        for (u32 i = next_item(n, 0); i; i = next_item(n, i)) {
            str limit = json_get_str(&n->local, i, "limit");
            u64 group = json_get_u64(&n->local, i, "group");
            if (fullest_node(s, limit) != n) continue;
            warnings_add(w, WARNING_NOTE, REMEDY_LIMIT_NEAR, group ? "group" : "node",
                         group ? group : n->id, STR_ARG(limit),
                         json_get_u64(&n->local, i, "percent"),
                         STR_ARG(json_get_str(&n->local, i, "remedy")));
        }
    }
}
