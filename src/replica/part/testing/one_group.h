/* For the tests of this folder: a group of one replica, which leads it, on a real log and an engine
 * in memory. Its clock is stepped, so a slow disk or a busy machine changes no result. */
#pragma once

#include "runtime/env/testing/real_fixture.h"
#include "runtime/env/testing/stepped_clock.h"
#include "replica/part/part_internal.h"
#include "replica/part/testing/text_machine.h"
#include "storage/segments/pool.h"

struct one {
    struct fixture f; /* first */
    struct kvs_image *image;
    struct kvs *kvs;
    struct wal *wal;
    struct segment_pool *pool;
    struct part *part;
    u32 answered, wanted;
    enum part_cut_state state_wanted;
    nanos until;
};

/* Of the log in memory, of groups made from now on: its bytes, and those kept of it for others. */
static u64 one_tail_max = 16 * MIB, one_tail_keep = MIB;

static inline struct one *one_of(struct fixture *f) { return CONTAINER_OF(f, struct one, f); }

static inline void take_answer(void *context, const struct part_answer *a)
{
    struct one *o = context;

    CHECK_EQ(a->status, PART_DONE);
    o->answered++;
}

static inline struct buf *no_peer(void *context, node_id to, const struct frame *f)
{
    (void)context, (void)to, (void)f;
    return NULL;
}

static inline void ignore_log(void *context, enum log_level level, const char *line)
{
    (void)context, (void)level, (void)line;
}

static inline void on_event(struct fixture *f, const struct env_event *ev)
{
    struct one *o = one_of(f);
    nanos now = env_mono(f->env);

    if (ev->kind == ENV_DISK_DONE) CHECK_OK(wal_on_disk_done(o->wal, ev->op, now));
    if (ev->kind != ENV_JOB_DONE) return;
    if (ev->job->owner == o->part)
        CHECK_OK(part_on_job(o->part, ev->job));
    else if (ev->job->owner == o->pool)
        segment_pool_on_job(o->pool, ev->job);
    else
        CHECK_OK(wal_on_job_done(o->wal, ev->job, now));
}

static inline void turn(struct one *o)
{
    bool more = false;

    CHECK_OK(part_turn(o->part, &more));
    segment_pool_turn(o->pool, env_mono(o->f.env));
    wal_flush(o->wal, env_mono(o->f.env));
    env_wake_at(o->f.env, env_mono(o->f.env) + NANOS_MS);
}

static inline bool is_led(struct fixture *f)
{
    struct one *o = one_of(f);

    turn(o);
    return raft_lease_holds(part_raft(o->part), env_mono(f->env)) && part_applied(o->part) > 0;
}

static inline bool has_answers(struct fixture *f)
{
    struct one *o = one_of(f);

    turn(o);
    return o->answered == o->wanted;
}

static inline bool has_state(struct fixture *f)
{
    struct one *o = one_of(f);
    u64 stamp, index;

    turn(o);
    return part_cut_state(o->part, &stamp, &index) == o->state_wanted;
}

static inline bool time_is_up(struct fixture *f)
{
    turn(one_of(f));
    return env_mono(f->env) >= one_of(f)->until;
}

static inline struct one *one_with(struct machine *(*make)(struct store *))
{
    struct one *o = mem_zalloc(sizeof *o);
    struct raft_config founders = {0};
    struct part_host host = {
        .context = o, .answer = take_answer, .peer_begin = no_peer, .log = ignore_log};
    struct part_options options = {.id = 2,
                                   .self = 1,
                                   .boot = 1,
                                   .fresh = true,
                                   .replica = 1,
                                   .raft = {.self = 1,
                                            .seed = 1,
                                            .election_timeout_min = 20 * NANOS_MS,
                                            .election_timeout_max = 40 * NANOS_MS,
                                            .heartbeat_every = 5 * NANOS_MS,
                                            .lease = 15 * NANOS_MS,
                                            .inflight_messages_max = 16,
                                            .inflight_bytes_max = MIB,
                                            .append_bytes_max = MIB,
                                            .tail_bytes_max = one_tail_max,
                                            .uncommitted_bytes_max = 8 * MIB},
                                   .log_bytes_keep = one_tail_keep,
                                   .snapshot_chunk_bytes = 4096,
                                   .checkpoint_dirty_bytes = 64 * MIB,
                                   .checkpoint_every = 3600 * NANOS_SEC,
                                   .dirty_bytes_max = 64 * MIB,
                                   .wal_bytes_max = 256 * MIB,
                                   .queue_bytes_max = 16 * MIB};
    struct wal_config log = {.dir = "wal",
                             .boot_epoch = 1,
                             .segment_bytes = 4 * MIB,
                             .units_in_flight_max = 1,
                             .unit_bytes_max = MIB,
                             .frame_bytes_max = 64 * KIB,
                             .backlog_bytes_max = 16 * MIB,
                             .salt = 7};
    struct store_options so = {
        .part = 2, .keyspace_first = 1, .keyspace_count = 1000, .memory_bytes_max = 64 * MIB};
    struct segment_pool_options files = {
        .extent_bytes = KIB, .write_bytes = MIB, .dirty_bytes_max = MIB, .cache_bytes_max = MIB};

    fixture_init(&o->f, NULL);
    stepped_clock_install(o->f.env);
    CHECK_OK(segment_pool_open(o->f.env, &files, &o->pool));
    host.segment_pool = o->pool;
    o->f.on_event = on_event;
    o->image = kvs_image_new();
    o->kvs = kvs_memory_open(o->image);
    struct store *store = store_new(o->kvs, &so);
    raft_config_found(&founders, 1);
    options.members = &founders;
    CHECK_OK(part_new(o->f.env, store, make(store), &options, &host, &o->part));
    CHECK_OK(o->f.env->ops->dir_make(o->f.env, "wal"));
    CHECK_OK(wal_open(o->f.env, &log, part_on_replay, part_on_damage, o->part, &o->wal));
    CHECK_OK(part_boot(o->part, o->wal));
    segment_pool_start(o->pool);
    part_on_founding(o->part);
    fixture_run(&o->f, is_led);
    return o;
}

static inline struct machine *one_texts(struct store *store)
{
    return texts_new(&texts_ops, store, 1);
}
static inline struct one *one_new(void) { return one_with(one_texts); }

static inline void one_free(struct one *o)
{
    struct store *store = part_store(o->part);

    env_real_quiesce(o->f.env);
    segment_pool_stop(o->pool);
    part_free(o->part);
    segment_pool_free(o->pool);
    store_free(store);
    wal_free(o->wal);
    o->kvs->ops->close(o->kvs);
    kvs_image_free(o->image);
    fixture_done(&o->f);
    mem_free(o);
}

/* Not waited for. */
static inline void ask_entry(struct one *o, enum part_kind kind, const struct entry *e)
{
    struct part_request r = {.kind = kind,
                             .from = {.node = 1, .boot = 1, .number = ++o->wanted},
                             .entry = entry_make(e),
                             .deadline = env_mono(o->f.env) + 30 * NANOS_SEC};
    part_submit(o->part, &r);
}

/* The words of a command, first sent so long ago (entry.h); not waited for. */
static inline void ask_as(struct one *o, enum part_kind kind, const char *line, u64 first)
{
    struct entry e = {.apply_ver = ENTRY_APPLY_VER, .op = ENTRY_COMMAND, .first_hlc = first};
    struct buf body = {0};
    str words[8];
    u32 count = 0;

    for (const char *at = line; *at; at += *at == ' ') {
        words[count].at = (const u8 *)at;
        while (*at && *at != ' ') at++;
        words[count].len = (size_t)((const u8 *)at - words[count].at);
        count++;
    }
    entry_encode_command(0, words, count, &body);
    e.body = buf_str(&body);
    ask_entry(o, kind, &e);
    buf_done(&body);
}

static inline void ask(struct one *o, const char *line, u64 first)
{
    ask_as(o, PART_WRITE, line, first);
}

static inline void run(struct one *o, const char *line)
{
    ask(o, line, entry_first_of_age(0));
    fixture_run(&o->f, has_answers);
}

/* Writes of "value" to so many names with this first letter; not waited for. */
static inline void submit(struct one *o, char letter, u32 count)
{
    char line[32];

    for (u32 i = 0; i < count; i++) {
        snprintf(line, sizeof line, "%c%u value", letter, i);
        ask(o, line, 0);
    }
}
