/* One test for each rule of transactions.c, and their timeouts and expiry. */
#include "base/testing/test.h"
#include "model/coordinator/testing/transactions.h"

#define LAST_EPOCH (TRANSACTION_EPOCH_END - 1)

static struct producer begun(struct fixture *f, bool raises_epochs)
{
    struct producer p = started(f, raises_epochs);

    CHECK_EQ(enlist(f, &p, 0), COORDINATOR_OK);
    return p;
}

static struct producer begun_in_last_epoch(struct fixture *f, bool raises_epochs)
{
    struct producer p = {{0, LAST_EPOCH}, raises_epochs, 0};
    struct transaction t = {
        TRANSACTIONAL_ID, p.is, {-1, -1}, TRANSACTION_MS, .retention_ms = ID_RETENTION_MS};

    CHECK_EQ(restore_transaction(f, t), COORDINATOR_OK);
    CHECK_EQ(enlist(f, &p, 0), COORDINATOR_OK);
    return p;
}

static void finish(struct fixture *f, struct producer *p, bool commits)
{
    CHECK_EQ(end_transaction(f, p, commits), COORDINATOR_OK);
    CHECK_EQ(complete(f, p->serial), COORDINATOR_OK);
    CHECK_EQ(described(f).state, commits ? TRANSACTION_COMMITTED : TRANSACTION_ABORTED);
}

/* The request is refused with `status`, and changes no transaction. */
#define CHECK_REFUSED(f, request, status)                                                          \
    do {                                                                                           \
        described(f);                                                                              \
        str before = str_copy(buf_str(&(f)->bytes));                                               \
        CHECK_EQ(request, status);                                                                 \
        described(f);                                                                              \
        CHECK(str_equal(before, buf_str(&(f)->bytes)));                                            \
        str_free(&before);                                                                         \
    } while (0)

TEST(init, aborts_the_transaction_of_the_old_instance_and_fences_it)
{
    struct fixture *f = fixture_new();
    struct producer old = begun(f, false), successor = NEW_PRODUCER(false);

    CHECK_EQ(init_producer(f, &successor), COORDINATOR_COMPLETING);
    CHECK_EQ(described(f).state, TRANSACTION_ABORTING);
    CHECK_EQ(described(f).writer.epoch, old.is.epoch);
    CHECK_REFUSED(f, end_transaction(f, &old, true), COORDINATOR_PRODUCER_FENCED);
    CHECK_REFUSED(f, init_producer(f, &successor), COORDINATOR_COMPLETING);
    complete(f, old.serial);
    CHECK_REFUSED(f, init_producer(f, &old), COORDINATOR_PRODUCER_FENCED);
    CHECK_EQ(init_producer(f, &successor), COORDINATOR_OK);
    CHECK(successor.is.id == old.is.id && successor.is.epoch > old.is.epoch);
    CHECK_REFUSED(f, enlist(f, &old, 0), COORDINATOR_PRODUCER_FENCED);
    CHECK_REFUSED(f, init_producer(f, &old), COORDINATOR_PRODUCER_FENCED);
    fixture_free(f);
}

TEST(init, lets_a_decided_commit_finish)
{
    struct fixture *f = fixture_new();
    struct producer old = begun(f, true), successor = NEW_PRODUCER(true);

    end_transaction(f, &old, true);
    CHECK_REFUSED(f, init_producer(f, &successor), COORDINATOR_COMPLETING);
    CHECK_EQ(described(f).state, TRANSACTION_COMMITTING);
    fixture_free(f);
}

TEST(init, raises_the_epoch_once_if_the_request_is_repeated)
{
    struct fixture *f = fixture_new();
    struct producer p = started(f, false), repeated = p;

    CHECK_EQ(init_producer(f, &p), COORDINATOR_OK);
    CHECK_EQ(enlist(f, &p, 0), COORDINATOR_OK);
    CHECK_EQ(init_producer(f, &repeated), COORDINATOR_OK);
    CHECK(p.is.epoch == 1 && repeated.is.epoch == 1);
    CHECK_EQ(described(f).state, TRANSACTION_ONGOING);
    fixture_free(f);
}

TEST(enlist, gives_one_serial_for_each_transaction)
{
    struct fixture *f = fixture_new();
    struct producer p = begun(f, false), first = p;

    CHECK_EQ(enlist(f, &p, 2), COORDINATOR_OK);
    CHECK_EQ(enlist_group(f, &p), COORDINATOR_OK);
    u64 entries_until = f->hlc;
    CHECK_EQ(enlist(f, &p, 2), COORDINATOR_OK);
    CHECK_EQ(enlist_group(f, &p), COORDINATOR_OK);
    CHECK(f->hlc == entries_until && p.serial == first.serial);
    CHECK_EQ(bits_of(described(f).partitions), BIT(0) | BIT(2));
    CHECK_STR(described(f).groups, "\1\0\0\0g");

    end_transaction(f, &p, true);
    CHECK_REFUSED(f, enlist(f, &p, 0), COORDINATOR_COMPLETING);
    complete(f, p.serial);
    CHECK_EQ(enlist(f, &p, 1), COORDINATOR_OK);
    CHECK(p.serial > first.serial);
    CHECK_EQ(bits_of(described(f).partitions), BIT(1));
    CHECK_EQ(described(f).groups.len, 0);
    fixture_free(f);
}

TEST(enlist, only_verifies_a_batch_of_the_older_protocol)
{
    struct fixture *f = fixture_new();
    struct producer p = begun(f, false);

    CHECK_EQ(enlist_partition(f, &p, 0, TRANSACTION_ONLY_VERIFIES), COORDINATOR_OK);
    CHECK_REFUSED(f, enlist_partition(f, &p, 1, TRANSACTION_ONLY_VERIFIES),
                  COORDINATOR_WRONG_STATE);
    end_transaction(f, &p, false);
    CHECK_REFUSED(f, enlist_partition(f, &p, 0, TRANSACTION_ONLY_VERIFIES),
                  COORDINATOR_WRONG_STATE);
    fixture_free(f);
}

TEST(enlist, refuses_another_producer_and_a_group_too_many)
{
    struct fixture *f = fixture_new();
    struct producer stranger = {.is = {99, 0}};

    CHECK_EQ(enlist(f, &stranger, 0), COORDINATOR_UNKNOWN_PRODUCER);
    struct producer p = started(f, true);
    CHECK_REFUSED(f, enlist(f, &stranger, 0), COORDINATOR_UNKNOWN_PRODUCER);
    for (u8 i = 0; i <= TRANSACTION_GROUPS_MAX; i++) {
        struct coordinator_transaction asked = {.flags = TRANSACTION_HAS_GROUP,
                                                .group = str_from(&i, 1)};
        CHECK_EQ(enlist_with(f, &p, asked),
                 i < TRANSACTION_GROUPS_MAX ? COORDINATOR_OK : COORDINATOR_FULL);
    }
    fixture_free(f);
}

TEST(end, gives_a_repeated_request_the_same_answer_and_keeps_the_decision)
{
    for (u32 i = 0; i < 4; i++) {
        bool raises_epochs = i & 1, commits = i & 2;
        struct fixture *f = fixture_new();
        struct producer p = begun(f, raises_epochs);

        for (u32 round = 0; round < 3; round++) {
            struct producer repeated = p, opposite = p;
            CHECK_EQ(end_transaction(f, &repeated, commits), COORDINATOR_OK);
            CHECK_EQ(repeated.is.epoch, raises_epochs);
            CHECK_REFUSED(f, end_transaction(f, &opposite, !commits),
                          raises_epochs ? COORDINATOR_PRODUCER_FENCED : COORDINATOR_WRONG_STATE);
            if (round) complete(f, p.serial);
            fixture_fail_over(f);
        }
        CHECK_EQ(described(f).state, commits ? TRANSACTION_COMMITTED : TRANSACTION_ABORTED);
        fixture_free(f);
    }
}

TEST(end, with_new_epochs_keeps_late_requests_out_of_the_next_transaction)
{
    struct fixture *f = fixture_new();
    struct producer p = begun(f, true), late = p;

    finish(f, &p, true);
    CHECK_REFUSED(f, enlist(f, &late, 0), COORDINATOR_PRODUCER_FENCED);
    CHECK_EQ(enlist(f, &p, 0), COORDINATOR_OK);
    CHECK_REFUSED(f, enlist(f, &late, 0), COORDINATOR_PRODUCER_FENCED);
    CHECK_REFUSED(f, end_transaction(f, &late, true), COORDINATOR_PRODUCER_FENCED);
    CHECK_REFUSED(f, end_transaction(f, &late, false), COORDINATOR_PRODUCER_FENCED);
    fixture_free(f);
}

TEST(end, with_new_epochs_aborts_a_transaction_that_has_not_begun)
{
    struct fixture *f = fixture_new();
    struct producer p = started(f, true), late = p;

    CHECK_REFUSED(f, end_transaction(f, &p, true), COORDINATOR_WRONG_STATE);
    CHECK_EQ(end_transaction(f, &p, false), COORDINATOR_OK);
    CHECK_REFUSED(f, enlist(f, &late, 0), COORDINATOR_PRODUCER_FENCED);
    CHECK_EQ(enlist(f, &p, 0), COORDINATOR_OK);
    fixture_free(f);
}

TEST(end, ignores_the_completion_of_another_serial)
{
    struct fixture *f = fixture_new();
    struct producer p = begun(f, false), first = p;

    complete(f, p.serial);
    CHECK_EQ(described(f).state, TRANSACTION_ONGOING);
    finish(f, &p, true);
    enlist(f, &p, 0);
    end_transaction(f, &p, true);
    complete(f, first.serial);
    CHECK_EQ(described(f).state, TRANSACTION_COMMITTING);
    fixture_free(f);
}

TEST(timeout, aborts_and_lets_the_producer_recover)
{
    for (u32 raises_epochs = 0; raises_epochs < 2; raises_epochs++) {
        struct fixture *f = fixture_new();
        struct producer p = begun(f, raises_epochs);

        fixture_pass(f, TRANSACTION_MS - 1);
        CHECK_EQ(enlist(f, &p, 1), COORDINATOR_OK);
        fixture_fail_over(f); /* neither of these extends the time */
        fixture_pass(f, 2);
        CHECK_EQ(described(f).state, TRANSACTION_ABORTING);
        complete(f, p.serial);
        CHECK_REFUSED(f, enlist(f, &p, 2), COORDINATOR_PRODUCER_FENCED);
        CHECK_REFUSED(f, end_transaction(f, &p, true), COORDINATOR_PRODUCER_FENCED);
        CHECK_EQ(end_transaction(f, &p, false),
                 raises_epochs ? COORDINATOR_OK : COORDINATOR_PRODUCER_FENCED);
        if (!raises_epochs) CHECK_EQ(init_producer(f, &p), COORDINATOR_OK);
        CHECK_EQ(enlist(f, &p, 2), COORDINATOR_OK);
        fixture_free(f);
    }
}

TEST(timeout, is_not_reported_as_a_commit_after_the_next_transaction)
{
    struct fixture *f = fixture_new();
    struct producer p = begun(f, false), late = p;

    fixture_pass(f, TRANSACTION_MS + 1);
    complete(f, p.serial);
    CHECK_EQ(init_producer(f, &p), COORDINATOR_OK);
    CHECK_EQ(enlist(f, &p, 0), COORDINATOR_OK);
    finish(f, &p, true);
    CHECK_REFUSED(f, end_transaction(f, &late, true), COORDINATOR_PRODUCER_FENCED);
    fixture_free(f);
}

TEST(timeout, that_is_logged_late_ends_no_other_transaction)
{
    struct fixture *f = fixture_new();
    struct producer p = begun(f, false);

    fixture_look(f, TRANSACTION_MS + 1);
    str tick = str_copy(buf_str(&f->body));
    CHECK(tick.len);
    end_transaction(f, &p, true);
    CHECK_OK(fixture_apply(f, ENTRY_TICK, tick));
    CHECK_EQ(described(f).state, TRANSACTION_COMMITTING);
    complete(f, p.serial);
    enlist(f, &p, 0);
    CHECK_OK(fixture_apply(f, ENTRY_TICK, tick));
    CHECK_EQ(described(f).state, TRANSACTION_ONGOING);
    str_free(&tick);
    fixture_free(f);
}

TEST(last_epoch, ends_with_a_new_id_and_markers_for_the_old_one)
{
    struct fixture *f = fixture_new();
    struct producer p = begun_in_last_epoch(f, true), repeated = p, late = p;

    CHECK_EQ(end_transaction(f, &p, true), COORDINATOR_OK);
    CHECK(p.is.id != late.is.id && p.is.epoch == 0);
    CHECK(described(f).writer.id == late.is.id && described(f).writer.epoch == LAST_EPOCH);
    CHECK_EQ(end_transaction(f, &repeated, true), COORDINATOR_OK);
    CHECK(repeated.is.id == p.is.id && repeated.is.epoch == 0);
    complete(f, p.serial);
    CHECK_REFUSED(f, enlist(f, &late, 0), COORDINATOR_PRODUCER_FENCED);
    CHECK_EQ(enlist(f, &p, 0), COORDINATOR_OK);
    fixture_free(f);
}

TEST(last_epoch, is_fenced_by_a_timeout_or_a_successor)
{
    for (u32 times_out = 0; times_out < 2; times_out++) {
        struct fixture *f = fixture_new();
        struct producer old = begun_in_last_epoch(f, false),
                        guess = {.is = {0, TRANSACTION_EPOCH_END}};
        struct producer next = times_out ? old : NEW_PRODUCER(false);

        if (times_out) fixture_pass(f, TRANSACTION_MS + 1);
        CHECK_EQ(init_producer(f, &next), COORDINATOR_COMPLETING);
        complete(f, old.serial);
        CHECK_REFUSED(f, enlist(f, &old, 0), COORDINATOR_PRODUCER_FENCED);
        CHECK_REFUSED(f, enlist(f, &guess, 0), COORDINATOR_PRODUCER_FENCED);
        CHECK_EQ(init_producer(f, &next), COORDINATOR_OK);
        CHECK(next.is.id != old.is.id && next.is.epoch == 0);
        fixture_free(f);
    }
}

TEST(rows, give_the_same_state_after_a_restart)
{
    struct fixture *f = fixture_new();
    struct producer p = begun(f, true);

    enlist_group(f, &p);
    stage(f, &p, 5);
    end_transaction(f, &p, true);
    u64 digest = fixture_digest(f);
    fixture_fail_over(f);
    CHECK_EQ(fixture_digest(f), digest);
    CHECK(!coordinator_machine_is_settled(f->m));
    CHECK_EQ(list_transactions(f, TRANSACTION_ONLY_UNFINISHED), 1);
    CHECK_EQ(unstable(f), BIT(0));

    complete(f, p.serial);
    CHECK(coordinator_machine_is_settled(f->m));
    CHECK_EQ(list_transactions(f, TRANSACTION_ONLY_UNFINISHED), 0);
    CHECK_EQ(list_transactions(f, 0), 1);
    fixture_free(f);
}

TEST(rows, expire_only_after_the_transaction_is_complete)
{
    struct fixture *f = fixture_new();
    struct producer p = begun(f, false), old = p;

    end_transaction(f, &p, true);
    fixture_pass(f, 2 * ID_RETENTION_MS);
    complete(f, p.serial);
    fixture_pass(f, ID_RETENTION_MS - 1);
    CHECK_EQ(described(f).state, TRANSACTION_COMMITTED);
    fixture_pass(f, 2);
    CHECK_EQ(f->m->ops->bytes(f->m), 0);
    fixture_fail_over(f);
    CHECK_EQ(enlist(f, &p, 0), COORDINATOR_UNKNOWN_PRODUCER);
    CHECK_EQ(init_producer(f, &p), COORDINATOR_OK);
    CHECK(p.is.id != old.is.id);
    fixture_free(f);
}

TEST(list, continues_on_further_pages)
{
    enum { IDS = 1000 };
    struct fixture *f = fixture_new();
    char id[COORDINATOR_NAME_BYTES_MAX] = "";
    struct transaction t;
    u32 listed = 0, pages = 0;

    for (u32 i = 0; i < IDS; i++) {
        (void)snprintf(id, sizeof id, "%0500u", i);
        fixture_write(f, (struct coordinator_request){COORDINATOR_INIT_PRODUCER, str_of(id),
                                                      .transaction = {{-1, -1}, .spare_id = i}});
    }
    for (id[0] = 0; !pages || f->reply.flags & COORDINATOR_HAS_MORE; pages++) {
        fixture_read(
            f, (struct coordinator_request){COORDINATOR_LIST_TRANSACTIONS, .group = str_of(id)});
        while (transaction_next(&f->reply.body, &t)) CHECK_EQ(t.producer.id, listed++);
        (void)snprintf(id, sizeof id, "%.*s", STR_ARG(f->reply.member));
    }
    CHECK(listed == IDS && pages > 1);
    fixture_free(f);
}

TEST_MAIN(RUN(init, aborts_the_transaction_of_the_old_instance_and_fences_it),
          RUN(init, lets_a_decided_commit_finish),
          RUN(init, raises_the_epoch_once_if_the_request_is_repeated),
          RUN(enlist, gives_one_serial_for_each_transaction),
          RUN(enlist, only_verifies_a_batch_of_the_older_protocol),
          RUN(enlist, refuses_another_producer_and_a_group_too_many),
          RUN(end, gives_a_repeated_request_the_same_answer_and_keeps_the_decision),
          RUN(end, with_new_epochs_keeps_late_requests_out_of_the_next_transaction),
          RUN(end, with_new_epochs_aborts_a_transaction_that_has_not_begun),
          RUN(end, ignores_the_completion_of_another_serial),
          RUN(timeout, aborts_and_lets_the_producer_recover),
          RUN(timeout, is_not_reported_as_a_commit_after_the_next_transaction),
          RUN(timeout, that_is_logged_late_ends_no_other_transaction),
          RUN(last_epoch, ends_with_a_new_id_and_markers_for_the_old_one),
          RUN(last_epoch, is_fenced_by_a_timeout_or_a_successor),
          RUN(rows, give_the_same_state_after_a_restart),
          RUN(rows, expire_only_after_the_transaction_is_complete),
          RUN(list, continues_on_further_pages))
