/* A data set as a job sees it: a copy of its definition and of its index's, from the catalogue. The
 * definition is its options (model/search/words.h), without the budget. */
#pragma once

#include "feature/catalogue/request.h"
#include "model/kv/redis/budgets.h"
#include "model/search/schema.h"
#include "security/privacy/dataset.h"

struct call;

struct dataset_copy { /* zero is empty */
    str name;         /* borrowed */
    str text;
    str *options;
    u32 option_count;
    u64 generation, changed;
    struct dataset dataset;
    struct search_schema *schema; /* after dataset_copy_index */
};

/* The schema of the data set's index. NULL: the index or a field is missing, and the problem is an
 * error reply. */
struct search_schema *dataset_schema_new(const struct dataset *set, const struct core *map,
                                         u32 keyspace, struct problem *problem);

/* A result of false sets the job's error. The copy has to be done either way. */
bool dataset_copy_parse(struct job *job, str text, struct dataset_copy *d);
bool dataset_copy_find(struct catalogue_request *r, str name, struct dataset_copy *d);
/* Also checks that the index has the fields that the data set names. */
bool dataset_copy_index(struct catalogue_request *r, struct dataset_copy *d);
void dataset_copy_done(struct dataset_copy *d);

/* `*own`: what the request's user has spent. */
bool dataset_read_budget(struct catalogue_request *r, const struct dataset_copy *d,
                         struct budget *out, u64 *own);
/* A map of the definition and the budget. */
void dataset_reply(struct resp_writer *w, const struct dataset_copy *d, const struct budget *b,
                   u64 own);

/* Starts a job whose `text` has the arguments after the name, as words. */
void dataset_request_start(struct call *call, bool (*serve)(struct catalogue_request *r));
/* False: the keyspace is a view or a cache, and an error is replied. */
bool dataset_keyspace_has_own_keys(struct call *call);
/* The hash field or JSON path from which the index reads the unit now. Needs dataset_copy_index. */
str dataset_unit_source(const struct dataset_copy *d);
