/* The rows of a request on their way through its steps.
 *
 *   a partition          search_results_add for each match, then search_results_encode
 *   the receiving node   search_results_merge for each partition, then search_results_finish
 *
 *   share   fmt:u8 = 1 | columns:u32 | total:u64 | search_stats | rows, each with all columns; or groups */
#pragma once

#include "model/search/groups.h"

#define SEARCH_TOTAL_UNKNOWN UINT64_MAX /* only of FT.INFO, which replies -1 */

struct search_stats { /* of one index, summed over partitions */
    u64 partitions;
    u64 building, over_limit; /* partitions that scan, and why */
    u64 invalid, postings, bytes, cache_hits;
};

struct search_row {
    size_t bytes;
    struct search_value values[]; /* their strings follow */
};

struct search_results {
    const struct search_request *request;
    const struct search_step *barrier; /* the step that takes rows now */
    size_t bytes_max;
    u64 total; /* rows that reached it */
    struct search_stats stats;

    struct search_row **rows;
    u32 count, cap;
    size_t bytes;
    const struct search_row *last_kept; /* a row that sorts after this one is not needed */
    struct search_groups groups;

    struct search_value *row; /* being made: one value for each column */
    struct search_scratch scratch;
    bool is_too_big;
    struct doc_meter *meter, own_meter; /* a partition replaces its own by one that yields */
};

void search_results_init(struct search_results *r, const struct search_request *request,
                         size_t bytes_max);
void search_results_done(struct search_results *r);

/* Takes r->row, with its columns loaded, and resets the scratch. */
void search_results_add(struct search_results *r);
/* `complete` loads the late columns of r->row. */
void search_results_encode(struct search_results *r, void (*complete)(void *context), void *context,
                           struct buf *out);
void search_share_set_stats(u8 *share, const struct search_stats *stats);

bool search_results_merge(struct search_results *r, str share); /* false: it is malformed */
/* Runs the remaining steps. Afterwards `rows` are those of the reply. */
void search_results_finish(struct search_results *r);

/* ---- reply.c ---- */

/* `name`: of the index. */
void search_reply(const struct search_results *r, str name, struct resp_writer *w);
bool search_reply_failure(const struct search_results *r, struct resp_writer *w); /* false: none */
