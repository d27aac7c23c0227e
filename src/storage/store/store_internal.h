/* What the files of this folder share. Who writes what:
 *
 *   keys.c        encoded keys                  row.c         one row, the dirty generations
 *   table.c       one keyspace's rows, by hash  keyspaces.c   which there are, dropping them
 *   runs.c        the same, by key              recent.c      pages found lately
 *   front.c       get, put, delete              scan.c        merged reads in order
 *   lives.c       pages that lost their head    fetch.c       reads on worker threads
 *   checkpoint.c  freeze, job, done             tidy.c        what follows, eviction, freeing
 *   snapshot.c    rows out                      install.c     rows in
 *   extents.c     which rows are this store's
 *   moments.c     rows as they were, for readers that rest
 *   past.c        and those that an owner keeps for longer
 *   prefetch.c    hints of reads to come        resident.c    a table that stays in memory
 *   store.c       birth, death, invariants
 */
#pragma once

#include "base/assert.h"
#include "base/bytes.h"
#include "base/list.h"
#include "base/mutant.h"
#include "base/slab.h"
#include "storage/store/kvs_walk.h"
#include "storage/store/past.h"
#include "storage/store/row_table.h"

/* ---- keys.c ---- */

enum { LOCAL_EXTENTS = STORE_LOCAL_EXTENTS, LOCAL_MARKER = STORE_LOCAL_MARKER };
enum { ZONE_LOCAL = 0x01, ZONE_HEAD = 0x10, ZONE_PAGE = 0x20, ZONE_PAST = 0x40, ZONE_END = 0xff };
enum { LOCAL_PREFIX_BYTES = 9 }; /* zone, part */
enum { HEAD_PREFIX_BYTES = 13 }; /* zone, keyspace, position */
enum { HASH48_BITS = 48 };
#define HASH48_MASK  (((u64)1 << HASH48_BITS) - 1)
#define POSITION_MAX (((u64)1 << 62) - 1)

void head_key_put(u8 out[HEAD_PREFIX_BYTES], u32 keyspace, u64 position);
void head_key_append(struct buf *out, u32 keyspace, u64 position, str key);
bool head_key_is_of(str encoded, u32 keyspace);
void keyspace_start_put(struct buf *out, u8 zone, u32 keyspace);
void keyspace_end_put(struct buf *out, u8 zone, u32 keyspace);
bool local_key_is_of(str encoded, u64 part);
bool head_key_is_good(str encoded, bool by_key); /* its position is its key's */
bool page_key_is_good(str encoded, bool by_key);
u64 key_position(bool by_key, str key);
/* The kvs's key for an encoded key or bound. Only those of STORE_LOCAL_TABLE differ, and replace `scratch`. */
str stored_key(u64 part, str encoded, struct buf *scratch);
void store_walk_begin(struct store *s, struct kvs_walk *w, str start, str end); /* over the stored keys of these */
enum { LIFE_BYTES = 12, PAGE_NUMBER_BYTES = 6 };
#define PAGES_MAX ((u64)1 << 48)
void page_number_append(struct buf *out, u64 page);
static inline u64 page_number(str key) { return get_u64be(key.at + key.len - 8) & HASH48_MASK; }
void escaped_append(struct buf *out, str key); /* and its end */
/* What the keys of all pages of a life begin with, and of no others. */
void life_key_append(struct buf *out, bool by_key, u32 keyspace, const struct store_life *life);
void page_key_append(struct buf *out, bool by_key, u32 keyspace, const struct store_life *life, u64 page);
/* The local rows of a partition. Appends to `b`; the range borrows from it. */
void local_range_put(struct buf *b, u64 part, struct kvs_range *out);

/* ---- stash.c ---- */

void stash_load(struct store *s);

/* ---- gaps.c, loss.c ---- */

enum { LOCAL_GAPS = 0xef }; /* below the kinds of stash.c, so a stash includes the row */

void gaps_load(struct store *s);
void gap_append(struct kvs_range gap, struct buf *row);
/* A read depends on the absence of rows in [first, last]. */
MUST_USE err gaps_note_read(struct store *s, str first, str last);
MUST_USE err local_rows_delete(struct store *s, u8 first_kind, u8 last_kind); /* durably */

/* ---- row.c ---- */

enum row_kind { ROW_VALUE, ROW_TOMBSTONE };
enum row_flags {
    ROW_DIRTY = BIT(0),      /* newer than the kvs, in a generation */
    ROW_REFERENCED = BIT(1), /* CLOCK: read or written since the hand passed */
    ROW_DETACHED = BIT(2),   /* frozen and replaced: only the frozen generation still holds it */
    ROW_NEW = BIT(3),        /* dirty, and the kvs has no row of its key, nor will a checkpoint that runs write one */
};

/* Of a head in the order of hashes the row has the user's key alone: the rest of the encoded key follows from it. Rows of runs.c keep the
 * encoded one, and compare it.
 *
 * Once its generation is frozen, a job may read what is not the reactor's, and nobody writes it. */
struct row {
    u32 index;      /* its place in its generation, while dirty; the reactor's, as are */
    u16 generation; /* this one, while dirty, */
    u8 flags;       /* and this one */
    u8 kind : 1;
    u8 is_whole : 1; /* has the encoded key */
    u8 is_long : 1;  /* its bytes begin with klen:u32 vlen:u32 */
    u8 is_page : 1;  /* its block has spare room, so that most edits stay in place */
    u32 keyspace;
    u16 vlen;
    u8 klen;    /* of the key that it has */
    u8 bytes[]; /* key, value */
};

enum { ROW_BYTES = offsetof(struct row, bytes), LONG_ROW_BYTES = 8 };

static inline bool row_needs_long(size_t klen, size_t vlen) { return klen > UINT8_MAX || vlen > UINT16_MAX; }
static inline size_t row_klen(const struct row *r) { return UNLIKELY(r->is_long) ? get_u32(r->bytes) : r->klen; }
static inline size_t row_vlen(const struct row *r) { return UNLIKELY(r->is_long) ? get_u32(r->bytes + 4) : r->vlen; }
static inline const u8 *row_data(const struct row *r) { return r->bytes + (UNLIKELY(r->is_long) ? LONG_ROW_BYTES : 0); }
static inline str row_value(const struct row *r) { return str_from(row_data(r) + row_klen(r), row_vlen(r)); }
static inline str row_key(const struct row *r) /* encoded */
{
    assert(r->is_whole);
    return str_from(row_data(r), row_klen(r));
}
static inline str row_user_key(const struct row *r)
{
    size_t before = r->is_whole ? HEAD_PREFIX_BYTES : 0;
    return str_from(row_data(r) + before, row_klen(r) - before);
}
static inline u8 row_zone(const struct row *r) { return r->is_whole ? row_data(r)[0] : ZONE_HEAD; }
static inline u64 row_position(const struct row *r)
{
    return r->is_whole ? get_u64be(row_data(r) + 5) : store_position(row_user_key(r));
}
void row_key_append(struct buf *out, const struct row *r); /* encoded */
bool row_has_key(const struct row *r, str encoded);
int row_compare(const struct row *r, u64 position, str key);
/* Eight bytes of a key from there on, which compare as the bytes do; behind its end are zeros. */
static inline u64 key_word(str key, size_t from)
{
    u8 bytes[8] = {0};

    if (LIKELY(key.len >= from + sizeof bytes)) return get_u64be(key.at + from);
    if (key.len > from) mem_copy(bytes, key.at + from, key.len - from);
    return get_u64be(bytes);
}
static inline bool key_begins(str key, str prefix) { return key.len >= prefix.len && mem_equal(key.at, prefix.at, prefix.len); }

/* What malloc takes for `bytes`, by glibc's rules: the number the memory budget is kept in. */
static inline size_t heap_bytes(size_t bytes)
{
    if (UNLIKELY(bytes >= 128 * KIB)) return round_up(bytes + 16, 4096); /* its own mapping */
    return size_max(32, round_up(bytes + 8, 16));
}

enum { PAGE_ROW_STEP = 128 };

static inline size_t row_bytes(bool is_page, size_t klen, size_t vlen)
{
    size_t bytes = ROW_BYTES + (UNLIKELY(row_needs_long(klen, vlen)) ? (size_t)LONG_ROW_BYTES : 0) + klen + vlen;

    return is_page ? round_up(bytes, PAGE_ROW_STEP) : bytes;
}
static inline size_t row_block(const struct row *r) { return row_bytes(r->is_page, row_klen(r), row_vlen(r)); }

/* A value may change in place as long as this stays the same. */
static inline size_t row_memory(const struct row *r) { return slab_bytes(row_block(r)); }
static inline void row_free(struct slabs *slabs, struct row *r) { slab_free(slabs, r, row_block(r)); }

struct keyspace;
struct row *row_new(enum row_kind kind, const struct keyspace *ks, u64 position, str key, str head, str body);
void row_init(struct row *r, enum row_kind kind, str key, str value); /* of no table, in a block of row_bytes */
struct row *row_clone(struct slabs *slabs, const struct row *r);
/* Another value, where the block is as large as a new one would be. The bytes are not the row's own. */
bool row_write(struct row *r, str head, str body);
bool row_edit(struct row *r, const struct edit *edit); /* likewise */

/* The rows of one generation, in no order; each knows its index, so leaving is O(1). Chunked, so
 * that growing never copies more than one small array. */
struct generation {
    struct row ***chunks;
    u32 chunk_count, chunk_cap;
    u32 count;
    size_t bytes; /* row_memory of the rows that count as dirty here */
};

void generation_done(struct generation *g);
struct row *generation_at(const struct generation *g, u32 index);
void generation_push(struct generation *g, struct row *r);
void generation_replace(struct generation *g, struct row *old, struct row *with);
void generation_remove(struct generation *g, struct row *r);
struct row *generation_pop(struct generation *g);
size_t generation_memory(const struct generation *g); /* of its arrays */

/* ---- table.c ---- */

/* The heads of a keyspace id, or its pages. */
struct keyspace {
    u32 id;
    u8 zone;
    u64 rows;          /* entries: values and tombstones */
    u64 values, clean; /* of these */
    bool complete;     /* all its rows are in memory: what is not found here does not exist */
    bool is_resident;  /* store_keep_resident; only then: */
    size_t row_bytes;  /* the memory of its rows */
    size_t *memory;    /* the store's account */
    struct slabs *slabs; /* of rows and leaves */
    u64 free_position; /* dying: everything before is gone */
    struct list link; /* in store.dying */
    bool by_key;      /* then runs.c has the rows, else table.c */
    struct run **runs;
    struct fence *fences; /* where each begins */
    u32 run_count, run_cap, run_last; /* run_last: where something was found last */
    u64 *recent; /* of pages: found lately, by hash; NULL: none */
    u32 recent_count;    /* a power of two, or 0 */
    u64 *pages[64];   /* of 256 slots each; a word is nothing, a leaf or an inner node */
};

/* Where a key is, or belongs. Void after any change of the keyspace. */
struct place {
    u64 *child; /* the word that holds the leaf; NULL: the page is missing */
    struct run *run; /* of a keyspace by key, instead; NULL: there is none */
    u32 run_at;
    u32 index;  /* of the entry in the leaf or run */
    u8 depth;
    bool found;
};

struct keyspace *keyspace_new(u8 zone, u32 id, bool by_key, bool complete, struct slabs *slabs, size_t *memory);
void keyspace_free_nodes(struct keyspace *ks); /* the leaves are gone; frees ks */
/* What store_stats counts of it when it goes: pages are parts of what their heads stand for. */
static inline u64 keyspace_objects(const struct keyspace *ks) { return ks->zone == ZONE_HEAD ? ks->values : 0; }

struct place table_locate(struct keyspace *ks, u64 position, str key);
void table_prefetch_slot(struct keyspace *ks, u64 position); /* in this order, */
void table_prefetch_leaf(struct keyspace *ks, u64 position); /* each when the one before */
void table_prefetch_row(struct keyspace *ks, u64 position);  /* has arrived */
struct row *table_row(struct place at); /* of a found place */
void table_replace(struct keyspace *ks, struct place at, struct row *with);
void table_insert(struct keyspace *ks, struct place at, u64 position, struct row *r); /* of a place not found */
void table_remove(struct keyspace *ks, struct place at);

/* Rows in order, from the first that is not below an encoded key. Void after any change of the keyspace. */
struct table_walk {
    struct keyspace *ks;
    struct place at;
    u64 next_position; /* where the following leaf begins */
};
void walk_seek(struct table_walk *w, struct keyspace *ks, str encoded);
struct row *walk_row(const struct table_walk *w); /* NULL: the end */
void walk_next(struct table_walk *w);

/* Take one leaf out of a dying keyspace, handing its rows over. False: none is left. */
typedef void (*row_fn)(void *context, struct row *r);
bool table_take_leaf(struct keyspace *ks, row_fn fn, void *context, u32 *taken);
/* The rows of slots first to last go to `to`, which has none there; `to` counts them, `ks` does not any more. */
void table_move_slots(struct keyspace *ks, struct keyspace *to, u32 first, u32 last);
size_t table_memory(struct keyspace *ks); /* of its nodes and rows; walks all of them */
void keyspace_check(struct keyspace *ks); /* asserts every invariant; slow */

/* ---- runs.c: the same of a keyspace by key, for table.c alone ---- */

struct place runs_locate(struct keyspace *ks, u64 position, str key);
struct row *runs_row(struct place at);
void runs_replace(struct keyspace *ks, struct place at, struct row *with);
void runs_insert(struct keyspace *ks, struct place at, struct row *r);
void runs_remove(struct keyspace *ks, struct place at);
void runs_seek(struct table_walk *w, str encoded);
void runs_settle(struct table_walk *w);
/* Take out the row there and those behind it in its run, while their keys begin with `prefix`; 0: none does. */
u32 runs_take_prefix(struct keyspace *ks, struct place at, str prefix, row_fn fn, void *context);
bool runs_take_last(struct keyspace *ks, row_fn fn, void *context, u32 *taken);
void runs_free(struct keyspace *ks);
size_t runs_memory(const struct keyspace *ks);
void runs_check(const struct keyspace *ks);
/* The rows of [lower, upper), encoded, go to `to`, which counts them and has none behind; `ks` does not any more. */
void runs_move(struct keyspace *ks, struct keyspace *to, str lower, str upper);

/* ---- recent.c: the shorter way to a page that was found before ---- */

/* `life` is what life_key_append gives. NULL: look into the table. */
struct row *recent_find(const struct keyspace *ks, str life, u64 page);
void recent_note(struct keyspace *ks, struct row *r);
void recent_forget(struct keyspace *ks, const struct row *r); /* before it leaves the table */
void recent_forget_all(struct keyspace *ks);
size_t recent_memory(const struct keyspace *ks);

/* ---- keyspaces.c ---- */

struct id_set { /* sorted */
    u32 *ids;
    u32 count, cap;
};
bool id_set_has(const struct id_set *set, u32 id);
void id_set_add(struct id_set *set, u32 id); /* adding twice is harmless */
void id_set_done(struct id_set *set);

struct checkpoint;
struct keyspace *store_keyspace(struct store *s, u32 id);        /* NULL: not met yet, or dropped */
struct keyspace *store_keyspace_ensure(struct store *s, u32 id); /* not one that was dropped */
struct keyspace *store_pages(struct store *s, u32 id); /* the same of pages */
struct keyspace *store_pages_ensure(struct store *s, u32 id);
bool store_has_no_pages(struct store *s, u32 id);
struct keyspace *store_table_of(struct store *s, const struct row *r);
bool store_is_dropped(const struct store *s, u32 id);
void store_retire_all(struct store *s); /* the front table becomes empty, in O(keyspaces) */

/* ---- lives.c ---- */

/* Lives that were dropped. Their prefixes lie one behind the other in `bytes`. */
struct life_set {
    struct dropped_life {
        size_t at;
        u64 pages_max;
        u32 len;
    } *all;
    u32 count, cap;
    struct buf bytes;
};
static inline str life_at(const struct life_set *set, u32 i)
{
    return str_from(buf_bytes(&set->bytes) + set->all[i].at, set->all[i].len);
}
void life_set_add(struct life_set *set, str prefix, u64 pages_max);
void life_set_order(const struct life_set *set, struct life_set *out); /* ascending; out borrows the bytes */
void life_set_done(struct life_set *set);
u32 lives_sweep(struct store *s, u32 steps); /* free their rows in memory; returns the steps left */

/* ---- fetch.c ---- */

struct fetches {
    struct list batches;      /* in the order of their tickets */
    struct list *unsubmitted; /* the first such batch, or NULL */
    u32 batch_count;
    u64 last_ticket, epoch;
    struct rcbuf **absent; /* encoded keys that the kvs lacks; NULL: none */
    struct fetched_range *ranges; /* the latest ones of this epoch, as a ring */
    u32 range_count, range_cap, range_next;
    u64 dropped_lives;     /* a fetched page is discarded if this has changed */
    u32 warm_probes;       /* since a page was last missing */
    bool is_probing;
    u64 probe_ticket, hits_before, misses_before;
};
void fetches_invalidate(struct fetches *f); /* what workers have read so far may be outdated */
bool fetches_take_absent(struct fetches *f, str encoded);
/* For a probe that misses s->key, which belongs at `at`. False: a worker has to read it first. */
bool fetches_probe(struct store *s, struct keyspace *ks, struct place at);
u64 fetches_read_range(struct store *s, struct kvs_range encoded, u32 rows); /* returns a ticket */
void fetches_done(struct fetches *f);

/* ---- resident.c ---- */

struct resident_table {
    bool is_set;
    bool is_reading, is_interrupted; /* a chunk; by a restart of the load */
    bool has_failed;                 /* the latest load, or rows were evicted after it */
    u32 keyspace;
    u64 failed_at;   /* stats.checkpoints then */
    struct buf next; /* the encoded key at which the load goes on; empty: the first */
};
bool resident_is_protected(const struct store *s, const struct keyspace *ks); /* from eviction */
void resident_restart(struct store *s, bool was_evicted);                     /* rows have left the table */
bool resident_begin_chunk(struct store *s, struct buf *from);                 /* false: none is due */
/* On a worker. `from` becomes the first key of the next chunk, or empty at the table's end. */
MUST_USE err resident_read_chunk(struct kvs *kvs, struct buf *from, struct buf *rows);
void resident_end_chunk(struct store *s, err e, bool is_current, str rows, str next);

/* ---- prefetch.c ---- */

enum { PREFETCH_HINTS = 8 };

struct prefetch {
    u32 slots, leaves, rows; /* hints that have entered each stage */
    struct prefetch_hint {
        u64 position;
        u32 keyspace;
    } hints[PREFETCH_HINTS];
};
static inline bool prefetch_is_pending(const struct prefetch *p) { return p->rows != p->slots; }
void prefetch_advance(struct store *s); /* for each read: no further hint may come to move the last ones on */

/* ---- the store ---- */

struct moments { /* moments.c */
    u64 latest, reader; /* reader: who is asking now; 0: nobody of these */
    u32 active, in_a_row;
    struct old_row *all;
    u32 count, cap;
    u32 *buckets;
    u32 bucket_count;
    size_t bytes;
    err failed; /* the kvs's, for whoever reads next */
    store_past_fn past; /* whom reads ask first; NULL: nobody */
    void *past_context;
};

/* How far a walk over all rows has come that takes many turns. */
struct hand {
    u8 zone;
    u32 keyspace;
    struct buf key; /* the encoded one where it goes on; empty: at the beginning */
};

struct store {
    struct kvs *kvs;
    struct store_options options;
    struct store_budget own_budget; /* unless the options name another */
    bool is_spared;
    size_t budgeted;                /* what the budget holds of this store */
    struct store_stats stats;
    u64 sweep_reads, reads_before_sweep;
    bool is_sweeping;
    struct meter meter;
    u32 open_scans; /* a long entry may pause in a visitor; the tables must then stay as they are */
    const struct store_heads *heads; /* NULL: one form for both */

    /* keyspaces.c */
    struct keyspace **keyspaces; /* live ones, by zone and id */
    u32 keyspace_count, keyspace_cap;
    struct keyspace *last, *last_pages; /* the ones used last, or NULL */
    struct id_set dropped; /* since the last freeze: ranges of the next checkpoint */
    struct list shed;      /* keyspaces of a split's other half, on their way out */

    /* lives.c */
    struct life_set lives;    /* dropped since the last freeze */
    struct life_set unswept;  /* rows in memory may be theirs: from the end on */

    /* extents.c */
    struct list neighbours;              /* in kvs.stores */
    struct list cut_link;                /* in kvs.cut_stores, or in no list */
    bool is_cut;                         /* extents say what it has; else its block does */
    struct store_extents extents;        /* now */
    struct store_extents durable;        /* as last written; nothing: no checkpoint yet */
    struct store_extents dropped_ranges; /* like dropped, of a store that was cut */
    u64 companion;
    bool holds_companion_rows;   /* from a split until store_hand_over */
    struct id_set dropped_later; /* dropped meanwhile: their tables go with store_hand_over */
    err broken; /* the row could not be read */
    u8 stash;   /* enum store_stash_state */

    struct { /* gaps.c */
        struct store_extents ranges; /* sorted */
        u64 skipped_writes;
        bool was_read, is_guarded;
        size_t trimmed_bytes; /* of memory, after the last store_trim */
    } gaps;

    /* front.c */
    struct buf key, stored_key, value, edited; /* scratch */
    struct buf page;       /* what the keys of the latest pages begin with, */
    struct named_life {    /* which are of this life */
        u32 keyspace, n;
        u64 ver;
        struct buf key;
    } named;
    bool memory_only;
    size_t memory;         /* of rows and tables */
    struct slabs *slabs;   /* one for all stores of a kvs: they hand rows over */
    u64 clean_rows;        /* in live keyspaces */

    struct store_size { /* size.c: the latest measurement */
        u64 bytes;
        u64 version, checkpoint_bytes; /* of the kvs and of `stats` at its start */
        bool is_final;                 /* no job was writing the store then */
        bool is_awaited;               /* the next measurement has begun */
    } size;

    struct prefetch prefetch;
    struct fetches fetches;
    struct resident_table resident;

    /* the generation that writes go to */
    struct generation current;
    u16 generation;

    /* checkpoint.c */
    struct checkpoint *running; /* its job is submitted or about to be */
    struct store_extents reclaims; /* for the next one */
    struct derived_owner *derived; /* or NULL */
    bool installing;            /* a stage's job is submitted or about to be, */
    const struct store_extents *coming; /* with the rows of these; NULL: of its whole block */

    /* tidy.c */
    struct list dying;          /* keyspaces whose rows wait to be freed */
    struct generation settling; /* rows of the finished checkpoint that were not looked at yet */
    u16 settling_generation;
    bool settling_thaws;      /* it failed: its rows go back to current */
    bool settling_is_retired; /* an install came between: all its rows are in dying keyspaces */
    struct hand clock;
    u32 idle_laps; /* of the clock, since it last evicted a row */
    struct hand packer;       /* of rows that lie in sparse slabs */
    bool is_packing;
    bool packs_all;           /* a test's wish: rows move all the time */
    size_t packed;            /* what slabs had unused when it was last through, or less since */
    bool evicts_all;       /* within store_evict_clean */
    bool held;             /* store_hold: nothing is evicted */
    struct moments moments;
    struct mem_arena *overflow; /* store_overflow_to */
    struct past_copies *past_copies;
    u64 cached_since_tidy; /* rows that misses brought in: tidy may evict as many more */
    u64 written_at_tidy;   /* stats.rows_written then */
};

void store_check(struct store *s); /* asserts every invariant; slow */

/* ---- moments.c ---- */

/* Before a row of the table is changed, or one is made at this place, while moments.active. */
void moments_keep(struct store *s, struct keyspace *ks, struct place at, u64 position, str key);
/* What the reader at moments.reader sees there; false: what the table has. */
bool moments_get(struct store *s, const struct keyspace *ks, u64 position, str key, str *value, bool *found);
const struct row *moments_old_row(struct store *s, str encoded); /* the same for a scan; NULL: what the table has */

/* ---- front.c ---- */

bool row_is_frozen(const struct store *s, const struct row *r);
void store_make_dirty(struct store *s, struct row *r); /* in the current generation */
/* Another row with the same bytes takes the place of one that is not frozen, which is the caller's then. */
void store_put_clone(struct store *s, struct keyspace *ks, struct place at);
/* Reads s->key into s->value. */
MUST_USE err store_ask_kvs(struct store *s, bool only_cached, bool *found);
/* Makes a clean row of a value from the kvs. */
struct row *store_cache_row(struct store *s, struct keyspace *ks, struct place at, u64 position, str key, str stored);
void hand_begin(struct hand *h);
void store_row_free(struct store *s, struct row *r);   /* with its memory account, no other */

/* ---- tidy.c ---- */

void store_settle_all(struct store *s); /* finish the walk over the last checkpoint's rows */
void store_release_row(void *context, struct row *r); /* of a store: it has left its table */

/* ---- checkpoint.c ---- */

struct checkpoint {
    struct store_checkpoint outer;
    struct store_extents reclaims;
    struct kvs_form form; /* of heads */
    const struct store_heads *heads;
    struct generation rows; /* frozen: read by the job */
    u16 generation;
    struct id_set dropped;
    struct life_set lives, in_order; /* in_order is the job's, and borrows the bytes */
    struct store_extents dropped_ranges, extents;
    struct store_extents deletes; /* of the dropped ranges, what no other store has */
    struct buf page_keys;         /* of pages that are deleted one by one */
    struct buf gathered;          /* rows of a small one among others */
    bool is_cut, by_key;
    struct buf local_bytes; /* copies */
    struct kvs_row *local;
    size_t local_count;
    struct derived_batch *derived;
    u64 rows_written, bytes_written; /* by the job */
};
void checkpoint_free(struct checkpoint *c);
bool store_frozen_has(const struct store *s, const struct row *r); /* frozen, or not yet settled */

/* ---- snapshot.c, install.c ---- */

/* What a snapshot holds: the partition-local rows, then those of users. */
void store_ranges_init(struct store_extents *out, const struct store *s);

/* ---- extents.c ---- */

void extents_add(struct store_extents *x, str lower, str upper, bool is_rest); /* copies */
void extents_copy(struct store_extents *to, const struct store_extents *from);
bool extents_have(const struct store_extents *x, str key);
/* Extents tell of heads. Where are the pages of the same slots or keys? */
void extents_to_pages(struct store_extents *x);
void extents_add_pages(struct store_extents *x); /* behind what there is */
bool extents_have_page(const struct store_extents *x, bool by_key, str encoded); /* or what it begins with, down to the life */
void extents_subtract(struct store_extents *x, struct kvs_range gone);
err extents_decode(str row, struct store_extents *out);
void extents_whole_block(const struct store_options *o, struct store_extents *out);
err extents_load(struct store *s);
void extents_list_as_cut(struct store *s); /* for the rest of its life */
void extents_are_durable(struct store *s, const struct store_extents *x, bool is_cut);
void extents_of_keyspace(const struct store *s, u32 keyspace, struct store_extents *out); /* what it has of that id; adds */
bool store_has_key(const struct store *s, str encoded);
err extents_claim(struct store *s, const struct store_extents *wanted, struct store_victims *v);
void extents_to_delete(const struct store *s, struct store_extents *out);
void extents_to_replace(const struct store *s, const struct store_extents *wanted,
                        const struct store_victims *v, struct store_extents *out);
