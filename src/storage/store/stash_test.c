#include "storage/store/stash.h"
#include "storage/store/testing/store_fixture.h"

static struct fixture stashed(void)
{
    struct fixture f = fixture(MIB);

    put(&f, "k", "v");
    checkpoint(&f);
    CHECK_OK(store_local_put(f.store, STORE_LOCAL_MARKER, STR("marker")));
    struct stash_writer *w = store_stash_begin(f.store);
    store_stash_add_record(w, STR("first "));
    store_stash_add_record(w, STR("second"));
    CHECK_OK(store_stash_commit(w));
    CHECK_EQ(store_stash_state(f.store), STASH_HOLDS_ROWS);
    CHECK(is(&f, "k", NULL));
    return f;
}

static void append_record(void *all, str sub, str record)
{
    (void)sub;
    buf_append_str(all, record);
}

static void check_records(struct fixture *f, const char *expected)
{
    struct buf all = {0};

    CHECK_OK(store_stash_each_record(f->store, append_record, &all));
    CHECK(str_equal(buf_str(&all), str_of(expected)));
    buf_done(&all);
}

TEST(stash, the_rows_return_and_the_log_stays_until_the_recovery_ends)
{
    struct fixture f = stashed();

    CHECK_OK(store_unstash(f.store));
    CHECK_EQ(store_stash_state(f.store), STASH_ROWS_RETURNED);
    checkpoint(&f);
    check_records(&f, "first second");
    store_stash_drop(f.store);
    checkpoint(&f);
    check_records(&f, "");
    CHECK(is(&f, "k", "v"));
    done(&f);
}

TEST(stash, a_checkpoint_or_an_install_deletes_the_stash)
{
    for (u32 installs = 0; installs < 2; installs++) {
        struct fixture f = stashed();
        if (installs)
            CHECK_OK(store_erase(f.store));
        else
            checkpoint(&f);
        CHECK_EQ(store_stash_state(f.store), STASH_NONE);
        CHECK_EQ(store_unstash(f.store), ERR_CORRUPT);
        check_records(&f, "");
        done(&f);
    }
}

TEST_MAIN(RUN(stash, the_rows_return_and_the_log_stays_until_the_recovery_ends),
          RUN(stash, a_checkpoint_or_an_install_deletes_the_stash))
