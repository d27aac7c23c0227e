/* The requests and replies of etcd clients. All times come from one clock.
 *
 * The history owns all referenced memory. Strings come from etcd_history_text, and arrays
 * from etcd_history_alloc. Each non-empty value may be written by one request only. */
#pragma once

#include "base/buf.h"
#include "verify/check/history.h"

enum { ETCD_BOOTS_PER_NODE = 1000 };

struct etcd_kv {
    str key, value;
    i64 create_revision, mod_revision, version, lease;
};

/* An empty `end` names one key, and one zero byte all keys from `key` on. */
struct etcd_span {
    str key, end;
};

enum etcd_field {
    ETCD_FIELD_KEY,
    ETCD_FIELD_VERSION,
    ETCD_FIELD_CREATE,
    ETCD_FIELD_MOD,
    ETCD_FIELD_VALUE,
    ETCD_FIELD_LEASE,
};

enum etcd_relation { ETCD_IS_EQUAL, ETCD_IS_GREATER, ETCD_IS_LESS, ETCD_IS_NOT_EQUAL };

struct etcd_condition {
    struct etcd_span span;
    enum etcd_field field;
    enum etcd_relation relation;
    i64 number;
    str value;
};

enum etcd_step_kind { ETCD_STEP_RANGE, ETCD_STEP_PUT, ETCD_STEP_DELETE, ETCD_STEP_TXN };

struct etcd_steps {
    struct etcd_step *items;
    u32 count;
};

/* A request of the KV service, or an operation inside a Txn. */
struct etcd_step {
    struct etcd_span span;
    enum etcd_step_kind kind;
    /* Range */
    enum etcd_field sort_by;
    i64 revision, limit, mod_min, mod_max, create_min, create_max;
    bool descending, keys_only, count_only, serializable;
    /* Put and DeleteRange */
    bool prev_kv, ignore_value, ignore_lease;
    str value;
    i64 lease;
    /* Txn */
    struct etcd_condition *conditions;
    u32 condition_count;
    struct etcd_steps success, failure;
};

enum etcd_method {
    ETCD_METHOD_KV,
    ETCD_METHOD_COMPACT,
    ETCD_METHOD_GRANT,
    ETCD_METHOD_RENEW,
    ETCD_METHOD_TIME_TO_LIVE,
    ETCD_METHOD_REVOKE,
    ETCD_METHOD_LOCK,
    ETCD_METHOD_UNLOCK, /* `step` is the equivalent delete */
};

enum etcd_result {
    ETCD_RESULT_UNKNOWN, /* the request may take effect at any later time */
    ETCD_RESULT_OK,
    ETCD_RESULT_REFUSED, /* for lack of a leader or of resources; without effect */
    ETCD_RESULT_COMPACTED,
    ETCD_RESULT_FUTURE,
    ETCD_RESULT_NO_KEY,
    ETCD_RESULT_NO_LEASE,
    ETCD_RESULT_FENCED,
};

struct etcd_record {
    enum etcd_method method;
    u32 client;
    u32 endpoint; /* the node * ETCD_BOOTS_PER_NODE + its boot */
    nanos invoked, returned;

    struct etcd_step step;
    str lock;  /* the name to lock; on a KV request, the lock of the fence */
    i64 token; /* of the fence */
    i64 lease;
    i64 compact_revision;
    bool is_streamed;    /* a Range is sent as RangeStream */
    bool is_election;    /* Lock is sent as Campaign, and Unlock as Resign */
    i64 leader_revision; /* of a Resign */

    enum etcd_result result;
    i64 revision;      /* of the reply's header; 0: there was none */
    i64 ttl_sec;       /* promised by a grant or renewal */
    str reply;         /* of a KV request, in the form of the etcd_reply functions */
    bool wrote;        /* the reply shows a put or a deleted key */
    bool may_be_stale; /* a clock broke the bound of the leader's lease */
};

struct etcd_change {
    bool is_delete;
    struct etcd_kv kv;       /* of a delete only the key and mod_revision */
    struct etcd_kv previous; /* version 0: none */
};

enum etcd_notice_kind {
    ETCD_NOTICE_CREATED,
    ETCD_NOTICE_EVENTS,
    ETCD_NOTICE_PROGRESS,
    ETCD_NOTICE_COMPACTED,
};

/* A response to one watcher. */
struct etcd_notice {
    enum etcd_notice_kind kind;
    nanos asked; /* when the client sent the matching request; 0: there was none */
    nanos received;
    i64 revision; /* of the header; for ETCD_NOTICE_COMPACTED the compaction revision */
    struct etcd_change *events;
    u32 event_count;
};

struct etcd_watch_record {
    u32 client, endpoint;
    struct etcd_span span;
    i64 start_revision; /* 0: from now */
    bool prev_kv, no_put, no_delete;
    struct etcd_notice *notices;
    u32 notice_count, notice_cap;
};

struct etcd_history {
    struct etcd_record **records; /* in the order of invocation */
    u32 record_count, record_cap;
    struct etcd_watch_record **watches;
    u32 watch_count, watch_cap;

    struct history texts; /* only to intern strings */
    str *copies;          /* by the id of the text */
    u64 copy_cap;
    void **blocks;
    u32 block_count, block_cap;
};

void etcd_history_init(struct etcd_history *h);
void etcd_history_done(struct etcd_history *h);

void *etcd_history_alloc(struct etcd_history *h, size_t count, size_t bytes); /* zeroed */
str etcd_history_text(struct etcd_history *h, str text);

/* Each returns the history's copy, which never moves. A new record has an unknown result. */
struct etcd_record *etcd_history_add(struct etcd_history *h, const struct etcd_record *record);
struct etcd_watch_record *etcd_history_add_watch(struct etcd_history *h,
                                                 const struct etcd_watch_record *watch);
void etcd_history_add_notice(struct etcd_watch_record *watch, const struct etcd_notice *notice);

/* Replies are compared as text, such as `txn(1 put(0) range(2+ a=x@2,3,2,0))`. `number` is a
 * range's count, the number of deleted keys, or whether a Txn succeeded. */
void etcd_reply_open(struct buf *out, enum etcd_step_kind kind, i64 number, bool more);
void etcd_reply_add(struct buf *out, const struct etcd_kv *kv);
void etcd_reply_close(struct buf *out);

/* For messages. */
void etcd_record_describe(const struct etcd_record *r, struct buf *out);
void etcd_change_describe(const struct etcd_change *c, struct buf *out);
