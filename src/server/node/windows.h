/* The node's part in its byte windows (runtime/env/byte_window.h). Leaders on two nodes may each be
 * alone there and still share a follower, so each node tells the others whether its tenants contend. */
#pragma once

#include "server/self/limits.h"

struct node;

u64 windows_turn(struct node *n); /* before each STATUS; returns its marks */
void windows_limits(const struct node *n, struct limits_now *out);
