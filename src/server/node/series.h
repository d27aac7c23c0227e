/* The node's readings for its metric history (server/series). */
#pragma once

struct node;
struct series_recorder;

/* Records a sample if one is due. */
void node_sample_series(struct node *n);
struct series_recorder *node_series(struct node *n);
