/* `quorate sum`: the contributor's and the collector's side of secret-shared sums. */
#include "cli/privacy/round.h"

#include "cli/common/commands.h"
#include "cli/common/read_file.h"
#include "cli/privacy/vector.h"
#include "security/privacy/shares.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define INPUT_BYTES_MAX ((size_t)2048 * MIB)

static str round_name(const struct verb_call *call)
{
    return str_of(call->word_count ? call->words[0] : "");
}

static bool has_row(const struct verb_call *call, const char *name)
{
    return verb_row(call, name, NULL) ||
           !call_fail(call, "USAGE", "%s is missing; see quorate sum --help", name);
}

static int with_parties(struct verb_call *call, bool (*act)(struct verb_call *, struct parties *))
{
    struct parties all;

    if (!has_row(call, "parties=")) return 2;
    int status = parties_load(call, verb_row(call, "parties=", ""), &all) ? !act(call, &all) : 2;
    parties_done(&all);
    return status;
}

static bool ask_all(struct parties *all, const str *words, u32 count)
{
    for (u32 i = 0; i < all->count; i++)
        if (!party_ask(&all->at[i], words, count)) return false;
    return true;
}

/* ---- open, drop ---- */

static bool open_round(struct verb_call *call, struct parties *all)
{
    const str words[] = {STR("Q.SUM"),
                         STR("OPEN"),
                         round_name(call),
                         STR("LENGTH"),
                         str_of(verb_row(call, "length=", "")),
                         STR("MIN"),
                         str_of(verb_row(call, "min=", "")),
                         STR("FRACTION"),
                         str_of(verb_row(call, "fraction-bits=", "0"))};
    struct shared_round r;

    return ask_all(all, words, ARRAY_LEN(words)) && round_look_up(all, round_name(call), &r) &&
           call_report(call, call->words[0], "open");
}

static int open_run(struct verb_call *call)
{
    return has_row(call, "length=") && has_row(call, "min=") ? with_parties(call, open_round) : 2;
}

static bool drop_round(struct verb_call *call, struct parties *all)
{
    return ask_all(all, (str[]){STR("Q.SUM"), STR("DROP"), round_name(call)}, 3) &&
           call_report(call, call->words[0], "dropped");
}

static int drop_run(struct verb_call *call) { return with_parties(call, drop_round); }

/* ---- add ---- */

static bool encode(struct verb_call *call, const struct shared_round *r, str text, struct buf *out)
{
    const char *problem = vector_parse(text, (u32)r->fraction_bits, out);
    size_t count = out->len / SHARE_ELEMENT_BYTES;

    if (problem) return !call_fail(call, "INVALID", "element %zu %s", count + 1, problem);
    return count == r->length ||
           !call_fail(call, "INVALID", "the input has %zu numbers, and the round needs %llu", count,
                      (unsigned long long)r->length);
}

/* The collector chooses the round's minimum, so a contributor checks it before any share leaves. */
static bool may_contribute(struct verb_call *call, const struct shared_round *r)
{
    if (r->minimum_least < strtoull(verb_row(call, "min=", "0"), NULL, 10))
        return !call_fail(call, "REFUSED",
                          "a party would release the sum of only %llu contributors",
                          (unsigned long long)r->minimum_least);
    return r->is_open || !call_fail(call, "REFUSED", "the round takes no more shares");
}

static bool add_vector(struct verb_call *call, struct parties *all)
{
    const char *path = verb_row(call, "input=", "/dev/stdin");
    struct buf text = {0}, vector = {0};
    struct shared_round r;
    bool ok = (read_file(path, INPUT_BYTES_MAX, &text) ||
               !call_fail(call, "INVALID", "%s: %s", path, strerror(errno))) &&
              round_look_up(all, round_name(call), &r) && may_contribute(call, &r) &&
              encode(call, &r, buf_str(&text), &vector) && round_contribute(all, &r, &vector);

    buf_done(&text);
    buf_done(&vector);
    return ok && call_report(call, call->words[0], "given this vector");
}

static int add_run(struct verb_call *call) { return with_parties(call, add_vector); }

/* ---- status ---- */

static void put_rounds(const struct party *p, const char *const *headers, u32 columns,
                       struct table *t)
{
    const struct json *j = &p->listing;
    u32 rounds = json_get(j, 0, "rounds");

    for (u32 row = json_each(j, rounds, 0); row; row = json_each(j, rounds, row)) {
        listing_put_cell(t, str_of(p->url));
        for (u32 i = 1; i < columns; i++)
            listing_put_cell(t, json_get_str(j, row, headers[i] + (headers[i][0] == '>')));
    }
}

static bool show_status(struct verb_call *call, struct parties *all)
{
    static const char *const headers[] = {"party", "name",    "state",         ">contributors",
                                          ">min",  ">length", ">fraction-bits"};
    struct buf json = {0};
    struct table t;

    for (u32 i = 0; i < all->count; i++)
        if (!round_list(&all->at[i], round_name(call))) return false;
    table_init(&t, headers, ARRAY_LEN(headers));
    for (const struct party *p = all->at; p < all->at + all->count; p++) {
        str listing = buf_str(&p->redis.reply);
        buf_append_text(&json, json.len ? ",{\"party\":" : "{\"party\":");
        json_put(&json, str_of(p->url));
        buf_printf(&json, ",%.*s", (int)listing.len - 1, (const char *)listing.at + 1);
        if (!call->json) put_rounds(p, headers, ARRAY_LEN(headers), &t);
    }
    if (call->json)
        printf("{\"parties\":[%.*s]}\n", STR_ARG(buf_str(&json)));
    else
        table_print(&t, "", stdout);
    buf_done(&json);
    return true;
}

static int status_run(struct verb_call *call) { return with_parties(call, show_status); }

/* ---- collect ---- */

static void print_sum(const struct verb_call *call, const struct shared_round *r,
                      const struct round_result *result)
{
    struct buf out = {0};

    if (call->json)
        buf_printf(&out, "{\"contributors\":[%.*s],\"dropouts\":[%.*s],\"sum\":[",
                   STR_ARG(buf_str(&result->included)), STR_ARG(buf_str(&result->dropouts)));
    else
        (void)fprintf(stderr, "the sum of %u contributors; %u dropped out\n",
                      result->included_count, result->dropout_count);
    vector_print(buf_str(&result->sum), (u32)r->fraction_bits, call->json ? "," : "\n", &out);
    buf_append_text(&out, call->json ? "]}\n" : "\n");
    (void)fwrite(buf_bytes(&out), 1, out.len, stdout);
    buf_done(&out);
}

static bool collect(struct verb_call *call, struct parties *all)
{
    struct round_result result = {0};
    struct shared_round r;
    bool ok = round_look_up(all, round_name(call), &r) && round_collect(all, &r, &result);

    if (ok) print_sum(call, &r, &result);
    buf_done(&result.sum);
    buf_done(&result.included);
    buf_done(&result.dropouts);
    return ok;
}

static int collect_run(struct verb_call *call) { return with_parties(call, collect); }

/* ---- The command ---- */

#define FLAGS (VERB_ROWS | VERB_ONCE | VERB_TELLS)

static const struct verb verbs[] = {
    {"open", "NAME parties=FILE length=N min=N [fraction-bits=N]", "open a round at every party", 1,
     1, FLAGS, open_run, NULL},
    {"add", "NAME parties=FILE [input=FILE] [min=N]",
     "split a vector of numbers, by default from standard input, and give each party a share", 1, 1,
     FLAGS, add_run, NULL},
    {"status", "[NAME] parties=FILE", "show each party's rounds and their numbers of contributors",
     0, 1, FLAGS, status_run, NULL},
    {"collect", "NAME parties=FILE", "end a round, and print the sum of the complete contributions",
     1, 1, FLAGS, collect_run, NULL},
    {"drop", "NAME parties=FILE", "remove a round at every party", 1, 1, FLAGS, drop_run, NULL},
};

const struct noun sum_noun = {"sum",
                              "Add up vectors that no single party can read. The parties are "
                              "separate clusters, whose operators\n"
                              "must not all collude. The file has their addresses and logins; "
                              "--node and --user do not apply.\n"
                              "See docs/how-to/secret-sums.md.",
                              verbs, ARRAY_LEN(verbs),
                              "  quorate sum open round7 parties=parties.txt length=3 min=10\n"
                              "  echo 4 0 -2 | quorate sum add round7 parties=parties.txt min=10\n"
                              "  quorate sum collect round7 parties=parties.txt\n"};
