/* The verdict on fault tolerance: how many more nodes, and racks, each keyspace, topic and bucket can
 * lose before it stops, and before it loses data. The verdict is a pure function of a cluster map
 * and the inventories of the nodes. A copy without a report counts as absent, so each figure is a
 * lower bound. README.md has the rules. */
#pragma once

#include "model/core/core.h"

enum { TOLERANCE_NODES_MAX = 64, TOLERANCE_HOLDERS_MAX = 4 };

typedef u64 node_set; /* a bit for each place in tolerance.nodes */

static inline node_set node_set_of(u32 place) { return (node_set)1 << place; }
static inline u32 node_set_count(node_set set) { return (u32)__builtin_popcountll(set); }

struct quorum_rule { /* holds while `needed` of the nodes remain */
    node_set nodes;
    u32 needed;
};

struct group_verdict {
    u64 id;
    node_set voters;
    node_set holders; /* may have acknowledged data: the voters, and with sloppy=on every node */
    node_set readers; /* have a copy that answers reads of the level `local` */
    node_set lost, unverified, behind, full, cut; /* voters that have reported, and do not count */
    u32 removed;                                  /* voters on nodes that have left the cluster */
    u32 missing;                                  /* voters that do not count, for any reason */

    struct quorum_rule service; /* for reads and writes */
    /* Either rule keeps every acknowledged write. */
    struct quorum_rule overlap;  /* intact copies, so many that they meet each write quorum */
    struct quorum_rule complete; /* copies that are known to have everything */
    /* May have the only copy of a write whose request lowered the quorum. Not part of the figures. */
    node_set sole_holders;

    bool is_chunk_group, is_changing;
    bool serves;       /* now, perhaps only with copies that `service` does not count */
    bool is_reachable; /* every acknowledged write is on the nodes that have reported */
    bool lacks_leader; /* although a quorum is there */
    bool can_rebuild;  /* enough copies remain to rebuild a lost copy */
};

struct margin { /* so many more may fail. -1: too many have failed already */
    i32 nodes, racks;
};

struct owner_verdict { /* of a keyspace, topic, bucket or pool */
    struct core_text label;
    u32 id, first, count; /* its own groups in tolerance.groups */
    /* The owners whose groups have its data, itself first. */
    const struct owner_verdict *holders[TOLERANCE_HOLDERS_MAX];
    u32 holder_count;
    bool is_pool; /* counts only through its buckets */

    struct margin stop, loss;
    u32 missing;        /* the sum over the groups of the holders */
    node_set essential; /* the failure of any such node stops the owner */
};

struct tolerance {
    u64 epoch;
    u32 node_count, rack_count, group_count, owner_count; /* rack_count 0: no node names a rack */
    u32 nodes[TOLERANCE_NODES_MAX];
    node_set racks[TOLERANCE_NODES_MAX];
    node_set silent; /* have not reported */
    node_set older;  /* silent nodes that run a release without inventories */
    bool is_current; /* the metadata service has a leader, and no node has a newer map */
    bool maps_differ;
    bool has_silent_peer; /* a node that has reported is connected to a node that has not */
    struct group_verdict *groups;
    struct owner_verdict *owners; /* by id */
    struct margin stop, loss;     /* the least of all owners */
};

#define EACH_GROUP(g, t, o)                                                                        \
    for (const struct group_verdict *(g) = (t)->groups + (o)->first;                               \
         (g) < (t)->groups + (o)->first + (o)->count; (g)++)

struct tolerance_report {
    str inventory; /* empty: the node has not answered */
    u32 node;
    bool is_older;
};

struct tolerance *tolerance_new(const struct core *map, const struct tolerance_report *reports,
                                u32 count);
void tolerance_free(struct tolerance *t);
node_set tolerance_node(const struct tolerance *t, u64 node); /* empty: no such node */

/* ---- margins.c ---- */

void tolerance_compute_margins(struct tolerance *t);

struct failure_effect { /* on the groups that have an owner's data */
    u32 groups, serving, readable;
    const struct group_verdict *stops, *loses; /* a group for which the nodes are needed, or NULL */
    node_set sole_holders;                     /* among the nodes */
};
struct failure_effect tolerance_without(const struct tolerance *t, const struct owner_verdict *o,
                                        node_set failed);

/* An owner for which this node has lost a copy, and which the loss of one more disk would leave beyond
 * automatic repair. NULL: no such owner, or every node has lost a copy and this node is not first. */
const struct owner_verdict *tolerance_awaits_node(const struct tolerance *t, u32 node);
