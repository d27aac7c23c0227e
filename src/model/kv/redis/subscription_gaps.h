/* Detects that a subscription's reader has missed changes.
 *
 * A reader has a gap if any partition has deleted a change after the reader's position. The
 * acknowledged position cannot show a gap, because a subscription starts at a different position in
 * each partition. So each partition records the last change that it has deleted: in memory, and from
 * format level 4 on also in a row.
 *
 * The opposite of a gap is a rollback: the reader has changes that the partition lacks. Positions follow
 * the clock, so they cannot show a rollback. A link therefore logs a `delivered` position in every
 * partition before it applies a batch, and names the previous position each time. */
#pragma once

#include "model/kv/redis/subscriptions.h"

#define KV_FETCH_HAS_GAP  "TOOLATE changes after this position were acknowledged already"
#define KV_IS_ROLLED_BACK "STALE the subscription has returned to an earlier state"

bool subscription_is_builtin(str name); /* the reader is a link or a consumer */

/* ---- In a partition ---- */

/* Call these functions before subscription_acknowledge. */
void gaps_note_acknowledgement(const struct kv_call *c, struct feed_subscription *s,
                               struct change_place upto);
void gaps_note_restart(const struct kv_call *c, struct feed_subscription *s,
                       struct change_place upto);

struct change_place gaps_stored(const struct feed_subscription *s); /* zero: no row */
void gaps_store(struct feed_subscription *s,
                struct change_place freed); /* never lowers the position */

struct change_place gaps_delivered(const struct feed_subscription *s); /* zero: no row */
void gaps_deliver(struct feed_subscription *s,
                  struct change_place upto); /* never lowers the position */
bool gaps_is_row(str key);

/* The trailer follows the partition's reply to a fetch. Frontends of earlier releases ignore it. */
void gaps_put_trailer(const struct feed_subscription *s, const struct kv *kv,
                      struct change_place after, struct buf *out);

/* ---- In the frontend ---- */

struct gap_tally { /* of the replies to one fetch; the initial value is fetch_request.expected */
    u32 replies, behind, missed;
    i64 backfill;
    bool has_backfill, backfills_differ;
};

void gap_tally_add(struct gap_tally *t, str reply);
bool gap_tally_has_gap(const struct gap_tally *t);
