#include "model/ledger/signed_request.h"

#include "base/codec.h"
#include "base/testing/test.h"

static const struct digest ours = {{1}}, theirs = {{2}};

static bool is_accepted(const struct digest *named, bool contracts_only)
{
    struct buf file = {0}, request = {0};
    struct ledger_request r;
    struct ledger_keys keys;

    ledger_keys_make((const u8[64]){7}, &file);
    CHECK_EQ(ledger_keys_decode(buf_str(&file), &keys), OK);
    buf_append_str(&request, digest_str(&keys.sign_key));
    buf_append_u64(&request, 1);
    buf_append_u64(&request, 0);
    buf_append_u32(&request, 0); /* as an agent sends a refused command */
    ledger_request_sign(&keys, named, &request);
    CHECK_EQ(ledger_request_decode(buf_str(&request), &r), OK);
    bool is = ledger_request_is_authentic(
        buf_str(&request), &r, &ours, &(struct ledger_config){.contracts_only = contracts_only});
    buf_done(&request);
    buf_done(&file);
    return is;
}

TEST(signed_request, is_accepted_only_by_the_ledger_that_it_names)
{
    CHECK(is_accepted(&ours, false));
    CHECK(is_accepted(&ours, true));
    CHECK(!is_accepted(&theirs, false));
    CHECK(!is_accepted(&theirs, true));
}

TEST(signed_request, must_name_a_ledger_with_contracts)
{
    CHECK(is_accepted(NULL, false));
    CHECK(!is_accepted(NULL, true));
}

TEST_MAIN(RUN(signed_request, is_accepted_only_by_the_ledger_that_it_names),
          RUN(signed_request, must_name_a_ledger_with_contracts))
