/* A machine with segment files in a real partition. A write appends its body, and a read returns
 * the first run of batches. */
#include "replica/machine/files.h"
#include "replica/part/files.h"
#include "replica/part/testing/one_group.h"

struct appender {
    struct machine machine;
    struct segments *segments;
    u64 hlc;
};

static struct appender *appender_of(const struct machine *m)
{
    return CONTAINER_OF((struct machine *)m, struct appender, machine);
}

static void appender_free(struct machine *m) { mem_free(appender_of(m)); }
static void encode(const struct machine *m, struct buf *out) { (void)m, (void)out; }
static err decode(struct machine *m, str bytes) { return (void)m, (void)bytes, OK; }
static u64 clock_hlc(const struct machine *m) { return appender_of(m)->hlc; }
static void attach(struct machine *m, struct segments *s) { appender_of(m)->segments = s; }

static err apply(struct machine *m, const struct entry *e, u64 ver, struct buf *out)
{
    (void)out;
    appender_of(m)->hlc = e->hlc;
    if (e->op == ENTRY_COMMAND)
        segments_append(appender_of(m)->segments,
                        &(struct segment_batch){ver, ver + 1, .body = e->body}, 0);
    return OK;
}

static err read_first(struct machine *m, const struct entry *e, u64 now_us, u64 seed,
                      struct buf *out, bool *need_tick)
{
    struct segment_run run;

    (void)e, (void)now_us, (void)seed;
    *need_tick = false;
    err failed = segments_read(appender_of(m)->segments, 0, KIB, &run);
    if (!failed) buf_append_str(out, run.batches);
    return failed;
}

static struct machine *appender_new(struct store *store)
{
    static const struct machine_files files = {.attach = attach};
    static const struct machine_ops ops = {.free = appender_free,
                                           .state_encode = encode,
                                           .state_decode = decode,
                                           .files = &files,
                                           .clock_hlc = clock_hlc,
                                           .apply = apply,
                                           .read = read_first};
    struct appender *a = mem_zalloc(sizeof *a);

    (void)store;
    a->machine.ops = &ops;
    return &a->machine;
}

/* ---- the end of one job of the pool is held back ---- */

static void hold_job(struct fixture *f, const struct env_event *ev)
{
    if (ev->kind == ENV_JOB_DONE && ev->job->owner == one_of(f)->pool && !f->context)
        f->context = ev->job;
    else
        on_event(f, ev);
}

static bool has_held_job(struct fixture *f)
{
    turn(one_of(f));
    return f->context != NULL;
}

static void run_until_job(struct one *o)
{
    o->f.on_event = hold_job;
    fixture_run(&o->f, has_held_job);
}

static void release_job(struct one *o)
{
    o->f.on_event = on_event;
    segment_pool_on_job(o->pool, o->f.context);
    o->f.context = NULL;
}

static bool is_checkpointed(struct fixture *f)
{
    struct part *p = one_of(f)->part;

    turn(one_of(f));
    return !p->checkpoint.running && part_marker(p) == part_applied(p) &&
           !segments_wants_checkpoint(p->files.segments);
}

static struct one *one_with_file(void)
{
    struct one *o = one_with(appender_new);

    run(o, "first batch");
    part_checkpoint(o->part);
    fixture_run(&o->f, is_checkpointed);
    return o;
}

static u32 stored_files(struct one *o)
{
    struct segment_list list;

    CHECK_OK(files_read_list(o->part, &list));
    u32 count = list.count;
    segment_list_done(&list);
    return count;
}

TEST(files, a_checkpoint_commits_only_after_the_sync_of_its_files)
{
    struct one *o = one_with(appender_new);

    run(o, "first batch");
    part_checkpoint(o->part);
    run_until_job(o);
    run(o, "writes go on");
    CHECK(o->part->checkpoint.held);
    CHECK_EQ(stored_files(o), 0);

    release_job(o);
    part_checkpoint(o->part);
    fixture_run(&o->f, is_checkpointed);
    CHECK_EQ(stored_files(o), 1);
    one_free(o);
}

static bool lacks_one_answer(struct fixture *f)
{
    turn(one_of(f));
    return one_of(f)->answered + 1 == one_of(f)->wanted;
}

TEST(files, a_read_that_waits_for_the_disk_holds_back_no_write)
{
    struct one *o = one_with_file();

    ask_as(o, PART_READ, "read", 0);
    run_until_job(o);
    ask(o, "second batch", 0);
    fixture_run(&o->f, lacks_one_answer);
    CHECK_EQ(o->part->files.parked.count, 1);

    release_job(o);
    fixture_run(&o->f, has_answers);
    CHECK(memmem(buf_bytes(&o->part->read.reply), o->part->read.reply.len, "first", 5));
    CHECK_EQ(part_stats(o->part)->queue_bytes, 0);
    one_free(o);
}

static bool has_deleted(struct fixture *f)
{
    turn(one_of(f));
    return segment_pool_stats(one_of(f)->pool)->deleted_files == 1;
}

TEST(files, a_dropped_file_gets_a_checkpoint_without_a_new_entry)
{
    struct one *o = one_with_file();
    u64 marker = part_marker(o->part);

    segments_drop_before(part_segments(o->part), UINT64_MAX);
    fixture_run(&o->f, has_deleted);
    CHECK_EQ(stored_files(o), 0);
    CHECK_EQ(part_marker(o->part), marker);
    one_free(o);
}

TEST(files, a_dropped_file_is_deleted_although_checkpoints_find_no_space)
{
    struct one *o = one_with_file();

    kvs_image_fail(o->image, ERR_NO_SPACE);
    segments_drop_before(part_segments(o->part), UINT64_MAX);
    fixture_run(&o->f, has_deleted);
    CHECK_EQ(stored_files(o), 1);
    one_free(o);
}

TEST_MAIN(RUN(files, a_checkpoint_commits_only_after_the_sync_of_its_files),
          RUN(files, a_read_that_waits_for_the_disk_holds_back_no_write),
          RUN(files, a_dropped_file_gets_a_checkpoint_without_a_new_entry),
          RUN(files, a_dropped_file_is_deleted_although_checkpoints_find_no_space))
