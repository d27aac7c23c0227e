/* Replies of the multi-version state machine (docs/formats/mvcc.md). The retry table stores them.
 * Every reply begins with a status and the current revision. Decoders borrow from the reply.
 *
 *     struct mvcc_reply reply;
 *     if (mvcc_reply_decode(bytes, &reply) || reply.status) return failure(reply.status);
 *     while (mvcc_result_next(&reply.body, &result))
 *         while (mvcc_row_next(&result.rows, &row)) ...
 *
 * A request that fails has changed nothing. */
#pragma once

#include "model/mvcc/request.h"

#define MVCC_REPLY_HEADER_BYTES 9
#define MVCC_REPLY_BYTES_MAX    (48 * MIB) /* of a transaction, or of one revision's events */

enum mvcc_status { /* stored numbers */
                   MVCC_OK = 0,
                   MVCC_COMPACTED =
                       1, /* the body is the compaction revision: mvcc_reply_compacted */
                   MVCC_FUTURE_REVISION = 2,
                   MVCC_KEY_NOT_FOUND = 3, /* MVCC_KEEP_VALUE or MVCC_KEEP_LEASE without a key */
                   MVCC_LEASE_NOT_FOUND = 4,
                   MVCC_LEASE_EXISTS = 5,
                   MVCC_TTL_TOO_LARGE = 6,
                   MVCC_NO_SPACE = 7, /* the NOSPACE alarm is active */
                   MVCC_CORRUPT = 8,  /* the CORRUPT alarm is active */
                   MVCC_FENCED = 9,
                   MVCC_FENCE_REQUIRED = 10,
                   MVCC_REPLY_TOO_LARGE = 11,
                   MVCC_IN_USE = 12,          /* a load into a keyspace that clients have written */
                   MVCC_TOO_MANY_ALARMS = 13, /* MVCC_ALARMS_MAX */
                   MVCC_MALFORMED =
                       14, /* the request does not decode, or a write was sent as a read */
                   MVCC_RESTORING = 15, /* between MVCC_LOAD_REVISION and MVCC_LOAD_FINISH */
                   MVCC_STATUSES
};
const char *mvcc_status_text(u8 status); /* a sentence for people */

/* With MVCC_OK the body is empty for COMPACT, LEASE_REVOKE, LOAD and DEFRAGMENT. */
struct mvcc_reply {
    u8 status;
    u64 revision; /* of the keyspace after the request, also if an older one was read */
    struct reader body;
};
MUST_USE err mvcc_reply_decode(str bytes, struct mvcc_reply *out);
u64 mvcc_reply_compacted(const struct mvcc_reply *reply);

/* ---- TXN: a result for each operation that ran, in order. RANGE_PIECE: one result ---- */

struct mvcc_result {
    u8 kind;      /* MVCC_IF, MVCC_RANGE, MVCC_PUT or MVCC_DELETE */
    u64 revision; /* of the keyspace as the transaction saw it after this operation; IF: before */

    bool succeeded; /* IF */
    /* IF: the operations of the chosen branch. Their results follow, each nested IF with its own.
     * RANGE: the keys in the span, whatever the limit and the filters. DELETE: the deleted keys. */
    u64 count;
    u64 matched;       /* RANGE: of `count`, those that pass the filters. Above the limit: "more" */
    u64 read_revision; /* RANGE */
    str resume;        /* RANGE_PIECE: the first key of the next piece; empty: this is the last */

    u32 row_count; /* RANGE: the rows. PUT and DELETE: the previous rows, with MVCC_PREVIOUS */
    struct reader rows;
};
bool mvcc_result_next(struct reader *body, struct mvcc_result *out); /* false: the end, or bad */

/* To write the result of a range at offset `at`: begin, append the rows, end, append `resume`. */
void mvcc_range_result_begin(u64 revision, u64 read_revision, struct buf *out);
void mvcc_range_result_end(struct buf *out, size_t at, u64 count, u64 matched, u32 rows);
#define MVCC_NO_RESUME STR("\0\0\0\0")

/* ---- CHANGES. It fails with MVCC_COMPACTED if `from` is below the compaction revision ---- */

struct mvcc_events {
    /* Every change from `from` through this revision has been looked at; ask again from the next.
     * It is the current revision if `from` is 0 or lies in the future. */
    u64 through;
    u64 compacted; /* the lowest `from` that is accepted */
    u32 next_sub; /* with MVCC_SPLIT_REVISIONS, not 0: the last events begin revision through + 1 */
    struct reader events;
};
MUST_USE err mvcc_events_decode(struct reader body, struct mvcc_events *out);

struct mvcc_event {
    bool is_delete;
    bool has_previous; /* it was asked for, and the key existed before */
    struct mvcc_row row, previous;
};
bool mvcc_event_next(struct reader *events, struct mvcc_event *out);

/* ---- Leases ----
 *
 * LEASE_RENEW: the granted seconds as a u64 for each id, in order; 0: there is no such lease.
 * LEASES: each id as a u64, ascending as unsigned numbers. Read both with reader_u64. */

struct mvcc_lease_info { /* LEASE_GRANT and LEASE_TTL */
    i64 id;
    i64 remaining_s; /* rounded down; -1: there is no such lease */
    i64 granted_s;
    struct reader keys; /* in key order, for mvcc_key_next */
};
MUST_USE err mvcc_lease_info_decode(struct reader body, struct mvcc_lease_info *out);
bool mvcc_key_next(struct reader *keys, str *out);

/* ---- STATUS, ALARM and HASH ---- */

struct mvcc_summary {
    u64 compacted; /* 0: never */
    u64 swept;     /* a physical compaction at C is complete when this is at least C */
    u64 bytes;     /* of all rows, history included */
    u64 keys, leases;
    u64 changes; /* in the history, the current version of each key included */
    bool in_use; /* a load would be refused */
    bool is_restoring;
    struct reader alarms;
};
MUST_USE err mvcc_summary_decode(struct reader body, struct mvcc_summary *out);

/* The body of an ALARM reply has the alarm if it is now active, or if the request cleared it. */
bool mvcc_alarm_next(struct reader *alarms, struct mvcc_alarm *out);

MUST_USE err mvcc_hash_decode(struct reader body, struct mvcc_hash *out, u64 *compacted);

/* ---- EXPORT ---- */

struct mvcc_records {
    struct mvcc_export next;
    u32 count;
    str bytes; /* as a block of a backup has them */
};
MUST_USE err mvcc_records_decode(struct reader body, struct mvcc_records *out);
