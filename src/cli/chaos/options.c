#include "cli/chaos/options.h"

#include "cli/common/values.h"
#include "runtime/env/env_real.h"
#include "runtime/env/injector.h"

#include <stdio.h>

struct chaos_flags {
    bool majority, self_test;
    const char *seconds, *faults, *fault_seconds, *seed, *out_dir;
    const char *invariants[CHAOS_INVARIANTS_MAX];
    u32 invariant_count; /* may exceed the array */
};

static bool take_invariant(void *target, str value, struct problem *problem)
{
    struct chaos_flags *f = target;

    (void)problem;
    if (f->invariant_count < CHAOS_INVARIANTS_MAX)
        f->invariants[f->invariant_count] = (const char *)value.at;
    f->invariant_count++;
    return true;
}

const struct flag_table chaos_flag_table = FLAG_TABLE(
    struct chaos_flags, FLAG_YES,
    FLAG_SWITCH("--majority", struct chaos_flags, majority,
                "strike a majority of the nodes at once, which makes keyspaces unavailable"),
    FLAG_SWITCH("--self-test", struct chaos_flags, self_test,
                "record local reads as linearizable; the run must FAIL"),
    FLAG_TEXT("--seconds", "N", struct chaos_flags, seconds,
              "run this long, and until each kind of fault has occurred (default: 60)"),
    FLAG_TEXT("--faults", "KINDS", struct chaos_flags, faults,
              "some of crash,pause,partition,delay,clock,slow-disk (default: all)"),
    FLAG_TEXT("--fault-seconds", "N", struct chaos_flags, fault_seconds,
              "each fault lasts between half of this time and all of it (default: 4)"),
    FLAG_TEXT("--seed", "N", struct chaos_flags, seed,
              "repeat the schedule of an earlier run (default: random)"),
    FLAG_CUSTOM("--invariant", "TEXT", take_invariant,
                "'KEYSPACE: SELECT ...', which must be true at every snapshot; may be repeated"),
    FLAG_TEXT("--out", "DIR", struct chaos_flags, out_dir,
              "the directory for history.jsonl and report.json (default: chaos-RUN)"));

enum {
    SECONDS = 60,
    SELF_TEST_SECONDS = 5,
    SECONDS_MAX = 3600,
    FAULT_SECONDS = 4,
    RANDOM_SEED_MAX = 1000000,
};

static bool parse_kinds(const char *text, u32 *out)
{
    *out = 0;
    for (;;) {
        size_t len = strcspn(text, ",");
        enum chaos_kind kind;
        if (!chaos_kind_parse(str_from(text, len), &kind)) return false;
        *out |= BIT(kind);
        if (!text[len]) return true;
        text += len + 1;
    }
}

static bool parse_invariant(const char *text, struct chaos_invariant *out)
{
    size_t len = strcspn(text, ": \t\n");

    if (!len || len >= sizeof out->keyspace || text[len] != ':') return false;
    (void)snprintf(out->keyspace, sizeof out->keyspace, "%.*s", (int)len, text);
    out->statement = text + len + 1 + strspn(text + len + 1, " \t\n");
    return out->statement[0] != 0;
}

const char *chaos_options_from(const struct verb_call *call, struct chaos_options *out)
{
    const struct chaos_flags *flags = call->flags;

    *out = (struct chaos_options){
        .seconds = flags->self_test ? SELF_TEST_SECONDS : SECONDS,
        .fault_seconds = FAULT_SECONDS,
        .seed = env_real_random() % RANDOM_SEED_MAX,
        .kinds = flags->self_test ? BIT(CHAOS_PARTITION) : BIT(CHAOS_KINDS) - 1,
        .allows_majority = flags->majority,
        .is_self_test = flags->self_test,
        .directory = flags->out_dir,
    };
    if (flags->seconds && !value_number(flags->seconds, 1, SECONDS_MAX, &out->seconds))
        return "--seconds must be a number from 1 to 3600";
    if (flags->fault_seconds &&
        !value_number(flags->fault_seconds, 1, CHAOS_FAULT_MS_MAX / 1000, &out->fault_seconds))
        return "--fault-seconds must be a number from 1 to 30";
    if (flags->seed && !value_number(flags->seed, 0, UINT32_MAX, &out->seed))
        return "--seed must be a number from 0 to 4294967295";
    if (flags->faults && !parse_kinds(flags->faults, &out->kinds))
        return "--faults must list some of crash,pause,partition,delay,clock,slow-disk";
    if (flags->out_dir && strlen(flags->out_dir) > BACKUP_DIR_MAX)
        return "--out is too long for the name of a directory";
    if (flags->invariant_count > CHAOS_INVARIANTS_MAX)
        return "--invariant may be given at most 16 times";
    for (u32 i = 0; i < flags->invariant_count; i++)
        if (!parse_invariant(flags->invariants[i], &out->invariants[out->invariant_count++]))
            return "--invariant must have the form 'KEYSPACE: SELECT ...'";
    return NULL;
}
