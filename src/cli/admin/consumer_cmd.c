/* `quorate trigger`, `view`, `processor` and `consumer`: the Q.CONSUMER commands of a keyspace. */
#include "cli/admin/consumer_cmd.h"

#include "base/escape.h"
#include "cli/admin/verb_session.h"
#include "cli/common/commands.h"
#include "wire/resp/resp.h"

#include <poll.h>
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

static bool ask_about(struct session *s, const char *subcommand, const char *name)
{
    return session_ask(s, (str[]){STR("Q.CONSUMER"), str_of(subcommand), str_of(name)}, 3);
}

/* ---- Listings ---- */

/* Appends the consumers of the session's keyspace to `rows`, as JSON objects. */
static bool add_consumers(struct session *s, const char *name, struct buf *rows)
{
    return ask_about(s, "LIST", name) && session_add_rows(s, s->loader.keyspace, rows);
}

/* Leaves the listing's JSON text in s->reply. An empty name lists all. */
static bool list(struct session *s, const char *name)
{
    struct buf rows = {0};
    bool ok = add_consumers(s, name, &rows) && session_end_listing(s, "consumers", &rows);

    buf_done(&rows);
    return ok;
}

/* The same for all keyspaces. */
static bool list_everywhere(struct session *s, const char *name)
{
    const struct http_place redis = s->loader.places[0];
    struct buf rows = {0};
    str rest, whole, keyspace;
    i64 count;

    if (!session_ask(s, (str[]){STR("Q.CONSUMER"), STR("KEYSPACES")}, 2)) return false;
    str keyspaces = str_copy(buf_str(&s->reply));
    bool ok = resp_take_number(keyspaces, '*', &count, &rest) || session_fail_malformed(s);
    while (ok && resp_take_bulk(&rest, &whole, &keyspace)) {
        loader_close(&s->loader);
        loader_open_node(&s->loader, &redis, keyspace);
        ok = add_consumers(s, name, &rows);
    }
    ok = ok && session_end_listing(s, "consumers", &rows);
    str_free(&keyspaces);
    buf_done(&rows);
    return ok;
}

static u32 next_listed(const struct session *s, u32 item)
{
    return json_each(&s->listing, json_get(&s->listing, 0, "consumers"), item);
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

static void print_table(const struct session *s)
{
    static const char *const headers[] = {"name", "type",       "from",          "into", "state",
                                          ">lag", ">processed", ">dead letters", "error"};
    const struct json *j = &s->listing;
    struct table t;

    table_init(&t, headers, ARRAY_LEN(headers));
    for (u32 c = next_listed(s, 0); c; c = next_listed(s, c)) {
        session_put_cell(&t, json_get_str(j, c, "name"));
        table_str(&t, json_get_str(j, c, "type"));
        session_put_cell(&t, option_of(j, c, STR("from=")));
        session_put_cell(&t, json_get_str(j, c, "into"));
        table_str(&t, json_get_str(j, c, "state"));
        table_cell(&t, "%s",
                   json_get_str(j, c, "lag-ms").len ? units_ms(json_get_u64(j, c, "lag-ms")).at
                                                    : "?");
        table_str(&t, json_get_str(j, c, "processed"));
        table_str(&t, json_get_str(j, c, "dead-letters"));
        session_put_cell(&t, json_get_str(j, c, "error"));
    }
    table_print(&t, "", stdout);
}

static int list_run(struct verb_call *call)
{
    const char *name = call->word_count ? call->words[0] : "";
    bool is_of_all = !call->row_count;
    struct session s;

    /* SELECT 0 stays in the user's home keyspace. */
    if (!session_begin(&s, call, is_of_all ? "0" : target_of(call))) return 1;
    bool ok = is_of_all ? list_everywhere(&s, name) : list(&s, name);
    if (ok && call->json)
        printf("%.*s\n", STR_ARG(buf_str(&s.reply)));
    else if (ok && next_listed(&s, 0))
        print_table(&s);
    else if (ok && is_of_all)
        printf("there is no %sconsumer\n", *name ? "such " : "");
    else if (ok)
        printf("no %sconsumer writes keyspace %s; into= names another keyspace\n",
               *name ? "such " : "", target_of(call));
    return session_end(&s, ok);
}

/* ---- Changes ---- */

static int create_run(struct verb_call *call)
{
    str words[4 + VERB_ROWS_MAX] = {STR("Q.CONSUMER"), STR("CREATE"), str_of(call->words[0]),
                                    str_of(call->noun->name)};
    u32 count = 4;
    struct session s;

    for (u32 i = 0; i < call->row_count; i++)
        if (strncmp(call->rows[i], INTO, strlen(INTO)) != 0) words[count++] = str_of(call->rows[i]);
    if (!session_begin(&s, call, target_of(call))) return 1;
    return session_end(&s, session_ask(&s, words, count) &&
                               session_report(call, call->words[0], "created"));
}

static int control_run(struct verb_call *call)
{
    static const char *const results[][2] = {{"adopt", "adopted"},
                                             {"drop", "dropped"},
                                             {"pause", "paused"},
                                             {"resume", "resumed"},
                                             {"skip", "told to skip its failing record"}};
    u32 at = 0;
    struct session s;

    while (strcmp(results[at][0], call->verb->name) != 0) at++;
    if (!session_begin(&s, call, target_of(call))) return 1;
    return session_end(&s, ask_about(&s, call->verb->name, call->words[0]) &&
                               session_report(call, call->words[0], results[at][1]));
}

/* Returns the view's item in the listing, or 0 after a failure. The first listings may still have the
 * error that the request is about to clear. */
static u32 await_build(struct session *s, const char *name)
{
    enum { FAILURES_MAX = 50 };

    for (u32 failures = 0; list(s, name); poll(NULL, 0, POLL_MS)) {
        u32 view = next_listed(s, 0);
        str state = view ? json_get_str(&s->listing, view, "state") : STR("dropped");
        if (str_equal(state, STR("running"))) return view;
        failures = str_equal(state, STR("retrying")) ? failures + 1 : 0;
        if (failures ? failures < FAILURES_MAX : memmem(state.at, state.len, "ing", 3) != NULL)
            continue;
        str error = view ? json_get_str(&s->listing, view, "error") : STR("");
        (void)call_fail(s->call, "FAILED", "%s is %.*s%s%.*s", name, STR_ARG(state),
                        error.len ? ": " : "", STR_ARG(error));
        break;
    }
    return 0;
}

static bool report_verification(struct session *s, const char *name, u32 view)
{
    u64 differences = json_get_u64(&s->listing, view, "differences");
    struct buf key = {0};

    if (!differences) return session_report(s->call, name, "equal to its recomputation");
    escape_append(&key, json_get_str(&s->listing, view, "different-key"));
    (void)call_fail(
        s->call, "FAILED",
        "%s differs from its recomputation in %lu keys, such as %.*s; run `quorate view "
        "rebuild`",
        name, differences, STR_ARG(buf_str(&key)));
    buf_done(&key);
    return false;
}

static int build_run(struct verb_call *call)
{
    const char *name = call->words[0];
    struct session s;

    if (!session_begin(&s, call, target_of(call))) return 1;
    u32 view = ask_about(&s, call->verb->name, name) ? await_build(&s, name) : 0;
    return session_end(&s, view && (strcmp(call->verb->name, "verify") != 0
                                        ? session_report(call, name, "rebuilt")
                                        : report_verification(&s, name, view)));
}

int consumer_publish_keyspace(struct verb_call *call, const char *keyspace, const char *topic)
{
    struct buf from = {0}, publish = {0};
    struct session s;

    if (!session_begin(&s, call, keyspace)) return 1;
    buf_printf(&from, "from=%s", keyspace);
    buf_printf(&publish, "publish=%s", topic);
    const str create[] = {STR("Q.CONSUMER"), STR("CREATE"),  STR(PUBLISHER_NAME),
                          STR("TRIGGER"),    buf_str(&from), buf_str(&publish)};
    bool ok = *topic ? session_ask(&s, create, ARRAY_LEN(create))
                     : ask_about(&s, "DROP", PUBLISHER_NAME);
    buf_done(&from);
    buf_done(&publish);
    return session_end(
        &s, ok && session_report(call, keyspace, *topic ? "published" : "not published any more"));
}

/* ---- The commands ---- */

#define FLAGS (VERB_ROWS | VERB_TELLS | VERB_ONCE)
#define CREATE_ARGS(more)                                                                          \
    "NAME from=SOURCE [into=KEYSPACE] [keys=TEMPLATE]... [function=FUNCTION] " more                \
    " [fields=FIELDS] [backlog=SIZE] [on-error=stop|skip]"
#define NAMED  "NAME [into=KEYSPACE]"
#define MANUAL "See docs/how-to/derived-data.md."

static const struct verb trigger_verbs[] = {{"create", CREATE_ARGS("[copy=yes] [publish=TOPIC]"),
                                             "define a trigger, and start it", 1, 1, FLAGS,
                                             create_run}};

const struct noun trigger_noun = {
    "trigger",
    "Run a function exactly once for each change of some keys, or each record of a topic.\n" MANUAL,
    trigger_verbs, ARRAY_LEN(trigger_verbs),
    "  quorate trigger create audit from=shop/order: into=shop keys='audit:$customer' "
    "function=note\n"};

static const struct verb view_verbs[] = {
    {"create", CREATE_ARGS("[count=yes] [sum=FIELDS] [top=FIELD] [copy=yes]"),
     "make an empty keyspace a view of another one", 1, 1, FLAGS, create_run},
    {"rebuild", NAMED, "compute the view again while it serves reads, and wait for the end", 1, 1,
     FLAGS, build_run},
    {"verify", NAMED, "compute the view again, and fail if any key differs", 1, 1, FLAGS,
     build_run},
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
     "define a processor, and start it", 1, 1, FLAGS, create_run}};

const struct noun processor_noun = {
    "processor",
    "Count and sum the records of a topic or of streams, in windows of event time.\n" MANUAL,
    processor_verbs, ARRAY_LEN(processor_verbs),
    "  quorate processor create hits from=topic:clicks into=stats keys='hits:$page' count=yes "
    "window=1m emit=topic:totals\n"};

static const struct verb consumer_verbs[] = {
    {"list", "[NAME] [into=KEYSPACE]",
     "show the state, lag and error of each consumer; into= selects a keyspace", 0, 1, FLAGS,
     list_run},
    {"pause", NAMED, "pause a consumer; its source retains the changes", 1, 1, FLAGS, control_run},
    {"resume", NAMED, "resume a consumer, or retry the record at which it stopped", 1, 1, FLAGS,
     control_run},
    {"skip", NAMED, "move the failing record to the dead letters, and go on", 1, 1, FLAGS,
     control_run},
    {"adopt", NAMED, "run a consumer with your rights; a restored consumer needs this", 1, 1, FLAGS,
     control_run},
    {"drop", NAMED, "remove a consumer; the keys that it wrote stay", 1, 1, FLAGS, control_run},
};

const struct noun consumer_noun = {"consumer",
                                   "Inspect and control triggers, views and processors.\n" MANUAL,
                                   consumer_verbs, ARRAY_LEN(consumer_verbs),
                                   "  quorate consumer list into=reports\n"
                                   "  quorate consumer skip audit into=shop\n"};

int trigger_main(int argc, char **argv) { return noun_main(&trigger_noun, argc, argv); }
int view_main(int argc, char **argv) { return noun_main(&view_noun, argc, argv); }
int processor_main(int argc, char **argv) { return noun_main(&processor_noun, argc, argv); }
int consumer_main(int argc, char **argv) { return noun_main(&consumer_noun, argc, argv); }
