/* Where each leader epoch begins in a partition (KIP-101). The epoch of a batch is the Raft term of
 * its entry. An epoch in which nothing was appended is not listed. */
#pragma once

#include "model/topic/reply.h"

#define TOPIC_EPOCHS_MAX 1024 /* the oldest is forgotten first */

struct topic_epoch {
    u64 first; /* offset */
    i32 epoch;
};

struct topic_epochs {          /* zero: empty */
    struct topic_epoch *items; /* both fields ascend */
    u32 count, cap;
};

void topic_epochs_done(struct topic_epochs *t);
/* For a batch at `offset`, the end of the partition. Returns its epoch, which never falls. */
i32 topic_epochs_note(struct topic_epochs *t, u64 term, u64 offset);
void topic_epochs_drop_before(struct topic_epochs *t, u64 offset);
i32 topic_epochs_at(const struct topic_epochs *t, u64 offset); /* -1: unknown */
/* The answer to TOPIC_EPOCH_END, in a partition that ends at `end`. */
struct topic_position topic_epochs_end_of(const struct topic_epochs *t, i32 epoch, u64 end);

void topic_epochs_encode(const struct topic_epochs *t, struct buf *out);
void topic_epochs_decode(struct reader *r, struct topic_epochs *out); /* `out` is empty; r->bad */
