/* How the data of a keyspace is backed up, by the table of stored data. */
#pragma once

#include "server/stored/stored.h"
#include "wire/json/json.h"

/* `item` describes a keyspace, in a node's answer or in a manifest. */
bool backup_uses(const struct json *keyspaces, u32 item, enum stored_backup method);
/* A manifest describes each ledger as the copy that a restore creates. */
bool backup_is_ledger_copy(const struct json *keyspaces, u32 item);
