/* Shared by rocks.c (open, reads) and rocks_sst.c (writes). */
#pragma once

#include "base/assert.h"
#include "storage/store/kvs.h"
#include "storage/store/rocks_cipher.h"
#include "storage/store/rocks_sweep.h"

#include <rocksdb/c.h>

#define ROCKS_PIECE_BYTES MIB /* goes to the disk, or comes from it, before the next: the log waits behind no more */

struct room_mark { /* where the manifest ended */
    char manifest[64];
    u64 bytes;
};

struct rocks_table {
    u64 number, size;
    u32 level;
    bool is_live;
    struct kvs_range range; /* of user keys */
};

struct rocks {
    struct kvs base;
    rocksdb_t *db;
    rocksdb_options_t *options;
    rocksdb_cache_t *cache;
    const struct keys *keys;
    struct rocks_cipher *cipher; /* NULL: files are plain */
    rocksdb_readoptions_t *read, *read_cached;
    rocksdb_envoptions_t *file_options;
    struct mend *mend;     /* what cannot be read; NULL: nothing */
    rocksdb_env_t *nothing; /* of an empty database in memory, in place of one that does not open at all */
    struct sweep *sweep;   /* of deleted files; NULL: they go at once */
    struct reclaim *reclaim;
    struct garbage *garbage;
    u64 file_bytes; /* at which a table ends */
    u32 deleted_files_max;
    u64 *old;              /* rocks_reseal.c: numbers of tables that are to be written anew */
    u32 old_count, looked_for; /* the key that all have */
    char *dir, *sst_dir;   /* the database; beside it: files being written, emptied at open */
    _Atomic u64 next_file; /* jobs and stages name their files by it */
    _Atomic u32 open;      /* snapshots, iterators, stages: none may be left at close */
    _Atomic u32 snapshots; /* of them */
    _Atomic u32 failures;
    struct room_mark mark;  /* rocks_room.c, as are the next two: before the latest ingest */
    u64 compactions_failed; /* until then */
    bool stuck;             /* nothing is taken in before the database is opened anew */
    _Atomic bool was_refused; /* by the system, which says nothing of what is on the disk */
    _Atomic bool problem_is_set;
    char problem[256]; /* RocksDB's words for the first failure; written once */
};

static inline struct rocks *rocks_of(struct kvs *k) { return CONTAINER_OF(k, struct rocks, base); }

/* What RocksDB says, as an err; frees text. NULL is OK. */
MUST_USE err rocks_err(struct rocks *r, char *text);
u64 rocks_free_bytes(const struct rocks *r);
/* How an open file of RocksDB's is encrypted, if it is, and how many bytes it has beside that. */
MUST_USE err rocks_look_into(const struct rocks *r, int fd, struct crypt_file *out, u64 *bytes);
/* What a process left there when it died is no part of the database under that name, but may be under another one: whoever builds a
 * file there first takes the old names away. */
MUST_USE err rocks_empty_sst_dir(const struct rocks *r);
MUST_USE err rocks_open_database(struct rocks *r); /* as it is to be; r->db */
MUST_USE err rocks_sync_parent(const char *dir); /* its name is durable */

/* rocks_sst.c */
err rocks_ingest(struct kvs *k, const struct kvs_range *ranges, u32 range_count,
                 const struct kvs_row *rows, size_t row_count);
err rocks_stage_new(struct kvs *k, const struct kvs_range *ranges, u32 count,
                    struct kvs_stage **out);
err rocks_stage_add(struct kvs_stage *s, str key, str value);
err rocks_stage_commit(struct kvs_stage *s);
void rocks_stage_abort(struct kvs_stage *s);
/* Instead of commit: its files, whole and durable, are named `prefix`NNN.sst from now on. Frees s, whatever it returns. */
err rocks_stage_keep(struct kvs_stage *s, const char *prefix);
err rocks_ingest_files(struct rocks *r, char *const *files, size_t count, bool moves);

u32 rocks_reseal(struct kvs *k); /* rocks_reseal.c */
MUST_USE err rocks_drop_deleted(struct kvs *k);
MUST_USE err rocks_renew_manifest(struct kvs *k);
#define ROCKS_MANIFEST_BYTES_MAX (16 * MIB) /* beyond it, the next change begins a new one */

/* rocks_reclaim.c */
struct reclaim *rocks_reclaim_new(void);
void rocks_reclaim(struct kvs *k, struct kvs_range range);
void rocks_reclaim_end(struct rocks *r); /* before the database closes */

/* rocks_mend.c */
u64 rocks_table_number(const rocksdb_livefiles_t *live, int i);
struct kvs_range rocks_table_range(const rocksdb_livefiles_t *live, int i); /* the caller frees both ends */

MUST_USE err rocks_scrub(struct kvs *k, u64 after, struct kvs_scrubbed *out); /* rocks_scrub.c */

/* rocks_garbage.c */
void rocks_garbage_init(struct rocks *r); /* before the database opens */
void rocks_garbage_stop(struct rocks *r); /* before it closes */
void rocks_garbage_done(struct rocks *r); /* afterwards */
enum kvs_pass rocks_pass_state(struct kvs *k, bool is_urgent, nanos now);
void rocks_begin_pass(struct kvs *k, nanos now);

/* rocks_manifest.c. The manifest is encrypted with a key that is not there, so nothing here can be told from damage. */
bool manifest_is_locked(const struct rocks *r);
/* Of a closed database, whose manifest ends with a whole record. Those that are live. */
MUST_USE err manifest_strike_off(const struct rocks *r, const struct rocks_table *tables, u32 count);

struct rocks *rocks_stage_engine(const struct kvs_stage *s);
const struct kvs_range *rocks_stage_ranges(const struct kvs_stage *s, u32 *count);

/* rocks_room.c */
void rocks_stage_hurry(struct kvs_stage *s);
