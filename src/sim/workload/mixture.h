/* Random commands of many kinds, for workloads that only check that replicas agree. */
#pragma once

#include "sim/client.h"

/* `type` is a letter of mixture.c: the command has a key of that type. 0: any command. */
void mixture_send(struct client *c, char type);
void mixture_reply(struct client *c, u32 tag, u32 place, const struct reply *r);
