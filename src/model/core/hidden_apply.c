/* Drops, and the command HIDDEN: see hidden.h. */
#include "base/mutant.h"
#include "model/core/core_internal.h"
#include "model/core/definitions.h"
#include "model/core/topics_internal.h"

#include <stdio.h>

#define NAME_BYTES_SHOWN (CORE_NAME_BYTES_MAX - sizeof "@4294967295")
#define TERM_MARGIN      1024 /* more elections than a topic has while it is being replaced */

static void hide(struct core_call *call, struct core_keyspace *k, enum core_hidden state)
{
    if (state == CORE_DROPPED) core_note_deleted_name(call, k);
    core_unindex_keyspace(call->core, k);
    if (!k->hidden) k->public_name = k->name;
    k->name.len = (u8)snprintf((char *)k->name.bytes, sizeof k->name.bytes, "%.*s@%u",
                               (int)size_min(k->public_name.len, NAME_BYTES_SHOWN),
                               (const char *)k->public_name.bytes, k->id);
    k->hidden = (u8)state;
    k->hidden_us = call->core->time_us;
    core_index_keyspace(call->core, k);
    core_save_keyspace(call, k);
}

static void reveal(struct core_call *call, struct core_keyspace *k)
{
    struct core *c = call->core;

    if (core_keyspace_model(k)->serves_redis && core_keyspace_numbered(c, core_keyspace_number(k)))
        k->number = c->cluster.next_keyspace++;
    core_unindex_keyspace(c, k);
    k->name = k->public_name;
    k->public_name = (struct core_text){0};
    k->hidden = CORE_VISIBLE;
    k->hidden_us = 0;
    core_index_keyspace(c, k);
    core_save_keyspace(call, k);
    buf_append_u32(&call->result, k->id);
}

/* May `k` become visible once `leaving` is hidden? False: the call is refused. */
static bool check_topic_id(struct core_call *call, const struct core_keyspace *k,
                           const struct core_keyspace *leaving)
{
    const struct core_keyspace *other = core_topic_with_id(call->core, k->topic_id.bytes);

    if (!core_is_topic(k) || !other || other == leaving) return true;
    core_refuse(call, CORE_EXISTS, "topic %.*s already has that id",
                STR_ARG(core_str(&other->name)));
    return false;
}

/* ---- Deletion ---- */

static void delete_data(struct core_call *call, struct core_keyspace *k)
{
    core_note_deleted_name(call, k);
    if (k->settings[CORE_SUBJECTS] && k->hidden != CORE_STAGED) {
        core_drop_definitions_of(call, k->id);
        hide(call, k, CORE_RETIRING);
        return;
    }
    core_keep_key(call, k, core_str(&k->key));
    core_delete_keyspace(call, k);
}

/* Replaced keyspaces of the same lineage hold copies of the backup key, which are erased too. */
static void erase_data_and_key(struct core_call *call, struct core_keyspace *k)
{
    struct core_text label = core_public_label(k);

    if (!k->hidden) core_erase_keys(call, core_str(&label), core_keyspace_lineage(call->core, k));
    core_erase_key_of(call, k);
    delete_data(call, k);
}

void core_drop_by_setting(struct core_call *call, struct core_keyspace *k)
{
    if (call->core->cluster.version < CORE_HIDDEN_LEVEL)
        core_delete_keyspace(call, k);
    else if (call->core->cluster.settings[CORE_DROP] == CORE_DROP_KEEP)
        hide(call, k, CORE_DROPPED);
    else
        erase_data_and_key(call, k);
}

static bool may_drop(struct core_call *call, const struct core_keyspace *k)
{
    if (!core_is_topic(k)) return core_check_drop(call, k);
    if (core_topic_setting(call->core, NULL, CORE_TOPIC_DELETE_ENABLE)) return true;
    core_refuse(call, CORE_UNSAFE, "deleting topics is turned off (delete.topic.enable=false)");
    return false;
}

static void erase(struct core_call *call, struct core_keyspace *k)
{
    if (k->hidden >= CORE_RETIRING && call->cmd->flags & CORE_ACCEPT_RISK)
        core_delete_keyspace(call, k);
    else if (k->hidden == CORE_RETIRED && !k->key.len)
        core_refuse(call, CORE_UNSAFE,
                    "%.*s holds only erasure records, without which a restore with an old keys "
                    "file brings erased subjects back: --accept-risk deletes the records",
                    STR_ARG(core_str(&k->name)));
    else if (k->hidden || may_drop(call, k))
        erase_data_and_key(call, k);
}

static void erase_keys(struct core_call *call)
{
    const struct core_keyspace *k = core_keyspace_named(call->core, call->cmd->name);

    if (k && core_has_definition(call->core, k->id, CORE_HOLD))
        core_refuse(call, CORE_UNSAFE, "keyspace %.*s %s", STR_ARG(core_str(&k->name)),
                    core_kind(CORE_HOLD)->drop.refusal);
    else
        core_erase_keys(call, call->cmd->name, 0);
}

/* A row with a backup key stays, so that the keys file continues to list the subjects' keys. */
static void retire(struct core_call *call, struct core_keyspace *k)
{
    if (call->cmd->other || k->key.len)
        hide(call, k, CORE_RETIRED);
    else
        core_delete_keyspace(call, k);
}

/* ---- Undrop ---- */

/* A keyspace of the same lineage that clients could reach after the drop of `k`. */
static const struct core_keyspace *find_successor(const struct core *c,
                                                  const struct core_keyspace *k)
{
    for (u32 i = 0; i < c->keyspace_count; i++) {
        const struct core_keyspace *other = c->keyspaces[i];
        if (other->hidden == CORE_STAGED || (other->hidden && other->hidden_us <= k->hidden_us))
            continue;
        if (core_keyspace_lineage(c, other) == core_keyspace_lineage(c, k)) return other;
    }
    return NULL;
}

/* What an undrop risks after a restored copy was in use. NULL: nothing. */
static const char *risk_of_going_back(const struct core_keyspace *k)
{
    if (k->settings[CORE_SUBJECTS]) return "subjects that were erased there would return";
    if (core_is_topic(k)) return "the committed offsets and transaction outcomes went to that copy";
    return k->settings[CORE_MODEL] == CORE_MODEL_ETCD ? "revisions would go back" : NULL;
}

/* A Kafka client ignores a leader epoch below the highest that the client has seen. */
static u32 term_above(const struct core_keyspace *topic)
{
    u64 term = topic->first_term;

    for (u32 i = 0; i < topic->part_count; i++) term = u64_max(term, topic->parts[i]->leader_term);
    return (u32)u64_min(term + TERM_MARGIN, INT32_MAX);
}

static void raise_first_term(const struct core *c, struct core_keyspace *topic)
{
    for (u32 i = 0; i < c->keyspace_count; i++) {
        const struct core_keyspace *other = c->keyspaces[i];
        if (other != topic && mem_equal(&other->topic_id, &topic->topic_id, sizeof topic->topic_id))
            topic->first_term = (u32)u64_max(topic->first_term, term_above(other));
    }
}

static void undrop(struct core_call *call, struct core_keyspace *k)
{
    const struct core *c = call->core;
    str name = core_str(&k->public_name);
    const struct core_keyspace *rival = core_is_topic(k) ? core_topic_colliding(c, name)
                                                         : core_keyspace_named(c, name);
    const struct core_keyspace *successor = find_successor(c, k);

    if (!rival && core_is_topic(k)) rival = core_topic_with_id(c, k->topic_id.bytes);
    if (rival && !(call->cmd->flags & CORE_FORCE)) {
        core_refuse(call, CORE_EXISTS, "%.*s exists again: --replace drops it in the same step",
                    STR_ARG(core_str(&rival->name)));
    } else if (successor && risk_of_going_back(k) && !(call->cmd->flags & CORE_ACCEPT_RISK)) {
        core_refuse(call, CORE_UNSAFE,
                    "%.*s was restored from a backup of %.*s, so %s: pass --accept-risk",
                    STR_ARG(core_str(&successor->name)), STR_ARG(core_str(&k->name)),
                    risk_of_going_back(k));
    } else if (!rival || (may_drop(call, rival) && check_topic_id(call, k, rival))) {
        if (rival) hide(call, core_find_keyspace(c, rival->id), CORE_DROPPED);
        if (core_is_topic(k)) raise_first_term(c, k);
        reveal(call, k);
    }
}

/* ---- Restore ---- */

/* The copy has no setting that would refuse, evict or announce the restored keys. */
static void stage(struct core_call *call, struct core_keyspace *k)
{
    static const u8 deferred[] = {CORE_VALUE_BYTES_MAX, CORE_MAXMEMORY,  CORE_NOTIFY,
                                  CORE_FENCE,           CORE_SLOPPY,     CORE_HISTORY,
                                  CORE_MAX_REQUESTS,    CORE_DISK_QUOTA, CORE_HISTORY_REVISIONS};
    struct core *c = call->core;
    u64 settings[CORE_KEYSPACE_SETTINGS], defaults[CORE_KEYSPACE_SETTINGS];
    struct core_text label = core_keyspace_label(k);

    if (!may_drop(call, k) || !core_has_room_for(call, u64_max(k->settings[CORE_PARTITIONS], 1)))
        return;
    if (core_engine_traits(k)->self_governed || !core_nodes_up_for_voters(c, k)) {
        core_refuse(call, CORE_UNSAFE, "%.*s is a ledger, or has no node that is up",
                    STR_ARG(core_str(&label)));
        return;
    }
    for (u32 i = c->keyspace_count; i-- > 0;)
        if (c->keyspaces[i]->hidden == CORE_STAGED &&
            core_has_public_label(c->keyspaces[i], core_str(&label)))
            core_delete_keyspace(call, c->keyspaces[i]);
    core_keyspace_settings_default(defaults);
    memcpy(settings, k->settings, sizeof settings);
    for (u32 i = 0; i < ARRAY_LEN(deferred); i++) settings[deferred[i]] = defaults[deferred[i]];
    struct core_keyspace *copy = core_is_topic(k) ? core_copy_topic(call, k, &call->cmd->uuid)
                                                  : core_make_keyspace(call, core_str(&k->name),
                                                                       settings, k->texts);
    memcpy(copy->settings, settings, sizeof settings);
    copy->accepted_risk = k->accepted_risk;
    copy->lineage = core_keyspace_lineage(c, k);
    if (core_is_topic(k)) copy->first_term = term_above(k);
    hide(call, copy, CORE_STAGED);
    buf_clear(&call->result);
    buf_append_u32(&call->result, copy->id);
}

static bool can_replace(const struct core_keyspace *copy, const struct core_keyspace *old)
{
    static const u8 same[] = {CORE_MODEL, CORE_PARTITIONS, CORE_CONSISTENCY, CORE_LEADER,
                              CORE_CODE,  CORE_SUBJECTS,   CORE_RESIDENCY};

    if (!old || !str_equal(core_str(&old->name), core_str(&copy->public_name))) return false;
    for (u32 i = 0; i < ARRAY_LEN(same); i++)
        if (old->settings[same[i]] != copy->settings[same[i]]) return false;
    for (u32 s = 0; s < CORE_TEXT_SETTINGS; s++)
        if (!str_equal(old->texts[s], copy->texts[s])) return false;
    if (!core_is_topic(old)) return true;
    for (u32 i = 0; i < old->part_count && i < copy->part_count; i++) {
        u64 term = copy->parts[i]->leader_term;
        if ((term ? term : copy->first_term) <= old->parts[i]->leader_term) return false;
    }
    return true;
}

static void switch_to(struct core_call *call, struct core_keyspace *copy)
{
    struct core_keyspace *old = core_find_keyspace(call->core, (u32)call->cmd->other);

    if (!can_replace(copy, old)) {
        core_refuse(call, CORE_STALE,
                    "%.*s was dropped or changed during the restore: run it again",
                    STR_ARG(core_str(&copy->public_name)));
        return;
    }
    if (!may_drop(call, old) || !check_topic_id(call, copy, old)) return;
    if (!MUTANT(replacement_loses_settings))
        memcpy(copy->settings, old->settings, sizeof copy->settings);
    copy->topic_config = old->topic_config;
    copy->created_us = old->created_us;
    copy->number = core_keyspace_number(old);
    if (old->key.len) {
        struct core_text of_backup = copy->key;
        copy->key = old->key;
        core_inherit_key(call, copy, core_str(&of_backup));
    }
    hide(call, old, CORE_DROPPED);
    if (core_is_topic(copy)) copy->topic_since = call->core->cluster.epoch;
    reveal(call, copy);
}

/* A privacy budget is valid only for the data set's epoch `made`. A new epoch locks the budget, which
 * does not include the queries that ran on the restored data in another lineage. */
static void lock_data_sets(struct core_call *call, u32 keyspace)
{
    u32 count;
    const struct core_definition *const *all = core_definitions(call->core, keyspace, &count);

    assert(call->stamped);
    for (u32 i = 0; i < count; i++) {
        if (all[i]->kind != CORE_DATASET) continue;
        struct core_definition *d = core_find_definition(call->core, all[i]->id);
        d->made = call->core->cluster.epoch;
        core_save_definition(call, d);
    }
}

/* The next keyspace id is raised above an inherited number, so a new keyspace can always use its id as
 * its number. For `default`, the command only raises the next keyspace id to `number`. */
static void inherit(struct core_call *call, struct core_keyspace *k)
{
    const struct core_command *cmd = call->cmd;
    struct core *c = call->core;
    bool is_foreign = cmd->other && cmd->other != core_keyspace_lineage(c, k);

    if (cmd->name.len && cmd->name.len <= CORE_KEY_NAME_BYTES) {
        core_refuse(call, CORE_INVALID, "the encrypted key and its name are too short");
        return;
    }
    if (k->id >= CORE_KEYSPACE_FIRST && core_keyspace_model(k)->serves_redis &&
        cmd->number >= CORE_KEYSPACE_FIRST && cmd->number <= CORE_NUMBER_MAX &&
        !core_keyspace_numbered(c, cmd->number)) {
        k->number = cmd->number;
        c->cluster.next_keyspace = (u32)u64_max(c->cluster.next_keyspace, k->number + 1);
    }
    if (k->id == CORE_KEYSPACE_DEFAULT && cmd->number <= CORE_NUMBER_MAX)
        c->cluster.next_keyspace = (u32)u64_max(c->cluster.next_keyspace, cmd->number);
    if (is_foreign) k->lineage = cmd->other;
    core_inherit_key(call, k, cmd->name);
    core_save_keyspace(call, k);
    if (is_foreign) lock_data_sets(call, k->id);
}

/* A guard precedes a flush, so whatever would refuse the load must refuse the guard. */
static void set_restore_state(struct core_call *call, struct core_keyspace *k)
{
    u64 state = call->cmd->other;
    const char *obstacle = core_restore_refusal(call->core, k->id);

    if (state >= CORE_RESTORE_STATES || k->id == CORE_KEYSPACE ||
        (state == CORE_RESTORE_GUARDED && !k->hidden && k->id != CORE_KEYSPACE_DEFAULT)) {
        core_refuse(call, CORE_INVALID, "%.*s cannot have that state", STR_ARG(core_str(&k->name)));
    } else if (state == CORE_RESTORE_GUARDED && obstacle) {
        core_refuse(call, CORE_UNSAFE, "%.*s cannot be loaded in place: %s; remove that first",
                    STR_ARG(core_str(&k->name)), obstacle);
    } else if (core_is_guarded(k) && state != CORE_RESTORE_GUARDED &&
               !(call->cmd->flags & CORE_ACCEPT_RISK)) {
        core_refuse(call, CORE_UNSAFE,
                    "the restore of %.*s is incomplete: repeat the restore with --replace, or "
                    "admit clients to the incomplete data with --accept-risk",
                    STR_ARG(core_str(&k->name)));
    } else {
        k->restore_state = (u8)state;
        core_save_keyspace(call, k);
    }
}

/* ---- The command ---- */

static const struct action {
    void (*run)(struct core_call *call, struct core_keyspace *k);
    u32 states; /* a bit for each state that the keyspace may have */
} actions[CORE_HIDDEN_ACTIONS_END] = {
    [CORE_HIDDEN_UNDROP] = {undrop, BIT(CORE_DROPPED)},
    [CORE_HIDDEN_EXPIRE] = {delete_data, BIT(CORE_DROPPED) | BIT(CORE_STAGED)},
    [CORE_HIDDEN_ERASE] = {erase, BIT(CORE_HIDDEN_STATES) - 1},
    [CORE_HIDDEN_RETIRE] = {retire, BIT(CORE_RETIRING)},
    [CORE_HIDDEN_STAGE] = {stage, BIT(CORE_VISIBLE)},
    [CORE_HIDDEN_SWITCH] = {switch_to, BIT(CORE_STAGED)},
    [CORE_HIDDEN_INHERIT] = {inherit, BIT(CORE_VISIBLE) | BIT(CORE_STAGED)},
    [CORE_HIDDEN_RESTORE_STATE] = {set_restore_state, BIT(CORE_VISIBLE) | BIT(CORE_STAGED)},
};

void core_do_hidden(struct core_call *call)
{
    const struct core_command *cmd = call->cmd;
    struct core_keyspace *k = core_find_keyspace(call->core, cmd->keyspace);
    bool is_internal = k && core_keyspace_model(k)->is_internal && !core_is_topic(k);

    if (call->core->cluster.version < CORE_HIDDEN_LEVEL || !cmd->kind ||
        cmd->kind >= CORE_HIDDEN_ACTIONS_END)
        core_refuse(call, CORE_INVALID, "malformed command");
    else if (cmd->kind == CORE_HIDDEN_ERASE_KEYS)
        erase_keys(call);
    else if (cmd->kind == CORE_HIDDEN_REWRAP)
        core_rewrap_kept_key(call);
    else if (!k || (is_internal && cmd->kind != CORE_HIDDEN_INHERIT))
        core_refuse(call, CORE_NO_SUCH, "there is no keyspace %u", cmd->keyspace);
    else if (!(actions[cmd->kind].states & BIT(k->hidden)) ||
             (cmd->epoch && cmd->epoch != k->changed))
        core_refuse(call, CORE_STALE,
                    "the state of %.*s does not allow that: see quorate ks dropped",
                    STR_ARG(core_str(&k->name)));
    else
        actions[cmd->kind].run(call, k);
}
