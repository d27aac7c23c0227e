/* `quorate subject`: the data of one person in a keyspace with subjects=hashtag. */
#include "cli/admin/subject_cmd.h"

#include "base/units.h"
#include "cli/common/commands.h"
#include "wire/resp/resp.h"

#include <stdio.h>

#define KEYS_FILE_ADVICE                                                                           \
    "backups: run quorate backup keys FILE, and destroy all older copies of that file\n"

static int subject_erase(struct verb_call *call)
{
    const str words[] = {STR("Q.SUBJECT"), STR("ERASE"), str_of(call->words[1])};
    i64 count = 0;

    if (!call_confirm(call, "Erase the subject for good, also from all backups?")) return 1;
    if (!call_open_redis(call, call->words[0])) return 1;
    bool ok = call_redis(call, MAY_REPEAT, words, ARRAY_LEN(words)) &&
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

static const struct verb verbs[] = {
    {"export", "KEYSPACE SUBJECT", "print all keys of the subject with their values, as JSON", 2, 2,
     VERB_TELLS, subject_export, NULL},
    {"erase", "KEYSPACE SUBJECT",
     "delete the subject's keys, and the key that encrypts it in backups", 2, 2, VERB_TELLS,
     subject_erase, &flags_yes},
    {"purge", "KEYSPACE",
     "remove all erased subjects from feeds, history, logs and files; exit with 1 unless all nodes "
     "did",
     1, 1, VERB_TELLS, subject_purge, NULL},
    {"status", "KEYSPACE SUBJECT",
     "show what is left of the subject, and which nodes have purged it", 2, 2, VERB_TELLS,
     subject_status, NULL},
};

const struct noun subject_noun = {
    "subject",
    "Export or erase the data of one person. In a keyspace with subjects=hashtag, the keys "
    "user:{42} and cart:{42}\nbelong to the subject 42.",
    verbs, ARRAY_LEN(verbs),
    "  quorate subject export people 42\n"
    "  quorate subject erase people 42\n"
    "  quorate subject purge people\n"};
