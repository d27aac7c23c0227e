/* Finds the rows of this node's list in server/peers/degraded.h. */
#pragma once

struct node;

void degraded_scan_turn(struct node *n); /* several times a second */
