/* The server-side assignors of KIP-848. A frontend runs them and logs the result, so they are no rule
 * of applying an entry, and may change between releases. They use no state but their arguments. */
#pragma once

#include "model/coordinator/records.h"

struct assignor_topic {
    str name;
    u8 id[16];
    u32 partitions;
    bool may_match; /* a regular expression may select it */
};

struct assignor_input {
    const struct coordinator_member *members; /* sorted by id */
    u32 member_count;
    struct assignor_topic *topics; /* at least the subscribed ones; may repeat, and is reordered */
    u32 topic_count;
};

struct assignor_output {
    str assignor;       /* static: the one that most members ask for */
    u64 topics_hash;    /* changes when a subscribed topic comes, goes or grows */
    struct buf targets; /* for COORDINATOR_ASSIGN; the caller frees it */
    bool is_too_costly; /* the members' patterns exceed TOPIC_REGEX_WORK_MAX: there is no result */
};

bool assignor_exists(str name);
void assignor_run(const struct assignor_input *in, struct assignor_output *out);
