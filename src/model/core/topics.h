/* Topics and the group coordinator in the cluster map (format level 3).
 *
 * A topic is a keyspace with model=topic. Topic names are a namespace of their own, so
 * core_keyspace_named never finds a topic, and keyspace commands refuse one. Its partitions are
 * numbered from 0: partition n is k->parts[n], and has n as its only slot. Partitions can be added,
 * and never split or merge. The id, k->topic_id, is never given to another topic, but a restore
 * brings a deleted topic back under its id.
 *
 *     const struct core_keyspace *k = core_topic_named(map, name);
 *     const struct core_part *p = k ? core_topic_partition(k, index) : NULL;
 *     struct partition *h = p ? parts_way(parts, p->id) : NULL;       then h->gateway
 *     i64 most = core_topic_setting(map, k, CORE_TOPIC_MAX_MESSAGE_BYTES);
 *
 * The coordinator is one internal keyspace with model=coordinator, which no name finds. It is
 * divided by slots like any hash keyspace. All lookups take constant or logarithmic time, and their
 * results are borrowed from the map. */
#pragma once

#include "model/core/topic_settings.h"

#define CORE_TOPIC_LEVEL            3 /* the format level that topics need */
#define CORE_TOPIC_PARTITIONS_MAX   SLOTS
#define CORE_COORDINATOR_PARTITIONS 8
#define CORE_TOPIC_ID_TEXT_BYTES    23 /* 22 characters of URL-safe Base64, and NUL */
/* The name under which Kafka clients see the coordinator. No topic can have it. */
#define CORE_OFFSETS_TOPIC "__consumer_offsets"

/* ---- lookups ---- */

static inline bool core_is_topic(const struct core_keyspace *k)
{
    return k->settings[CORE_MODEL] == CORE_MODEL_TOPIC;
}

const struct core_keyspace *core_topic_named(const struct core *c, str name); /* NULL: none */
const struct core_keyspace *core_topic_with_id(const struct core *c, const u8 id[16]); /* same */
/* A keyspace of any model, by its core_keyspace_label. */
const struct core_keyspace *core_keyspace_labelled(const struct core *c, str label);
/* Iterates in the order of creation. *at is 0 at first; NULL is the end. */
const struct core_keyspace *core_topic_next(const struct core *c, u32 *at);

/* NULL: the topic has no such partition. k->part_count is the number of partitions. */
static inline const struct core_part *core_topic_partition(const struct core_keyspace *k, i32 index)
{
    return index >= 0 && (u32)index < k->part_count ? k->parts[index] : NULL;
}

static inline i32 core_topic_partition_index(const struct core_part *p) { return p->slot_first; }

/* The nodes of a partition's replicas, learners included, with the preferred leader first.
 * Returns their number. */
u32 core_topic_replica_nodes(const struct core_part *p, u32 out[CORE_MEMBERS_MAX]);
/* min.insync.replicas, but at most the voters, as in Kafka 4. 0: a majority is enough. */
u32 core_topic_copies_needed(const struct core *c, const struct core_keyspace *k,
                             const struct core_part *p);

const struct core_keyspace *core_coordinator(const struct core *c); /* NULL: not created yet */
/* The partition for a group id or a transactional id. NULL: there is no coordinator yet. */
const struct core_part *core_coordinator_partition(const struct core *c, str name);

/* No topic of this name was deleted after this Unix time. 0: none was ever deleted at level 4. */
u64 core_topic_deleted_until_s(const struct core *c, str name);

/* Kafka's rules: 1 to 249 letters, digits, '.', '_' and '-', and neither "." nor "..". */
bool core_topic_name_is_valid(str name);
/* As Kafka prints topic and cluster ids. */
void core_topic_id_print(const u8 id[16], char out[CORE_TOPIC_ID_TEXT_BYTES]);
bool core_topic_id_parse(str text, u8 out[16]);

/* ---- changes ---- */

enum core_topic_action {
    CORE_TOPIC_CREATE = 1,
    CORE_TOPIC_CREATE_ON_USE, /* by name alone; refused if auto.create.topics.enable is false */
    CORE_TOPIC_ALTER,
    CORE_TOPIC_DELETE,
    CORE_TOPIC_ASSIGN,       /* one partition to the nodes in `assignment`; empty: to the planner */
    CORE_TOPIC_SET_DEFAULTS, /* the cluster's settings */
    CORE_TOPIC_CREATE_COORDINATOR,
    CORE_TOPIC_IMPORT, /* level 4: CREATE, also of a state that only later changes lead to */
    CORE_TOPIC_ACTIONS_END
};

/* From level 4, ASSIGN with the nil id places a partition of the coordinator. */
struct core_topic_change {
    u8 action;
    str name;            /* CREATE, CREATE_ON_USE */
    struct core_uuid id; /* ALTER, DELETE, ASSIGN: the topic. CREATE: nil, except in a restore */
    u32 partitions; /* CREATE, ALTER: the new total; 0: default, unchanged. ASSIGN: the index */
    u32 replicas;   /* CREATE, ALTER: 0: default, unchanged */
    /* Nodes as u32le, the same number for each new partition, preferred leader first. Empty: the
     * cluster places the partitions. */
    str assignment;
    struct core_topic_config set; /* CREATE, ALTER, SET_DEFAULTS */
    u64 unset;                    /* ALTER, SET_DEFAULTS: a bit for each setting to reset */
    u64 if_changed;               /* ALTER: refused unless k->changed is this; 0: no condition */
    /* CREATE, ALTER (level 4): as the settings of a keyspace; empty: unchanged. The metadata service
     * checks these values when it applies the change. */
    str datacentres, residency;
    bool accepts_risk;
    str retain_for; /* CREATE, ALTER (level 4): groups, or `none`; empty: unchanged */
};

enum core_topic_refusal {
    CORE_TOPIC_ACCEPTED,
    CORE_TOPIC_NEEDS_LEVEL,
    CORE_TOPIC_BAD_NAME, /* also one that differs from another topic's only in '.' and '_' */
    CORE_TOPIC_EXISTS,
    CORE_TOPIC_UNKNOWN,
    CORE_TOPIC_BAD_PARTITIONS,
    CORE_TOPIC_BAD_REPLICAS,
    CORE_TOPIC_BAD_ASSIGNMENT,
    CORE_TOPIC_BAD_SETTING,
    CORE_TOPIC_DISABLED, /* by auto.create.topics.enable or delete.topic.enable */
    CORE_TOPIC_AT_LIMIT,
    CORE_TOPIC_STALE,
    CORE_TOPIC_REFUSALS
};

/* Would this map accept the change? If not, a sentence with the remedy is appended to `reason`.
 * The sender of a change must ask first: below CORE_TOPIC_LEVEL an older node would stop at the
 * command. `c` may be NULL or not founded. */
enum core_topic_refusal
core_topic_check(const struct core *c, const struct core_topic_change *change, struct buf *reason);

/* The name, settings and topic_config that an accepted CREATE would give the topic. */
void core_topic_preview(const struct core *c, const struct core_topic_change *create,
                        struct core_keyspace *out);

/* The command for cluster_ask or wish_begin. It borrows from `body`, which the caller frees. A
 * successful creation or ALTER returns keyspace:u32. */
void core_topic_command(const struct core_topic_change *change, struct buf *body,
                        struct core_command *out);
enum core_status core_topic_refusal_status(enum core_topic_refusal refusal);
enum core_topic_refusal core_topic_refusal_of(const struct core_reply *reply);
/* Borrows from `body`. */
MUST_USE err core_topic_change_decode(str body, struct core_topic_change *out);
