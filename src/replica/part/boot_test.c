/* What a start makes of the log behind an old damage, or beside the rows of a child; and what a child begins with. */
#include "replica/part/testing/log_fixture.h"

static void write_entry_of(struct fixture *x, u64 index, u8 op)
{
    struct wal_frame f = {.type = WAL_ENTRY, .part = PART, .repl = REPLICA, .index = index, .term = 1, .flags = RAFT_COMMAND};
    struct entry e = {.op = op};
    struct buf bytes = {0};

    entry_encode_header(&e, &bytes);
    str payload = buf_str(&bytes);
    (void)wal_stage(x->rig->w, &f, &payload, 1);
    CHECK_OK(rig_settle(x->rig));
    buf_done(&bytes);
}

/* What an install leaves when a crash comes before the log says so: rows and marker of the snapshot. */
static void put_marker(struct fixture *x, struct log_pos pos)
{
    struct buf key = {0}, marker = {0}, config = {0}, state = {0};
    struct raft_config members = {.next = REPLICA + 1};

    raft_config_found(&members, 1);
    raft_config_encode(&members, &config);
    x->part->machine->ops->state_encode(x->part->machine, &state);
    marker_put(pos, buf_str(&config), NULL, buf_str(&state), &marker);
    store_local_key(PART, ROW_MARKER, STR(""), &key);
    struct kvs_row row = {.key = buf_str(&key), .value = buf_str(&marker)};
    struct store_checkpoint *c = store_freeze(x->store, &row, 1);
    c->job.run(&c->job);
    CHECK_OK(store_checkpoint_done(c));
    buf_done(&key);
    buf_done(&marker);
    buf_done(&config);
    buf_done(&state);
}

static struct fixture made_and_started_again(bool old_damage)
{
    struct fixture x = {.rig = rig_new(3), .image = kvs_image_new()};

    start(&x, false); /* made in the middle of a life: nobody tells it of what was before */
    CHECK_OK(part_boot(x.part, x.rig->w));
    write_entry(&x, 1);
    write_entry(&x, 2);
    crash(&x);
    start(&x, old_damage);
    return x;
}

TEST(boot, a_replica_finds_its_entries_again)
{
    struct fixture x = made_and_started_again(false);

    CHECK_EQ(x.part->boot.count, 2);
    CHECK_OK(part_boot(x.part, x.rig->w));
    CHECK_EQ(raft_last(part_raft(x.part)).index, 2);
    CHECK(!part_is_damaged(x.part));
    done(&x);
}

/* The hole lies before all of its own: none of it was lost, and it has promised to keep it. */
TEST(boot, a_replica_made_behind_an_old_damage_finds_its_entries_again)
{
    struct fixture x = made_and_started_again(true);

    CHECK(!x.part->boot.damaged);
    CHECK_EQ(x.part->boot.count, 2);
    CHECK_OK(part_boot(x.part, x.rig->w));
    CHECK_EQ(raft_last(part_raft(x.part)).index, 2);
    CHECK(!part_is_damaged(x.part));
    done(&x);
}

TEST(boot, entries_that_are_not_the_markers_are_dropped)
{
    struct fixture x = {.rig = rig_new(3), .image = kvs_image_new()};

    start(&x, false);
    CHECK_OK(part_boot(x.part, x.rig->w));
    for (u64 index = 1; index <= 3; index++) write_entry(&x, index); /* of term 1 */
    put_marker(&x, (struct log_pos){.term = 2, .index = 2});
    crash(&x);
    start(&x, false);
    CHECK_OK(part_boot(x.part, x.rig->w));
    CHECK_EQ(raft_last(part_raft(x.part)).index, 2);
    CHECK_EQ(raft_last(part_raft(x.part)).term, 2);
    done(&x);
}

/* Entries of one term, too large for a start to keep those that the marker covers. */
static void write_large_entries(struct fixture *x, u32 term, u64 from, u64 to)
{
    static const u8 body[3 * KIB];
    struct wal_frame f = {.type = WAL_ENTRY, .part = PART, .repl = REPLICA, .term = term, .flags = RAFT_COMMAND};
    struct rcbuf *entry = entry_make(&(struct entry){.op = ENTRY_TICK, .body = str_from(body, sizeof body)});
    str payload = rcbuf_str(entry);

    for (f.index = from; f.index <= to; f.index++) {
        (void)wal_stage(x->rig->w, &f, &payload, 1);
        CHECK_OK(rig_settle(x->rig));
    }
    rcbuf_unref(entry);
}

TEST(boot, entries_behind_a_replaced_suffix_that_the_marker_covers_are_kept)
{
    for (u64 marker = 2; marker <= 5; marker++) {
        struct fixture x = {.rig = rig_new(3), .image = kvs_image_new()};
        struct wal_frame cut = {.type = WAL_TRUNC_SUFFIX, .part = PART, .repl = REPLICA, .index = 2};

        start(&x, false);
        CHECK_OK(part_boot(x.part, x.rig->w));
        write_large_entries(&x, 1, 1, 4); /* only the first was committed */
        (void)wal_stage(x.rig->w, &cut, NULL, 0);
        write_large_entries(&x, 2, 2, 6);
        put_marker(&x, (struct log_pos){.term = 2, .index = marker});
        crash(&x);
        start(&x, false);
        CHECK_OK(part_boot(x.part, x.rig->w));
        CHECK_EQ(raft_last(part_raft(x.part)).index, 6);
        CHECK_EQ(raft_first(part_raft(x.part)).term, 2);
        done(&x);
    }
}

/* The end of an install, as the log says it. */
static void write_installed(struct fixture *x, struct log_pos pos)
{
    struct wal_frame f = {
        .type = WAL_SNAP_DONE, .part = PART, .repl = REPLICA, .index = pos.index, .term = (u32)pos.term};

    (void)wal_stage(x->rig->w, &f, NULL, 0);
    CHECK_OK(rig_settle(x->rig));
}

/* A life in which a snapshot came that was a part of the log, and whose log began behind `marker` when it was read again. */
static u64 last_behind(struct log_pos marker, struct log_pos snapshot)
{
    struct fixture x = {.rig = rig_new(3), .image = kvs_image_new()};

    start(&x, false);
    CHECK_OK(part_boot(x.part, x.rig->w));
    put_marker(&x, marker);
    for (u64 index = marker.index + 1; index <= 6; index++) write_entry(&x, index); /* of term 1 */
    write_installed(&x, snapshot);
    if (snapshot.term == 1) write_entry(&x, 7);
    crash(&x);
    start(&x, false);
    CHECK_OK(part_boot(x.part, x.rig->w));
    CHECK(!part_is_damaged(x.part));
    u64 last = raft_last(part_raft(x.part)).index;
    done(&x);
    return last;
}

TEST(boot, a_log_that_goes_on_behind_a_snapshot_is_kept)
{
    CHECK_EQ(last_behind((struct log_pos){1, 2}, (struct log_pos){1, 2}), 7);
    CHECK_EQ(last_behind((struct log_pos){1, 4}, (struct log_pos){1, 2}), 7); /* a checkpoint came later */
    CHECK_EQ(last_behind((struct log_pos){2, 2}, (struct log_pos){2, 2}), 2); /* another leader's: nothing of this log is the group's */
}

/* Node 1's, where each replica has a log and rows of its own; this is node 4. */
TEST(boot, rows_of_another_nodes_replica_are_refused)
{
    struct fixture x = made_and_started_again(false);
    struct part *part;

    put_marker(&x, (struct log_pos){1, 1});
    struct part_options po = x.part->options;
    struct part_host ph = x.part->host;
    struct machine *m = texts_new(&texts_ops, x.store, 1);
    po.raft.is_alone = true;
    CHECK_EQ(part_new(&x.rig->f->env, x.store, m, &po, &ph, &part), ERR_WRONG_IDENTITY);
    done(&x);
}

/* The rows that are about to be there are of more entries than these: nobody may apply them. */
TEST(boot, commits_told_beside_an_install_are_not_learned)
{
    struct raft_config founders = {0};
    struct fixture x = {.rig = rig_new(3), .image = kvs_image_new(), .founders = &founders};
    struct raft_message m = {.kind = RAFT_APPEND,
                             .from = 1,
                             .to = 4,
                             .term = 1,
                             .append = {.sent_at = 2, .prev = {1, 1}, .commit = 1}};
    struct frame f = {.type = FRAME_RAFT, .part = PART, .src_repl = 1, .dst_repl = 4};
    struct buf body = {0};

    raft_config_found(&founders, 1);
    raft_config_found(&founders, 4);
    start(&x, false);
    CHECK_OK(part_boot(x.part, x.rig->w));
    append_one(&x);
    raft_message_encode(&m, &body);
    x.part->shipping.in.committing = true;
    CHECK_OK(part_on_frame(x.part, 1, &f, buf_str(&body)));
    CHECK_EQ(raft_commit(x.part->raft), 0);
    x.part->shipping.in.committing = false;
    CHECK_OK(part_on_frame(x.part, 1, &f, buf_str(&body)));
    CHECK_EQ(raft_commit(x.part->raft), 1);
    buf_done(&body);
    done(&x);
}

/* The upper half of this partition came to the node before the founding replica did, with rows of its block. */
static struct store *child_with_rows_of_it(struct fixture *x)
{
    struct store_options so = {.part = 9, .memory_bytes_max = MIB, .keyspace_first = 5000, .keyspace_count = 1000};
    struct store *child = store_new(x->kvs, &so);
    struct store_extents has = {.generation = 1};

    store_extents_add_slots(&has, 1, 8000, 16383);
    store_set_extents(child, &has, false);
    store_put(child, 1, STR("foo"), STR("the child's"), (str){0});
    struct store_checkpoint *c = store_freeze(child, NULL, 0);
    c->job.run(&c->job);
    CHECK_OK(store_checkpoint_done(c));
    return child;
}

TEST(boot, a_founder_that_comes_late_takes_no_entries_beside_its_child)
{
    for (u32 beside = 0; beside < 2; beside++) {
        struct raft_config founders = {0};
        struct fixture x = {.rig = rig_new(3), .image = kvs_image_new(), .founders = &founders};
        struct store *child = NULL;

        raft_config_found(&founders, 1);
        raft_config_found(&founders, 2);
        raft_config_found(&founders, 4);
        start(&x, false);
        if (beside) child = child_with_rows_of_it(&x);
        CHECK_OK(part_boot(x.part, x.rig->w));
        append_one(&x);
        CHECK_EQ(raft_last(x.part->raft).index, beside ? 0 : 1);
        store_free(child);
        done(&x);
    }
}

/* Both halves of a split have lost their rows, and the upper half gets a snapshot first. */
TEST(boot, a_founder_whose_child_gets_rows_before_its_replay_asks_for_a_snapshot)
{
    struct raft_config founders = {0};
    struct fixture x = {.rig = rig_new(3), .image = kvs_image_new(), .founders = &founders};
    bool more = false;

    raft_config_found(&founders, 1);
    raft_config_found(&founders, 2);
    raft_config_found(&founders, 4);
    start(&x, false);
    CHECK_OK(part_boot(x.part, x.rig->w));
    append_one(&x);
    CHECK_OK(rig_settle(x.rig));
    x.part->apply.target = 1;
    CHECK(!part_cannot_replay(x.part));
    struct store *child = child_with_rows_of_it(&x);
    CHECK_OK(part_turn(x.part, &more));
    CHECK_EQ(part_applied(x.part), 0);
    CHECK(part_cannot_replay(x.part) && !part_is_damaged(x.part));
    part_ask_for_snapshot(x.part);
    CHECK(part_is_damaged(x.part));
    store_free(child);
    done(&x);
}

struct child_rows {
    u32 markers, extents, sessions;
};

static void count_row(void *context, u64 part, u8 kind, str sub, str value)
{
    struct child_rows *n = context;

    (void)sub, (void)value;
    CHECK_EQ(part, 9);
    n->markers += kind == ROW_MARKER;
    n->extents += kind == STORE_LOCAL_EXTENTS;
    n->sessions += kind == ROW_SESSION;
}

/* A request that ran before the split, its answer lost, is tried again at the child. */
TEST(boot, a_split_gives_the_child_all_sessions)
{
    struct raft_config founders = {0};
    struct fixture x = {.rig = rig_new(3), .image = kvs_image_new(), .founders = &founders};
    struct entry open = {.op = ENTRY_SESSION_OPEN, .hlc = 1}, split = {.op = ENTRY_SPLIT};
    struct buf body = {0}, reply = {0};
    struct child_rows rows = {0};
    enum part_status status = PART_DONE;

    raft_config_found(&founders, 1);
    raft_config_found(&founders, 4);
    start(&x, false);
    CHECK_OK(part_boot(x.part, x.rig->w));
    for (u8 i = 1; i <= 3; i++) {
        memset(open.session.bytes, i, sizeof open.session.bytes);
        CHECK(session_open(x.part->sessions, &open, 60000));
    }
    buf_append_u64(&body, 9);
    buf_append_u32(&body, 5000);
    buf_append_u32(&body, 1000);
    buf_append_u16(&body, 8000);
    buf_append_u16(&body, 0);
    split.body = buf_str(&body);
    CHECK_OK(split_apply(x.part, &split, (struct log_pos){1, 1}, &reply, &status));
    CHECK_EQ(status, PART_DONE);
    split_add_rows(x.part, count_row, &rows);
    CHECK_EQ(rows.markers, 1);
    CHECK_EQ(rows.extents, 1);
    CHECK_EQ(rows.sessions, 3);
    buf_done(&body);
    buf_done(&reply);
    done(&x);
}

static void turns(struct fixture *x, u32 count)
{
    for (u32 i = 0; i < count; i++) {
        bool more = false;
        x->rig->f->clock += 20 * NANOS_MS;
        CHECK_OK(part_turn(x->part, &more));
        struct env_job *job = x->rig->f->job;
        bool ours = job && job->owner == x->part;
        if (ours) x->rig->f->job = NULL, job->run(job);
        if (ours) CHECK_OK(part_on_job(x->part, job));
        CHECK_OK(rig_settle(x->rig));
    }
}

/* The only replica of its group leads, and entries count in its memory. */
static struct fixture alone_in_memory(struct raft_config *founders)
{
    struct fixture x = {.rig = rig_new(3), .image = kvs_image_new(), .founders = founders};

    raft_config_found(founders, 4);
    start(&x, false);
    CHECK_OK(part_boot(x.part, x.rig->w));
    part_set_memory(x.part, true);
    CHECK(!part_durability(x.part).memory); /* not before the flag is on disk */
    turns(&x, 60);
    CHECK(raft_is_leader(x.part->raft));
    CHECK(part_durability(x.part).memory);
    return x;
}

TEST(boot, a_crash_while_entries_count_in_memory_makes_it_recover_by_an_operators_word_only)
{
    struct raft_config founders = {0};
    struct fixture x = alone_in_memory(&founders);

    crash(&x);
    start(&x, false);
    CHECK_OK(part_boot(x.part, x.rig->w));
    CHECK(part_durability(x.part).recovering);
    turns(&x, 100);
    CHECK(!raft_is_leader(x.part->raft));
    CHECK_OK(part_recover(x.part));
    turns(&x, 60);
    CHECK(raft_is_leader(x.part->raft));
    CHECK(!part_durability(x.part).recovering);
    CHECK_EQ(part_stats(x.part)->recoveries, 1);
    CHECK_EQ(raft_recovery_status(x.part->raft).state, RAFT_RECOVERY_DONE);
    done(&x);
}

static struct {
    bool is_known;
    u32 reads, early; /* early: the reads and splits before the machine knew of the loss */
} loss;

static void put_loss(const struct machine *m, u64 term, struct buf *body)
{
    (void)m, (void)term;
    if (!loss.is_known) buf_append_text(body, "loss");
}

static err apply_loss(struct machine *m, const struct entry *e, u64 ver, struct buf *out)
{
    loss.is_known |= e->op == ENTRY_TICK && str_equal(e->body, STR("loss"));
    return texts_apply(m, e, ver, out);
}

static bool count_direct_read(struct machine *m, const struct entry *e, u64 now_us, u64 seed, struct buf *out)
{
    (void)m, (void)e, (void)now_us, (void)seed, (void)out;
    loss.reads++;
    loss.early += !loss.is_known;
    return true;
}

static err count_read(struct machine *m, const struct entry *e, u64 now_us, u64 seed, struct buf *out, bool *need_tick)
{
    *need_tick = !count_direct_read(m, e, now_us, seed, out);
    return OK;
}

static bool count_split(const struct machine *m, u16 slot, str key)
{
    (void)m, (void)slot, (void)key;
    loss.early += !loss.is_known;
    return false;
}

static u64 some_time_us(void *context, u64 log_us, bool *exact)
{
    (void)context;
    *exact = true;
    return log_us + 1;
}

static void ignore_answer(void *context, const struct part_answer *a) { (void)context, (void)a; }

TEST(boot, no_read_and_no_split_precedes_the_tick_of_a_recovery)
{
    struct raft_config founders = {0};
    struct fixture x = alone_in_memory(&founders);
    struct machine_ops ops = texts_ops;
    struct buf body = {0}, reply = {0};

    ops.loss.note = put_loss;
    ops.apply = apply_loss;
    ops.read = count_read;
    ops.reads.direct = count_direct_read;
    struct machine_sharding_ops sharding = texts_sharding_ops;
    sharding.can_split = count_split;
    ops.sharding = &sharding;
    crash(&x);
    x.ops = &ops;
    start(&x, false);
    x.part->host.answer = ignore_answer;
    x.part->host.time_us = some_time_us;
    CHECK_OK(part_boot(x.part, x.rig->w));
    CHECK_OK(part_recover(x.part));
    entry_encode_command(0, &STR("name"), 1, &body);
    const struct entry read = {.apply_ver = ENTRY_APPLY_VER, .op = ENTRY_COMMAND, .body = buf_str(&body)};
    for (u64 number = 1; number <= 60; number++) {
        struct part_request request = {
            .kind = PART_READ, .from = {1, 1, number}, .entry = entry_make(&read), .deadline = NANOS_NEVER};
        part_submit(x.part, &request);
        (void)part_read_direct(x.part, &read, x.rig->f->clock, &reply);
        part_split(x.part, &(struct part_split){.child = 9, .block_first = 9000, .block_count = 1000, .slot = 100}, &request.from);
        turns(&x, 1);
    }
    CHECK(loss.reads);
    CHECK_EQ(loss.early, 0);
    buf_done(&body);
    done(&x);
}

TEST(boot, a_clean_stop_leaves_nothing_in_doubt)
{
    struct raft_config founders = {0};
    struct fixture x = alone_in_memory(&founders);

    for (u32 i = 0; i < 100 && !part_stopping(x.part); i++) turns(&x, 1);
    CHECK(part_stopping(x.part));
    crash(&x);
    start(&x, false);
    CHECK_OK(part_boot(x.part, x.rig->w));
    CHECK(!part_durability(x.part).recovering);
    part_set_memory(x.part, true);
    turns(&x, 60);
    CHECK(raft_is_leader(x.part->raft));
    crash(&x); /* and this one was none */
    start(&x, false);
    CHECK_OK(part_boot(x.part, x.rig->w));
    CHECK(part_durability(x.part).recovering);
    done(&x);
}

/* Only entries may be in memory: a vote is a promise. */
TEST(boot, a_vote_waits_for_the_disk_where_entries_count_in_memory)
{
    struct raft_config founders = {0};
    struct fixture x = {.rig = rig_new(3), .image = kvs_image_new(), .founders = &founders};
    struct raft_message m = {.kind = RAFT_VOTE, .from = 1, .to = 4, .term = 5};
    struct frame f = {.type = FRAME_RAFT, .part = PART, .src_repl = 1, .dst_repl = 4};
    struct buf body = {0};

    raft_config_found(&founders, 1);
    raft_config_found(&founders, 2);
    raft_config_found(&founders, 4);
    start(&x, false);
    CHECK_OK(part_boot(x.part, x.rig->w));
    part_set_memory(x.part, true);
    turns(&x, 10);
    x.rig->f->clock += 200 * NANOS_MS; /* the silence after a start is over */
    raft_message_encode(&m, &body);
    x.sent = 0;
    CHECK(raft_counts_memory(x.part->raft));
    CHECK_OK(part_on_frame(x.part, 1, &f, buf_str(&body)));
    CHECK_EQ(raft_hard_state(x.part->raft)->vote, 1);
    CHECK_EQ(x.sent, 0);
    CHECK_OK(rig_settle(x.rig));
    turns(&x, 1);
    CHECK_EQ(x.sent, 1);
    buf_done(&body);
    done(&x);
}

/* What was committed and is not on disk is told, with its age, until it is; and a switch to disk waits for it. */
TEST(boot, what_a_power_cut_would_lose_is_told)
{
    struct raft_config founders = {0};
    struct fixture x = alone_in_memory(&founders);

    CHECK_EQ(part_durability(x.part).entries, 0);
    struct raft_proposal nothing = {.kind = RAFT_NOOP};
    struct raft_event ev = {.kind = RAFT_PROPOSE, .proposals = &nothing, .count = 1};
    CHECK_OK(log_step(x.part, &ev));
    u64 index = raft_last(x.part->raft).index;
    x.rig->f->clock += 30 * NANOS_MS; /* the disk says nothing */
    struct part_durability d = part_durability(x.part);
    CHECK_EQ(raft_commit(x.part->raft), index);
    CHECK_EQ(d.entries, 1);
    x.rig->f->clock += 30 * NANOS_MS;
    CHECK_EQ(part_durability(x.part).age, 30 * NANOS_MS);
    part_set_memory(x.part, false);
    CHECK(!part_durability(x.part).memory);
    CHECK(raft_is_volatile(x.part->raft));
    turns(&x, 5);
    CHECK_EQ(part_durability(x.part).entries, 0);
    CHECK(!raft_is_volatile(x.part->raft));
    done(&x);
}

/* Does it commit while the disk says nothing? */
static bool commits_in_memory(struct fixture *x, u8 op, u8 flags)
{
    struct entry e = {.apply_ver = ENTRY_APPLY_VER, .op = op, .flags = flags, .hlc = machine_clock_hlc(x->part->machine) + 1};
    struct raft_proposal one = {.kind = RAFT_COMMAND, .data = entry_make(&e)};

    CHECK_OK(log_step(x->part, &(struct raft_event){.kind = RAFT_PROPOSE, .proposals = &one, .count = 1}));
    rcbuf_unref(one.data);
    u64 index = raft_last(x->part->raft).index;
    bool commits = raft_commit(x->part->raft) == index;
    turns(x, 5);
    CHECK_EQ(raft_commit(x->part->raft), index);
    return commits;
}

TEST(boot, an_outcome_that_other_keyspaces_rely_on_waits_for_the_disk)
{
    struct raft_config founders = {0};
    struct fixture x = alone_in_memory(&founders);

    CHECK(commits_in_memory(&x, ENTRY_DECIDE, 0));
    CHECK(!commits_in_memory(&x, ENTRY_DECIDE, ENTRY_ON_DISK));
    CHECK(!commits_in_memory(&x, ENTRY_RECOVER, 0));
    CHECK(commits_in_memory(&x, ENTRY_RESOLVE, 0));
    done(&x);
}

/* A life in which the store came to have everything up to `reached`; then its rows are those of `marker`, and the log begins with `first`. */
static struct fixture with_older_rows(u64 reached, u64 marker, u64 first, u64 last, u8 op)
{
    struct fixture x = {.rig = rig_new(3), .image = kvs_image_new()};

    start(&x, false);
    CHECK_OK(part_boot(x.part, x.rig->w));
    for (u64 index = first; first && index <= last; index++) write_entry_of(&x, index, op);
    x.part->checkpoint.marker.index = reached;
    log_stage_hard_state(x.part, raft_hard_state(x.part->raft));
    CHECK_OK(rig_settle(x.rig));
    if (marker) put_marker(&x, (struct log_pos){1, marker});
    crash(&x);
    start(&x, false);
    CHECK_OK(part_boot(x.part, x.rig->w));
    return x;
}

static void lacks_rows(u64 reached, u64 marker, u64 first, u64 last, u8 op)
{
    struct fixture x = with_older_rows(reached, marker, first, last, op);

    for (u32 i = 0; i < 3; i++) {
        CHECK(part_is_damaged(x.part));
        CHECK_EQ(raft_last(x.part->raft).index, marker); /* the rest comes from the leader */
        if (i > 0) CHECK_OK(rig_settle(x.rig)); /* what the start says of it is on disk, or not */
        crash(&x);
        start(&x, false);
        CHECK_OK(part_boot(x.part, x.rig->w));
    }
    done(&x);
}

TEST(boot, a_replica_whose_rows_are_lost_or_older_does_not_vote)
{
    lacks_rows(5, 0, 0, 0, 0);              /* all of it was in the rows, and they are gone */
    lacks_rows(5, 3, 0, 0, 0);              /* or older */
    lacks_rows(5, 0, 6, 9, ENTRY_COMMAND);  /* the log goes on from them */
    lacks_rows(5, 3, 6, 9, ENTRY_COMMAND);
    lacks_rows(0, 3, 6, 9, ENTRY_COMMAND);  /* an older program did not say how far they had come */
    lacks_rows(5, 3, 1, 9, ENTRY_MERGE);    /* what was merged is not there to be merged again */
}

static u32 losses; /* that a machine was told of */

static void count_loss(struct machine *m, u64 life)
{
    (void)m;
    losses += life != 0;
}

/* It votes in its own log, so nobody but its machine can say what it has lost. The first start mends the damage. */
TEST(boot, a_loss_is_told_at_each_start_until_a_checkpoint_has_it)
{
    struct machine_ops ops = texts_ops;
    struct fixture x = {
        .rig = rig_new(3), .image = kvs_image_new(), .has_siblings = true, .ops = &ops};

    ops.loss.lost = count_loss;
    start(&x, false);
    CHECK_OK(part_boot(x.part, x.rig->w));
    x.part->checkpoint.marker.index = 5; /* rows that the next start does not find */
    log_stage_hard_state(x.part, raft_hard_state(x.part->raft));
    for (u32 i = 0; i < 3; i++) {
        CHECK_OK(rig_settle(x.rig));
        crash(&x);
        losses = 0;
        start(&x, false);
        CHECK_OK(part_boot(x.part, x.rig->w));
        CHECK_EQ(losses, 1);
        CHECK(!part_is_damaged(x.part));
    }
    done(&x);
}

static err recount_nothing(struct machine *m) { return (void)m, OK; }

TEST(boot, a_log_that_began_with_a_loss_does_not_replace_lost_rows)
{
    struct machine_ops ops = texts_ops;

    ops.loss.lost = count_loss;
    ops.loss.recount = recount_nothing;
    for (u32 had_loss = 0; had_loss < 2; had_loss++) {
        struct fixture x = {
            .rig = rig_new(3), .image = kvs_image_new(), .has_siblings = true, .ops = &ops};
        start(&x, false);
        CHECK_OK(part_boot(x.part, x.rig->w));
        log_stage_hard_state(x.part, &(struct raft_hard_state){.term = 1, .impaired = had_loss});
        write_entry(&x, 1);
        x.part->checkpoint.marker.index = 1; /* rows that the next start does not find */
        log_stage_hard_state(x.part, &(struct raft_hard_state){.term = 1});
        CHECK_OK(rig_settle(x.rig));
        crash(&x);
        losses = 0;
        start(&x, false);
        CHECK_OK(part_boot(x.part, x.rig->w));
        CHECK_EQ(losses, had_loss);
        CHECK_EQ(raft_last(x.part->raft).index, !had_loss);
        done(&x);
    }
}

TEST(boot, older_rows_with_a_log_that_has_all_they_lack_lose_nothing)
{
    for (u64 marker = 0; marker <= 5; marker += 3) {
        struct fixture x = with_older_rows(5, marker, 1, 9, ENTRY_COMMAND);
        CHECK(!part_is_damaged(x.part));
        CHECK_EQ(raft_last(x.part->raft).index, 9);
        CHECK_EQ(part_applied(x.part), marker);
        done(&x);
    }
}

/* Its hard states name no marker, and are written again whenever the log lets a file go; its checkpoints do. */
static struct fixture without_rows_of_an_older_program(const struct raft_config *founders, bool accepts_loss)
{
    struct fixture x = {.rig = rig_new(3), .image = kvs_image_new(), .founders = founders};
    struct wal_frame checkpoint = {.type = WAL_CKPT, .part = PART, .repl = founders ? 4 : REPLICA, .index = 5, .term = 1};

    start(&x, false);
    CHECK_OK(part_boot(x.part, x.rig->w));
    (void)wal_stage(x.rig->w, &checkpoint, NULL, 0);
    log_stage_hard_state(x.part, raft_hard_state(x.part->raft)); /* with 0, as this one has no marker */
    CHECK_OK(rig_settle(x.rig));
    crash(&x);
    x.accepts_loss = accepts_loss;
    start(&x, false);
    CHECK_OK(part_boot(x.part, x.rig->w));
    return x;
}

TEST(boot, rows_lost_before_an_upgrade_has_its_first_checkpoint_are_missed)
{
    struct fixture x = without_rows_of_an_older_program(NULL, false);

    CHECK(part_is_damaged(x.part));
    done(&x);
}

/* Whatever the node takes itself for: the others count on what this replica promised. */
TEST(boot, a_loss_is_accepted_only_where_nobody_else_is_a_member)
{
    struct raft_config founders = {0};

    raft_config_found(&founders, 4);
    struct fixture x = without_rows_of_an_older_program(&founders, true);
    CHECK(!part_is_damaged(x.part));
    done(&x);
    raft_config_found(&founders, 1);
    raft_config_found(&founders, 2);
    x = without_rows_of_an_older_program(&founders, true);
    CHECK(part_is_damaged(x.part));
    done(&x);
}

/* The leader has sent what was missing, and the next start finds nothing wrong. */
TEST(boot, refilled_rows_are_whole)
{
    struct fixture x = with_older_rows(5, 3, 6, 9, ENTRY_COMMAND);
    struct raft_hard_state healed = {.term = 1};

    for (u64 index = 4; index <= 7; index++) write_entry_of(&x, index, ENTRY_COMMAND);
    log_stage_hard_state(x.part, &healed);
    CHECK_OK(rig_settle(x.rig));
    crash(&x);
    start(&x, false);
    CHECK_OK(part_boot(x.part, x.rig->w));
    CHECK(!part_is_damaged(x.part));
    CHECK_EQ(raft_last(x.part->raft).index, 7);
    done(&x);
}

/* Entries from 1 on were written again in part (renew.c). Then the first ones were applied, and their file went. */
TEST(boot, copies_of_applied_entries_do_not_take_the_place_of_later_ones)
{
    struct fixture x = {.rig = rig_new(3), .image = kvs_image_new()};

    start(&x, false);
    CHECK_OK(part_boot(x.part, x.rig->w));
    put_marker(&x, (struct log_pos){.term = 1, .index = 3});
    for (u64 index = 4; index <= 6; index++) write_entry(&x, index);
    for (u64 index = 1; index <= 2; index++) write_entry(&x, index);
    crash(&x);
    start(&x, false);
    CHECK_OK(part_boot(x.part, x.rig->w));
    CHECK_EQ(raft_last(part_raft(x.part)).index, 6);
    CHECK(!part_is_damaged(x.part));
    done(&x);
}

/* The replica may have acknowledged the entry that it can no longer read. */
TEST(boot, a_replica_with_a_damaged_log_does_not_vote)
{
    struct fixture x = {.rig = rig_new(3), .image = kvs_image_new(), .expects_damage = true};

    start(&x, false);
    CHECK_OK(part_boot(x.part, x.rig->w));
    write_entry(&x, 1);
    u64 second_at = WAL_BLOCK + wal_durable(x.rig->w); /* after the header of the file */
    write_entry(&x, 2);
    CHECK_OK(rig_prove(x.rig));
    crash(&x);
    fake_rot(rig_file(x.rig, 1), second_at + 80, 0x10);
    start(&x, false);
    CHECK_OK(part_boot(x.part, x.rig->w));
    CHECK_EQ(raft_last(x.part->raft).index, 1);
    CHECK(raft_hard_state(x.part->raft)->impaired);
    done(&x);
}

TEST(boot, a_failed_checkpoint_leaves_all_entries_in_the_log)
{
    struct raft_config founders = {0};
    struct fixture x = {.rig = rig_new(3), .image = kvs_image_new(), .founders = &founders};
    struct raft_proposal noop = {.kind = RAFT_NOOP};
    struct raft_event propose = {.kind = RAFT_PROPOSE, .proposals = &noop, .count = 1};

    raft_config_found(&founders, 4);
    start(&x, false);
    CHECK_OK(part_boot(x.part, x.rig->w));
    turns(&x, 5);
    for (u32 i = 0; i < 30; i++) { /* more than one file holds */
        CHECK_OK(log_step(x.part, &propose));
        turns(&x, 1);
    }
    u64 last = raft_last(x.part->raft).index;
    kvs_image_fail(x.image, ERR_NO_SPACE);
    part_checkpoint(x.part);
    turns(&x, 5);
    CHECK(x.part->checkpoint.no_space);
    kvs_image_fail(x.image, OK);
    crash(&x);
    start(&x, false);
    CHECK_OK(part_boot(x.part, x.rig->w));
    CHECK_EQ(part_marker(x.part), 0);
    CHECK_EQ(raft_last(x.part->raft).index, last);
    done(&x);
}

/* From the leader of term 1 on node 1. Returns the reply. */
static struct raft_append_reply receive_append(struct fixture *x, struct raft_append append)
{
    struct raft_message m = {.kind = RAFT_APPEND, .from = 1, .to = 4, .term = 1, .append = append};
    struct frame f = {.type = FRAME_RAFT, .part = PART, .src_repl = 1, .dst_repl = 4};
    struct buf body = {0};

    raft_message_encode(&m, &body);
    CHECK_OK(part_on_frame(x->part, 1, &f, buf_str(&body)));
    buf_done(&body);
    turns(x, 2);
    CHECK_OK(raft_message_decode(buf_str(&x->frame), &m));
    CHECK_EQ(m.kind, RAFT_APPEND_REPLY);
    return m.append_reply;
}

/* Until the witness names this log, a start would accept the earlier log, which lacks new votes. */
TEST(boot, a_replica_is_healed_only_after_its_log_is_trusted)
{
    struct raft_config founders = {0};
    struct fixture x = {
        .rig = rig_new(3), .image = kvs_image_new(), .founders = &founders, .expects_damage = true};
    struct raft_entry noop = {.pos = {1, 1}, .kind = RAFT_NOOP};

    raft_config_found(&founders, 1);
    raft_config_found(&founders, 4);
    x.rig->config.witness = "witness";
    start(&x, false);
    CHECK_OK(wal_distrust(x.rig->w, wal_mileage(x.rig->w) + 100000));
    crash(&x);
    start(&x, false);
    CHECK_OK(part_boot(x.part, x.rig->w));
    u64 life = receive_append(&x, (struct raft_append){.entries = &noop, .count = 1}).life;
    struct raft_append heal = {.prev = noop.pos, .commit = 1, .life = life};
    CHECK(wal_is_doubtful(x.rig->w));

    receive_append(&x, heal);
    CHECK(raft_hard_state(x.part->raft)->impaired);
    CHECK(!wal_is_doubtful(x.rig->w));
    receive_append(&x, heal);
    CHECK(!raft_hard_state(x.part->raft)->impaired);
    done(&x);
}

TEST_MAIN(RUN(boot, entries_behind_a_replaced_suffix_that_the_marker_covers_are_kept),
          RUN(boot, a_founder_whose_child_gets_rows_before_its_replay_asks_for_a_snapshot),
          RUN(boot, copies_of_applied_entries_do_not_take_the_place_of_later_ones),
          RUN(boot, a_replica_finds_its_entries_again),
          RUN(boot, an_outcome_that_other_keyspaces_rely_on_waits_for_the_disk),
          RUN(boot, commits_told_beside_an_install_are_not_learned),
          RUN(boot, a_replica_whose_rows_are_lost_or_older_does_not_vote),
          RUN(boot, a_loss_is_told_at_each_start_until_a_checkpoint_has_it),
          RUN(boot, a_log_that_began_with_a_loss_does_not_replace_lost_rows),
          RUN(boot, older_rows_with_a_log_that_has_all_they_lack_lose_nothing),
          RUN(boot, rows_lost_before_an_upgrade_has_its_first_checkpoint_are_missed),
          RUN(boot, a_loss_is_accepted_only_where_nobody_else_is_a_member),
          RUN(boot, refilled_rows_are_whole),
          RUN(boot, a_crash_while_entries_count_in_memory_makes_it_recover_by_an_operators_word_only),
          RUN(boot, no_read_and_no_split_precedes_the_tick_of_a_recovery),
          RUN(boot, a_clean_stop_leaves_nothing_in_doubt),
          RUN(boot, what_a_power_cut_would_lose_is_told),
          RUN(boot, a_vote_waits_for_the_disk_where_entries_count_in_memory),
          RUN(boot, entries_that_are_not_the_markers_are_dropped),
          RUN(boot, a_log_that_goes_on_behind_a_snapshot_is_kept),
          RUN(boot, a_replica_made_behind_an_old_damage_finds_its_entries_again),
          RUN(boot, a_founder_that_comes_late_takes_no_entries_beside_its_child),
          RUN(boot, a_split_gives_the_child_all_sessions),
          RUN(boot, rows_of_another_nodes_replica_are_refused),
          RUN(boot, a_replica_with_a_damaged_log_does_not_vote),
          RUN(boot, a_failed_checkpoint_leaves_all_entries_in_the_log),
          RUN(boot, a_replica_is_healed_only_after_its_log_is_trusted))
