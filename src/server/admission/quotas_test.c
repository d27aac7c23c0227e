#include "server/admission/quotas.h"

#include "base/testing/test.h"

static struct quota_request request_of(u32 keyspace, struct quota of_keyspace, const char *user,
                                       struct quota of_user)
{
    return quota_request_of(NANOS_SEC, keyspace, of_keyspace, str_of(user), of_user);
}

static u32 count_admitted(struct quotas *q, const struct quota_request *r, u32 offered)
{
    struct quota_seat *seat = NULL;
    u32 admitted = 0;

    for (; offered; offered--) {
        if (quotas_admit(q, &seat, r).limit) continue;
        (void)quotas_charge(q, r, 1);
        admitted++;
    }
    return admitted;
}

TEST(quotas, admit_the_rate_however_many_requests_come)
{
    struct quota_request r = request_of(3, (struct quota){.requests = 64}, "", (struct quota){0});
    struct quotas q = {0};
    u32 admitted = 0;

    CHECK_EQ(count_admitted(&q, &r, 1000), 65);
    for (u32 step = 0; step < 80; step++) {
        r.now += NANOS_SEC / 8;
        admitted += count_admitted(&q, &r, 1000);
    }
    CHECK_EQ(admitted, 640);
    r.quotas[QUOTA_KEYSPACE].requests = 2;
    CHECK_EQ(count_admitted(&q, &r, 1000), 3);
    quotas_done(&q);
}

TEST(quotas, admit_a_request_after_the_time_that_a_refusal_names)
{
    struct quota_request r = request_of(3, (struct quota){0}, "ann", (struct quota){.requests = 4});
    struct quota_seat *seat = NULL;
    struct quotas q = {0};

    (void)quotas_charge(&q, &r, 12);
    struct quota_refusal refusal = quotas_admit(&q, &seat, &r);
    CHECK(refusal.limit == LIMIT_USER_REQUESTS && !refusal.closes);
    r.now += (refusal.retry_ms - 1) * NANOS_MS;
    CHECK_EQ(count_admitted(&q, &r, 1), 0);
    r.now += NANOS_MS;
    CHECK_EQ(count_admitted(&q, &r, 1), 1);
    quotas_done(&q);
}

TEST(quotas, leave_the_keyspace_to_others_when_a_user_exceeds_its_rate)
{
    const struct quota shop = {.requests = 100};
    struct quota_request ann = request_of(3, shop, "ann", (struct quota){.requests = 9});
    struct quota_request bob = request_of(3, shop, "bob", (struct quota){0});
    struct quotas q = {0};

    CHECK_EQ(count_admitted(&q, &ann, 1000), 10);
    CHECK_EQ(count_admitted(&q, &bob, 1000), 91);
    quotas_done(&q);
}

TEST(quotas, count_a_connection_once_and_until_it_leaves)
{
    const struct quota one = {.connections = 1}, two = {.connections = 2};
    struct quota_request ann = request_of(3, two, "ann", one), bob = request_of(3, two, "bob", two);
    struct quota_seat *seats[3] = {0};
    struct limits_now now = {0};
    struct quotas q = {0};

    for (u32 i = 0; i < 3; i++) CHECK_EQ(quotas_admit(&q, &seats[0], &ann).limit, LIMIT_NONE);
    CHECK_EQ(quotas_admit(&q, &seats[1], &ann).limit, LIMIT_USER_CONNECTIONS);
    CHECK_EQ(quotas_admit(&q, &seats[1], &bob).limit, LIMIT_NONE);
    CHECK_EQ(quotas_admit(&q, &seats[2], &bob).limit, LIMIT_KEYSPACE_CONNECTIONS);
    quotas_limits(&q, &now);
    CHECK(now.at[LIMIT_USER_CONNECTIONS].value == 1 && now.at[LIMIT_USER_CONNECTIONS].use == 1);
    quotas_leave_keyspace(&q, &seats[1], 3);
    CHECK(quotas_admit(&q, &seats[2], &bob).closes);
    quotas_leave_keyspace(&q, &seats[1], 4);
    quotas_leave(&q, &seats[0]);
    CHECK_EQ(quotas_admit(&q, &seats[2], &ann).limit, LIMIT_NONE);
    for (u32 i = 0; i < 3; i++) quotas_leave(&q, &seats[i]);
    CHECK(!seats[0] && !seats[1] && !seats[2]);
    quotas_done(&q);
}

TEST_MAIN(RUN(quotas, admit_the_rate_however_many_requests_come),
          RUN(quotas, admit_a_request_after_the_time_that_a_refusal_names),
          RUN(quotas, leave_the_keyspace_to_others_when_a_user_exceeds_its_rate),
          RUN(quotas, count_a_connection_once_and_until_it_leaves))
