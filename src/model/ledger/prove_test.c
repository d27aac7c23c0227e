/* What a ledger says of a key, now or earlier, holds for whoever has its id alone. */
#include "model/ledger/testing/signed_fixture.h"

static void prove(struct signed_ledger *l, const char *key, u64 at, struct buf *file,
                  struct proof *out)
{
    buf_clear(file);
    CHECK_OK(
        ledger_prove(l->f.machine, &(struct ledger_question){.key = str_of(key), .at = at}, file));
    CHECK_EQ(proof_read(buf_str(file), out), PROOF_HOLDS);
}

#define VALUE(row) str_from((row).at + 17, (row).len - 17)

TEST(prove, what_a_key_was_however_long_ago)
{
    struct signed_ledger l;
    struct buf file = {0};
    struct proof p;

    begin(&l);
    (void)run_words(&l.f, "set a 1"); /* batch 1 */
    (void)run_words(&l.f, "set b 1");
    (void)run_words(&l.f, "set a 2"); /* 3 */
    (void)run_words(&l.f, "del a");   /* 4 */
    (void)run_words(&l.f, "set c 1");
    (void)run_words(&l.f, "set a 3"); /* 6 */
    (void)run_words(&l.f, "set d 1");
    sign(&l);

    prove(&l, "a", 2, &file, &p);
    CHECK(p.past.is_named && p.past.has_row && p.past.from == 1 && p.past.until == 3);
    CHECK_STR(VALUE(p.past.row), "1");
    prove(&l, "a", 5, &file, &p); /* it was gone */
    CHECK(p.past.from == 4 && p.past.until == 6 && p.past.row.at[0] == 2);
    prove(&l, "c", 4, &file, &p); /* it was not there yet */
    CHECK(p.past.is_named && !p.past.has_row && p.past.from == 0 && p.past.until == 5);
    prove(&l, "a", 6, &file, &p); /* as it is still */
    CHECK(!p.past.is_named && p.has_row && get_u64(p.row.at + 1) == 6);
    prove(&l, "none", 3, &file, &p);
    CHECK(p.names_row && !p.has_row);
    buf_clear(&file);
    CHECK_EQ(ledger_prove(l.f.machine, &(struct ledger_question){.key = STR("a"), .at = 8}, &file),
             ERR_NOT_FOUND);
    buf_done(&file);
    end(&l);
}

/* Each byte counts, and none of its parts can be left out. */
TEST(prove, a_past_that_was_not_is_refused)
{
    struct signed_ledger l;
    struct buf file = {0};
    struct proof p;

    begin(&l);
    (void)run_words(&l.f, "set a 1");
    (void)run_words(&l.f, "set a 2");
    (void)run_words(&l.f, "set b 2");
    sign(&l);
    prove(&l, "a", 1, &file, &p);
    for (size_t i = 0; i < file.len; i++) {
        buf_bytes(&file)[i] ^= 16;
        if (proof_read(buf_str(&file), &p) == PROOF_HOLDS) fail_msg("byte %zu may be anything", i);
        buf_bytes(&file)[i] ^= 16;
    }
    CHECK_EQ(proof_read(buf_str(&file), &p), PROOF_HOLDS);
    size_t last = (size_t)(p.past.row.at - buf_bytes(&file)) - 4 - p.past.key.len - 4 - 5;
    CHECK_EQ(proof_read(str_from(buf_bytes(&file), last), &p), PROOF_NO_PROOF);
    buf_done(&file);
    end(&l);
}

TEST_MAIN(RUN(prove, what_a_key_was_however_long_ago), RUN(prove, a_past_that_was_not_is_refused))
