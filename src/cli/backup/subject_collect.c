/* Collects the subjects of one backup key from a keyspace and its hidden predecessors: subject_keys.h. */
#include "cli/backup/backup_cut.h"
#include "cli/backup/keyspace_calls.h"
#include "cli/backup/restore_client.h"
#include "cli/backup/subject_keys.h"
#include "storage/store/store.h"

/* The client calls this before a retry. */
static bool give_up(void *has_given_up, u64 bytes)
{
    (void)bytes;
    *(bool *)has_given_up = true;
    return false;
}

/* Returns whether the backup lacks any partition of the keyspace. */
static bool mark_missing_slots(const struct backup_cut *cut, u64 keyspace, bool slots[SLOTS])
{
    bool lacks_any = false;

    for (u32 i = 0; i < cut->missing_count; i++) {
        const struct backup_group *g = &cut->groups[cut->group_count + i];
        if (g->keyspace != keyspace) continue;
        u64 last = json_get_u64(&cut->map, g->item, "slot-last");
        for (u32 slot = g->partition; slot <= last && slot < SLOTS; slot++) slots[slot] = true;
        lacks_any = true;
    }
    return lacks_any;
}

/* The keys of each partition in the backup must be read, even if the keyspace is hidden by now. */
static bool is_optional(const struct subject_collector *c, u32 k)
{
    u64 id = json_get_u64(c->keyspaces, k, "id");

    for (u32 i = 0; c->cut && i < c->cut->group_count; i++)
        if (c->cut->groups[i].keyspace == id) return false;
    return c->cut && (c->cut->skips_damaged || backup_is_left_out(c->cut, c->keyspaces, k) ||
                      backup_is_left_out(c->cut, c->keyspaces, c->newest));
}

/* The erasures come first, or a key that is erased meanwhile would pass for a newer key. */
static bool fetch(struct subject_collector *c, u32 k, bool with_keys, struct subject_list *out)
{
    str name = json_get_str(c->keyspaces, k, "name");
    bool skipped[SLOTS] = {0}, has_given_up = false;
    struct restore_client client;

    c->is_partial |= c->cut &&
                     mark_missing_slots(c->cut, json_get_u64(c->keyspaces, k, "id"), skipped);
    bool ok = restore_client_open_subject_keys(&client, c->env, c->node, name);
    client.progress = is_optional(c, k) ? give_up : NULL;
    client.context = &has_given_up;
    ok = ok &&
         (!c->lists_erasures || subject_fetch_erasures(&client.sink, skipped, &out->erasures)) &&
         (!with_keys || subject_fetch_keys(&client.sink, skipped, &out->keys));
    /* A deleted keyspace without a backup key vanishes once it is known to have no erasure. */
    ok |= has_given_up || (client.is_missing && !with_keys);
    c->is_partial |= has_given_up;
    c->is_stale |= has_given_up && k == c->newest;
    if (!ok)
        (void)snprintf(c->problem, sizeof c->problem, "cannot read the subjects' keys of %.*s: %s",
                       STR_ARG(name), client.sink.problem);
    restore_client_close(&client);
    return ok;
}

bool subject_collect(struct subject_collector *c, struct subject_list *out)
{
    const struct json *j = c->keyspaces;
    str key_name = str_from(json_get_str(j, c->newest, "backup-key").at, 2UL * MASTER_NAME_BYTES);
    u32 all = json_get(j, 0, "hidden");
    bool ok = fetch(c, c->newest, true, out);

    if (!json_get(j, c->newest, "state")) out->live_bytes = out->keys.len;
    for (u32 k = 0; ok && all && (k = json_each(j, all, k));) {
        bool shares_key = str_begins(json_get_str(j, k, "backup-key"), key_name);
        struct subject_list more = {0};
        if (k == c->newest || !json_get(j, k, "subjects") ||
            !str_equal(keyspace_public_name(j, k), keyspace_public_name(j, c->newest)) ||
            !(shares_key || keyspace_lineage(j, 0, k) == keyspace_lineage(j, 0, c->newest)))
            continue;
        ok = fetch(c, k, shares_key, &more);
        subject_list_merge(out, &more);
    }
    return ok;
}
