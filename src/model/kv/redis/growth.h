/* What Redis commands do to the stored bytes, in any engine. A command adds bytes if Redis refuses
 * the command above `maxmemory`. */
#pragma once

#include "replica/machine/machine.h"

enum machine_growth kv_command_growth(const str *argv, u32 argc);
enum machine_growth kv_entry_growth(const struct entry *e);
