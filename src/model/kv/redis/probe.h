/* Finds the pages that a command will need, so that workers can read them first (store_probe_begin). */
#pragma once

#include "model/kv/redis/call.h"

/* For the key c->argv[at] of one of the entry's commands. Changes no row. Returns a ticket of
 * store_fetch; 0: nothing has to be read. Once that ticket is done, another call finds the next pages. */
u64 kv_probe_pages(struct machine *m, const struct entry *e, const struct redis_command *cmd,
                   const struct entry_command *c, u32 at);
