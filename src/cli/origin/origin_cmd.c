/* `quorate origin`: the Q.ORIGIN commands of a keyspace, and the PostgreSQL adapter. */
#include "base/escape.h"
#include "cli/common/commands.h"
#include "cli/common/values.h"
#include "cli/common/verb_redis.h"
#include "cli/origin/adapter.h"
#include "server/self/address.h"
#include "wire/resp/resp.h"

#include <stdio.h>

/* ---- set, show and drop ---- */

static bool ask(struct verb_call *call, const str *words, u32 count)
{
    return call_open_redis(call, call->words[0]) && call_redis(call, MAY_REPEAT, words, count);
}

static int change(struct verb_call *call, const str *words, u32 count, const char *result)
{
    struct buf out = {0};
    bool ok = ask(call, words, count), is_first = true;

    if (call->json) {
        buf_append_u8(&out, '{');
        json_put_text(&out, &is_first, "keyspace", str_of(call->words[0]));
        json_put_text(&out, &is_first, "result", str_of(result));
        buf_append_u8(&out, '}');
    } else {
        buf_printf(&out, "the origin of %s is %s", call->words[0], result);
    }
    if (ok) printf("%.*s\n", STR_ARG(buf_str(&out)));
    buf_done(&out);
    return !ok;
}

static int set_run(struct verb_call *call)
{
    str words[2 + VERB_ROWS_MAX] = {STR("Q.ORIGIN"), STR("SET")};

    for (u32 i = 0; i < call->row_count; i++) words[2 + i] = str_of(call->rows[i]);
    return change(call, words, 2 + call->row_count, "set");
}

static int drop_run(struct verb_call *call)
{
    const str words[] = {STR("Q.ORIGIN"), STR("DROP"), STR("FORCE")};

    return change(call, words, call->force ? 3 : 2, "dropped");
}

struct shown {
    str state, options, error; /* `options` are bulk strings */
    i64 pending;
};

static bool read_shown(str rest, struct shown *out)
{
    str whole, name;
    i64 count;

    if (!resp_take_number(rest, '*', &count, &rest) || !resp_take_bulk(&rest, &whole, &name) ||
        !resp_take_bulk(&rest, &whole, &out->state) || !resp_take_bulk(&rest, &whole, &name) ||
        !resp_take_number(rest, '*', &count, &rest))
        return false;
    out->options = rest;
    while (count-- > 0)
        if (!resp_take_bulk(&rest, &whole, &name)) return false;
    out->options.len -= rest.len;
    return resp_take_bulk(&rest, &whole, &name) &&
           resp_take_number(rest, ':', &out->pending, &rest) &&
           resp_take_bulk(&rest, &whole, &name) && resp_take_bulk(&rest, &whole, &out->error);
}

static void put_shown_json(const struct shown *s, struct buf *out)
{
    bool is_first = true;

    buf_append_u8(out, '{');
    json_put_text(out, &is_first, "state", s->state);
    json_put_number(out, &is_first, "pending", (u64)s->pending);
    json_put_text(out, &is_first, "error", s->error);
    json_put_name(out, &is_first, "options");
    buf_append_u8(out, '[');
    for (str rest = s->options, whole, option; resp_take_bulk(&rest, &whole, &option);) {
        json_put(out, option);
        if (rest.len) buf_append_u8(out, ',');
    }
    buf_append_text(out, "]}");
}

static void put_shown(const struct shown *s, struct buf *out)
{
    buf_printf(out, "state    %.*s\noptions ", STR_ARG(s->state));
    for (str rest = s->options, whole, option; resp_take_bulk(&rest, &whole, &option);) {
        buf_append_u8(out, ' ');
        escape_append(out, option);
    }
    buf_printf(out, "\npending  %lld%s", (long long)s->pending, s->error.len ? "\nerror    " : "");
    escape_append(out, s->error);
}

static int show_run(struct verb_call *call)
{
    struct buf out = {0};
    struct shown shown = {0};
    bool ok = ask(call, (str[]){STR("Q.ORIGIN"), STR("SHOW")}, 2) &&
              (read_shown(call_reply(call), &shown) || call_fail_malformed(call));

    if (ok) {
        (call->json ? put_shown_json : put_shown)(&shown, &out);
        printf("%.*s\n", STR_ARG(buf_str(&out)));
    }
    buf_done(&out);
    return !ok;
}

/* ---- postgres ---- */

/* NULL: the options are valid. */
static const char *read_options(const struct verb_call *call, struct adapter_options *out)
{
    *out = (struct adapter_options){.table = verb_row(call, "table=", NULL),
                                    .key = verb_row(call, "key=", NULL),
                                    .installs = true,
                                    .keyspace = call->words[0],
                                    .prefix = verb_row(call, "prefix=", "")};
    (void)value_switch(verb_row(call, "install=", "yes"), &out->installs);
    out->invalidates_at_start = !strcmp(verb_row(call, "on-start=", "keep"), "invalidate");
    if (!out->table || !out->key) return "table= or key= is missing";
    if (!value_host_port(verb_row(call, "listen=", "127.0.0.1:8400"), out->listen.host,
                         &out->listen.port) ||
        !host_is_loopback(out->listen.host))
        return "listen= must be a loopback address such as 127.0.0.1:8400, because the adapter "
               "checks no login; run one beside each node";
    return NULL;
}

static int postgres_run(struct verb_call *call)
{
    struct adapter_options options;
    const char *usage = read_options(call, &options);
    char problem[600];

    if (usage) {
        (void)call_fail(call, "USAGE", "%s; see quorate origin --help", usage);
        return 2;
    }
    if (!call_find_redis(call, &options.nodes)) return 1;
    if (!invalidations_check(&options, problem, sizeof problem))
        return call_fail(call, "REFUSED", "%s", problem);
    return adapter_run(&options, problem, sizeof problem)
               ? 0
               : call_fail(call, "FAILED", "%s", problem);
}

/* ---- The command ---- */

#define WITH_ROWS (VERB_ROWS | VERB_ONCE | VERB_TELLS)

static const struct verb verbs[] = {
    {"set",
     "KEYSPACE url=URL [type=string|hash|json] [prefix=PREFIX] [ttl=DURATION] [miss-ttl=DURATION] "
     "[refresh-ahead=PERCENT] [write=none|through|behind] [conditional=yes|no] "
     "[on-refusal=keep|drop] [pending-max=N] [timeout=DURATION]",
     "give a keyspace an origin, replace all its options, or confirm a restored one", 1, 1,
     WITH_ROWS, set_run, NULL},
    {"show", "KEYSPACE", "show the origin's options, and the writes that it has not confirmed", 1,
     1, VERB_TELLS, show_run, NULL},
    {"drop", "KEYSPACE",
     "remove the origin and keep the cached keys; --force discards pending writes", 1, 1,
     VERB_TELLS, drop_run, &flags_force},
    {"postgres",
     "KEYSPACE table=TABLE key=COLUMN [prefix=PREFIX] [listen=ADDRESS] [install=yes|no] "
     "[on-start=keep|invalidate]",
     "serve a PostgreSQL table as an origin; the PG* variables name the database", 1, 1, WITH_ROWS,
     postgres_run, NULL},
};

const struct noun origin_noun = {
    "origin",
    "Make a keyspace a cache over an HTTP service or a PostgreSQL table.\n"
    "See docs/how-to/origins.md.",
    verbs, ARRAY_LEN(verbs),
    "  quorate origin set pages url='https://shop/pages/$key' ttl=5m refresh-ahead=80%\n"
    "  quorate origin postgres products table=products key=id\n"
    "  quorate origin set products url='http://127.0.0.1:8400/$suffix' type=hash write=behind "
    "conditional=yes\n"};
