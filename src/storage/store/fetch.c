/* Reads of rows on worker threads, so that the event loop does not wait for the disk.
 *
 * A worker reads the kvs at some moment between the request and its completion. The result is still
 * current if the key is not in the memtable at completion and no row can have left the memtable
 * after a write. Only a checkpoint lets a written row leave, so each freeze starts a new epoch, as
 * does each change of the rows that the store owns. Results of an earlier epoch are discarded.
 * Pages also leave the memtable when their value is dropped, so a drop discards fetched pages.
 *
 * A fetch is only an optimisation. After a discarded result, an error or an eviction, store_get
 * reads the kvs itself. */
#include "storage/store/store_internal.h"

#include "base/hash.h"

enum {
    BATCH_KEYS = 8,        /* a worker reads these one after another */
    BATCH_BYTES = 1 * MIB, /* a run of the job starts no further read beyond this */
    BATCHES_MAX = 512,     /* of one store, in flight */
    KEY_BYTES_MAX = 1024,  /* a longer key is not fetched */
    ABSENT_PLACES = 2048,
    RANGES_MAX = 512,
    WARM_PROBES_MAX = 4096, /* probing stops after so many in a row have missed no page */
};

struct fetch_batch {
    struct env_job job;
    struct list link; /* in fetches.batches */
    struct kvs *kvs;
    u64 part, ticket, epoch, dropped_lives;
    u32 range_rows;         /* of a range from `keys` to `values` */
    u32 count, first, done; /* keys; the latest run of the job has read [first, done) */
    struct fetched_row {
        size_t key_end, value_end; /* offsets in `keys` and `values` */
        bool found;
    } rows[BATCH_KEYS];
    struct buf keys, values; /* of a chunk of the resident table: its first key, and its rows */
};

struct fetched_range {
    u64 hash, ticket;
};

static struct fetch_batch *batch_at(const struct list *link)
{
    return CONTAINER_OF(link, struct fetch_batch, link);
}

static str slice(const struct buf *b, size_t from, size_t to)
{
    return to > from ? str_from(buf_bytes(b) + from, to - from) : STR("");
}

static str key_of(const struct fetch_batch *b, u32 i)
{
    return slice(&b->keys, i ? b->rows[i - 1].key_end : 0, b->rows[i].key_end);
}

static str value_of(const struct fetch_batch *b, u32 i)
{
    return slice(&b->values, i > b->first ? b->rows[i - 1].value_end : 0, b->rows[i].value_end);
}

static u64 position_of(str encoded) { return get_u64be(encoded.at + 5); }

static str user_key_of(str encoded)
{
    return str_from(encoded.at + HEAD_PREFIX_BYTES, encoded.len - HEAD_PREFIX_BYTES);
}

static void free_batch(struct fetch_batch *b)
{
    list_remove(&b->link);
    buf_done(&b->keys);
    buf_done(&b->values);
    mem_free(b);
}

/* ---- keys that the kvs does not have ----
 *
 * A direct-mapped table keeps each of them until its first use. */

static struct rcbuf **absent_place(const struct fetches *f, str encoded)
{
    return &f->absent[hash64(encoded.at, encoded.len) % ABSENT_PLACES];
}

static void forget_absent(struct fetches *f)
{
    for (u32 i = 0; f->absent && i < ABSENT_PLACES; i++) rcbuf_unref(f->absent[i]);
    mem_free(f->absent);
    f->absent = NULL;
}

static void note_absent(struct fetches *f, str encoded)
{
    if (!f->absent) f->absent = mem_zalloc_array(ABSENT_PLACES, sizeof(struct rcbuf *));
    struct rcbuf **place = absent_place(f, encoded);
    rcbuf_unref(*place);
    *place = rcbuf_from(encoded);
}

static bool is_absent(const struct fetches *f, str encoded)
{
    const struct rcbuf *key = f->absent ? *absent_place(f, encoded) : NULL;

    return key && str_equal(rcbuf_str(key), encoded);
}

bool fetches_take_absent(struct fetches *f, str encoded)
{
    if (!is_absent(f, encoded)) return false;
    struct rcbuf **place = absent_place(f, encoded);
    rcbuf_unref(*place);
    *place = NULL;
    return true;
}

void fetches_invalidate(struct fetches *f)
{
    if (MUTANT(fetch_outlives_a_checkpoint)) return;
    f->epoch++;
    f->range_count = 0;
    forget_absent(f);
}

void fetches_done(struct fetches *f)
{
    LIST_EACH_SAFE(at, &f->batches) free_batch(batch_at(at));
    mem_free(f->ranges);
    forget_absent(f);
}

/* ---- requests ---- */

bool store_may_miss(const struct store *s)
{
    for (u32 i = 0; i < s->keyspace_count; i++)
        if (!s->keyspaces[i]->complete) return true;
    return false;
}

/* On a worker thread. */
static void read_batch(struct env_job *job)
{
    struct fetch_batch *b = CONTAINER_OF(job, struct fetch_batch, job);
    struct buf scratch = {0};

    for (; b->done < b->count && b->values.len < BATCH_BYTES; b->done++) {
        struct fetched_row *r = &b->rows[b->done];
        str key = stored_key(b->part, key_of(b, b->done), &scratch);
        if (b->kvs->ops->get(b->kvs, key, &b->values, &r->found)) break;
        r->value_end = b->values.len;
    }
    buf_done(&scratch);
}

/* On a worker thread. */
static void read_range(struct env_job *job)
{
    struct fetch_batch *b = CONTAINER_OF(job, struct fetch_batch, job);
    struct kvs_walk w;

    kvs_walk_begin(&w, b->kvs, NULL, buf_str(&b->keys), buf_str(&b->values));
    for (u32 i = 0; i < b->range_rows && kvs_walk_valid(&w); i++) kvs_walk_next(&w);
    job->result = kvs_walk_end(&w);
}

/* On a worker thread. */
static void read_chunk(struct env_job *job)
{
    struct fetch_batch *b = CONTAINER_OF(job, struct fetch_batch, job);

    job->result = resident_read_chunk(b->kvs, &b->keys, &b->values);
}

static struct fetch_batch *add_batch(struct store *s, void (*run)(struct env_job *job))
{
    struct fetches *f = &s->fetches;
    struct fetch_batch *b = mem_zalloc(sizeof *b);

    b->job = (struct env_job){.run = run, .is_read = true};
    b->kvs = s->kvs;
    b->part = s->options.part;
    b->ticket = ++f->last_ticket;
    b->epoch = f->epoch;
    b->dropped_lives = f->dropped_lives;
    list_push(&f->batches, &b->link);
    f->batch_count++;
    if (!f->unsubmitted) f->unsubmitted = &b->link;
    return b;
}

/* The batch that takes the next key; NULL: too many are in flight. */
static struct fetch_batch *open_batch(struct store *s)
{
    struct fetches *f = &s->fetches;
    struct fetch_batch *b = f->unsubmitted ? batch_at(f->batches.prev) : NULL;

    if (b && b->job.run == read_batch && b->count < BATCH_KEYS && b->epoch == f->epoch) return b;
    return f->batch_count >= BATCHES_MAX ? NULL : add_batch(s, read_batch);
}

/* `at` is the place of the encoded key, which the memtable lacks. */
static void keep_result(struct store *s, struct keyspace *ks, struct place at, str encoded,
                        const str *value)
{
    if (value)
        store_cache_row(s, ks, at, position_of(encoded), user_key_of(encoded), *value)->flags |=
            ROW_REFERENCED;
    else
        note_absent(&s->fetches, encoded);
}

/* Fetches s->key, which belongs at `at`. False: the result is not there yet, and *ticket is set if a
 * worker will read it. */
static bool start_fetch(struct store *s, struct keyspace *ks, struct place at, u64 *ticket)
{
    bool found;

    if (is_absent(&s->fetches, buf_str(&s->key))) return true;
    /* The engine's caches answer sooner than a worker, but a failed attempt costs the event loop
     * most of a read. While workers are reading, it would probably fail. */
    bool tries_cache = !s->fetches.batch_count || s->fetches.is_probing;
    if (tries_cache) meter_work(&s->meter, METER_PERIOD / 4);
    if (tries_cache && store_ask_kvs(s, true, &found) == OK) {
        str value = buf_str(&s->value);
        keep_result(s, ks, at, buf_str(&s->key), found ? &value : NULL);
        return true;
    }
    struct fetch_batch *b = s->key.len <= 2 * KEY_BYTES_MAX ? open_batch(s) : NULL;
    if (!b) return false;
    buf_append_str(&b->keys, buf_str(&s->key));
    b->rows[b->count++].key_end = b->keys.len;
    *ticket = b->ticket;
    return false;
}

u64 store_fetch(struct store *s, u32 keyspace, str key)
{
    struct keyspace *ks = store_keyspace(s, keyspace);
    u64 ticket = 0;

    if (!ks || ks->complete || s->open_scans || key.len > KEY_BYTES_MAX) return 0;
    u64 position = key_position(s->options.by_key, key);
    struct place at = table_locate(ks, position, key);
    if (at.found) {
        table_row(at)->flags |= ROW_REFERENCED;
        return 0;
    }
    buf_clear(&s->key);
    head_key_append(&s->key, keyspace, position, key);
    (void)start_fetch(s, ks, at, &ticket);
    return ticket;
}

u64 fetches_read_range(struct store *s, struct kvs_range encoded, u32 rows)
{
    struct fetches *f = &s->fetches;
    u64 hash = hash_mix(hash64(encoded.lower.at, encoded.lower.len), rows);

    for (u32 i = 0; i < f->range_count; i++)
        if (f->ranges[i].hash == hash)
            return store_is_fetching(s, f->ranges[i].ticket) ? f->ranges[i].ticket : 0;
    if (f->batch_count >= BATCHES_MAX) return f->last_ticket;
    struct fetch_batch *b = add_batch(s, read_range);
    buf_append_str(&b->keys, stored_key(b->part, encoded.lower, &s->stored_key));
    buf_append_str(&b->values, stored_key(b->part, encoded.upper, &s->stored_key));
    b->range_rows = rows;
    f->ranges = mem_grow(f->ranges, f->range_count, &f->range_cap, sizeof *f->ranges);
    u32 at = f->range_count < RANGES_MAX ? f->range_count++ : f->range_next++ % RANGES_MAX;
    f->ranges[at] = (struct fetched_range){hash, b->ticket};
    return b->ticket;
}

bool store_probe_begin(struct store *s, u32 keyspace)
{
    struct fetches *f = &s->fetches;
    const struct keyspace *pages = store_pages(s, keyspace);

    assert(!f->is_probing);
    if (!pages || pages->complete || f->warm_probes == WARM_PROBES_MAX) return false;
    f->warm_probes++;
    f->is_probing = true;
    f->probe_ticket = 0;
    f->hits_before = s->stats.hits;
    f->misses_before = s->stats.misses;
    return true;
}

bool fetches_probe(struct store *s, struct keyspace *ks, struct place at)
{
    return start_fetch(s, ks, at, &s->fetches.probe_ticket);
}

u64 store_probe_end(struct store *s)
{
    struct fetches *f = &s->fetches;

    assert(f->is_probing);
    f->is_probing = false;
    s->stats.hits = f->hits_before; /* the request itself counts its reads */
    s->stats.misses = f->misses_before;
    return f->probe_ticket;
}

struct env_job *store_next_fetch(struct store *s)
{
    struct fetches *f = &s->fetches;
    struct buf from = {0};

    if (s->resident.is_set && !f->unsubmitted && resident_begin_chunk(s, &from))
        add_batch(s, read_chunk)->keys = from;
    struct list *at = f->unsubmitted;
    if (!at) return NULL;
    f->unsubmitted = at->next == &f->batches ? NULL : at->next;
    return &batch_at(at)->job;
}

bool store_is_fetching(const struct store *s, u64 ticket)
{
    const struct list *oldest = s->fetches.batches.next;

    return s->fetches.batch_count && batch_at(oldest)->ticket <= ticket;
}

/* ---- results ---- */

static void take_row(struct store *s, const struct fetch_batch *b, u32 i)
{
    str encoded = key_of(b, i), value = value_of(b, i);
    u32 id = get_u32be(encoded.at + 1);
    bool is_page = encoded.at[0] == ZONE_PAGE;
    struct keyspace *ks = is_page ? store_pages(s, id) : store_keyspace(s, id);

    if (!ks || (is_page && b->dropped_lives != s->fetches.dropped_lives)) return;
    struct place at = table_locate(ks, position_of(encoded), user_key_of(encoded));
    if (!at.found) keep_result(s, ks, at, encoded, b->rows[i].found ? &value : NULL);
}

bool store_fetch_done(struct store *s, struct env_job *job)
{
    struct fetch_batch *b = CONTAINER_OF(job, struct fetch_batch, job);
    bool is_current = b->epoch == s->fetches.epoch && !s->open_scans;

    if (job->run == read_chunk)
        resident_end_chunk(s, job->result, is_current, buf_str(&b->values), buf_str(&b->keys));
    s->stats.kvs_reads += b->done - b->first;
    s->stats.rows_fetched += b->done - b->first;
    for (u32 i = b->first; i < b->done && is_current; i++) take_row(s, b, i);
    if (is_current && b->done < b->count && b->values.len >= BATCH_BYTES) {
        b->first = b->done;
        buf_done(&b->values);
        return false;
    }
    free_batch(b);
    s->fetches.batch_count--;
    return true;
}
