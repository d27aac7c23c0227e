/* A function of saga/saga.lua, called in a partition. */
#pragma once

#include "server/gateway/gateway.h"

struct node;

struct saga_ask {
    struct gateway_request req; /* first */
    struct gateway *gateway;    /* NULL: not under way */
};

/* The entry that calls a function. argv: its name, then its arguments behind the key. */
struct rcbuf *saga_entry(enum gateway_kind kind, const str *argv, u32 argc);
/* A read whose reply is the number of parked sagas. */
struct rcbuf *saga_entry_count_parked(void);

/* Sends saga_entry without a task, because an HTTP call may outlive the task that began it. False:
 * this node does not know the partition any more. */
bool saga_ask(struct saga_ask *a, struct node *node, u64 part, enum gateway_kind kind,
              const str *argv, u32 argc,
              void (*done)(struct gateway_request *req, const struct gateway_reply *reply));
void saga_ask_cancel(struct saga_ask *a);
