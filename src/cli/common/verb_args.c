#include "cli/common/verb_args.h"

#include "base/hex.h"
#include "cli/common/values.h"
#include "model/core/core.h"
#include "model/kv/redis/changes.h"
#include "model/ledger/ledger.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

enum { SHOWN_MAX = 80, TEXT_MAX = 4000 };

enum kind { KIND_TEXT, KIND_ANY, KIND_NUMBER, KIND_DIGEST, KIND_PLACE };

/* The first row that fits counts. Any other placeholder stands for a text that is not empty. */
static const struct placeholder {
    const char *noun; /* NULL: of every noun */
    const char *name;
    enum kind kind;
    u64 min, max; /* of a number; of a text, max is its length */
} placeholders[] = {
    {"node", "ID", KIND_NUMBER, 1, UINT32_MAX},
    {"saga", "ID", KIND_TEXT, 0, TEXT_MAX},
    {"ks", "NAME", KIND_TEXT, 0, CORE_NAME_BYTES_MAX},
    {"topic", "NAME", KIND_TEXT, 0, CORE_NAME_BYTES_MAX},
    {"schedule", "NAME", KIND_TEXT, 0, CORE_NAME_BYTES_MAX},
    {"init", "DIR", KIND_TEXT, 0, 400},
    {"install", "BUNDLE", KIND_TEXT, 0, 1000},
    {"cert", "DIR", KIND_TEXT, 0, 400},
    {"cert", "FILE.crt", KIND_TEXT, 0, 400},
    {"backup", "DIR", KIND_TEXT, 0, BACKUP_DIR_MAX},
    {"restore", "DIR", KIND_TEXT, 0, BACKUP_DIR_MAX},
    {NULL, "FILE.rdb", KIND_TEXT, 0, BACKUP_DIR_MAX},
    {NULL, "ID", KIND_NUMBER, 0, INT64_MAX},
    {NULL, "PARTITION", KIND_NUMBER, 1, INT64_MAX},
    {NULL, "N", KIND_NUMBER, 0, UINT32_MAX},
    {NULL, "NODE", KIND_NUMBER, 0, UINT32_MAX},
    {NULL, "LEAVES", KIND_NUMBER, 0, UINT32_MAX},
    {NULL, "COMES", KIND_NUMBER, 0, UINT32_MAX},
    {NULL, "LEVEL", KIND_NUMBER, 0, UINT32_MAX},
    {NULL, "KEYSPACE", KIND_TEXT, 0, CORE_NAME_BYTES_MAX},
    {"sql", "STATEMENT", KIND_TEXT, 0, 100000},
    {NULL, "HASH", KIND_DIGEST, 0, 0},
    {NULL, "PLACE", KIND_PLACE, 0, 0},
    {NULL, "KEY", KIND_ANY, 0, 0},
    {NULL, "INPUT", KIND_ANY, 0, 0},
};

static const struct placeholder *find_placeholder(const char *noun, str name)
{
    static const struct placeholder text = {.kind = KIND_TEXT, .max = TEXT_MAX};

    for (size_t i = 0; i < ARRAY_LEN(placeholders); i++) {
        const struct placeholder *p = &placeholders[i];
        if ((!p->noun || strcmp(p->noun, noun) == 0) && str_equal(name, str_of(p->name))) return p;
    }
    return &text;
}

/* `expected` is written in either case. */
static bool fits(const struct placeholder *p, const char *value, char *expected, size_t size)
{
    struct change_place place;
    u8 digest[DIGEST_BYTES];
    u64 number;

    switch (p->kind) {
    case KIND_TEXT:
        (void)snprintf(expected, size, "a text of 1 to %lu bytes", p->max);
        return value[0] && strlen(value) <= p->max;
    case KIND_NUMBER:
        (void)snprintf(expected, size, "a number from %lu to %lu", p->min, p->max);
        return value_number(value, p->min, p->max, &number);
    case KIND_DIGEST:
        (void)snprintf(expected, size, "%d hexadecimal digits", 2 * DIGEST_BYTES);
        return hex_read(str_of(value), digest, sizeof digest);
    case KIND_PLACE:
        (void)snprintf(expected, size, "0, $, or a position from the feed");
        return strcmp(value, "$") == 0 || strcmp(value, "0") == 0 ||
               (strlen(value) < CHANGE_PLACE_TEXT && change_place_parse(str_of(value), &place));
    case KIND_ANY: break;
    }
    return true;
}

/* ---- the usage line ---- */

/* Without its brackets and dots. Empty: the line has ended. */
static str next_token(str *usage)
{
    str token = {0};

    while (usage->len && !token.len) token = str_next_word(usage);
    if (token.len && token.at[0] == '[') token = str_from(token.at + 1, token.len - 1);
    while (token.len && strchr("].", token.at[token.len - 1])) token.len--;
    return token;
}

/* The last placeholder stands for all further words. */
static str word_placeholder(const struct verb *v, u32 index)
{
    str usage = str_of(v->args), last = {0};

    for (str token; (token = next_token(&usage)).len && !str_equal(token, STR("|"));) {
        if (memchr(token.at, '=', token.len)) continue;
        last = token;
        if (index-- == 0) break;
    }
    return last;
}

/* `name` ends with its '='. Empty: the verb has no such setting. */
static str row_placeholder(const struct verb *v, str name)
{
    str usage = str_of(v->args);

    for (str token; (token = next_token(&usage)).len;)
        if (token.len > name.len && str_equal(str_from(token.at, name.len), name))
            return str_from(token.at + name.len, token.len - name.len);
    return (str){0};
}

static bool is_alternative(str alternatives, const char *value)
{
    bool is_on;

    if (!value[0]) return memchr(alternatives.at, '|', alternatives.len) != NULL; /* the default */
    if (str_equal(alternatives, STR("yes|no"))) return value_switch(value, &is_on);
    while (alternatives.len) {
        const u8 *bar = memchr(alternatives.at, '|', alternatives.len);
        size_t len = bar ? (size_t)(bar - alternatives.at) : alternatives.len;
        if (str_equal(str_from(alternatives.at, len), str_of(value))) return true;
        len += bar != NULL;
        alternatives = str_from(alternatives.at + len, alternatives.len - len);
    }
    return false;
}

/* ---- checks ---- */

static bool check_value(const struct verb_call *call, str placeholder, const char *argument,
                        const char *value, char *problem, size_t size)
{
    char expected[96];

    if (fits(find_placeholder(call->noun->name, placeholder), value, expected, sizeof expected))
        return true;
    (void)snprintf(problem, size, "'%.*s%s': %.*s is %s", SHOWN_MAX, argument,
                   strlen(argument) > SHOWN_MAX ? "..." : "", STR_ARG(placeholder), expected);
    return false;
}

/* A node refuses a repeated setting. Elsewhere the last one overrides, but not in `quorate saga`. */
static bool may_repeat(const struct verb_call *call, const char *earlier, const char *later)
{
    if (call->verb->traits & (VERB_POSTS | VERB_ONCE)) return false;
    return strcmp(call->noun->name, "saga") != 0 || strcmp(earlier, later) == 0;
}

static bool check_row(const struct verb_call *call, u32 index, char *problem, size_t size)
{
    const struct verb *v = call->verb;
    const char *row = call->rows[index], *value = strchr(row, '=') + 1;
    str name = str_from(row, (size_t)(value - row));

    if (strstr(v->args, "name=value")) return true; /* the node has the table of these */
    str placeholder = row_placeholder(v, name);
    if (!placeholder.len) {
        (void)snprintf(problem, size, "'%.*s': there is no such setting here; the settings are %s",
                       SHOWN_MAX, row, v->args);
        return false;
    }
    bool is_list = !strncmp((const char *)placeholder.at + placeholder.len, "]...", 4);
    for (u32 i = 0; i < index && !is_list; i++) {
        if (strncmp(call->rows[i], row, name.len) != 0 || may_repeat(call, call->rows[i], row))
            continue;
        (void)snprintf(problem, size, "%.*s is given twice", STR_ARG(name));
        return false;
    }
    if (!islower(placeholder.at[0]))
        return check_value(call, placeholder, row, value, problem, size);
    (void)snprintf(problem, size, "'%.*s': expected %.*s%.*s", SHOWN_MAX, row, STR_ARG(name),
                   STR_ARG(placeholder));
    return is_alternative(placeholder, value);
}

bool verb_args_check(const struct verb_call *call, char *problem, size_t size)
{
    for (u32 i = 0; i < call->word_count; i++)
        if (!check_value(call, word_placeholder(call->verb, i), call->words[i], call->words[i],
                         problem, size))
            return false;
    for (u32 i = 0; i < call->row_count; i++)
        if (!check_row(call, i, problem, size)) return false;
    return true;
}
