/* `quorate dp`: the commands Q.DATASET and Q.DP. */

#include "base/hex.h"
#include "cli/common/commands.h"
#include "cli/common/listing.h"
#include "cli/common/verb_redis.h"
#include "runtime/env/env_real.h"
#include "wire/resp/error_texts.h"
#include "wire/resp/resp.h"

#include <stdio.h>
#include <string.h>

#define KEYSPACE "keyspace="

enum { QUERY_PATIENCE_MS = 300000 };

/* Without keyspace=, SELECT 0 stays in the user's home keyspace. */
static bool open_redis(struct verb_call *call)
{
    return call_open_redis(call, verb_row(call, KEYSPACE, "0"));
}

/* The home of a user that etcdctl has created has no data sets. */
static bool ask(struct verb_call *call, const str *words, u32 count)
{
    if (cli_redis_ask(&call->redis, MAY_REPEAT, words, count)) return true;
    if (verb_row(call, KEYSPACE, NULL) || !strstr(call->redis.problem, RESP_TEXT_ETCD_MODEL))
        return call_fail_request(call);
    loader_select(&call->redis.loader, STR("default"));
    return call_redis(call, MAY_REPEAT, words, count);
}

/* ---- create, set, drop ---- */

static int change(struct verb_call *call, const char *result)
{
    str words[3 + VERB_ROWS_MAX] = {STR("Q.DATASET"), str_of(call->verb->name),
                                    str_of(call->words[0])};
    u32 count = 3;

    for (u32 i = 0; i < call->row_count; i++)
        if (!str_begins(str_of(call->rows[i]), STR(KEYSPACE)))
            words[count++] = str_of(call->rows[i]);
    if (!open_redis(call)) return 1;
    return !(ask(call, words, count) && call_report(call, call->words[0], result));
}

static bool lacks_epsilon(const struct verb_call *call)
{
    return !verb_row(call, "epsilon=", NULL) &&
           call_fail(call, "USAGE", "epsilon= is missing; see quorate dp --help");
}

static int create_run(struct verb_call *call)
{
    return lacks_epsilon(call) ? 2 : change(call, "created");
}

static int set_run(struct verb_call *call) { return lacks_epsilon(call) ? 2 : change(call, "set"); }
static int drop_run(struct verb_call *call) { return change(call, "dropped"); }

/* ---- list, budget ---- */

static void print_datasets(const struct json *j, bool is_of_user)
{
    const char *const headers[] = {"name",
                                   "state",
                                   ">epsilon",
                                   ">spent",
                                   ">remaining",
                                   ">per-user",
                                   is_of_user ? ">user-remaining" : ">queries",
                                   "options"};
    u32 all = json_get(j, 0, "datasets");
    struct buf options = {0};
    struct table t;

    table_init(&t, headers, ARRAY_LEN(headers));
    for (u32 d = json_each(j, all, 0); d; d = json_each(j, all, d)) {
        u32 list = json_get(j, d, "options");
        for (u32 i = 0; i + 1 < ARRAY_LEN(headers); i++)
            listing_put_cell(&t, json_get_str(j, d, headers[i] + (headers[i][0] == '>')));
        buf_clear(&options);
        for (u32 o = json_each(j, list, 0); o; o = json_each(j, list, o))
            buf_printf(&options, "%s%.*s", options.len ? " " : "", STR_ARG(json_str(j, o)));
        listing_put_cell(&t, buf_str(&options));
    }
    table_print(&t, "", stdout);
    buf_done(&options);
}

/* With a name it asks as an analyst. */
static int list_run(struct verb_call *call)
{
    if (!open_redis(call)) return 1;
    bool ok = call->word_count
                  ? ask(call, (str[]){STR("Q.DP"), STR("BUDGET"), str_of(call->words[0])}, 3)
                  : ask(call, (str[]){STR("Q.DATASET"), STR("LIST")}, 2);
    if (ok && call->word_count)
        buf_splice(&call->redis.reply, (struct splice){.with = STR("*1\r\n")});
    ok = ok &&
         (listing_take(&call->redis, NULL, "datasets", &call->answer) || call_fail_malformed(call));
    if (ok && call->json)
        printf("%.*s\n", STR_ARG(call_reply(call)));
    else if (ok && json_count(&call->answer, json_get(&call->answer, 0, "datasets")))
        print_datasets(&call->answer, call->word_count);
    else if (ok)
        printf("there is no data set\n");
    return !ok;
}

/* ---- count, sum ---- */

static bool print_groups(struct verb_call *call, str rest)
{
    static const char *const headers[] = {"group", ">value"};
    struct buf json = {0};
    struct table t;
    str whole, name;
    i64 value;

    table_init(&t, headers, ARRAY_LEN(headers));
    while (resp_take_bulk(&rest, &whole, &name) && resp_take_number(rest, ':', &value, &rest)) {
        if (json.len) buf_append_u8(&json, ',');
        json_put(&json, name);
        buf_printf(&json, ":%lld", (long long)value);
        if (call->json) continue;
        listing_put_cell(&t, name);
        table_cell(&t, "%lld", (long long)value);
    }
    if (call->json)
        printf("{\"groups\":{%.*s}}\n", STR_ARG(buf_str(&json)));
    else
        table_print(&t, "", stdout);
    buf_done(&json);
    return !rest.len || call_fail_malformed(call);
}

static bool print_answer(struct verb_call *call)
{
    i64 number;
    str rest;

    if (resp_take_number(call_reply(call), '*', &number, &rest)) return print_groups(call, rest);
    if (!resp_take_number(call_reply(call), ':', &number, &rest)) return call_fail_malformed(call);
    printf(call->json ? "{\"value\":%lld}\n" : "%lld\n", (long long)number);
    return true;
}

/* The client repeats a request after an unknown outcome, so every query has an ID. */
static int query_run(struct verb_call *call)
{
    const u64 random[] = {env_real_random(), env_real_random()};
    const char *group = verb_row(call, "group-by=", NULL);
    char id[2 * sizeof random + 1] = "";
    str words[11] = {STR("Q.DP"), str_of(call->verb->name)};
    u32 count = 2;

    if (lacks_epsilon(call)) return 2;
    hex_write(random, sizeof random, id);
    for (u32 i = 0; i < call->word_count; i++) words[count++] = str_of(call->words[i]);
    words[count++] = STR("EPSILON");
    words[count++] = str_of(verb_row(call, "epsilon=", ""));
    words[count++] = STR("ID");
    words[count++] = str_of(verb_row(call, "id=", id));
    if (group) words[count++] = STR("GROUPBY");
    if (group) words[count++] = str_of(group);
    if (!open_redis(call)) return 1;
    call->redis.loader.patience_max = QUERY_PATIENCE_MS / LOADER_SLICE_MS;
    return !(ask(call, words, count) && print_answer(call));
}

/* ---- The command ---- */

#define FLAGS       (VERB_ROWS | VERB_ONCE | VERB_TELLS)
#define IN_KEYSPACE "[keyspace=KEYSPACE]"
#define OF_QUERY    "epsilon=EPSILON [group-by=FIELD] [id=NAME] " IN_KEYSPACE

static const struct verb verbs[] = {
    {"create",
     "NAME index=NAME unit=FIELD epsilon=EPSILON [per-user=EPSILON] [max-rows=N] "
     "[bounds=FIELD:LOW:HIGH]... [groups=FIELD:NAMES]... [delay=DURATION] " IN_KEYSPACE,
     "define a data set over an index, with a privacy budget", 1, 1, FLAGS, create_run, NULL},
    {"set", "NAME epsilon=EPSILON [per-user=EPSILON] " IN_KEYSPACE,
     "change the budget, or unlock a restored data set; what was spent stays spent", 1, 1, FLAGS,
     set_run, NULL},
    {"list", IN_KEYSPACE, "list the data sets of a keyspace with their budgets", 0, 0, FLAGS,
     list_run, NULL},
    {"drop", "NAME " IN_KEYSPACE, "remove a data set and its budget; the keys stay", 1, 1, FLAGS,
     drop_run, NULL},
    {"budget", "NAME " IN_KEYSPACE, "show a data set, and how much this user may still spend", 1, 1,
     FLAGS, list_run, NULL},
    {"count", "NAME QUERY " OF_QUERY, "count the matches of a query, with noise", 2, 2,
     FLAGS | VERB_MINUS, query_run, NULL},
    {"sum", "NAME QUERY FIELD " OF_QUERY, "add up a field of the matches, with noise", 3, 3,
     FLAGS | VERB_MINUS, query_run, NULL},
};

const struct noun dp_noun = {
    "dp",
    "Let analysts count and add up personal data with differential privacy.\n"
    "The noise protects people from analysts, not from operators. See "
    "docs/how-to/private-queries.md.",
    verbs, ARRAY_LEN(verbs),
    "  quorate dp create visits index=visits unit=patient max-rows=3 bounds=cost:0:5000 "
    "epsilon=10\n"
    "  quorate dp count visits '@age:[60 +inf]' epsilon=0.5\n"
    "  quorate dp sum visits '*' cost epsilon=0.5\n"};
