/* Decides which partitions --skip-damaged leaves out of a cut, and names them: backup_cut.h. */
#include "cli/backup/backup_cut.h"

#include "base/escape.h"
#include "base/mem.h"
#include "base/search.h"

#include <stdio.h>

enum { FAILED_READS_MAX = 6 };
#define ABSENCE_MAX (20 * NANOS_SEC) /* elections, splits and merges are shorter */

struct backup_trouble {
    u64 group;
    nanos absent_since; /* 0: a node has offered the group in the latest attempt */
    u32 failed_reads;
    bool is_missing, may_be_stale;
};

static struct backup_trouble *trouble_of(struct backup_cut *c, u64 group)
{
    u32 at;

    LOWER_BOUND(at, c->trouble_count, c->troubles[at].group < group);
    if (at < c->trouble_count && c->troubles[at].group == group) return &c->troubles[at];
    c->troubles = mem_grow(c->troubles, c->trouble_count, &c->trouble_cap, sizeof *c->troubles);
    memmove(c->troubles + at + 1, c->troubles + at,
            (c->trouble_count++ - at) * sizeof *c->troubles);
    c->troubles[at] = (struct backup_trouble){.group = group};
    return &c->troubles[at];
}

void backup_describe_span(const struct backup_cut *c, const struct backup_group *g, struct buf *out)
{
    const struct json *j = &c->map;
    str to = json_get_str(j, g->item, "to");

    if (g->may_be_stale) {
        buf_append_text(out,
                        "the writes after the newest signed checkpoint of the reachable members");
    } else if (backup_is_topic(&c->keyspaces, g->keyspace_item)) {
        buf_append_text(out, "all offsets");
    } else if (json_get(j, g->item, "slot-last")) {
        buf_printf(out, "slots %u to %lu", g->partition, json_get_u64(j, g->item, "slot-last"));
    } else {
        buf_append_text(out, "the keys from ");
        escape_word(out, json_get_str(j, g->item, "from"));
        buf_append_text(out, to.len ? " to before " : " to the end");
        if (to.len) escape_word(out, to);
    }
}

static void advise(struct backup_cut *c, const struct backup_group *g)
{
    str name = json_get_str(&c->map, g->item, "keyspace");

    (void)snprintf(c->advice, sizeof c->advice,
                   "; to back up without group %lu, pass %s--exclude %.*s", g->id,
                   c->skips_damaged ? "" : "--skip-damaged, or ", STR_ARG(name));
}

void backup_cut_note_absent(struct backup_cut *c)
{
    nanos now = tool_now(c->env);

    for (const struct backup_group *g = c->groups; g < c->groups + c->group_count; g++) {
        struct backup_trouble *t = trouble_of(c, g->id);
        if (g->held || !t->absent_since) t->absent_since = g->held ? 0 : now;
        if (g->held) continue;
        t->is_missing = c->skips_damaged && now - t->absent_since >= ABSENCE_MAX;
        t->may_be_stale |= g->is_ledger && c->skips_damaged &&
                           now - t->absent_since >= ABSENCE_MAX / 2;
        if (!c->advice[0]) advise(c, g);
    }
}

void backup_cut_note_failed_read(struct backup_cut *c, const struct backup_group *g)
{
    struct backup_trouble *t = trouble_of(c, g->id);

    t->is_missing = ++t->failed_reads >= FAILED_READS_MAX && c->skips_damaged;
    if (!c->advice[0]) advise(c, g);
}

void backup_cut_recall_troubles(struct backup_cut *c, struct backup_group *g)
{
    const struct backup_trouble *t = trouble_of(c, g->id);

    g->failed_reads = t->failed_reads;
    g->is_missing = t->is_missing ||
                    (c->skips_damaged && json_get_true(&c->map, g->item, "guarded"));
    g->may_be_stale = t->may_be_stale && !g->is_missing;
}
