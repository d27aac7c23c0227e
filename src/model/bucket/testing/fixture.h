/* For tests only: a bucket's machine over the memory engine. A reply is valid until the next
 * request. */
#pragma once

#include "model/bucket/machine.h"
#include "model/bucket/request.h"
#include "model/kv/view.h"
#include "replica/machine/machine.h"
#include "replica/machine/testing/checks.h"

#define FIXTURE_KEYSPACES 1000 /* of each partition */
#define FIXTURE_BEGINS_US ((u64)1700000000000000)

struct fixture {
    struct kvs_image *image; /* NULL: the engine belongs to another fixture */
    struct kvs *kvs;
    struct store *store;
    struct machine *m;
    struct machine_checks checks;
    u32 part;
    u64 now_us, ver;
    struct buf body, out;
    struct bucket_reply reply;
};

static inline void fixture_open(struct fixture *f, str state)
{
    u32 first = f->part * FIXTURE_KEYSPACES;

    f->store = store_new(f->kvs, &(struct store_options){.part = f->part,
                                                         .by_key = true,
                                                         .keyspace_first = first,
                                                         .keyspace_count = FIXTURE_KEYSPACES,
                                                         .memory_bytes_max = 64 * MIB});
    f->m = bucket_machine_new(f->store, first, FIXTURE_KEYSPACES);
    err e = f->m->ops->state_decode(f->m, state);
    assert(!e);
}

static inline void fixture_close(struct fixture *f)
{
    f->m->ops->free(f->m);
    store_free(f->store);
}

static inline void fixture_init(struct fixture *f)
{
    *f = (struct fixture){.image = kvs_image_new(), .part = 1, .now_us = FIXTURE_BEGINS_US};
    f->kvs = kvs_memory_open(f->image);
    fixture_open(f, STR(""));
}

static inline void fixture_done(struct fixture *f)
{
    fixture_close(f);
    buf_done(&f->body);
    buf_done(&f->out);
    if (!f->image) return;
    f->kvs->ops->close(f->kvs);
    kvs_image_free(f->image);
}

static inline void fixture_checkpoint(struct fixture *f, const struct kvs_row *local, size_t count)
{
    struct store_checkpoint *c = store_freeze(f->store, local, count);

    c->job.run(&c->job);
    err e = store_checkpoint_done(c);
    assert(!e);
    while (store_checkpoint_running(f->store)) store_tidy(f->store, 1000);
}

static inline u64 fixture_digest(struct fixture *f)
{
    u64 digest;
    err e = f->m->ops->digest(f->m, &digest);

    assert(!e);
    return digest;
}

static inline void fixture_restart(struct fixture *f)
{
    struct buf state = {0};

    f->m->ops->state_encode(f->m, &state);
    fixture_checkpoint(f, NULL, 0);
    fixture_close(f);
    fixture_open(f, buf_str(&state));
    buf_done(&state);
}

static inline err fixture_apply(struct fixture *f, u8 op, str body)
{
    struct entry entry = {.op = op, .hlc = hlc_from_us(f->now_us), .body = body};

    buf_clear(&f->out);
    err e = f->m->ops->apply(f->m, &entry, ++f->ver, &f->out);
    machine_check_entry(f->m, &f->checks);
    return e;
}

static inline err fixture_read(struct fixture *f, str body)
{
    struct entry entry = {.op = ENTRY_COMMAND, .body = body};
    bool need_tick;

    buf_clear(&f->out);
    err e = f->m->ops->read(f->m, &entry, f->now_us, 0, &f->out, &need_tick);
    assert(!need_tick);
    return e;
}

static inline enum bucket_status fixture_status(struct fixture *f)
{
    bool is_reply = bucket_reply_decode(buf_str(&f->out), &f->reply);

    assert(is_reply && f->reply.status < BUCKET_GONE);
    return f->reply.status;
}

static inline str fixture_encode(struct fixture *f, const struct bucket_request *request)
{
    buf_clear(&f->body);
    bucket_request_append(request, &f->body);
    return buf_str(&f->body);
}
