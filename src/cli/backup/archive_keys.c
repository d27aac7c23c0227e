/* See archive_keys.h. */
#include "cli/backup/archive_keys.h"

#include "cli/backup/backup_cut.h"
#include "cli/backup/flags.h"

#define RETRY_AFTER (2 * NANOS_SEC)

static void choose_node(struct archive_agent *a, const struct queued_point *q, u32 attempt)
{
    struct archive_nodes nodes = {0};
    u64 node = q->point.nodes[attempt % q->point.node_count].node;

    a->call->place = archive_nodes_get(&nodes, q->map->core, node)->place;
    archive_nodes_done(&nodes);
}

static void replace_keys(struct archive_agent *a, struct backup_keys *filed)
{
    struct archive_range *r;

    archive_lock(a);
    backup_keys_done(&a->keys);
    a->keys = *filed;
    for (u32 i = 0; (r = archive_index_range(&a->index, i)); i++) {
        bool is_locked = key_name_is_set(r->key) &&
                         !backup_keys_find_archive_key(&a->keys, r->key, &(struct archive_key){0});
        a->must_store_index |= is_locked != r->is_locked;
        r->is_locked = is_locked;
    }
    archive_unlock(a);
}

/* The master key is read again, because it may have been rotated. */
static bool write_keys(struct archive_agent *a, struct archive_keys *k,
                       const struct queued_point *q, str renewed)
{
    struct verb_call *call = a->call;
    const char *file = backup_flags(call)->keys_file;
    struct backup_keys taken = {0}, filed = {0};
    struct problem failure = {0};
    nanos began = tool_now(a->env);

    if (!file) return true;
    if (began < k->retry_at) return false;
    choose_node(a, q, k->attempts);
    call->failure = &failure;
    bool ok = backup_keys_read_master(&taken, call) && backup_keys_read_master(&filed, call) &&
              call_get(call, BACKUP_KEYSPACES_PATH);
    struct json keyspaces = call->answer;
    call->answer = (struct json){0};
    taken.archive = filed.archive = core_str(&a->name);
    taken.renewed = renewed;
    ok = ok && backup_keys_take(&taken, call, &keyspaces) &&
         backup_keys_write(&taken, call, file, NULL, &(u64){0}) &&
         backup_keys_find(&filed, call, file);
    call->failure = NULL;
    json_done(&keyspaces);
    problem_clear(&k->failure);
    if (!ok) {
        (void)problem_set(&k->failure, "the keys file cannot be brought up to date: %s",
                          failure.text);
        backup_keys_done(&taken);
        backup_keys_done(&filed);
        k->attempts++;
        k->retry_at = tool_now(a->env) + RETRY_AFTER;
        return false;
    }
    backup_keys_done(&k->taken);
    k->taken = taken;
    k->written_at = began;
    replace_keys(a, &filed);
    return true;
}

bool archive_keys_cover(struct archive_agent *a, struct archive_keys *k,
                        const struct queued_point *q)
{
    return k->written_at > q->taken_at || write_keys(a, k, q, STR(""));
}

/* The map of a queued point may be older than the keyspace's key. */
bool archive_keys_renew(struct archive_agent *a, struct archive_keys *k,
                        const struct queued_point *q, const struct core_keyspace *row)
{
    if (row->key.len) return write_keys(a, k, q, str_from(row->key.bytes, CORE_KEY_NAME_BYTES));
    if (!archive_keys_cover(a, k, q)) return false;
    const struct backup_key *taken = backup_keys_of(&k->taken, row->id);
    return !taken || write_keys(a, k, q, str_from(taken->name, sizeof taken->name));
}

static const struct backup_key *find(const struct archive_agent *a, const struct archive_keys *k,
                                     const struct queued_point *q, const struct core_keyspace *row)
{
    const struct backup_key *taken = backup_keys_of(&k->taken, row->id), *key = NULL;

    if (row->key.len) key = backup_keys_named(&a->keys, (const u8 *)row->key.bytes);
    /* An older answer may have a key that is erased by now. */
    if (!row->key.len && taken && k->written_at > q->taken_at)
        key = backup_keys_named(&a->keys, taken->name);
    return key && (key->has_salt || !row->settings[CORE_SUBJECTS]) ? key : NULL;
}

const char *archive_keys_get(struct archive_agent *a, struct archive_keys *k,
                             const struct queued_point *q, const struct core_keyspace *row,
                             struct archive_key *out)
{
    *out = (struct archive_key){0};
    if (!backup_flags(a->call)->keys_file)
        return row->settings[CORE_SUBJECTS] && !a->call->accept_risk
                   ? "it has subjects, so the agent needs a master key and --keys FILE"
                   : NULL;
    const struct backup_key *key = find(a, k, q, row);
    if (!key && !archive_keys_cover(a, k, q)) return k->failure.text;
    if (!key && !(key = find(a, k, q, row))) return "the keys file lacks its key";
    *out = key->archive;
    return NULL;
}
