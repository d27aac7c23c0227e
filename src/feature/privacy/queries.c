/* Q.DP COUNT and Q.DP SUM. A job checks the query, commits its charge, adds up the bounded rows of
 * all partitions, adds noise once, and waits for the data set's delay. Exact totals never leave the
 * job, and the analyst's key rules do not apply to its scan. */
#include "feature/privacy/privacy.h"

#include "base/mutant.h"
#include "feature/privacy/definition.h"
#include "feature/privacy/feature.h"
#include "frontend/redis/dispatch.h"
#include "frontend/redis/gather.h"
#include "model/search/request.h"
#include "security/privacy/contributions.h"

#define PAGE_ROWS_MIN 2048
#define SCANS_MAX     4   /* of a node at a time; each holds a few pages */
#define QUERIES_MAX   256 /* of a node; a query outlives its connection */

_Static_assert(PAGE_ROWS_MIN >= DATASET_ROWS_MAX, "a page settles at least one unit");

struct query {
    struct catalogue_request *request;
    struct dataset_copy set;
    str text, id;
    u64 epsilon;
    const struct dataset_bounds *summed; /* NULL: a count */
    const struct dataset_groups *groups; /* NULL: one total */
    u8 digest[QUERY_DIGEST_BYTES];
    struct csprng random;
    struct buf answer;   /* an i64 for each group */
    struct list waiting; /* for a place among the node's scans */
};

static u32 group_count(const struct query *q) { return q->groups ? q->groups->count : 1; }
static str summed_field(const struct query *q) { return q->summed ? q->summed->field : STR(""); }
static str group_field(const struct query *q) { return q->groups ? q->groups->field : STR(""); }

/* ---- Everything that can be refused without the data ---- */

static str without_at(str field)
{
    return str_begins(field, STR("@")) ? str_from(field.at + 1, field.len - 1) : field;
}

static bool take_option(struct query *q, struct search_words *w)
{
    str value;

    if (!q->epsilon && words_take(w, "epsilon"))
        return (words_next(w, "EPSILON", &value) && epsilon_parse(value, &q->epsilon) &&
                q->epsilon) ||
               problem_set(w->error, "ERR EPSILON needs " EPSILON_FORM);
    if (!q->id.len && words_take(w, "id"))
        return (words_next(w, "ID", &q->id) && q->id.len && q->id.len <= BUDGET_ID_BYTES_MAX) ||
               problem_set(w->error, "ERR an ID has 1 to %d bytes", BUDGET_ID_BYTES_MAX);
    if (q->groups || !words_take(w, "groupby")) return problem_set(w->error, "ERR syntax error");
    if (!words_next(w, "GROUPBY", &value)) return false;
    q->groups = dataset_groups_of(&q->set.dataset, without_at(value));
    return q->groups ||
           problem_set(w->error, "ERR the data set lists no groups of '%.*s'", SHOWN(value));
}

static bool parse(struct query *q, struct search_words *w, bool is_sum)
{
    struct search_request request;
    str field;

    if (!words_next(w, "the command", &q->text)) return false;
    if (is_sum) {
        if (!words_next(w, "SUM", &field)) return false;
        q->summed = dataset_bounds_of(&q->set.dataset, without_at(field));
        if (!q->summed)
            return problem_set(w->error, "ERR the data set has no bounds of '%.*s'", SHOWN(field));
    }
    while (words_left(w))
        if (!take_option(q, w)) return false;
    if (!q->epsilon) return problem_set(w->error, "ERR a query needs EPSILON");
    const str args[] = {q->text, STR("DIALECT"), STR("2")};
    bool is_valid = search_request_parse(&request, FT_SEARCH, q->set.schema, args, ARRAY_LEN(args),
                                         w->error);
    search_request_done(&request);
    return is_valid;
}

/* With another unit, the row limit would no longer bound a person's rows. */
static bool has_same_unit(const struct query *q)
{
    const struct dataset *set = &q->set.dataset;
    str source = set->unit_source.len ? set->unit_source : set->unit;

    return str_equal(source, dataset_unit_source(&q->set)) ||
           job_fail(&q->request->job, "ERR the index '%.*s' no longer reads '%.*s' as the unit",
                    SHOWN(set->index), SHOWN(source));
}

static void identify(struct query *q)
{
    const str parts[] = {q->text, summed_field(q), group_field(q), NUMBER_STR(q->epsilon)};
    struct buf text = {0};

    words_encode(parts, ARRAY_LEN(parts), &text);
    query_digest(buf_str(&text), q->digest);
    buf_done(&text);
}

/* ---- The budget ---- */

/* A bulk string becomes the answer. */
static bool ask_budget(struct query *q, struct commands *list)
{
    struct job *job = &q->request->job;
    str whole, values;

    if (!job_send(job, q->request->keyspace, list)) return false;
    buf_clear(&q->answer);
    if (str_begins(job->replies, STR("$-1"))) return true;
    str rest = job->replies;
    if (!resp_take_bulk(&rest, &whole, &values) || values.len != group_count(q) * sizeof(i64))
        return job_reply_is_malformed(job);
    buf_append_str(&q->answer, values);
    return true;
}

/* The retry of an answered query gets its answer here. */
static bool charge(struct query *q)
{
    struct catalogue_request *r = q->request;
    struct commands list = {0};

    COMMANDS_ADD(&list, STR("Q.DATASET"), STR("CHARGE"), r->name, NUMBER_STR(q->set.generation),
                 r->user, q->id, str_from(q->digest, sizeof q->digest), NUMBER_STR(q->epsilon),
                 NUMBER_STR(group_count(q)), NUMBER_STR(redis_private_bytes_max(r->job.door)));
    if (ask_budget(q, &list)) return true;
    privacy_of(r->job.door)->refusals += job_error_is(&r->job, "BUDGET");
    return r->job.is_cancelled &&
           job_fail(&r->job, "UNKNOWN the node is stopping, and may have charged the query");
}

/* After the charge, no error may claim that nothing was done. */
static bool fail_after_charge(struct query *q)
{
    struct job *job = &q->request->job;
    int name_len = (int)strcspn(job->error, " ");

    if (job_error_is(job, "BUDGET") || job_error_is(job, "TRYAGAIN this user")) return false;
    return job_fail(job, "UNKNOWN the query was charged, and then failed with %.*s; a retry %s",
                    name_len, job->error, q->id.len ? "with this ID is free" : "is charged again");
}

static bool settle(struct query *q)
{
    struct catalogue_request *r = q->request;
    struct commands list = {0};

    COMMANDS_ADD(&list, STR("Q.DATASET"), STR("SETTLE"), r->name, NUMBER_STR(q->set.generation),
                 r->user, q->id, str_from(q->digest, sizeof q->digest), buf_str(&q->answer));
    return ask_budget(q, &list) && (q->answer.len || job_reply_is_malformed(&r->job));
}

/* ---- The data ---- */

bool redis_dataset_take_page(struct gather_result *g, u64 part, str reply)
{
    struct buf merged = {0};
    str whole, page;

    (void)part;
    g->too_big = !resp_take_bulk(&reply, &whole, &page) ||
                 !contribution_pages_merge(buf_str(&g->items), page, &merged);
    buf_done(&g->items);
    g->items = merged;
    return !g->too_big;
}

/* A malformed page makes the result empty, which is malformed too. */
void redis_dataset_give_page(struct gather_result *g, struct resp_writer *w)
{
    resp_bulk(w, buf_str(&g->items));
}

static bool add_page(struct query *q, str key, struct contribution_totals *totals)
{
    struct job *job = &q->request->job;
    u64 capacity = u64_min(u64_max(job->door->config->value_bytes_max / 128, PAGE_ROWS_MIN),
                           CONTRIBUTION_PAGE_MAX);
    struct commands list = {0};
    u8 from[sizeof(u64)];
    str whole, page;

    put_u64(from, totals->from);
    COMMANDS_ADD(&list, STR("Q.DATASET"), STR("SCAN"), q->set.schema->definition, q->text, key,
                 NUMBER_STR(capacity), str_from(from, sizeof from), q->set.dataset.unit,
                 summed_field(q), NUMBER_STR(q->summed ? q->summed->low : 0),
                 NUMBER_STR(q->summed ? q->summed->high : 0), group_field(q),
                 q->groups ? q->groups->names : STR(""));
    if (!job_send(job, q->request->keyspace, &list)) return false;
    str rest = job->replies;
    return (resp_take_bulk(&rest, &whole, &page) && contribution_totals_add(totals, page)) ||
           job_reply_is_malformed(job);
}

static bool compute(struct query *q)
{
    struct contribution_totals totals = {
        .rows_max = q->set.dataset.rows_max,
        .group_count = group_count(q),
        .groups = mem_zalloc_array(group_count(q), sizeof(dp_total))};
    u64 sensitivity = dataset_sensitivity(&q->set.dataset, q->summed);
    bool ok = true;

    for (u32 i = 0; i < ARRAY_LEN(q->random.seed); i++)
        q->random.seed[i] = env_random(q->request->job.door->env);
    const u64 key[] = {csprng_next(&q->random), csprng_next(&q->random)};
    while (ok && !totals.is_complete) ok = add_page(q, str_from(key, sizeof key), &totals);
    /* An empty exchange frees the last page. */
    ok = ok && job_send(&q->request->job, q->request->keyspace, &(struct commands){0});
    for (u32 i = 0; ok && i < totals.group_count; i++)
        buf_append_u64(&q->answer,
                       (u64)laplace_release(&q->random, totals.groups[i], sensitivity, q->epsilon));
    mem_free(totals.groups);
    return ok;
}

/* A query waits for a place. A refusal would show how long other scans take. */
static bool begin_scan(struct query *q)
{
    struct job *job = &q->request->job;
    struct private_scans *scans = &privacy_of(job->door)->scans;

    list_init(&q->waiting);
    if (!scans->running) list_init(&scans->waiting);
    if (scans->running < SCANS_MAX) {
        scans->running++;
        return true;
    }
    list_push(&scans->waiting, &q->waiting);
    while (!list_is_empty(&q->waiting) && job_sleep(job, NANOS_NEVER)) {
    }
    bool has_place = list_is_empty(&q->waiting);
    if (!has_place) list_remove(&q->waiting);
    return has_place;
}

/* The place passes to the query that has waited longest. */
static void end_scan(struct query *q)
{
    struct private_scans *scans = &privacy_of(q->request->job.door)->scans;
    struct list *next = list_first(&scans->waiting);

    if (!next) {
        scans->running--;
        return;
    }
    list_remove(next);
    job_wake(&CONTAINER_OF(next, struct query, waiting)->request->job);
}

/* The time of a scan depends on the data, so the job goes on only at a multiple of the delay. */
static bool await_delay(struct query *q, nanos began)
{
    struct job *job = &q->request->job;
    nanos elapsed = env_mono(job->door->env) - began, delay = q->set.dataset.delay;
    nanos until = began + (elapsed / delay + 1) * delay;

    privacy_of(job->door)->overruns += elapsed >= delay;
    while (job_now(job) < until)
        if (!job_sleep(job, until - job_now(job))) return false;
    return true;
}

/* The answer is stored after the delay, or retries could time the scan. */
static bool answer(struct query *q)
{
    nanos began = job_now(&q->request->job);

    if (!begin_scan(q)) return fail_after_charge(q);
    bool ok = compute(q);
    end_scan(q);
    ok &= await_delay(q, began);
    return (ok && (!q->id.len || MUTANT(answer_not_stored) || settle(q))) || fail_after_charge(q);
}

/* A query leaves only at a multiple of its delay, so this refusal shows no more than the replies do. */
static bool charge_and_answer(struct query *q)
{
    struct job *job = &q->request->job;
    u32 *queries = &privacy_of(job->door)->scans.queries;

    if (*queries == QUERIES_MAX)
        return job_fail(job,
                        "TRYAGAIN this node has %d private queries under way; nothing was charged",
                        QUERIES_MAX);
    ++*queries;
    bool ok = charge(q) && (q->answer.len || answer(q));
    --*queries;
    return ok;
}

/* ---- The commands ---- */

static void reply(const struct query *q, struct resp_writer *w)
{
    struct reader values = reader_of(buf_str(&q->answer));
    str names = q->groups ? q->groups->names : STR("");

    if (q->groups) resp_map(w, q->groups->count);
    while (reader_left(&values)) {
        if (q->groups) resp_bulk(w, dataset_next_group(&names));
        resp_integer(w, (i64)reader_u64(&values));
    }
}

static bool serve(struct catalogue_request *r, bool is_sum)
{
    struct query q = {.request = r, .id = STR("")};
    struct problem error = {0};
    str *args;
    u32 count;
    bool is_whole = words_decode(buf_str(&r->text), &args, &count);

    assert(is_whole);
    struct search_words w = {args, args + count, &error};
    bool ok = dataset_copy_find(r, r->name, &q.set) && dataset_copy_index(r, &q.set) &&
              has_same_unit(&q) && (parse(&q, &w, is_sum) || job_fail(&r->job, "%s", error.text));
    if (ok) identify(&q);
    ok = ok && charge_and_answer(&q);
    if (ok) reply(&q, &r->w);
    privacy_of(r->job.door)->answers += ok;
    csprng_done(&q.random);
    buf_done(&q.answer);
    dataset_copy_done(&q.set);
    mem_free(args);
    return ok;
}

static bool serve_count(struct catalogue_request *r) { return serve(r, false); }
static bool serve_sum(struct catalogue_request *r) { return serve(r, true); }

void door_q_dp_count(struct call *call)
{
    if (dataset_keyspace_has_own_keys(call)) dataset_request_start(call, serve_count);
}

void door_q_dp_sum(struct call *call)
{
    if (dataset_keyspace_has_own_keys(call)) dataset_request_start(call, serve_sum);
}
