/* The state of a keyspace that caches an origin. Only keys of database 0 with the origin's prefix
 * belong to the origin. The cache keeps its bookkeeping for a key under the same name in three
 * reserved databases, so those rows split, lock, roll back and are backed up with the key.
 *
 * docs/formats/origins.md has the bytes, and kv/redis/origins.h the rules. */
#pragma once

#include "model/kv/state.h"
#include "model/kv/view.h"

#define ORIGIN_KEY_BYTES_MAX   1024
#define ORIGIN_VALUE_BYTES_MAX MIB /* of a write that goes to the origin */
#define ORIGIN_ERROR_BYTES_MAX 200

/* In place of a type: the origin is another cluster, and its keys have any type. Their only writer is
 * the load, and the value of its fill is expire_ms:u64 | what DUMP returned. */
#define ORIGIN_TYPE_LINKED 0xff

enum origin_database {
    ORIGIN_DB_ENTRIES = 13, /* leases, negative entries and bases; only a base is never evicted */
    ORIGIN_DB_REFUSALS,     /* recent write-throughs that the origin refused */
    ORIGIN_DB_PENDING,      /* writes that the origin has not confirmed */
};

enum origin_write_mode { ORIGIN_WRITE_NONE, ORIGIN_WRITE_THROUGH, ORIGIN_WRITE_BEHIND };

struct origin_settings {
    u64 epoch; /* of the map; a partition ignores older settings */
    u32 keyspace;
    u64 generation; /* of the definition; a restored definition has another */
    u8 type;        /* HEAD_TYPE_*; 0: the origin was dropped */
    u8 write_mode;
    u8 refresh_percent; /* of the TTL; 0: no refresh-ahead */
    bool drops_refused;
    bool is_conditional; /* a delivery carries the key's base */
    u64 ttl_us, miss_ttl_us;
    u64 pending_max; /* keys of one partition; 0: the origin is being dropped */
    str prefix;
};

void origin_settings_encode(const struct origin_settings *s, struct buf *out);
bool origin_settings_decode(str bytes, struct origin_settings *out); /* borrows the prefix */

struct kv_origin {
    struct origin_settings settings; /* owns the prefix */

    /* This replica's own. None of it decides a reply to a client. */
    u64 events;       /* grows with each pending write and each hint */
    struct buf hints; /* len:u32 | key, for each key that is due for a refresh */
    u32 hinted[256];  /* hashes of recent hints */
};

void origin_attach(struct kv *kv, const struct origin_settings *s); /* NULL or type 0 detaches */

static inline bool origin_reserves(const struct kv *kv, u8 db)
{
    return db >= ORIGIN_DB_ENTRIES && kv->origin;
}

/* Not the empty key, which a transaction reads in order to reach some partition. */
static inline bool origin_has_key(const struct kv_origin *o, u8 db, str key)
{
    return db == 0 && key.len && str_begins(key, o->settings.prefix);
}

/* ---- Rows. Texts are borrowed from the store until the next lookup ---- */

enum origin_entry_kind {
    ORIGIN_ENTRY_NONE,
    ORIGIN_ENTRY_LEASE,   /* a load is in progress; the text is its token */
    ORIGIN_ENTRY_ABSENT,  /* the origin has no such key */
    ORIGIN_ENTRY_FAILED,  /* a load has just failed; the text says why */
    ORIGIN_ENTRY_DELETED, /* the current log entry has deleted the key */
    ORIGIN_ENTRY_BASE,    /* of a pending key: kv/redis/origin_base.h */
};

enum origin_entry_kind origin_find_entry(struct view *v, str key, str *text);
/* With ttl_us 0 the entry does not expire. */
void origin_put_entry(struct view *v, str key, enum origin_entry_kind kind, str text, u64 ttl_us);

/* Names a write-through for the node that waits for the origin's answer. */
struct origin_write_id {
    u64 time_us, seed;
};

struct origin_pending {
    bool is_delete;
    bool is_invalidated; /* the key is dropped once the write is delivered */
    bool is_new;         /* the current log entry has written it; not stored */
    u64 version;
    u64 generation;                         /* of the settings at the latest write */
    u64 expire_us;                          /* that the client gave the key; 0: none */
    u64 retry_us;                           /* no delivery is due before */
    struct origin_write_id id;              /* zero: no client waits */
    char error[ORIGIN_ERROR_BYTES_MAX + 1]; /* of the latest attempt */
};

bool origin_pending_decode(str value, struct origin_pending *out);
bool origin_find_pending(struct view *v, str key, struct origin_pending *out);
void origin_put_pending(struct view *v, str key, const struct origin_pending *p);

/* Any row of a reserved database. These cause no key event, and are no use of a key. */
bool origin_find_row(struct view *v, u8 db, str key, struct kv_row *row);
void origin_put_row(struct view *v, u8 db, str key, str value, u64 expire_us);
void origin_remove_row(struct view *v, u8 db, str key);

/* Gives a key of database 0 this expiry time, without a key event or an image. */
void origin_set_expiry(struct view *v, str key, u64 expire_us);
/* The earlier of a client's expiry time, which may be 0, and the end of the origin's TTL. */
u64 origin_bound_expiry(const struct view *v, u64 expire_us);

bool origin_is_due_for_refresh(const struct view *v, const struct kv_head *head);
void origin_hint_refresh(struct view *v, str key);

/* Whether eviction has to spare the row. Only for a keyspace with an origin. */
bool origin_pins(struct view *v, u8 db, str key);
