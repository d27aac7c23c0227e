/* The verbs of `quorate subject` that have a file of their own. */
#pragma once

#include "cli/common/verb_redis.h"

int subject_export(struct verb_call *call);
int subject_purge(struct verb_call *call);

struct purge_node { /* a node, as it reports on the purges of one keyspace */
    u64 id;
    struct http_place place;
    struct json report;
    char problem[400]; /* why it has not reported, or cannot purge; empty: it has, and can */
};

struct purge_nodes {
    struct purge_node *all;
    u32 count;
    char path[400];
};

/* Lists the nodes, and asks each for its report. False: said. purge_nodes_done in any case. */
bool purge_nodes_ask(struct purge_nodes *nodes, struct verb_call *call, const char *keyspace);
/* Prints whether each node has purged up to the mark, as a table or as the JSON members "nodes" and
 * "purged". True: all have, in a purge that no node missed. */
bool purge_nodes_print(const struct purge_nodes *nodes, const struct verb_call *call, u64 mark);
void purge_nodes_done(struct purge_nodes *nodes);
