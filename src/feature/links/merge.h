/* Mode merge: two eventual keyspaces of different clusters take writes, and exchange their changes
 * (model/ring/link_exchange.h). The *edge* dials. The *hub* has an entry of mode `edge` for each of
 * its edges, so that its replicas count the edge before they forget a change. */
#pragma once

#include "feature/links/links.h"
#include "model/ring/link_exchange.h"

#define MERGE_NO_LINK "NOLINK "

extern const struct link_mode link_mode_merge; /* merge.c */
extern const struct link_mode link_mode_edge;  /* merge_hub.c */

struct name_at_hub {
    char text[LINK_NAME_BYTES_MAX + 1];
};
struct name_at_hub merge_name_at_hub(const struct link *l); /* of an edge's link */

/* ---- merge_replicas.c: this cluster's side ---- */

bool merge_check_keyspace(struct job *job, const struct core_keyspace *k, bool is_source);
u32 merge_partition_count(struct job *job, u32 keyspace);
bool merge_is_over_quota(struct job *job, u32 keyspace);
/* What both sides must have in common, as text. */
void merge_put_layout(struct job *job, u32 keyspace, struct buf *out);

/* Runs a request at the partition with this index. `link` is the id of the link in this cluster, or 0
 * for a survey before there is one. `reply` stays empty if the replicas do not answer, or if the
 * request would add data above the disk quota. */
void merge_ask_replicas(struct job *job, u32 keyspace, u64 link, u32 partition,
                        const struct ring_link_request *request, struct buf *reply);
/* A survey that delivers no report. False: no replica has answered. */
bool merge_survey(struct job *job, u32 keyspace, u64 link, u32 partition, struct ring_survey *out);
u64 merge_count_unsent(struct job *job, const struct link *l);
