/* The planner: from the map and from what is observed to the next few steps towards a better
 * placement. A pure function without memory: what it began is in the map (operations under way), so
 * any leader of the core goes on where another stopped. Called again and again, it comes to rest:
 * then it returns no step.
 *
 *     struct core_plan plan;
 *     core_plan_make(core, &facts, &plan);
 *     for each step: core_plan_command(step, &cmd) ? propose cmd : hand leadership over
 *
 * What it never does: replace a replica whose node was silent for less than replace-after; change
 * the members of a group that has no quorum, or would have none after the change; let a replica
 * vote that has not caught up; begin more than moves-per-node moves at one node. */
#pragma once

#include "model/core/core.h"

#define CORE_PLAN_STEPS_MAX    64 /* of one call */
#define CORE_PLAN_BLOCKED_MAX  8
#define CORE_PLAN_TEXT_BYTES   240
#define CORE_DISK_FULL_PERCENT 85 /* no replica goes where the disk would be fuller */

/* A member of a chunk group whose disk has been full or failing for longer than replace-after. */
struct core_displaced {
    u64 part;
    u32 replica;
    bool has_failed; /* else the disk is full, and the fragments can be read */
};

/* What is observed; the lists by id. A node or partition that is missing was not heard of: nothing
 * is moved to it or because of it. */
struct core_node_fact {
    u32 node;
    bool alive;
    bool busy;           /* takes no new replicas for now: its disk hangs, or is not reported yet */
    bool full;           /* its disk found no space: nor does it lead, while others can */
    bool wrong_clock;    /* it gives leaders away, and takes none */
    bool slow_disk;      /* it takes leaders only from nodes that are slow, too */
    bool refuses_chunks; /* its disk for fragments is full or fails */
    u64 silent_ms;       /* since it was last heard, if not alive */
    u64 disk_used, disk_bytes;             /* 0: not known */
    u64 chunk_disk_used, chunk_disk_bytes; /* 0: fragments share the data disk */
    bool evacuates; /* its data disk has been full or has hung for longer than replace-after */
    const struct core_displaced *displaced; /* by partition */
    u32 displaced_count;
};

struct core_part_fact {
    u64 part;
    u64 bytes; /* of one replica */
    u64 load;  /* requests per second */
    u32 caught_up_count;
    u32 caught_up[CORE_MEMBERS_MAX +
                  CORE_OBSERVERS_MAX]; /* replica numbers within reach of the leader's log end */
    str middle; /* a key that halves it; range partitions that could be split */
};

/* An operation under way, and for how long it has been at its step, as far as was seen. */
struct core_op_fact {
    u64 part, waits_ms;
};

struct core_facts {
    const struct core_node_fact *nodes;
    u32 node_count;
    const struct core_part_fact *parts;
    u32 part_count;
    const struct core_op_fact *ops; /* by partition */
    u32 op_count;
};

enum core_plan_kind {
    CORE_PLAN_MOVE,     /* PART_BEGIN MOVE */
    CORE_PLAN_SWAP,     /* PART_STEP SWAP */
    CORE_PLAN_UNDO,     /* PART_STEP UNDO */
    CORE_PLAN_REMOVE,   /* PART_BEGIN REMOVE */
    CORE_PLAN_TRANSFER, /* the group hands leadership to `replica`; no command of the core */
    CORE_PLAN_SPLIT,
    CORE_PLAN_MERGE,
    CORE_PLAN_KINDS
};

enum core_plan_why {
    CORE_WHY_REPAIR, /* replicas are missing */
    CORE_WHY_DRAIN,
    CORE_WHY_SURPLUS,
    CORE_WHY_RACK,
    CORE_WHY_BALANCE,
    CORE_WHY_PIN,
    CORE_WHY_SIZE,
    CORE_WHY_PROGRESS, /* the next step of what is under way */
    CORE_WHY_FULL,     /* a disk is full */
    CORE_WHY_OBSERVER,
    CORE_WHY_DATACENTRE,
};

struct core_plan_step {
    u8 kind, why;
    u64 part, epoch;
    u32 node;    /* MOVE: where to */
    u32 replica; /* MOVE: who leaves (0: nobody); REMOVE: who; TRANSFER: to whom */
    u64 other;   /* MERGE; MOVE: CORE_AS_OBSERVER, CORE_HAS_LOST */
    str key;     /* SPLIT; the facts' */
    u64 bytes;   /* that travel */
    u64 weight;  /* what it adds to bytes_running: those, and a fixed cost */
    char reason[CORE_PLAN_TEXT_BYTES];
};

struct core_plan {
    struct core_plan_step steps[CORE_PLAN_STEPS_MAX];
    u32 count;
    /* For an estimate of the time left: divide bytes by the speed seen. */
    u32 moves_running;
    u64 bytes_running; /* of moves whose learner has not caught up */
    u64 bytes_wanted; /* not begun: replicas that miss, that leave, and the surplus over the mean */
    /* What should be done and cannot, with the remedy. */
    u32 blocked_count; /* all; the first ones in words */
    char blocked[CORE_PLAN_BLOCKED_MAX][CORE_PLAN_TEXT_BYTES];
};

void core_plan_make(const struct core *c, const struct core_facts *facts, struct core_plan *out);
/* The command that begins the step; false for a TRANSFER. */
bool core_plan_command(const struct core_plan_step *step, struct core_command *out);
