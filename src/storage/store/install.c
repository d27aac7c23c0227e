/* Rows in: chunks of a snapshot are staged beside the live rows; a job makes them the store's in
 * one atomic step. */
#include "storage/store/store_internal.h"

err store_install_new(struct store *s, struct store_install **out)
{
    struct store_install *in = mem_zalloc(sizeof *in);
    in->store = s;
    in->victims = mem_zalloc(sizeof *in->victims);
    *out = in;
    return OK;
}

/* What the install deletes: the store's rows, those that come, and the local rows of its victims. */
static void add_replaced(const struct store_install *in, const struct store_extents *wanted,
                         struct store_extents *ranges)
{
    struct kvs_range local;
    struct buf b = {0};

    extents_to_replace(in->store, wanted, in->victims, ranges);
    local_range_put(&b, in->store->options.part, &local);
    extents_add(ranges, local.lower, local.upper, false);
    for (u32 i = 0; i < in->victims->count; i++) {
        buf_clear(&b);
        local_range_put(&b, in->victims->part[i], &local);
        extents_add(ranges, local.lower, local.upper, false);
    }
    extents_add_pages(ranges);
    buf_done(&b);
}

static err stage_over(struct kvs *kvs, struct store_extents *ranges, struct kvs_stage **out)
{
    store_extents_sort(ranges);
    struct kvs_range *all = mem_zalloc_array(ranges->count, sizeof *all);
    for (u32 i = 0; i < ranges->count; i++) all[i] = ranges->at[i].range;
    err e = kvs->ops->stage_new(kvs, all, ranges->count, out);
    mem_free(all);
    return e;
}

static bool are_equal(const struct store_extents *a, const struct store_extents *b)
{
    for (u32 i = 0; i < a->count && a->count == b->count; i++)
        if (!str_equal(a->at[i].range.lower, b->at[i].range.lower) ||
            !str_equal(a->at[i].range.upper, b->at[i].range.upper))
            return false;
    return a->count == b->count;
}

/* The first row says which rows there are: that of the extents, if this store was ever cut. */
static err begin(struct store_install *in, str key, str value)
{
    struct store *s = in->store;
    struct store_extents wanted = {0};
    err e = OK;

    if (local_key_is_of(key, s->options.part) && key.at[LOCAL_PREFIX_BYTES] == LOCAL_EXTENTS) {
        e = extents_decode(value, &wanted);
        if (e) return e;
        in->extents = mem_zalloc(sizeof *in->extents);
        extents_copy(in->extents, &wanted);
    } else if (key.len && s->options.keyspace_count) { /* an install of nothing takes nothing */
        store_extents_add_rest(&wanted, s->options.keyspace_first,
                               s->options.keyspace_first + s->options.keyspace_count - 1);
    }
    e = extents_claim(s, &wanted, in->victims);
    if (!e) {
        in->erased = mem_zalloc(sizeof *in->erased);
        add_replaced(in, &wanted, in->erased);
        e = stage_over(s->kvs, in->erased, &in->stage);
    }
    extents_done(&wanted);
    return e;
}

static bool is_row_of(const struct store_install *in, str key)
{
    const struct store *s = in->store;

    if (local_key_is_of(key, s->options.part)) return true;
    if (page_key_is_good(key, s->options.by_key)) {
        if (in->extents) return extents_have_page(in->extents, s->options.by_key, key);
    } else {
        if (!head_key_is_good(key, s->options.by_key)) return false;
        if (in->extents) return extents_have(in->extents, key);
    }
    return get_u32be(key.at + 1) - s->options.keyspace_first < s->options.keyspace_count;
}

/* Chunks come from another node, frame-checked; that they are rows of this partition, each once and
 * in order, is checked here, before the kvs sees them. */
err store_install_chunk(struct store_install *in, str chunk)
{
    const struct kvs_ops *ops = in->store->kvs->ops;
    struct reader r = reader_of(chunk);

    while (reader_left(&r)) {
        u32 klen = reader_u32(&r);
        u32 vlen = reader_u32(&r);
        str key = reader_str(&r, klen);
        str value = reader_str(&r, vlen);
        if (r.bad) return ERR_MALFORMED;
        err e = in->stage ? OK : begin(in, key, value);
        if (e) return e;
        if (!is_row_of(in, key)) return ERR_MALFORMED;
        if (in->last_key.len && str_compare(buf_str(&in->last_key), key) >= 0) return ERR_MALFORMED;
        e = ops->stage_add(in->stage, key, value);
        if (e) return e;
        buf_clear(&in->last_key);
        buf_append_str(&in->last_key, key);
    }
    return OK;
}

static void run_install(struct env_job *job)
{
    struct store_install *in = CONTAINER_OF(job, struct store_install, job);
    struct kvs_stage *stage = in->stage;
    in->stage = NULL; /* the commit frees it */
    job->result = stage ? in->store->kvs->ops->stage_commit(stage) : in->begun;
}

/* One write for all that were gathered: checkpoints wait in the same queue. */
static void run_erase(struct env_job *job)
{
    struct kvs *kvs = CONTAINER_OF(job, struct store_install, job)->store->kvs;
    struct store_extents all = {0};
    struct kvs_stage *stage;

    for (struct env_job *j = job; j; j = j->with) {
        const struct store_extents *x = CONTAINER_OF(j, struct store_install, job)->erased;
        for (u32 i = 0; i < x->count; i++)
            extents_add(&all, x->at[i].range.lower, x->at[i].range.upper, false);
    }
    err e = stage_over(kvs, &all, &stage);
    if (!e && kvs->ops->stage_hurry) kvs->ops->stage_hurry(stage);
    if (!e) e = kvs->ops->stage_commit(stage);
    for (struct env_job *j = job; j; j = j->with) j->result = e;
    extents_done(&all);
}

void store_install_prepare_erase(struct store_install *in)
{
    assert(!in->store->running);
    assert(!in->store->installing);
    assert(!in->stage);
    in->erased = mem_zalloc(sizeof *in->erased);
    add_replaced(in, &(struct store_extents){0}, in->erased);
    in->store->installing = true;
    in->job.run = run_erase;
    in->job.gathers = true;
}

void store_install_prepare(struct store_install *in)
{
    assert(!in->store->running); /* one operation on the store at a time */
    assert(!in->store->installing);
    if (!in->stage) in->begun = begin(in, (str){0}, (str){0}); /* the snapshot of an empty store */
    in->store->installing = true;
    in->store->coming = in->extents;
    if (in->extents) extents_list_as_cut(in->store);
    in->job.run = run_install;
}

const struct store_victims *store_install_victims(const struct store_install *in) { return in->victims; }

/* The ranges to delete were fixed at the first chunk. After a split here they would include the rows
 * of the upper half, whose marker would stay. */
static bool replaces_the_same(const struct store_install *in, const struct store_extents *wanted)
{
    struct store_extents now = {0};

    add_replaced(in, wanted, &now);
    store_extents_sort(&now);
    bool is_same = are_equal(&now, in->erased);
    extents_done(&now);
    return is_same;
}

/* Another store may have been born, or have given up, since the first chunk. */
bool store_install_may_commit(const struct store_install *in)
{
    struct store_extents whole = {0};
    struct store_victims now;

    if (!in->extents && in->store->options.keyspace_count) {
        store_extents_add_rest(&whole, in->store->options.keyspace_first,
                               in->store->options.keyspace_first + in->store->options.keyspace_count - 1);
    }
    const struct store_extents *wanted = in->extents ? in->extents : &whole;
    err e = extents_claim(in->store, wanted, &now);
    if (!e && in->stage && !replaces_the_same(in, wanted)) e = ERR_STALE;
    extents_done(&whole);
    return !e && now.count == in->victims->count &&
           mem_equal(now.part, in->victims->part, now.count * sizeof now.part[0]);
}

static void install_free(struct store_install *in)
{
    buf_done(&in->last_key);
    if (in->extents) extents_done(in->extents);
    mem_free(in->extents);
    if (in->erased) extents_done(in->erased);
    mem_free(in->erased);
    mem_free(in->victims);
    mem_free(in);
}

err store_install_done(struct store_install *in)
{
    struct store *s = in->store;
    err e = in->job.result;
    assert(s->installing);
    assert(!in->stage);
    s->installing = false;
    s->coming = NULL;
    if (!e && !MUTANT(install_keeps_front_rows)) store_retire_all(s);
    if (!e) e = extents_load(s);
    install_free(in);
    return e;
}

/* Before the job was submitted, or when it will not run any more. */
void store_install_abort(struct store_install *in)
{
    if (!in) return;
    if (in->job.run) {
        in->store->installing = false;
        in->store->coming = NULL;
    }
    if (in->stage) in->store->kvs->ops->stage_abort(in->stage);
    install_free(in);
}
