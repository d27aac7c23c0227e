/* `quorate NOUN VERB WORDS name=value --flags`: commands that ask a node's admin door. A noun is a
 * table of verbs, a file each. */
#pragma once

#include "cli/client/admin.h"
#include "cli/client/redis.h"
#include "wire/json/json.h"

#define VERB_WORDS_MAX 64
#define VERB_ROWS_MAX  32
#define VERB_INVARIANTS_MAX 16

enum verb_flags {
    VERB_ROWS = BIT(0),  /* takes name=value */
    VERB_POSTS = BIT(1), /* changes something: takes --dry-run */
    VERB_FORCE = BIT(2),
    VERB_RISK = BIT(3), /* --accept-risk */
    VERB_PROBE = BIT(4), /* --probe */
    VERB_LOSS = BIT(5), /* --accept-loss */
    VERB_ASKS = BIT(6), /* a person at a terminal is asked first, unless --yes */
    VERB_TELLS = BIT(7), /* its --json is its own, not an answer of a node */
    VERB_KEYS = BIT(8), /* of encrypted backups: --keys and a master key */
    VERB_MINUS = BIT(9), /* words may begin with one '-', as -@all */
    VERB_PROOF = BIT(10), /* of ledgers: --ledger and --extends */
    VERB_ONLY = BIT(11), /* --only */
    VERB_DOTS = BIT(12), /* the names of its rows may have dots, as Kafka's settings do */
    VERB_KEEP = BIT(13), /* --keep-records */
    VERB_S3 = BIT(14), /* --endpoint */
    VERB_BASE = BIT(15), /* --base */
    VERB_ONCE = BIT(16), /* no row may be repeated */
    VERB_COMMAND = BIT(17), /* a command may follow -- */
    VERB_DATACENTRE = BIT(21), /* --datacentre */
    VERB_SPEC = BIT(22), /* -f and --prune */
    VERB_APPLY = BIT(23), /* the other options of quorate apply */
    VERB_SQL = BIT(24), /* the options of quorate sql */
    VERB_CHAOS = BIT(26), /* the options of quorate chaos */
    VERB_SINCE = BIT(27), /* --since */
    VERB_FOLLOW = BIT(28), /* --follow */
    VERB_DIR = BIT(29), /* --dir */
    VERB_BUNDLE = BIT(30), /* --bundle */
};

enum { BACKUP_DIR_MAX = 536 }; /* the longest path that backup, restore and export take */

struct verb_call {
    const struct noun *noun;
    const struct verb *verb;
    struct http_place place;
    bool named; /* by --node */
    bool probe;
    bool json, yes, dry_run, force, accept_risk, accept_loss, keep_records;
    const char *master_key_file, *master_key_command, *keys_file; /* NULL: not given */
    const char *ledger, *extends_file, *only, *endpoint, *base, *datacentre;
    const char *keyspace, *at, *timeout, *listen;
    bool csv, no_snapshot;
    const char *file, *interval, *loss; /* `loss` is the last of `losses` */
    const char *losses[VERB_WORDS_MAX];
    u32 loss_count;
    bool prune, wait, watch;
    const char *seconds, *fault_seconds, *seed, *faults, *out_dir;
    const char *invariants[VERB_INVARIANTS_MAX + 1]; /* the last is set if there are too many */
    bool majority, self_test;
    const char *since, *dir, *bundle;
    bool follow;
    char remote_dirs[2][BACKUP_DIR_MAX + 1]; /* DIR and --base as s3:// paths without a final slash */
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
};

struct verb {
    const char *name; /* NULL: the noun alone */
    const char *args, *summary;
    u32 words_min, words_max, flags;
    int (*run)(struct verb_call *call);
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
/* Says what went wrong: with --json as JSON, as a node's own refusals are. Gives 1. */
int call_fail(const struct verb_call *call, const char *error, const char *format, ...) PRINTF_LIKE(3, 4);
/* True without a question where nobody can answer one: scripts go on. */
bool call_confirm(const struct verb_call *call, const char *question);
/* A POST whose answer is only that it is done: prints `done`, or with --dry-run the plan. */
int call_command(struct verb_call *call, const char *path, const char *more, const char *done, ...)
    PRINTF_LIKE(4, 5);

/* What the planner would do, of an answer that has it. */
void print_plan(const struct verb_call *call);
