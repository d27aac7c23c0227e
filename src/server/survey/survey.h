/* One look at the whole cluster: the map as one node has it, and what each node says of itself; all of it documents of the
 * admin port. Who gathers them is another matter: a command asks from outside (cli/common/ask.h), a node asks its peers
 * (frontend/admin/gather.h). What they mean is decided here, once for both. */
#pragma once

#include "wire/json/json.h"

#define SURVEY_NODES_MAX 64 /* asked themselves; of more the map alone is shown */

struct survey_node {
    u64 id;
    bool answers;
    bool reached; /* somebody took the connection, whatever became of it */
    char refusal[200]; /* not empty: the node is up and refuses the client; its state is unknown */
    struct json local; /* GET /v1/local */
};

struct survey_row { /* where a node tells of its replica of a group */
    u64 group;
    u32 node; /* in `each` */
    u32 item;
};

struct survey {
    struct json cluster, nodes, groups, plan;
    struct json tolerance; /* empty: the node that was asked runs an earlier release */
    struct survey_node each[SURVEY_NODES_MAX];
    u32 count;
    struct survey_row *rows; /* by group and node; made at the first question */
    u32 row_count;
    bool leader_silent; /* the core's: what it alone sees is missing */
    const char *error;  /* the name that goes with `problem` */
    char problem[400];
};

void survey_done(struct survey *s);

/* The place of a node in `each`; count: it was not asked. */
u32 survey_place_of(const struct survey *s, u64 node);
/* What a living node says of itself; NULL: it says nothing. */
const struct json *survey_local(const struct survey *s, u64 node);
/* Why the node refuses the client; NULL: it does not. */
const char *survey_refusal(const struct survey *s, u64 node);
/* What the node in that place of `each` says of its replica; 0: it has none. */
u32 survey_replica(struct survey *s, u32 place, u64 group);
/* The group as its leader sees it: item in *local; 0: no leader answers. */
u32 survey_led(struct survey *s, u64 group, const struct json **local);
/* Of an item of `groups` that no node claims to lead, or that has no leader in the map: are its
 * voters in the middle of a change of leader? Nodes are asked one after another, so the old and the
 * new leader may both have answered as followers. */
bool survey_changes_leader(struct survey *s, u32 group);
bool survey_is_voter(const struct json *groups, u32 member);
/* The voters of an item of `groups`, by what their nodes say. */
struct survey_voters {
    u32 all;
    u32 well;    /* answer, and vote */
    u32 lost;    /* answer, and do not vote, as they lack what they had */
    u32 silent;  /* their nodes do not answer: they may come back with all they had */
    u32 refusing; /* their nodes refuse the client: nothing is known of them */
    u32 crashed; /* stopped uncleanly while entries counted in memory */
};
struct survey_voters survey_voters_of(struct survey *s, u32 group);
/* Whoever comes back, there is no majority without those that crashed, and there is one with them: only then is it a remedy to
 * give up what they had. */
bool survey_needs_loss(const struct survey_voters *v);
/* Entries that the slowest voter of a led group is behind. */
u64 survey_lag(const struct json *local, u32 group);
/* The same for a group without a leader, as the member sees it that is furthest ahead; *ms: for how long, of nodes that answer. */
u64 survey_lag_of_members(struct survey *s, u64 group, u64 *ms);
/* Of a keyspace's document. A model without the setting is linearizable. */
str survey_consistency(const struct json *j, u32 keyspace);
/* One sentence about concurrent writes. False: there were none. */
bool survey_say_conflicts(const struct survey *s, struct buf *out);
