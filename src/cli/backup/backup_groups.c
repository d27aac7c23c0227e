/* Which groups of the cluster map a backup copies. */
#include "cli/backup/backup_cut.h"

#include "base/mem.h"
#include "base/search.h"
#include "cli/backup/backup_selection.h"
#include "model/core/regions.h"

#include <stdlib.h>

#define LEDGER_BACKUP_LEVEL 4

/* Groups come in about the order of their keyspaces, so the search begins at the previous result. */
static u32 find_keyspace(const struct json *j, str name, u32 previous)
{
    u32 all = json_get(j, 0, "keyspaces"), k = previous;

    do {
        if (k && str_equal(json_get_str(j, k, "name"), name)) return k;
        k = json_each(j, all, k);
    } while (k != previous);
    return 0;
}

bool backup_is_topic(const struct json *keyspaces, u32 k)
{
    return str_equal(json_get_str(keyspaces, k, "model"), STR("topic"));
}

bool backup_is_coordinator(const struct json *keyspaces, u32 k)
{
    return str_equal(json_get_str(keyspaces, k, "model"), STR("coordinator"));
}

bool backup_is_confined(const struct backup_cut *c, const struct json *keyspaces, u32 k)
{
    return json_get(keyspaces, k, "residency") &&
           !core_datacentres_are_within(c->datacentre ? str_of(c->datacentre) : STR(""),
                                        json_get_str(keyspaces, k, "datacentres"));
}

bool backup_is_left_out(const struct backup_cut *c, const struct json *keyspaces, u32 k)
{
    bool takes_ledgers = c->takes_eventual &&
                         json_get_u64(&c->cluster, 0, "version") >= LEDGER_BACKUP_LEVEL;

    return (!takes_ledgers && backup_uses(keyspaces, k, STORED_BACKUP_SIGNED)) ||
           backup_is_confined(c, keyspaces, k) ||
           (c->selection && !backup_is_selected(c->selection, keyspaces, k));
}

static u32 majority_of(const struct json *j, u32 g)
{
    u32 all = json_get(j, g, "members"), voters = 0;

    for (u32 m = json_each(j, all, 0); m; m = json_each(j, all, m))
        voters += str_equal(json_get_str(j, m, "role"), STR("voter"));
    return voters / 2 + 1;
}

static int by_id(const void *a, const void *b)
{
    const struct backup_group *x = a, *y = b;

    if (x->is_missing != y->is_missing) return x->is_missing - y->is_missing;
    return (x->id > y->id) - (x->id < y->id);
}

static int by_value(const void *a, const void *b)
{
    const u64 *x = a, *y = b;

    return (*x > *y) - (*x < *y);
}

void backup_cut_list_groups(struct backup_cut *c)
{
    const struct json *j = &c->map;
    u32 all = json_get(j, 0, "groups"), k = 0;

    c->groups = mem_zalloc_array(2 * json_count(j, all) + 1, sizeof *c->groups);
    c->others = mem_zalloc_array(json_count(j, all) + 1, sizeof *c->others);
    for (u32 g = json_each(j, all, 0); g; g = json_each(j, all, g)) {
        str keyspace = json_get_str(j, g, "keyspace");
        k = find_keyspace(&c->keyspaces, keyspace, k);
        bool is_eventual = k && backup_uses(&c->keyspaces, k, STORED_BACKUP_MERGED);
        bool is_left_out = k && (backup_is_left_out(c, &c->keyspaces, k) ||
                                 (!c->takes_topics && backup_is_of_kafka(&c->keyspaces, k)));
        if (str_equal(keyspace, STR("core")) || json_get_true(j, g, "hidden") || is_left_out ||
            (is_eventual && !c->takes_eventual)) {
            c->others[c->other_count++] = json_get_u64(j, g, "id");
            continue;
        }
        u32 majority = k && backup_uses(&c->keyspaces, k, STORED_BACKUP_FROM_MAJORITY)
                           ? majority_of(j, g)
                           : 0;
        struct backup_group *group = &c->groups[c->group_count++];
        *group = (struct backup_group){.id = json_get_u64(j, g, "id"),
                                       .keyspace = k ? json_get_u64(&c->keyspaces, k, "id") : 0,
                                       .bytes = json_get_u64(j, g, "bytes") * u64_max(majority, 1),
                                       .partition = (u32)json_get_u64(j, g, "slot-first"),
                                       .is_eventual = is_eventual,
                                       .item = g,
                                       .keyspace_item = k,
                                       .majority = majority};
        group->is_ledger = k && backup_uses(&c->keyspaces, k, STORED_BACKUP_SIGNED);
        backup_cut_recall_troubles(c, group);
        if (group->may_be_stale) { /* a second file names the loss */
            c->groups[c->group_count++] = *group;
            group->is_missing = true;
        }
        if (group->is_missing) c->others[c->other_count++] = group->id;
        c->missing_count += group->is_missing;
    }
    qsort(c->groups, c->group_count, sizeof *c->groups, by_id); /* searched while writes are held */
    qsort(c->others, c->other_count, sizeof *c->others, by_value);
    c->group_count -= c->missing_count;
}

struct backup_group *backup_cut_group(struct backup_cut *c, u64 id)
{
    u32 at;

    LOWER_BOUND(at, c->group_count, c->groups[at].id < id);
    return at < c->group_count && c->groups[at].id == id ? &c->groups[at] : NULL;
}

bool backup_cut_knows_group(struct backup_cut *c, u64 id)
{
    return backup_cut_group(c, id) || bsearch(&id, c->others, c->other_count, sizeof id, by_value);
}
