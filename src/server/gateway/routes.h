/* From a keyspace and a key to the partition that has it, and the way there. What the map says of a
 * keyspace is kept in a small table that is made anew when the map or the partitions of this node
 * have changed, so that a request pays for a comparison and, in a keyspace of several partitions,
 * for its key's slot. The map may be old; whoever gets the request is the one who knows.
 *
 * Whoever uses it begins with routes_look: what is found holds until the map or the partitions may
 * have changed, that is for the door's turn, or for one call of a gateway's `done`.
 *
 * Before the cluster is founded there is one keyspace, "default", of one partition, PART_DEFAULT.
 */
#pragma once

#include "model/core/core.h"
#include "server/map/map.h"
#include "server/self/limits.h"

struct keyspace_routes;

struct routes { /* to be read through the functions below only, as the others */
    const struct map *map; /* NULL: the members of this cluster are fixed */
    struct parts *parts;
    struct list keyspaces;
    u64 map_epoch, parts_epoch; /* at the last look */
    u64 version;                /* one more for each look that found a change */
    /* The owner may set this before the first routes_hold. It gives keyspace_routes.policies. */
    u32 (*policies_of)(const struct core *map, const struct keyspace_routes *k);
    bool reaches_hidden; /* likewise. False: a hidden keyspace has no partitions, like a deleted one */
};

struct route { /* a partition of the keyspace, in the order of their spans */
    u64 part;
    struct partition *partition; /* NULL: not looked for yet, or not here */
    u16 slot_first;        /* of a keyspace cut by slots */
};

struct keyspace_routes {
    u32 id, holders;
    u64 version;         /* of the look it was made after */
    struct partition *only; /* the partition, where there is one only and it is known here */
    u32 count;
    bool is_range;
    bool is_numbered; /* a topic: a key begins with the number of its partition, as u32be */
    struct level level; /* of its reads, unless they ask for another */
    u64 fence;          /* the lock whose holder alone may write; 0: everybody */
    u64 value_bytes_max; /* of an argument of a write; 0: only --value-max holds */
    struct quota quota;
    /* Of struct engine_traits; all false with a leader, and until the map is known. */
    bool merges_writes, self_governed, single_key;
    bool is_mvcc; /* it has model=etcd */
    bool has_origin, origin_is_restored; /* the second: no operator has confirmed it yet */
    bool has_link;                       /* it is a mirror or a cache of another cluster */
    bool has_residency, has_subjects;    /* by its settings */
    bool orders_pipelines;               /* pipelines=ordered */
    bool is_guarded;                     /* by a restore */
    u32 policies;                        /* a bit for each, as the frontend numbers them */
    /* Unions of the fields above, so that a request to an ordinary keyspace tests one flag. */
    bool checks_commands; /* a policy or a quota */
    bool checks_submits;  /* fence or is_mvcc */
    u8 entry_flags;     /* that its requests have besides their connection's */
    struct route *items;
    u16 near[SLOTS / 64]; /* the route of each 64th slot: begin to look there */
    struct core_text name;
    struct list link;
};

struct routes *routes_new(const struct map *map, struct parts *parts);
void routes_free(struct routes *r); /* all keyspaces must have been released */
void routes_look(struct routes *r);

/* The map; NULL before the cluster is founded. Borrowed for this turn. */
const struct core *routes_map(const struct routes *r);

/* This node is of a cluster and has no map yet, or perhaps an old one: it is starting, or being founded, or hears of no leader of the core. A
 * keyspace that it does not know may be there. */
bool routes_map_is_awaited(const struct routes *r);

/* The id of the keyspace a client may use by this name, or under this number; 0: there is none. */
u32 routes_named(const struct routes *r, str name);
u32 routes_numbered(const struct routes *r, u32 number);

static inline struct quota routes_quota_of(const struct core_keyspace *k)
{
    return (struct quota){k->settings[CORE_MAX_REQUESTS], k->settings[CORE_MAX_CONNECTIONS]};
}

/* The keys of a partition, as the map has them; borrowed from it. */
static inline struct span routes_span(const struct core_part *p)
{
    return (struct span){
        .by_key = p->is_range, .slot_first = p->slot_first, .slot_last = p->slot_last, .from = p->from, .to = p->to};
}

/* For who uses the keyspace again and again, until routes_release. Whether there is such a one may
 * change at any time: routes_count says. */
struct keyspace_routes *routes_hold(struct routes *r, u32 id);
void routes_release(struct keyspace_routes *k); /* NULL is accepted */

void routes_refresh(struct routes *r, struct keyspace_routes *k); /* for the inline functions */

/* The partition of a keyspace that has one only; NULL: there are several, or none, or it is not
 * known here. */
static inline struct partition *routes_only(struct routes *r, struct keyspace_routes *k)
{
    if (UNLIKELY(k->version != r->version)) routes_refresh(r, k);
    return k->only;
}

/* Its setting require-fence, as core_lock_name has it. */
static inline u64 routes_fence(struct routes *r, struct keyspace_routes *k)
{
    if (UNLIKELY(k->version != r->version)) routes_refresh(r, k);
    return k->fence;
}

static inline u64 routes_value_bytes_max(struct routes *r, struct keyspace_routes *k)
{
    if (UNLIKELY(k->version != r->version)) routes_refresh(r, k);
    return k->value_bytes_max;
}

static inline const struct keyspace_routes *routes_fresh(struct routes *r, struct keyspace_routes *k)
{
    if (UNLIKELY(k->version != r->version)) routes_refresh(r, k);
    return k;
}

/* How many partitions; 0: there is no such keyspace (any more). */
u32 routes_count(struct routes *r, struct keyspace_routes *k);

/* The partition with this key. *part is its id, 0 if the keyspace is gone. NULL: this node has not
 * heard of that partition yet; its map or its partitions are about to change. */
struct partition *routes_find(struct routes *r, struct keyspace_routes *k, str key, u64 *part);
/* The same by place among the partitions; `at` is below routes_count. */
struct partition *routes_at(struct routes *r, struct keyspace_routes *k, u32 at, u64 *part);
/* By slot, in a keyspace that is cut by slots: its place among the partitions. */
u32 routes_place_of_slot(struct routes *r, struct keyspace_routes *k, u16 slot);
/* The first slot of the partition after the one with `slot`; SLOTS: it is the last. */
u32 routes_slot_after(struct routes *r, struct keyspace_routes *k, u16 slot);

/* Does the map say that this partition has the key? */
bool routes_covers(const struct routes *r, u64 part, str key);

/* Every partition of a keyspace, one after the other; what splits or merges on the way is met in
 * either form, and no span is passed by. Zero to begin; routes_walk_done at the end. */
struct route_walk {
    u32 slot;
    bool ended;
    struct buf key; /* of a key-range keyspace: where to go on */
};
bool routes_walk(struct routes *r, struct keyspace_routes *k, struct route_walk *w,
                 struct partition **out, u64 *part);
void routes_walk_done(struct route_walk *w);

/* Who leads, as far as this node knows: its own replica, else the map, else the last one who
 * answered. 0: unknown. `part` may be gone from the map. */
node_id routes_leader(const struct routes *r, u64 part);
