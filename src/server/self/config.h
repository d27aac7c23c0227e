/* What a node is told when it starts: its flags, as values. */
#pragma once

#include "security/audit/chain.h"
#include "security/crypt/cipher.h"
#include "runtime/env/env.h"
#include "server/self/cluster_secret.h"
#include "storage/store/kvs.h"

#define NODE_MEMBERS_MAX 64
/* The levels of formats and commands this program serves: docs/formats/core.md. */
#ifndef QUORATE_LEVEL_MIN
#define QUORATE_LEVEL_MIN 1
#endif
#ifndef QUORATE_LEVEL_MAX
#define QUORATE_LEVEL_MAX 4
#endif
#define FOUNDERS_MAX   7   /* of a cluster */
#define NODE_HOST_MAX  248 /* with the NUL; [HOST]:PORT then fits into 255 bytes */
#define NODE_SEEDS_MAX 8
#define NODE_RACK_MAX  64

struct node_member {
    node_id id;
    char host[NODE_HOST_MAX];
    u16 peer_port;
};

/* keys: what the engine writes is encrypted by the newest; NULL: it is plain. */
typedef err (*node_open_kvs_fn)(void *context, const struct keys *keys, struct kvs **out,
                                char *problem, size_t problem_size);

/* Master keys, as they are now. False: problem says why there is none. */
enum { MASTER_KEYS_MAX = 4 };
struct master_keys {
    u32 count;
    u8 at[MASTER_KEYS_MAX]
         [CIPHER_KEY_BYTES]; /* the first encrypts; the others are from before it */
};
typedef bool (*node_read_master_fn)(void *context, struct master_keys *out, char *problem,
                                    size_t problem_size);

/* By how much a node's monotonic clock may run fast or slow, at most: a Linux kernel that corrects its time changes the rate by
 * up to 10% (tick) and 500 ppm (frequency), and chrony does it by 8.3%. */
#define NODE_DRIFT_PPM 100500

/* The Redis whose answers these are; clients decide by it what they may ask. */
#define REDIS_VERSION "7.0.15"

#define SENTINEL_MASTERS_BYTES 256

#define NODE_ETCD_LISTENERS_MAX  8
#define NODE_KEYSPACE_NAME_BYTES 250 /* the longest name of a keyspace, and its terminator */

struct node_etcd_listener {
    char keyspace[NODE_KEYSPACE_NAME_BYTES]; /* need not exist yet; no two listeners share one */
    char host[NODE_HOST_MAX];
    u16 port;
};

#define NODE_KAFKA_NAMED_MAX    4
#define NODE_KAFKA_DEFAULT_NAME "DEFAULT" /* of the listener of --kafka */

struct node_kafka_listener {
    char name[32]; /* in upper case */
    char host[NODE_HOST_MAX];
    char announce_host[NODE_HOST_MAX];
    u16 port;
    u16 announce_port;        /* 0: the advertised address follows from `host` and `port` */
    bool requires_tls;        /* for reports; the env enforces TLS */
    char anonymous_user[256]; /* empty: none */
};

struct node_config { /* node_config_defaults fills everything; the command line changes some */
    node_id self;    /* 0: a bare start; founds a one-node cluster as node 1 */
    /* No consistent core: the default keyspace's group alone, whose members somebody else changes. For simulated
     * groups. */
    bool fixed_members;
    u32 founders;     /* then: so many of the members, the first ones, found the group; 0: all */
    u32 replica;      /* then: of this node in it; 0: its own number */
    u32 member_count; /* 0: a cluster of one */
    struct node_member members[NODE_MEMBERS_MAX];
    /* As the command line named them: where they listen now, whatever the map still says. Filled by node_new. */
    u32 named_count;
    struct node_member named[NODE_MEMBERS_MAX];
    /* To join: members of the cluster to ask (their id is not looked at). Then self, member_count and the
     * cluster's id are 0 on an empty directory, and the directory's afterwards. */
    u32 seed_count;
    struct node_member seeds[NODE_SEEDS_MAX];
    char rack[NODE_RACK_MAX]; /* the failure domain, a label; empty: none */
    u32 level_max;            /* serve no higher level, as an older program; 0: the program's own */
    bool has_cluster_id;      /* else: what the directory says, or derived from members / random */
    u8 cluster_id[16];
    char host[NODE_HOST_MAX]; /* where the doors listen */
    u16 redis_port, peer_port, admin_port;
    u16 sentinel_port;                             /* a second Redis port; 0: none */
    bool sentinel_anonymous;                       /* discovery needs no login */
    char sentinel_masters[SENTINEL_MASTERS_BYTES]; /* names between commas; empty: not given */
    char unix_socket[108];                         /* for Redis clients; empty: none */
    u32 unix_socket_mode;
    u32 etcd_count;
    struct node_etcd_listener etcd[NODE_ETCD_LISTENERS_MAX];
    nanos etcd_progress_interval;  /* between the progress notifications of an idle watch: 10 min */
    size_t etcd_request_bytes_max; /* 1.5 MiB */
    /* No settings; the simulator lowers them. */
    size_t etcd_stream_bytes_max; /* a stream pauses with this much unsent: 1 MiB */
    size_t etcd_ring_bytes;       /* of recent events, per keyspace: 32 MiB */
    size_t etcd_piece_bytes;      /* of one read of a Range or of changes: 1 MiB */
    /* The same for struct topic_options and struct coordinator_options; 0: the default. */
    u32 kafka_page_rows, coordinator_cache_bytes, topic_compaction_keys, topic_upkeep_gap_ms;
    char kafka_host[NODE_HOST_MAX];
    u16 kafka_port;           /* 0: no listener */
    nanos kafka_idle_timeout; /* 10 min */
    bool kafka_requires_tls;  /* for reports */
    u32 kafka_named_count;    /* further listeners; 0 without a kafka_port */
    struct node_kafka_listener kafka_named[NODE_KAFKA_NAMED_MAX];
    char s3_host[NODE_HOST_MAX];
    u16 s3_port; /* 0: no listener */
    char s3_domain
        [256]; /* requests for the host BUCKET.DOMAIN name their bucket there; empty: none do */
    char chunk_dir
        [2048]; /* absolute paths, joined by commas; empty: `chunks` in the node's directory */
    struct {    /* no settings; the simulator lowers them */
        u32 inline_bytes; /* a blob up to this size is stored in its row: 64 KiB */
        u32 cell_bytes;   /* 64 KiB */
        u32 chunk_bytes;  /* 64 MiB */
        u32 part_bytes;   /* the least size of a part that is not the last: 5 MiB */
    } objects;
    /* Where others find them, if that is elsewhere (containers, NAT); empty and 0: there. A guess is used where nothing else is
     * known. */
    char announce[NODE_HOST_MAX];
    bool announce_is_guess;
    u16 announce_redis_port, announce_peer_port, announce_admin_port, announce_kafka_port;
    size_t memory_bytes;     /* budget of the node */
    bool is_memory_strict;   /* refuse work rather than exceed memory_bytes */
    size_t value_bytes_max;  /* 16 MiB */
    u32 clients_max;         /* 10000 */
    char redis_version[16];  /* what INFO and HELLO tell; the answers are those of REDIS_VERSION */
    u64 window_bytes_min;    /* 256 KiB: runtime/env/byte_window.h */
    u64 wal_segment_bytes;   /* 64 MiB */
    u32 wal_units_in_flight; /* 1 or 2 */
    u64 log_bytes_max;       /* raft tail: at three quarters of it a checkpoint is due */
    u64 catch_up_bytes_min; /* smaller partitions catch followers up by snapshot, not from disk: 64 MiB */
    u64 reserve_bytes;           /* of the disk, put aside for the time when it is full: 12 MiB */
    size_t snapshot_chunk_bytes; /* of rows, in one frame to a peer that is refilled: 256 KiB */
    u64 checkpoint_dirty_bytes;  /* checkpoint when the front table is this dirty ... */
    nanos checkpoint_every;      /* ... or this old */
    nanos election_timeout_min, election_timeout_max, heartbeat_every, lease;
    u32 drift_ppm;          /* NODE_DRIFT_PPM */
    nanos clock_offset_max; /* a node whose wall clock is further from a majority's leads nothing */
    u64 entry_steps; /* those of an entry that asks nobody (kv.h: step_budget): 500,000. All nodes have the same, so it is no setting */
    u64 turn_steps;  /* of these in a turn: 20,000 */
    nanos entry_time_max;    /* a script that takes longer is ended: 60 s */
    nanos request_timeout;   /* a command's time before NOQUORUM or UNKNOWN: 1.5 s */
    u32 hot_key_reads;       /* per second; from this rate on, replicas serve a key. 0: never */
    nanos history_interval;  /* between samples of the metric history: 10 s */
    double processors;       /* that the process may keep busy; 0: unknown */
    bool has_no_history;     /* in most seeds of the simulator */
    struct secrets secret;   /* given for a directory that has none; generation 0: not given */
    struct join_token token; /* shown by who joins and has no secret */
    bool is_insecure; /* a cluster founded here begins without a secret: it lets in who asks */
    /* Where others on this machine find the secret's file, if they may read it; empty: nowhere. And how it is read. */
    char secret_place[256];
    bool (*read_secret)(const char *place, struct secrets *out); /* NULL: it is not */
    bool debug_commands;                                         /* DEBUG SLEEP and the like */
    u64 pid;                                                     /* for /cluster */
    struct trace_collector {                                     /* of OpenTelemetry, by HTTP */
        char host[NODE_HOST_MAX];                                /* empty: there is none */
        u16 port;
        bool by_tls;
        char path[128];
        char headers[4096]; /* lines of NAME:VALUE */
        u32 millionths;     /* of requests that nobody wants to see are traced nevertheless */
    } traces;
    char log_topic[256];        /* takes a copy of the log lines; empty: none */
    char saga_http[1024];       /* HOST:PORT,... that steps of sagas may call; empty: none */
    char origin_http[1024];     /* the same for the origins of caches */
    char link_to[1024];         /* the same for the nodes of linked clusters */
    char link_credentials[256]; /* the directory of their logins; empty: none */
    struct jwt *jwt;            /* verifies tokens; NULL: the node accepts none */
    struct {                    /* the users of clients without credentials; NULL: none */
        const char *redis, *etcd, *kafka, *s3;
    } anonymous_users;
    bool any_node_changes_users;    /* server/access/proposers.h */
    bool has_audit;                 /* env takes lines of an audit log, */
    struct audit_mark audit_latest; /* of which this is the latest */
    str settings; /* all that it was told, and by what: JSON, for /v1/config; empty: it does not know */
    const char *version;       /* of the program, for /metrics; NULL: it has none */
    node_open_kvs_fn open_kvs; /* called after the directory's lock and identity are settled */
    void *open_kvs_context;
    node_read_master_fn read_master; /* NULL: nothing is encrypted */
    void *master_context;
    struct injector *injector; /* of --allow-chaos; NULL: the node injects no faults */
};

/* The largest payload that an entry, and so a frame of the log, can have. */
size_t node_frame_bytes_max(const struct node_config *c);
void node_config_defaults(struct node_config *c);
static inline u32 node_level_max(const struct node_config *c)
{
    return c->level_max ? c->level_max : QUORATE_LEVEL_MAX;
}
