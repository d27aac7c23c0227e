/* The FT commands that read. Each partition gets the index's definition in place of its name, so it
 * can answer before its own node's map has the index. */
#pragma once

#include "model/core/definitions.h"
#include "model/search/results.h"

struct call;
struct client;
struct entry;
struct slot;

/* Answers at once or pushes a slot. */
void redis_search_submit(const struct call *call, const struct entry *header);

struct search_slot { /* the first member of a query's slot state */
    enum search_command command;
    size_t words_at; /* the rest of the slot's bytes is the query's */
};

/* Runs a query on an existing slot, whose `finish` gets the reply. `argv` may lie in the slot's
 * bytes. False sets the error. */
bool redis_search_continue(struct slot *s, const str *argv, u32 argc, struct problem *error);
size_t redis_search_bytes_max(const struct client *c); /* of a reply */

/* ---- Shared with indexes.c ---- */

/* By its name or an alias. NULL sets the error, which is `absent` if only the name is unknown. */
const struct core_definition *redis_find_index(const struct client *c, str name, const char *absent,
                                               struct problem *error);
bool redis_may_have_indexes(const struct client *c, struct problem *error);

/* A request and the shares of its partitions. */
struct search_merge {
    str *words; /* the index's name, its definition, and the arguments */
    struct search_request request;
    struct search_results results;
};
/* `words`: as words_encode writes them; borrowed. False sets the error, and nothing is to be done. */
bool search_merge_begin(struct search_merge *m, enum search_command command, str words,
                        size_t bytes_max, struct problem *error);
void search_merge_done(struct search_merge *m);
