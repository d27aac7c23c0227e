/* See cache_metrics.h. */
#include "server/node/cache_metrics.h"

#include "model/core/core.h"
#include "model/kv/redis/machine.h"
#include "replica/part/status.h"
#include "server/host/parts.h"

struct sums { /* of a keyspace, over the replicas here */
    u64 used, expired, evicted;
    u64 keys, bytes; /* where this node leads */
};

static struct sums sum_of(const struct parts *ps, const struct core_keyspace *k)
{
    struct sums sum = {0};

    for (u32 i = 0; i < k->part_count; i++) {
        const struct partition *h = parts_find((struct parts *)(void *)ps, k->parts[i]->id);
        const struct kv *kv = h && h->part ? kv_machine_kv(part_machine(h->part)) : NULL;
        if (!kv) continue;
        sum.used += part_used_bytes(h->part);
        sum.expired += kv_counts(kv)->expired;
        sum.evicted += kv_counts(kv)->evicted;
        if (!raft_is_leader(part_raft(h->part))) continue;
        sum.keys += kv_key_count(kv);
        sum.bytes += kv_bytes(kv);
    }
    return sum;
}

void cache_metrics(const struct parts *ps, const struct core *map, struct buf *out)
{
    static const struct {
        const char *name, *type, *help;
        size_t at;
    } metrics[] = {
        {"keyspace_used_bytes", "gauge",
         "Bytes that count towards maxmemory, in the replicas on this node.",
         offsetof(struct sums, used)},
        {"keyspace_keys", "gauge",
         "Keys in the partitions that this node leads. Sum over all nodes for the keyspace's "
         "total.",
         offsetof(struct sums, keys)},
        {"keyspace_data_bytes", "gauge",
         "Bytes of keys and values in the partitions that this node leads. Sum over all nodes for "
         "the keyspace's total.",
         offsetof(struct sums, bytes)},
        {"expired_keys_total", "counter", "Expired keys that replicas on this node removed.",
         offsetof(struct sums, expired)},
        {"evicted_keys_total", "counter",
         "Keys that replicas on this node evicted because of maxmemory.",
         offsetof(struct sums, evicted)},
    };
    u32 count;

    if (!map || !core_cluster(map)) return;
    const struct core_keyspace *const *all = core_keyspaces(map, &count);
    for (size_t m = 0; m < ARRAY_LEN(metrics); m++) {
        buf_printf(out, "# HELP quorate_%s %s\n# TYPE quorate_%s %s\n", metrics[m].name,
                   metrics[m].help, metrics[m].name, metrics[m].type);
        for (u32 i = 0; i < count; i++) {
            if (all[i]->id == CORE_KEYSPACE || !core_keyspace_model(all[i])->serves_redis) continue;
            struct sums sum = sum_of(ps, all[i]);
            buf_printf(out, "quorate_%s{keyspace=\"%.*s\"} %llu\n", metrics[m].name,
                       STR_ARG(core_str(&all[i]->name)),
                       (unsigned long long)*(u64 *)((u8 *)&sum + metrics[m].at));
        }
    }
}
