/* Effects: what a write did to a key, in a form that needs no clock and no random number to apply.
 * A mirror applies them to its copy. Their size is that of the change, not that of the value. They
 * are recorded for the watches (images.h) that ask for them in place of images.
 *
 *   effect        kind:u8, and by its kind:
 *   delete        nothing
 *   put           head | the row's bytes; with HEAD_PAGES, operations on empty trees
 *   splice        head | old length:u32 | at:u32 | dropped:u32 | bytes
 *   edit          head | operations (tree_journal.h)
 *   edit partial  operations
 *   head          type:u8 | flags:u16 | count:u32 | expire_us:u64
 *
 * A backfill copies a large value in pieces: a put, and then edits that append. Until the last one
 * the copy has HEAD_PARTIAL, and each of its trees is a prefix of the original. Both sides clip a
 * concurrent edit to those prefixes by the same rule, so writes go on during the copy. */
#pragma once

#include "model/kv/images.h"

#define EFFECT_FRAGMENT_BYTES (16 * KIB) /* of one record; below any --value-max */

/* The events of the records. */
#define EFFECT_EVENT_LAST      "effect"    /* the only or the last fragment of an effect */
#define EFFECT_EVENT_MORE      "fragment"  /* an earlier one */
#define EFFECT_EVENT_OVERSIZED "oversized" /* not recorded: the reader needs a new backfill */
#define EFFECT_EVENT_KEY       "changed"   /* of a watch that records only keys */

enum effect_kind { EFFECT_DELETE, EFFECT_PUT, EFFECT_SPLICE, EFFECT_EDIT, EFFECT_EDIT_PARTIAL };

/* Events of images.recorded that have one of these bits in their count are no records. They change
 * the watch's backfill once the entry is final: effects_follow_copy. */
#define EFFECT_MOVES_COPY ((u64)1 << 33)
#define EFFECT_ENDS_COPY  ((u64)1 << 34)

/* ---- For images.c, around each write of a head row of database 0 ---- */

void effects_before(struct view *v, const struct kv_row *old);
void effects_after(struct view *v, str key);

/* ---- For subscriptions ---- */

void effects_follow_copy(struct backfill *b, const struct feed_event *event);
/* Records the key, or the next piece of it. Returns whether the key is recorded to its end. */
bool effects_backfill_key(struct view *v, const struct image_watch *watch, str key,
                          struct backfill *b);

/* ---- For a mirror ---- */

/* ERR_MALFORMED: the effect is damaged, does not fit the stored value, or would leave a value that
 * breaks the rules of its type (effects_check.h). After any error the caller goes back to a mark. */
MUST_USE err effect_apply(struct view *v, u8 db, str key, str effect);
