/* `quorate saga`: definitions, and what became of their sagas. All of it is done by the functions of saga/saga.lua. */
#include "cli/common/commands.h"
#include "cli/common/table.h"
#include "cli/common/values.h"
#include "cli/common/verb_redis.h"

#include "base/escape.h"
#include "base/prng.h"
#include "base/units.h"
#include "model/saga/saga.h"
#include "wire/resp/error_texts.h"
#include "wire/resp/resp.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/random.h>
#include <unistd.h>

enum { WORDS_MAX = 8, FILE_MAX = 1 << 20, LIST_MOST = 1000 };

/* The value of name=value; NULL: it was not given. */
static const char *row(const struct verb_call *call, const char *name)
{
    size_t len = strlen(name);

    for (u32 i = 0; i < call->row_count; i++)
        if (!strncmp(call->rows[i], name, len) && call->rows[i][len] == '=')
            return call->rows[i] + len + 1;
    return NULL;
}

/* ---- asking ---- */

static bool open_keyspace(struct verb_call *call)
{
    return call_open_redis(call, verb_row(call, "keyspace=", "default"));
}

static bool ask(struct verb_call *call, const str *words, u32 count)
{
    if (cli_redis_ask(&call->redis, MAY_REPEAT, words, count)) return true;
    if (cli_redis_error_is(&call->redis, RESP_TEXT_NO_FUNCTION))
        return !call_fail(call, "NOSAGA",
                          "no saga is defined in this keyspace: quorate saga define NAME FILE");
    /* Other names, like NOPERM, say something. */
    if (!cli_redis_error_is(&call->redis, "SAGA ")) return call_fail_redis(call);
    return !call_fail(call, "REFUSED", "%s", call->redis.problem + strlen("SAGA "));
}

/* One function of the library, in a connection of its own. */
static bool run(struct verb_call *call, bool is_read, const str *argv, u32 argc)
{
    str words[WORDS_MAX] = {is_read ? STR("FCALL_RO") : STR("FCALL"), argv[0], STR("1"),
                            STR(SAGA_KEY)};

    for (u32 i = 1; i < argc; i++) words[3 + i] = argv[i];
    return open_keyspace(call) && ask(call, words, 3 + argc);
}

static bool take_text(str *from, str *out)
{
    str whole;
    return resp_take_bulk(from, &whole, out);
}

/* ---- define ---- */

static bool read_definition(struct verb_call *call, const char *path, struct buf *out)
{
    int fd = strcmp(path, "-") ? open(path, O_RDONLY | O_CLOEXEC) : STDIN_FILENO;
    ssize_t got = fd < 0 ? -1 : 1;

    while (got > 0 && out->len < FILE_MAX) {
        got = read(fd, buf_reserve(out, 4096), 4096);
        if (got > 0) buf_extend(out, (size_t)got);
    }
    if (fd > STDIN_FILENO) close(fd);
    return got == 0 || !call_fail(call, "FAILED", "cannot read %s: %s", path,
                                  got < 0 ? strerror(errno) : "over 1 MiB");
}

static int define_run(struct verb_call *call)
{
    struct buf text = {0};

    bool ok = read_definition(call, call->words[1], &text) && open_keyspace(call) &&
              ask(call, (str[]){STR("FUNCTION"), STR("LOAD"), STR("REPLACE"), saga_library()}, 4) &&
              ask(call,
                  (str[]){STR("FCALL"), STR("saga_define"), STR("1"), STR(SAGA_KEY),
                          str_of(call->words[0]), buf_str(&text)},
                  6);
    if (ok) printf(call->json ? "{\"defined\":\"%s\"}\n" : "%s is defined\n", call->words[0]);
    buf_done(&text);
    return !ok;
}

/* ---- start ---- */

static int start_run(struct verb_call *call)
{
    const char *id = row(call, "id"), *input = call->word_count > 1 ? call->words[1] : "{}";
    char chosen[40];
    u64 chance[2] = {0};
    str rest, state;

    if (!id) {
        if (getrandom(chance, sizeof chance, 0) != sizeof chance)
            return call_fail(call, "FAILED", "cannot get random bytes for the saga id");
        snprintf(chosen, sizeof chosen, "%016lx%016lx", chance[0], chance[1]);
        id = chosen;
    }
    /* Sent again it starts nothing, as it has an id. */
    bool ok = run(call, false,
                  (str[]){STR("saga_start"), str_of(call->words[0]), str_of(id), str_of(input)}, 4);
    rest = call_reply(call);
    if (ok && take_text(&rest, &state))
        printf(call->json ? "{\"id\":\"%s\",\"state\":\"%.*s\"}\n" : "%s %.*s\n", id,
               STR_ARG(state));
    return !ok;
}

/* ---- list ---- */

static void put_row_json(const str *fields, bool first)
{
    static const char *const names[] = {"id", "state", "name", "step", "for_ms", "why"};
    struct buf out = {0};
    bool begins = true;

    buf_append_text(&out, first ? "{" : ",{");
    for (u32 i = 0; i < ARRAY_LEN(names); i++) json_put_text(&out, &begins, names[i], fields[i]);
    buf_append_u8(&out, '}');
    fwrite(buf_bytes(&out), 1, out.len, stdout);
    buf_done(&out);
}

static void print_plain(str s, int width)
{
    struct buf safe = {0};

    escape_append(&safe, s); /* a newline would forge a row */
    printf("%-*.*s ", width, STR_ARG(buf_str(&safe)));
    buf_done(&safe);
}

static void put_row(const str *fields)
{
    static const int widths[] = {32, 8, 12, 12, 0, 0};
    i64 ms = 0;

    for (u32 i = 0; i < 4; i++) print_plain(fields[i], widths[i]);
    if (!str_to_i64(fields[4], &ms)) ms = 0;
    printf("%6ld s  ", ms / 1000);
    print_plain(fields[5], 0);
    putchar('\n');
}

static int list_run(struct verb_call *call)
{
    const char *state = row(call, "state");
    char most[12];
    i64 count = 0, parts;
    str rest, fields[6];

    snprintf(most, sizeof most, "%d", LIST_MOST);
    bool ok = run(call, true, (str[]){STR("saga_list"), str_of(state ? state : ""), str_of(most)},
                  3);
    rest = call_reply(call);
    ok = ok && resp_take_number(rest, '*', &count, &rest);
    if (ok && call->json) fputs("{\"sagas\":[", stdout);
    if (ok && !call->json && count)
        puts("saga                             state    name         step              for  why");
    for (i64 i = 0; i < count && ok; i++) {
        ok = resp_take_number(rest, '*', &parts, &rest) && parts == ARRAY_LEN(fields);
        for (u32 f = 0; f < ARRAY_LEN(fields) && ok; f++) ok = take_text(&rest, &fields[f]);
        if (ok && call->json) put_row_json(fields, i == 0);
        if (ok && !call->json) put_row(fields);
    }
    if (ok && call->json) puts("]}");
    if (ok && !call->json && !count) puts(state ? "none" : "no saga is running or parked");
    return !ok;
}

/* ---- show, retry ---- */

static int show_run(struct verb_call *call)
{
    i64 count = 0;
    str rest, line;

    bool ok = run(call, true, (str[]){STR("saga_show"), str_of(call->words[0])}, 2);
    rest = call_reply(call);
    ok = ok && resp_take_number(rest, '*', &count, &rest);
    for (; count && ok; count--) {
        ok = take_text(&rest, &line);
        if (ok) printf("%.*s\n", STR_ARG(line));
    }
    return !ok;
}

static int retry_run(struct verb_call *call)
{
    const char *settled = row(call, "settled");
    str rest, state;

    bool is_yes, is_settled = settled && value_switch(settled, &is_yes) && is_yes;
    bool ok = run(
        call, false,
        (str[]){STR("saga_retry"), str_of(call->words[0]), is_settled ? STR("settled") : STR("")},
        3);
    rest = call_reply(call);
    if (ok && take_text(&rest, &state))
        printf(call->json ? "{\"state\":\"%.*s\"}\n" : "%.*s\n", STR_ARG(state));
    return !ok;
}

static const struct verb verbs[] = {
    {"define", "NAME FILE.json [keyspace=NAME]",
     "define a saga: steps with actions, compensations and timeouts; - reads standard input", 2, 2,
     VERB_ROWS | VERB_TELLS | VERB_MINUS, define_run, NULL},
    {"start", "NAME [INPUT] [id=ID] [keyspace=NAME]",
     "start a saga; repeating an id starts no second saga", 1, 2, VERB_ROWS | VERB_TELLS, start_run,
     NULL},
    {"list", "[state=running|undoing|parked|done|undone] [keyspace=NAME]",
     "list running sagas, and parked sagas that need an operator", 0, 0, VERB_ROWS | VERB_TELLS,
     list_run, NULL},
    {"show", "ID [keyspace=NAME]", "print a saga's state and history as JSON lines", 1, 1,
     VERB_ROWS | VERB_TELLS, show_run, NULL},
    {"retry", "ID [settled=yes|no] [keyspace=NAME]",
     "retry the failed compensation of a parked saga; settled=yes records that it was done by hand",
     1, 1, VERB_ROWS | VERB_TELLS, retry_run, NULL},
};

const struct noun saga_noun = {"saga",
                               "Manage sagas. A saga is a sequence of steps that either completes "
                               "or is compensated, even if nodes fail.\n"
                               "See docs/how-to/sagas.md.",
                               verbs, ARRAY_LEN(verbs),
                               "  quorate saga define order examples/order/order.json\n"
                               "  quorate saga start order '{\"item\":\"lamp\"}' id=order-17\n"
                               "  quorate saga list\n"
                               "  quorate saga show order-17\n"
                               "  quorate saga retry order-17\n"};
