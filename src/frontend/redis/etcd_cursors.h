/* The cursors of SCAN in a keyspace with model=etcd. Clients take a cursor for a 64-bit number,
 * which cannot hold a key. So the node keeps the keys at which its latest scans resume. */
#pragma once

#include "base/str.h"

struct client;
struct etcd_cursors;
struct redis_door;

u64 redis_etcd_cursor_add(struct redis_door *d, u32 keyspace, str key);
str redis_etcd_cursor_find(const struct client *c, u64 number); /* empty: the cursor is unknown */
void redis_etcd_cursors_free(struct etcd_cursors *cursors);     /* accepts NULL */
