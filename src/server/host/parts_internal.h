/* Inside the table of partitions: its rows, whose turn it is, and what replicas that went have left. */
#pragma once

#include "base/assert.h"
#include "base/mem.h"
#include "base/mutant.h"
#include "replica/machine/work_memory.h"
#include "server/host/parts.h"

struct parts {
    struct env *env;
    struct kvs *kvs;
    struct wal *wal;
    struct part_host host;
    struct parts_ways ways;
    struct raft_actions *scratch;
    struct preemption *spare_preemption;
    struct partition **items; /* by id */
    u32 count, cap;
    u64 changes; /* of which partitions there are */

    struct schedule schedule;
    struct partition *uncontrolled; /* within parts_turn */
    struct owner *background;       /* held */
    u64 turns;                      /* taken */
    struct list worked;

    struct store_budget budget;
    u64 presses;      /* times it was looked for room */
    nanos pressed_at; /* when a checkpoint was last asked for to make room */

    struct work_budget work;
    struct tail_budget tails;
    struct snapshot_slots snapshots;

    struct annexes {          /* annexes.c */
        struct annex **items; /* by reactor, from 1 on; NULL: there is one reactor */
        u32 count;            /* of reactors */
        struct replica_host *host;
        size_t budget;   /* of all stores */
        bool at_work;    /* in a turn of the node */
        bool any_called; /* replicas are to come home */
        nanos try_at, look_at, stay_until;
        u64 turns;
        err failed;
    } annexes;

    /* retire.c: */
    bool any_erased;
    struct part_rows **left; /* of replicas that went while a backup read them */
    u32 left_count;
};

/* annexes.c */

void annexes_free(struct parts *ps);
void annexes_touch(struct partition *h);
bool annexes_take_job(struct partition *h,
                      struct env_job *job); /* its end is for a replica elsewhere */
nanos annexes_deadline(const struct parts *ps);
size_t annexes_budget_used(const struct parts *ps);      /* by all of them */
void annexes_set_budget(struct parts *ps, size_t bytes); /* of all reactors together */

/* parts_memory.c */

void parts_memory_turn(struct parts *ps, nanos now); /* after the partitions' turns */

/* retire.c */

void retire_turn(struct parts *ps, struct partition *h); /* one step of what parts_retire began */
/* The deletion of rows that found no space is tried again; when it will be next. */
nanos retire_try_again(struct parts *ps, struct partition *h, nanos now);
/* Begins to delete the rows of its store. */
void retire_erase(struct parts *ps, struct partition *h);
MUST_USE err retire_on_erased(struct parts *ps, struct partition *h);
void retire_drop_rows(struct parts *ps, nanos now); /* which no backup reads any more */
