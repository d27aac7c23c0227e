/* Encryption at rest while a node works: new keys come, and files that have an older key or none are written anew. */
#pragma once

#include "runtime/env/env.h"
#include "server/node/node.h"

#define ENCRYPTION_JOB_STREAM 0x6b657973u /* keys: beside checkpoints and the like */

struct encryption {
    struct env_job job; /* run NULL: not now. While it runs the next ones are its own */
    u64 now_s;
    bool takes_key;  /* it makes a new one */
    bool keeps_keys; /* also those that no file has needed since the start */
    u32 files_left;
    err failed;
    char problem[256];

    struct encryption_view view; /* after the latest job */
    nanos began, next_at;
    bool is_asked; /* for a new key */
};

void encryption_turn(struct node *n);
void encryption_look(struct node *n); /* brings `view` up to date; no job may be using the keys */
bool encryption_misses_files(const struct node *n);
void encryption_metrics(const struct node *n, struct buf *out);
