/* Keys of keyspaces, for what leaves the nodes: backups. The core has them encrypted with a master key that it does not know, and
 * sees their names alone. Whoever erases a keyspace, or only its key, makes its backups unreadable. */
#include "model/core/core_internal.h"

#include "base/hash.h"
#include "base/search.h"

static str name_of(str key) { return str_from(key.at, CORE_KEY_NAME_BYTES); }

void core_do_ks_key(struct core_call *call)
{
    struct core_keyspace *k = core_find_keyspace(call->core, call->cmd->keyspace);
    str key = call->cmd->name;

    if (!k) {
        core_refuse(call, CORE_NO_SUCH, "there is no keyspace %u; quorate ks list shows them",
                    call->cmd->keyspace);
    } else if (key.len && key.len <= CORE_KEY_NAME_BYTES) {
        core_refuse(call, CORE_INVALID,
                    CORE_WORDING(call, "an encrypted key and its name are longer than that",
                                 "the encrypted key and its name are too short"));
    } else if (key.len && k->key.len && !str_equal(name_of(core_str(&k->key)), name_of(key))) {
        core_refuse(call, CORE_EXISTS,
                    CORE_WORDING(call, "keyspace %.*s has another key already: take that one",
                                 "keyspace %.*s already has a different key: use the existing key"),
                    STR_ARG(core_str(&k->name)));
    } else if (!str_equal(core_str(&k->key), key)) {
        if (!key.len) core_note_deleted_key(call, core_str(&k->key));
        k->key.len = (u8)key.len;
        mem_copy(k->key.bytes, key.at, key.len);
        core_save_keyspace(call, k);
    }
}

/* ---- Keys that outlive their keyspace: hidden.h ---- */

const struct core_kept_key *const *core_kept_keys(const struct core *c, u32 *count)
{
    *count = c->kept_key_count;
    return (const struct core_kept_key *const *)c->kept_keys;
}

bool core_has_backup_key(const struct core *c, str label)
{
    for (u32 i = 0; i < c->keyspace_count; i++)
        if (c->keyspaces[i]->key.len &&
            (!label.len || core_has_public_label(c->keyspaces[i], label)))
            return true;
    for (u32 i = 0; i < c->kept_key_count; i++)
        if (!core_key_is_erased(c->kept_keys[i]) &&
            (!label.len || str_equal(core_str(&c->kept_keys[i]->label), label)))
            return true;
    return false;
}

static u64 kept_key_id(const struct core_keyspace *k, str key)
{
    struct core_text label = core_public_label(k);

    return hash_mix(hash64(label.bytes, label.len), hash64(key.at, CORE_KEY_NAME_BYTES)) | 1;
}

static void add_kept_key(struct core_call *call, struct core_kept_key kept, str key)
{
    struct core *c = call->core;
    u32 at;

    kept.key.len = (u8)key.len;
    mem_copy(kept.key.bytes, key.at, key.len);
    if (core_find_kept_key(c, kept.id)) return;
    LOWER_BOUND(at, c->kept_key_count, c->kept_keys[at]->id < kept.id);
    c->kept_keys = mem_insert((void *)c->kept_keys, at, &c->kept_key_count, &c->kept_key_cap,
                              sizeof *c->kept_keys);
    c->kept_keys[at] = mem_copy_of(&kept, sizeof kept);
    core_save_kept_key(call, c->kept_keys[at]);
}

void core_keep_key(struct core_call *call, const struct core_keyspace *k, str key)
{
    if (!key.len) return;
    struct core_kept_key kept = {.id = kept_key_id(k, key),
                                 .lineage = core_keyspace_lineage(call->core, k),
                                 .label = core_public_label(k)};
    add_kept_key(call, kept, key);
}

/* The name proves to a keys file that this map has known the key. The row has no label, so a
 * restore may still bring the key back. */
void core_note_deleted_key(struct core_call *call, str key)
{
    if (key.len < CORE_KEY_NAME_BYTES || call->core->cluster.version < CORE_HIDDEN_LEVEL) return;
    struct core_kept_key kept = {.id = hash64(key.at, CORE_KEY_NAME_BYTES) | 1};
    add_kept_key(call, kept, name_of(key));
}

void core_inherit_key(struct core_call *call, struct core_keyspace *k, str key)
{
    const struct core_kept_key *kept = key.len ? core_find_kept_key(call->core, kept_key_id(k, key))
                                               : NULL;

    if (kept && core_key_is_erased(kept)) return;
    if (!k->key.len) {
        k->key.len = (u8)key.len;
        mem_copy(k->key.bytes, key.at, key.len);
    } else if (key.len && !str_equal(name_of(core_str(&k->key)), name_of(key))) {
        core_keep_key(call, k, key);
    }
}

/* A drop with drop=erase may be a mistake that a restore undoes. `ks erase` and --erase are final. */
static bool is_final(const struct core_call *call) { return call->cmd->op == CORE_HIDDEN; }

void core_erase_key_of(struct core_call *call, struct core_keyspace *k)
{
    const struct core *c = call->core;
    str name = name_of(core_str(&k->key));
    bool leaves_name = k->key.len && k->hidden != CORE_STAGED && is_final(call);

    if (!leaves_name) core_note_deleted_key(call, core_str(&k->key));
    k->key.len = 0;
    for (u32 i = 0; leaves_name && i < c->keyspace_count; i++) /* unless the key is still in use */
        leaves_name = !str_begins(core_str(&c->keyspaces[i]->key), name);
    if (leaves_name) core_keep_key(call, k, name);
}

void core_erase_keys(struct core_call *call, str label, u64 lineage)
{
    struct core *c = call->core;

    for (u32 i = 0; i < c->keyspace_count; i++) {
        struct core_keyspace *k = c->keyspaces[i];
        if (!k->key.len || (lineage && lineage != core_keyspace_lineage(c, k))) continue;
        if (!core_has_public_label(k, label)) continue;
        if (is_final(call))
            core_keep_key(call, k, name_of(core_str(&k->key)));
        else
            core_note_deleted_key(call, core_str(&k->key));
        k->key.len = 0;
        if (k->hidden == CORE_RETIRED) k->hidden = CORE_RETIRING; /* the subjects' keys go too */
        core_save_keyspace(call, k);
    }
    for (u32 i = c->kept_key_count; i-- > 0;) {
        struct core_kept_key *kept = c->kept_keys[i];
        if ((lineage && lineage != kept->lineage) || !str_equal(core_str(&kept->label), label))
            continue;
        if (core_key_is_erased(kept)) continue;
        if (is_final(call)) {
            memset(kept->key.bytes + CORE_KEY_NAME_BYTES, 0, kept->key.len - CORE_KEY_NAME_BYTES);
            kept->key.len = CORE_KEY_NAME_BYTES;
            core_save_kept_key(call, kept);
        } else {
            core_note_deleted_key(call, core_str(&kept->key));
            core_note_gone(call, CORE_KEPT_KEY, kept->id);
            core_drop_kept_key(c, kept);
            i = c->kept_key_count; /* the new row has moved the other rows */
        }
    }
}

void core_rewrap_kept_key(struct core_call *call)
{
    struct core_kept_key *kept = core_find_kept_key(call->core, call->cmd->other);
    str key = call->cmd->name;

    if (!kept || core_key_is_erased(kept) || key.len <= CORE_KEY_NAME_BYTES ||
        !str_begins(key, name_of(core_str(&kept->key)))) {
        core_refuse(call, CORE_NO_SUCH, "the cluster keeps no such backup key");
        return;
    }
    kept->key.len = (u8)key.len;
    mem_copy(kept->key.bytes, key.at, key.len);
    core_save_kept_key(call, kept);
}
