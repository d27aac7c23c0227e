/* For the tests of this folder: a machine over the memory engine, and requests in short. */
#pragma once

#include "model/mvcc/mvcc_internal.h"

#include "base/testing/test.h"
#include "replica/machine/testing/checks.h"

#define FIXTURE_KEYSPACE 100

struct fixture {
    bool lacks_space;
    u8 apply_ver;
    struct kvs_image *image;
    struct kvs *kvs;
    struct store *store;
    struct machine *machine;
    struct machine_checks checks;
    size_t memory_bytes;
    u32 turn_rows;
    u64 hlc;
    u32 pauses;
    struct buf body, out;
    struct mvcc_reply reply; /* of the last request */
};

static inline struct mvcc *mvcc_of(const struct fixture *f)
{
    return CONTAINER_OF(f->machine, struct mvcc, base);
}

static inline void fixture_open(struct fixture *f, str state)
{
    f->kvs = kvs_memory_open(f->image);
    f->store = store_new(f->kvs, &(struct store_options){.part = 3,
                                                         .by_key = true,
                                                         .keyspace_first = FIXTURE_KEYSPACE,
                                                         .keyspace_count = 16,
                                                         .memory_bytes_max = f->memory_bytes});
    f->machine = mvcc_machine_new(f->store, &(struct mvcc_options){FIXTURE_KEYSPACE, f->turn_rows});
    CHECK_OK(f->machine->ops->state_decode(f->machine, state));
}

static inline void fixture_init_with(struct fixture *f, size_t memory_bytes, u32 turn_rows)
{
    *f = (struct fixture){.image = kvs_image_new(),
                          .memory_bytes = memory_bytes,
                          .turn_rows = turn_rows,
                          .hlc = hlc_from_us(1700000000ULL * MICROS_SEC)};
    fixture_open(f, STR(""));
}

static inline void fixture_init(struct fixture *f) { fixture_init_with(f, 256 * MIB, 0); }

static inline void fixture_close(struct fixture *f)
{
    f->machine->ops->free(f->machine);
    store_free(f->store);
    f->kvs->ops->close(f->kvs);
}

static inline void fixture_done(struct fixture *f)
{
    fixture_close(f);
    kvs_image_free(f->image);
    buf_done(&f->body);
    buf_done(&f->out);
}

static inline void fixture_checkpoint(struct fixture *f)
{
    struct store_checkpoint *c = store_freeze(f->store, NULL, 0);

    c->job.run(&c->job);
    CHECK_OK(store_checkpoint_done(c));
    while (store_tidy(f->store, 1000)) continue;
}

static inline void fixture_restart(struct fixture *f)
{
    struct buf state = {0};

    f->machine->ops->state_encode(f->machine, &state);
    fixture_checkpoint(f);
    fixture_close(f);
    fixture_open(f, buf_str(&state));
    buf_done(&state);
}

static inline u64 fixture_digest(struct fixture *f)
{
    u64 digest = 0;

    CHECK_OK(f->machine->ops->digest(f->machine, &digest));
    return digest;
}

static inline void fixture_wait(struct fixture *f, u64 ms) { f->hlc += hlc_from_us(ms * 1000); }

/* Applies an entry to its end. */
static inline void fixture_apply(struct fixture *f, u8 op, str body)
{
    const struct machine_ops *ops = f->machine->ops;
    struct entry e = {
        .apply_ver = f->apply_ver, .op = op, .hlc = ++f->hlc, .seed = 7, .body = body};
    struct machine_work work;

    buf_clear(&f->out);
    CHECK_OK(ops->apply(f->machine, &e, 0, &f->out));
    for (; ops->long_entries->works(f->machine, &work); f->pauses++) {
        CHECK(work.is_final && !work.waits && !f->out.len);
        CHECK_OK(ops->apply(f->machine, &e, 0, &f->out));
    }
    CHECK_EQ(machine_clock_hlc(f->machine), f->hlc);
    machine_check_entry(f->machine, &f->checks);
}

/* Sends f->body as the write or read that it is, and empties it. */
static inline enum mvcc_status fixture_send(struct fixture *f)
{
    struct mvcc_request request;
    struct entry e = {.op = ENTRY_COMMAND, .body = buf_str(&f->body)};
    u64 now_us = hlc_us(f->hlc) - machine_ahead_us(f->machine);
    bool need_tick;

    CHECK_OK(mvcc_request_decode(e.body, &request));
    buf_clear(&f->out);
    if (request.is_write)
        fixture_apply(f, ENTRY_COMMAND, e.body);
    else if (!f->machine->ops->reads.direct(f->machine, &e, now_us, 0, &f->out))
        CHECK_OK(f->machine->ops->read(f->machine, &e, now_us, 0, &f->out, &need_tick));
    CHECK_OK(mvcc_reply_decode(buf_str(&f->out), &f->reply));
    buf_clear(&f->body);
    return f->reply.status;
}

/* What a leader would propose now; empty: nothing. The caller frees it. */
static inline struct buf fixture_look(struct fixture *f, nanos serving_for, bool time_jumped)
{
    struct machine_look look = {hlc_us(f->hlc) - machine_ahead_us(f->machine), serving_for,
                                time_jumped, f->lacks_space};
    struct buf body = {0};

    if (f->lacks_space || f->machine->ops->maintenance->is_possible(f->machine))
        f->machine->ops->maintenance->find(f->machine, &look, &body);
    if (!body.len) buf_done(&body);
    return body;
}

/* Applies the maintenance of an established leader until none is due. Sweeps are not delayed. */
static inline void fixture_maintain(struct fixture *f)
{
    for (bool is_due = true; is_due;) {
        mvcc_of(f)->sweep_after_us = 0;
        struct buf body = fixture_look(f, 60 * NANOS_SEC, false);
        is_due = body.len != 0;
        if (is_due) fixture_apply(f, ENTRY_TICK, buf_str(&body));
        buf_done(&body);
    }
}

static inline enum mvcc_status put_leased(struct fixture *f, const char *key, str value, i64 lease)
{
    mvcc_encode_txn(NULL, &f->body);
    mvcc_encode_put(&(struct mvcc_put){.key = str_of(key), .value = value, .lease = lease},
                    &f->body);
    return fixture_send(f);
}

static inline u64 put(struct fixture *f, const char *key, const char *value)
{
    CHECK_EQ(put_leased(f, key, str_of(value), 0), MVCC_OK);
    return f->reply.revision;
}

static inline u64 del(struct fixture *f, const char *key, const char *end)
{
    mvcc_encode_txn(NULL, &f->body);
    mvcc_encode_delete(&(struct mvcc_delete){.span = {str_of(key), str_of(end)}}, &f->body);
    CHECK_EQ(fixture_send(f), MVCC_OK);
    return f->reply.revision;
}

/* The key's row as of a revision, valid until the next request. Version 0: there is none. */
static inline struct mvcc_row get(struct fixture *f, const char *key, u64 revision)
{
    struct mvcc_result result;
    struct mvcc_row row = {0};

    mvcc_encode_txn(NULL, &f->body);
    mvcc_encode_range(&(struct mvcc_range){.span.key = str_of(key), .revision = revision},
                      &f->body);
    CHECK_EQ(fixture_send(f), MVCC_OK);
    CHECK(mvcc_result_next(&f->reply.body, &result));
    CHECK_EQ(mvcc_row_next(&result.rows, &row), result.count);
    return row;
}

static inline enum mvcc_status grant(struct fixture *f, i64 id, i64 ttl_s)
{
    mvcc_encode_lease_grant(id, ttl_s, &f->body);
    return fixture_send(f);
}

static inline u64 renew(struct fixture *f, i64 id)
{
    mvcc_encode_lease_renew(&f->body);
    buf_append_u64(&f->body, (u64)id);
    CHECK_EQ(fixture_send(f), MVCC_OK);
    return reader_u64(&f->reply.body);
}

static inline i64 remaining_s(struct fixture *f, i64 id)
{
    struct mvcc_lease_info info;

    mvcc_encode_lease_ttl(id, false, &f->body);
    CHECK_EQ(fixture_send(f), MVCC_OK);
    CHECK_OK(mvcc_lease_info_decode(f->reply.body, &info));
    return info.remaining_s;
}

static inline enum mvcc_status compact(struct fixture *f, u64 revision)
{
    mvcc_encode_compact(revision, &f->body);
    return fixture_send(f);
}

static inline struct mvcc_summary summary(struct fixture *f)
{
    struct mvcc_summary s;

    mvcc_encode_status(&f->body);
    CHECK_EQ(fixture_send(f), MVCC_OK);
    CHECK_OK(mvcc_summary_decode(f->reply.body, &s));
    return s;
}

/* The counts that the machine keeps equal those of its rows. */
static inline void check_counts(struct fixture *f)
{
    struct mvcc *m = mvcc_of(f);
    struct mvcc_state kept = m->state;

    mvcc_recount(m);
    CHECK_OK(m->failed);
    CHECK_EQ(kept.keys, m->state.keys);
    CHECK_EQ(kept.changes, m->state.changes);
    CHECK_EQ(kept.bytes, m->state.bytes);
}
