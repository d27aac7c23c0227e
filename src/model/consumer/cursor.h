/* The state in a consumer's cursor (kv/redis/cursors.h). It changes in the same transaction as the
 * consumer's effects. docs/formats/keys.md has the bytes. */
#pragma once

#include "model/consumer/definition.h"
#include "model/consumer/skipped.h"
#include "model/kv/redis/changes.h"

#define CURSOR_TEXT_BYTES 400
#define OFFSET_AT_START   (-1)
#define TIME_NONE         INT64_MIN
#define NEVER_VERIFIED    (-1)
#define CURSOR_WAS_LOST   UINT32_MAX /* as `source`: a recovery has found no cursor */

enum view_build {
    BUILD_NONE,
    BUILD_FIRST,   /* database 0 is not current, so readers get an error; or a snapshot=yes */
    BUILD_REPLACE, /* database 0 stays current until the swap */
    BUILD_VERIFY,  /* the same, and the spare is only compared */
    BUILD_KINDS
};

struct lane {        /* a partition of a topic, or the whole feed of a keyspace */
    i64 offset;      /* of the next record */
    i64 time_max_ms; /* the latest event time so far */
};

struct cursor {
    u32 source; /* the id of the keyspace or topic */
    struct change_place place;
    struct lane *lanes; /* owned */
    u32 lane_count;
    i64 watermark_ms; /* windows that end by then are closed */
    u64 processed, dead_letters, late_records;
    struct consumer_requests served;

    enum view_build build;
    u32 backfill;    /* the number of the latest build */
    i64 differences; /* keys, at the latest verification */

    /* Of a view, from level 4 on. */
    u32 next_part; /* of the record after `place`, from 1; 0: that record is not split */
    struct skipped skipped;

    u64 stopped_epoch; /* the version of the definition under which it stopped; 0: it has not */
    char error[CURSOR_TEXT_BYTES];
    char failed_at
        [CHANGE_PLACE_TEXT]; /* the position of the failing record; empty: the source failed */
    char different_key[CURSOR_TEXT_BYTES / 4];
};

void cursor_init(struct cursor *c);
void cursor_done(struct cursor *c);
void cursor_copy(struct cursor *to, const struct cursor *from); /* `to` is initialised */
void cursor_add_lanes(struct cursor *c, u32 count);             /* up to so many in all */
void cursor_begin_build(struct cursor *c, enum view_build build);
void cursor_encode(const struct cursor *c, struct buf *out);
bool cursor_decode(str state, struct cursor *c); /* `c` is initialised */
