/* What the rest of the program knows about each kind of definition (definitions.h). Services ask a
 * column of definition_kinds.def, and name no kind. A backup takes the definitions of all kinds.
 *
 * The metadata service applies entries by several columns, so a released row changes only with a
 * new format level. A definition is active if it has an owner: a restored one has none. */
#pragma once

#include "base/types.h"

enum core_definition_kind {
    CORE_NO_DEFINITION,
#define KIND(constant, ...) constant,
#include "model/core/definition_kinds.def"
#undef KIND
    CORE_DEFINITION_KINDS
};

enum kind_keyspaces {
    KIND_IN_REDIS = BIT(0), /* linearizable, with a leader */
    KIND_IN_LEADERLESS = BIT(1),
    KIND_IN_ANY_REDIS = KIND_IN_REDIS | KIND_IN_LEADERLESS,
    KIND_IN_BUCKET = BIT(2),
    KIND_IN_CORE = BIT(3), /* belongs to the cluster, and is in no backup */
};

enum kind_flow { /* where the definition takes data; flows.c follows the way */
                 KIND_FLOWS_NOWHERE,
                 KIND_FLOWS_BY_OPTIONS, /* consumer_flows.h */
                 KIND_FLOWS_TO_ORIGIN,
                 KIND_FLOWS_TO_CLUSTER,
                 KIND_FLOWS_TO_NAME, /* the definition's name is the label of a copy */
};

struct kind_rule {       /* about an operation on the definition's keyspace */
    const char *refusal; /* a part of the error message; NULL: allowed */
    bool spares_inactive;
};

struct core_kind {
    u32 level; /* the format level that brought the kind */
    const char *noun;
    const char *status; /* the member of /v1/local that lists such definitions, also for the page */
    const char *spec;   /* the sections of a spec file, with blanks between them */

    u32 keyspaces;
    /* An owner decides which keys exist, so a keyspace has one owner at most. */
    enum { KIND_SHARES_KEYSPACE, KIND_OWNS_KEYSPACE } ownership;
    u32 excludes; /* a bit for each kind; one row of a pair is enough */
    /* In a cluster with users. Applications create indexes at any node, and an index harms no data. */
    enum { KIND_FROM_METADATA_NODE, KIND_FROM_ANY_NODE } proposers;

    enum kind_flow flow;
    enum { KIND_STORES_NOTHING, KIND_STORES_DATA } storage; /* then server/stored has a row */
    enum { KIND_ALLOWS_SUBJECTS, KIND_REVIVES_SUBJECTS } subjects; /* brings erased keys back */
    enum { KIND_ALLOWS_EVICTION, KIND_EVICTS_IF_ACTIVE, KIND_STOPS_EVICTION } eviction;
    struct kind_rule restore, drop;
};

const struct core_kind *core_kind(u8 kind); /* NULL: this program knows no such kind */

static inline bool core_is_link(u8 kind) { return core_kind(kind)->flow == KIND_FLOWS_TO_CLUSTER; }
static inline bool core_is_merge_link(u8 kind) { return kind == CORE_HUB || kind == CORE_EDGE; }
static inline bool core_link_owns_keyspace(u8 kind)
{
    return core_is_link(kind) && core_kind(kind)->ownership == KIND_OWNS_KEYSPACE;
}

/* ---- What the definitions of a keyspace allow ---- */

struct core;
struct core_command;
struct problem;

/* NULL, both: the operation is allowed. */
const char *core_restore_refusal(const struct core *c, u32 keyspace);
const char *core_drop_refusal(const struct core *c, u32 keyspace);
bool core_may_evict(const struct core *c, u32 keyspace);

/* False: the command creates a definition beside one of an excluded kind. The metadata service
 * checks this from level 4 on, and a proposer checks at every level. */
bool core_kinds_allow(const struct core *c, const struct core_command *cmd,
                      struct problem *problem);
