/* `quorate NOUN VERB WORDS name=value --flags`: commands that ask a node's admin door. A noun is a
 * table of verbs, a file each. */
#pragma once

#include "cli/client/admin.h"
#include "cli/client/redis.h"
#include "cli/common/flags.h"
#include "wire/json/json.h"

#define VERB_WORDS_MAX 64
#define VERB_ROWS_MAX  32

enum verb_trait {
    VERB_ROWS = BIT(0),  /* takes name=value */
    VERB_POSTS = BIT(1), /* changes something: takes --dry-run */
    VERB_TELLS = BIT(2), /* its --json is its own, not an answer of a node */
    VERB_MINUS = BIT(3), /* words may begin with one '-', as -@all */
    VERB_DOTS = BIT(4), /* the names of its rows may have dots, as Kafka's settings do */
    VERB_ONCE = BIT(5), /* no row may be repeated */
    VERB_COMMAND = BIT(6), /* a command may follow -- */
    VERB_OFFLINE = BIT(7), /* asks no node, so it looks for none */
};

enum { BACKUP_DIR_MAX = 536 }; /* the longest path that backup, restore and export take */

struct problem;

struct verb_call {
    const struct noun *noun;
    const struct verb *verb;
    struct http_place place;
    struct tool_env *env; /* of call_get and call_post */
    bool named; /* by --node */
    bool json, yes, dry_run, force, accept_risk; /* the flags that call_post and its like read */
    void *flags; /* the struct of the verb's flag_table */
    const char *words[VERB_WORDS_MAX];
    u32 word_count;
    const char *rows[VERB_ROWS_MAX]; /* name=value */
    u32 row_count;
    char **command; /* the arguments after --; NULL: there is no -- */
    struct json answer; /* of the last request */
    struct cli_redis redis; /* verb_redis.h */
    int status;
    /* The caller tries again: a request that no node could answer is not told, and sets is_unanswered. */
    bool retries, is_unanswered;
    const char *handled_error; /* the caller handles a refusal with this error, so it is not printed */
    struct problem *failure; /* if set, gets the first failure, and none is printed */
};

struct verb {
    const char *name; /* NULL: the noun alone */
    const char *args, *summary;
    u32 words_min, words_max, traits;
    int (*run)(struct verb_call *call);
    const struct flag_table *flags; /* NULL: only those of every verb */
};

struct noun {
    const char *name, *summary;
    const struct verb *verbs;
    u32 verb_count;
    const char *examples; /* lines, each indented by two */
};

int noun_main(const struct noun *noun, int argc, char **argv);
void noun_print_candidates(const struct noun *noun, bool explained); /* verbs and flags: complete.h */

/* The value of the row that begins with `name`, which includes its '='. */
const char *verb_row(const struct verb_call *call, const char *name, const char *otherwise);

/* A setting's value without the units that people write, where the cluster takes a plain number. */
void verb_plain_value(const char *name, size_t name_len, const char *value, char *out, size_t size);

/* GET: the answer in call->answer. False: it was refused or nobody answered, and that is said; or
 * --json, and it is printed. The exit status is then call_status. */
bool call_get(struct verb_call *call, const char *path);
/* The same, of the named node itself, whoever leads. */
bool call_get_here(struct verb_call *call, const char *path);
bool call_post_here(struct verb_call *call, const char *path);
/* `self`, and `id`, `redis` and `admin` of all `nodes`, in call->answer. It needs no admin right. */
bool call_get_addresses(struct verb_call *call);
/* POST with the call's rows and flags and `more` (encoded, may be empty). */
bool call_post(struct verb_call *call, const char *path, const char *more);
/* The same without the call's rows and flags. */
bool call_post_plain(struct verb_call *call, const char *path, str body);
int call_status(const struct verb_call *call);
bool call_was_refused_with(const struct verb_call *call, const char *error); /* the last request */
/* Says what went wrong: with --json as JSON, as a node's own refusals are. Gives 1. */
int call_fail(const struct verb_call *call, const char *error, const char *format, ...) PRINTF_LIKE(3, 4);
/* True without a question where nobody can answer one: scripts go on. */
bool call_confirm(const struct verb_call *call, const char *question);
/* A POST whose answer is only that it is done: prints `done`, or with --dry-run the plan. */
int call_command(struct verb_call *call, const char *path, const char *more, const char *done, ...)
    PRINTF_LIKE(4, 5);

/* What the planner would do, of an answer that has it. */
void print_plan(const struct verb_call *call);
