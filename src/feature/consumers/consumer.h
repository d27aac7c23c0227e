/* A consumer of the catalogue as a job sees it, and the requests that all such jobs make. */
#pragma once

#include "frontend/redis/jobs.h"
#include "model/consumer/cursor.h"
#include "model/consumer/record.h"
#include "model/core/definitions.h"
#include "model/kv/redis/view_guard.h"

#define CONSUMER_TOKEN_BYTES 17

struct consumer { /* a copy, which survives changes of the map */
    u32 keyspace;
    u8 kind;
    u64 made, epoch;
    str name, owner, text; /* owned */
    struct consumer_definition definition;
    char token[CONSUMER_TOKEN_BYTES]; /* the name of its cursor */
    char id[64];                      /* of its subscription: consumer:KEYSPACE:MADE:TOKEN */
    char restored_id[32];             /* of that subscription after a restore */

    i64 version; /* of the cursor; 0: there is none yet */
    bool is_dropped;
    struct cursor cursor;
};

static inline bool is_consumer_kind(u8 kind) { return kind == CORE_CONSUMER || kind == CORE_VIEW; }
static inline bool consumer_level_has_fmt_2(const struct core *map)
{
    return map && core_cluster(map)->version >= CONSUMER_FMT_2_LEVEL;
}
const struct core_definition *consumer_named(const struct core *map, u32 keyspace, str name);
void consumer_put_token(const struct core_definition *d, char out[CONSUMER_TOKEN_BYTES]);

/* False: the text cannot be parsed. consumer_done in any case. */
bool consumer_init(struct consumer *c, const struct core_definition *d);
void consumer_done(struct consumer *c);
/* Its cursor is from a backup, and names a source of the old cluster. */
bool consumer_is_inherited(const struct consumer *c);

/* ---- On a job's fiber. False sets job->error ---- */

/* The keyspace or topic that has this name now. NULL sets job->error. Borrowed from the map. */
const struct core_keyspace *consumer_find_keyspace(struct job *job, str name, bool is_topic);
bool consumer_find_source(struct job *job, const struct consumer *c, u32 *id);
bool consumer_check_empty(struct job *job, u32 keyspace); /* the databases that a view replaces */
bool consumer_read_cursor(struct job *job, struct consumer *c);
bool consumer_read_barrier(struct job *job, const struct consumer *c, u32 source,
                           struct change_place *out);
/* *records is the rest of job->replies. `block_ms` 0 does not wait. */
bool consumer_fetch(struct job *job, const struct consumer *c, u32 source, u32 count, u32 block_ms,
                    struct change_place *upto, str *records);
void consumer_put_topic_read(const struct consumer *c, u32 lane, u32 count, struct commands *out);
/* ---- list.c ---- */

const char *consumer_state(const struct consumer *c);
str consumer_error_name(const char *error); /* such as NOPERM; empty if `error` is */
