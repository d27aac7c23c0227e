#include "cli/chaos/invariants.h"

#include "cli/sql/statement.h"
#include "runtime/env/env_real.h"

#include <stdlib.h>

#define STATEMENT_TIMEOUT (300 * NANOS_SEC)
#define RESULT_BYTES_MAX  (64 * KIB)

enum { PAUSE_MS = 500 };

void chaos_invariants_init(struct chaos_invariants *v, const struct chaos_control *c,
                           const struct chaos_options *o)
{
    *v = (struct chaos_invariants){.options = o};
    v->nodes.count = (u32)u64_min(c->node_count, ARRAY_LEN(v->nodes.at));
    for (u32 i = 0; i < v->nodes.count; i++) v->nodes.at[i] = c->nodes[i].redis;
}

static bool run_statement(struct chaos_invariants *v, const struct chaos_invariant *x,
                          struct json *out, struct problem *error)
{
    const struct sql_request request = {.text = str_of(x->statement),
                                        .format = SQL_FORMAT_JSON,
                                        .client = {.nodes = &v->nodes,
                                                   .keyspace = x->keyspace,
                                                   .uses_process_login = true,
                                                   .deadline = env_real_mono() + STATEMENT_TIMEOUT,
                                                   .is_cancelled = &v->is_stopping}};
    struct sql_spool spool = {.bytes_max = RESULT_BYTES_MAX};
    struct buf text = {0};
    bool ok = sql_run(&request, &spool, error) &&
              sql_spool_read(&spool, RESULT_BYTES_MAX, &text, error) &&
              (json_parse(out, buf_str(&text)) == OK ||
               problem_set_code(error, "SQL", "%s", out->problem));

    buf_done(&text);
    sql_spool_done(&spool);
    return ok;
}

/* As in a WHERE clause, 0 and NULL are false. */
static bool take_truth(const struct json *j, bool *is_true, struct problem *error)
{
    u32 rows = json_get(j, 0, "rows"), row = json_each(j, rows, 0);
    u32 value = row ? json_each(j, row, 0) : 0;
    char number[64];

    if (json_count(j, rows) != 1 || json_count(j, row) != 1 ||
        (j->items[value].type != JSON_NUMBER && j->items[value].type != JSON_NULL))
        return problem_set_code(error, "SQL", "the result must be one row with one truth value");
    (void)snprintf(number, sizeof number, "%.*s", STR_ARG(json_str(j, value)));
    *is_true = strtod(number, NULL) != 0;
    return true;
}

/* The statement or the data has caused the error, and no fault. */
static bool is_statement_error(const struct problem *error)
{
    return strcmp(error->code, "SQL") == 0 || strcmp(error->code, "TOOBIG") == 0;
}

/* False: the evaluation is skipped. */
static bool evaluate(struct chaos_invariants *v, u32 index)
{
    const struct chaos_invariant *x = &v->options->invariants[index];
    struct chaos_invariant_result *result = &v->results[index];
    struct problem error = {0};
    struct json j = {0};
    bool is_true = false;
    bool ok = run_statement(v, x, &j, &error) && take_truth(&j, &is_true, &error);

    if (ok) {
        result->held += is_true;
        result->is_violated = !is_true;
        (void)snprintf(result->snapshot, sizeof result->snapshot, "%.*s",
                       STR_ARG(json_get_str(&j, 0, "snapshot")));
    } else if (!v->is_stopping && is_statement_error(&error)) {
        if (!v->error[0])
            (void)snprintf(v->error, sizeof v->error, "--invariant %u: %s", index + 1, error.text);
        ok = true;
    } else if (!v->is_stopping) {
        result->skipped++;
        (void)snprintf(v->problem, sizeof v->problem, "--invariant %u: %s", index + 1,
                       strcmp(error.code, "NOHISTORY") == 0
                           ? "the keyspace has no snapshot to read; give it a history with "
                             "quorate ks set KEYSPACE history=10m"
                           : error.text);
    }
    json_done(&j);
    return ok;
}

/* Each check begins at another node. */
static void rotate_nodes(struct redis_nodes *nodes)
{
    struct http_place first = nodes->at[0];

    memmove(nodes->at, nodes->at + 1, (nodes->count - 1) * sizeof first);
    nodes->at[nodes->count - 1] = first;
}

bool chaos_invariants_check(struct chaos_invariants *v)
{
    bool is_complete = true;

    rotate_nodes(&v->nodes);
    for (u32 i = 0; i < v->options->invariant_count; i++)
        if (!v->results[i].is_violated) is_complete &= evaluate(v, i);
    return is_complete;
}

const struct chaos_invariant *chaos_invariants_violated(const struct chaos_invariants *v)
{
    for (u32 i = 0; i < v->options->invariant_count; i++)
        if (v->results[i].is_violated) return &v->options->invariants[i];
    return NULL;
}

static void *watch(void *context)
{
    struct chaos_invariants *v = context;

    while (!v->is_stopping) {
        u32 round = ++v->rounds_begun;
        if (chaos_invariants_check(v)) v->last_complete_round = round;
        tool_sleep_ms(NULL, PAUSE_MS);
    }
    return NULL;
}

void chaos_invariants_watch(struct chaos_invariants *v)
{
    v->is_watching = v->options->invariant_count > 0;
    if (v->is_watching && pthread_create(&v->thread, NULL, watch, v))
        panic("cannot start a thread; see ulimit -u");
}

void chaos_invariants_stop(struct chaos_invariants *v)
{
    if (!v->is_watching) return;
    v->is_stopping = true;
    (void)pthread_join(v->thread, NULL);
    v->is_watching = false;
    v->is_stopping = false;
}
