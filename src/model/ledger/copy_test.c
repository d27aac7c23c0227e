#include "model/ledger/testing/signed_fixture.h"
#include "wire/resp/resp.h"

#include <stdio.h>

static bool passes_check(struct fixture *copy)
{
    struct buf request = {0};
    str whole, cursor = STR("");
    bool ok;

    do {
        buf_clear(&request);
        buf_append_u8(&request, LEDGER_COPY_CHECK);
        buf_append_str(&request, cursor);
        str reply = copy_read(copy, (str[]){STR(LEDGER_COPY_RESTORE), buf_str(&request)}, 2);
        ok = resp_take_bulk(&reply, &whole, &cursor);
    } while (ok && cursor.len);
    buf_done(&request);
    return ok;
}

/* The last two writes are not signed. */
static void fill(struct signed_ledger *l)
{
    char line[40];

    begin(l);
    for (u32 i = 0; i < 150; i++) {
        (void)snprintf(line, sizeof line, "set k%u old", i);
        (void)run_words(&l->f, line);
    }
    (void)run_words(&l->f, "set brief x px 1");
    sign(l);
    (void)run_words(&l->f, "set k1 new");
    (void)run_words(&l->f, "set later new");
}

TEST(copy, serves_the_signed_state_and_never_changes)
{
    struct signed_ledger l;
    struct fixture copy;
    u64 before, after;

    fill(&l);
    copy_setup(&copy);
    CHECK(!passes_check(&copy));
    copy_load(&copy, &l);
    CHECK_OK(copy.machine->ops->digest(copy.machine, &before));
    copy_load(&copy, &l);
    CHECK(passes_check(&copy));
    tell(&copy, (str[]){STR("set"), STR("k1"), STR("x")}, 3);
    CHECK(str_begins(buf_str(&copy.reply), STR("-READONLY")));
    CHECK(str_equal(copy_read(&copy, (str[]){STR("get"), STR("k1")}, 2), STR("$3\r\nold\r\n")));
    CHECK(str_equal(copy_read(&copy, (str[]){STR("get"), STR("later")}, 2), STR("$-1\r\n")));
    CHECK(str_equal(copy_read(&copy, (str[]){STR("get"), STR("brief")}, 2), STR("$-1\r\n")));
    CHECK_OK(copy.machine->ops->digest(copy.machine, &after));
    CHECK_EQ(before, after);
    teardown(&copy);
    end(&l);
}

TEST(copy, check_finds_a_missing_key_and_an_invented_key)
{
    for (u32 invents = 0; invents < 2; invents++) {
        struct signed_ledger l;
        struct fixture copy;
        fill(&l);
        if (invents)
            store_put(l.f.store, 7, STR("\1x"), STR("\2\1\0\0\0\0\0\0\0"), STR(""));
        else
            store_delete(l.f.store, 7, STR("\1k77"));
        copy_setup(&copy);
        copy_load(&copy, &l);
        CHECK(!passes_check(&copy));
        teardown(&copy);
        end(&l);
    }
}

TEST_MAIN(RUN(copy, serves_the_signed_state_and_never_changes),
          RUN(copy, check_finds_a_missing_key_and_an_invented_key))
