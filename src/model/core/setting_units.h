/* The metadata service parses settings while it applies an entry, so its grammar is frozen. A
 * proposer converts the other sizes and durations of base/units.h into plain numbers. */
#pragma once

#include "base/units.h"

/* The value to propose for a cluster or keyspace setting: `value` itself, or a text in `room`. */
str core_setting_respell(str name, str value, struct units_text *room);
