/* Q.DATASET: the commands of a data set's owner. They are no subcommands of Q.DP, so that the rule
 * +q.dp gives an analyst nothing else. */
#include "feature/privacy/definition.h"

#include "base/options.h"
#include "feature/catalogue/propose.h"
#include "feature/privacy/feature.h"
#include "frontend/redis/dispatch.h"
#include "security/privacy/laplace.h"

#define MAP_POLL (5 * NANOS_MS)
#define UNSET    ((u64)INT64_MAX)

/* ---- Budgets ---- */

struct grant {
    u64 total, per_user; /* or UNSET */
};

static void put_option(str option, struct buf *out)
{
    struct buf respelled = {0};

    option_respell(&dataset_options, option, &respelled);
    words_encode((str[]){buf_str(&respelled)}, 1, out);
    buf_done(&respelled);
}

/* Takes epsilon= and per-user= from the request's options, and appends the others to `rest`. */
static bool parse_grant(struct catalogue_request *r, struct grant *out, struct buf *rest)
{
    str options = buf_str(&r->text), whole, value;

    *out = (struct grant){UNSET, UNSET};
    while (resp_take_bulk(&options, &whole, &value)) {
        u64 *to = str_take_prefix(&value, STR("epsilon="))    ? &out->total
                  : str_take_prefix(&value, STR("per-user=")) ? &out->per_user
                                                              : NULL;
        if (!to)
            put_option(value, rest);
        else if (*to != UNSET || !epsilon_parse(value, to))
            return job_fail(&r->job,
                            "ERR epsilon= and per-user= are given once, as 0 or " EPSILON_FORM);
    }
    return out->total != UNSET || job_fail(&r->job, "ERR the budget needs epsilon=");
}

static bool send_grant(struct catalogue_request *r, u64 generation, struct grant grant)
{
    struct commands list = {0};

    COMMANDS_ADD(&list, STR("Q.DATASET"), STR("GRANT"), r->name, NUMBER_STR(generation),
                 NUMBER_STR(grant.total), NUMBER_STR(grant.per_user));
    return job_send(&r->job, r->keyspace, &list);
}

/* ---- CREATE name option... ---- */

/* Returns 0 if this node's map does not get the definition in time. */
static u64 await_generation(struct catalogue_request *r, u64 after_epoch)
{
    nanos deadline = job_now(&r->job) + r->job.door->config->request_timeout;

    do {
        const struct core *map = job_map(&r->job);
        const struct core_definition *d =
            map ? core_definition_named(map, r->keyspace, CORE_DATASET, r->name) : NULL;
        if (d && d->made > after_epoch) return d->made;
    } while (job_now(&r->job) < deadline && job_sleep(&r->job, MAP_POLL));
    return 0;
}

/* An existing data set is an error even with the same options. Otherwise a set-up script would give
 * a restored data set its whole budget again. */
static bool create(struct catalogue_request *r, str text, struct grant grant)
{
    const struct catalogue_change change = {.keyspace = r->keyspace,
                                            .kind = CORE_DATASET,
                                            .name = r->name,
                                            .owner = r->user.len ? r->user : STR("default"),
                                            .text = text};
    u64 epoch = core_cluster(job_map(&r->job))->epoch;

    if (!r->name.len || r->name.len > CORE_TEXT_BYTES_MAX)
        return job_fail(&r->job, "ERR a name has 1 to %d bytes", CORE_TEXT_BYTES_MAX);
    if (!catalogue_propose(&r->job, &change)) return false;
    u64 generation = await_generation(r, epoch);
    return (generation && send_grant(r, generation, grant)) ||
           job_fail(&r->job, "UNKNOWN the data set exists, but may be locked; set its budget with "
                             "`quorate dp set`");
}

/* The index can be replaced, so the definition records which part of a document names the person. */
static bool add_unit_source(struct catalogue_request *r, const struct dataset_copy *d,
                            struct buf *text)
{
    str source = dataset_unit_source(d);
    struct buf option = {0};

    if (d->dataset.unit_source.len) return job_fail(&r->job, "ERR the index sets unit-source=");
    if (str_equal(source, d->dataset.unit)) return true;
    buf_append_text(&option, "unit-source=");
    buf_append_str(&option, source);
    words_encode((str[]){buf_str(&option)}, 1, text);
    buf_done(&option);
    return true;
}

static bool serve_create(struct catalogue_request *r)
{
    struct dataset_copy d = {0};
    struct buf text = {0};
    struct grant grant;
    bool ok = parse_grant(r, &grant, &text) && dataset_copy_parse(&r->job, buf_str(&text), &d) &&
              dataset_copy_index(r, &d) && add_unit_source(r, &d, &text) &&
              create(r, buf_str(&text), grant);

    dataset_copy_done(&d);
    buf_done(&text);
    return ok;
}

void door_q_dataset_create(struct call *call)
{
    if (dataset_keyspace_has_own_keys(call)) dataset_request_start(call, serve_create);
}

/* ---- SET name epsilon=TOTAL [per-user=SHARE] ---- */

static bool serve_set(struct catalogue_request *r)
{
    struct dataset_copy d = {0};
    struct buf others = {0};
    struct grant grant;
    bool ok = parse_grant(r, &grant, &others) &&
              (!others.len || job_fail(&r->job, "ERR only epsilon= and per-user= can change")) &&
              dataset_copy_find(r, r->name, &d) && send_grant(r, d.generation, grant);

    dataset_copy_done(&d);
    buf_done(&others);
    return ok;
}

void door_q_dataset_set(struct call *call) { dataset_request_start(call, serve_set); }

/* ---- DROP name ---- */

/* The budget closes first, so a node with an older map answers no more queries. */
static bool serve_drop(struct catalogue_request *r)
{
    const struct core_definition *d = core_definition_named(job_map(&r->job), r->keyspace,
                                                            CORE_DATASET, r->name);
    struct commands list = {0};

    if (!d) return job_fail(&r->job, "ERR there is no data set '%.*s'", SHOWN(r->name));
    const struct catalogue_change change = {.removes = true,
                                            .keyspace = r->keyspace,
                                            .kind = CORE_DATASET,
                                            .name = r->name,
                                            .epoch = d->changed};
    COMMANDS_ADD(&list, STR("Q.DATASET"), STR("CLOSE"), r->name, NUMBER_STR(d->made));
    return job_send(&r->job, r->keyspace, &list) && catalogue_propose(&r->job, &change);
}

void door_q_dataset_drop(struct call *call) { dataset_request_start(call, serve_drop); }

/* ---- LIST ---- */

static bool put_dataset(struct catalogue_request *r, str name)
{
    struct dataset_copy d = {0};
    struct budget budget = {0};
    u64 own = 0;
    bool ok = dataset_copy_find(r, name, &d) && dataset_read_budget(r, &d, &budget, &own);

    if (ok) dataset_reply(&r->w, &d, &budget, own);
    dataset_copy_done(&d);
    return ok;
}

static bool serve_list(struct catalogue_request *r)
{
    u32 count, listed = 0;
    const struct core_definition *const *all = core_definitions(job_map(&r->job), r->keyspace,
                                                                &count);
    str whole, name;

    for (u32 i = 0; i < count; i++) {
        if (all[i]->kind != CORE_DATASET) continue;
        name = core_str(&all[i]->name);
        words_encode(&name, 1, &r->text);
        listed++;
    }
    resp_array(&r->w, listed);
    for (str names = buf_str(&r->text); resp_take_bulk(&names, &whole, &name);)
        if (!put_dataset(r, name)) return false;
    return true;
}

void door_q_dataset_list(struct call *call) { dataset_request_start(call, serve_list); }

/* ---- Q.DP BUDGET name ---- */

static bool serve_budget(struct catalogue_request *r) { return put_dataset(r, r->name); }

void door_q_dp_budget(struct call *call) { dataset_request_start(call, serve_budget); }
