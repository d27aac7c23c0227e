/* For tests only: a store by key over a kvs in memory, driven as a partition would drive it. */
#pragma once

#include "storage/store/row_table.h"

struct cold_store {
    struct kvs_image *image;
    struct kvs *kvs;
    struct store *store;
};

/* Loses what no checkpoint has written. */
static inline void cold_store_restart(struct cold_store *s)
{
    store_free(s->store);
    s->store = store_new(
        s->kvs, &(struct store_options){.part = 1, .by_key = true, .memory_bytes_max = MIB});
}

static inline struct cold_store cold_store_new(void)
{
    struct cold_store s = {.image = kvs_image_new()};

    s.kvs = kvs_memory_open(s.image);
    cold_store_restart(&s);
    return s;
}

static inline void cold_store_free(struct cold_store *s)
{
    store_free(s->store);
    s->kvs->ops->close(s->kvs);
    kvs_image_free(s->image);
}

/* Afterwards only dirty rows are in memory. */
static inline void cold_store_checkpoint(struct cold_store *s, err result)
{
    struct store_checkpoint *c = store_freeze(s->store, NULL, 0);

    kvs_image_fail(s->image, result);
    c->job.run(&c->job);
    kvs_image_fail(s->image, OK);
    err e = store_checkpoint_done(c);
    assert(e == result);
    while (store_tidy(s->store, 1024)) continue;
    store_evict_clean(s->store);
}

/* Plays the workers. Returns whether there was anything to fetch. */
static inline bool cold_store_fetch(struct cold_store *s)
{
    bool has_fetched = false;

    for (struct env_job *job; (job = store_next_fetch(s->store)); has_fetched = true) {
        do job->run(job);
        while (!store_fetch_done(s->store, job));
    }
    return has_fetched;
}
