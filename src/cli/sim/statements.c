/* `quorate sql` reads the accounts of workload/snapshots.c while its clients transfer money. The
 * tables of keys and of the index must agree, and the balances must sum to 0. */
#include "cli/sim/programs.h"
#include "cli/sim/tool.h"
#include "cli/sql/statement.h"
#include "verify/sim/workload/table.h"

#define PAUSE_MEAN (200 * NANOS_MS)

struct statements {
    struct tool *tool;
    bool is_ending;
};

/* The join looks up each key again, after both scans. */
static const char statement[] =
    "SELECT (SELECT total(value) FROM hashes WHERE field = 'balance') = 0"
    " AND (SELECT total(balance) FROM accounts) = 0"
    " AND (SELECT total(balance) FROM accounts WHERE balance > 0) ="
    "     (SELECT total(-balance) FROM accounts WHERE balance < 0)"
    " AND (SELECT count(*) FROM keys) = (SELECT count(*) FROM accounts a WHERE balance ="
    "     (SELECT CAST(value AS INTEGER) FROM hashes h WHERE h.key = a.key)) AS holds";

/* A node may lack the index, and a wrong clock or a short history may refuse the timestamp. */
static bool is_expected(const struct problem *error)
{
    static const char *const names[] = {"LEVEL",    "NOHISTORY", "CLOCKUNSAFE", "NOQUORUM",
                                        "TRYAGAIN", "NOTREADY",  "UNREACHABLE", "CHANGED"};

    for (size_t i = 0; i < ARRAY_LEN(names); i++)
        if (strcmp(error->code, names[i]) == 0) return true;
    return strstr(error->text, "no such table: accounts") || strstr(error->text, "no such index");
}

static void run_statement(struct tool *t)
{
    const struct sql_request request = {
        .text = STR(statement), .format = SQL_FORMAT_CSV, .client = {.env = &t->env}};
    struct world *w = t->program.world;
    struct sql_spool result = {0};
    struct problem error = {0};
    bool ok = sql_run(&request, &result, &error);

    if (!t->program.is_cancelled)
        world_say(w, t->program.host, "a statement ends: %s %s", ok ? "OK" : error.code,
                  error.text);
    if (ok && !memchr(buf_bytes(&result.memory), '1', result.memory.len))
        world_violation(w, "sql: a statement has read no snapshot of the accounts");
    if (!ok && !is_expected(&error))
        world_violation(w, "sql: a statement fails with %s %s", error.code, error.text);
    sql_spool_done(&result);
}

static void run(struct program *p)
{
    struct tool *t = tool_of(p);
    const struct statements *s = t->shared;

    while (program_pause(p, PAUSE_MEAN) && !s->is_ending) {
        t->keyspace = reserved_keyspace_id(p->world, SNAPSHOTS_ACCOUNTS);
        if (t->keyspace) run_statement(t);
    }
}

static void *start(struct world *w)
{
    struct statements *s = mem_zalloc(sizeof *s);

    s->tool = tool_start(w, s, run);
    return s;
}

static const char *finish(void *state)
{
    struct statements *s = state;

    s->is_ending = true;
    return program_has_ended(&s->tool->program) ? NULL : "a statement";
}

static void destroy(void *state)
{
    tool_free(((struct statements *)state)->tool);
    mem_free(state);
}

const struct workload_programs statement_programs = {&workload_snapshots, start, finish, destroy};
