/* `quorate ledger`: how a ledger is, and its members' word on who they are. Who has a node's key file speaks for that member; the node that is
 * asked only passes it on. */
#include "base/units.h"
#include "cli/common/commands.h"
#include "cli/common/read_file.h"
#include "cli/common/verb_redis.h"

#include "base/hex.h"
#include "model/core/core.h"
#include "model/ledger/keys.h"
#include "model/ledger/ledger.h"
#include "wire/resp/resp.h"

#include <stdio.h>
#include <string.h>

#define HEX (2 * DIGEST_BYTES + 1)

/* ---- Asking ---- */

static bool ask(struct verb_call *call, const str *words, u32 count)
{
    return call_open_redis(call, call->words[0]) &&
           (cli_redis_ask(&call->redis, MAY_REPEAT, words, count) || call_fail_redis(call));
}

static bool ask_bulk(struct verb_call *call, const str *words, u32 count, struct buf *out)
{
    bool ok = ask(call, words, count);
    str rest = call_reply(call), whole, value;

    if (ok && resp_take_bulk(&rest, &whole, &value))
        buf_append_str(out, value);
    else if (ok)
        ok = !call_fail(call, "FAILED", "the node gave no valid answer");
    return ok;
}

/* ---- status ---- */

static int status_run(struct verb_call *call)
{
    i64 count = 0, number;
    str rest, whole, name, value;

    bool ok = ask(call, (str[]){STR("Q.LEDGER"), STR("STATUS")}, 2);
    rest = call_reply(call);
    ok = ok && resp_take_number(rest, '*', &count, &rest);
    if (ok && call->json) putchar('{');
    for (i64 i = 0; i + 1 < count && resp_take_bulk(&rest, &whole, &name); i += 2) {
        bool is_text = resp_take_bulk(&rest, &whole, &value);
        if (!is_text && !resp_take_number(rest, ':', &number, &rest)) break;
        if (call->json)
            printf("%s\"%.*s\":", i ? "," : "", STR_ARG(name));
        else
            printf("%-19.*s ", STR_ARG(name));
        if (!is_text)
            printf("%ld", number);
        else /* numbers, hexadecimal digits and plain words */
            printf(call->json ? "\"%.*s\"" : "%.*s", STR_ARG(value));
        if (!call->json) putchar('\n');
    }
    if (ok && call->json) puts("}");
    return !ok;
}

/* ---- propose, approve ---- */

struct approval {
    struct buf members, next;
    struct digest ledger, hash;
    struct ledger_config now, then;
    struct ledger_keys keys;
    u32 place;
};

static void approval_done(struct approval *a)
{
    buf_done(&a->members);
    buf_done(&a->next);
}

static bool open_key(struct verb_call *call, struct ledger_keys *out)
{
    struct buf file = {0};
    const char *path = NULL;

    for (u32 i = 0; i < call->row_count; i++)
        if (!strncmp(call->rows[i], "key=", 4)) path = call->rows[i] + 4;
    if (!path)
        return !call_fail(call, "INVALID",
                          "key=FILE is missing: give ledger-N.key from the data directory of the "
                          "approving member");
    bool ok = read_file(path, 4096, &file) && ledger_keys_decode(buf_str(&file), out) == OK;
    buf_done(&file);
    return ok || !call_fail(call, "FAILED", "%s is not a node's key, or cannot be read", path);
}

static bool open_members(struct verb_call *call, struct approval *a)
{
    struct ledger_members m;

    if (!open_key(call, &a->keys) ||
        !ask_bulk(call, (str[]){STR("Q.LEDGER"), STR("MEMBERS")}, 2, &a->members))
        return false;
    if (!ledger_members_read(buf_str(&a->members), &m))
        return !call_fail(call, "FAILED", "the node cannot prove the ledger's membership");
    a->ledger = m.ledger;
    a->now = m.config;
    while (a->place < a->now.count &&
           !digest_equal(&a->now.members[a->place].sign_key, &a->keys.sign_key))
        a->place++;
    return a->place < a->now.count ||
           !call_fail(call, "REFUSED", "this key does not belong to a member of the ledger");
}

static const struct ledger_member *find_key(const struct ledger_config *c, const struct digest *key)
{
    for (u32 i = 0; i < c->count; i++)
        if (digest_equal(&c->members[i].sign_key, key)) return &c->members[i];
    return NULL;
}

static void print_differences(const char *word, const struct ledger_config *from,
                              const struct ledger_config *to)
{
    char key[HEX] = {0};

    for (u32 i = 0; i < from->count; i++) {
        const struct ledger_member *m = &from->members[i];
        if (find_key(to, &m->sign_key)) continue;
        hex_write(m->sign_key.at, DIGEST_BYTES, key);
        printf("node %u %s, with key %s\n", m->node, word, key);
    }
}

static void print_writers(const char *word, const struct ledger_config *from,
                          const struct ledger_config *to)
{
    char key[HEX] = {0};

    for (u32 i = 0; i < from->writer_count; i++) {
        struct digest writer;
        mem_copy(writer.at, ledger_writer(from, i).at, DIGEST_BYTES);
        if (to->writer_count && ledger_may_write(to, &writer)) continue;
        hex_write(writer.at, DIGEST_BYTES, key);
        printf("key %s %s\n", key, word);
    }
}

static void print_libraries(const struct ledger_config *now, const struct ledger_config *then)
{
    struct ledger_library library, other;
    char hash[HEX] = {0};

    for (struct reader r = reader_of(then->libraries); ledger_library_next(&r, &library);) {
        if (ledger_library_find(now, library.name, &other) &&
            digest_equal(&other.code, &library.code))
            continue;
        hex_write(library.code.at, DIGEST_BYTES, hash);
        printf("library %.*s may be loaded, from the file with b2sum -l 256 = %s\n",
               STR_ARG(library.name), hash);
    }
    for (struct reader r = reader_of(now->libraries); ledger_library_next(&r, &library);)
        if (!ledger_library_find(then, library.name, &other))
            printf("library %.*s is deleted\n", STR_ARG(library.name));
}

static void print_changes(const struct ledger_config *now, const struct ledger_config *then)
{
    print_differences("leaves", now, then);
    print_differences("comes", then, now);
    print_libraries(now, then);
    print_writers("may write", then, now);
    if (then->writer_count)
        print_writers("may not write any more", now, then);
    else if (now->writer_count)
        puts("any client that reaches the ledger may write");
    if (then->writer_count && !now->writer_count) puts("no other key may write any more");
    if (then->history_s != now->history_s && then->history_s)
        printf(
            "the last %u seconds of history are kept; older history and its proofs are deleted\n",
            then->history_s);
    else if (then->history_s != now->history_s)
        puts("all history is kept from now on");
}

static int sign(struct verb_call *call, struct approval *a)
{
    u8 signature[LEDGER_SIGNATURE_BYTES];
    struct buf text = {0};
    char hash[HEX] = {0};
    i64 count = 0;

    if (ledger_config_decode(buf_str(&a->next), &a->then))
        return call_fail(call, "FAILED", "the node returned an invalid list of members");
    digest_of(buf_str(&a->next), &a->hash);
    hex_write(a->hash.at, DIGEST_BYTES, hash);
    if (!call->json) print_changes(&a->now, &a->then);
    if (!call_confirm(call, str_equal(a->now.libraries, a->then.libraries)
                                ? "Are these the expected keys? Compare them with the output of "
                                  "quorate ledger status on those nodes."
                                : "Are these the expected changes? Compare each hash with the code "
                                  "that you have reviewed."))
        return 1;
    ledger_signed_bytes(LEDGER_APPROVE, &a->ledger, a->now.number, a->now.members[a->place].node,
                        digest_str(&a->hash), &text);
    ledger_sign(&a->keys, buf_str(&text), signature);
    bool ok = ask(call,
                  (str[]){STR("Q.LEDGER"), STR("APPROVE"), buf_str(&a->next),
                          str_from(signature, sizeof signature)},
                  4);
    str said = call_reply(call);
    if (ok && !resp_line_integer(said, &count))
        ok = !call_fail(call, "FAILED", "the node's answer is malformed: %.*s",
                        STR_ARG(resp_line(said)));
    u32 needed = ledger_quorum(&a->now);
    if (ok && call->json)
        printf("{\"members\":\"%s\",\"approvals\":%ld,\"needed\":%u}\n", hash, count, needed);
    else if (ok && count < needed)
        printf("%ld of %u required members have approved. On the other members' machines, run:\n"
               "  quorate ledger approve %s %s key=FILE\n",
               count, needed, call->words[0], hash);
    else if (ok)
        printf("%u members have approved: the change takes effect shortly\n", needed);
    buf_done(&text);
    return !ok;
}

static int propose_run(struct verb_call *call)
{
    struct approval a = {0};
    bool ok = open_members(call, &a) &&
              ask_bulk(call,
                       (str[]){STR("Q.LEDGER"), STR("NEXT"), str_of(call->words[1]),
                               str_of(call->words[2])},
                       4, &a.next);
    int status = ok ? sign(call, &a) : 1;

    approval_done(&a);
    return status;
}

static int approve_run(struct verb_call *call)
{
    struct approval a = {0};
    bool ok = open_members(call, &a) &&
              ask_bulk(call, (str[]){STR("Q.LEDGER"), STR("PROPOSED"), str_of(call->words[1])}, 3,
                       &a.next);
    struct digest hash;

    digest_of(buf_str(&a.next), &a.hash);
    if (ok &&
        (!hex_read(str_of(call->words[1]), hash.at, DIGEST_BYTES) || !digest_equal(&hash, &a.hash)))
        ok = !call_fail(call, "FAILED",
                        "the hash does not match the proposal that this node reports");
    int status = ok ? sign(call, &a) : 1;

    approval_done(&a);
    return status;
}

/* ---- allow, deny ---- */

/* The config in force, to be changed: the next one. */
static struct ledger_config next_config(const struct approval *a)
{
    struct ledger_config next = a->now;
    struct buf bytes = {0};

    ledger_config_encode(&a->now, &bytes);
    digest_of(buf_str(&bytes), &next.previous);
    next.number++;
    buf_done(&bytes);
    return next;
}

static const char *change_writers(const struct ledger_config *now, const char *word, bool allows,
                                  struct buf *writers)
{
    struct digest key;

    if (allows && !strcmp(word, "anyone"))
        return now->writer_count ? NULL : "anyone may write already";
    if (!hex_read(str_of(word), key.at, DIGEST_BYTES))
        return "a writer must be a key of 64 hexadecimal digits: quorate agent prints the agent's "
               "key, and quorate ledger status prints a node's";
    bool is_there = now->writer_count && ledger_may_write(now, &key);
    if (is_there == allows)
        return allows ? "this key may write already" : "this key is not among writers";
    for (u32 i = 0; i < now->writer_count; i++) {
        if (str_equal(ledger_writer(now, i), digest_str(&key))) continue;
        buf_append_str(writers, ledger_writer(now, i));
        buf_append_u8(writers, LEDGER_MAY_WRITE);
    }
    if (allows) {
        buf_append_str(writers, digest_str(&key));
        buf_append_u8(writers, LEDGER_MAY_WRITE);
    }
    if (!writers->len) return "no writer would remain: first allow another key, or `anyone`";
    return writers->len > LEDGER_WRITERS_MAX * LEDGER_WRITER_BYTES
               ? "the ledger already has the maximum of 256 writers"
               : NULL;
}

static int writers_run(struct verb_call *call, bool allows)
{
    struct approval a = {0};
    struct buf writers = {0};
    int status = 1;

    if (open_members(call, &a)) {
        struct ledger_config next = next_config(&a);
        const char *problem = change_writers(&a.now, call->words[1], allows, &writers);
        next.writers = buf_str(&writers);
        next.writer_count = (u32)(writers.len / LEDGER_WRITER_BYTES);
        ledger_config_encode(&next, &a.next);
        status = problem ? call_fail(call, "INVALID", "%s", problem) : sign(call, &a);
    }
    buf_done(&writers);
    approval_done(&a);
    return status;
}

static int allow_run(struct verb_call *call) { return writers_run(call, true); }
static int deny_run(struct verb_call *call) { return writers_run(call, false); }

/* ---- keep ---- */

/* As history= of other keyspaces, but with a unit; or all. */
static bool read_span(const char *word, u32 *out)
{
    str text = str_of(word);
    u64 seconds;

    *out = 0;
    if (str_equal(text, STR("all"))) return true;
    if (!units_parse_duration_in(text, NANOS_SEC, &seconds) || !seconds || seconds > UINT32_MAX)
        return false;
    *out = (u32)seconds;
    return true;
}

static int keep_run(struct verb_call *call)
{
    struct approval a = {0};
    u32 span;
    int status = 1;

    if (!read_span(call->words[1], &span))
        return call_fail(call, "INVALID", "%s is not a duration like 90s, 30m, 1h or 7d, or `all`",
                         call->words[1]);
    if (open_members(call, &a)) {
        struct ledger_config next = next_config(&a);
        next.history_s = span;
        next.rules = LEDGER_RULES;
        ledger_config_encode(&next, &a.next);
        status = span == a.now.history_s
                     ? call_fail(call, "INVALID", "the ledger already has this setting")
                     : sign(call, &a);
    }
    approval_done(&a);
    return status;
}

/* ---- permit, retire ---- */

/* Without `code`, the library goes. */
static const char *change_libraries(const struct ledger_config *now, str name,
                                    const struct digest *code, struct buf *libraries)
{
    struct ledger_library library;
    u32 others = 0;

    if (!now->contracts_only)
        return "this ledger was created without contracts=only, so any writer changes functions";
    bool is_there = ledger_library_find(now, name, &library);
    if (!code && !is_there) return "the members have approved no library of this name";
    if (code && is_there && digest_equal(code, &library.code))
        return "the members have approved this code already: load it with FUNCTION LOAD";
    for (struct reader r = reader_of(now->libraries); ledger_library_next(&r, &library);) {
        if (str_equal(library.name, name)) continue;
        ledger_library_encode(&library, libraries);
        others++;
    }
    if (!code) return NULL;
    ledger_library_encode(&(struct ledger_library){name, *code}, libraries);
    return others < LEDGER_LIBRARIES_MAX ? NULL
                                         : "the ledger already has the maximum of 32 libraries";
}

static int libraries_run(struct verb_call *call, str name, const struct digest *code)
{
    struct approval a = {0};
    struct buf libraries = {0};
    int status = 1;

    if (open_members(call, &a)) {
        struct ledger_config next = next_config(&a);
        const char *problem = change_libraries(&a.now, name, code, &libraries);
        next.libraries = buf_str(&libraries);
        ledger_config_encode(&next, &a.next);
        status = problem ? call_fail(call, "INVALID", "%s", problem) : sign(call, &a);
    }
    buf_done(&libraries);
    approval_done(&a);
    return status;
}

/* From the first line, `#!lua name=NAME`. Empty: there is none. */
static str library_name(str code)
{
    const u8 *end = code.len ? memchr(code.at, '\n', code.len) : NULL;
    const u8 *at = end ? memmem(code.at, (size_t)(end - code.at), "name=", 5) : NULL;
    size_t len = 0;

    if (!at) return STR("");
    while (at[5 + len] > ' ') len++;
    return str_from(at + 5, len);
}

static int permit_run(struct verb_call *call)
{
    struct buf code = {0};
    struct digest hash;
    int status;

    if (!read_file(call->words[1], MIB, &code)) {
        status = call_fail(call, "INVALID", "%s cannot be read, or is larger than 1 MiB",
                           call->words[1]);
    } else if (!ledger_library_name_is_good(library_name(buf_str(&code)))) {
        status = call_fail(call, "INVALID",
                           "%s must begin with the line `#!lua name=NAME`, where NAME has at most "
                           "64 letters, digits and underscores",
                           call->words[1]);
    } else {
        digest_of(buf_str(&code), &hash);
        status = libraries_run(call, library_name(buf_str(&code)), &hash);
    }
    buf_done(&code);
    return status;
}

static int retire_run(struct verb_call *call)
{
    return libraries_run(call, str_of(call->words[1]), NULL);
}

/* ---- forget ---- */

static int forget_run(struct verb_call *call)
{
    char path[300], part[200];

    if (!url_put(part, sizeof part, call->words[0]))
        return call_fail(call, "INVALID", "no such partition");
    snprintf(path, sizeof path, "/v1/groups/%s/forget", part);
    if (!call_post_here(call, path)) return call_status(call);
    printf("the rows of ledger partition %s are being deleted from this node\n", call->words[0]);
    return 0;
}

static const struct verb verbs[] = {
    {"status", "KEYSPACE", "show the members, the candidates and the agreed state of a ledger", 1,
     1, VERB_TELLS, status_run, NULL},
    {"propose", "KEYSPACE LEAVES COMES key=FILE",
     "propose to replace a member, or to readmit it with a new disk; key= is a member's "
     "ledger-N.key",
     3, 3, VERB_ROWS | VERB_TELLS, propose_run, &flags_yes},
    {"allow", "KEYSPACE WRITER key=FILE",
     "add a key to the list of permitted writers; `anyone` lets all keys write", 2, 2,
     VERB_ROWS | VERB_TELLS, allow_run, &flags_yes},
    {"deny", "KEYSPACE WRITER key=FILE", "remove a key from the list of permitted writers", 2, 2,
     VERB_ROWS | VERB_TELLS, deny_run, &flags_yes},
    {"keep", "KEYSPACE SPAN key=FILE", "set how much history to retain, like 7d or all", 2, 2,
     VERB_ROWS | VERB_TELLS, keep_run, &flags_yes},
    {"permit", "KEYSPACE FILE key=FILE",
     "with contracts=only: let FUNCTION LOAD take the library whose code is in FILE", 2, 2,
     VERB_ROWS | VERB_TELLS, permit_run, &flags_yes},
    {"retire", "KEYSPACE NAME key=FILE", "with contracts=only: delete the library NAME", 2, 2,
     VERB_ROWS | VERB_TELLS, retire_run, &flags_yes},
    {"approve", "KEYSPACE HASH key=FILE", "approve another member's proposal", 2, 2,
     VERB_ROWS | VERB_TELLS, approve_run, &flags_yes},
    {"forget", "PARTITION",
     "delete the rows of a dropped ledger or a quarantined partition from the node at --node", 1, 1,
     0, forget_run, NULL},
};

const struct noun ledger_noun = {
    "ledger",
    "Manage ledgers. A ledger is a keyspace that tolerates Byzantine (malicious) members. See "
    "docs/design/ledger.md.",
    verbs, ARRAY_LEN(verbs),
    "  quorate ledger status accounts\n"
    "  quorate ledger propose accounts 3 5 key=/var/lib/quorate/ledger-7.key\n"
    "  quorate ledger allow accounts 91ae... key=/var/lib/quorate/ledger-7.key\n"
    "  quorate ledger approve accounts 5f0c... key=/var/lib/quorate/ledger-7.key\n"};
