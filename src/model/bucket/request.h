/* The bodies of a bucket's entries, and the replies (docs/formats/objects.md). Each request goes to
 * the partition that has its `name`. Decoded values borrow from their bytes. */
#pragma once

#include "model/bucket/records.h"

#define BUCKET_FORMAT            0xb1        /* the first byte of a body */
#define BUCKET_CHANGES_BYTES_MAX (128 * KIB) /* of the changed names that a partition keeps */

/* Stored numbers. The comments name the fields that an operation uses, and its reply. */
enum bucket_op {
    /* ---- Reads ---- */
    BUCKET_GET = 1,  /* -> record; with WITH_PARTS, list of parts; with WITH_BLOB, the only blob */
    BUCKET_GET_BLOB, /* id -> blob; number is its enum blob_state */
    BUCKET_GET_UPLOAD, /* upload, number: the last part before, limit -> record, list of parts */
    BUCKET_GET_CONFIG, /* number: which -> record, empty if it is not set */
    /* number: the table, name: the first key, prefix, delimiter, limit -> list of entries, next;
     * number is the partition's time */
    BUCKET_LIST,
    /* delay_us, number: a shorter delay for dead blobs without a hold, or 0 -> list of entries that
     * are due, next; number: the wait for the first other one */
    BUCKET_LIST_GARBAGE,
    /* number: a position -> list of len:u16 and name for each later change, next; number is the
     * latest position, also with CHANGES_LOST */
    BUCKET_LIST_CHANGES,

    /* ---- Writes of blobs ---- */
    BUCKET_BEGIN_BLOB = 16, /* id, blob. The blob is pending; its fragments may be written now */
    BUCKET_EXTEND_BLOB,     /* id, blob. Names more chunks, and renews the lease */
    BUCKET_ABANDON_BLOB,    /* id. A pending blob becomes dead */
    BUCKET_EXPIRE_BLOB,     /* id, delay_us. The same, if its lease has run out */
    BUCKET_FORGET_BLOB,     /* id. A dead blob becomes unknown */
    BUCKET_HOLD_BLOBS,      /* list of ids. Those that are dead wait the whole delay again */
    BUCKET_HOLD_ALL,        /* number: an id, delay_us -> next. Likewise all that die from now on */
    BUCKET_RESTORE_BLOB,    /* id, blob. A pending blob becomes live; its owner follows */

    /* ---- Writes of objects. A blob that is not inline must be pending ---- */
    BUCKET_PUT = 32,      /* id, blob, record, condition -> record */
    BUCKET_APPEND,        /* id, blob, record, condition, number: the offset -> record */
    BUCKET_DELETE,        /* condition */
    BUCKET_UPDATE,        /* record with SETS_HEADERS or SETS_TAGS, condition -> record */
    BUCKET_CREATE_UPLOAD, /* upload, record */
    BUCKET_PUT_PART,      /* upload, id, blob, list: one part */
    BUCKET_COMPLETE,      /* upload, record, list of blob id and number:u16, condition -> record */
    BUCKET_ABORT,         /* upload */
    BUCKET_SET_CONFIG,    /* number: which, record */
    BUCKET_CLOSE,         /* -> next. Requests at this or an older epoch are refused from now on */
    BUCKET_RESTORE_ROW,   /* number: the table, name: the key, record: the value */
    BUCKET_WATCH,         /* The partition keeps the names of its changes for some time */
    BUCKET_OPS
};

static inline bool bucket_op_is_read(u8 op) { return op < BUCKET_BEGIN_BLOB; }

enum bucket_flags {
    BUCKET_WITH_PARTS = BIT(0),
    BUCKET_WITH_BLOB = BIT(1),
    BUCKET_WITH_TAGS = BIT(2), /* in a listing of objects, which never has their headers */
    BUCKET_SETS_HEADERS = BIT(3),
    BUCKET_SETS_TAGS = BIT(4),
    BUCKET_IF_COMPLETE = BIT(5), /* a partition that has lost entries lists nothing: BLOB_UNSURE */
    /* The bucket is a cache, and its objects are the entries of server/object_cache. A GET replies
     * with the partition's time in `number`. Only DELETE and LIST find an entry from before a loss. */
    BUCKET_FOR_CACHE = BIT(6),
};

enum bucket_condition {
    BUCKET_ALWAYS,
    BUCKET_IF_ABSENT,
    BUCKET_IF_PRESENT,
    BUCKET_IF_ETAG,     /* `expected` is the ETag */
    BUCKET_IF_VERSION,  /* `expected` is the version's bytes */
    BUCKET_IF_LISTED,   /* `expected` is its record in a listing with tags */
    BUCKET_UNLESS_ETAG, /* the object is absent, or has another ETag; from format level 4 on */
    BUCKET_CONDITIONS
};

/* The databases of the key-value machine. Every key begins with an object's name, which has no
 * byte 0, so a split never separates the rows of a name. */
enum bucket_table {
    BUCKET_BLOBS,        /* name 0 id -> blob record */
    BUCKET_BODIES,       /* name -> blob record, of an object that is one inline blob */
    BUCKET_PART_LISTS,   /* name -> part records */
    BUCKET_UPLOAD_PARTS, /* name 0 upload number:u16be -> part record */
    BUCKET_UPLOADS,      /* name 0 upload -> object record */
    BUCKET_OBJECTS,      /* name -> object record */
    BUCKET_CONFIGS,      /* 0 which:u8 -> opaque */
    BUCKET_GARBAGE,      /* name 0 id -> state:u8 since_us:u64 died_us:u64 */
    BUCKET_TABLES
};

enum bucket_config {
    BUCKET_CONFIG_CORS = 1,
    BUCKET_CONFIG_LIFECYCLE,
    BUCKET_CONFIG_CACHE,
    BUCKET_CONFIG_TAGS
};

/* unknown -> pending -> live -> dead -> unknown. A state may be skipped, but never comes back. */
enum blob_state { BLOB_LIVE, BLOB_PENDING, BLOB_DEAD };

struct bucket_request {
    u8 op, flags, condition;
    str name;
    u64 epoch; /* of the bucket in the sender's map */
    struct object_id id, upload;
    u64 number, delay_us;
    u32 limit;
    str expected, record, blob, list, prefix, delimiter;
};

void bucket_request_append(const struct bucket_request *request, struct buf *out);
bool bucket_request_decode(str bytes, struct bucket_request *out);

enum bucket_status {
    BUCKET_OK,
    BUCKET_MALFORMED,
    BUCKET_NO_OBJECT,
    BUCKET_NO_UPLOAD,
    BUCKET_NO_BLOB,     /* final: no fragment of it is needed, now or later */
    BUCKET_BLOB_UNSURE, /* there is none, but the partition has lost committed entries */
    BUCKET_NOT_PENDING, /* the lease has run out */
    BUCKET_CONDITION_FAILED,
    BUCKET_WRONG_OFFSET,
    BUCKET_TOO_MANY_PARTS,
    BUCKET_PARTS_CHANGED, /* since the sender read them */
    BUCKET_NOT_EMPTY,
    BUCKET_CLOSED,
    BUCKET_NOT_WATCHED, /* send WATCH first */
    BUCKET_CHANGES_LOST,

    /* The machine never replies with these. A write was not done, except for UNKNOWN. */
    BUCKET_GONE = 64, /* there is no such bucket */
    BUCKET_UNAVAILABLE,
    BUCKET_OVERLOADED,
    BUCKET_DISK_FULL,
    BUCKET_OVER_QUOTA,
    BUCKET_UNKNOWN,
    BUCKET_TOO_FEW_MEMBERS, /* of a chunk group */
    BUCKET_UNREADABLE,      /* all members have answered, with too few intact fragments */
};

struct bucket_reply {
    u8 status;
    u64 number;
    str record, blob, list;
    bool has_more; /* here, or in a later partition */
    str next;      /* the `name` of the request that continues */
};

void bucket_reply_append(const struct bucket_reply *reply, struct buf *out);
bool bucket_reply_decode(str bytes, struct bucket_reply *out);

struct bucket_entry { /* of a listing */
    bool is_prefix;   /* `name` is a common prefix, and there is no record */
    u8 state;         /* in a listing of garbage */
    str name;
    struct object_id id; /* of an upload or a blob */
    str record;
};

void bucket_entry_append(const struct bucket_entry *entry, struct buf *out);
bool bucket_entry_next(struct reader *r, struct bucket_entry *out);

bool bucket_is_object_name(str name);
void bucket_key_append(str name, const struct object_id *id, struct buf *out); /* name 0 id */
/* The name that a key begins with. `id` is zero unless one follows. */
str bucket_key_name(str key, struct object_id *id);
/* Appends the least key above all that begin with `prefix`. False: there is none. */
bool bucket_key_after_prefix(str prefix, struct buf *out);
/* The start of `name` up to the first delimiter after `prefix`; empty: there is no delimiter. */
str bucket_common_prefix(str name, str prefix, str delimiter);
