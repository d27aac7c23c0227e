#include "frontend/admin/hidden.h"

#include "base/hex.h"
#include "frontend/admin/backup_topics.h"
#include "model/core/hidden.h"
#include "model/core/topics.h"

static const char *const restore_states[CORE_RESTORE_STATES] = {"none", "paused", "guarded"};

/* ---- The list ---- */

static void put_key(struct buf *out, bool *first, const struct core_text *key)
{
    if (!key->len) return;
    json_put_name(out, first, "backup-key");
    buf_append_u8(out, '"');
    hex_append(out, key->bytes, key->len);
    buf_append_u8(out, '"');
}

static void put_keyspace(struct buf *out, const struct core *map, const struct core_keyspace *k)
{
    static const char *const states[CORE_HIDDEN_STATES] = {[CORE_DROPPED] = "dropped",
                                                           [CORE_STAGED] = "restoring",
                                                           [CORE_RETIRING] = "deleting",
                                                           [CORE_RETIRED] = "subject-records"};
    struct core_text label = core_keyspace_label(k), public_label = core_public_label(k);
    bool first = true;

    json_begin_element(out);
    json_put_text(out, &first, "name", core_str(&label));
    json_put_text(out, &first, "public-name", core_str(&public_label));
    json_put_text(out, &first, "state", str_of(states[k->hidden]));
    json_put_number(out, &first, "id", k->id);
    json_put_number(out, &first, "lineage", core_keyspace_lineage(map, k));
    json_put_text(out, &first, "model", str_of(core_keyspace_model(k)->name));
    if (core_hidden_until_us(map, k) != UINT64_MAX)
        json_put_number(out, &first, "until-unix-s", core_hidden_until_us(map, k) / 1000000);
    if (k->settings[CORE_SUBJECTS]) json_put_bool(out, &first, "subjects", true);
    if (k->settings[CORE_RESIDENCY]) {
        json_put_bool(out, &first, "residency", true);
        json_put_text(out, &first, "datacentres", k->texts[CORE_DATACENTRES]);
    }
    put_key(out, &first, &k->key);
    buf_append_u8(out, '}');
}

static void put_kept_key(struct buf *out, const struct core_kept_key *kept)
{
    bool first = true;

    json_begin_element(out);
    json_put_text(out, &first, "name", core_str(&kept->label));
    json_put_text(out, &first, "public-name", core_str(&kept->label));
    json_put_text(out, &first, "state", STR("backup-key"));
    put_key(out, &first, &kept->key);
    buf_append_u8(out, '}');
}

void admin_put_hidden(struct buf *out, bool *first, const struct core *map)
{
    u32 count, kept_count;
    const struct core_keyspace *const *all = core_keyspaces(map, &count);
    const struct core_kept_key *const *kept = core_kept_keys(map, &kept_count);

    while (count && !all[count - 1]->hidden) count--;
    while (kept_count && core_key_is_erased(kept[kept_count - 1])) kept_count--;
    if (!count && !kept_count) return;
    json_put_name(out, first, "hidden");
    buf_append_u8(out, '[');
    for (u32 i = count; i-- > 0;)
        if (all[i]->hidden) put_keyspace(out, map, all[i]);
    for (u32 i = 0; i < kept_count; i++)
        if (!core_key_is_erased(kept[i])) put_kept_key(out, kept[i]);
    buf_append_u8(out, ']');
}

void admin_put_deleted_keys(struct buf *out, bool *first, const struct core *map)
{
    u32 count;
    const struct core_kept_key *const *kept = core_kept_keys(map, &count);

    json_put_name(out, first, "deleted-keys");
    buf_append_u8(out, '"');
    for (u32 i = 0; i < count; i++)
        if (core_key_is_erased(kept[i])) hex_append(out, kept[i]->key.bytes, kept[i]->key.len);
    buf_append_u8(out, '"');
}

void admin_put_restores(struct buf *out, bool *first, const struct core *map)
{
    u32 count, listed = 0;
    const struct core_keyspace *const *all = core_keyspaces(map, &count);

    for (u32 i = 0; i < count; i++) {
        if (all[i]->hidden || !all[i]->restore_state) continue;
        struct core_text label = core_keyspace_label(all[i]);
        bool first_member = true;
        if (!listed++) {
            json_put_name(out, first, "restores");
            buf_append_u8(out, '[');
        }
        json_begin_element(out);
        json_put_text(out, &first_member, "name", core_str(&label));
        json_put_text(out, &first_member, "state", str_of(restore_states[all[i]->restore_state]));
        buf_append_u8(out, '}');
    }
    if (listed) buf_append_u8(out, ']');
}

/* auth=required is looked up by name, so the setting of a dropped keyspace would be missed. */
str admin_rights_keyspace(const struct admin_request *r)
{
    const struct core *map = map_newest(node_map(r->door->node));

    if (!map || core_keyspace_named(map, r->name)) return r->name;
    const struct core_keyspace *k = core_hidden_labelled(map, r->name);
    if (!k) k = core_last_dropped(map, r->name);
    if (!k || core_is_topic(k)) return r->name;
    return k->hidden == CORE_DROPPED && k->settings[CORE_AUTH] ? STR("")
                                                               : core_str(&k->public_name);
}

/* ---- Commands ---- */

static bool has_level(struct admin_request *r, const struct core *map, u32 level, const char *what)
{
    if (core_cluster(map)->version >= level) return true;
    admin_refuse(r->reply, 409, "VERSION",
                 "%s need format level %u: upgrade all nodes, then run quorate version raise", what,
                 level);
    return false;
}

static const struct core_keyspace *find_keyspace(struct admin_request *r, const struct core *map)
{
    return admin_find_keyspace(r, map, admin_backup_keyspace);
}

/* `k` is NULL if the request is refused already. */
static bool begin(struct admin_request *r, const struct core *map, const struct core_keyspace *k,
                  enum core_hidden_action action, struct core_command *cmd)
{
    if (!k || !has_level(r, map, CORE_HIDDEN_LEVEL, "hidden keyspaces")) return false;
    cmd->op = CORE_HIDDEN;
    cmd->kind = (u8)action;
    cmd->keyspace = k->id;
    if (admin_is_yes(r, "accept-risk")) cmd->flags |= CORE_ACCEPT_RISK;
    return true;
}

/* key=HEX is decoded in place, in our copy of the request. */
static bool take_key(struct admin_request *r, str *out)
{
    str hex = admin_param(r->params, "key");
    u8 *at = (u8 *)(uintptr_t)hex.at;

    *out = str_from(at, hex.len / 2);
    if (out->len <= CORE_TEXT_BYTES_MAX && hex_read(hex, at, out->len)) return true;
    admin_refuse(r->reply, 400, "INVALID",
                 "key=HEX must be at most %d bytes, with two hex digits per byte",
                 CORE_TEXT_BYTES_MAX);
    return false;
}

bool admin_make_ks_undrop(struct admin_request *r, const struct core *map, struct core_command *cmd)
{
    const struct core_keyspace *k = core_hidden_labelled(map, r->name);

    if (!k) k = core_last_dropped(map, r->name);
    if (!k)
        admin_refuse(
            r->reply, 404, "NOSUCH",
            "the cluster keeps no dropped keyspace %.*s; quorate ks dropped shows what it keeps",
            STR_ARG(r->name));
    if (admin_is_yes(r, "replace")) cmd->flags |= CORE_FORCE;
    return begin(r, map, k, CORE_HIDDEN_UNDROP, cmd);
}

bool admin_make_ks_erase(struct admin_request *r, const struct core *map, struct core_command *cmd)
{
    return begin(r, map, find_keyspace(r, map),
                 admin_is_yes(r, "keep-key") ? CORE_HIDDEN_EXPIRE : CORE_HIDDEN_ERASE, cmd);
}

bool admin_make_ks_stage(struct admin_request *r, const struct core *map, struct core_command *cmd)
{
    str topic_id = admin_param(r->params, "topic-id");

    if (!topic_id.len || core_topic_id_parse(topic_id, cmd->uuid.bytes))
        return begin(r, map, find_keyspace(r, map), CORE_HIDDEN_STAGE, cmd);
    admin_refuse(r->reply, 400, "INVALID", "topic-id must be 22 characters of URL-safe Base64");
    return false;
}

bool admin_make_ks_switch(struct admin_request *r, const struct core *map, struct core_command *cmd)
{
    return begin(r, map, find_keyspace(r, map), CORE_HIDDEN_SWITCH, cmd) &&
           admin_take_number(r, "replaces", UINT32_MAX, 0, &cmd->other);
}

bool admin_make_ks_inherit(struct admin_request *r, const struct core *map,
                           struct core_command *cmd)
{
    u64 number = 0;
    bool ok = begin(r, map, find_keyspace(r, map), CORE_HIDDEN_INHERIT, cmd) &&
              admin_take_number(r, "number", UINT32_MAX, 0, &number) &&
              admin_take_number(r, "lineage", INT64_MAX, 0, &cmd->other) && take_key(r, &cmd->name);

    cmd->number = (u32)number;
    return ok;
}

bool admin_make_ks_restore_state(struct admin_request *r, const struct core *map,
                                 struct core_command *cmd)
{
    for (cmd->other = 0; cmd->other < CORE_RESTORE_STATES; cmd->other++)
        if (str_equal(admin_param(r->params, "state"), str_of(restore_states[cmd->other])))
            return begin(r, map, find_keyspace(r, map), CORE_HIDDEN_RESTORE_STATE, cmd) &&
                   admin_take_number(r, "guard", INT64_MAX, 0, &cmd->epoch);
    admin_refuse(r->reply, 400, "INVALID", "state must be none, paused or guarded");
    return false;
}

/* The id of the kept key with this label and with the name of `key`; 0: none. */
static u64 find_kept_key(const struct core *map, str label, str key)
{
    u32 count;
    const struct core_kept_key *const *all = core_kept_keys(map, &count);

    for (u32 i = 0; i < count; i++)
        if (str_equal(core_str(&all[i]->label), label) &&
            str_begins(key, str_from(all[i]->key.bytes, CORE_KEY_NAME_BYTES)))
            return all[i]->id;
    return 0;
}

/* The caller has encrypted the key. Without a key, every key of the name is deleted. */
bool admin_make_ks_key(struct admin_request *r, const struct core *map, struct core_command *cmd)
{
    const struct core_keyspace *hidden = core_hidden_labelled(map, r->name);

    if (!take_key(r, &cmd->name)) return false;
    if (core_cluster(map)->version >= CORE_HIDDEN_LEVEL) {
        cmd->op = CORE_HIDDEN;
        if (admin_is_yes(r, "kept")) {
            cmd->kind = CORE_HIDDEN_REWRAP;
            cmd->other = find_kept_key(map, r->name, cmd->name);
            return true;
        }
        if (!cmd->name.len && core_has_backup_key(map, r->name)) {
            cmd->kind = CORE_HIDDEN_ERASE_KEYS;
            cmd->name = r->name;
            return true;
        }
    }
    if (hidden && !cmd->name.len) {
        admin_refuse(r->reply, 400, "INVALID",
                     "keyspaces of one name may share a key: give the name without @ID");
        return false;
    }
    const struct core_keyspace *k = find_keyspace(r, map);
    if (!k || !has_level(r, map, 2, "backup keys")) return false;
    cmd->op = CORE_KS_KEY;
    cmd->keyspace = k->id;
    return true;
}
