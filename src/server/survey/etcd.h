/* An etcd keyspace as the nodes of a survey report it. */
#pragma once

#include "server/survey/survey.h"

struct survey_etcd {
    bool has_replica; /* a replica answers; the next five are from the newest one */
    u64 revision, compacted, keys, leases, alarms;
    u64 watchers;         /* of all nodes that answer */
    struct buf endpoints; /* HOST:PORT,... of the nodes that listen for it */
};

/* False: no node reports an etcd keyspace of this name. Release out->endpoints in any case. */
bool survey_etcd(const struct survey *s, str keyspace, struct survey_etcd *out);
bool survey_etcd_has_alarms(const struct survey *s, str keyspace);
