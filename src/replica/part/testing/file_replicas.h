/* For transfers_test.c: three followers with segment files on disks that can crash. Nothing of them
 * runs but transfers.h, over a network that loses and repeats frames. The test takes the place of
 * shipping.c, and keeps each store equal to its rig's rows. */
#pragma once

#include "replica/machine/files.h"
#include "replica/part/transfers.h"
#include "storage/segments/testing/copies.h"

enum { REPLICAS = 3, SNAP_ID = 77 };

struct file_replica {
    struct part p;
    struct machine machine;
    struct segments_rig *rig;
    struct kvs_image *image;
    struct kvs *kvs;
    struct file_group *group;
    u64 refilled_from;
    bool is_cut_off;
};

struct file_group {
    struct file_replica at[REPLICAS];
    struct buf frames; /* type:u16 from:u32 to:u32 len:u32 body */
    size_t body_at;
    struct prng prng;
    u32 fault_percent;
    nanos now;
};

FAKE struct buf *group_begin_frame(void *context, node_id to, const struct frame *f)
{
    struct file_group *g = ((struct file_replica *)context)->group;

    buf_append_u16(&g->frames, f->type);
    buf_append_u32(&g->frames, f->src_repl);
    buf_append_u32(&g->frames, to);
    buf_append_u32(&g->frames, 0);
    g->body_at = g->frames.len;
    return &g->frames;
}

FAKE void group_end_frame(void *context)
{
    struct file_group *g = ((struct file_replica *)context)->group;

    put_u32(buf_bytes(&g->frames) + g->body_at - 4, (u32)(g->frames.len - g->body_at));
}

FAKE void group_ignore_log(void *context, enum log_level level, const char *line)
{
    (void)context, (void)level, (void)line;
}

FAKE void replica_refilled(struct machine *m, u64 from)
{
    CONTAINER_OF(m, struct file_replica, machine)->refilled_from = from;
}

/* The test's retention drops whole files, and its compaction keeps the first batch. */
FAKE u64 replica_start(const struct machine *m)
{
    const struct segment_list *l = segments_list(
        CONTAINER_OF(m, struct file_replica, machine)->rig->segments);

    return l->count ? l->files->first : 0;
}

FAKE void replica_drop_before(struct machine *m, u64 start)
{
    segments_drop_before(CONTAINER_OF(m, struct file_replica, machine)->rig->segments, start);
}

FAKE void replica_commit(struct store_install *in)
{
    store_install_prepare(in);
    in->job.run(&in->job);
    CHECK_OK(store_install_done(in));
}

FAKE void replica_checkpoint(struct file_replica *r)
{
    struct store_install *in;
    struct buf key = {0}, rows = {0};

    CHECK_OK(segments_rig_checkpoint(r->rig));
    for (u32 i = 0; i < r->rig->stored.count; i++) {
        const struct segments_rig_row *row = &r->rig->stored.at[i];
        buf_clear(&key);
        store_local_key(SEGMENTS_RIG_PART, buf_bytes(&row->key)[0], segments_rig_sub(row), &key);
        buf_append_u32(&rows, (u32)key.len);
        buf_append_u32(&rows, (u32)row->value.len);
        buf_append_str(&rows, buf_str(&key));
        buf_append_str(&rows, buf_str(&row->value));
    }
    CHECK_OK(store_install_new(r->p.store, &in));
    CHECK_OK(store_install_chunk(in, buf_str(&rows)));
    replica_commit(in);
    buf_done(&key);
    buf_done(&rows);
    r->p.checkpoint.pressed = false;
}

FAKE void replica_restart(struct file_replica *r, enum fake_crash_mode mode)
{
    transfers_free(&r->p);
    segments_rig_restart(r->rig, mode);
    r->p.files.segments = r->rig->segments;
    transfers_boot(&r->p);
}

FAKE void replica_init(struct file_group *g, replica_id id, u64 seed)
{
    static const struct machine_files files = {.start = replica_start,
                                               .drop_before = replica_drop_before,
                                               .split = split_test_batch,
                                               .refilled = replica_refilled};
    static const struct machine_ops ops = {.files = &files};
    struct file_replica *r = &g->at[id - 1];
    struct raft_config members = {0};
    struct part *p = &r->p;

    r->group = g;
    r->machine.ops = &ops;
    r->refilled_from = UINT64_MAX;
    r->rig = segments_rig_new(seed, test_keys());
    r->image = kvs_image_new();
    r->kvs = kvs_memory_open(r->image);
    p->options = (struct part_options){.id = SEGMENTS_RIG_PART,
                                       .self = id,
                                       .snapshot_chunk_bytes = 512,
                                       .raft = {.heartbeat_every = 1,
                                                .lease = 2,
                                                .election_timeout_min = 2,
                                                .election_timeout_max = 3,
                                                .inflight_messages_max = 1}};
    p->host = (struct part_host){.context = r,
                                 .peer_begin = group_begin_frame,
                                 .peer_end = group_end_frame,
                                 .log = group_ignore_log};
    p->machine = &r->machine;
    p->files.segments = r->rig->segments;
    p->store = store_new(
        r->kvs, &(struct store_options){.part = SEGMENTS_RIG_PART, .memory_bytes_max = MIB});
    members_init(p);
    p->raft = raft_new(&p->options.raft);
    for (node_id node = 1; node <= REPLICAS; node++) raft_config_found(&members, node);
    raft_boot_config(p->raft, &members, 0);
}

FAKE struct file_group *group_new(u64 seed)
{
    struct file_group *g = mem_zalloc(sizeof *g);

    prng_init(&g->prng, seed, 0);
    for (replica_id id = 1; id <= REPLICAS; id++) replica_init(g, id, seed);
    return g;
}

FAKE void group_free(struct file_group *g)
{
    for (struct file_replica *r = g->at; r < g->at + REPLICAS; r++) {
        transfers_free(&r->p);
        segments_rig_free(r->rig);
        raft_free(r->p.raft);
        store_free(r->p.store);
        r->kvs->ops->close(r->kvs);
        kvs_image_free(r->image);
    }
    buf_done(&g->frames);
    mem_free(g);
}

FAKE void group_deliver(struct file_group *g)
{
    struct buf frames = g->frames;

    g->frames = (struct buf){0};
    for (struct reader in = reader_of(buf_str(&frames)); reader_left(&in);) {
        struct frame f = {.type = reader_u16(&in)};
        u32 from = reader_u32(&in), to = reader_u32(&in), copies = 1;
        str body = reader_str(&in, reader_u32(&in));
        if (prng_below(&g->prng, 100) < g->fault_percent) copies = 2 * (u32)prng_below(&g->prng, 2);
        if (g->at[from - 1].is_cut_off || g->at[to - 1].is_cut_off) copies = 0;
        while (copies--) CHECK_OK(transfers_on_frame(&g->at[to - 1].p, from, &f, body));
    }
    buf_done(&frames);
}

/* One job and one turn of each replica whose disk works, and then the frames. */
FAKE void group_step(struct file_group *g)
{
    g->now += 20 * NANOS_MS;
    for (struct file_replica *r = g->at; r < g->at + REPLICAS; r++) {
        r->p.now = g->now;
        (void)segments_rig_run_job(r->rig);
        if (r->rig->disk->crashed) continue;
        transfers_turn(&r->p);
        if (r->p.checkpoint.pressed) replica_checkpoint(r);
        CHECK_OK(segments_rig_turn(r->rig));
        CHECK_OK(r->p.failed);
    }
    group_deliver(g);
}

FAKE void snapshot_start(struct file_replica *from, struct file_replica *to)
{
    u64 id = SNAP_ID + ++from->p.shipping.next_snap_id;

    serve_end_snapshot(&from->p, to->p.options.self);
    CHECK_OK(serve_begin_snapshot(&from->p, to->p.options.self, id));
    refill_begin(&to->p, from->p.options.self, id);
}

/* The result of refill_state, as soon as so many bytes have arrived or the disk has crashed. */
FAKE err snapshot_run(struct file_replica *to, u64 bytes_max)
{
    err e = ERR_WOULD_BLOCK;

    while (e == ERR_WOULD_BLOCK && to->p.transfers->pull.bytes < bytes_max &&
           !to->rig->disk->crashed) {
        group_step(to->group);
        e = refill_state(&to->p);
    }
    return e;
}

FAKE void snapshot_install(struct file_replica *r)
{
    struct store_install *in;
    struct segment_list list;

    CHECK_OK(store_install_new(r->p.store, &in));
    CHECK_OK(refill_stage(&r->p, in));
    replica_commit(in);
    refill_end(&r->p, true);
    CHECK_OK(files_read_list(&r->p, &list));
    segments_rig_clear_rows(&r->rig->stored);
    segment_list_each_row(&list, segments_rig_add_row, &r->rig->stored);
    segments_load(r->rig->segments, &list);
}

/* A whole snapshot. Returns the bytes of batches that it took. */
FAKE u64 snapshot_send(struct file_replica *from, struct file_replica *to)
{
    u64 before = to->p.stats.record_bytes_received;

    snapshot_start(from, to);
    CHECK_OK(snapshot_run(to, UINT64_MAX));
    snapshot_install(to);
    serve_end_snapshot(&from->p, to->p.options.self);
    return to->p.stats.record_bytes_received - before;
}
