/* A request in one partition, between run.c, matches.c and page.c. */
#pragma once

#include "model/search/indexes_internal.h"
#include "model/search/keys.h"

struct run {
    const struct search_call *call;
    struct view *view;
    struct search_request request;
    struct search_results results;
    struct doc_meter meter;
    struct search_source source;
    struct buf terms;
    struct search_scratch scratch; /* of search_extract */
    struct search_keys changed;    /* keys that are read from the store, whatever the index says */
    struct mem_arena rows;         /* of the open document, if the store has no room for them */
    bool is_past;
    u64 valid_until_us;             /* of the share; 0: not cached */
    u64 candidates, candidates_max; /* of an index; a maximum of 0: any number */
    struct buf next_cursor;
};

struct key_walker { /* through the partition's keys, by `from` if they lie in key order */
    u64 position;
    struct buf from;
    struct buf
        after_readable; /* with key rules: the successor of the last key that the rules allow */
};

/* For a user with key rules, only the matches count: the other keys are secret. */
static inline bool run_is_too_broad(const struct run *r)
{
    return r->candidates_max &&
           (r->call->rights.len ? r->results.total : r->candidates + r->changed.count) >
               r->candidates_max;
}

/* Each adds all matches to the results. False: the index was replaced meanwhile. */
bool run_use_index(struct run *r, struct search_indexes *x, struct local_index *l);
void run_scan(struct run *r);
void run_named_keys(struct run *r); /* the keys of INKEYS */
/* Adds the matches among the next rows. False: the partition has no more, or the run has failed. */
bool run_walk(struct run *r, struct key_walker *walker, u64 rows);
void key_walker_done(struct key_walker *walker);
/* For a request with a cursor. `l` is a usable index, or NULL. Returns an error, or NULL. */
const char *run_page(struct run *r, struct search_indexes *x, struct local_index *l);
void run_complete_row(void *run); /* for search_results_encode */
/* From here on, entries are applied whenever the request is suspended. */
void run_let_writes_go_on(struct run *r);
