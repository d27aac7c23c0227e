/* The cluster's settings in a restore. Settings that an operator has chosen are not overwritten
 * unless the command line asks for it. */
#pragma once

#include "cli/common/verbs.h"

enum restore_settings_mode {
    RESTORE_NEVER,        /* differences are only told */
    RESTORE_IF_UNTOUCHED, /* the same, unless all settings have their defaults */
    RESTORE_ALWAYS,
};

/* `root` is the manifest's object. `paused` is left alone. False: the failure was told. */
bool restore_settings(struct verb_call *call, const struct json *manifest, u32 root,
                      enum restore_settings_mode mode, u32 *changed);

/* Has this keyspace of a /v1/keyspaces answer only default settings, apart from its replicas? */
bool restore_keyspace_is_untouched(const struct json *keyspaces, u32 keyspace);

/* Waits until the keyspace has no replica outside its datacentres. `default` exists before it is
 * confined, and keys that were written earlier would pass through other datacentres. */
bool restore_await_placement(struct verb_call *call, str keyspace);
