/* Measures, scrubs and probes the disks of this node, and reports their state to the planner. */
#pragma once

struct node;

void disk_monitor_step(struct node *n); /* several times a second */
