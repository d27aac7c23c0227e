/* A script of appends, checkpoints, drops and rewrites, with the power cut, or the disk full, at
 * each of its steps in turn. What the last checkpoint lists must then be readable. */
#include "storage/segments/testing/batches.h"

struct contents { /* batches [from, to); below `thinned` only the even ones */
    u64 from, thinned, to;
};

struct script {
    struct segments_rig *rig;
    struct contents now, saved;
    struct thinning thinning;
};

static void append(struct script *s, u64 count)
{
    append_batches(s->rig->segments, s->now.to, s->now.to + count);
    s->now.to += count;
}

static void drop(struct script *s, u64 to)
{
    segments_drop_before(s->rig->segments, first_of(to));
    s->now.from = to;
}

/* Batches are appended, and perhaps files dropped, while the checkpoint runs. */
static err checkpoint(struct script *s, u64 drop_to)
{
    struct contents frozen = s->now;

    segments_rig_freeze(s->rig);
    append(s, 4);
    if (drop_to) drop(s, drop_to);
    err e = segments_rig_commit(s->rig);
    if (!e) s->saved = frozen;
    return e == ERR_NO_SPACE || !e ? segments_rig_settle(s->rig) : e;
}

static err thin(struct script *s, u64 to)
{
    if (!begin_thinning(s->rig, &s->thinning, s->now.from, to, 2)) return OK;
    err e = segments_rig_settle(s->rig);
    if (s->thinning.is_done && !s->thinning.result) s->now.thinned = to;
    return e;
}

static err play(struct script *s)
{
    struct segments *segments = s->rig->segments;

    append(s, 20);
    segments_roll(segments);
    append(s, 6);
    err e = checkpoint(s, 0);
    if (e) return e;
    append(s, 10);
    segments_roll(segments); /* at 40 */
    append(s, 20);
    segments_roll(segments); /* at 60 */
    e = checkpoint(s, 20);
    if (!e) e = thin(s, 60);
    if (!e) e = checkpoint(s, 0);
    if (e) return e;
    append(s, 12);
    segments_roll(segments); /* at 80 */
    e = checkpoint(s, 0);
    if (!e) drop(s, 80);
    return e ? e : checkpoint(s, 0);
}

static void expect(struct segments_rig *r, struct contents c)
{
    struct segment_run run = {0};
    u64 next = c.from;

    for (u64 offset = 0;; offset = run.end) {
        CHECK_OK(segments_rig_read(r, offset, 4096, &run));
        if (!run.batches.len) break;
        while (run.batches.len) {
            u64 n = take_batch(&run.batches);
            if (first_of(n) < offset) continue;
            CHECK_EQ(n, next);
            next += next < c.thinned ? 2 : 1;
        }
    }
    CHECK_EQ(next, c.to);
    CHECK(!segments_first_damaged(r->segments));
}

static void expect_no_orphans(struct segments_rig *r)
{
    CHECK_OK(segments_rig_checkpoint(r));
    CHECK_OK(segments_rig_settle(r));
    CHECK_EQ(files_on_disk(r), segments_list(r->segments)->count);
}

static u64 steps_of_script(void)
{
    struct script s = {.rig = segments_rig_new(1, test_keys())};

    CHECK_OK(play(&s));
    CHECK_EQ(s.now.thinned, 60);
    u64 steps = s.rig->disk->steps;
    segments_rig_free(s.rig);
    return steps;
}

TEST(crash, a_power_cut_at_any_step_leaves_the_last_checkpoint)
{
    for (u64 step = steps_of_script() + 1; step; step--) {
        for (enum fake_crash_mode mode = 0; mode < FAKE_CRASH_MODES; mode++) {
            struct script s = {.rig = segments_rig_new(step, test_keys())};
            s.rig->disk->crash_at = step;
            err e = play(&s);
            CHECK(!e || s.rig->disk->crashed);
            segments_rig_restart(s.rig, mode);
            expect(s.rig, s.saved);
            expect_no_orphans(s.rig);
            segments_rig_free(s.rig);
        }
    }
}

/* Only a sync of a file must not be repeated; the node stops there. */
TEST(crash, a_lack_of_space_at_any_step_loses_nothing)
{
    for (u64 step = steps_of_script(); step; step--) {
        struct script s = {.rig = segments_rig_new(step, test_keys())};
        s.rig->disk->fail_at = step;
        s.rig->disk->fail_with = ERR_NO_SPACE;
        err e = play(&s);
        CHECK(e == OK || e == ERR_IO);
        s.rig->disk->fail_at = 0;
        if (!e) expect(s.rig, s.now);
        if (!e) CHECK_OK(checkpoint(&s, 0));
        segments_rig_restart(s.rig, FAKE_TEAR);
        expect(s.rig, s.saved);
        expect_no_orphans(s.rig);
        segments_rig_free(s.rig);
    }
}

TEST_MAIN(RUN(crash, a_power_cut_at_any_step_leaves_the_last_checkpoint),
          RUN(crash, a_lack_of_space_at_any_step_loses_nothing))
