/* The replication engines, and which settings of a keyspace choose each. See core.h. */
#include "model/core/core.h"

static const struct engine_traits engines[CORE_ENGINES] = {
    [CORE_ENGINE_RAFT] = {CORE_ENGINE_RAFT, .has_leader = true, .can_split = true,
                          .multi_key = true},
    [CORE_ENGINE_RING] = {CORE_ENGINE_RING, .multi_key = true, .merges_writes = true},
    [CORE_ENGINE_REGISTERS] = {CORE_ENGINE_REGISTERS, .agrees_per_key = true},
    [CORE_ENGINE_LEDGER] = {CORE_ENGINE_LEDGER, .self_governed = true},
    [CORE_ENGINE_CHUNKS] = {CORE_ENGINE_CHUNKS, .has_leader = false},
};

static enum core_engine engine_of(const struct core_keyspace *k)
{
    if (k->settings[CORE_MODEL] == CORE_MODEL_POOL) return CORE_ENGINE_CHUNKS;
    if (k->settings[CORE_LEADER] == CORE_LEADERLESS) return CORE_ENGINE_REGISTERS;
    switch (k->settings[CORE_CONSISTENCY]) {
    case CORE_EVENTUAL:
    case CORE_CAUSAL: return CORE_ENGINE_RING;
    case CORE_BYZANTINE: return CORE_ENGINE_LEDGER;
    default: return CORE_ENGINE_RAFT;
    }
}

const struct engine_traits *core_engine_traits(const struct core_keyspace *k)
{
    return &engines[k ? engine_of(k) : CORE_ENGINE_RAFT];
}

const struct engine_traits *core_part_traits(const struct core *c, const struct core_part *p)
{
    return core_engine_traits(core_keyspace(c, p->keyspace));
}
