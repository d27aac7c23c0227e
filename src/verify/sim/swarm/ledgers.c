#include "verify/sim/swarm/ledgers.h"

#include "base/mem.h"
#include "model/core/core.h"
#include "model/ledger/keys.h"
#include "model/ledger/ledger.h"
#include "replica/part/preempt.h"
#include "replica/part/status.h"
#include "server/node/node_state.h"
#include "verify/sim/churn.h"
#include "verify/sim/disk.h"
#include "verify/sim/groups.h"
#include "verify/sim/host.h"

#include <stdio.h>

static bool is_ledger(const struct core *map, const struct core_part *p)
{
    const struct core_keyspace *k = core_keyspace(map, p->keyspace);
    return k && core_engine_traits(k)->self_governed;
}

u64 ledgers_dropped_on(const struct host *h, const struct core *map)
{
    if (!map || !h->up || !h->node || node_is_joining(h->node)) return 0;
    for (u32 i = 0; i < h->node->host.replicas.count; i++) {
        const struct replica_row *row = &h->node->host.replicas.rows[i];
        if (replica_traits(row->machine)->self_governed && !row->deleting &&
            !core_part(map, row->part))
            return row->part;
    }
    return 0;
}

static bool members_converged(struct world *w, const struct core_part *p, char *why, size_t size)
{
    struct ledger_position first = {0}, position;
    unsigned long long part = p->id;

    for (u32 m = 0; m < p->member_count; m++) {
        if (p->members[m].role != CORE_VOTER) continue; /* it waits for approval */
        const struct host *h = groups_host(w, p->members[m].node);
        struct part *replica = h ? groups_part(h, p->id) : NULL;
        if (replica) ledger_position(part_machine(replica), &position);
        if (replica && m == 0) first = position;
        if (!replica || part_is_suspended(replica) || position.executed != first.executed ||
            position.marked != first.marked) {
            (void)snprintf(why, size, "ledger %llu: the members on nodes %u and %u are not level",
                           part, p->members[0].node, p->members[m].node);
            return false;
        }
        if (!mem_equal(&position.state, &first.state, sizeof first.state))
            world_violation(w, "ledger %llu: nodes %u and %u differ after batch %llu", part,
                            p->members[0].node, p->members[m].node,
                            (unsigned long long)first.marked);
    }
    return true;
}

bool ledgers_converged(struct world *w, const struct core *map, char *why, size_t size)
{
    u32 count;
    const struct core_part *const *parts = core_parts(map, &count);

    for (u32 i = 0; i < count; i++)
        if (is_ledger(map, parts[i]) && !members_converged(w, parts[i], why, size)) return false;
    return true;
}

/* ---- Approvals ---- */

static bool read_keys(const struct world *w, u32 keyspace, node_id member, struct ledger_keys *out)
{
    const struct core *map = churn_map(w);
    const struct core_keyspace *k = map ? core_keyspace(map, keyspace) : NULL;
    const struct host *h = groups_host(w, member);
    char path[48];

    if (!k || !h) return false;
    ledger_key_path(k->parts[0]->id, path, sizeof path);
    return ledger_keys_decode(disk_durable(h->disk, path), out) == OK;
}

static void encode_next_config(const struct ledger_config *now, const struct ledger_permit *permit,
                               struct buf *out)
{
    struct ledger_library library = {.name = permit->name};
    struct ledger_config next = *now;
    struct buf bytes = {0};

    ledger_config_encode(now, &bytes);
    digest_of(buf_str(&bytes), &next.previous);
    digest_of(permit->code, &library.code);
    buf_clear(&bytes);
    ledger_library_encode(&library, &bytes);
    next.number++;
    next.libraries = buf_str(&bytes);
    ledger_config_encode(&next, out);
    buf_done(&bytes);
}

bool ledgers_sign_permit(const struct world *w, struct prng *p, const struct ledger_permit *permit,
                         struct buf *config, struct buf *signature)
{
    u8 bytes[LEDGER_SIGNATURE_BYTES];
    struct ledger_members m;
    struct ledger_keys keys;
    struct buf text = {0};
    struct digest hash;

    if (!ledger_members_read(permit->members, &m) || m.config.libraries.len) return false;
    node_id member = m.config.members[prng_below(p, m.config.count)].node;
    if (!read_keys(w, permit->keyspace, member, &keys)) return false;
    encode_next_config(&m.config, permit, config);
    digest_of(buf_str(config), &hash);
    ledger_signed_bytes(LEDGER_APPROVE, &m.ledger, m.config.number, member, digest_str(&hash),
                        &text);
    ledger_sign(&keys, buf_str(&text), bytes);
    buf_append(signature, bytes, sizeof bytes);
    buf_done(&text);
    return true;
}
