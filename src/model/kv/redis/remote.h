/* A script over several partitions runs on copies of its keys, but a large value is not copied: it
 * stays in its partition as a remote key (frontend/redis/txn/remote_keys.h). The machine with the
 * copies offers each command of a script to a kv_remote first. remote.c has the two commands that
 * the partitions need for this, from level 4 on. */
#pragma once

#include "model/kv/redis/call.h"

struct kv_remote {
    /* The command has passed all checks. True: its reply is written, and it must not run here. */
    bool (*call)(struct kv_remote *remote, struct kv_call *c);
    bool has_undone_script; /* set by the machine; the script's calls must have no effect either */
};
