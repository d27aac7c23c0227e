/* The advice agrees with the checkers: a level's checker accepts the example of an anomaly exactly
 * if the advice says that the level allows it. */
#include "algorithms/consistency/advice.h"
#include "verify/check/check.h"
#include "verify/check/testing/fixture.h"

enum { WRITER = 1, READER, RECONNECTED, BOUND_MS = 1000, STEPS_MAX = 4 };

struct step {
    u32 process;
    enum history_op op;
    const char *key, *value; /* the key is also its partition */
    u64 at_ms;
};

static const struct step examples[ANOMALY_KINDS][STEPS_MAX] = {
    [ANOMALY_HALF] = {{READER, HISTORY_GET, "x", "never committed", 1}},
    [ANOMALY_OLD] = {{WRITER, HISTORY_SET, "x", "1", 1}, {READER, HISTORY_GET, "x", NULL, 2}},
    [ANOMALY_TOO_OLD] = {{WRITER, HISTORY_SET, "x", "1", 1},
                         {READER, HISTORY_GET, "x", NULL, 60000}},
    [ANOMALY_BACK] = {{WRITER, HISTORY_SET, "x", "1", 1},
                      {READER, HISTORY_GET, "x", "1", 2},
                      {READER, HISTORY_GET, "x", NULL, 3}},
    [ANOMALY_OWN] = {{WRITER, HISTORY_SET, "x", "1", 1}, {WRITER, HISTORY_GET, "x", NULL, 2}},
    [ANOMALY_ELSEWHERE] = {{WRITER, HISTORY_SET, "x", "1", 1},
                           {RECONNECTED, HISTORY_GET, "x", NULL, 2}},
    [ANOMALY_APART] = {{WRITER, HISTORY_SET, "x", "1", 1},
                       {WRITER, HISTORY_SET, "y", "1", 2},
                       {READER, HISTORY_GET, "y", "1", 3},
                       {READER, HISTORY_GET, "x", NULL, 4}},
};

static struct op op_of(const struct step *s, struct level level)
{
    bool is_read = s->op == HISTORY_GET;
    bool has_token = level.kind == LEVEL_SESSION && s->process != READER;

    return (struct op){.process = s->process,
                       .op = s->op,
                       .key = s->key,
                       .value = is_read ? NULL : s->value,
                       .result = is_read ? s->value : NULL,
                       .invoked = s->at_ms * NANOS_MS,
                       .returned = s->at_ms * NANOS_MS + 1,
                       .outcome = HISTORY_OK,
                       .level = is_read ? level : (struct level){0},
                       .session = has_token ? "token" : NULL,
                       .part = level.kind == LEVEL_SEQUENTIAL ? "keyspace" : s->key};
}

static bool is_accepted(const struct step *steps, enum level_kind kind)
{
    struct level level = {(u8)kind, kind == LEVEL_STALE ? BOUND_MS : 0};
    struct op ops[STEPS_MAX];
    struct history h;
    struct findings f;
    size_t count = 0;

    for (; count < STEPS_MAX && steps[count].process; count++)
        ops[count] = op_of(&steps[count], level);
    history_of(&h, ops, count);
    findings_init(&f);
    check_history(&h, &f);
    bool accepts = !f.violations;
    findings_done(&f);
    history_done(&h);
    return accepts;
}

TEST(advice, lists_the_anomalies_that_each_checker_accepts)
{
    for (u32 kind = 0; kind < LEVEL_KINDS; kind++) {
        u32 accepted = 0;
        for (u32 a = 0; a < ANOMALY_KINDS; a++)
            accepted |= (u32)is_accepted(examples[a], kind) << a;
        CHECK_EQ(accepted, level_anomalies(kind));
    }
}

TEST(advice, never_names_a_level_that_allows_more)
{
    for (u32 set = 0; set < BIT(ANOMALY_KINDS); set++) {
        struct level level = level_advise((struct tolerance){set, BOUND_MS}, true);
        for (u32 a = 0; a < ANOMALY_KINDS; a++)
            CHECK(set & BIT(a) || !is_accepted(examples[a], level.kind));
    }
}

TEST_MAIN(RUN(advice, lists_the_anomalies_that_each_checker_accepts),
          RUN(advice, never_names_a_level_that_allows_more))
