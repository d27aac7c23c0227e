/* For a question that only one engine can answer. */
#pragma once

#include "server/gateway/engine.h"

/* NULL: the partition has another engine, or none. `g` may be NULL. */
const struct engine *gateway_engine(const struct gateway *g, const struct engine_ops *ops);
