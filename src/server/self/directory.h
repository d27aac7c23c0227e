/* Is a node's directory whole? Its pieces know of each other, so one that is gone is not taken for
 * one that never was (docs/formats/identity.md): a node that would start with less than it had says
 * what is missing and what helps. */
#pragma once

#include "server/self/config.h"

bool directory_has(struct env *env, const char *file);

/* There is no `identity`. ERR_WRONG_IDENTITY: a node has worked here, and nobody says which. */
MUST_USE err directory_may_be_named(struct env *env, const struct node_config *c, char *problem,
                                    size_t size);

/* There is no `boot`: the number that the starts go on from; 0 in a new directory. */
u32 directory_boot_before(struct env *env);

/* There is no `replicas`, and there was: may the node begin it anew? ERR_NOT_FOUND: it would forget
 * that it voted. */
MUST_USE err directory_lacks_replicas(struct env *env, const struct node_config *c, char *problem,
                                      size_t size);
bool directory_has_log(struct env *env);

/* An operator goes on with what is left: the file `accept-loss` says so, once. */
#define ACCEPT_LOSS "accept-loss"
