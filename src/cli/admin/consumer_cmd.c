/* `quorate trigger`, `view`, `processor` and `consumer`: the Q.CONSUMER commands of a keyspace. */
#include "cli/admin/consumer_cmd.h"

#include "base/escape.h"
#include "cli/common/commands.h"
#include "cli/common/loader.h"
#include "cli/common/table.h"
#include "cli/common/verbs.h"
#include "wire/resp/resp.h"

#include <poll.h>
#include <stdio.h>
#include <string.h>

#define INTO           "into="
#define PUBLISHER_NAME "topic"

enum { POLL_MS = 100 };

/* ---- Requests ---- */

struct session {
    struct verb_call *call;
    struct loader loader;
    struct buf reply;
    struct json listing; /* the latest Q.CONSUMER LIST */
};

static const char *target_of(const struct verb_call *call)
{
    const char *keyspace = "default";

    for (u32 i = 0; i < call->row_count; i++)
        if (!strncmp(call->rows[i], INTO, strlen(INTO))) keyspace = call->rows[i] + strlen(INTO);
    return keyspace;
}

static bool session_open(struct session *s, struct verb_call *call, const char *keyspace)
{
    struct http_place redis;

    *s = (struct session){.call = call};
    if (!call_find_redis(call, &redis)) return false;
    loader_open_node(&s->loader, &redis, str_of(keyspace));
    return true;
}

static int session_close(struct session *s, bool has_succeeded)
{
    loader_close(&s->loader);
    buf_done(&s->reply);
    json_done(&s->listing);
    return !has_succeeded;
}

static bool send_words(struct session *s, const str *words, u32 count)
{
    struct buf command = {0};

    loader_words(&command, words, count);
    bool is_answered = loader_ask(&s->loader, &command, &s->reply);
    buf_done(&command);
    return is_answered;
}

/* In a cluster with users, only a node with a replica of the metadata service changes the catalogue.
 * Any other node names one in parentheses. */
static bool follow_redirection(struct session *s)
{
    char error[512], address[256], keyspace[sizeof s->loader.keyspace];
    struct http_place redis;

    snprintf(error, sizeof error, "%.*s", STR_ARG(buf_str(&s->reply)));
    if (sscanf(error, "-ELSEWHERE %*[^(](%255[^)]", address) != 1 || !place_parse(address, &redis))
        return false;
    memcpy(keyspace, s->loader.keyspace, sizeof keyspace);
    loader_close(&s->loader);
    loader_open_node(&s->loader, &redis, str_of(keyspace));
    return true;
}

static bool ask(struct session *s, const str *words, u32 count)
{
    bool is_answered = send_words(s, words, count);

    if (is_answered && follow_redirection(s)) is_answered = send_words(s, words, count);
    if (!is_answered) return !call_fail(s->call, loader_error(&s->loader), "%s", s->loader.problem);
    str text = buf_str(&s->reply);
    if (!str_begins(text, STR("-"))) return true;
    text = str_from(text.at + 1, text.len - 1);
    if (str_begins(text, STR("ERR "))) (void)str_next_word(&text);
    return !call_fail(s->call, "REFUSED", "%.*s", STR_ARG(text));
}

static bool ask_about(struct session *s, const char *subcommand, const char *name)
{
    return ask(s, (str[]){STR("Q.CONSUMER"), str_of(subcommand), str_of(name)}, 3);
}

static bool report(const struct verb_call *call, const char *name, const char *state)
{
    struct buf out = {0};
    bool is_first = true;

    if (call->json) {
        buf_append_u8(&out, '{');
        json_put_text(&out, &is_first, "name", str_of(name));
        json_put_text(&out, &is_first, "result", str_of(state));
        buf_append_u8(&out, '}');
    } else {
        buf_printf(&out, "%s is %s", name, state);
    }
    printf("%.*s\n", STR_ARG(buf_str(&out)));
    buf_done(&out);
    return true;
}

/* ---- Listings ---- */

static bool put_scalar(str *rest, struct buf *out)
{
    str whole, text;
    i64 number;

    if (resp_take_number(*rest, ':', &number, rest))
        buf_printf(out, "%lld", (long long)number);
    else if (resp_take_number(*rest, '$', &number, &text) && number < 0)
        buf_append_text(out, "null"), *rest = text;
    else if (resp_take_bulk(rest, &whole, &text))
        json_put(out, text);
    else
        return false;
    return true;
}

static bool put_value(str *rest, struct buf *out)
{
    i64 count;

    if (!resp_take_number(*rest, '*', &count, rest)) return put_scalar(rest, out);
    buf_append_u8(out, '[');
    for (i64 i = 0; i < count; i++) {
        if (i) buf_append_u8(out, ',');
        if (!put_scalar(rest, out)) return false;
    }
    buf_append_u8(out, ']');
    return true;
}

static bool put_consumers(str rest, str keyspace, struct buf *out)
{
    i64 count, members;

    if (!resp_take_number(rest, '*', &count, &rest)) return false;
    for (i64 i = 0; i < count; i++) {
        if (!resp_take_number(rest, '*', &members, &rest)) return false;
        buf_append_text(out, out->len ? ",{\"into\":" : "{\"into\":");
        json_put(out, keyspace);
        for (i64 at = 0; at < members; at++) {
            buf_append_u8(out, at % 2 ? ':' : ',');
            if (!put_value(&rest, out)) return false;
        }
        buf_append_u8(out, '}');
    }
    return true;
}

static bool fail_malformed(const struct session *s)
{
    return !call_fail(s->call, "FAILED", "the node's reply is malformed");
}

/* Appends the consumers of the session's keyspace to `rows`, as JSON objects. */
static bool add_consumers(struct session *s, const char *name, struct buf *rows)
{
    return ask_about(s, "LIST", name) &&
           (put_consumers(buf_str(&s->reply), str_of(s->loader.keyspace), rows) ||
            fail_malformed(s));
}

static bool end_listing(struct session *s, const struct buf *rows)
{
    buf_clear(&s->reply);
    buf_append_text(&s->reply, "{\"consumers\":[");
    buf_append_str(&s->reply, buf_str(rows));
    buf_append_text(&s->reply, "]}");
    return !json_parse(&s->listing, buf_str(&s->reply)) || fail_malformed(s);
}

/* Leaves the listing's JSON text in s->reply. An empty name lists all. */
static bool list(struct session *s, const char *name)
{
    struct buf rows = {0};
    bool ok = add_consumers(s, name, &rows) && end_listing(s, &rows);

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

    if (!ask(s, (str[]){STR("Q.CONSUMER"), STR("KEYSPACES")}, 2)) return false;
    str keyspaces = str_copy(buf_str(&s->reply));
    bool ok = resp_take_number(keyspaces, '*', &count, &rest) || fail_malformed(s);
    while (ok && resp_take_bulk(&rest, &whole, &keyspace)) {
        loader_close(&s->loader);
        loader_open_node(&s->loader, &redis, keyspace);
        ok = add_consumers(s, name, &rows);
    }
    ok = ok && end_listing(s, &rows);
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

static void put_escaped(struct table *t, str text)
{
    struct buf safe = {0};

    escape_append(&safe, text);
    table_str(t, buf_str(&safe));
    buf_done(&safe);
}

static void print_table(const struct session *s)
{
    static const char *const headers[] = {"name", "type",       "from",          "into", "state",
                                          ">lag", ">processed", ">dead letters", "error"};
    const struct json *j = &s->listing;
    struct table t;

    table_init(&t, headers, ARRAY_LEN(headers));
    for (u32 c = next_listed(s, 0); c; c = next_listed(s, c)) {
        put_escaped(&t, json_get_str(j, c, "name"));
        table_str(&t, json_get_str(j, c, "type"));
        put_escaped(&t, option_of(j, c, STR("from=")));
        put_escaped(&t, json_get_str(j, c, "into"));
        table_str(&t, json_get_str(j, c, "state"));
        table_cell(&t, "%s",
                   json_get_str(j, c, "lag-ms").len ? units_ms(json_get_u64(j, c, "lag-ms")).at
                                                    : "?");
        table_str(&t, json_get_str(j, c, "processed"));
        table_str(&t, json_get_str(j, c, "dead-letters"));
        put_escaped(&t, json_get_str(j, c, "error"));
    }
    table_print(&t, "", stdout);
}

static int list_run(struct verb_call *call)
{
    const char *name = call->word_count ? call->words[0] : "";
    bool is_of_all = !call->row_count;
    struct session s;

    /* SELECT 0 stays in the user's home keyspace. */
    if (!session_open(&s, call, is_of_all ? "0" : target_of(call))) return 1;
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
    return session_close(&s, ok);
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
    if (!session_open(&s, call, target_of(call))) return 1;
    return session_close(&s, ask(&s, words, count) && report(call, call->words[0], "created"));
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
    if (!session_open(&s, call, target_of(call))) return 1;
    return session_close(&s, ask_about(&s, call->verb->name, call->words[0]) &&
                                 report(call, call->words[0], results[at][1]));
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

    if (!differences) return report(s->call, name, "equal to its recomputation");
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

    if (!session_open(&s, call, target_of(call))) return 1;
    u32 view = ask_about(&s, call->verb->name, name) ? await_build(&s, name) : 0;
    return session_close(&s, view && (strcmp(call->verb->name, "verify") != 0
                                          ? report(call, name, "rebuilt")
                                          : report_verification(&s, name, view)));
}

int consumer_publish_keyspace(struct verb_call *call, const char *keyspace, const char *topic)
{
    struct buf from = {0}, publish = {0};
    struct session s;

    if (!session_open(&s, call, keyspace)) return 1;
    buf_printf(&from, "from=%s", keyspace);
    buf_printf(&publish, "publish=%s", topic);
    const str create[] = {STR("Q.CONSUMER"), STR("CREATE"),  STR(PUBLISHER_NAME),
                          STR("TRIGGER"),    buf_str(&from), buf_str(&publish)};
    bool ok = *topic ? ask(&s, create, ARRAY_LEN(create)) : ask_about(&s, "DROP", PUBLISHER_NAME);
    buf_done(&from);
    buf_done(&publish);
    return session_close(
        &s, ok && report(call, keyspace, *topic ? "published" : "not published any more"));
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
