/* For fuzzers: a keyspace in memory, and its latest reply. */
#pragma once

#include "base/assert.h"
#include "model/kv/redis/call.h"

struct host {
    struct kvs_image *image;
    struct kvs *kvs;
    struct store *store;
    struct machine *machine;
    struct buf reply;
    u64 ver;
};

static inline void host_init(struct host *h)
{
    struct store_options so = {.part = 1, .memory_bytes_max = 64 * MIB};
    struct kv_options ko = {.value_bytes_max = MIB, .step_budget = 100000};

    *h = (struct host){.image = kvs_image_new(), .ver = 100};
    h->kvs = kvs_memory_open(h->image);
    h->store = store_new(h->kvs, &so);
    h->machine = kv_machine_new(kv_new(h->store, &ko));
}

static inline str host_run(struct host *h, const str *argv, u32 argc)
{
    struct buf body = {0};

    entry_encode_command(0, argv, argc, &body);
    struct entry e = {
        .apply_ver = ENTRY_APPLY_VER_MAX,
        .op = ENTRY_COMMAND,
        .hlc = hlc_from_us(1800000000000000),
        .body = buf_str(&body),
    };
    buf_clear(&h->reply);
    err failed = kv_apply(h->machine, &e, ++h->ver, &h->reply);
    assert(!failed);
    buf_done(&body);
    return buf_str(&h->reply);
}

static inline void host_done(struct host *h)
{
    h->machine->ops->free(h->machine);
    store_free(h->store);
    h->kvs->ops->close(h->kvs);
    kvs_image_free(h->image);
    buf_done(&h->reply);
}
