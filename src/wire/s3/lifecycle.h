/* The lifecycle rules of a bucket: a LifecycleConfiguration document. Times are seconds since 1970. */
#pragma once

#include "wire/s3/tags.h"

#define S3_NEVER INT64_MAX

struct s3_lifecycle_rule { /* borrows from the document */
    bool is_enabled;
    str id; /* set only by s3_lifecycle_parse */
    str prefix;
    struct s3_tags tags;
    u64 size_min, size_max; /* inclusive */
    u64 days;               /* objects expire so long after they were written; 0: they do not */
    i64 date;               /* or from then on; 0: they do not */
    u64 abort_days; /* open uploads are aborted so long after their start; 0: they are not */
};

MUST_USE enum s3_error s3_lifecycle_check(const struct s3_element *configuration);
MUST_USE enum s3_error s3_lifecycle_rule_of(const struct s3_element *rule,
                                            struct s3_lifecycle_rule *out);
/* Returns the number of rules in a stored document, which may be empty. The rules are in the arena.
 * A rule without an ID gets an ID that follows from the document. */
u32 s3_lifecycle_parse(str document, struct mem_arena *arena, struct s3_lifecycle_rule **out);
/* Appends the parsed document, with the same IDs. */
void s3_lifecycle_put(const struct s3_element *configuration, str document, struct buf *out);

/* The days are rounded up to the next midnight in UTC. The caller checks the prefix and the tags. */
i64 s3_lifecycle_expiry_time(const struct s3_lifecycle_rule *rule, u64 size, i64 modified);
i64 s3_lifecycle_abort_time(const struct s3_lifecycle_rule *rule, i64 started);
bool s3_lifecycle_expires(const struct s3_lifecycle_rule *rule, u64 size, i64 modified, i64 now);
bool s3_lifecycle_aborts(const struct s3_lifecycle_rule *rule, i64 started, i64 now);
