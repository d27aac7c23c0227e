/* The consistent core: the small state machine that says which nodes there are, which keyspaces,
 * how each is cut into partitions and who holds them. It is what everybody else believes; nothing
 * here is observed, everything is decided by a log entry.
 *
 * core_apply is a pure function of (state, command). The state is rows of the store (keyspace 0,
 * see docs/formats/core.md), so that a checkpoint, a snapshot and a restart are those of every
 * partition; an index over them lives in memory and is rebuilt by core_load.
 *
 *     struct core *c = core_new(store);
 *     err e = core_load(c);                        after start, after a snapshot was installed
 *     e = core_apply(c, payload, &reply);          one committed command
 *     core_delta(c, since, 64 * KIB, &out);        what changed in the map
 */
#pragma once

#include "base/hash_table.h"
#include "storage/store/store.h"
#include "wire/peer/listeners.h"

#define CORE_STORE_KEYSPACE   0 /* of the store: no user data has this number */
#define CORE_GROUP            1 /* the partition that hosts the core itself */
#define CORE_KEYSPACE         1 /* its keyspace, "core" */
#define CORE_KEYSPACE_DEFAULT 2
#define CORE_KEYSPACE_FIRST   16 /* the first id, and database number, of those made later */

#define CORE_NODES_MAX      1000 /* not removed; as many removed ones are remembered */
#define CORE_KEYSPACES_MAX  10000 /* from level 3 on: core_keyspaces_max */
#define CORE_NODE_ANY       UINT32_MAX /* of a pin that is to be none, where 0 says: as before */
#define CORE_PARTS_MAX      100000
#define CORE_PART_IDS_END   131072 /* ids are never reused, and a store has room for those below */
/* From level 4 on, partitions of topics have ids from here on, without an end: their rows are local. */
#define CORE_TOPIC_PART_IDS_FIRST 1000000
#define CORE_HASH_PARTS_MAX 4096 /* of one keyspace, at its creation */
#define CORE_VOTERS_MAX     7
#define CORE_MEMBERS_MAX    8 /* and the replica that is being added */
#define CORE_OBSERVERS_MAX  7 /* beside those, from level 3 on */
#define CORE_CHUNK_MEMBERS_MAX 15 /* of a chunk group, likewise */
#define CORE_NAME_BYTES_MAX 249 /* of a keyspace, from level 3 on */
#define CORE_RACK_BYTES_MAX 63
#define CORE_TEXT_BYTES_MAX 255
#define CORE_KEY_BYTES_MAX  1024 /* a boundary of a key range */
#define CORE_ROWS_MAX       32   /* name=value rows of one command */
#define CORE_USERS_MAX      16384 /* and roles, from level 3 on: the first user brings one for each keyspace */
#define CORE_RULES_BYTES_MAX 16384
#define CORE_ID_BLOCK       1000
#define CORE_KEY_NAME_BYTES 8 /* of a keyspace's key: they begin it */
#define CORE_CHANGES_KEPT   4096 /* what a delta can look back */

struct core_uuid {
    u8 bytes[16];
};

struct core_text {
    u8 len;
    u8 bytes[CORE_TEXT_BYTES_MAX];
};
static inline str core_str(const struct core_text *t)
{
    return str_from(t->bytes, t->len);
}

/* ---- settings: rows of a table, docs/formats/core.md ---- */

enum core_cluster_setting {
    CORE_REPLACE_AFTER_S, /* a silent node's replicas are replaced after so many seconds */
    CORE_MOVES_PER_NODE,  /* replicas on their way from or to one node at once */
    CORE_MOVES_AT_ONCE,   /* in the whole cluster */
    CORE_PAUSED,          /* the planner starts nothing */
    CORE_SPLIT_BYTES,     /* a range partition above it is split */
    CORE_MERGE_BYTES,     /* neighbours together below it are merged */
    CORE_SPLIT_LOAD,      /* requests per second; 0: load splits nothing */
    CORE_CLOCK_BOUND,     /* milliseconds that the nodes' times may be apart, where that matters: part/past.c; 0: nobody looks */
    CORE_ANONYMOUS_LOCAL, /* 1: only --insecure lets other hosts in without credentials: server/self/guard.h */
    CORE_GARBAGE_DELAY_S,  /* the fragments of a deleted object or a stalled upload stay so long */
    CORE_SCRUB_INTERVAL_S, /* every fragment is read and verified once in this time */
    CORE_CHUNK_GROUPS,     /* of a new pool */
    CORE_DROP,             /* enum core_drop: hidden.h */
    CORE_DROP_GRACE_S,     /* a dropped keyspace is kept so long */
    CORE_FORECAST_TARGET,  /* percent of a node's CPU capacity: server/series/sizing.h */
    CORE_FORECAST_LEAD_S,  /* a node is recommended so long before it is needed */
    CORE_CLUSTER_SETTINGS
};

enum core_keyspace_setting {
    CORE_REPLICAS,
    CORE_PARTITIONS, /* 0: range; else hash:N */
    CORE_CONSISTENCY,
    CORE_DURABILITY,
    CORE_VALUE_BYTES_MAX,
    CORE_LEVEL, /* how its reads are answered unless they ask: consistency/level.h, as a number */
    CORE_MAXMEMORY, /* of its keys and values, in all partitions; 0: no limit */
    CORE_POLICY,    /* what goes then: machine/cache.h */
    CORE_SAMPLES,
    CORE_NOTIFY, /* of what its clients are told: machine/notices.h */
    CORE_READ,   /* of an eventual keyspace: so many replicas agree on a read; 0: a majority */
    CORE_WRITE,  /* so many have a write on disk when it is answered; 0: a majority */
    CORE_FENCE,  /* it takes writes behind this lock's fence alone: core_lock_name; 0: any */
    CORE_CONFLICT, /* what its clients get where both sides wrote: enum core_conflict */
    CORE_SLOPPY,   /* where members of a partition are away, other nodes keep writes for them: gateway/standins.h */
    CORE_LEADER,   /* of a linearizable one: enum core_leader */
    CORE_F,        /* of a byzantine one: so many members may lie */
    CORE_HISTORY,  /* it can be read as it was for so many seconds; 0: it cannot */
    CORE_HISTORY_BYTES, /* as far as a partition keeps no more than this for it */
    CORE_STREAM_NODE_ENTRIES, /* how much `~` trims at once: machine/stream_nodes.h */
    CORE_STREAM_NODE_BYTES,
    CORE_MODEL, /* an index for core_model_at */
    CORE_HISTORY_REVISIONS, /* automatic compaction keeps so many revisions; 0: off */
    CORE_AUTH,              /* enum core_auth */
    CORE_CODE,              /* of a bucket's large objects: CORE_CODE_SETTING */
    CORE_PUBLIC,            /* 1: unsigned requests may read a bucket's objects */
    CORE_MAX_REQUESTS,      /* per second on each node; 0: no quota */
    CORE_MAX_CONNECTIONS,   /* on each node; likewise */
    CORE_RESIDENCY,         /* enum core_residency: residency.h */
    CORE_SUBJECTS,          /* 1: a key belongs to the data subject that its hash tag names */
    CORE_DISK_QUOTA,        /* bytes of one copy of all partitions; 0: no quota */
    CORE_WEIGHT,            /* its share of a contended node: runtime/env/owners.h */
    CORE_PRIORITY,          /* enum core_priority */
    CORE_PIPELINES,         /* 1: a connection's commands keep their order across partitions */
    CORE_CONTRACTS,         /* 1: only approved functions write to this ledger */
    CORE_KEYSPACE_SETTINGS
};
#define CORE_CODE_SETTING(data, parity) ((data) << 8 | (parity))

/* Keyspace settings whose value is text: UTF-8 without NUL, of at most CORE_TEXT_BYTES_MAX bytes.
 * The default is the empty text. They need level 3. */
enum core_text_setting {
    CORE_DESCRIPTION, /* for people; nothing interprets it */
    CORE_DATACENTRES, /* this and the next two: regions.h */
    CORE_LEADERS,
    CORE_OBSERVERS,
    CORE_RETAIN_FOR, /* of a topic, from level 4: retain_for.h */
    CORE_TEXT_SETTINGS
};

enum core_model_index { /* values of CORE_MODEL */
    CORE_MODEL_REDIS,
    CORE_MODEL_ETCD,
    CORE_MODEL_TOPIC,
    CORE_MODEL_COORDINATOR,
    CORE_MODEL_BUCKET,
    CORE_MODEL_POOL,
    CORE_MODEL_LEDGER_COPY, /* level 4 */
};

enum { CORE_WEIGHT_DEFAULT = 100, CORE_WEIGHT_MAX = 1000 };

enum core_priority {
    CORE_PRIORITY_AUTO, /* high with model=etcd, else normal */
    CORE_PRIORITY_NORMAL,
    CORE_PRIORITY_HIGH,
};

enum core_auth {
    CORE_AUTH_OPTIONAL, /* the cluster's rules for anonymous clients apply */
    CORE_AUTH_REQUIRED, /* every listener refuses anonymous access to the keyspace */
};

enum core_consistency {
    CORE_LINEARIZABLE, /* one log for each partition */
    CORE_EVENTUAL,     /* each replica has a log of its own, and they are joined: src/model/ring */
    CORE_CAUSAL,       /* the same, and none shows an effect before its cause */
    CORE_BYZANTINE,    /* 3f + 1 replicas of whom f may lie: src/model/ledger */
};

enum core_leader {
    CORE_LED,       /* each partition has one */
    CORE_LEADERLESS /* each key is agreed on by itself: src/model/registers */
};

enum core_conflict {
    CORE_CONFLICT_MERGE,    /* what is counted counts, and of texts the latest */
    CORE_CONFLICT_LWW,      /* the latest write is the whole value */
    CORE_CONFLICT_SIBLINGS, /* Q.GET has all of them */
    CORE_CONFLICTS
};

/* A data model: what a keyspace stores, and which state machine runs its partitions (models.c). */
struct core_model {
    const char *name;
    u8 machine;     /* enum replica_machine, of partitions that Raft replicates */
    u64 settings;   /* a bit for each keyspace setting that may differ from its default */
    u32 texts;      /* the same for text settings */
    bool can_split; /* its partitions may split and merge */
    bool is_ordered; /* its rows are stored in key order, also with partitions=hash:N */
    bool is_internal; /* no keyspace name, number or command reaches it */
    bool is_kafka;   /* topics.h manages it */
    bool serves_redis; /* Redis clients may select it */
};
const struct core_model *core_model_at(u64 index); /* NULL: past the last one */
bool core_model_has_setting(const struct core_model *m, enum core_keyspace_setting s);

/* Their names, and values as people write them ("hash:8", "yes", "300"). */
void core_settings_default(u64 cluster[CORE_CLUSTER_SETTINGS]);
const char *core_setting_name(enum core_cluster_setting s);
void core_setting_print(enum core_cluster_setting s, u64 value, struct buf *out);
const char *core_keyspace_setting_name(enum core_keyspace_setting s);
const char *core_text_setting_name(enum core_text_setting s);
void core_keyspace_settings_default(u64 keyspace[CORE_KEYSPACE_SETTINGS]);
u32 core_stream_nodes(const u64 settings[CORE_KEYSPACE_SETTINGS]); /* packed; 0: the defaults */
void core_keyspace_setting_print(enum core_keyspace_setting s, u64 value, struct buf *out);

/* Seconds, of which there are at most so many, as a setting has them: 90, 90s, 30m, 1h, 7d. False: it is no such time. */
bool core_time_parse(str text, u64 most, u64 *out);

/* The name of a lock as a setting has it: up to 12 of a-z, 0-9, '-' and '_'. False: it is another one. */
bool core_lock_name_parse(str name, u64 *out);
void core_lock_name_print(u64 value, struct buf *out);

/* ---- the objects, as a map holds them ---- */

enum core_object_kind {
    CORE_CLUSTER = 1,
    CORE_NODE = 2,
    CORE_KS = 3,
    CORE_PART = 4,
    CORE_USER = 5, /* or a role; level 2 */
    CORE_DEFINITION = 6, /* level 3: definitions.h */
    CORE_KEPT_KEY = 7,   /* level 4: hidden.h */
    CORE_DELETED_NAME = 8, /* of a topic; level 4 */
    CORE_KINDS_END
};
enum core_node_state { CORE_JOINING = 1, CORE_UP, CORE_DRAINING, CORE_DRAINED, CORE_REMOVED };
/* An observer (level 3) is a learner of its Raft group for good. */
enum core_role { CORE_LEARNER = 1, CORE_VOTER = 2, CORE_OBSERVER = 3 };
enum core_id_kind { CORE_IDS_PRODUCER, CORE_IDS_LEASE, CORE_ID_KINDS };

/* An operation on a partition, one at a time, step by step. */
enum core_op_kind {
    CORE_OP_NONE,
    CORE_OP_MOVE,   /* `in` comes, `out` (0: nobody) goes */
    CORE_OP_REMOVE, /* `out` goes */
    CORE_OP_SPLIT,  /* at slot or key `at`: the upper half becomes partition `other` */
    CORE_OP_MERGE,  /* the right neighbour `other` is taken in */
    CORE_OP_MERGED, /* the right neighbour's side of it; `other` is the left one */
    CORE_OP_KINDS
};
enum core_op_step {
    CORE_STEP_NONE,
    CORE_STEP_BEGUN = 1,    /* MOVE: the group adds a learner. SPLIT, MERGE: the group prepares */
    CORE_STEP_PREPARED = 2, /* MOVE: the learner catches up. SPLIT, MERGE: ready to be done */
    CORE_STEP_SWAP = 3,     /* MOVE: the group changes its voters, in for out, jointly */
    CORE_STEP_UNDO = 4,     /* MOVE: the group drops the learner again */
    CORE_STEPS
};

struct core_topic_config { /* Kafka's settings, by enum core_topic_setting: topic_settings.h */
    u64 is_set;            /* a bit for each */
    i64 values[64];        /* 0 where not set */
};

struct core_cluster {
    struct core_uuid uuid;
    u32 version; /* the format level in use; a node serves the levels min..max */
    u64 epoch;   /* of the map: one more for each change */
    u32 next_node, next_keyspace;
    u64 next_part, next_id[CORE_ID_KINDS];
    u64 next_topic_part; /* 0: no such id was given out */
    u64 settings[CORE_CLUSTER_SETTINGS];
    struct core_topic_config topic_defaults;
};

/* A partition with such an id is in the map, is the child of a split, or is gone for ever. */
static inline bool core_has_given_part_id(const struct core_cluster *c, u64 id)
{
    return id < c->next_part || (id >= CORE_TOPIC_PART_IDS_FIRST && id < c->next_topic_part);
}

/* Level 2 did not stop at CORE_PART_IDS_END. */
static inline u64 core_next_topic_part(const struct core_cluster *c)
{
    return u64_max(c->next_topic_part, u64_max(c->next_part, CORE_TOPIC_PART_IDS_FIRST));
}

struct core_node {
    u32 id;
    struct core_uuid incarnation;
    struct core_text peer, rack;
    struct listeners listeners; /* owned */
    u32 version_min, version_max;
    u8 state;
    u64 changed;  /* map epoch */
    u32 replicas; /* members on it: derived, not encoded */
};

struct core_member {
    u32 replica; /* never reused in its group */
    u32 node;
    struct core_uuid incarnation; /* whose promises it keeps; nil: a founding member, whichever disk the node has */
    u8 role;
    u8 position; /* in a chunk group: which fragment of each chunk it has */
};

struct core_op {
    u8 kind, step;
    u32 in, out; /* replica numbers */
    u64 other;
    u16 slot;  /* the first of the upper half */
    str key;   /* the same, in a range keyspace; owned */
    u32 upper_prefers; /* node the upper half is pinned to, or CORE_NODE_ANY; 0: as the lower */
    u64 begun; /* map epoch */
};

struct core_part {
    u64 id;
    u32 keyspace;
    bool is_range;
    u16 slot_first, slot_last; /* inclusive */
    str from, to;              /* [from, to); empty `to`: without end; owned */
    u64 epoch;                 /* map epoch at which span, members or operation last changed */
    u64 changed;               /* the same, or its leader */
    u32 next_replica;
    u32 member_count;
    struct core_member members[CORE_CHUNK_MEMBERS_MAX]; /* by replica number */
    bool is_chunk_group; /* of a pool: it has no log (buckets.h) */
    u64 leader_term;
    u32 leader;      /* replica number; 0: not known */
    u32 prefer_node; /* pinned there; 0: anywhere */
    struct core_op op;
    u32 assigned_count; /* of a topic's partition: an operator chose its nodes; 0: the planner does */
    u32 assigned[CORE_VOTERS_MAX];
};

struct core_keyspace {
    u32 id;
    struct core_text name;
    u64 settings[CORE_KEYSPACE_SETTINGS];
    str texts[CORE_TEXT_SETTINGS]; /* owned */
    bool accepted_risk;
    struct core_text key; /* of its backups, encrypted (keys.c); empty: none */
    u64 changed;
    struct core_part **parts; /* in order of their spans: derived, not encoded */
    u32 part_count, part_cap;
    struct hash_link by_name;

    /* With model=topic: topics.h. */
    struct core_uuid topic_id;
    u64 topic_since; /* an offset with an earlier map epoch is of a deleted topic with this id */
    struct core_topic_config topic_config;
    struct hash_link by_topic_id;

    u64 created_us;            /* of a bucket */
    struct core_uuid name_key; /* of a pool: encrypts the object names in fragments */

    /* Level 4: hidden.h. */
    u32 number;                   /* 0: the id. Read it with core_keyspace_number */
    u64 lineage;                  /* 0: its own. Read it with core_keyspace_lineage */
    u8 hidden;                    /* enum core_hidden; 0: clients reach the keyspace */
    u64 hidden_us;                /* since when */
    struct core_text public_name; /* of a hidden keyspace, whose `name` is NAME@ID */
    u8 restore_state;             /* enum core_restore_state */
    u32 first_term;               /* of a replaced topic's new partitions; 0: as usual */
};

struct core_user { /* or a role: users.c */
    u64 id;
    bool is_role;
    struct core_text name;
    str rules;         /* auth/rules.h; owned */
    u64 made, changed; /* map epochs */
};

/* ---- commands: docs/formats/core.md ---- */

enum core_op_code {
    CORE_FOUND = 1,
    CORE_NODE_JOIN,
    CORE_NODE_UPDATE,
    CORE_NODE_DRAIN,
    CORE_NODE_UNDRAIN,
    CORE_NODE_REMOVE,
    CORE_KS_CREATE,
    CORE_KS_SET,
    CORE_KS_DROP,
    CORE_KS_PIN,
    CORE_PART_BEGIN,
    CORE_PART_STEP,
    CORE_PART_DONE,
    CORE_PART_LEADER,
    CORE_SETTINGS,
    CORE_VERSION_RAISE,
    CORE_ID_BLOCK_TAKE,
    CORE_USER_SET, /* level 2, as the next one: who sends it looks at core_cluster()->version */
    CORE_USER_DROP,
    CORE_KS_KEY, /* likewise */
    CORE_TOPIC,  /* level 3: core_topic_command */
    CORE_BUCKET, /* level 3: buckets.h */
    CORE_DEFINE, /* level 3: definitions.h */
    CORE_HIDDEN, /* level 4: hidden.h */
    CORE_OPS_END
};

enum core_command_flags {
    CORE_FORCE = BIT(0),       /* NODE_REMOVE: the node is lost for ever */
    CORE_ACCEPT_RISK = BIT(1), /* KS_CREATE, KS_SET: fewer or even replicas */
    CORE_IS_ROLE = BIT(2),     /* USER_SET, USER_DROP: it is no user */
    /* USER_SET, level 3: */
    CORE_KEYSPACE_USERS_OFF = BIT(3),  /* also turn off the keyspace users that are still as they were created */
    CORE_SET_ANONYMOUS_LOCAL = BIT(4), /* also set anonymous=local */
    /* DEFINE: */
    CORE_UNDEFINE = BIT(5),     /* remove the definition */
    CORE_SAME_IS_FINE = BIT(6), /* an existing definition with this text is no error */
};
enum core_update_mask { /* NODE_UPDATE: what of the spec to take over */
                        CORE_UPDATE_ADDRESSES = BIT(0),
                        CORE_UPDATE_RACK = BIT(1),
                        CORE_UPDATE_VERSIONS = BIT(2),
                        CORE_UPDATE_READY = BIT(3), /* joining -> up */
                        /* Its disk was replaced: the spec's incarnation is its one from now on. Replicas of
                         * the old one are lost. */
                        CORE_UPDATE_INCARNATION = BIT(4),
};

struct core_node_spec {
    struct core_uuid incarnation;
    str peer, rack;
    struct listeners listeners;
    u32 version_min, version_max;
};

struct core_setting_row {
    str name, value;
};

#define CORE_TO_REBUILD 3 /* `other` of a REMOVE: the replica makes room for its successor */
#define CORE_HAS_LOST 1 /* `other` of a MOVE: the replica does not know what it promised, and its node gets another one */
#define CORE_AS_OBSERVER 2 /* likewise, from level 3 on: the new replica is an observer */

struct core_command { /* each operation uses the members its row in command.c names */
    u8 op, flags, mask, kind, step;
    struct core_uuid uuid;
    u32 version, node, keyspace, replica, number;
    u64 part, epoch, other, term;
    u64 if_epoch; /* of any operation (level 3): it applies only to the map of this epoch; 0: to any */
    u16 slot;
    str key, name;
    str owner; /* DEFINE */
    str unreachable; /* KS_CREATE, TOPIC, BUCKET (level 3): nodes that the proposer cannot reach, as u32le */
    u32 node_count, row_count;
    struct core_node_spec nodes[CORE_VOTERS_MAX];
    struct core_setting_row rows[CORE_ROWS_MAX];
};

void core_command_encode(const struct core_command *c, struct buf *out);
/* Borrows from bytes. ERR_UNSUPPORTED: another format or operation; ERR_MALFORMED: not such a
 * command. */
MUST_USE err core_command_decode(str bytes, struct core_command *out);
/* Whether applying the command may choose nodes for new partitions. */
bool core_command_places_replicas(const struct core_command *c);

enum core_status {
    CORE_OK,
    CORE_NOT_FOUNDED,
    CORE_FOUNDED, /* founding cannot happen twice */
    CORE_NO_SUCH, /* node, keyspace, partition or replica */
    CORE_EXISTS,  /* result: the id that has the name */
    CORE_INVALID,
    CORE_STALE,  /* decided on an older entry; result: the fresh one */
    CORE_UNSAFE, /* would lose a quorum, the last copies, or what the keyspace promises */
    CORE_BUSY,   /* another operation is under way */
    CORE_LIMIT,
    CORE_VERSION,
    CORE_STATUSES
};
const char *core_status_name(enum core_status s);

struct core_reply {
    u8 status;
    u64 epoch;  /* of the map, after the command */
    str reason; /* of a refusal: a sentence that names the remedy */
    str result; /* an id, or an entry (docs/formats/core.md) */
};
MUST_USE err core_reply_decode(str bytes, struct core_reply *out);

/* ---- the state machine ---- */

struct core;

struct core *core_new(struct store *store);
void core_free(struct core *c);
MUST_USE err
core_load(struct core *c); /* from the store's rows; ERR_CORRUPT: they contradict each other */
void core_check(const struct core *c);              /* asserts every invariant; slow */
MUST_USE err core_digest(struct core *c, u64 *out); /* of all rows; equal on replicas */

/* Apply one committed command; the reply is appended. A refusal is a reply and changes nothing. An
 * err (ERR_UNSUPPORTED: a command of a level this program does not know) means that the node must
 * stop. */
MUST_USE err core_apply(struct core *c, str payload, struct buf *reply);

void core_set_time(struct core *c, u64 us); /* of the entry that is applied next */

/* ---- reads ---- */

const struct core_cluster *core_cluster(const struct core *c);   /* NULL: not founded */
const struct core_node *core_node(const struct core *c, u32 id); /* NULL: no such */
const struct core_keyspace *core_keyspace(const struct core *c, u32 id);
const struct core_keyspace *core_keyspace_named(const struct core *c, str name); /* never a topic */
const struct core_part *core_part(const struct core *c, u64 id);
const struct core_user *core_user_named(const struct core *c, bool is_role, str name);
const struct core_user *const *core_users(const struct core *c, u32 *count); /* in no order for people */
bool core_has_users(const struct core *c); /* false: whoever comes may do everything */
/* proposers.c: does this node's word count for it? And: a node that may propose everything; NULL: there is none. */
bool core_may_propose(const struct core *c, u32 node, const struct core_command *cmd);
const struct core_node *core_whom_to_ask(const struct core *c);
/* The users are those of this epoch, and have not changed since: two maps that say the same have the same. */
u64 core_users_epoch(const struct core *c);
/* HOST:PORT of the node's listener for all keyspaces; empty: it has none. */
str core_node_address(const struct core_node *n, enum listener_protocol protocol);
/* Of a rack DATACENTRE/LABEL; empty: it was started without one. */
str core_datacentre(const struct core_node *n);
const struct core_node *const *core_nodes(const struct core *c, u32 *count); /* by id */
const struct core_keyspace *const *core_keyspaces(const struct core *c, u32 *count); /* topics and hidden ones too */
bool core_keyspace_name_is_valid(str name); /* by its length and characters */
u32 core_keyspaces_max(const struct core *c); /* at its level */
const struct core_part *const *core_parts(const struct core *c, u32 *count);

u32 core_replica_node(const struct core_part *p, u32 replica); /* 0: it is no member */
u32 core_part_leader_node(const struct core_part *p);    /* 0: the map knows no leader */
u32 core_part_observers(const struct core_part *p);
/* Are the voters of both on the same nodes, as a merge needs them? */
bool core_parts_share_voters(const struct core_part *a, const struct core_part *b);
bool core_member_has_incarnation(const struct core_member *m); /* false: a founder, on whichever disk */
/* Its node has another disk than the one that it was made on. */
bool core_member_is_lost(const struct core *c, const struct core_member *m);

/* How a keyspace replicates its partitions (engines.c). Ask for a property, never for the engine. */
enum core_engine { CORE_ENGINE_RAFT, CORE_ENGINE_RING, CORE_ENGINE_REGISTERS, CORE_ENGINE_LEDGER, CORE_ENGINE_CHUNKS, CORE_ENGINES };
struct engine_traits {
    enum core_engine engine; /* an index for tables of engines */
    bool has_leader;         /* the replicas share one Raft log; else each has a log of its own */
    bool can_split;          /* partitions split and merge */
    bool multi_key;          /* a command may use several keys */
    bool merges_writes;      /* any replica takes writes, and read and write quorums are settings */
    bool agrees_per_key;     /* each key has its own consensus; a replica that lost promises is replaced */
    bool self_governed;      /* the replicas decide on their members and their history, not the cluster */
};
const struct engine_traits *core_engine_traits(const struct core_keyspace *k); /* NULL: as Raft */
const struct engine_traits *core_part_traits(const struct core *c, const struct core_part *p);

const struct core_model *core_keyspace_model(const struct core_keyspace *k);
/* For displays that list all kinds together: NAME, topic:NAME, kafka:coordinator or pool:CODE. */
struct core_text core_keyspace_label(const struct core_keyspace *k);
bool core_keyspace_can_split(const struct core_keyspace *k); /* both engine and model allow it */

/* The partition of a place; NULL: no such keyspace, or it is cut the other way. */
const struct core_part *core_lookup_slot(const struct core *c, u32 keyspace, u16 slot);
const struct core_part *core_lookup_key(const struct core *c, u32 keyspace, str key);

/* Look-up for a caller that acted on map epoch `known`: appends u8 1 if its entry is older than
 * ours (then the fresh entry follows as an object), 0 if it is not. False: there is no such place.
 */
bool core_lookup(const struct core *c, u32 keyspace, u16 slot, str key, u64 known, struct buf *out);

/* All changes after map epoch `since`, as objects, about `bytes` of them: the header says up to
 * which epoch, and whether more is to be asked for. If they are not known any more the header says
 * so and the caller reads the map by pages. */
void core_delta(const struct core *c, u64 since, size_t bytes, struct buf *out);

/* For a reader in this process: the objects that changed after map epoch `since`, oldest first and
 * perhaps repeated. core_changes_since is false if they are not known any more. */
struct core_changes {
    const struct core *core;
    u32 at;
};
bool core_changes_since(const struct core *c, u64 since, struct core_changes *out);
bool core_changes_next(struct core_changes *changes, u8 *kind, u64 *id);

/* A page of the whole map, or of one kind of object (0: all), after (kind, id); 0, 0 begins. Pages
 * of different epochs may follow each other: a delta since the first page's epoch makes them one.
 */
void core_page(const struct core *c, u8 only, u8 after_kind, u64 after_id, size_t bytes,
               struct buf *out);

/* For who receives these. */
enum core_map_flags {
    CORE_MAP_MORE = BIT(0),  /* ask again: since `to`, or after the last object */
    CORE_MAP_PAGES = BIT(1), /* the changes since `from` are not known: read the pages */
    CORE_MAP_PAGE = BIT(2),
};
struct core_map {
    u8 flags;
    u64 from, to;
    u32 count;
    struct reader objects;
};
struct core_object {
    u8 kind;
    u64 id;
    bool gone;
    str row; /* core_*_decode */
};
MUST_USE err core_map_decode(str bytes, struct core_map *out);
bool core_map_next(struct core_map *m,
                   struct core_object *out); /* false: the end, or bytes too short */

/* A copy without rows: what commands would do is tried on it (core_apply). NULL: c is not founded. */
struct core *core_copy_of(const struct core *c);

/* copy.c: a copy without rows, for who is no replica of the core: core_new(NULL), then pages and deltas in the order
 * they were asked for, then done. Between take and done nothing may be read. An err: forget it (core_free)
 * and begin with pages. */
MUST_USE err core_copy_take(struct core *c, str map);
MUST_USE err core_copy_done(struct core *c);

void core_cluster_encode(const struct core_cluster *o, struct buf *out);
void core_node_encode(const struct core_node *o, struct buf *out);
void core_keyspace_encode(const struct core_keyspace *o, struct buf *out);
void core_part_encode(const struct core_part *o, struct buf *out);
void core_user_encode(const struct core_user *o, struct buf *out);
MUST_USE err core_cluster_decode(str row, struct core_cluster *out);
MUST_USE err core_node_decode(str row, struct core_node *out); /* the listeners are borrowed from the row */
MUST_USE err core_keyspace_decode(str row, struct core_keyspace *out); /* the texts are borrowed from the row */
/* Keys are owned by out: core_part_done. */
MUST_USE err core_part_decode(str row, struct core_part *out);
void core_part_done(struct core_part *p);
MUST_USE err core_user_decode(str row, struct core_user *out); /* the rules are borrowed from the row */

/* The core as a partition's state machine, which owns it. A write's body is a command, its answer that command's reply;
 * a read is answered with the map's epoch:u64. */
struct machine;
struct machine *core_machine_new(struct core *core);
struct core *core_machine_core(struct machine *m); /* NULL: m is of another kind */
