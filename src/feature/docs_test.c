/* docs/reference/redis.md lists the commands as their rows say. `make docs` writes the list anew. */
#include "base/testing/test.h"
#include "feature/features.h"
#include "model/registers/registers.h"
#include "model/ring/ring.h"
#include "frontend/redis/dispatch.h"
#include "frontend/redis/unsupported.h"

#include <stdio.h>
#include <stdlib.h>

#define PAGE  "docs/reference/redis.md"
#define BEGIN "<!-- begin: make docs writes this -->\n"
#define END   "<!-- end -->\n"

/* So begins what a command says of itself that is there to name another way. */
#define REFUSED "Refused: "

static void append_name(struct buf *out, const char *name, size_t len)
{
    buf_append_u8(out, '`');
    for (size_t i = 0; i < len; i++) {
        char c = name[i];
        buf_append_u8(out, (u8)(c >= 'a' && c <= 'z' ? c - 32 : c == '|' ? ' ' : c));
    }
    buf_append_text(out, "` ");
}

static bool is_refused(const struct redis_command *row)
{
    return strncmp(row->summary, REFUSED, strlen(REFUSED)) == 0;
}

static bool has_any(const struct command_table *t, const char *group)
{
    for (u32 i = 0; i < t->count; i++)
        if (strcmp(t->rows[i].group, group) == 0) return true;
    return false;
}

static void append_rows(struct buf *out, const struct command_table *t, const char *group)
{
    for (u32 i = 0; i < t->count; i++) {
        const struct redis_command *row = &t->rows[i];
        if (strcmp(row->group, group) || is_refused(row)) continue;
        if (row->flags & CMD_CONTAINER && !row->run && !row->serve) continue;
        append_name(out, row->name, strlen(row->name));
    }
}

static void append_supported(struct buf *out)
{
    static const char *const groups[] = {
        "string",    "hash",        "list",       "set",     "sorted-set", "stream", "bitmap",
        "geo",       "hyperloglog", "json",       "search",  "generic",    "pubsub", "transactions",
        "scripting", "server",      "connection", "cluster", "sentinel"};

    buf_append_text(out, "| group | commands |\n|---|---|\n");
    for (size_t i = 0; i < ARRAY_LEN(groups); i++) {
        if (!has_any(&kv_commands, groups[i]) && !has_any(&door_commands, groups[i])) continue;
        buf_printf(out, "| %s | ", groups[i]);
        append_rows(out, &kv_commands, groups[i]);
        append_rows(out, &door_commands, groups[i]);
        buf_append_text(out, "|\n");
    }
}

static void append_own(struct buf *out, const struct command_table *t)
{
    for (u32 i = 0; i < t->count; i++) {
        const struct redis_command *row = &t->rows[i];
        if (strcmp(row->group, "quorate") || row->flags & (CMD_CONTAINER | CMD_INTERNAL)) continue;
        buf_append_text(out, "| ");
        append_name(out, row->name, strlen(row->name));
        buf_printf(out, "| %s |\n", row->summary);
    }
}

static bool has_row(const char *name, size_t len)
{
    const char *bar = memchr(name, '|', len);
    const struct redis_command *row = redis_command_find(
        str_from(name, bar ? (size_t)(bar - name) : len));

    if (!row || !bar) return row;
    return redis_sub(row, str_from(bar + 1, len - (size_t)(bar + 1 - name)));
}

static void append_unsupported(struct buf *out, const struct unsupported *u)
{
    bool any = false;

    for (const char *at = u->names; *at;) {
        size_t len = strcspn(at, " ");
        if (!has_row(at, len)) {
            if (!any) buf_append_text(out, "| ");
            append_name(out, at, len);
            any = true;
        }
        at += len + (at[len] == ' ');
    }
    if (any) buf_printf(out, "| %s |\n", u->why ? u->why : "not supported yet");
}

/* Those with the same reason are one line. */
static void append_refused(struct buf *out, const struct command_table *t)
{
    for (u32 i = 0; i < t->count; i++) {
        const char *why = t->rows[i].summary;
        bool is_first = is_refused(&t->rows[i]);
        for (u32 j = 0; j < i && is_first; j++) is_first = strcmp(t->rows[j].summary, why) != 0;
        if (!is_first) continue;
        buf_append_text(out, "| ");
        for (u32 j = i; j < t->count; j++)
            if (strcmp(t->rows[j].summary, why) == 0)
                append_name(out, t->rows[j].name, strlen(t->rows[j].name));
        buf_printf(out, "| %s |\n", why + strlen(REFUSED));
    }
}

static void append_internal(struct buf *out)
{
    buf_append_text(out, "| ");
    for (u32 i = 0; i < kv_commands.count; i++) {
        const struct redis_command *row = &kv_commands.rows[i];
        if (row->flags & CMD_INTERNAL) append_name(out, row->name, strlen(row->name));
    }
    buf_append_text(out, "| only the nodes themselves send these |\n");
}

/* ---- What a kind of keyspace refuses. tests/crossing/differential reads this table. ---- */

#define CRDTS   "eventual, causal"
#define SCRIPTS "`EVAL` `EVAL_RO` `EVALSHA` `EVALSHA_RO` `FCALL` `FCALL_RO` "

static bool has_code(const struct redis_command *row, const char *code)
{
    const char *found = ring_refusal_code(row->name);

    return found && strcmp(found, code) == 0 && !ring_needs_lww(row->name);
}

/* The frontend refuses a search before the ring does. */
/* The frontend refuses queries and Q.SUBJECT first, with errors of their own. */
static bool is_nocas(const struct redis_command *row)
{
    return has_code(row, "NOCAS") && strcmp(row->group, "search") != 0 &&
           !str_begins(str_of(row->name), STR("q.subject|"));
}
static bool is_nomerge(const struct redis_command *row) { return has_code(row, "NOMERGE"); }
static bool needs_lww(const struct redis_command *row) { return ring_needs_lww(row->name); }

static const struct refusal {
    const char *keyspaces;
    const char *commands; /* and the rows that `selects` is true of */
    bool (*selects)(const struct redis_command *row);
    const char *when, *error;
} refusals[] = {
    {"linearizable, eventual", "`SWAPDB` ", NULL, "with several partitions", "`-CROSSSLOT`"},
    {"linearizable", "`EXEC` ", NULL, "with several partitions and a command on a whole database",
     "`-CROSSSLOT`"},
    {"linearizable", SCRIPTS, NULL,
     "in a pipeline, with a hash tag in the first key and an undeclared key in another partition",
     "`-ERR Script attempted to access a non local key`"},
    {"linearizable", "`EVALSHA` `EVALSHA_RO` ", NULL,
     "in a pipeline, with a hash tag in the first key, if only another partition has the script",
     "`-NOSCRIPT`"},
    {"linearizable", "`EXEC` `EVAL` `EVALSHA` `FCALL` ", NULL,
     "with several partitions, if a script calls a command on a whole database",
     "`-ERR Script attempted ... only in a linearizable keyspace with one partition`"},
    {"eventual, causal, registers, ledger", "`Q.SESSION ONCE` ", NULL, "always",
     "`-ERR Q.SESSION ONCE needs`"},
    {CRDTS, "`EXEC` ", is_nocas, "always", "`-NOCAS`"},
    {CRDTS, "`SET` `MSETEX` `ZADD` `GEOADD` `EXPIRE` `EXPIREAT` `PEXPIRE` `PEXPIREAT` ", NULL,
     "with `NX` `XX` `GT` `LT` `GET` `IFEQ` `IFNE` `IFDEQ` `IFDNE`", "`-NOCAS`"},
    {CRDTS, "", is_nomerge, "always", "`-NOMERGE`"},
    {CRDTS, "", needs_lww, "without `conflict=lww`", "`-NOMERGE`"},
    {CRDTS, "`SORT_RO` ", NULL, "with `BY` `GET`", "`-ERR BY and GET of SORT`"},
    {CRDTS, "`EVAL_RO` `EVALSHA_RO` `FCALL_RO` ", NULL, "if it reads an undeclared key",
     "`-ERR in an eventual or causal keyspace`"},
    {CRDTS, "`FUNCTION LOAD` ", NULL, "if a function is not a merge function", "`-NOMERGE`"},
    {"eventual", "all but `DEL` `EXISTS` `MGET` `MSET` `TOUCH` `UNLINK` ", NULL,
     "with keys in several partitions", "`-CROSSSLOT`"},
    {"registers", "all but `WATCH` ", register_offers, "always",
     "`-ONEKEY` `-ERR ... is not offered`"},
    {"ledger", "all but `FCALL` `FCALL_RO` `FUNCTION` ", register_offers, "always", "`-ONEKEY`"},
    {"registers, ledger", "`DEL` `EXISTS` `TOUCH` `UNLINK` ", NULL, "with several keys",
     "`-ONEKEY`"},
    {"ledger", "`FCALL` ", NULL, "if it writes an undeclared key, or a value that is not a string",
     "`-ERR on a ledger`"},
    {"ledger", "`Q.SESSION OPEN` ", NULL, "always", "`-ERR a ledger has no sessions`"},
    {CRDTS ", registers, ledger", "`Q.TXN BEGIN` ", NULL, "always", "`-ERR Q.TXN needs`"},
    {CRDTS ", registers, ledger",
     "`FT.AGGREGATE` `FT.ALIASADD` `FT.ALIASDEL` `FT.ALIASLIST` `FT.ALIASUPDATE` `FT.ALTER` "
     "`FT.CREATE` `FT.DROPINDEX` `FT.INFO` `FT.SEARCH` `FT.TAGVALS` ",
     NULL, "always", "`-ERR an index needs`"},
    {CRDTS ", registers, ledger",
     "`Q.CONSUMER ADOPT` `Q.CONSUMER CREATE` `Q.CONSUMER DROP` `Q.CONSUMER LIST` "
     "`Q.CONSUMER PAUSE` `Q.CONSUMER REBUILD` `Q.CONSUMER RESUME` `Q.CONSUMER SKIP` "
     "`Q.CONSUMER VERIFY` ",
     NULL, "always", "`-ERR consumers need`"},
    {CRDTS ", registers, ledger", "`Q.ORIGIN DROP` `Q.ORIGIN SET` `Q.ORIGIN SHOW` ", NULL, "always",
     "`-ERR an origin needs`"},
    {CRDTS ", registers, ledger",
     "`Q.DATASET CREATE` `Q.DATASET DROP` `Q.DATASET LIST` `Q.DATASET SET` `Q.DP BUDGET` "
     "`Q.DP COUNT` `Q.DP SUM` ",
     NULL, "always", "`-ERR a data set needs`"},
    {CRDTS ", registers, ledger", "`Q.SUM ADD` ", NULL, "always", "`-ERR a round needs`"},
    {CRDTS ", registers, ledger", "`CONFIG SET` ", NULL, "with `notify-keyspace-events`",
     "`-ERR CONFIG SET failed`"},
};

static void append_refusal(struct buf *out, const struct refusal *r)
{
    buf_printf(out, "| %s | %s", r->keyspaces, r->commands);
    for (u32 i = 0; r->selects && i < kv_commands.count; i++) {
        const struct redis_command *row = &kv_commands.rows[i];
        if (r->selects(row) && !(row->flags & CMD_INTERNAL))
            append_name(out, row->name, strlen(row->name));
    }
    buf_printf(out, "| %s | %s |\n", r->when, r->error);
}

static void append_lists(struct buf *out)
{
    buf_append_text(out, "\n### Supported commands\n\n");
    append_supported(out);
    buf_append_text(out,
                    "\n### Commands that only Quorate has\n\n| command | purpose |\n|---|---|\n");
    append_own(out, &kv_commands);
    append_own(out, &door_commands);
    buf_append_text(out, "\n### Commands that are always refused\n\n"
                         "| commands | reason |\n|---|---|\n");
    for (const struct unsupported *u = redis_unsupported; u->names; u++) append_unsupported(out, u);
    append_refused(out, &kv_commands);
    append_refused(out, &door_commands);
    append_internal(out);
    buf_append_text(out, "\n### Commands that some keyspaces refuse\n\n"
                         "A refused command changes nothing. In this table, `registers` is a "
                         "keyspace with `leader=none`, and `ledger` is\n"
                         "a keyspace with `consistency=byzantine`.\n\n"
                         "| keyspace | commands | when | error |\n|---|---|---|---|\n");
    for (size_t i = 0; i < ARRAY_LEN(refusals); i++) append_refusal(out, &refusals[i]);
    buf_append_text(out, "\n");
}

static void read_page(struct buf *out)
{
    FILE *file = fopen(PAGE, "rb");
    size_t got;

    if (!file) fail_msg("no %s", PAGE);
    do {
        got = fread(buf_reserve(out, 65536), 1, 65536, file);
        buf_extend(out, got);
    } while (got);
    fclose(file);
    buf_append_u8(out, 0);
}

static void write_page(str before, str lists, const char *after)
{
    FILE *file = fopen(PAGE, "wb");

    CHECK(file != NULL);
    fprintf(file, "%.*s%.*s%s", STR_ARG(before), STR_ARG(lists), after);
    CHECK_EQ(fclose(file), 0);
}

TEST(docs, list_the_commands_there_are)
{
    struct buf page = {0}, lists = {0};

    (void)features_register();
    read_page(&page);
    append_lists(&lists);
    const char *text = (const char *)buf_bytes(&page);
    const char *begin = strstr(text, BEGIN), *end = strstr(text, END);
    CHECK(begin && end && begin < end);
    begin += strlen(BEGIN);
    str found = str_from(begin, (size_t)(end - begin));
    if (getenv("QUORATE_WRITE_DOCS"))
        write_page(str_from(text, (size_t)(begin - text)), buf_str(&lists), end);
    else if (!str_equal(found, buf_str(&lists)))
        fail_msg("the commands have changed: run `make docs`, which writes %s", PAGE);
    buf_done(&page);
    buf_done(&lists);
}

TEST_MAIN(RUN(docs, list_the_commands_there_are))
