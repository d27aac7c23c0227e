/* The requests of the coordinator: bodies of ENTRY_COMMAND (docs/formats/coordinator.md). A request
 * goes to the partition of its group. Reads must be the leader's (LEVEL_LEASE), because a read that
 * names a member also tells the leader that the member is alive.
 *
 * No request waits. A frontend that is told COORDINATOR_WAIT repeats the read. */
#pragma once

#include "model/coordinator/transaction.h"

#define COORDINATOR_FORMAT 1

#define COORDINATOR_UUID_BYTES 36 /* each member id that the machine makes ends with a UUID */

/* The limits are rules of applying an entry, so a change needs a format level. */
#define COORDINATOR_NAME_BYTES_MAX  512  /* ids, and names of protocols */
#define COORDINATOR_PROTOCOLS_MAX   16   /* of a member */
#define COORDINATOR_MEMBERS_MAX     4096 /* of a group */
#define COORDINATOR_GROUP_BYTES_MAX (16 * MIB)
#define COORDINATOR_BYTES_MAX       (64 * MIB) /* of a partition; from level 4 on, the least setting */

/* Stored numbers. After the semicolon: what follows the header of a successful reply. */
enum coordinator_kind {
    /* Offsets. */
    COORDINATOR_COMMIT = 1,         /* write */
    COORDINATOR_FETCH = 2,          /* read; the offsets that exist, in their order. The reply's
                                       `member` is the set of partitions with staged offsets */
    COORDINATOR_DELETE_OFFSETS = 3, /* write; refused unless `epoch` is still the group's */
    COORDINATOR_FORGET_TOPIC =
        4, /* write; from level 4 on, about the page of groups from `group` on */

    /* The classic protocol. */
    COORDINATOR_JOIN = 5,        /* write; ask for the result next */
    COORDINATOR_JOIN_RESULT = 6, /* read; the group, and for its leader all members */
    COORDINATOR_SYNC = 7,        /* write of the leader; ask for the result next */
    COORDINATOR_SYNC_RESULT = 8, /* read; the group and the member */
    COORDINATOR_HEARTBEAT = 9,   /* read */
    COORDINATOR_LEAVE = 10,      /* write; status:u8 for each member */

    /* KIP-848. A heartbeat is a read first, and a write only if the read says so. */
    COORDINATOR_CONSUMER_HEARTBEAT = 11, /* the member's set of partitions, to the end */
    COORDINATOR_ASSIGN = 12,             /* write */

    /* Administration. */
    COORDINATOR_DESCRIBE = 13, /* read; the group and all members */
    COORDINATOR_LIST = 14,     /* read; for each group from `group` on, a coordinator_listed */
    COORDINATOR_DELETE = 15,   /* write */

    /* Transactions. `group` is the transactional id. COORDINATOR_COMPLETING comes with the
     * transaction too. */
    COORDINATOR_INIT_PRODUCER = 16,        /* write; the transaction */
    COORDINATOR_ENLIST = 17,               /* a read first, or a write; serial:u64 */
    COORDINATOR_END_TRANSACTION = 18,      /* write; the transaction */
    COORDINATOR_COMPLETE_TRANSACTION = 19, /* write: all markers of this serial are applied */
    COORDINATOR_DESCRIBE_TRANSACTION = 20, /* read; the transaction */
    COORDINATOR_LIST_TRANSACTIONS = 21,    /* read; each transaction from `group` on */
    COORDINATOR_RESTORE_TRANSACTION = 22,  /* write */

    /* The offsets of a transaction, in the partition of their group. */
    COORDINATOR_STAGE_OFFSETS = 23,  /* write */
    COORDINATOR_END_STAGED = 24,     /* write: the marker */
    COORDINATOR_RESTORE_STAGED = 25, /* write */

    /* Share groups. */
    COORDINATOR_SHARE_HEARTBEAT = 26, /* a read first, or a write; the member's topics */
    COORDINATOR_SHARE_CONFIG = 27,    /* read; a coordinator_share */
    COORDINATOR_SHARE_CHANGE = 28,    /* write; the same */
    COORDINATOR_SHARE_LIST = 29, /* read; the groups with settings from `group` on, as a list */

    /* Level 4: a classic member joins a KIP-848 group. */
    COORDINATOR_MIXED_JOIN = 30,   /* write; ask for the result next */
    COORDINATOR_MIXED_RESULT = 31, /* as COORDINATOR_CONSUMER_HEARTBEAT, but may have to wait */
    COORDINATOR_KINDS
};

struct coordinator_profile { /* what a member says about itself */
    str client_id, host;
    u32 session_ms, rebalance_ms;
};

struct coordinator_commit {
    str offsets; /* records; of each only partition, offset, leader epoch and metadata count */
    u64 retention_ms;
    u64 map_epoch;          /* of a cluster map that has all the topics */
    bool has_member_epochs; /* the client knows KIP-848 */
    i64 producer_id;        /* of staged offsets */
    u64 serial;
};

enum coordinator_transaction_flags {
    TRANSACTION_COMMITS = BIT(0),
    TRANSACTION_RAISES_EPOCH = BIT(1),  /* the client knows KIP-890 */
    TRANSACTION_ONLY_VERIFIES = BIT(2), /* the client must have enlisted these itself */
    TRANSACTION_HAS_GROUP = BIT(3),
    TRANSACTION_ONLY_UNFINISHED = BIT(4),
    TRANSACTION_FLAGS_END = BIT(5)
};

struct coordinator_transaction { /* each kind uses some of these */
    struct transaction_producer producer;
    u8 flags;
    i64 spare_id; /* an unused producer id, for a new producer or when the epochs run out; or -1 */
    u32 timeout_ms, retention_ms;
    u64 serial, map_epoch;
    str partitions, group; /* to enlist; `partitions` is a set */
};

struct coordinator_join {
    struct coordinator_profile profile;
    str protocol_type;
    str protocols;     /* pairs of name and metadata */
    u32 delay_ms;      /* the first rebalance ends when nobody has joined for so long */
    bool needs_id;     /* a new dynamic member must come back with its id before it counts */
    str topics, owned; /* MIXED_JOIN: from the metadata; a sorted list of names, and a set */
};

struct coordinator_sync {
    str protocol_type, protocol; /* empty: not checked */
    str assignments;             /* pairs of member id and assignment */
};

enum coordinator_heartbeat_flags {
    /* These fields are given. The others are unchanged, and so are an empty rack and assignor and
     * a rebalance timeout of 0. */
    COORDINATOR_HAS_TOPICS = BIT(0),
    COORDINATOR_HAS_REGEX = BIT(1),
    COORDINATOR_HAS_OWNED = BIT(2),
    /* The frontend has dealt with COORDINATOR_NEEDS_ASSIGNMENT: answer with the present target. */
    COORDINATOR_IS_FINAL = BIT(3),
    COORDINATOR_MAY_CONVERT = BIT(4), /* level 4: the member may join a classic group */
    COORDINATOR_HEARTBEAT_FLAGS_END = BIT(5)
};

struct coordinator_heartbeat {
    struct coordinator_profile profile;
    u8 flags;
    str rack, assignor;
    str topics; /* a sorted list of names */
    str regex;
    str owned;     /* a set */
    u64 map_epoch; /* of the frontend. With IS_FINAL: the target is right for that map; or 0 */
};

struct coordinator_assign { /* `epoch` and `roster` are the group's, as the assignor read them */
    u64 roster;
    u64 topics_hash, map_epoch;
    str assignor;
    str targets; /* pairs of member id and set, sorted by id; other members get nothing */
};

enum coordinator_share_flags {
    COORDINATOR_REMOVES_TOPICS = BIT(0), /* else they are added, which creates the group */
    COORDINATOR_IF_EMPTY = BIT(1),
    /* The settings are left out if the group has its own, or if it uses only other topics. */
    COORDINATOR_IS_RESTORED = BIT(2),
    COORDINATOR_SHARE_FLAGS_END = BIT(3)
};

struct coordinator_share_change {
    u8 flags;
    str settings; /* pairs; an empty value removes the setting */
    str topics;
};

struct coordinator_request {
    u8 kind;
    str group;
    str member, instance; /* empty: none */
    i32 epoch;            /* generation or member epoch; -1: none */
    union {
        struct coordinator_commit commit;
        struct {
            bool wants_all;
            str partitions; /* a set */
        } fetch;
        str deleted; /* DELETE_OFFSETS: a set */
        struct {
            u8 topic[16];
            u64 map_epoch; /* of a map without the topic; later commits stay */
        } forget;
        struct coordinator_join join;
        struct coordinator_sync sync; /* SYNC; SYNC_RESULT without assignments */
        str leaving;                  /* LEAVE: pairs of member id and instance */
        struct coordinator_heartbeat heartbeat;
        struct coordinator_assign assign;
        bool with_offsets; /* LIST */
        struct coordinator_transaction transaction;
        struct coordinator_share_change share;
        str restored; /* RESTORE_TRANSACTION: a record */
    };
};

void coordinator_request_encode(const struct coordinator_request *r, struct buf *out);
/* Borrows from `body`. ERR_UNSUPPORTED: a later format or kind. */
MUST_USE err coordinator_request_decode(str body, struct coordinator_request *out);
