/* The stored records of a cache of objects, and the messages between a cache and its source
 * (docs/formats/links.md). Decoded values borrow from the encoded bytes. */
#pragma once

#include "model/bucket/request.h"
#include "model/core/core.h"

#define CACHE_SOURCE_HEADER    "x-quorate-source" /* names the bucket that a request is meant for */
#define CACHE_RECORD_HEADER    "x-quorate-record" /* of a fetch: the object's record, in base64 */
#define CACHE_AFTER_HEADER     "x-quorate-after"  /* of a fetch: the position of the name */
#define CACHE_PENDING_HEADER   "x-quorate-pending" /* the name has changed after that position */
#define CACHE_CURSOR_BYTES_MAX MIB
#define CACHE_NAMES_BYTES_MAX  (4 * MIB) /* of one reply; more names count as lost */

struct cache_source { /* one life of a bucket */
    struct core_uuid cluster;
    u32 bucket;
};

void cache_source_append_text(const struct cache_source *source, struct buf *out);

/* ---- An entry is an object of the local bucket. The entry's `tags` have the kind and the
 * generation, and the entry's `headers` have the record of the source's object ---- */

enum cache_kind {
    CACHE_LEASE, /* a fill is under way */
    CACHE_COPY,
    CACHE_ABSENT,
    CACHE_PASS, /* the object is not stored, and reads go to the source */
    CACHE_KINDS
};

struct cache_entry {
    u8 kind;
    u64 generation;
    struct object_record local; /* modified_us is the latest use, or the renewal of a lease */
};

#define CACHE_TAGS_BYTES 10
void cache_tags_encode(enum cache_kind kind, u64 generation, u8 out[CACHE_TAGS_BYTES]);
/* False: `record` is a user's object. */
bool cache_entry_decode(str record, struct cache_entry *out);

/* ---- The feed ---- */

/* A cursor is a run of positions, ascending by `from`. A position holds for the names up to the next
 * `from`. */
struct cache_position {
    str from;
    u64 position;
};
void cache_position_append(struct cache_position position, struct buf *out);
bool cache_position_next(struct reader *r, struct cache_position *out);
/* Leaves `cursor` at the last position that begins at or before `name`. */
u64 cache_position_at(struct reader *cursor, str name);

struct cache_changes { /* the reply of LinkChanges */
    struct cache_source source;
    bool is_lost;
    str cursor;
    str names; /* as in the reply of BUCKET_LIST_CHANGES */
};
void cache_changes_append(const struct cache_changes *changes, struct buf *out);
bool cache_changes_decode(str bytes, struct cache_changes *out);
bool cache_name_next(struct reader *r, str *out);

/* No entry of `generation` is older than the changes up to `cursor`. */
struct cache_progress {
    u64 token, generation;
    u64 changes, resets;
    str cursor;
};
void cache_progress_append(const struct cache_progress *progress, struct buf *out);
bool cache_progress_decode(str bytes, struct cache_progress *out);
