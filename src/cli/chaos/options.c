#include "cli/chaos/options.h"

#include "cli/common/values.h"
#include "runtime/env/env_real.h"
#include "runtime/env/injector.h"

#include <stdio.h>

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
    *out = (struct chaos_options){
        .seconds = call->self_test ? SELF_TEST_SECONDS : SECONDS,
        .fault_seconds = FAULT_SECONDS,
        .seed = env_real_random() % RANDOM_SEED_MAX,
        .kinds = call->self_test ? BIT(CHAOS_PARTITION) : BIT(CHAOS_KINDS) - 1,
        .allows_majority = call->majority,
        .is_self_test = call->self_test,
        .directory = call->out_dir,
    };
    if (call->seconds && !value_number(call->seconds, 1, SECONDS_MAX, &out->seconds))
        return "--seconds must be a number from 1 to 3600";
    if (call->fault_seconds &&
        !value_number(call->fault_seconds, 1, CHAOS_FAULT_MS_MAX / 1000, &out->fault_seconds))
        return "--fault-seconds must be a number from 1 to 30";
    if (call->seed && !value_number(call->seed, 0, UINT32_MAX, &out->seed))
        return "--seed must be a number from 0 to 4294967295";
    if (call->faults && !parse_kinds(call->faults, &out->kinds))
        return "--faults must list some of crash,pause,partition,delay,clock,slow-disk";
    if (call->out_dir && strlen(call->out_dir) > BACKUP_DIR_MAX)
        return "--out is too long for the name of a directory";
    if (call->invariants[VERB_INVARIANTS_MAX]) return "--invariant may be given at most 16 times";
    for (u32 i = 0; call->invariants[i]; i++)
        if (!parse_invariant(call->invariants[i], &out->invariants[out->invariant_count++]))
            return "--invariant must have the form 'KEYSPACE: SELECT ...'";
    return NULL;
}
