/* Images: the value of a key before and after each change. They are recorded for the keys of
 * database 0 that match a watch. kv/redis/subscriptions.h owns the watches and stores the records.
 *
 *   change  as in kv/redis/changes.c; its `rest` is kind:u8 | backfill:u32 | before | after
 *   image   type:u8, and unless that is 0 (absent): omitted:u64 | expire_us:u64 | len:u32 | texts
 *   text    len:u32 | bytes
 *
 * A string, a JSON document and a hash have whole images. Of a set and a sorted set, `before` has
 * the members that left and `after` those that came. Of a stream, `after` has the new entries. A list
 * has no texts.
 *
 * Images show rows as they are stored, with expired keys and fields that are not removed yet. So each
 * `after` of a key equals the next `before`. */
#pragma once

#include "model/kv/stream.h"

#define IMAGE_BYTES_MAX MIB /* of its texts; a larger image has only their length in `omitted` */
#define IMAGE_HOLDS     4   /* `holds` of its change */

enum image_record_kind {
    IMAGE_CHANGE,
    IMAGE_BACKFILL, /* no change: the key as a backfill found it */
    IMAGE_DATABASE, /* all keys were removed or replaced */
    IMAGE_EFFECT,   /* a fragment of an effect, or nothing, takes the place of both images */
};

enum watch_records { WATCH_IMAGES, WATCH_EFFECTS /* effects.h */, WATCH_KEYS };

/* A backfill records each existing key once, in the order of (position, key). A change of a key that
 * the backfill has passed carries the backfill's number. */
struct backfill {
    u32 number; /* 0: there was none */
    bool is_done;
    bool is_broken;         /* it cannot finish; another backfill has to begin */
    u64 position;           /* of the next key; 0 in a partition of key ranges */
    struct buf key;         /* the next key, or a lower bound */
    struct stream_id entry; /* of that key, a stream, the entries up to this one are recorded */
    bool is_copying;        /* of effects: so many elements of each tree of that key are recorded */
    u32 copied[VALUE_TREES];
};

struct image_watch {
    u32 id;     /* `count` of its events in `recorded` */
    str prefix; /* borrowed, as the next */
    str fields; /* texts: images of hashes have only these; empty: all */
    const struct backfill *backfill;
    enum watch_records records;
};

/* An event of `recorded` that has this bit in its count has no change: it breaks the backfill. */
#define IMAGE_BREAKS_BACKFILL ((u64)1 << 32)

struct images { /* kv.images; owned by the subscriptions */
    struct image_watch *watches;
    u32 count;
    struct feed recorded; /* by the current entry */
    const char *event;    /* for the changes that follow */
    bool is_muted;        /* they are not recorded */
    bool has_effects;     /* some watch records effects or keys */

    /* Private to images.c and effects.c. */
    struct buf old_text;
    const struct value *saving;
    struct buf before; /* len:u32 | image, for each watch that matches; len 0: the same as after */
    u64 expire_before_us;
    struct buf change;
};
void images_done(struct images *images);

struct image {
    u8 type; /* HEAD_TYPE_*; 0: the key is absent */
    u64 omitted, expire_us;
    str texts;
};
struct image image_read(struct reader *r);
bool image_next_text(struct reader *texts, str *out);

/* ---- Hooks. Call them only if kv.images is set ---- */

/* Around each write of a head row. `old` NULL: there was none. `event` NULL: images.event. */
void images_before(struct view *v, u8 db, str key, const struct kv_row *old);
void images_after(struct view *v, u8 db, str key, const char *event);
void images_before_expiry(struct view *v, u8 db, str key, const struct kv_row *row);
void images_note_database(struct view *v);

/* Before a value changes in place. value_save turns these edits into images. */
void images_edit_hash(struct value *x);
void images_edit_set(struct value *x, str member, bool adds);
void images_edit_zset(struct value *x, str member, double score, bool adds);
void images_edit_remove_range(struct value *x, u64 at, u64 count); /* of a set or sorted set */
void images_edit_stream(struct value *x, struct stream_id id, str fields);
void images_begin_save(struct value *x);
void images_end_save(struct value *x);
void images_edit_free(struct image_edit *edit);

/* Around the removal of a key and the writes of its new value, which become one change. A transaction
 * that ran on copies commits in that way. NULL: the hooks above record it, and no end follows. */
struct image_replacement *images_begin_replace(struct view *v, u8 db, str key,
                                               const struct kv_row *old);
void images_end_replace(struct view *v, struct image_replacement *r, str key, bool is_done);

/* For effects.c: one record, with the number of the watch's backfill. */
void images_record_effect(struct images *images, const struct image_watch *watch, const char *event,
                          str key, str fragment);

/* ---- Backfills ---- */

bool backfill_has_passed(const struct kv *kv, const struct backfill *b, str key);
u64 backfill_position(const struct kv *kv, str key);
/* Records a key for the backfill of a watch. Of a stream it records some entries after *entry, and
 * advances that. A set or a sorted set of up to `bytes_max` takes several records. Returns whether the
 * key is recorded to its end. */
bool images_backfill_key(struct view *v, const struct image_watch *watch, str key, u64 bytes_max,
                         struct stream_id *entry);
