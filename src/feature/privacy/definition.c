/* See definition.h. */
#include "feature/privacy/definition.h"

#include "frontend/redis/dispatch.h"
#include "security/privacy/laplace.h"

bool dataset_copy_parse(struct job *job, str text, struct dataset_copy *d)
{
    struct problem problem;
    str *options;

    d->text = str_copy(text);
    if (!words_decode(d->text, &options, &d->option_count))
        return job_fail(job, "ERR the definition of the data set is malformed");
    d->options = options;
    if (!dataset_parse(d->options, d->option_count, &d->dataset, &problem))
        return job_fail(job, "ERR %s", problem.text);
    return true;
}

bool dataset_copy_find(struct catalogue_request *r, str name, struct dataset_copy *d)
{
    const struct core *map = job_map(&r->job);
    const struct core_definition *found =
        map ? core_definition_named(map, r->keyspace, CORE_DATASET, name) : NULL;

    if (!found) return job_fail(&r->job, "ERR there is no data set '%.*s'", SHOWN(name));
    d->name = name;
    d->generation = found->made;
    d->changed = found->changed;
    return dataset_copy_parse(&r->job, found->text, d);
}

static bool has_field(const struct dataset *set, const struct search_schema *schema, str name,
                      struct problem *problem)
{
    return search_field_named(schema, name) ||
           problem_set(problem, "ERR the index '%.*s' has no field '%.*s'", SHOWN(set->index),
                       SHOWN(name));
}

str dataset_unit_source(const struct dataset_copy *d)
{
    const struct search_field *f = search_field_named(d->schema, d->dataset.unit);

    return f ? f->place.identifier : d->dataset.unit;
}

struct search_schema *dataset_schema_new(const struct dataset *set, const struct core *map,
                                         u32 keyspace, struct problem *problem)
{
    const struct core_definition *index = core_index_named(map, keyspace, set->index);
    struct search_schema *schema = index ? search_schema_new(index->text, problem) : NULL;

    if (!index) (void)problem_set(problem, "ERR %.*s: no such index", SHOWN(set->index));
    if (!schema) return NULL;
    bool ok = str_equal(set->unit, STR("__key")) || has_field(set, schema, set->unit, problem);
    for (u32 i = 0; ok && i < set->bounds_count; i++)
        ok = has_field(set, schema, set->bounds[i].field, problem);
    for (u32 i = 0; ok && i < set->groups_count; i++)
        ok = has_field(set, schema, set->groups[i].field, problem);
    if (ok) return schema;
    search_schema_unref(schema);
    return NULL;
}

bool dataset_copy_index(struct catalogue_request *r, struct dataset_copy *d)
{
    struct problem problem = {0};

    d->schema = dataset_schema_new(&d->dataset, job_map(&r->job), r->keyspace, &problem);
    return d->schema || job_fail(&r->job, "%s", problem.text);
}

void dataset_copy_done(struct dataset_copy *d)
{
    search_schema_unref(d->schema);
    mem_free(d->options);
    str_free(&d->text);
}

bool dataset_read_budget(struct catalogue_request *r, const struct dataset_copy *d,
                         struct budget *out, u64 *own)
{
    u64 state = BUDGET_LOCKED;
    u64 *const members[] = {&state, &out->total, &out->per_user, &out->spent, &out->queries, own};
    struct commands list = {0};
    i64 number;
    str rest;

    COMMANDS_ADD(&list, STR("Q.DATASET"), STR("LEDGER"), d->name, NUMBER_STR(d->generation),
                 r->user);
    if (!job_send(&r->job, r->keyspace, &list)) return false;
    if (!resp_take_number(r->job.replies, '*', &number, &rest))
        return job_reply_is_malformed(&r->job);
    for (u32 i = 0; i < ARRAY_LEN(members); i++) {
        if (!resp_take_number(rest, ':', &number, &rest)) return job_reply_is_malformed(&r->job);
        *members[i] = (u64)number;
    }
    out->state = (enum budget_state)state;
    return true;
}

static u64 rest_of(u64 limit, u64 spent) { return limit - u64_min(limit, spent); }

void dataset_reply(struct resp_writer *w, const struct dataset_copy *d, const struct budget *b,
                   u64 own)
{
    u64 remaining = b->state == BUDGET_OPEN ? rest_of(b->total, b->spent) : 0;
    const struct {
        const char *name;
        u64 value;
    } epsilons[] = {{"epsilon", b->total},
                    {"spent", b->spent},
                    {"remaining", remaining},
                    {"per-user", b->per_user},
                    {"user-spent", own},
                    {"user-remaining",
                     b->per_user ? u64_min(remaining, rest_of(b->per_user, own)) : remaining}};

    resp_map(w, 4 + ARRAY_LEN(epsilons));
    resp_bulk_text(w, "name");
    resp_bulk(w, d->name);
    resp_bulk_text(w, "state");
    resp_bulk_text(w, budget_state_name(b));
    for (u32 i = 0; i < ARRAY_LEN(epsilons); i++) {
        resp_bulk_text(w, epsilons[i].name);
        resp_bulk_text(w, epsilon_print(epsilons[i].value).at);
    }
    resp_bulk_text(w, "queries");
    resp_integer(w, (i64)b->queries);
    resp_bulk_text(w, "options");
    resp_array(w, d->option_count);
    for (u32 i = 0; i < d->option_count; i++) resp_bulk(w, d->options[i]);
}

bool dataset_keyspace_has_own_keys(struct call *call)
{
    const struct core *map = routes_map(call->door->routes);
    u32 keyspace = call->client->keyspace->id;

    if (!map || (!core_origin_of(map, keyspace) && !core_view_of(map, keyspace))) return true;
    resp_error(&call->w, "ERR a view or a cache cannot have a data set");
    return false;
}

void dataset_request_start(struct call *call, bool (*serve)(struct catalogue_request *r))
{
    if (!catalogue_check_keyspace(call, "a data set needs") ||
        !catalogue_check_size(call, "a definition or a query"))
        return;
    struct catalogue_request *r = catalogue_request_start(call, serve);
    if (call->argc > 3) words_encode(call->argv + 3, call->argc - 3, &r->text);
}
