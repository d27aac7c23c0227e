/* Requests to the multi-version state machine: the bodies of ENTRY_COMMAND entries, for writes and
 * for reads. The bytes are in docs/formats/mvcc.md and the replies in reply.h.
 *
 * Encoders append to `out`. Decoders borrow from the body and never recurse. A compare-and-set:
 *
 *     mvcc_encode_txn(&guard, &body);
 *     mvcc_encode_mark(MVCC_IF, &body);
 *     mvcc_encode_compare(&compare, &body);
 *     mvcc_encode_mark(MVCC_THEN, &body);
 *     mvcc_encode_put(&put, &body);
 *     mvcc_encode_mark(MVCC_ELSE, &body);
 *     mvcc_encode_range(&range, &body);
 *     mvcc_encode_mark(MVCC_END, &body);
 *
 * Limits on the number of operations, and the refusal of two writes to one key, are the
 * frontend's. The machine runs any request that decodes. */
#pragma once

#include "base/buf.h"

#define MVCC_FORMAT        0x71 /* the first byte of every request */
#define MVCC_DEPTH_MAX     256  /* of nested transactions */
#define MVCC_TTL_S_MIN     2    /* a shorter lease is granted this much */
#define MVCC_TTL_S_MAX     9000000000LL
#define MVCC_PIECE_BYTES   (1 * MIB) /* the default and the maximum of a `bytes_max` */
#define MVCC_PIECE_ROWS    10000     /* the same for `rows_max` */
#define MVCC_REVISION_MAX  ((u64)1 << 62)
#define MVCC_REVISION_JUMP ((u64)1 << 32) /* after a restore or an accepted loss */

enum mvcc_kind {               /* stored numbers */
                 MVCC_TXN = 1, /* a read if no branch has a put or a delete */
                 /* Writes. */
                 MVCC_COMPACT = 2,
                 MVCC_LEASE_GRANT = 3,
                 MVCC_LEASE_REVOKE = 4,
                 MVCC_LEASE_RENEW = 5,
                 MVCC_ALARM = 6,
                 MVCC_LOAD = 7,
                 MVCC_DEFRAGMENT = 8,
                 /* Reads. */
                 MVCC_RANGE_PIECE = 32,
                 MVCC_CHANGES = 33,
                 MVCC_LEASE_TTL = 34,
                 MVCC_LEASES = 35,
                 MVCC_STATUS = 36,
                 MVCC_HASH = 37,
                 MVCC_EXPORT = 38,
};

/* With an empty `end`, the one key. With `end` the single byte 0, every key from `key` on.
 * Otherwise [key, end), which may be empty. */
struct mvcc_span {
    str key, end;
};
bool mvcc_span_contains(struct mvcc_span span, str key);

/* One version of a key. In a delete event only `key` and `mod_revision` are set. */
struct mvcc_row {
    str key, value;
    u64 create_revision, mod_revision, version;
    i64 lease;
};
#define MVCC_ROW_FIXED_BYTES 40 /* an encoded row has these, the key and the value */
void mvcc_row_encode(const struct mvcc_row *row, struct buf *out);
bool mvcc_row_next(struct reader *rows, struct mvcc_row *out); /* false: the end, or rows->bad */

/* ---- Transactions ----
 *
 *     request   = guard operation
 *     operation = RANGE | PUT | DELETE | IF COMPARE* THEN operation* ELSE operation* END
 *
 * All compares, nested ones included, see the state before the transaction. */

enum mvcc_item_kind { /* stored numbers */
                      MVCC_IF = 1,
                      MVCC_COMPARE = 2,
                      MVCC_THEN = 3,
                      MVCC_ELSE = 4,
                      MVCC_END = 5,
                      MVCC_RANGE = 6,
                      MVCC_PUT = 7,
                      MVCC_DELETE = 8,
};

/* A lock NAME is held by the key under "NAME/" with the lowest create revision. */
struct mvcc_guard {
    str lock;     /* not empty: fail with MVCC_FENCED unless the holder's create revision ... */
    u64 token;    /* ... is this */
    str required; /* the keyspace's require-fence. Not empty: fail with MVCC_FENCE_REQUIRED if `lock`
                   * is another name and the chosen branches write outside "REQUIRED/" */
};

enum mvcc_target { MVCC_VERSION, MVCC_CREATE, MVCC_MOD, MVCC_VALUE, MVCC_LEASE, MVCC_TARGETS };
enum mvcc_relation { MVCC_EQUAL, MVCC_GREATER, MVCC_LESS, MVCC_NOT_EQUAL, MVCC_RELATIONS };

struct mvcc_compare { /* `target` of each key in the span, `relation`, the operand */
    struct mvcc_span span;
    u8 target, relation;
    i64 number;
    str value; /* the operand of MVCC_VALUE */
};

enum mvcc_range_flags {
    MVCC_KEYS_ONLY = BIT(0),
    MVCC_COUNT_ONLY = BIT(1),
    MVCC_NO_COUNT = BIT(2), /* stop at the first match beyond `limit`; the counts end there too */
    /* Of a piece, from level 4: a compacted revision counts until it is swept, and a leader keeps
     * the sweep below the revision for a while. */
    MVCC_HOLDS_REVISION = BIT(3),
};

struct mvcc_range { /* rows come in key order; to sort otherwise, ask without a limit */
    struct mvcc_span span;
    u8 flags;
    u64 revision;                                 /* 0: the current one */
    u64 limit;                                    /* of the rows that pass the filters; 0: none */
    i64 mod_min, mod_max, create_min, create_max; /* filters; 0: none */
};

enum mvcc_write_flags {
    MVCC_PREVIOUS = BIT(0), /* reply with the rows that were replaced or deleted */
    MVCC_KEEP_VALUE = BIT(1),
    MVCC_KEEP_LEASE = BIT(2),
};

struct mvcc_put {
    str key, value;
    i64 lease;
    u8 flags;
};

struct mvcc_delete {
    struct mvcc_span span;
    u8 flags; /* MVCC_PREVIOUS */
};

void mvcc_encode_txn(const struct mvcc_guard *guard, struct buf *out); /* NULL: no guard */
void mvcc_encode_mark(enum mvcc_item_kind mark, struct buf *out);      /* IF, THEN, ELSE or END */
void mvcc_encode_compare(const struct mvcc_compare *compare, struct buf *out);
void mvcc_encode_range(const struct mvcc_range *range, struct buf *out);
void mvcc_encode_put(const struct mvcc_put *put, struct buf *out);
void mvcc_encode_delete(const struct mvcc_delete *del, struct buf *out);

struct mvcc_item {
    u8 kind;
    union {
        struct mvcc_compare compare;
        struct mvcc_range range;
        struct mvcc_put put;
        struct mvcc_delete del;
    };
};
/* The items of both branches, in the order of encoding. False: the end, or items->bad. */
bool mvcc_item_next(struct reader *items, struct mvcc_item *out);

/* ---- Other writes ---- */

void mvcc_encode_compact(u64 revision, struct buf *out);
void mvcc_encode_lease_grant(i64 id, i64 ttl_s, struct buf *out); /* id 0: the machine chooses */
void mvcc_encode_lease_revoke(i64 id, struct buf *out);
/* Append each id after this, with buf_append_u64. */
void mvcc_encode_lease_renew(struct buf *out);
/* Every replica asks its storage engine to give back the space of swept history. */
void mvcc_encode_defragment(struct buf *out);

/* NOSPACE refuses puts and lease grants. CORRUPT refuses all that reads or writes keys or leases. */
enum mvcc_alarm_type { MVCC_ALARM_NOSPACE = 1, MVCC_ALARM_CORRUPT = 2 };
#define MVCC_ALARMS_MAX 64
struct mvcc_alarm {
    u64 member;
    u8 type;
};
void mvcc_encode_alarm(struct mvcc_alarm alarm, bool activate, struct buf *out);

/* A load brings in rows with the revisions that they had elsewhere. It is refused with
 * MVCC_IN_USE once a client has written a key or granted a lease. A record is skipped if its key
 * exists with that mod revision or a later one, so a load may be repeated. A delete leaves no
 * trace, so the loads of one key must run in order. After each load the revision is at least the
 * highest one loaded, the history is compacted there, and events begin behind it. No lease expires
 * until MVCC_LOAD_FINISH or a client's first write, which give each lease its whole TTL. */
enum mvcc_load_kind { /* stored numbers; each record is a row, of which it uses these fields: */
                      MVCC_LOAD_KEY =
                          1, /* all. Its lease must exist, or come earlier in this request */
                      MVCC_LOAD_DELETE = 2,     /* key, mod_revision */
                      MVCC_LOAD_LEASE = 3,      /* lease; version: granted seconds */
                      MVCC_LOAD_LEASE_DROP = 4, /* lease. Skipped while it has keys */
                      MVCC_LOAD_REVISION = 5,   /* mod_revision: the least. Begins a restore */
                      MVCC_LOAD_FINISH = 6,     /* the same. Leases begin to expire */
};
void mvcc_encode_load(struct buf *out); /* then any number of records */
void mvcc_encode_load_record(enum mvcc_load_kind kind, const struct mvcc_row *row, struct buf *out);
bool mvcc_load_is_valid(u8 kind, const struct mvcc_row *row);
bool mvcc_load_next(struct reader *records, u8 *kind, struct mvcc_row *out);

/* ---- Other reads ---- */

struct mvcc_budget { /* of one reply, which always makes progress; 0: the default */
    u32 bytes_max;
    u32 rows_max; /* visited, whether returned or not */
};

/* One piece of a range. For the next piece set span.key to the reply's `resume`, `revision` to its
 * `read_revision`, and `limit` to what remains of it; if nothing remains, set MVCC_COUNT_ONLY. */
void mvcc_encode_range_piece(const struct mvcc_range *range, struct mvcc_budget budget,
                             struct buf *out);

/* A revision may have more events than a reply can hold (MVCC_REPLY_TOO_LARGE). With this flag the
 * budget also ends a reply within a revision; send its `next_sub` back as `sub`. */
#define MVCC_SPLIT_REVISIONS BIT(1)
/* While `from` lies in the future, a replica holds a read of level `local` for a while. */
#define MVCC_WAIT BIT(2)
/* For a reader that follows the keyspace: compacted changes count until the sweep has removed them. */
#define MVCC_UNSWEPT BIT(3)

struct mvcc_changes {      /* whole revisions, so the last one may exceed the budget */
    u64 from;              /* the first revision; 0: no events, only the current revision */
    u64 to;                /* the last one; 0: the current revision */
    u32 sub;               /* the changes of revision `from` to skip */
    struct mvcc_span span; /* an empty key with an empty end: all keys */
    u8 flags;              /* MVCC_PREVIOUS */
    struct mvcc_budget budget;
};
void mvcc_encode_changes(const struct mvcc_changes *changes, struct buf *out);

void mvcc_encode_lease_ttl(i64 id, bool with_keys, struct buf *out);
void mvcc_encode_leases(struct buf *out);
void mvcc_encode_status(struct buf *out);

/* A checksum of the keys as of a revision, in pieces. Begin with `revision` (0: the current one)
 * and zeros, then send back each reply's mvcc_hash until its `resume` is empty. */
struct mvcc_hash {
    u64 revision;
    u32 hash;
    str resume;
};
void mvcc_encode_hash(const struct mvcc_hash *hash, struct buf *out);

/* The records of a backup (backup.h), in pieces. Begin with zeros, then send back each reply's
 * mvcc_export until its `resume` is empty. */
struct mvcc_export {
    u64 revision;
    str resume;
};
void mvcc_encode_export(const struct mvcc_export *export, struct buf *out);

/* ---- Decoding ---- */

struct mvcc_request {
    u8 kind;
    bool is_write;
    union {
        struct {
            struct mvcc_guard guard;
            str items; /* for mvcc_item_next; they follow the grammar */
        } txn;
        u64 compact_revision;
        struct {
            i64 id, ttl_s;
            bool with_keys;
        } lease;     /* GRANT, REVOKE, TTL */
        str renewed; /* id:u64 each */
        struct {
            struct mvcc_alarm alarm;
            bool activate;
        } alarm;
        str records; /* for mvcc_load_next */
        struct {
            struct mvcc_range range;
            struct mvcc_budget budget;
        } piece;
        struct mvcc_changes changes;
        struct mvcc_hash hash;
        struct mvcc_export export;
    };
};
/* Checks the whole body. ERR_UNSUPPORTED: another format or kind. ERR_MALFORMED: anything else. */
MUST_USE err mvcc_request_decode(str body, struct mvcc_request *out);
