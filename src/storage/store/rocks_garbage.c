/* Garbage collection for a disk that is short of space. An ordinary compaction merges a file of
 * tombstones with all files below, and needs space for their whole output first. A pass here
 * rewrites one table at a time instead, without the rows that a point read no longer returns. So
 * the pass needs the space of one table, whatever shape the levels have. */
#include "storage/store/rocks_internal.h"
#include "storage/store/rocks_table.h"

#include "base/mutant.h"

#include <pthread.h>
#include <stdio.h>

#define SAMPLES      32
#define HEAD_BYTES   (64 * KIB) /* a pass samples so much of every table, */
#define WHOLE_TABLES 128        /* and all of so many tables, in rotation */
#define GARBAGE_PART 4          /* a table is rewritten if one byte in so many is hidden */
#define URGENT_PART  16
#define REST_MIN     NANOS_SEC
#define REST_TIMES   10 /* as long as the last pass took, unless the disk is full */

struct garbage {
    rocksdb_compactionfilter_t *filter;
    pthread_t thread;
    _Atomic pthread_t collector; /* `thread`, as that thread sets it */
    bool has_thread, is_urgent;
    _Atomic bool is_running, must_stop;
    nanos began, ended; /* as rocks_pass_state saw the pass; ended < began: not yet */
    u32 rotation;
    u64 sequence; /* of the latest ingest that a pass has seen, */
    u32 unread;   /* and the tables that were not sampled whole since then */
};

/* Other compactions pay no point reads. */
static bool is_collecting(const struct rocks *r)
{
    return r->garbage->is_running && pthread_equal(r->garbage->collector, pthread_self());
}

static bool has_snapshots(const struct rocks *r)
{
    return r->snapshots && !MUTANT(garbage_collected_under_snapshot);
}

/* A hidden row stays hidden. A snapshot that begins after the read does not show the row either. */
static bool is_hidden(struct rocks *r, str key, str value)
{
    char *text = NULL;
    size_t len = 0;
    rocksdb_pinnableslice_t *p = rocksdb_get_pinned(r->db, r->read, (const char *)key.at, key.len,
                                                    &text);
    const char *current = p ? rocksdb_pinnableslice_value(p, &len) : NULL;
    bool is = !text && (!p || !str_equal(str_from(current, len), value));

    if (p) rocksdb_pinnableslice_destroy(p);
    rocksdb_free(text);
    return is && !has_snapshots(r);
}

/* NOLINTBEGIN(readability-non-const-parameter): RocksDB's signature */
static unsigned char drops_row(void *rocks, int level, const char *key, size_t key_len,
                               const char *value, size_t value_len, char **new_value,
                               size_t *new_len, unsigned char *is_changed)
{
    (void)level, (void)new_value, (void)new_len, (void)is_changed;
    return is_collecting(rocks) &&
           is_hidden(rocks, str_from(key, key_len), str_from(value, value_len));
}
/* NOLINTEND(readability-non-const-parameter) */

static void keep_context(void *rocks) { (void)rocks; }

static const char *filter_name(void *rocks) { return (void)rocks, "hidden rows"; }

/* ---- A pass ---- */

struct sample {
    struct rocks *rocks;
    u64 bytes_max, bytes, judged_bytes, hidden_bytes;
};

static bool sample_row(void *context, const char *key, size_t key_len, const char *value,
                       size_t value_len)
{
    struct sample *s = context;

    s->bytes += key_len + value_len;
    if (s->bytes - s->judged_bytes < s->bytes_max / SAMPLES) return true;
    if (is_hidden(s->rocks, str_from(key, key_len), str_from(value, value_len)))
        s->hidden_bytes += s->bytes - s->judged_bytes;
    s->judged_bytes = s->bytes;
    return s->bytes < s->bytes_max;
}

/* False: the table has garbage that must wait, as when another compaction has taken the table. */
static bool collect_table(struct rocks *r, const rocksdb_livefiles_t *live, int i, u64 bytes_max)
{
    u64 size = rocksdb_livefiles_size(live, i);
    struct sample s = {.rocks = r, .bytes_max = u64_min(size, bytes_max)};
    char path[1024];

    if (r->garbage->must_stop || has_snapshots(r)) return false;
    (void)snprintf(path, sizeof path, "%s%s", r->dir, rocksdb_livefiles_name(live, i));
    char *text = rocks_table_read(r->db, path, sample_row, &s, &s.hidden_bytes);
    bool is_worth = !text && s.hidden_bytes >
                                 s.bytes_max / (r->garbage->is_urgent ? URGENT_PART : GARBAGE_PART);
    rocksdb_free(text);
    if (!is_worth) return !r->snapshots;
    if (rocks_free_bytes(r) < size - u64_min(size, s.hidden_bytes) + MIB) return false;
    text = rocks_table_rewrite(r->db, path, rocksdb_livefiles_level(live, i));
    bool is_done = !text && !r->snapshots;
    rocksdb_free(text);
    return is_done;
}

static void *run_pass(void *context)
{
    struct rocks *r = context;
    struct garbage *g = r->garbage;
    u64 sequence = rocksdb_get_latest_sequence_number(r->db);
    const rocksdb_livefiles_t *live = rocksdb_livefiles(r->db);
    u32 count = (u32)rocksdb_livefiles_count(live), whole = (u32)u64_min(count, WHOLE_TABLES);
    bool is_done = true;

    g->collector = pthread_self();
    for (u32 i = 0; count > whole && i < count; i++)
        is_done &= collect_table(r, live, (int)i, HEAD_BYTES);
    for (u32 i = 0; i < whole; i++)
        is_done &= collect_table(r, live, (int)(g->rotation++ % count), UINT64_MAX);
    rocksdb_livefiles_destroy(live);
    if (sequence != g->sequence) g->unread = count;
    g->unread = is_done ? g->unread - (u32)u64_min(g->unread, whole) : count;
    g->sequence = sequence;
    g->is_running = false;
    return NULL;
}

enum kvs_pass rocks_pass_state(struct kvs *k, bool is_urgent, nanos now)
{
    struct rocks *r = rocks_of(k);
    struct garbage *g = r->garbage;

    if (g->is_running) return KVS_PASS_RUNS;
    if (g->ended < g->began) g->ended = now;
    if (is_urgent && !g->is_urgent) g->sequence = 0; /* less garbage is worth a rewrite now */
    g->is_urgent = is_urgent;
    nanos rest = (is_urgent ? 1 : REST_TIMES) * (g->ended - g->began);
    bool has_work = g->unread || g->sequence != rocksdb_get_latest_sequence_number(r->db);
    bool has_rested = now >= g->ended + u64_max(rest, REST_MIN);
    return has_work && has_rested && !r->snapshots ? KVS_PASS_IS_DUE : KVS_PASS_RESTS;
}

void rocks_begin_pass(struct kvs *k, nanos now)
{
    struct garbage *g = rocks_of(k)->garbage;

    if (g->has_thread) pthread_join(g->thread, NULL);
    g->began = now;
    g->is_running = true;
    g->has_thread = !pthread_create(&g->thread, NULL, run_pass, rocks_of(k));
    if (!g->has_thread) g->is_running = false;
}

/* ---- Open and close ---- */

void rocks_garbage_init(struct rocks *r)
{
    r->garbage = mem_zalloc(sizeof *r->garbage);
    r->garbage->filter = rocksdb_compactionfilter_create(r, keep_context, drops_row, filter_name);
    rocksdb_options_set_compaction_filter(r->options, r->garbage->filter);
}

void rocks_garbage_stop(struct rocks *r)
{
    r->garbage->must_stop = true;
    if (r->garbage->has_thread) pthread_join(r->garbage->thread, NULL);
}

void rocks_garbage_done(struct rocks *r)
{
    rocksdb_compactionfilter_destroy(r->garbage->filter);
    mem_free(r->garbage);
}
