/* Paillier counters, budgets and rounds, as a partition applies them. */
#include "model/kv/redis/testing/subscription_fixture.h"

#include "model/kv/redis/budgets.h"
#include "model/kv/redis/origins.h"
#include "model/kv/redis/rounds.h"

static struct kv_fixture f;

#define CHECK_ERROR(reply, text) CHECK(contains(reply, text) && buf_bytes(&f.out)[0] == '-')

/* ---- Counters ---- */

static str paillier(const char *subcommand, str number)
{
    const str argv[] = {STR("Q.PAILLIER"), str_of(subcommand), STR("k"), number};

    buf_clear(&f.body);
    entry_encode_command(0, argv, ARRAY_LEN(argv), &f.body);
    return fixture_apply(&f, ENTRY_COMMAND);
}

TEST(counters, multiply_valid_ciphertexts_and_refuse_the_rest)
{
    u8 ones[513];
    const str modulus = str_from(memset(ones, 0xff, sizeof ones), 256);

    fixture_init(&f);
    CHECK_ERROR(paillier("ADD", STR("\3")), "no such counter");
    CHECK_ERROR(paillier("INIT", str_from(ones, 255)), "2048 to 4096 bits");
    CHECK_ERROR(paillier("INIT", str_from(ones, 513)), "2048 to 4096 bits");
    CHECK_STR(paillier("INIT", modulus), ":1\r\n");
    CHECK_STR(paillier("INIT", modulus), ":0\r\n");
    CHECK_ERROR(paillier("INIT", str_from(ones, 257)), "another modulus");
    apply(&f, "EXPIRE k 100");
    CHECK_ERROR(paillier("ADD", STR("")), "a ciphertext must");
    CHECK_ERROR(paillier("ADD", modulus), "a ciphertext must");
    CHECK_ERROR(paillier("ADD", str_from(ones, 513)), "a ciphertext must");
    ones[511] = 0xfe; /* above the square, and no multiple */
    CHECK_ERROR(paillier("ADD", str_from(ones, 512)), "a ciphertext must");
    CHECK_STR(paillier("ADD", STR("\0\7")), ":1\r\n");
    CHECK_STR(paillier("ADD", STR("\13")), ":2\r\n");
    str sum = read_now(&f, "Q.PAILLIER GET k");
    CHECK(str_begins(sum, STR("$512\r\n")) && mem_equal(sum.at + sum.len - 4, "\0\115", 2));
    CHECK_STR(read_now(&f, "TTL k"), ":100\r\n");
    apply(&f, "APPEND k x");
    CHECK_ERROR(read_now(&f, "Q.PAILLIER GET k"), "WRONGTYPE");
    fixture_done(&f);
}

/* ---- Budgets ---- */

#define DIGEST "0123456789abcdef"
#define NIL    "$-1\r\n"

static str charge(const char *user, const char *id, u32 epsilon)
{
    return applyf(&f, "Q.DATASET CHARGE d 5 %s \"%s\" " DIGEST " %u 1 1000000", user, id, epsilon);
}

TEST(budgets, limit_the_total_and_each_user_across_restarts)
{
    struct kept disk = {0};

    fixture_init(&f);
    CHECK_ERROR(charge("ann", "", 1), "locked");
    apply(&f, "Q.DATASET GRANT d 5 10 6");
    CHECK_STR(charge("ann", "", 6), NIL);
    apply(&f, "FLUSHALL");
    restart_from(&f, &disk);
    CHECK_ERROR(charge("ann", "", 1), "this user has 0 left");
    CHECK_ERROR(charge("bob", "", 5), "the data set has 0.000004 left");
    CHECK_STR(charge("bob", "", 4), NIL);
    apply(&f, "Q.DATASET GRANT d 5 11 0");
    CHECK_EQ(kv_budget_of(f.machine, STR("d"), 5).spent, 10);
    apply(&f, "Q.DATASET CLOSE d 5");
    CHECK_ERROR(apply(&f, "Q.DATASET GRANT d 5 10 0"), "was dropped");
    CHECK_STR(apply(&f, "Q.DATASET GRANT d 6 10 0"), "+OK\r\n");
    CHECK_ERROR(charge("ann", "", 1), "locked");
    CHECK_ERROR(apply(&f, "Q.DATASET GRANT d 5 10 0"), "was dropped");
    kept_done(&disk);
    fixture_done(&f);
}

TEST(budgets, give_one_answer_for_each_charge)
{
    fixture_init(&f);
    apply(&f, "Q.DATASET GRANT d 5 1000 0");
    CHECK_STR(charge("ann", "q", 1), NIL);
    CHECK_STR(charge("ann", "q", 1), NIL);
    CHECK_STR(apply(&f, "Q.DATASET SETTLE d 5 ann q " DIGEST " 11111111"), "$8\r\n11111111\r\n");
    CHECK_STR(apply(&f, "Q.DATASET SETTLE d 5 ann q " DIGEST " 22222222"), "$8\r\n11111111\r\n");
    CHECK_STR(charge("bob", "q", 1), NIL);
    for (u32 i = 0; i < BUDGET_ANSWERS_KEPT; i++)
        CHECK_STR(applyf(&f, "Q.DATASET CHARGE d 5 bob %u " DIGEST " 1 1 1000000", i), NIL);
    CHECK_ERROR(apply(&f, "Q.DATASET SETTLE d 5 bob q " DIGEST " 33333333"), "TRYAGAIN");
    CHECK_STR(charge("ann", "q", 1), "$8\r\n11111111\r\n");
    CHECK_ERROR(apply(&f, "Q.DATASET CHARGE d 5 ann r " DIGEST " 1 1 100"), "OOM");
    CHECK_EQ(kv_budget_of(f.machine, STR("d"), 5).spent, 2 + BUDGET_ANSWERS_KEPT);
    fixture_done(&f);
}

/* ---- Rounds ---- */

static str store(const char *round, const char *contributor, const char *share, const char *tag)
{
    return applyf(&f, "Q.SUM STORE %s %s %s %s \"\" 1000000", round, contributor, share, tag);
}

static void fill_round(const char *round)
{
    CHECK(str_begins(applyf(&f, "Q.SUM OPEN %s MIN 2 LENGTH 1", round), STR("$16\r\n")));
    CHECK_STR(store(round, "a", "00000000", "t"), ":1\r\n");
    CHECK_STR(store(round, "b", "11111111", "t"), ":1\r\n");
    CHECK_STR(store(round, "c", "22222222", "t"), ":1\r\n");
}

TEST(rounds, release_one_set_of_at_least_the_minimum)
{
    fixture_init(&f);
    fill_round("r");
    CHECK_STR(store("r", "a", "99999999", "t"), ":0\r\n");
    CHECK_ERROR(store("r", "a", "00000000", "u"), "already");
    CHECK_ERROR(store("r", "d", "0000", "t"), "8 bytes, not 4");
    CHECK_ERROR(apply(&f, "Q.SUM STORE r d 00000000 t other 1000000"), "another ID");
    CHECK_ERROR(apply(&f, "Q.SUM OPEN r LENGTH 2 MIN 2"), "other parameters");
    CHECK_ERROR(apply(&f, "Q.SUM RELEASE r a b"), "freeze it first");
    CHECK(str_begins(apply(&f, "Q.SUM FREEZE r"), STR("*6\r\n$1\r\na\r\n$1\r\nt\r\n")));
    CHECK_ERROR(store("r", "d", "00000000", "t"), "no more shares");
    CHECK_ERROR(apply(&f, "Q.SUM RELEASE r a"), "at least 2");
    CHECK_ERROR(apply(&f, "Q.SUM RELEASE r a a"), "named twice");
    CHECK_ERROR(apply(&f, "Q.SUM RELEASE r a d"), "has not contributed");
    CHECK_STR(apply(&f, "Q.SUM RELEASE r c a"), "$8\r\nbbbbbbbb\r\n");
    CHECK_STR(apply(&f, "Q.SUM RELEASE r a c"), "$8\r\nbbbbbbbb\r\n");
    CHECK_ERROR(apply(&f, "Q.SUM RELEASE r a b c"), "another set");
    CHECK_STR(apply(&f, "Q.SUM DROP r"), ":1\r\n");
    CHECK_EQ(kv_private_bytes(f.machine), 0);
    fixture_done(&f);
}

static void accept_loss(u64 term)
{
    buf_clear(&f.body);
    f.machine->ops->loss.note(f.machine, term, &f.body);
    fixture_apply(&f, ENTRY_TICK);
}

TEST(private_rows, close_after_an_accepted_loss)
{
    fixture_init(&f);
    apply(&f, "Q.DATASET GRANT d 5 10 0");
    fill_round("r");
    fill_round("s");
    apply(&f, "Q.SUM FREEZE s");
    apply(&f, "Q.SUM RELEASE s a b");
    accept_loss(3);
    CHECK_ERROR(charge("ann", "", 1), "locked");
    CHECK_ERROR(apply(&f, "Q.SUM FREEZE r"), "no round");
    CHECK_STR(apply(&f, "Q.SUM RELEASE s a b"), "$8\r\naaaaaaaa\r\n");
    apply(&f, "Q.DATASET GRANT d 5 10 0");
    fill_round("r");
    origin_forget_loss_term(kv_machine_of(f.machine)); /* as a split does */
    accept_loss(3);
    CHECK_STR(charge("ann", "", 1), NIL);
    CHECK_STR(store("r", "a", "00000000", "t"), ":0\r\n");
    fixture_done(&f);
}

TEST(scans, fail_in_a_mirror_that_lacks_changes)
{
    fixture_init(&f);
    apply(&f, "Q.CONSUMER GUARD 1 MIRROR");
    accept_loss(3);
    CHECK_ERROR(read_now(&f, "Q.DATASET SCAN index * key 1 from unit value 0 1 group a"), "mirror");
    fixture_done(&f);
}

TEST(private_rows, stay_in_the_first_partition)
{
    struct kv_fixture upper;

    fixture_init(&f);
    fill_round("r");
    fixture_init(&upper);
    upper.machine->ops->sharding->set_slots(upper.machine, 1, 16383);
    f.machine->ops->local_rows->each(f.machine, MACHINE_ROWS_ALL, restore_row, upper.machine);
    CHECK_EQ(kv_private_bytes(upper.machine), 0);
    CHECK(contains(apply(&upper, "Q.SUM OPEN r LENGTH 1 MIN 2"), "only the first partition"));
    fixture_done(&upper);
    fixture_done(&f);
}

TEST_MAIN(RUN(counters, multiply_valid_ciphertexts_and_refuse_the_rest),
          RUN(budgets, limit_the_total_and_each_user_across_restarts),
          RUN(budgets, give_one_answer_for_each_charge),
          RUN(rounds, release_one_set_of_at_least_the_minimum),
          RUN(private_rows, close_after_an_accepted_loss),
          RUN(scans, fail_in_a_mirror_that_lacks_changes),
          RUN(private_rows, stay_in_the_first_partition))
