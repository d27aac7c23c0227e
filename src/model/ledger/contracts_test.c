/* A replica of a ledger with contracts=only gets requests that no frontend has checked. The claims
 * that have a mutant are in mutants_test.c. */
#include "model/ledger/testing/contracts_fixture.h"

TEST(contracts, a_function_gets_the_key_that_signed_its_request)
{
    struct contracts c;

    contracts_begin_bank(&c);
    restart(&c.f);
    CHECK(contracts_says(&c, "fcall who 0", "$64\r\n0900000000"));
    contracts_end(&c);
}

TEST(contracts, no_other_command_changes_keys_or_functions)
{
    static const char *const lines[] = {"flushall",
                                        "q.for slots 0 16383 flushdb",
                                        "restore k 0 x",
                                        "eval return(1) 0",
                                        "getex k px 1",
                                        "function flush",
                                        "function delete bank",
                                        "function restore x flush",
                                        "q.for slots 0 16383 function flush"};
    struct contracts c;

    contracts_begin_bank(&c);
    for (u32 i = 0; i < ARRAY_LEN(lines); i++)
        if (!contracts_says(&c, lines[i], "-NOPERM") && !contracts_says(&c, lines[i], "-ONEKEY"))
            fail_msg("%s is not refused", lines[i]);
    CHECK(contracts_says(&c, "fcall move 2 a b", ":1"));
    contracts_end(&c);
}

TEST(contracts, old_approvals_bring_no_old_code_back)
{
    u8 signatures[3][LEDGER_SIGNATURE_BYTES];
    struct buf old = {0};
    struct contracts c;

    contracts_begin(&c);
    contracts_propose(&c, STR("bank"), STR(BANK), true);
    buf_append_str(&old, buf_str(&c.next));
    for (u32 i = 0; i < 3; i++) contracts_sign(&c, i, signatures[i]);
    CHECK(contracts_approve(&c, 3));
    contracts_propose(&c, STR("bank"), STR(BANK " "), true);
    CHECK(contracts_approve(&c, 3));
    contracts_propose(&c, STR("bank"), STR(BANK), true);
    for (u32 i = 0; i < 3; i++) {
        CHECK(str_begins(contracts_submit(&c, buf_str(&old), signatures[i]), STR("-ERR")));
        CHECK(str_begins(contracts_submit(&c, buf_str(&c.next), signatures[i]), STR("-ERR")));
    }
    CHECK(str_begins(contracts_load(&c, STR(BANK)), STR("-NOPERM")));
    buf_done(&old);
    contracts_end(&c);
}

TEST(contracts, the_old_version_runs_until_the_new_one_is_loaded)
{
    struct contracts c;

    contracts_begin_bank(&c);
    contracts_propose(&c, STR("bank"), STR(BANK " "), true);
    CHECK(contracts_approve(&c, 3));
    CHECK(contracts_says(&c, "fcall move 2 a b", ":1"));
    contracts_end(&c);
}

TEST(contracts, code_loads_only_under_its_approved_name)
{
    struct contracts c;

    contracts_begin(&c);
    contracts_propose(&c, STR("other"), STR(BANK), true);
    CHECK(contracts_approve(&c, 3));
    CHECK(str_begins(contracts_load(&c, STR(BANK)), STR("-NOPERM")));
    CHECK(contracts_says(&c, "fcall who 0", "-ERR Function not found"));
    contracts_end(&c);
}

TEST(contracts, a_config_with_a_bad_list_of_libraries_is_malformed)
{
    struct ledger_config config;
    struct contracts c;

    contracts_begin(&c);
    contracts_propose(&c, STR("a\nb"), STR(BANK), true);
    CHECK_EQ(ledger_config_decode(buf_str(&c.next), &config), ERR_MALFORMED);
    contracts_propose(&c, STR("bank"), STR(BANK), true);
    CHECK_OK(ledger_config_decode(buf_str(&c.next), &config));
    buf_append_str(&c.next, buf_str(&c.libraries));
    CHECK_EQ(ledger_config_decode(buf_str(&c.next), &config), ERR_MALFORMED);
    buf_truncate(&c.next, c.next.len - 1);
    CHECK_EQ(ledger_config_decode(buf_str(&c.next), &config), ERR_MALFORMED);
    contracts_end(&c);
}

TEST_MAIN(RUN(contracts, a_function_gets_the_key_that_signed_its_request),
          RUN(contracts, no_other_command_changes_keys_or_functions),
          RUN(contracts, old_approvals_bring_no_old_code_back),
          RUN(contracts, the_old_version_runs_until_the_new_one_is_loaded),
          RUN(contracts, code_loads_only_under_its_approved_name),
          RUN(contracts, a_config_with_a_bad_list_of_libraries_is_malformed))
