/* Errors that a client can tell apart only by their text. Released clients compare these texts, so
 * no text may change. */
#pragma once

#define RESP_TEXT_NOT_INTEGER                                                                      \
    "ERR value is not an integer or out of range" /* also of SELECT name */
#define RESP_TEXT_NO_FUNCTION  "ERR Function not found"
#define RESP_TEXT_NO_ORIGIN    "ERR this keyspace has no origin"
#define RESP_TEXT_FOLLOWS_LINK "ERR this keyspace follows another cluster"
#define RESP_TEXT_ETCD_MODEL   " has model=etcd: " /* inside the refusal of a command */

/* A denied key is NOPERM followed by KEY_ACCESS. */
#define RESP_TEXT_NOPERM     "NOPERM this user has no permissions to "
#define RESP_TEXT_KEY_ACCESS "access one of the keys"
#define RESP_TEXT_NO_ACCESS  "NOPERM No permissions to access a " /* from --redis-version 7.2 on */
