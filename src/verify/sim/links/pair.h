/* The two clusters of a seed, the actors that are their clients, and the scenario of a link's mode. */
#pragma once

#include "server/cluster/cluster.h"
#include "server/http/client.h"
#include "server/resp/client.h"
#include "verify/sim/host.h"
#include "verify/sim/links/links.h"

#define PAIR_KEYSPACE   "linked"
#define PAIR_ACTORS_MAX 12

struct actor;
struct pair;

struct pair_side {
    struct host **nodes;
    u32 node_count;
    char url[160]; /* of its keyspace, with all its addresses */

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
    /* On an actor, after healing and after those have ended. NULL: both sides agree. Else what is
     * wrong; it is asked again until a time limit. */
    const char *(*audit)(struct actor *a);
};

extern const struct link_scenario link_scenario_mirror, link_scenario_cache, link_scenario_objects,
    link_scenario_merge;

struct pair {
    struct world *world;
    struct pair_side sides[2]; /* side 1 makes the link, and side 0 is its first source */
    const struct link_scenario *scenario;
    void *state;
    bool is_healed, is_over;
    u64 covered[LINKS_COVERED_COUNT], operations;
    struct actor *actors[PAIR_ACTORS_MAX];
    u32 actor_count;
};

/* ---- actor.c: a client whose program runs on a fiber ---- */

struct actor {
    struct pair *pair;
    struct prng chance;
    str reply;   /* the last one of the latest actor_ask */
    str replies; /* all of them */

    /* Private to actor.c and actor_s3.c. */
    struct host *host;
    struct fiber *fiber; /* NULL: it has ended */
    void (*run)(struct actor *a);
    struct resp_client connections[2];
    struct buf received;
    struct http_client_conn http;
    enum http_fault http_fault;
    nanos wake_at;
    bool is_cancelled;
};

void actor_start(struct pair *p, void (*run)(struct actor *a));
void actor_free(struct actor *a); /* after the network is freed */

static inline nanos actor_now(const struct actor *a) { return a->pair->world->now; }
static inline u32 actor_below(struct actor *a, u64 n) { return (u32)prng_below(&a->chance, n); }

bool actor_wait_until(struct actor *a, nanos at); /* or for an event. False: it is cancelled */
/* Sleeps for up to twice `mean`. False: the actor has to end. */
bool actor_pause(struct actor *a, nanos mean);
/* Sends inline commands, one on each line, to some node of a side, in its keyspace. False: not all
 * replies have come, or the last one is an error. */
bool actor_ask(struct actor *a, u32 side, const char *format, ...) PRINTF_LIKE(3, 4);
bool actor_reply_is(const struct actor *a, const char *beginning);
/* An integer, a bulk string that has one, or a null as zero. */
bool actor_take_number(str *rest, i64 *out);
/* Repeats Q.LINK CREATE on side 1 until it succeeds. */
bool actor_create_link(struct actor *a, const char *options);

/* ---- actor_s3.c ---- */

#define ACTOR_HTTP_STREAM 1

struct actor_s3_request {
    const char *method, *name; /* of an object in the side's bucket */
    struct http_field field;   /* optional, and no x-amz header */
    str body;
};

/* Asks some node of a side on a new connection. Returns the status, or 0 if no whole response has
 * come. The body becomes a->reply. */
u32 actor_ask_s3(struct actor *a, u32 side, const struct actor_s3_request *request);
str actor_s3_field(const struct actor *a, const char *name); /* of that response */
