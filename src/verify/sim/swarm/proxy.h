/* The real proxy in a swarm, on a host of its own. Half of the RESP connections go through the
 * proxy, so the checkers of their workloads judge it. Registrars on further hosts renew the
 * instances of one service, which the proxy reads as a DNS server does. */
#pragma once

#include "verify/sim/client.h"

struct churn;
struct core;

/* From a random stream of its own, so a seed draws the same other features either way. */
feature_set swarm_proxy_draw(u64 seed);

/* These do nothing in a seed without the feature. */
void swarm_proxy_start(struct world *w);
/* After the clients have stopped: the proxy must list exactly the living instances. */
void swarm_proxy_finish(struct world *w);
void swarm_proxy_free(struct world *w); /* before the network */
/* A step of the operator. False: the step is free for other work. */
bool swarm_proxy_create_registry(struct churn *c, const struct core *map);

/* The port for the client's next connection. 0: the client dials a node. */
u16 swarm_proxy_port(struct client *c);

/* Whether the client sends CLIENT INFO now, in place of its workload's turn. */
bool swarm_proxy_wants_info(struct client *c);
/* A node must see the client's address and user, also after the proxy has moved the connection. */
void swarm_proxy_check_info(struct client *c, const struct reply *r);
