/* `quorate trigger`, `view`, `processor` and `consumer`: the Q.CONSUMER commands of a keyspace. */
#include "cli/admin/consumer_cmd.h"

#include "base/escape.h"
#include "cli/common/commands.h"
#include "cli/common/listing.h"
#include "cli/common/verb_redis.h"
#include "wire/resp/resp.h"

#include <stdio.h>
#include <string.h>

#define INTO           "into="
#define PUBLISHER_NAME "topic"

enum { POLL_MS = 100 };

/* ---- Requests ---- */

static const char *target_of(const struct verb_call *call)
{
    const char *keyspace = "default";

    for (u32 i = 0; i < call->row_count; i++)
        if (!strncmp(call->rows[i], INTO, strlen(INTO))) keyspace = call->rows[i] + strlen(INTO);
    return keyspace;
}

static bool ask_about(struct verb_call *call, const char *subcommand, const char *name)
{
    return call_redis(call, MAY_REPEAT,
                      (str[]){STR("Q.CONSUMER"), str_of(subcommand), str_of(name)}, 3);
}

/* ---- Listings ---- */

/* Leaves the listing's JSON text in call->redis.reply. An empty name lists all. */
static bool list(struct verb_call *call, const char *name)
{
    return ask_about(call, "LIST", name) &&
           (listing_take(&call->redis, call->redis.loader.keyspace, "consumers", &call->answer) ||
            call_fail_malformed(call));
}

/* The same for all keyspaces. */
static bool list_everywhere(struct verb_call *call, const char *name)
{
    struct buf rows = {0};
    str rest, whole, keyspace;
    i64 count;

    if (!call_redis(call, MAY_REPEAT, (str[]){STR("Q.CONSUMER"), STR("KEYSPACES")}, 2))
        return false;
    str keyspaces = str_copy(call_reply(call));
    bool ok = resp_take_number(keyspaces, '*', &count, &rest) || call_fail_malformed(call);
    while (ok && resp_take_bulk(&rest, &whole, &keyspace)) {
        loader_select(&call->redis.loader, keyspace);
        ok = ask_about(call, "LIST", name) &&
             (listing_add(&call->redis, call->redis.loader.keyspace, &rows) ||
              call_fail_malformed(call));
    }
    ok = ok && (listing_end(&call->redis, "consumers", &rows, &call->answer) ||
                call_fail_malformed(call));
    str_free(&keyspaces);
    buf_done(&rows);
    return ok;
}

static u32 next_listed(const struct verb_call *call, u32 item)
{
    return json_each(&call->answer, json_get(&call->answer, 0, "consumers"), item);
}

static str option_of(const struct json *j, u32 consumer, str name)
{
    u32 options = json_get(j, consumer, "options");

    for (u32 at = json_each(j, options, 0); at; at = json_each(j, options, at)) {
        str option = json_str(j, at);
        if (str_begins(option, name)) return str_from(option.at + name.len, option.len - name.len);
    }
    return STR("");
}

static void print_table(const struct verb_call *call)
{
    static const char *const headers[] = {"name", "type",       "from",          "into", "state",
                                          ">lag", ">processed", ">dead letters", "error"};
    const struct json *j = &call->answer;
    struct table t;

    table_init(&t, headers, ARRAY_LEN(headers));
    for (u32 c = next_listed(call, 0); c; c = next_listed(call, c)) {
        listing_put_cell(&t, json_get_str(j, c, "name"));
        table_str(&t, json_get_str(j, c, "type"));
        listing_put_cell(&t, option_of(j, c, STR("from=")));
        listing_put_cell(&t, json_get_str(j, c, "into"));
        table_str(&t, json_get_str(j, c, "state"));
        table_cell(&t, "%s",
                   json_get_str(j, c, "lag-ms").len ? units_ms(json_get_u64(j, c, "lag-ms")).at
                                                    : "?");
        table_str(&t, json_get_str(j, c, "processed"));
        table_str(&t, json_get_str(j, c, "dead-letters"));
        listing_put_cell(&t, json_get_str(j, c, "error"));
    }
    table_print(&t, "", stdout);
}

static int list_run(struct verb_call *call)
{
    const char *name = call->word_count ? call->words[0] : "";
    bool is_of_all = !call->row_count;

    /* SELECT 0 stays in the user's home keyspace. */
    if (!call_open_redis(call, is_of_all ? "0" : target_of(call))) return 1;
    bool ok = is_of_all ? list_everywhere(call, name) : list(call, name);
    if (ok && call->json)
        printf("%.*s\n", STR_ARG(call_reply(call)));
    else if (ok && next_listed(call, 0))
        print_table(call);
    else if (ok && is_of_all)
        printf("there is no %sconsumer\n", *name ? "such " : "");
    else if (ok)
        printf("no %sconsumer writes keyspace %s; into= names another keyspace\n",
               *name ? "such " : "", target_of(call));
    return !ok;
}

/* ---- Changes ---- */

static int create_run(struct verb_call *call)
{
    str words[4 + VERB_ROWS_MAX] = {STR("Q.CONSUMER"), STR("CREATE"), str_of(call->words[0]),
                                    str_of(call->noun->name)};
    u32 count = 4;

    for (u32 i = 0; i < call->row_count; i++)
        if (strncmp(call->rows[i], INTO, strlen(INTO)) != 0) words[count++] = str_of(call->rows[i]);
    if (!call_open_redis(call, target_of(call))) return 1;
    return !(call_redis(call, MAY_REPEAT, words, count) &&
             call_report(call, call->words[0], "created"));
}

static int control_run(struct verb_call *call)
{
    static const char *const results[][2] = {{"adopt", "adopted"},
                                             {"drop", "dropped"},
                                             {"pause", "paused"},
                                             {"resume", "resumed"},
                                             {"skip", "told to skip its failing record"}};
    u32 at = 0;

    while (strcmp(results[at][0], call->verb->name) != 0) at++;
    if (!call_open_redis(call, target_of(call))) return 1;
    return !(ask_about(call, call->verb->name, call->words[0]) &&
             call_report(call, call->words[0], results[at][1]));
}

/* Returns the view's item in the listing, or 0 after a failure. The first listings may still have the
 * error that the request is about to clear. */
static u32 await_build(struct verb_call *call, const char *name)
{
    enum { FAILURES_MAX = 50 };

    for (u32 failures = 0; list(call, name); tool_sleep_ms(NULL, POLL_MS)) {
        u32 view = next_listed(call, 0);
        str state = view ? json_get_str(&call->answer, view, "state") : STR("dropped");
        if (str_equal(state, STR("running"))) return view;
        failures = str_equal(state, STR("retrying")) ? failures + 1 : 0;
        if (failures ? failures < FAILURES_MAX : memmem(state.at, state.len, "ing", 3) != NULL)
            continue;
        str error = view ? json_get_str(&call->answer, view, "error") : STR("");
        (void)call_fail(call, "FAILED", "%s is %.*s%s%.*s", name, STR_ARG(state),
                        error.len ? ": " : "", STR_ARG(error));
        break;
    }
    return 0;
}

static bool report_verification(struct verb_call *call, const char *name, u32 view)
{
    u64 differences = json_get_u64(&call->answer, view, "differences");
    struct buf key = {0};

    if (!differences) return call_report(call, name, "equal to its recomputation");
    escape_append(&key, json_get_str(&call->answer, view, "different-key"));
    (void)call_fail(
        call, "FAILED",
        "%s differs from its recomputation in %lu keys, such as %.*s; run `quorate view "
        "rebuild`",
        name, differences, STR_ARG(buf_str(&key)));
    buf_done(&key);
    return false;
}

static int build_run(struct verb_call *call)
{
    const char *name = call->words[0];

    if (!call_open_redis(call, target_of(call))) return 1;
    u32 view = ask_about(call, call->verb->name, name) ? await_build(call, name) : 0;
    return !(view &&
             (strcmp(call->verb->name, "verify") != 0 ? call_report(call, name, "rebuilt")
                                                      : report_verification(call, name, view)));
}

bool consumer_is_publish_option(const char *row)
{
    return !strcmp(row, "snapshot=yes") || !strcmp(row, "tombstones=yes");
}

int consumer_publish_keyspace(struct verb_call *call, const char *keyspace, const char *topic)
{
    struct buf from = {0}, publish = {0};

    if (!call_open_redis(call, keyspace)) return 1;
    buf_printf(&from, "from=%s", keyspace);
    buf_printf(&publish, "publish=%s", topic);
    str create[8] = {STR("Q.CONSUMER"), STR("CREATE"),  STR(PUBLISHER_NAME),
                     STR("TRIGGER"),    buf_str(&from), buf_str(&publish)};
    u32 count = 6;
    for (u32 i = 0; i < call->row_count && count < ARRAY_LEN(create); i++)
        if (consumer_is_publish_option(call->rows[i])) create[count++] = str_of(call->rows[i]);
    bool ok = *topic ? call_redis(call, MAY_REPEAT, create, count)
                     : ask_about(call, "DROP", PUBLISHER_NAME);
    buf_done(&from);
    buf_done(&publish);
    return !(ok && call_report(call, keyspace, *topic ? "published" : "not published any more"));
}

/* ---- The commands ---- */

#define FLAGS (VERB_ROWS | VERB_TELLS | VERB_ONCE)
#define CREATE_ARGS(more)                                                                          \
    "NAME from=SOURCE [into=KEYSPACE] [keys=TEMPLATE]... [function=FUNCTION] " more                \
    " [fields=FIELDS] [backlog=SIZE] [on-error=stop|skip]"
#define NAMED  "NAME [into=KEYSPACE]"
#define MANUAL "See docs/how-to/derived-data.md."

static const struct verb trigger_verbs[] = {
    {"create",
     CREATE_ARGS("[copy=yes] [publish=TOPIC] [snapshot=yes] [tombstones=yes] [call=URL] "
                 "[retries=N] [timeout=TIME]"),
     "define a trigger, and start it", 1, 1, FLAGS, create_run, NULL}};

const struct noun trigger_noun = {
    "trigger",
    "Run a function exactly once for each change of some keys, or each record of a topic.\n" MANUAL,
    trigger_verbs, ARRAY_LEN(trigger_verbs),
    "  quorate trigger create audit from=shop/order: into=shop keys='audit:$customer' "
    "function=note\n"};

static const struct verb view_verbs[] = {
    {"create", CREATE_ARGS("[count=yes] [sum=FIELDS] [top=FIELD] [copy=yes]"),
     "make an empty keyspace a view of another one", 1, 1, FLAGS, create_run, NULL},
    {"rebuild", NAMED, "compute the view again while it serves reads, and wait for the end", 1, 1,
     FLAGS, build_run, NULL},
    {"verify", NAMED, "compute the view again, and fail if any key differs", 1, 1, FLAGS, build_run,
     NULL},
};

const struct noun view_noun = {
    "view",
    "Manage materialised views. A read of a view sees every completed write of its "
    "source.\n" MANUAL,
    view_verbs, ARRAY_LEN(view_verbs),
    "  quorate view create spend from=shop/order: into=reports keys='spend:$customer' sum=total\n"
    "  quorate view verify spend into=reports\n"};

static const struct verb processor_verbs[] = {
    {"create",
     CREATE_ARGS("[count=yes] [sum=FIELDS] [window=DURATION] [hop=DURATION] [time=FIELD] "
                 "[grace=DURATION] [idle=DURATION] [emit=TARGET] [join=LOOKUP]"),
     "define a processor, and start it", 1, 1, FLAGS, create_run, NULL}};

const struct noun processor_noun = {
    "processor",
    "Count and sum the records of a topic or of streams, in windows of event time.\n" MANUAL,
    processor_verbs, ARRAY_LEN(processor_verbs),
    "  quorate processor create hits from=topic:clicks into=stats keys='hits:$page' count=yes "
    "window=1m emit=topic:totals\n"};

static const struct verb consumer_verbs[] = {
    {"list", "[NAME] [into=KEYSPACE]",
     "show the state, lag and error of each consumer; into= selects a keyspace", 0, 1, FLAGS,
     list_run, NULL},
    {"pause", NAMED, "pause a consumer; its source retains the changes", 1, 1, FLAGS, control_run,
     NULL},
    {"resume", NAMED, "resume a consumer, or retry the record at which it stopped", 1, 1, FLAGS,
     control_run, NULL},
    {"skip", NAMED, "move the failing record to the dead letters, and go on", 1, 1, FLAGS,
     control_run, NULL},
    {"adopt", NAMED, "run a consumer with your rights; a restored consumer needs this", 1, 1, FLAGS,
     control_run, NULL},
    {"drop", NAMED, "remove a consumer; the keys that it wrote stay", 1, 1, FLAGS, control_run,
     NULL},
};

const struct noun consumer_noun = {"consumer",
                                   "Inspect and control triggers, views and processors.\n" MANUAL,
                                   consumer_verbs, ARRAY_LEN(consumer_verbs),
                                   "  quorate consumer list into=reports\n"
                                   "  quorate consumer skip audit into=shop\n"};
