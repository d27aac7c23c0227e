/* The model of workload/origins.c: all writes, and what is known of their order.
 *
 * Each write has a unique value, which is its number. A write is *stale* for an observer if it had
 * taken effect before another write of its key began, and that other write was complete before the
 * observation began. A write with an unknown outcome may take effect at any time, until it is seen.
 * Times are ticks of a counter. */
#pragma once

#include "verify/sim/world.h"

enum cache_mode { CACHE_THROUGH, CACHE_BEHIND, CACHE_READ_ONLY, CACHE_MODES };
enum cache_type { CACHE_STRING, CACHE_HASH, CACHE_JSON, CACHE_TYPES };
/* The keys from SHARED_KEYS on belong to the workload `recovery`. */
enum {
    KEYS_PER_CACHE = 12,
    SHARED_KEYS = CACHE_MODES * KEYS_PER_CACHE,
    MODEL_KEYS = SHARED_KEYS + KEYS_PER_CACHE
};

#define WRITE_NIL     0 /* in place of a write's number: the key is absent */
#define WRITE_INVALID UINT32_MAX

struct model_write {
    u32 key;
    bool is_delete, has_failed;
    bool is_refused; /* by the origin, each time */
    u64 began_at;
    u64 effective_by; /* 0: not known */
};

struct model_key {
    u64 floor;        /* the latest beginning of a complete write */
    u64 deleted_by;   /* the latest effective_by of a delete */
    u32 open_deletes; /* that have neither failed nor an effective_by */
};

struct origin_model {
    struct world *world;
    enum cache_type type; /* of all caches. A hash or a document has its value in the member v */
    u32 value_bytes;      /* values are padded to this length */
    u64 ticks;
    struct buf writes; /* struct model_write, from number 1 */
    struct model_key keys[MODEL_KEYS];
};

struct cache_commands {
    const char *option; /* of Q.ORIGIN SET */
    const char *read, *write;
    const char *member; /* the argument after the key; of a read, only in a hash */
};

const struct cache_commands *model_commands(const struct origin_model *m);

/* Such a key changes only at the origin, and the others only through the cache. */
static inline bool model_key_is_external(u32 key)
{
    return key % 3 == 0 || key / KEYS_PER_CACHE == CACHE_READ_ONLY;
}
/* If writes are conditional, another program also changes these keys of the write-through cache. */
static inline bool model_key_is_contended(u32 key) { return key == 5 || key == 7; }
/* A delete with an unknown outcome excuses nil for good, so half of the keys have none. */
static inline bool model_key_may_be_deleted(u32 key) { return key % 2 == 0; }

u32 model_begin_write(struct origin_model *m, u32 key, bool is_delete); /* returns its number */
struct model_write *model_write_at(struct origin_model *m,
                                   u32 number); /* valid until the next begins */
void model_note_effect(struct origin_model *m, u32 number);
/* It has taken effect, and each later read must see it. */
void model_complete_write(struct origin_model *m, u32 number);
void model_fail_write(struct origin_model *m, u32 number);

void model_put_value(const struct origin_model *m, u32 number, struct buf *out);
u32 model_parse_value(const struct origin_model *m, str value); /* or WRITE_INVALID */
/* The same for the body of an HTTP message, or a whole document. */
void model_put_body(const struct origin_model *m, u32 number, struct buf *out);
u32 model_parse_body(const struct origin_model *m, str body);

/* Reports a violation if `observer` must not have this write of the key. `floor` is that of the key when the
 * observation began. */
bool model_check(struct origin_model *m, const char *observer, u32 key, u32 number, u64 floor);
