/* The two clusters of a seed, the actors that are their clients, and the scenario of a link's mode. */
#pragma once

#include "server/cluster/cluster.h"
#include "verify/sim/links/links.h"
#include "verify/sim/program.h"

#define PAIR_ACTORS_MAX 12

struct actor;
struct pair;

struct pair_side {
    struct host **nodes;
    u32 node_count;
    char url[160];              /* of the side's keyspace, with all addresses */
    const char *const *options; /* as link_scenario.options, for this side alone */

    /* Private to pair.c. */
    struct cluster_request request;
    struct host *asked; /* NULL: the request is free */
    u32 asked_boot;
};

struct link_scenario { /* a row of pair.c's table */
    const char *name;
    bool is_of_buckets;         /* both keyspaces are buckets */
    size_t state_bytes;         /* of pair.state, which begins as zeros */
    const char *const *options; /* name and value of more keyspace settings, until NULL; optional */
    /* Both keyspaces exist. Starts the actors that work until pair.is_over. */
    void (*start)(struct pair *p);
    /* Runs on an actor, after healing and after the other actors have ended. Returns NULL if both
     * sides agree, and else the problem. The audit is repeated until a time limit. */
    const char *(*audit)(struct actor *a);
};

extern const struct link_scenario link_scenario_mirror, link_scenario_cache, link_scenario_objects,
    link_scenario_merge, link_scenario_rollback;

struct pair {
    struct world *world;
    struct pair_side sides[2]; /* side 1 creates the link, and side 0 is the first source */
    const struct link_scenario *scenario;
    void *state;
    bool is_healed, is_over;
    u64 covered[LINKS_COVERED_COUNT], operations;
    struct actor *actors[PAIR_ACTORS_MAX];
    u32 actor_count;
};

/* ---- pair.c: the parts that a swarm uses too ---- */

/* Adds the hosts of a new cluster to the world, without disks. */
void pair_make_side(struct pair *p, struct pair_side *s, const struct node_config *common,
                    u32 node_count);
/* The side's nodes exist. Sets the side's URL, and watches the nodes' logs. */
void pair_adopt_side(struct pair *p, struct pair_side *s);
/* Asks node `h` to create the side's keyspace. True: the node's map has the keyspace already. */
bool pair_create_keyspace(struct pair *p, struct pair_side *s, struct host *h);
/* Asks node `h` for a split or a merge in the side's keyspace. */
void pair_reshape(struct pair *p, struct pair_side *s, struct host *h);
void pair_cut_link(struct pair *p, bool is_cut);
void pair_kill_node(struct pair *p, struct host *h); /* the node restarts within a second */
void pair_finish(struct pair *p);                    /* ends the actors, and runs the audit */
void pair_done(struct pair *p);                      /* after the network is freed */

/* ---- actor.c: a client of both sides ---- */

struct actor {
    struct program program; /* with a connection to each side */
    struct pair *pair;
    void (*run)(struct actor *a);
};

void actor_start(struct pair *p, void (*run)(struct actor *a));
void actor_free(struct actor *a); /* after the network is freed */

static inline nanos actor_now(const struct actor *a) { return a->pair->world->now; }
static inline u32 actor_below(struct actor *a, u64 n) { return program_below(&a->program, n); }

/* Sleeps for up to twice `mean`. False: the actor has to end. */
bool actor_pause(struct actor *a, nanos mean);
/* Sends inline commands, one on each line, to some node of a side, in the side's keyspace. False:
 * not all replies have come, or the last reply is an error. */
bool actor_ask(struct actor *a, u32 side, const char *format, ...) PRINTF_LIKE(3, 4);
static inline bool actor_reply_is(const struct actor *a, const char *beginning)
{
    return program_reply_is(&a->program, beginning);
}
/* Repeats Q.LINK CREATE on side 1 until the command succeeds. */
bool actor_create_link(struct actor *a, const char *options);

/* ---- actor_s3.c ---- */

struct actor_s3_request {
    const char *method, *name; /* of an object in the side's bucket */
    struct http_field field;   /* optional, and no x-amz header */
    str body;
};

/* Asks some node of a side on a new connection. Returns the status, or 0 if no whole response has
 * come. The body becomes a->program.reply. */
u32 actor_ask_s3(struct actor *a, u32 side, const struct actor_s3_request *request);
