/* What the files of this folder share. */
#pragma once

#include "frontend/kafka/records/records_internal.h"
#include "frontend/kafka/share/share.h"
#include "server/host/parts.h"
#include "wire/kafka/messages/share.h"

#define SHARE_SWEEP_EVERY (2 * NANOS_SEC)

struct kafka_shares {
    struct hash_table sessions;
    struct list by_use; /* of the sessions, least recently used first */
    size_t session_bytes;
    struct list acquiring; /* of struct share_part whose entry is under way */
    struct list writers;   /* of dead letters */
    nanos sweep_at, warn_at;
    nanos report_at; /* of finished.c */
    u32 sweep_from;  /* the number of the first queue for which the last sweep had no writer */
    u64 delivered, dead_letters;
    struct buf warning; /* about the latest dead letters that could not be written */
    nanos warning_ends_at;
};

/* ---- settings.c ---- */

struct share_settings {
    struct share_policy policy;
    u64 initial_age_ms; /* a new queue begins with the records of this age; 0: policy.initial */
    bool copies_dead;
    char dead_topic[CORE_NAME_BYTES_MAX + 1]; /* empty: none */
};
struct share_settings share_settings_of(str pairs);

/* ---- sessions.c ---- */

/* The partitions that one member fetches from this broker. */
struct share_session {
    struct hash_link link;
    struct list by_use;
    str group;                     /* owned */
    u64 member;                    /* share_member_key */
    const struct kafka_conn *conn; /* that opened it */
    i32 epoch;                     /* of the next request */
    u32 turn;                      /* rotates the partitions */
    nanos used_at;
    struct buf partitions; /* a set */
    size_t bytes;

    struct share_settings settings;
    nanos settings_until;
};

u64 share_member_key(struct kafka_call *call, str group, str member);
struct share_session *share_session_find(struct kafka_frontend *f, str group, u64 member);
/* Opens the session with epoch 0, and otherwise checks and advances its epoch. */
enum kafka_error share_session_enter(struct kafka_call *call, str group, u64 member, i32 epoch,
                                     struct share_session **out);
/* Both arguments are sets. */
enum kafka_error share_session_update(struct kafka_frontend *f, struct share_session *s, str added,
                                      str forgotten);
void share_session_free(struct kafka_frontend *f, struct share_session *s);
/* Ends the sessions of a connection, or idle ones, and releases what their members hold. Like a close,
 * this spares the partitions of other brokers: a member may have followed them there. */
void share_sessions_disconnect(struct kafka_conn *c);
void share_sessions_expire(struct kafka_frontend *f);

/* ---- request.c, fetch.c: ShareFetch and ShareAcknowledge ---- */

struct share_part { /* of a request */
    struct share_call *owner;
    struct coordinator_partition key;
    u64 id;          /* 0: it cannot be used */
    bool is_named;   /* by the request, so the response has it */
    bool is_fetched; /* records may be acquired from it */
    bool is_added;   /* to its topic since the group began to use that; known if `may_create` */
    bool releases;   /* all that the member holds there */
    bool has_acks;   /* the request has some */
    str acks;        /* that are yet to be sent */
    enum kafka_error error, ack_error;

    /* One round. */
    u32 quota;
    struct list acquiring;
    struct buf acquired; /* of struct share_acquired, from the partition */
    struct buf fetches;  /* the partition's replies, as a list */
    u64 read_end;        /* the acquired offsets below it have been read */
    size_t room;         /* for further batches */
    struct buf verdicts; /* on what was acquired and is not delivered */

    bool has_deferred; /* in the previous round, so the next one reads ahead */
    struct buf records, delivered;
    struct partition_watch watch;
    u64 due_us; /* of the queue, when the wait began */
};

struct share_call { /* call->state */
    struct kafka_call *call;
    str group;
    u64 member;
    bool closes;
    struct share_settings settings;
    struct share_part *parts; /* sorted by key */
    u32 count;
    kafka_call_fn respond;

    u32 records_max, turn; /* 0 records: the request only acknowledges */
    size_t bytes_max, counted_bytes;
    nanos wait_until;
    u64 now_us, access_version;
    bool has_compressed, has_asked_blindly;
    bool may_create; /* queues: the coordinator has just listed their topics */
    struct kafka_signal signal;
};

void kafka_handle_share_fetch(struct kafka_call *call);
void kafka_handle_share_acknowledge(struct kafka_call *call);
void share_begin_round(struct kafka_call *call);
void kafka_release_share_call(struct kafka_call *call);
/* This node's replica of the partition if it leads, else NULL. */
const struct machine *share_local_leader(const struct kafka_frontend *f, u64 part);

/* False also if this node does not lead the partition. */
bool share_has_queue(const struct share_part *p);

/* ---- selection.c ---- */

#define SHARE_LOOK_AHEAD 4096 /* delayed records that a round may defer without acquiring them */

/* From `acquired` and `fetches` to `records`, `delivered` and `verdicts`. May run on a worker. */
void share_select(struct share_part *p, u64 now_us);

/* ---- dead_letters.c ---- */

/* Starts to write or drop the queue's dead records, unless this node is at it already.
 * False: too many queues are being served. */
bool share_write_dead_letters(struct kafka_frontend *f, u64 part, str group);

/* ---- the other handlers ---- */

void kafka_handle_share_heartbeat(struct kafka_call *call); /* members.c */
void kafka_handle_share_describe(struct kafka_call *call);
void kafka_handle_describe_share_offsets(struct kafka_call *call); /* offsets.c */
void kafka_handle_alter_share_offsets(struct kafka_call *call);
void kafka_handle_delete_share_offsets(struct kafka_call *call);

/* A topic in the group's record. The index is the number of partitions when the group began to use it. */
static inline struct coordinator_partition share_topic_entry(const struct core_keyspace *topic)
{
    return coordinator_partition_of(topic->topic_id.bytes, topic->part_count);
}

/* NULL: the map has no such partition. */
static inline const struct core_part *share_find_part(const struct core *map,
                                                      const struct coordinator_partition *key)
{
    const struct core_keyspace *k = map ? core_topic_with_id(map, key->topic) : NULL;

    return k ? core_topic_partition(k, (i32)get_u32be(key->index)) : NULL;
}
