/* Where the data of a keyspace or topic may have been copied. Erasure and residency share this walk.
 *
 * A place has a label: the public label of a keyspace or topic, or a name with one of the prefixes
 * below. The definitions give the present flows. From format level 4 on, a flow that ends leaves a
 * copy record (CORE_COPY) in each keyspace upstream, and so does a link that another cluster opens.
 * The record's name is the label of the copy, and the text says what made the copy.
 *
 * A restore can bring a deleted source back. So the keyspace `core` keeps the records of each source
 * that no longer exists, with the source's label as the record's owner. */
#pragma once

#include "model/core/definitions.h"

#define COPY_DEAD_LETTERS "dead-letters:" /* of the triggers and processors of a keyspace */
#define COPY_EXTERNAL     "external:"     /* outside this cluster */
#define COPY_RECORDS_MAX  256             /* of a keyspace: for links, and again for other copies */
#define COPY_OVERFLOW     COPY_EXTERNAL "unlisted" /* stands for the rest */
#define COPY_OF_LINK      COPY_EXTERNAL "cluster/"
#define COPY_OF_ANY_LINK  COPY_EXTERNAL "links/" /* KEYSPACE: known only by a subscription */
#define COPY_OF_AUDIT     COPY_EXTERNAL "audit/" /* KEYSPACE, and in a record /DATACENTRE */

enum core_flow_cause {
    FLOW_OF_DEFINITION,
    FLOW_OF_RESTORE,     /* both keyspaces have the same lineage */
    FLOW_OF_SHARE_GROUP, /* the map lacks the groups' settings, so each dead-letter topic counts */
};

struct core_flow {
    struct core_text from, to;
    enum core_flow_cause cause;
    const struct core_definition *definition; /* borrowed from the map; NULL for other causes */
};

struct core_flows { /* the caller frees `all` */
    struct core_flow *all;
    u32 count, cap;
};

/* Each flow that data of `k` can take, in breadth-first order. */
struct core_flows core_flows_from(const struct core *c, const struct core_keyspace *k);
/* The flows among `flows` that lead to `k`, over any number of steps. */
struct core_flows core_flows_into(const struct core_flows *flows, const struct core_keyspace *k);
/* The copy records that apply to `k` itself, for a backup. */
struct core_flows core_recorded_flows(const struct core *c, const struct core_keyspace *k);
/* Does another keyspace with subjects=hashtag flow into the keyspace of this name? */
bool core_derives_from_subjects(const struct core *c, str name);

/* The label of the keyspace or topic that stores the copy. */
str core_copy_holder(str label);
/* Can and must a record of this copy be proposed for the keyspace? */
bool core_lacks_copy_record(const struct core *c, u32 keyspace, str label);
/* Links have a limit of their own, because their users may open any number. */
bool core_has_room_for_copy(const struct core *c, u32 keyspace, str label);

/* ---- For the metadata service ---- */

struct core_call;

/* Before `ending` is dropped. NULL: before the data and all definitions of `k` are deleted. */
void core_record_copies(struct core_call *call, const struct core_keyspace *k,
                        const struct core_definition *ending);
/* After a deletion: removes the records of that label, unless something of the copy is left. */
void core_forget_copy(struct core_call *call, str label);

/* definitions.c */
void core_add_copy_record(struct core_call *call, u32 keyspace, str label, str cause);
void core_add_record_of_deleted(struct core_call *call, str source, str label, str cause);
void core_remove_definition(struct core_call *call, u64 id);
