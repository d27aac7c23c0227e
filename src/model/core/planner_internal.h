/* For the planner's files: one look at the cluster, on which all passes decide and note what they
 * began. */
#pragma once

#include "model/core/core_internal.h"
#include "model/core/planner.h"

struct seen_node {
    const struct core_node *node;
    const struct core_node_fact *fact; /* NULL: not heard of */
    u32 rack;
    bool alive;
    bool gone;    /* removed, or silent for longer than replace-after: its replicas are made anew */
    bool leaving; /* gone, being drained, or evacuating */
    bool evacuates; /* it is leaving only because of its data disk */
    bool has_long_move; /* so its next free slot may be far off */
    bool placeable; /* new replicas may come */
    bool full;      /* its disk is: it leads only if nobody else can */
    bool wrong_clock; /* no leader goes there */
    bool slow_disk, refuses_chunks;
    u64 silent_ms;
    u64 arriving[2]; /* bytes on their way to the data disk, and to separate chunk disks */
    u64 load;    /* bytes of its replicas, as they will be when all moves have ended */
    u32 leaders; /* likewise */
    u32 moving;  /* moves it takes part in */
    u32 moving_slowly; /* those of chunk groups and observers among them */
};

struct seen_part {
    const struct core_part *part;
    const struct core_keyspace *keyspace;
    const struct core_part_fact *fact; /* NULL: not heard of */
    u64 weight;
    u32 voters, live; /* live voters */
    u32 wanted;
    bool taken; /* has an operation, or a step of this plan */
    bool can_split;
    bool is_cramped; /* it needs a new voter, and no node has room below the usual limit */
    bool is_confined; /* core_is_confined */
    bool is_assigned; /* an operator chose its nodes, and none of them is leaving */
    bool is_leaderless; /* nobody leads it, and a replica on a new disk is filled where it is */
    bool self_governed; /* its members decide: a move makes a replica that they may take, and is over when they did */
};

struct planner {
    const struct core *core;
    const struct core_facts *facts;
    struct core_plan *out;
    struct seen_node *nodes;
    struct seen_part *parts;
    u32 node_count, part_count, rack_count;
    u32 *index_of;    /* of a node, by its id */
    u32 moves; /* under way and begun */
    u32 slow_moves; /* those of chunk groups and observers among them */
    bool ignores_slow_moves; /* the repair of a replicated log does not wait for them */
    bool may_begin;
    u64 mean_load;
};

/* ---- planner_view.c ---- */
void planner_look(struct planner *p);
void planner_done(struct planner *p);
struct seen_node *planner_node(const struct planner *p, u32 id);
bool planner_is_lost(const struct planner *p, const struct seen_part *s, const struct core_member *m);
bool planner_lives(const struct planner *p, const struct seen_part *s, const struct core_member *m);
bool part_caught_up(const struct seen_part *s, u32 replica);
bool planner_quorum_holds(const struct planner *p, const struct seen_part *s, u32 in, u32 out);
bool planner_may_repair(const struct planner *p, const struct seen_part *s);
/* The voters and learners in the rack of `n`, apart from replica `without` and those that are gone. */
u32 planner_rack_mates(const struct planner *p, const struct seen_part *s, u32 without,
                       const struct seen_node *n);
/* By how many the pairs of members that share a rack become fewer if `m` moves there. */
i32 planner_spread_gain(const struct planner *p, const struct seen_part *s,
                        const struct core_member *m, const struct seen_node *to);
u64 planner_waits_ms(const struct planner *p, const struct seen_part *s); /* at its step */
bool planner_is_full(const struct planner *p); /* no more steps fit in this plan */
bool planner_has_slot(const struct planner *p, const struct seen_node *n); /* of the throttle */
bool planner_leader_has_slot(const struct planner *p, const struct seen_part *s);
/* No node could take a new voter, whatever the throttle says. */
bool planner_has_no_spare(const struct planner *p, const struct seen_part *s, u32 out);

/* ---- planner_disks.c ---- */
bool planner_has_room(const struct seen_node *n, const struct seen_part *s);
void planner_reserve_room(struct seen_node *n, const struct seen_part *s);
/* NULL: the member's disk is fine. */
const struct core_displaced *planner_displaced(const struct planner *p, const struct seen_part *s,
                                               const struct core_member *m);
/* Can `n` take a voter in place of replica `out` (0: none), whatever the throttle says? */
bool planner_is_spare(const struct planner *p, const struct seen_part *s, u32 out,
                      const struct seen_node *n);

/* ---- planner_regions.c ---- */
bool planner_is_misplaced(const struct planner *p, const struct seen_part *s,
                          const struct core_member *m);
bool planner_takes_voter(const struct seen_part *s, const struct seen_node *n);
/* The partition needs a new voter, and a node without one could take it. */
bool planner_voters_wait(const struct planner *p, const struct seen_part *s);
bool planner_is_preferred(const struct seen_part *s, const struct seen_node *n); /* by leaders= */
/* The keyspace has leaders=, and no voter is there but replica `without` (0: none). */
bool planner_lacks_preferred(const struct planner *p, const struct seen_part *s, u32 without);
/* Would this move take the last voter from there? */
bool planner_loses_preferred(const struct planner *p, const struct seen_part *s,
                             const struct core_member *from, const struct seen_node *to);
/* Why the running move of an observer to that node is rolled back; NULL: it goes on. */
const char *planner_why_observer_yields(const struct planner *p, const struct seen_part *s,
                                        const struct seen_node *to);

/* ---- planner.c: notes of what is decided ---- */
struct core_plan_step *plan_add(struct planner *p, struct seen_part *s, enum core_plan_kind kind,
                                enum core_plan_why why, const char *format, ...) PRINTF_LIKE(5, 6);
void plan_move(struct planner *p, struct seen_part *s, struct core_plan_step *step,
               struct seen_node *to, const struct core_member *out);
void plan_block(struct planner *p, const char *format, ...) PRINTF_LIKE(2, 3);
bool planner_leads_better(const struct seen_part *s, const struct seen_node *a,
                          const struct seen_node *b);
/* Leadership away from replica `from` to the best other voter, for this reason; false: there is
 * none. */
bool plan_transfer_away(struct planner *p, struct seen_part *s, const struct core_member *from,
                        enum core_plan_why why, const char *reason);
void duration_text(u64 ms, char *out, size_t size);

/* ---- the passes, in their order ---- */
void plan_progress(struct planner *p); /* planner_repair.c */
void plan_stuck(struct planner *p);    /* planner_stuck.c */
void plan_repairs(struct planner *p);  /* planner_repair.c again */
void plan_drains(struct planner *p);
void plan_assignments(struct planner *p);
void plan_surplus(struct planner *p);
void plan_racks(struct planner *p);
void plan_preferred_voters(struct planner *p);
void plan_observers(struct planner *p); /* planner_regions.c */
void plan_balance(struct planner *p); /* planner_balance.c */
void plan_leaders(struct planner *p);
void plan_shapes(struct planner *p); /* planner_shape.c */
