/* The cluster's map, the newest that is known here: the core's own state where this node has a replica of it, else a copy
 * that is kept fresh by deltas from those who have one. The map may be old; whoever acts on it is fenced by epochs.
 *
 * A map is borrowed for the turn: any event may replace it. */
#pragma once

#include "model/core/core.h"
#include "server/host/parts.h"
#include "server/peers/peers.h"

struct map {
    struct self *self;
    struct peers *peers;
    struct parts *parts;
    struct core *copy; /* not founded: none yet */
    struct core *next; /* being read by pages; NULL: none is */
    u32 restarts;      /* times the copy was thrown away: a map that was carried out may be at the same address */
    bool busy;         /* a question is under way */
    node_id from;
    nanos asked_at, behind_since;
    u8 page_kind;
    u64 page_id;
};

void map_init(struct map *m, struct self *self, struct peers *peers, struct parts *parts);
void map_done(struct map *m);

/* core_cluster() of it is NULL before the cluster is founded. NULL: `m` is, as the members of this cluster are fixed. */
const struct core *map_newest(const struct map *m);
u64 map_epoch(const struct map *m); /* 0: not founded, or `m` is NULL */
bool map_is_founded(const struct map *m);

/* The core's group. */
struct partition *map_core_partition(const struct map *m); /* NULL: not heard of */
struct core *map_core_here(const struct map *m);     /* the state of the replica here; NULL: none */
bool map_leads_core(const struct map *m);
node_id map_core_leader(const struct map *m); /* 0: unknown */

/* Bodies that cannot be read are dropped: they are asked for again. */
void map_serve(struct map *m, node_id to, str body);  /* FRAME_MAP_PULL */
void map_take(struct map *m, node_id from, str body); /* FRAME_MAP */
void map_keep(struct map *m); /* the replica of the core here goes: its state is the copy from now on */
void map_adopt(struct map *m, struct core *saved); /* takes it over: it is the copy, if it is newer than the map */
void map_turn(struct map *m);
nanos map_deadline(const struct map *m);
