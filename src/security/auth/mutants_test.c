#include "base/mutant.h"
#include "base/testing/test.h"
#include "security/auth/testing/kafka.h"

static bool deny_wins(void) { return !ALLOWS("read:topic:a", "role=admin deny=read:topic:a"); }

static bool deny_implies_nothing(void)
{
    return ALLOWS("describe:topic:a", "allow=read:topic:a deny=write:topic:a");
}

static bool wrong_proof_is_refused(void)
{
    struct buf out = {0};
    bool accepts = scram_accepts(
        STR(RFC_CLIENT_FIRST), STR(RFC_UNPROVED ",p=AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA="),
        &out);

    buf_done(&out);
    return !accepts;
}

#define SOME_HASH "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"

static bool scram_goes_with_the_password(void)
{
    struct auth_rules *r = auth_rules_parse(STR("#" SOME_HASH " " RFC_CREDENTIAL " !" SOME_HASH));
    bool is_gone = !scram_find(r->sets[0], SCRAM_SHA_256);

    auth_rules_free(r);
    return is_gone;
}

static const struct claim {
    const char *mutant;
    bool (*holds)(void);
} claims[] = {
    {"kafka_deny_ignored", deny_wins},
    {"kafka_deny_implies_describe", deny_implies_nothing},
    {"kafka_scram_proof_unchecked", wrong_proof_is_refused},
    {"kafka_scram_outlives_password", scram_goes_with_the_password},
};

static bool holds(const struct claim *c) { return c->holds(); }

#define MUTANT_ROWS "security/auth/mutants.def"
#include "base/mutant_claims.def"
