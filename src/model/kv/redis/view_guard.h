/* Only its runner may write a view, and a read has to wait for the runner. The node that takes a
 * request enforces both, but that node's map may be older than the view. So a partition of a view
 * refuses keys to each request that lacks ENTRY_KNOWS_VIEW. So does a partition of a mirror, whose
 * first scan must not be read. */
#pragma once

#include "base/err.h"
#include "base/str.h"

struct kv_call;
struct kv_machine;
struct machine;

#define VIEW_GUARD_ROW_LETTER 'v'
#define KV_VIEW_IS_UNKNOWN                                                                         \
    "TRYAGAIN this node's map is older than the keyspace's view or link, or that is being "        \
    "dropped; nothing was done"

#define KV_MIRROR_LACKS_CHANGES                                                                    \
    "STALE the mirror has lost changes, and needs a new scan of its source"

struct view_guard {
    u64 epoch; /* of the map; a partition ignores a guard of a lower one */
    bool is_on;
    bool is_mirror; /* instead: mirror.h */
};

str view_guard_word(struct view_guard guard); /* the last argument of Q.CONSUMER GUARD */

struct view_guard view_guard_of(const struct machine *m); /* zero unless it is a Redis keyspace */
/* For a request that the guard applies to. True: the error is written. */
bool view_guard_refuses_command(struct kv_call *c);
const char *view_guard_refusal(const struct kv_machine *m); /* that error */

/* After an accepted loss, both databases of a mirror are incomplete. A scan clears the spare database,
 * and later swaps the two. Until then the partition refuses reads. */
void view_guard_note_loss(struct kv_machine *m);
void view_guard_note_spare(struct kv_machine *m, bool is_swapped);

MUST_USE err view_guard_restore(struct kv_machine *m, str key, str value);
void view_guard_unite(struct kv_machine *left, const struct kv_machine *right);
