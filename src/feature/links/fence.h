/* The fence of a former source. A cluster that returns to a state from before its switch knows nothing
 * of the switch, so the new primary keeps a record (CORE_FORMER_SOURCE) and polls that cluster.
 *
 *   record   lineage:u64 | len:u16 | conflict | the text of the link that was switched
 *
 * The reverse link's cursor proves that a former source knows the switch. That cursor outlives a drop
 * or a promotion, and is in backups. A former source without the cursor gets a fence: a mirror link in
 * LINK_YIELDED with replace=no, whose token names no subscription. So the keyspace refuses writes and
 * keeps its keys, until an operator removes the fence by force. Unlike a mirror, a fence may share
 * its keyspace with consumers, which wait at READONLY. */
#pragma once

#include "feature/links/links.h"

#define FENCE_MODE "fence" /* of a record in a status */

/* ---- At the new primary ---- */

/* After the source has yielded. Does nothing below level 4, or for a source of an earlier release. */
bool fence_record_source(struct link_runner *r);
/* Sets l->lineage, and the conflict as the cursor's error. Returns the link's text. */
str fence_decode_record(str record, struct link *l);
void fence_run(struct job *job); /* of a record's link_runner */

/* ---- At the former source ---- */

static inline bool link_is_fence(const struct link_definition *d)
{
    return d->phase == LINK_YIELDED && !d->replaces;
}

void fence_serve_state(struct call *call, str token);
/* `fence` is the reverse link with replace=no. */
bool fence_establish(struct job *job, struct link *fence);
/* Fails, with the advice for the operator, if the link is a fence. */
bool fence_check_absent(struct job *job, const struct link *l);
