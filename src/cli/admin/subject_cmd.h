/* The verbs of `quorate subject` that have a file of their own. */
#pragma once

#include "cli/admin/copies.h"
#include "cli/common/verb_redis.h"

int subject_export(struct verb_call *call);
int subject_purge(struct verb_call *call);

/* Takes the cursor from a reply of Q.SUBJECT SCAN or DELETE. */
bool subject_take_page(const struct verb_call *call, i64 *cursor, str *rest);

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
    bool leaves_copy;
};

/* Lists the nodes, and asks each for its report. False: said. purge_nodes_done in any case. */
bool purge_nodes_ask(struct purge_nodes *nodes, struct verb_call *call, const char *keyspace);
/* Prints whether each node has purged up to the mark, as a table or as the JSON members "nodes" and
 * "purged". True: all have, in a purge that no node missed. */
bool purge_nodes_print(const struct purge_nodes *nodes, const struct verb_call *call, u64 mark);
void purge_nodes_done(struct purge_nodes *nodes);
/* Repeats a request while a subscription or a view is behind, but for a minute at most. */
bool purge_ask(struct cli_redis *c, const str *words, u32 count);
/* Has every node applied the keyspace's purge up to the mark, and cut its logs? */
bool purge_cut_logs(struct verb_call *call, const char *keyspace, u64 mark);
bool purge_is_complete(struct verb_call *call, const char *keyspace, u64 mark); /* on all nodes */

/* ---- subject_copies.c ---- */

struct purge_span {
    u64 complete, mark; /* of the last complete purge, and of this purge */
};

/* Sets the `problem` of each copy that remains. True: the files of the nodes need a purge. */
bool purge_copies(struct verb_call *call, struct data_copies *copies, struct purge_span span);
bool purge_leaves_copy(const struct data_copies *copies);
void purge_print_copies(const struct data_copies *copies, const struct verb_call *call);
