/* Secondary indexes on this node: their definitions from the catalogue, their memory and metrics. */
#pragma once

#include "base/buf.h"

struct core;
struct core_keyspace;
struct machine;
struct node;

void node_share_index_budget(struct node *n, struct machine *m);
void node_configure_indexes(struct machine *m, const struct core *map,
                            const struct core_keyspace *k);
void node_index_metrics(const struct node *n, struct buf *out);
/* The member `indexes` of /v1/local, after a comma. */
void node_put_index_status(const struct node *n, struct buf *out);
