#include "replica/part/testing/log_fixture.h"
#include "storage/store/testing/lost_rows.h"

/* Entry N appends "+" to the text whose name is the Nth letter. */
static void write_log(struct fixture *x, const char *names)
{
    for (u64 index = 1; index <= strlen(names); index++) {
        struct wal_frame f = {.type = WAL_ENTRY,
                              .part = PART,
                              .repl = REPLICA,
                              .index = index,
                              .term = 1,
                              .flags = RAFT_COMMAND};
        struct buf bytes = {0};
        entry_encode_command(0, (str[]){str_from(names + index - 1, 1), STR("+")}, 2, &bytes);
        struct rcbuf *entry = entry_make(
            &(struct entry){.op = ENTRY_COMMAND, .hlc = index, .body = buf_str(&bytes)});
        str payload = rcbuf_str(entry);
        (void)wal_stage(x->rig->w, &f, &payload, 1);
        rcbuf_unref(entry);
        buf_done(&bytes);
    }
    CHECK_OK(rig_settle(x->rig));
}

static void take_checkpoint(struct fixture *x, const char *names)
{
    for (const char *name = names; *name; name++)
        store_put(x->store, TEXTS_BLOCK, str_from(name, 1), STR("+"), STR(""));
    x->part->apply.applied = strlen(names);
    x->part->apply.applied_term = 1;
    struct store_checkpoint *c = checkpoint_freeze_rows(x->part);
    c->job.run(&c->job);
    CHECK_OK(store_checkpoint_done(c));
}

static u64 length_of(struct fixture *x, char name)
{
    str text;
    bool found;

    CHECK_OK(store_get(x->store, TEXTS_BLOCK, str_from(&name, 1), &text, &found));
    return found ? text.len : 0;
}

TEST(lost_rows, the_replay_ends_before_the_first_entry_that_reads_a_gap)
{
    struct lost_rows lost = {.first = 1, .last = 1}; /* behind the checkpoint record */

    do {
        struct fixture x = {.rig = rig_new(3), .image = kvs_image_new()};
        u64 expected[4], applied = 0;
        start(&x, false);
        CHECK_OK(part_boot(x.part, x.rig->w));
        write_log(&x, "abcdabc");
        take_checkpoint(&x, "abcd");
        lose_rows(x.kvs, x.store, &lost);
        for (u32 i = 0; i < 4; i++) expected[i] = length_of(&x, "abcd"[i]);
        while (applied < 3 && expected[applied]) expected[applied++]++;
        for (u32 starts = 0; starts < 2; starts++) {
            crash(&x);
            start(&x, false);
            CHECK_OK(part_boot(x.part, x.rig->w));
            CHECK_EQ(x.part->loss.skipped_entries, starts ? 0 : 3 - applied);
            CHECK(part_applied(x.part) == 7 && !store_has_gaps(x.store));
            for (u32 i = 0; i < 4; i++) CHECK_EQ(length_of(&x, "abcd"[i]), expected[i]);
        }
        done(&x);
    } while (lost_rows_next(&lost));
}

TEST_MAIN(RUN(lost_rows, the_replay_ends_before_the_first_entry_that_reads_a_gap))
