/* `quorate subject`: the data of one person in a keyspace with subjects=hashtag. */
#include "cli/admin/subject_cmd.h"

#include "base/units.h"
#include "cli/common/commands.h"
#include "cli/common/listing.h"
#include "model/consumer/commands.h"

#include <stdio.h>

#define KEYS_FILE_ADVICE                                                                           \
    "backups: run quorate backup keys FILE, and destroy all older copies of that file\n"

enum { ATOMIC_PAGES_MAX = 10, PASSES_MAX = 3 };

bool subject_take_page(const struct verb_call *call, i64 *cursor, str *rest)
{
    return (resp_take_number(call_reply(call), '*', cursor, rest) &&
            resp_take_number(*rest, ':', cursor, rest)) ||
           call_fail_malformed(call);
}

/* False also below format level 4, and for a user who may not list the keys. */
static bool is_large(struct verb_call *call, str subject)
{
    i64 cursor = 0;
    str keys;

    for (u32 i = 0; i < ATOMIC_PAGES_MAX; i++)
        if (!cli_redis_ask(&call->redis, MAY_REPEAT,
                           WORDS(STR("Q.SUBJECT"), STR("SCAN"), subject, NUMBER_STR(cursor))) ||
            !subject_take_page(call, &cursor, &keys) || !cursor)
            return false;
    return true;
}

/* A client may rename a key behind the cursor, so only a pass that finds no key ends the erasure. */
static bool erase_in_pages(struct verb_call *call, str subject, i64 *count)
{
    for (u32 pass = 0; pass < PASSES_MAX; pass++) {
        i64 before = *count, cursor = 0, deleted;
        str rest;
        do {
            if (!call_redis(call, MAY_REPEAT,
                            WORDS(STR("Q.SUBJECT"), STR("DELETE"), subject, NUMBER_STR(cursor))) ||
                !subject_take_page(call, &cursor, &rest))
                return false;
            if (!resp_line_integer(rest, &deleted)) return call_fail_malformed(call);
            *count += deleted;
        } while (cursor);
        if (*count == before) return true;
    }
    return !call_fail(
        call, "BUSY",
        "a client still writes keys of the subject: stop the client, and erase again");
}

static int subject_erase(struct verb_call *call)
{
    str subject = str_of(call->words[1]);
    i64 count = 0;

    if (!call_confirm(call, "Erase the subject for good, also from all backups?")) return 1;
    if (!call_open_redis(call, call->words[0])) return 1;
    bool ok = is_large(call, subject)
                  ? erase_in_pages(call, subject, &count)
                  : call_redis(call, MAY_REPEAT, WORDS(STR("Q.SUBJECT"), STR("ERASE"), subject)) &&
                        call_reply_integer(call, &count);
    if (ok && call->json)
        printf("{\"deleted\":%ld}\n", count);
    else if (ok)
        printf("deleted %ld key%s, and the subject's encryption key\n"
               "files of the nodes: run quorate subject purge %s\n" KEYS_FILE_ADVICE,
               count, count == 1 ? "" : "s", call->words[0]);
    return !ok;
}

enum { KEYS, HAS_KEY, ERASED_MS, MARK, FACTS }; /* in the order of the reply */

static bool read_facts(struct verb_call *call, const char *subject, i64 facts[FACTS])
{
    i64 count;
    str rest, whole, name;

    if (!call_redis(call, MAY_REPEAT,
                    (const str[]){STR("Q.SUBJECT"), STR("STATUS"), str_of(subject)}, 3))
        return false;
    bool ok = resp_take_number(call_reply(call), '*', &count, &rest);
    for (u32 i = 0; i < FACTS && ok; i++)
        ok = resp_take_bulk(&rest, &whole, &name) && resp_take_number(rest, ':', &facts[i], &rest);
    return ok || call_fail_malformed(call);
}

static void print_status(const struct verb_call *call, const i64 facts[FACTS],
                         const struct purge_nodes *nodes)
{
    if (call->json) {
        printf("{\"keys\":%ld,\"has-key\":%s,\"erased-ms\":%ld", facts[KEYS],
               facts[HAS_KEY] ? "true" : "false", facts[ERASED_MS]);
        if (facts[MARK]) printf(",");
        if (facts[MARK]) (void)purge_nodes_print(nodes, call, (u64)facts[MARK]);
        printf("}\n");
        return;
    }
    printf("keys: %ld\nencryption key: %s\nerased: %s\n", facts[KEYS],
           facts[HAS_KEY] ? "yes" : "none",
           facts[ERASED_MS] ? units_utc((u64)facts[ERASED_MS]).at : "never");
    if (!facts[MARK]) return;
    printf("\n");
    if (purge_nodes_print(nodes, call, (u64)facts[MARK]))
        printf("\nfiles of the nodes: purged\n");
    else
        printf("\nfiles of the nodes: NOT purged; run quorate subject purge %s\n", call->words[0]);
    printf("backups: readable with any keys file that was written before the erasure; destroy "
           "those\n");
}

static int subject_status(struct verb_call *call)
{
    struct purge_nodes nodes = {0};
    i64 facts[FACTS] = {0};

    if (!call_open_redis(call, call->words[0])) return 1;
    bool ok = read_facts(call, call->words[1], facts) &&
              (!facts[MARK] || purge_nodes_ask(&nodes, call, call->words[0]));
    if (ok) print_status(call, facts, &nodes);
    purge_nodes_done(&nodes);
    return !ok;
}

/* ---- Legal holds ---- */

static int change_hold(struct verb_call *call, str verb, const char *state)
{
    const str words[] = {STR("Q.SUBJECT"), verb, str_of(call->words[1]), str_of(call->words[2])};

    return !(call_open_redis(call, call->words[0]) &&
             call_redis(call, MAY_REPEAT, words, ARRAY_LEN(words)) &&
             call_report(call, call->words[2], state));
}

static int subject_hold(struct verb_call *call) { return change_hold(call, STR("HOLD"), "placed"); }

static int subject_release(struct verb_call *call)
{
    return change_hold(call, STR("RELEASE"), "released");
}

static int subject_holds(struct verb_call *call)
{
    static const char *const headers[] = {"HOLD", "PLACED BY"};
    struct json j = {0};
    struct table t;
    bool ok = call_open_redis(call, call->words[0]) &&
              call_redis(call, MAY_REPEAT, WORDS(STR("Q.SUBJECT"), STR("HOLDS"))) &&
              (listing_take(&call->redis, NULL, "holds", &j) || call_fail_malformed(call));

    if (ok && call->json) {
        printf("%.*s\n", STR_ARG(call_reply(call)));
    } else if (ok) {
        table_init(&t, headers, ARRAY_LEN(headers));
        for (u32 all = json_get(&j, 0, "holds"), at = 0; (at = json_each(&j, all, at));) {
            listing_put_cell(&t, json_get_str(&j, at, "name"));
            listing_put_cell(&t, json_get_str(&j, at, "owner"));
        }
        table_print(&t, "", stdout);
    }
    json_done(&j);
    return !ok;
}

static const struct verb verbs[] = {
    {"export", "KEYSPACE SUBJECT", "print all keys of the subject with their values, as JSON", 2, 2,
     VERB_TELLS, subject_export, NULL},
    {"erase", "KEYSPACE SUBJECT",
     "delete the subject's keys, and the key that encrypts it in backups", 2, 2, VERB_TELLS,
     subject_erase, &flags_yes},
    {"purge", "KEYSPACE",
     "remove all erased subjects from views, feeds, history, logs and files; exit with 1 while a "
     "node or a copy may have them",
     1, 1, VERB_TELLS, subject_purge, &copies_flags},
    {"status", "KEYSPACE SUBJECT",
     "show what is left of the subject, and which nodes have purged it", 2, 2, VERB_TELLS,
     subject_status, NULL},
    {"hold", "KEYSPACE SUBJECT HOLD",
     "place a legal hold of this name, which refuses the subject's erasure", 3, 3, VERB_TELLS,
     subject_hold, NULL},
    {"release", "KEYSPACE SUBJECT HOLD", "remove a legal hold", 3, 3, VERB_TELLS, subject_release,
     NULL},
    {"holds", "KEYSPACE", "list the legal holds", 1, 1, VERB_TELLS, subject_holds, NULL},
};

const struct noun subject_noun = {
    "subject",
    "Export or erase the data of one person. In a keyspace with subjects=hashtag, the keys "
    "user:{42} and cart:{42}\nbelong to the subject 42.",
    verbs, ARRAY_LEN(verbs),
    "  quorate subject export people 42\n"
    "  quorate subject erase people 42\n"
    "  quorate subject purge people\n"};
