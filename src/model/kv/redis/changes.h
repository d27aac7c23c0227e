/* The latest changes of a partition's keys, in the order of its log, for who follows them: Q.FEED. Each entry's are told by its
 * second result (machine/feed.h), on every replica alike, and kept as state: so they are there after a crash, at the next leader, and
 * on both sides of a split.
 *
 * There are so many bytes of them. Who comes back when the next one after its place is gone is told so. */
#pragma once

#include "model/kv/kept.h"

struct kv_call;
struct kv_machine;

/* A change is named by the time of its entry, where that was logged, and which of its changes it is. Places of all partitions of a
 * keyspace have one order, and a key's changes come in it. */
struct change_place {
    u64 hlc;
    u32 origin, nth;
};
#define CHANGE_PLACE_TEXT 48
#define CHANGE_PLACE_LAST UINT32_MAX /* origin and nth of a place behind all changes of a stamp */
str change_place_print(const struct change_place *p, char out[CHANGE_PLACE_TEXT]);
bool change_place_parse(str text, struct change_place *out);
int change_place_compare(const struct change_place *a, const struct change_place *b);
void change_place_encode(const struct change_place *p, struct buf *out);
struct change_place change_place_decode(struct reader *r);

struct changes {
    struct kept rows; /* a head, and pieces by the stamp they begin with */
    bool is_open;     /* what follows was read from the rows */
    bool is_newer;    /* the latest piece has more than its row */
    struct buf latest;
    u64 latest_first;
    struct change_place last;
    u64 bytes_max;
    u64 gone;     /* of changes up to this time some are missing */
    u64 floor;    /* places up to it were told: none is given again */
    u64 ahead_us; /* stamps were so far ahead of the time they tell, as of the latest change */
    struct buf entry;
};

void changes_done(struct changes *l);

/* While commands are applied: something happened to a key, which is of the command at work if there is one. */
void changes_note(struct kv_call *c, str event, u8 db, str key);
/* The entry is done: its changes are kept. */
void changes_take(struct kv_machine *m);

/* For machine_ops.local_rows. */
void changes_each(struct changes *l, enum machine_rows which, machine_row_fn fn, void *context);
MUST_USE err changes_restore(struct kv_machine *m, str key, str value);
u64 changes_digest(struct changes *l);
void changes_unite(struct kv_machine *left, struct kv_machine *right);
