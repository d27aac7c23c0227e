/* Hidden keyspaces, database numbers, lineages and kept backup keys (format level 4).
 *
 * A hidden keyspace is replicated, repaired and counted like a visible keyspace. Clients cannot
 * reach a hidden keyspace, because only the lookup by id (core_keyspace) returns such a row. The row's
 * name is NAME@ID, so that displays and metrics distinguish the keyspace from a successor.
 *
 *     visible  -- drop=keep, or replaced -->  DROPPED  -- UNDROP -->  visible
 *     STAGED   -- SWITCH -->  visible
 *     deleted with subjects=hashtag  -->  RETIRING  -- RETIRE -->  RETIRED, or gone */
#pragma once

#include "model/core/core.h"

#define CORE_HIDDEN_LEVEL 4
#define CORE_NUMBER_MAX   (1U << 24) /* that a restore may ask for */

enum core_drop { CORE_DROP_UNSET, CORE_DROP_ERASE, CORE_DROP_KEEP }; /* UNSET erases too */

enum core_hidden {
    CORE_VISIBLE,
    CORE_DROPPED,
    CORE_STAGED,   /* a restore is loading this copy, which will replace the visible keyspace */
    CORE_RETIRING, /* the reaper is deleting the data */
    CORE_RETIRED,  /* only erasure records are left, and with a backup key the subjects' keys */
    CORE_HIDDEN_STATES
};

enum core_restore_state {
    CORE_RESTORE_NONE,
    CORE_RESTORE_PAUSED,  /* see core_is_paused */
    CORE_RESTORE_GUARDED, /* the data is incomplete: also clients and backups are refused */
    CORE_RESTORE_STATES
};

/* `kind` of the command CORE_HIDDEN. The comments name the fields besides `keyspace`. */
enum core_hidden_action {
    CORE_HIDDEN_UNDROP = 1, /* flags */
    CORE_HIDDEN_EXPIRE,     /* epoch: deletes the data, and keeps the backup key */
    CORE_HIDDEN_ERASE,      /* flags: deletes data and backup key, also of a visible keyspace */
    CORE_HIDDEN_ERASE_KEYS, /* name, a label, in place of the keyspace */
    CORE_HIDDEN_RETIRE,     /* epoch; other: whether any record is left */
    CORE_HIDDEN_STAGE,      /* uuid: of a topic. Returns the id of the empty copy */
    CORE_HIDDEN_SWITCH,     /* other: the id of the keyspace that is replaced */
    CORE_HIDDEN_INHERIT,    /* from a backup: number, other (lineage), name (key); each optional */
    CORE_HIDDEN_REWRAP, /* other: a kept key, in place of the keyspace; name: under a new master key */
    CORE_HIDDEN_RESTORE_STATE, /* other: the new state; flags */
    CORE_HIDDEN_ACTIONS_END
};

/* A backup key that outlives its keyspace. */
struct core_kept_key {
    u64 id; /* a hash of the label and of the key's name */
    u64 changed, lineage;
    struct core_text label, key;
};

/* The name of a key that an operator has erased stays, so that no restore brings the key back. */
static inline bool core_key_is_erased(const struct core_kept_key *kept)
{
    return kept->key.len == CORE_KEY_NAME_BYTES;
}

const struct core_kept_key *const *core_kept_keys(const struct core *c, u32 *count);
/* Has any keyspace or kept key with this public label a backup key? An empty label matches all. */
bool core_has_backup_key(const struct core *c, str label);

static inline u32 core_keyspace_number(const struct core_keyspace *k)
{
    return k->number ? k->number : k->id;
}

/* Retention, compaction, lifecycle rules, consumers, deliveries to origins and sagas must not run. */
static inline bool core_is_paused(const struct core_keyspace *k)
{
    return k->hidden || k->restore_state;
}

static inline bool core_is_guarded(const struct core_keyspace *k)
{
    return k && !k->hidden && k->restore_state == CORE_RESTORE_GUARDED;
}

/* Must nodes with an older map be kept from serving the keyspace (server/cluster/fence.h)? */
static inline bool core_is_fenced(const struct core_keyspace *k)
{
    return (k->hidden && k->hidden != CORE_STAGED) || core_is_guarded(k);
}

/* The number of keyspace `id`, or `id` if the map is NULL or lacks the keyspace. */
u32 core_number_of(const struct core *c, u32 id);
/* The visible keyspace that SELECT gives: by its number, or else by its id. NULL: none. */
const struct core_keyspace *core_keyspace_numbered(const struct core *c, u32 number);

/* A lineage is a 63-bit id that a keyspace shares with all its restored copies. */
u64 core_first_lineage(const struct core_uuid *cluster, u32 keyspace);
u64 core_keyspace_lineage(const struct core *c, const struct core_keyspace *k);

struct core_text core_public_label(const struct core_keyspace *k); /* without @ID */
bool core_has_public_label(const struct core_keyspace *k, str label);
const struct core_keyspace *core_hidden_labelled(const struct core *c, str label); /* with @ID */
const struct core_keyspace *core_last_dropped(const struct core *c, str public_label);
/* The visible topic, or else a dropped topic, which still takes markers and keeps its offsets. */
const struct core_keyspace *core_kept_topic_with_id(const struct core *c, const u8 id[16]);
/* Is the keyspace deleted or dropped, as far as this map knows? */
bool core_is_gone_for_clients(const struct core *c, u32 keyspace);
/* When the data is due for deletion; UINT64_MAX: never. */
u64 core_hidden_until_us(const struct core *c, const struct core_keyspace *k);
