#include "cli/backup/backup_selection.h"

#include "base/glob.h"
#include "cli/backup/backup_cut.h"

bool backup_patterns_add(struct backup_patterns *p, str list, struct problem *problem)
{
    while (list.at) {
        str pattern = str_cut(&list, ',');
        if (!pattern.len || p->count == BACKUP_PATTERNS_MAX)
            return problem_set(problem, "--include and --exclude take up to %d names, none empty",
                               BACKUP_PATTERNS_MAX);
        p->at[p->count++] = pattern;
    }
    return true;
}

static bool matches(const struct backup_patterns *p, const struct json *keyspaces, u32 k)
{
    for (u32 i = 0; i < p->count; i++)
        if (glob_match(p->at[i], json_get_str(keyspaces, k, "name"))) return true;
    return false;
}

bool backup_is_selected(const struct backup_selection *s, const struct json *keyspaces, u32 k)
{
    if (matches(&s->exclude, keyspaces, k)) return false;
    if (!s->include.count || matches(&s->include, keyspaces, k)) return true;
    if (!backup_is_coordinator(keyspaces, k)) return false;
    /* A topic needs its committed offsets, and the outcomes of its transactions. */
    for (u32 all = json_get(keyspaces, 0, "keyspaces"), t = 0; (t = json_each(keyspaces, all, t));)
        if (backup_is_topic(keyspaces, t) && matches(&s->include, keyspaces, t)) return true;
    return false;
}

str backup_unmatched_pattern(const struct backup_selection *s, const struct json *keyspaces)
{
    u32 all = json_get(keyspaces, 0, "keyspaces");

    for (u32 i = 0; i < s->include.count; i++) {
        u32 k = json_each(keyspaces, all, 0);
        while (k && !glob_match(s->include.at[i], json_get_str(keyspaces, k, "name")))
            k = json_each(keyspaces, all, k);
        if (!k) return s->include.at[i];
    }
    return STR("");
}
