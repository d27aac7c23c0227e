/* Asking the nodes, one after the other, for what survey/ judges. */
#pragma once

#include "cli/common/verbs.h"
#include "server/survey/look.h"

#include <stdio.h>

/* False: nobody answers there; problem says why. */
bool survey_take(struct survey *s, const struct http_place *place);
/* The same, and nodes that count as silent are asked, too. */
bool survey_take_all(struct survey *s, const struct http_place *place);

/* The line above all else, and an empty one: the cluster, and who leads its core. */
void survey_print_title(const struct survey *s, FILE *to);

/* GET from one node; false: problem says why. */
bool survey_get(const struct http_place *place, const char *path, struct json *out, char *problem,
                size_t size);

/* GET from an item of `nodes`. If that node refuses this client, the `named` node relays the
 * request. False: `a` says why. */
bool survey_get_of_node(const struct http_place *named, const struct json *nodes, u32 node,
                        const char *path, struct json *out, struct http_answer *a);

/* The keyspace that the call names, also when a majority is down. False: nobody answers, or there is no such keyspace; that is said.
 * With `takes_labels` the name may be one like topic:NAME, for which l->keyspace is 0. */
bool look_take(struct look *l, struct verb_call *call, bool takes_labels);
