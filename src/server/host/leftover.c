/* See leftover.h. */
#include "server/host/leftover.h"

#include "server/host/host.h"

bool host_has_leftover(const struct replica_host *host, const struct replica_row *row)
{
    struct store_budget budget = {.bytes_max = MIB};
    struct store_options options = {.part = row->part,
                                    .by_key = row->by_key,
                                    .keyspace_first = row->keyspace_first,
                                    .keyspace_count = row->keyspace_count,
                                    .budget = &budget};
    struct store *store = store_new(host->kvs, &options);
    struct raft_config members = {0};

    bool has_checkpoint = part_stored_members(store, &members) && members.count;
    store_free(store);
    return has_checkpoint && !raft_config_find(&members, row->replica);
}
