#include "cli/common/verbs.h"

#include "base/assert.h"
#include "base/problem.h"
#include "cli/client/profile.h"
#include "cli/client/who.h"
#include "cli/common/commands.h"
#include "cli/common/complete.h"
#include "cli/common/table.h"
#include "cli/common/values.h"
#include "cli/common/verb_args.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

enum { GET_TIMEOUT_MS = 5000, POST_TIMEOUT_MS = 15000, ADMIN_PORT = 8379 };

/* ---- the command line ---- */

static void print_verb(const struct noun *noun, const struct verb *v, const char *lead)
{
    printf("%s quorate %s%s%s%s%s\n", lead, noun->name, v->name ? " " : "", v->name ? v->name : "",
           v->args[0] ? " " : "", v->args);
}

static bool asks_node(const struct noun *noun)
{
    for (u32 i = 0; i < noun->verb_count; i++)
        if (!(noun->verbs[i].traits & VERB_OFFLINE)) return true;
    return false;
}

static void print_all_flags(const struct noun *noun)
{
    printf("    --node HOST:PORT   the admin address of any node (default: 127.0.0.1:%d)\n", ADMIN_PORT);
    printf("    --user NAME        log in as this user, with --password-file FILE; or set QUORATE_USER and QUORATE_PASSWORD\n");
    flags_print_help(noun);
    printf("    --tls-ca FILE      connect with TLS, and verify the node with these CA certificates\n");
    printf("    --tls-cert FILE    log in with this client certificate; needs --tls-key FILE\n");
}

static void print_help(const struct noun *noun)
{
    for (u32 i = 0; i < noun->verb_count; i++)
        print_verb(noun, &noun->verbs[i], i ? "      " : "Usage:");
    printf("\n%s\n\n", noun->summary);
    for (u32 i = 0; i < noun->verb_count; i++)
        if (noun->verbs[i].name)
            printf("  %-10s %s\n", noun->verbs[i].name, noun->verbs[i].summary);
    printf("\n");
    if (asks_node(noun))
        print_all_flags(noun);
    else
        flags_print_help(noun);
    printf("\nExamples:\n%s", noun->examples);
}

void noun_print_candidates(const struct noun *noun, bool explained)
{
    for (u32 i = 0; i < noun->verb_count; i++)
        if (noun->verbs[i].name) complete_offer(noun->verbs[i].name, noun->verbs[i].summary, explained);
    complete_offer("--node", "the admin address of any node", explained);
    complete_offer("--tls-ca", "connect with TLS, and verify the node with these CA certificates", explained);
    complete_offer("--tls-cert", "log in with this client certificate", explained);
    complete_offer("--tls-key", "private key of the client certificate", explained);
    complete_offer("--user", "log in as this user", explained);
    complete_offer("--password-file", "file with the user's password", explained);
    complete_offer("--help", "", explained);
    flags_offer(noun, explained);
}

static void complain(const struct verb_call *call, const char *error, const char *format, va_list args)
{
    const char *verb = call->verb && call->verb->name ? call->verb->name : "";
    char reason[1024];
    struct buf out = {0};
    bool first = true;

    vsnprintf(reason, sizeof reason, format, args);
    if (call->failure) {
        problem_set_code(call->failure, error, "%s", reason);
        return;
    }
    if (!call->json) {
        fprintf(stderr, "quorate %s%s%s: %s\n", call->noun->name, verb[0] ? " " : "", verb, reason);
        return;
    }
    buf_append_u8(&out, '{'); /* as a node says it */
    json_put_text(&out, &first, "error", str_of(error));
    json_put_text(&out, &first, "reason", str_of(reason));
    buf_append_text(&out, "}\n");
    fwrite(buf_bytes(&out), 1, out.len, stdout);
    buf_done(&out);
}

/* The command line is wrong. */
static int refuse(const struct verb_call *call, const char *format, ...) PRINTF_LIKE(2, 3);
static int refuse(const struct verb_call *call, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    complain(call, "USAGE", format, args);
    va_end(args);
    return 2;
}

int call_fail(const struct verb_call *call, const char *error, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    complain(call, error, format, args);
    va_end(args);
    return 1;
}

/* --node HOST:PORT or --node=HOST:PORT; how many arguments it took, 0: not it, -1: no address. */
static int take_node(struct verb_call *call, char **args, int count)
{
    const char *text = NULL;
    char room[256];

    if (strncmp(args[0], "--node=", 7) == 0)
        text = args[0] + 7;
    else if (strcmp(args[0], "--node") == 0)
        text = count > 1 ? args[1] : "";
    else
        return 0;
    text = who_take_from(text, room, sizeof room);
    if (!place_parse(text, &call->place)) return -1;
    place_sets_others(&call->place);
    profile_check_target(&call->place);
    call->named = true;
    return args[0][6] == '=' ? 1 : 2;
}

/* Any other argument with a '=' in it, such as JSON, is a word. */
static bool is_setting(const struct verb *v, const char *arg)
{
    static const char with_dot[] = ".abcdefghijklmnopqrstuvwxyz0123456789-";
    size_t len = strspn(arg, v->traits & VERB_DOTS ? with_dot : with_dot + 1);

    return len && arg[len] == '=';
}

/* --dry-run, spelt as a setting. */
static bool take_dry_run(struct verb_call *call, const char *arg)
{
    bool is_on;

    if (!(call->verb->traits & VERB_POSTS) || strncmp(arg, "dry-run=", 8) != 0 || !value_switch(arg + 8, &is_on)) return false;
    call->dry_run |= is_on;
    return true;
}

static int take_args(struct verb_call *call, char **args, int count)
{
    const struct verb *v = call->verb;

    for (int i = 0; i < count;) {
        struct problem wrong = {0};
        int taken = who_take(args + i, count - i);
        if (taken < 0) return 2;
        if (!taken) taken = take_node(call, args + i, count - i);
        if (taken < 0) return refuse(call, "--node must be an admin address, HOST:PORT");
        if (taken == 0) taken = flags_take(call, args + i, count - i, &wrong);
        if (problem_is_set(&wrong)) return refuse(call, "%s", wrong.text);
        if (taken > 0) {
            i += taken;
            continue;
        }
        const char *arg = args[i++];
        if (arg[0] == '-' && !(v->traits & VERB_MINUS && arg[1] != '-')) {
            return refuse(call, "%s is not an option of this command; see quorate %s --help", arg, call->noun->name);
        } else if (v->traits & VERB_ROWS && is_setting(v, arg)) {
            if (take_dry_run(call, arg)) continue;
            if (call->row_count == VERB_ROWS_MAX)
                return refuse(call, "at most %d settings at once", VERB_ROWS_MAX);
            call->rows[call->row_count++] = arg;
        } else if (call->word_count < v->words_max) {
            if (arg[0] || v->words_min) call->words[call->word_count++] = arg; /* an empty filter is none */
        } else {
            return refuse(call, "unexpected argument %s; see quorate %s --help", arg,
                          call->noun->name);
        }
    }
    if (call->word_count < v->words_min)
        return refuse(call, "%s is missing; see quorate %s --help", v->args, call->noun->name);
    char problem[512];
    return verb_args_check(call, problem, sizeof problem) ? 0 : refuse(call, "%s; see quorate %s --help", problem, call->noun->name);
}

static void refuse_verb(const struct verb_call *call, const char *word)
{
    struct buf verbs = {0};

    for (u32 i = 0; i < call->noun->verb_count; i++)
        buf_printf(&verbs, "%s%s", i ? ", " : "", call->noun->verbs[i].name);
    refuse(call, "there is no %s here; there are: %.*s", word, (int)verbs.len, (const char *)buf_bytes(&verbs));
    buf_done(&verbs);
}

static bool takes_command(const struct noun *noun, const char *verb)
{
    for (u32 i = 0; i < noun->verb_count; i++)
        if (noun->verbs[i].traits & VERB_COMMAND && strcmp(verb, noun->verbs[i].name) == 0) return true;
    return false;
}

const char *verb_row(const struct verb_call *call, const char *name, const char *otherwise)
{
    for (u32 i = 0; i < call->row_count; i++)
        if (!strncmp(call->rows[i], name, strlen(name))) return call->rows[i] + strlen(name);
    return otherwise;
}

int noun_main(const struct noun *noun, int argc, char **argv)
{
    struct verb_call call = {.noun = noun};
    int used = 1;

    for (int i = 2; i < argc && takes_command(noun, argv[1]); i++) {
        if (strcmp(argv[i], "--") != 0) continue;
        call.command = argv + i + 1;
        argc = i;
    }
    for (int i = 1; i < argc; i++) {
        call.json |= strcmp(argv[i], "--json") == 0; /* also for what is wrong before it */
        if (strcmp(argv[i], "--help") != 0 && strcmp(argv[i], "-h") != 0) continue;
        print_help(noun);
        return 0;
    }
    for (u32 i = 0; i < noun->verb_count && !call.verb; i++) {
        const char *name = noun->verbs[i].name;
        if (name && (argc < 2 || strcmp(argv[1], name) != 0)) continue;
        call.verb = &noun->verbs[i];
        if (name) used = 2;
    }
    if (!call.verb) {
        if (argc < 2)
            print_help(noun);
        else
            refuse_verb(&call, argv[1]);
        return 2;
    }
    if (call.verb->flags && call.verb->flags->size) call.flags = mem_zalloc(call.verb->flags->size);
    int status = take_args(&call, argv + used, argc - used);
    if (!status && !call.named && !(call.verb->traits & VERB_OFFLINE)) call.place = profile_node();
    if (!status) status = call.verb->run(&call);
    mem_free(call.flags);
    json_done(&call.answer);
    cli_redis_close(&call.redis);
    return status;
}

int command_run(const struct command *c, int argc, char **argv)
{
    return c->run ? c->run(argc, argv) : noun_main(c->noun, argc, argv);
}

/* ---- asking ---- */

void verb_plain_value(const char *name, size_t name_len, const char *value, char *out, size_t size)
{
    str n = str_from(name, name_len);
    u64 number;

    snprintf(out, size, "%s", value);
    if (str_equal(n, STR("replace-after")) && value_duration(value, &number))
        snprintf(out, size, "%lu", number / NANOS_SEC);
    else if (memmem(name, name_len, "bytes", 5) && value_bytes(value, &number))
        snprintf(out, size, "%lu", number);
}

static bool put_row(struct buf *out, const char *row)
{
    const char *equals = strchr(row, '=');
    char name[1100], value[1100], plain[1100], word[64];

    if (strlen(row) >= 350 || (size_t)(equals - row) >= sizeof word) return false;
    snprintf(word, sizeof word, "%.*s", (int)(equals - row), row);
    verb_plain_value(word, strlen(word), equals + 1, plain, sizeof plain);
    if (!url_put(name, sizeof name, word) || !url_put(value, sizeof value, plain)) return false;
    buf_printf(out, "%s%s=%s", out->len ? "&" : "", name, value);
    return true;
}

bool call_was_refused_with(const struct verb_call *call, const char *error)
{
    return call->status && str_equal(json_get_str(&call->answer, 0, "error"), str_of(error));
}

static bool take_answer(struct verb_call *call, struct http_answer *a)
{
    str body = buf_str(&a->body);
    bool ok = a->status == 200 && a->whole, passes_on = call->json && !(call->verb->traits & VERB_TELLS);

    call->status = ok ? 0 : 1;
    json_done(&call->answer);
    call->is_unanswered = !a->refused && (a->status == 0 || !a->whole || a->status >= 500 || a->status == 307);
    if (call->retries && call->is_unanswered) return false;
    if (a->status == 0) {
        call_fail(call, http_error(a), "%s%s", a->problem, dial_remedy(a->problem));
    } else if (!a->whole) {
        call_fail(call, "UNKNOWN", "%s", a->problem);
    } else if (passes_on) {
        fwrite(body.at, 1, body.len, stdout);
    } else if (json_parse(&call->answer, body) != OK) {
        call_fail(call, "FAILED", "%s:%u answers %u: %.*s", call->place.host, call->place.port, a->status,
               STR_ARG(body));
        call->status = 1;
    } else if (!ok && !(call->handled_error && call_was_refused_with(call, call->handled_error))) {
        str error = json_get_str(&call->answer, 0, "error"),
            reason = json_get_str(&call->answer, 0, "reason");
        call_fail(call, http_error(a), "%.*s: %.*s", STR_ARG(error), STR_ARG(reason));
    }
    return call->status == 0 && !passes_on;
}

static bool ask(struct verb_call *call, struct http_request *q)
{
    struct http_answer a;

    q->place = call->place;
    q->env = call->env;
    cli_admin_ask_leader(q, &a);
    bool taken = take_answer(call, &a);
    http_answer_done(&a);
    return taken;
}

bool call_get(struct verb_call *call, const char *path)
{
    struct http_request q = {.method = "GET", .path = path, .timeout_ms = GET_TIMEOUT_MS};

    return ask(call, &q);
}

static bool ask_here(struct verb_call *call, const char *method, const char *path)
{
    struct http_request q = {.method = method, .path = path, .place = call->place, .timeout_ms = GET_TIMEOUT_MS};
    struct http_answer a;

    http_ask(&q, &a);
    bool taken = take_answer(call, &a);
    http_answer_done(&a);
    return taken;
}

bool call_get_here(struct verb_call *call, const char *path) { return ask_here(call, "GET", path); }
bool call_post_here(struct verb_call *call, const char *path) { return ask_here(call, "POST", path); }

bool call_get_addresses(struct verb_call *call)
{
    struct http_request q = {.method = "GET", .path = "/v1/addresses", .place = call->place, .timeout_ms = GET_TIMEOUT_MS};
    struct http_answer a;

    call->status = 0;
    if (cli_admin_ask(&q, &call->answer, &a)) return true;
    if (a.status == 403 || a.status == 404) return call_get_here(call, "/v1/nodes"); /* an older node */
    call->status = call_fail(call, http_error(&a), "%s%s", a.problem, dial_remedy(a.problem));
    return false;
}

bool call_post_plain(struct verb_call *call, const char *path, str body)
{
    struct http_request q = {.method = "POST", .path = path, .body = body, .timeout_ms = POST_TIMEOUT_MS};

    return ask(call, &q);
}

bool call_post(struct verb_call *call, const char *path, const char *more)
{
    struct buf body = {0};
    bool good = true;

    buf_append_text(&body, more);
    for (u32 i = 0; i < call->row_count && good; i++) good = put_row(&body, call->rows[i]);
    if (call->dry_run) buf_printf(&body, "%sdry-run=1", body.len ? "&" : "");
    if (call->force) buf_printf(&body, "%sforce=1", body.len ? "&" : "");
    if (call->accept_risk) buf_printf(&body, "%saccept-risk=1", body.len ? "&" : "");
    if (!good) {
        call->status = refuse(call, "settings must have the form name=value, and at most 350 bytes in total");
    } else {
        good = call_post_plain(call, path, buf_str(&body));
    }
    buf_done(&body);
    return good;
}

bool call_confirm(const struct verb_call *call, const char *question)
{
    char answer[8] = "";

    if (call->yes || call->json || !isatty(STDIN_FILENO)) return true;
    fprintf(stderr, "%s [y/N] ", question);
    if (fgets(answer, sizeof answer, stdin) && (answer[0] == 'y' || answer[0] == 'Y')) return true;
    fprintf(stderr, "nothing was done\n");
    return false;
}

int call_status(const struct verb_call *call)
{
    return call->status;
}

int call_command(struct verb_call *call, const char *path, const char *more, const char *done, ...)
{
    va_list args;

    if (!call_post(call, path, more)) return call->status;
    if (call->dry_run && (call->noun == &user_noun || call->noun == &role_noun))
        printf("nothing was done; it would be accepted\n"); /* replicas are not concerned */
    else if (call->dry_run)
        print_plan(call);
    if (call->dry_run) return 0;
    va_start(args, done);
    vprintf(done, args);
    va_end(args);
    return 0;
}

/* ---- plans ---- */

static void print_step(const struct json *j, u32 step)
{
    u64 to = json_get_u64(j, step, "to-node"), from = json_get_u64(j, step, "from-node");
    u64 bytes = json_get_u64(j, step, "bytes");

    printf("  %.*s group %lu", STR_ARG(json_get_str(j, step, "kind")),
           json_get_u64(j, step, "group"));
    if (from) printf(" from node %lu", from);
    if (to) printf(" to node %lu", to);
    if (bytes) printf(", %s", units_bytes(bytes).at);
    printf(" (%.*s)\n", STR_ARG(json_get_str(j, step, "reason")));
}

void print_plan(const struct verb_call *call)
{
    const struct json *j = &call->answer;
    u32 steps = json_get(j, 0, "steps"), blocked = json_get(j, 0, "blocked");
    u64 running = json_get_u64(j, 0, "moves-running"), wanted = json_get_u64(j, 0, "bytes-wanted");
    u64 all_blocked = json_get_u64(j, 0, "blocked-count");

    if (call->dry_run) printf("nothing was done; it would be accepted\n");
    u64 leader = json_get_u64(j, 0, "core-leader");
    if (!json_get_true(j, 0, "complete") && leader)
        printf("this plan may be incomplete: node %lu leads the metadata service, but is unreachable\n", leader);
    else if (!json_get_true(j, 0, "complete"))
        printf("this plan may be incomplete: the leader of the metadata service is unknown\n");
    if (json_get_true(j, 0, "paused"))
        printf("rebalancing is paused: no new move starts until quorate rebalance resume\n");
    printf("%s\n", json_count(j, steps) ? "next steps:" : "nothing has to be moved");
    for (u32 i = json_each(j, steps, 0); i; i = json_each(j, steps, i)) print_step(j, i);
    if (running)
        printf("in progress: %lu moves, %s remaining\n", running,
               units_bytes(json_get_u64(j, 0, "bytes-running")).at);
    if (wanted && (running || json_count(j, steps)))
        printf("to be moved in all: %s\n", units_bytes(wanted).at);
    for (u32 i = json_each(j, blocked, 0); i; i = json_each(j, blocked, i))
        printf("blocked: %.*s\n", STR_ARG(json_str(j, i)));
    if (all_blocked > json_count(j, blocked))
        printf("... and %lu more\n", all_blocked - json_count(j, blocked));
}
