/* See engines.h. */
#include "server/node/engines.h"

#include "model/core/core.h"
#include "server/engine/ring/copies.h"
#include "server/engine/ledger/ledgers.h"
#include "server/engine/registers/proposers.h"
#include "server/gateway/engine_lookup.h"

static const struct engine_ops *const engines[CORE_ENGINES] = {
    [CORE_ENGINE_RING] = &copies_engine,
    [CORE_ENGINE_REGISTERS] = &proposers_engine,
    [CORE_ENGINE_LEDGER] = &ledgers_engine,
};

void engines_register(struct self *self, struct replica_host *host)
{
    self->engines = engines;
    for (u32 i = 0; i < CORE_ENGINES; i++)
        if (engines[i]) host->machines[engines[i]->machine] = engines[i]->make_machine;
    host->machines[REPLICA_LEDGER_COPY] = ledgers_engine.make_copy;
}

const struct engine_ops *engines_at(u32 index) { return engines[index]; }

struct engine_status engines_status(const struct machine *m)
{
    struct engine_status status = {0};

    for (u32 i = 0; i < CORE_ENGINES; i++)
        if (engines[i] && engines[i]->status(m, &status)) break;
    return status;
}

bool engines_has_recent_weak_write(const struct gateway *g, nanos known_for)
{
    return copies_has_recent_weak_write(gateway_engine(g, &copies_engine), known_for);
}
