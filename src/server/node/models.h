/* The state machine of each data model, by the number that the model's row in model/core/models.c
 * gives. A new model needs a row in models.c here. */
#pragma once

#include "server/host/host.h"

struct backup_format;
struct core_keyspace;
struct txn_model;

struct node_model {
    parts_machine_fn make_machine;      /* its context is the node's struct self */
    const struct txn_model *txn;        /* for the transaction coordinator */
    const struct backup_format *backup; /* of its records, with the model that restores them */
    host_configure_fn configure;        /* optional */
};

/* NULL stands for the keyspace `default` before the node has a cluster map. */
const struct node_model *node_model_of(const struct core_keyspace *k);

const struct node_model *node_model_at(u32 machine); /* all NULL if no model runs that machine */

/* Gives `host` the constructors of the state machines. */
void node_models_register(struct replica_host *host);
