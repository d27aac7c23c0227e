/* The table of everything that stores users' data. A service that must cover all data walks this
 * table instead of a list of its own:
 *
 *     for (const struct stored_kind *kind = stored_kinds; kind->name; kind++)
 *         if (stored_is_in(kind, map, keyspace)) ...
 *
 * No column has a default: stored_test.c fails for a zero, and for a model, an engine or a kind of
 * definition without a row. An answer that the product lacks is written down with STORED_MISSING.
 * `make docs` prints the table into docs/reference/stored-data.md. */
#pragma once

#include "model/core/core.h"

struct node;

#define STORED_MISSING    "Missing: " /* begins a sentence of an answer */
#define STORED_UNMEASURED UINT64_MAX
#define STORED_ALWAYS     UINT32_MAX /* as `models`, `engines` or `definitions` */

enum stored_place {
    STORED_IN_REPLICAS = 1, /* the main data of a keyspace: exactly one row has that */
    STORED_WITH_MAIN_DATA,  /* in the same replicas, so the copies are those of the main data */
    STORED_IN_STAND_INS,    /* on other nodes, for a replica that is away */
    STORED_IN_POOL,         /* in the chunk groups of the bucket's pool */
    STORED_IN_METADATA,     /* in the replicas of the keyspace `core` */
    STORED_ON_NODE,         /* each node has its own, for all keyspaces together */
};

enum stored_backup {
    STORED_BACKUP_FROM_LEADER = 1, /* the rows of each partition's leader, at one timestamp */
    STORED_BACKUP_MERGED,          /* the rows of one replica that has caught up with the others */
    STORED_BACKUP_FROM_MAJORITY,   /* the latest state of each key among a majority */
    STORED_BACKUP_SIGNED,          /* the rows of one member, with a recent signed checkpoint */
    STORED_BACKUP_BLOBS,           /* the blobs that the main data names */
    STORED_BACKUP_DOCUMENTS,       /* what the admin API lists */
    STORED_BACKUP_WITH_MAIN_DATA,
    STORED_BACKUP_LEFT_OUT, /* on purpose; `restore` says what follows */
};

struct stored_copy { /* what one node has of one group */
    bool is_intact;  /* no loss or damage is known; only of the main data, pools and metadata */
    u64 disk_bytes, memory_bytes; /* or STORED_UNMEASURED */
};

struct stored_kind {
    const char *name, *what;

    /* A keyspace can have this data if its model, its engine and one of its definitions have their
     * bits here. */
    u32 models, engines, definitions;

    enum stored_place place;
    /* False: this node has nothing of that group. With STORED_ON_NODE, `group` is NULL. */
    bool (*measure)(const struct node *n, const struct core_part *group, struct stored_copy *out);
    const char *bytes; /* on which disk, in memory, and for which owner */
    const char *freed_by;

    enum stored_backup backup;
    const char *restore, *scrub, *erase;
    const char *flows; /* where the data can go, besides to clients and into backups */
};

extern const struct stored_kind stored_kinds[]; /* ends with a row without a name */

/* Without a map, the keyspace counts as having no definitions. */
bool stored_is_in(const struct stored_kind *kind, const struct core *map,
                  const struct core_keyspace *k);
/* The keyspace whose groups hold this data of `k`. NULL: `k` has no such data in any group. */
const struct core_keyspace *stored_holder(const struct stored_kind *kind, const struct core *map,
                                          const struct core_keyspace *k);
/* Does the cluster map list the members that have this data, apart from those of other rows? */
bool stored_has_members(const struct stored_kind *kind);

/* As `measure`, with the members of *out that the row leaves alone set to unknown. */
bool stored_measure(const struct stored_kind *kind, const struct node *n,
                    const struct core_part *group, struct stored_copy *out);
u64 stored_add_bytes(u64 a, u64 b); /* unmeasured, if either is */

/* Has a replica of `k` on this node a subscription whose name begins with `prefix`? */
bool stored_has_subscription(const struct node *n, const struct core_keyspace *k, str prefix);
