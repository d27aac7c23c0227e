/* Support between this node and those it shares a group with: carries the live core (live/live.h)
 * over the peer connections, tells the partitions what changed, and has the disk remember what was
 * promised. */
#pragma once

#include "algorithms/live/live.h"
#include "server/self/self.h"
#include "wire/peer/frame.h"

struct support;
struct replica_host;
struct peers;

/* `host` and `peers` may come to life later, before the first turn. */
struct support *support_new(struct self *self, struct replica_host *host, struct peers *peers);
void support_free(struct support *s);

/* Another life of a peer speaks now: before any frame of it. */
void support_on_met(struct support *s, node_id peer, u32 boot, bool other_disk);
/* FRAME_PING, FRAME_PONG. */
MUST_USE err support_on_frame(struct support *s, node_id from, const struct frame *f, str body);
void support_turn(struct support *s, nanos now);
nanos support_deadline(const struct support *s);

const struct live *support_live(const struct support *s);
/* A question of a group that the node did not know to share with the peer makes it look again
 * soon. */
struct live_support support_from(struct support *s, node_id peer);
nanos support_silence(struct support *s, node_id peer); /* live_silence */

/* For how long this machine's clock stood still, the latest time within an hour; 0: it did not. */
nanos support_stood_still(const struct support *s, nanos now);

/* For so long a replica that begins now may have promised silence before. */
nanos support_promised(const struct support *s);
