/* `quorate sql`: the options, and the output of one statement. */
#include "cli/client/who.h"
#include "cli/common/commands.h"
#include "cli/common/put_file.h"
#include "cli/common/values.h"
#include "cli/common/verb_redis.h"
#include "cli/sql/listener.h"
#include "model/core/core.h"
#include "runtime/env/env_real.h"
#include "server/self/address.h"

#include <errno.h>
#include <unistd.h>

struct sql_flags {
    bool csv, exact_csv, no_snapshot;
    const char *keyspace, *at, *timeout, *listen;
};

static const struct flag_table flag_table = FLAG_TABLE(
    struct sql_flags,
    FLAG_SWITCH("--csv", struct sql_flags, csv,
                "print the result as CSV, with a ' before each spreadsheet formula"),
    FLAG_SWITCH("--exact-csv", struct sql_flags, exact_csv,
                "print the result as CSV, and leave formulas as they are"),
    FLAG_SWITCH("--no-snapshot", struct sql_flags, no_snapshot,
                "read current values, which need no history but may be from different times"),
    FLAG_TEXT("--keyspace", "NAME", struct sql_flags, keyspace,
              "the keyspace to read (default: the user's home keyspace)"),
    FLAG_TEXT("--at", "TIME", struct sql_flags, at,
              "the time of the snapshot: -SECONDS ago, or Unix time (default: now)"),
    FLAG_TEXT("--timeout", "DURATION", struct sql_flags, timeout,
              "stop a statement after this time (default: none; 5m with --listen)"),
    FLAG_TEXT("--listen", "HOST:PORT", struct sql_flags, listen,
              "serve POST /query on this loopback address, with each caller's login"));

#define STATEMENT_BYTES_MAX MIB
#define PIECE_BYTES         (64 * KIB)
#define LISTENER_TIMEOUT    (300 * NANOS_SEC)
#define TIMEOUT_MAX         (365 * NANOS_SEC * 24 * 3600)

/* ---- Options ---- */

static const char *check_statement_options(const struct verb_call *call, nanos *timeout)
{
    const struct sql_flags *flags = call->flags;

    if (call->json && (flags->csv || flags->exact_csv))
        return "--csv and --json exclude each other";
    if (flags->at && flags->no_snapshot) return "--at and --no-snapshot exclude each other";
    if (flags->at && !sql_is_timestamp(flags->at))
        return "--at must be a timestamp, such as -60 (seconds ago) or 1766582400.25";
    if (flags->keyspace && strlen(flags->keyspace) > CORE_NAME_BYTES_MAX)
        return "--keyspace must be the name of a keyspace";
    if (flags->timeout &&
        (!value_duration(flags->timeout, timeout) || !*timeout || *timeout > TIMEOUT_MAX))
        return "--timeout must be a duration of at most 365d, such as 30s";
    return NULL;
}

static const char *check_listen_option(const struct verb_call *call, struct http_place *address)
{
    const struct sql_flags *flags = call->flags;

    if (!flags->listen) return call->word_count ? NULL : "STATEMENT is missing";
    if (call->word_count) return "--listen takes its statements from HTTP requests";
    if (!value_host_port(flags->listen, address->host, &address->port))
        return "--listen must be HOST:PORT, such as 127.0.0.1:8500";
    /* Passwords arrive without TLS, and a node on this host takes every caller for a local one. */
    return host_is_loopback(address->host)
               ? NULL
               : "--listen must be a loopback address, such as 127.0.0.1:8500; serve other hosts "
                 "through a proxy with TLS";
}

/* ---- One statement ---- */

static bool read_standard_input(struct buf *out, struct problem *error)
{
    for (size_t got = 1; got && out->len <= STATEMENT_BYTES_MAX; buf_extend(out, got))
        got = fread(buf_reserve(out, PIECE_BYTES), 1, PIECE_BYTES, stdin);
    if (ferror(stdin))
        return problem_set_code(error, "FAILED", "cannot read the statement: %s", strerror(errno));
    return out->len <= STATEMENT_BYTES_MAX ||
           problem_set_code(error, "TOOBIG", "the statement has more than %zu bytes",
                            STATEMENT_BYTES_MAX);
}

/* The filter of stdout (cli/common/output.h) would change a carriage return in a CSV field, so
 * only a terminal gets the result through that filter. */
static bool write_output(str bytes)
{
    if (isatty(STDOUT_FILENO))
        return fwrite(bytes.at, 1, bytes.len, stdout) == bytes.len && fflush(stdout) == 0;
    return write_whole(STDOUT_FILENO, bytes);
}

static bool print_result(struct sql_spool *result, struct problem *error)
{
    struct buf piece = {0};
    bool ok = true;

    while (ok && sql_spool_unread(result))
        ok = sql_spool_read(result, PIECE_BYTES, &piece, error) &&
             (write_output(buf_str(&piece)) ||
              problem_set_code(error, "FAILED", "cannot write the result: %s", strerror(errno)));
    buf_done(&piece);
    return ok;
}

static bool run_statement(struct sql_request request, const char *word, nanos timeout,
                          struct problem *error)
{
    struct sql_spool result = {0};
    struct buf input = {0};
    bool is_piped = strcmp(word, "-") == 0;

    who_ask();
    bool ok = !is_piped || read_standard_input(&input, error);
    request.text = is_piped ? buf_str(&input) : str_of(word);
    request.client.uses_process_login = true;
    request.client.deadline = timeout ? env_real_mono() + timeout : 0;
    ok = ok && sql_run(&request, &result, error) && print_result(&result, error);
    sql_spool_done(&result);
    buf_done(&input);
    return ok;
}

static int run(struct verb_call *call)
{
    const struct sql_flags *flags = call->flags;
    struct redis_nodes nodes;
    struct problem error = {0};
    struct sql_request request = {.format = flags->exact_csv              ? SQL_FORMAT_EXACT_CSV
                                            : flags->csv                  ? SQL_FORMAT_CSV
                                            : call->json || flags->listen ? SQL_FORMAT_JSON
                                                                          : SQL_FORMAT_TABLE,
                                  .client = {.nodes = &nodes,
                                             .keyspace = flags->keyspace,
                                             .at = flags->at,
                                             .has_no_snapshot = flags->no_snapshot}};
    struct sql_listener_options listener = {.defaults = request};
    nanos timeout = 0;
    const char *problem = check_statement_options(call, &timeout);

    if (!problem) problem = check_listen_option(call, &listener.address);
    if (problem) {
        call_fail(call, "USAGE", "%s; see quorate sql --help", problem);
        return 2;
    }
    if (!call_find_redis(call, &nodes)) return 1;
    listener.timeout = timeout ? timeout : LISTENER_TIMEOUT;
    bool ok = flags->listen ? sql_listen(&listener, &error)
                            : run_statement(request, call->words[0], timeout, &error);
    return ok ? 0 : call_fail(call, error.code, "%s", error.text);
}

static const struct verb verbs[] = {
    {NULL, "[STATEMENT]", "", 0, 1, VERB_TELLS | VERB_MINUS, run, &flag_table}};

const struct noun sql_noun = {
    "sql",
    "Run a SELECT statement on one snapshot of a keyspace, in SQLite's dialect. See "
    "docs/how-to/sql.md.\n\n"
    "The tables are keys, strings, hashes, lists, sets, zsets, streams, documents, and one for "
    "each index.\n"
    "The table columns describes them. The STATEMENT - is read from standard input.",
    verbs, ARRAY_LEN(verbs),
    "  quorate sql --keyspace shop \"SELECT state, sum(total) FROM orders GROUP BY 1\"\n"
    "  quorate sql --keyspace shop --at -60 --csv \"SELECT * FROM hashes WHERE key = 'order:7'\"\n"
    "  quorate sql --no-snapshot \"SELECT type, count(*) FROM keys GROUP BY 1\"\n"
    "  quorate sql --listen 127.0.0.1:8500\n"};
