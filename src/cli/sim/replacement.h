/* The workload `replacement`. A function that returns bool runs on the operator, repeats its requests
 * until they succeed, and returns false only when the program is cancelled. */
#pragma once

#include "cli/sim/memory_backup.h"

enum { REPLACED_KEYS, REPLACED_ETCD, REPLACED_KEYSPACES }; /* as in enum reserved_keyspace */
enum { REPLACEMENT_WRITES_MAX = 1024 };
enum presence { KEY_ABSENT, KEY_PRESENT, KEY_POSSIBLE };

/* What the Redis keyspace has, by the number of the write. Each write sets a new key, once. */
struct key_set {
    u8 keys[REPLACEMENT_WRITES_MAX]; /* enum presence */
    u32 settled;                     /* of a snapshot: the writes that had ended at its beginning */
};

struct replacement {
    struct tool *admin, *writer;
    u32 ids[REPLACED_KEYSPACES]; /* of the visible keyspaces */
    u64 epoch;                   /* of the newest map that the operator has seen */
    struct memory_backup backup;
    const char *awaited; /* by the operator, for the report of a stall */
    bool is_ending;

    struct key_set live;
    u32 begun, ended;  /* writes */
    u32 first_certain; /* earlier writes may have gone to a replaced keyspace */
    u32 locks, etcd_keys;
};

/* ---- replacement_data.c ---- */

void replacement_run_writer(struct program *p);
/* `out` gets the keys at some moment between the two calls. */
void replacement_begin_snapshot(const struct replacement *r, struct key_set *out);
void replacement_end_snapshot(const struct replacement *r, struct key_set *out);
/* A switch to `source` is confirmed. The snapshot `original` began before the switch, and ends. */
void replacement_note_switch(struct replacement *r, const struct key_set *source,
                             struct key_set *original);
bool replacement_check_keys(struct replacement *r);
bool replacement_take_token(struct replacement *r, i64 *out);

bool replacement_put_etcd_key(struct replacement *r);
/* Checks the count of keys, and that the revision has risen above *revision, which is updated. */
bool replacement_check_etcd(struct replacement *r, u64 *revision);
