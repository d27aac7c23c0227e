/* A request in one partition, between run.c and matches.c. */
#pragma once

#include "model/search/indexes_internal.h"

struct key_list {
    str *at;
    u32 count, cap;
    struct mem_arena bytes;
};

struct run {
    const struct search_call *call;
    struct view *view;
    struct search_request request;
    struct search_results results;
    struct doc_meter meter;
    struct search_source source;
    struct buf terms;
    struct search_scratch scratch; /* of search_extract */
    struct key_list
        changed;           /* sorted: keys that are read from the store, whatever the index says */
    struct mem_arena rows; /* of the open document, if the store has no room for them */
    bool is_past;
    u64 valid_until_us; /* of the share; 0: it is not cached */
};

/* Each adds all matches to the results. False: the index was replaced meanwhile. */
bool run_use_index(struct run *r, struct search_indexes *x, struct local_index *l);
void run_scan(struct run *r);
void run_complete_row(void *run); /* for search_results_encode */
void key_list_done(struct key_list *keys);
