/* Commands on many keys that are the same when their keys are taken one by one: those of one request may then lie in several partitions. In a
 * linearizable keyspace its parts are one transaction (together.h). In an eventual one each partition gets what is its own: no order
 * between partitions is promised there, so nothing is lost by it. */
#pragma once

#include "frontend/redis/dispatch.h"
#include "frontend/redis/gather.h"

enum cut_join {
    CUT_ONE,    /* it was not cut */
    CUT_OK,     /* all said OK */
    CUT_SUM,    /* of their numbers */
    CUT_ARRAY,  /* of one element each */
    CUT_RECORD, /* a topic has answered with its partition; only together.c knows this one */
};

struct cut {
    const char *name, *part; /* part: the command for one key */
    u32 step;                /* arguments for each key */
    enum cut_join join;
    bool all_new;            /* done only if none of the keys exists */
    struct gather_rule rule; /* of an eventual keyspace; without a name it is refused there */
};

/* NULL: it is none of them, or a key lacks its value. */
const struct cut *cut_of(const struct redis_command *cmd, u32 argc);

/* The reply of a whole command from those of its parts. The first error of a part is that of the whole. */
void cut_join(struct reader *replies, enum cut_join join, u32 parts, struct resp_writer *w);

/* In an eventual keyspace. False: it cannot be done so, and nothing was done. */
bool redis_submit_cut(const struct call *call, const struct entry *header);
