/* mode=cache: the keyspace is a cache whose origin (feature/origins) is the link's source. Loads
 * and their leases are those of any origin. The link adds the invalidations of the source's feed, a
 * bound on the age of a hit, and writes that pass through. */
#pragma once

#include "feature/links/feed.h"

extern const struct link_mode link_mode_cache;

/* The cache link of a keyspace. link_done in any case. */
bool cache_find_link(struct job *job, u32 keyspace, struct link *out);
/* From then on the partitions empty themselves when the link is gone. */
bool cache_attach_origin(struct job *job, u32 keyspace);

/* cache_reads.c: whether the feed is recent enough for a request that reads keys. */
enum policy_verdict cache_admit_read(struct call *call, const struct core_definition *d,
                                     struct resp_writer *error);

/* cache_writes.c */
bool cache_is_write(const struct call *call); /* a command or an EXEC for the source */
enum policy_verdict cache_forward_write(struct call *call, struct resp_writer *error);
