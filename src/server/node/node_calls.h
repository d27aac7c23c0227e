/* Inside the node: what its parts (peers, gateway, identity, metrics) share. */
#pragma once

#include "base/assert.h"
#include "base/mem.h"
#include "base/mutant.h"
#include "base/prng.h"
#include "replica/part/part.h"
#include "server/gateway/gateway.h"
#include "server/host/parts.h"
#include "server/host/support.h"
#include "server/host/walltime.h"
#include "server/node/node.h"
#include "server/peers/peers.h"

/* The node's own files: boot.c, asked.c, node.c. */
struct replica_row;
struct cluster;
struct part_answer;
MUST_USE err node_boot_member(struct node *n, char *problem, size_t size);
void node_tell_start(struct node *n);
void node_on_answer(void *context, const struct part_answer *a);
bool node_on_wants(void *context, u64 part, const struct part_waiter *to);
struct buf *node_on_peer_begin(void *context, node_id to, const struct frame *f);
void node_on_peer_end(void *context);
const u8 *node_on_incarnation(void *context, node_id node);
struct part *node_on_replica(void *context, u64 part);
bool node_on_ship(void *context, node_id to);
void node_on_shipped(void *context, node_id to);
void node_on_born(void *context, struct part *parent, u64 child);
void node_on_gone(void *context, u64 part);
void node_on_wake(void *context, u64 part);
void node_on_log(void *context, enum log_level level, const char *line);
err node_on_frame(void *context, node_id from, const struct frame *f, str body);
void node_on_lost(void *context, node_id peer, bool restarted);
void node_on_met(void *context, node_id peer, u32 boot, bool other_disk);
struct live_support node_on_support_from(void *context, node_id node);
u64 node_on_support_given(void *context, node_id node);
nanos node_on_silence(void *context, node_id node);
u64 node_on_time(void *context, u64 past_us, bool *exact);
u64 node_on_clock_error(void *context);
bool node_on_clock(void *context, node_id node);
bool node_on_slow_disk(void *context, node_id node);
u32 node_on_level(void *context);
void node_on_refused(void *context, const char *why, const char *from);
nanos node_on_busy_after(void *context);
bool node_on_pauses_sweep(void *context);
bool node_has_all_replicas(void *context);
struct kv_txns;
const struct kv_txns *node_open_txns(const struct partition *h);
void node_on_txns(void *context, u64 part);
bool node_on_gathered(void *context);
void node_on_settled(void *context, struct part *p, u32 reactor);
void node_on_span(void *context, const struct trace_span *span);
void node_on_notices(void *context, u64 part, const struct feed *feed);
void node_on_admitted(void *context, node_id node, const char *from);
void node_on_join(void *context, u64 ticket, str body);
bool node_may_learn(void *context, node_id from, bool is_blank); /* learn.c */
void node_on_learned(void *context, const u8 cluster_id[16]);
struct past;
bool node_is_latest(void *context, node_id peer, const struct past *past); /* latest.c */
void node_keep_lives(struct node *n);
bool node_is_removed(void *context, node_id node);
bool node_may_renew(void *context, node_id node); /* trust.c */
bool node_trusts(struct node *n, node_id from, str entry);
void node_on_removed(void *context);
bool node_on_blank(void *context);
