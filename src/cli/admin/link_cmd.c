/* `quorate link`: the Q.LINK commands. */

#include "base/escape.h"
#include "cli/common/commands.h"
#include "cli/common/listing.h"
#include "cli/common/verb_redis.h"
#include "wire/resp/resp.h"

#include <stdio.h>
#include <string.h>

#define INTO "into="

enum { POLL_MS = 20, FAILING_POLLS_MAX = 750 };

/* SELECT 0 stays in the user's home keyspace; a link is found by its name. */
static bool open_redis(struct verb_call *call) { return call_open_redis(call, "0"); }

/* Sends the verb with the link's name, the call's options, and `more` unless that is empty. */
static bool ask_verb(struct verb_call *call, str more)
{
    str words[4 + VERB_ROWS_MAX] = {STR("Q.LINK"), str_of(call->verb->name),
                                    str_of(call->words[0])};
    u32 count = 3;

    for (u32 i = 0; i < call->row_count; i++) words[count++] = str_of(call->rows[i]);
    if (more.len) words[count++] = more;
    return call_redis(call, MAY_REPEAT, words, count);
}

/* ---- status ---- */

/* Leaves the listing's JSON text in call->redis.reply. An empty name lists all. */
static bool list(struct verb_call *call, const char *name)
{
    return call_redis(call, MAY_REPEAT, WORDS(STR("Q.LINK"), STR("STATUS"), str_of(name))) &&
           (listing_take(&call->redis, NULL, "links", &call->answer) || call_fail_malformed(call));
}

static u32 next_listed(const struct verb_call *call, u32 item)
{
    return json_each(&call->answer, json_get(&call->answer, 0, "links"), item);
}

static void put_age(struct table *t, const struct json *j, u32 link, const char *member)
{
    bool is_known = json_get_str(j, link, member).len;

    table_cell(t, "%s", is_known ? units_ms(json_get_u64(j, link, member)).at : "?");
}

static void print_table(const struct verb_call *call)
{
    static const char *const headers[] = {"name", "mode",    "from",          "into", "state",
                                          ">lag", ">unsent", ">last contact", "error"};
    const struct json *j = &call->answer;
    struct table t;

    table_init(&t, headers, ARRAY_LEN(headers));
    for (u32 l = next_listed(call, 0); l; l = next_listed(call, l)) {
        for (u32 i = 0; i < 5; i++) listing_put_cell(&t, json_get_str(j, l, headers[i]));
        put_age(&t, j, l, "lag-ms");
        if (json_get_u64(j, l, "unsent-changes"))
            table_cell(&t, "%lu changes", json_get_u64(j, l, "unsent-changes"));
        else
            table_cell(&t, "%s", units_bytes(json_get_u64(j, l, "unsent-bytes")).at);
        put_age(&t, j, l, "last-contact-ms");
        bool is_scanning = str_equal(json_get_str(j, l, "state"), STR("scanning"));
        listing_put_cell(&t, json_get_str(j, l, is_scanning ? "scan-reason" : "error"));
    }
    table_print(&t, "", stdout);
    for (u32 l = next_listed(call, 0); l; l = next_listed(call, l))
        if (json_get_u64(j, l, "unmirrored-keys"))
            printf("the source of %.*s has %lu keys outside database 0, which are not mirrored\n",
                   STR_ARG(json_get_str(j, l, "name")), json_get_u64(j, l, "unmirrored-keys"));
}

static int status_run(struct verb_call *call)
{
    const char *name = call->word_count ? call->words[0] : "";

    if (!open_redis(call)) return 1;
    bool ok = list(call, name);
    if (ok && call->json)
        printf("%.*s\n", STR_ARG(call_reply(call)));
    else if (ok && next_listed(call, 0))
        print_table(call);
    else if (ok)
        printf("there is no %slink\n", *name ? "such " : "");
    return !ok;
}

/* ---- Changes ---- */

static int create_run(struct verb_call *call)
{
    struct buf into = {0};

    if (!open_redis(call)) return 1;
    buf_printf(&into, INTO "%s", call->words[0]);
    for (u32 i = 0; i < call->row_count; i++)
        if (!strncmp(call->rows[i], INTO, strlen(INTO))) buf_clear(&into);
    bool ok = ask_verb(call, buf_str(&into)) && call_report(call, call->words[0], "created");
    buf_done(&into);
    return !ok;
}

static str force_word(const struct verb_call *call) { return call->force ? STR("FORCE") : STR(""); }

static int drop_run(struct verb_call *call)
{
    char result[200] = "dropped";
    str whole, subscription;

    if (!open_redis(call)) return 1;
    bool ok = ask_verb(call, force_word(call));
    str reply = call_reply(call);
    if (ok && resp_take_bulk(&reply, &whole, &subscription))
        (void)snprintf(
            result, sizeof result, "dropped, but its source was not reached; run %s %.*s there",
            str_begins(subscription, STR("link:")) ? "Q.FEED UNSUBSCRIBE" : "quorate link drop",
            STR_ARG(subscription));
    return !(ok && call_report(call, call->words[0], result));
}

/* The clusters complete the switch by themselves, so the command only watches. */
static bool await_switch(struct verb_call *call, const char *name)
{
    for (u32 failing = 0; list(call, name); tool_sleep_ms(NULL, POLL_MS)) {
        u32 link = next_listed(call, 0);
        if (!link) return true;
        if (str_equal(json_get_str(&call->answer, link, "state"), STR("following")))
            return !call_fail(call, "ERR", "the switch was cancelled");
        str error = json_get_str(&call->answer, link, "error");
        failing = error.len ? failing + 1 : 0;
        if (failing == FAILING_POLLS_MAX)
            return !call_fail(call, "UNKNOWN", "the switch goes on, but keeps failing: %.*s",
                              STR_ARG(error));
    }
    return false;
}

static bool ask_missing(struct verb_call *call, const char *name)
{
    return cli_redis_ask(&call->redis, MAY_REPEAT,
                         WORDS(STR("Q.LINK"), STR("SWITCH"), str_of(name), STR("check=yes")));
}

/* A line for each name in the reply, or the elements of a JSON array. */
static void put_missing(const struct verb_call *call, bool as_json, struct buf *out)
{
    str rest = STR(""), whole, name;
    i64 count;

    (void)resp_take_number(call_reply(call), '*', &count, &rest);
    while (rest.len && resp_take_bulk(&rest, &whole, &name)) {
        if (as_json) {
            json_put(out, name);
            buf_append_text(out, rest.len ? "," : "");
        } else {
            buf_append_text(out, "this side lacks the source's ");
            escape_append(out, name);
            buf_append_u8(out, '\n');
        }
    }
}

static bool check_switch(struct verb_call *call, const char *name)
{
    struct buf text = {0};

    if (!ask_missing(call, name)) return call_fail_request(call);
    if (call->json) buf_append_text(&text, "{\"missing\":[");
    put_missing(call, call->json, &text);
    if (call->json) buf_append_text(&text, "]}\n");
    if (!text.len)
        buf_append_text(&text, "this side has the source's functions, indexes and users\n");
    printf("%.*s", STR_ARG(buf_str(&text)));
    buf_done(&text);
    return true;
}

/* Missing names refuse no switch, because the two clusters may differ on purpose. */
static bool begin_switch(struct verb_call *call, const char *name)
{
    struct buf warnings = {0};

    if (ask_missing(call, name))
        put_missing(call, false, &warnings);
    else
        buf_printf(&warnings, "functions, indexes and users are not compared: %s\n",
                   call->redis.problem);
    bool ok = ask_verb(call, STR(""));
    if (ok && warnings.len) (void)fprintf(stderr, "%.*s", STR_ARG(buf_str(&warnings)));
    buf_done(&warnings);
    return ok;
}

static int switch_run(struct verb_call *call)
{
    const char *name = call->words[0];

    if (!open_redis(call)) return 1;
    if (call->row_count && !strcmp(call->rows[0], "cancel=yes"))
        return !(ask_verb(call, STR("")) && call_report(call, name, "still a mirror"));
    if (call->row_count == 1 && !strcmp(call->rows[0], "check=yes"))
        return !check_switch(call, name);
    return !(begin_switch(call, name) && await_switch(call, name) &&
             call_report(call, name, "switched: this side takes the writes"));
}

static bool print_promotion(struct verb_call *call)
{
    str rest, whole, place;
    i64 count, current_ms;

    if (!resp_take_number(call_reply(call), '*', &count, &rest) ||
        !resp_take_bulk(&rest, &whole, &place) || !resp_take_number(rest, ':', &current_ms, &rest))
        return call_fail_malformed(call);
    if (call->json)
        printf("{\"name\":\"%s\",\"result\":\"promoted\",\"place\":\"%.*s\",\"current-ms\":%lld}\n",
               call->words[0], STR_ARG(place), (long long)current_ms);
    else
        printf("%s is promoted; the last place applied is %.*s\n", call->words[0], STR_ARG(place));
    return true;
}

static int promote_run(struct verb_call *call)
{
    if (!open_redis(call)) return 1;
    return !(ask_verb(call, force_word(call)) && print_promotion(call));
}

/* ---- The command ---- */

#define WITH_ROWS (VERB_ROWS | VERB_ONCE | VERB_TELLS)
#define BACK      "[back=URL] [back-credentials=FILE]"

static const struct verb verbs[] = {
    {"create",
     "NAME from=URL mode=mirror|cache|merge [into=KEYSPACE] [credentials=FILE] [timeout=DURATION] "
     "[backlog=SIZE] [replace=yes|no] " BACK " [stale=DURATION] [offline=refuse|serve] "
     "[size=SIZE] [object-max=SIZE] [keep=yes|no] [forget-after=DURATION]",
     "link a keyspace or a bucket, by default NAME, to one of another cluster; or confirm a "
     "restored link",
     1, 1, WITH_ROWS, create_run, NULL},
    {"status", "[NAME]", "show the state, lag, unsent changes and last contact of each link", 0, 1,
     VERB_TELLS, status_run, NULL},
    {"switch", "NAME " BACK " [cancel=yes] [check=yes]",
     "exchange the roles of a mirror and its source, and lose nothing", 1, 1, WITH_ROWS, switch_run,
     NULL},
    {"promote", "NAME", "make a mirror writable after the loss of its source", 1, 1, VERB_TELLS,
     promote_run, &flags_force},
    {"drop", "NAME", "remove a link; a mirror keeps its keys, and a cache is emptied", 1, 1,
     VERB_TELLS, drop_run, &flags_force},
};

const struct noun link_noun = {
    "link",
    "Mirror or cache a keyspace of another cluster, merge with one, or cache a bucket.\n"
    "Run these commands in the cluster that has the copy. See docs/how-to/links.md.",
    verbs, ARRAY_LEN(verbs),
    "  quorate link create orders from=rediss://hq:6379/orders mode=mirror credentials=hq\n"
    "  quorate link switch orders back=rediss://dr:6379/orders back-credentials=dr\n"
    "  quorate link create carts from=rediss://hq:6379/carts mode=merge credentials=hq\n"
    "  quorate link create prices from=rediss://hq:6379/prices mode=cache stale=2s\n"
    "  quorate link create photos from=https://hq:9000/photos mode=cache size=100gb\n"};
