/* RocksDB (7.8 or 9.10) behind kvs.h, through its C API: opening and reading. rocks_sst.c writes.
 *
 * The memtable and the write-ahead log stay empty: every change is an ingest of sorted files, which
 * is atomic and durable by the manifest's one record. The database is the default column family of
 * `dir`; files on their way in are built in `dir`.sst, which is emptied at every open. */
#include "storage/store/rocks_mend.h"
#include "storage/store/rocks_room.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

struct kvs_snapshot {
    const rocksdb_snapshot_t *pin;
    rocksdb_readoptions_t *read;
};

struct kvs_iter {
    struct rocks *rocks;
    rocksdb_readoptions_t *read;
    rocksdb_iterator_t *it;
    struct buf end; /* RocksDB borrows it */
};

/* ---- errors ---- */

/* Who may not open a file, or no more of them, does not know what is in it. Taken for damage, rows would be given up, and by all nodes
 * alike whose files somebody copied back as another user. */
static bool is_refusal(const char *text)
{
    return strstr(text, "Permission denied") || strstr(text, "not permitted") || strstr(text, "Too many open files") ||
           strstr(text, "Cannot allocate memory");
}

/* The C API gives text only. RocksDB 7.8 writes statuses as "IO error: No space left on device:
 * ...", "Corruption: ...". */
static err text_err(const char *text)
{
    if (strstr(text, "No space left") || strstr(text, "NoSpace") || strstr(text, "quota exceeded")) return ERR_NO_SPACE;
    if (strstr(text, "lock hold by") || strstr(text, "While lock file")) return ERR_LOCKED;
    if (strstr(text, ROCKS_LOCKED)) return ERR_WRONG_KEY;
    if (is_refusal(text)) return ERR_DENIED;
    if (strncmp(text, "Corruption", 10) == 0) return ERR_CORRUPT;
    return ERR_IO;
}

err rocks_err(struct rocks *r, char *text)
{
    if (LIKELY(!text)) return OK;
    err e = text_err(text);
    if (e == ERR_CORRUPT || e == ERR_IO) mend_note(r, text);
    r->was_refused |= e == ERR_DENIED;
    if (r->failures++ == 0) {
        snprintf(r->problem, sizeof r->problem, "%s", text);
        r->problem_is_set = true;
    }
    rocksdb_free(text);
    return e;
}

static const char *rocks_problem(struct kvs *k)
{
    struct rocks *r = rocks_of(k);
    return r->problem_is_set ? r->problem : "";
}

/* On the file system of the database; plenty if nobody knows: the write itself will tell. */
u64 rocks_free_bytes(const struct rocks *r)
{
    struct statvfs v;
    return statvfs(r->sst_dir, &v) ? UINT64_MAX : (u64)v.f_bavail * v.f_frsize;
}

err rocks_look_into(const struct rocks *r, int fd, struct crypt_file *out, u64 *bytes)
{
    u8 start[CRYPT_FILE_HEADER];
    struct stat st;
    ssize_t got = pread(fd, start, sizeof start, 0);

    if (got < 0 || fstat(fd, &st)) return err_from_errno(errno);
    enum crypt_file_kind kind = crypt_file_of(r->keys, start, (size_t)got, out);
    if (kind == CRYPT_FILE_LOCKED) return ERR_WRONG_KEY;
    if (kind == CRYPT_FILE_BROKEN) return ERR_CORRUPT;
    *bytes = (u64)st.st_size - crypt_file_offset(out);
    return OK;
}

/* ---- options ---- */

enum { OPEN_FILES_MAX = 256 };
enum { INFO_LOG_HEADERS = 5 };         /* InfoLogLevel::HEADER_LEVEL */

/* Compactions and the log share the disk. Without this a compaction keeps it busy for 10 to 100 ms at a time: by what the kernel has
 * of a file when it is synced, and by space that was reserved for a file and goes back (a discard). */
static rocksdb_options_t *be_gentle(rocksdb_options_t *o, const struct rocks_cipher *cipher)
{
    char texts[192], env[64] = "";
    rocksdb_options_set_bytes_per_sync(o, ROCKS_PIECE_BYTES);
    rocksdb_options_compaction_readahead_size(o, ROCKS_PIECE_BYTES);

    char *text = NULL;
    rocksdb_options_t *gentle = rocksdb_options_create();
    if (cipher) rocks_cipher_option(cipher, env, sizeof env);
    /* The kernel reads ahead without an access hint, too. RocksDB 9 gives none, and ignores that option. */
    snprintf(texts, sizeof texts, "strict_bytes_per_sync=true;allow_fallocate=false;access_hint_on_compaction_start=NONE;%s", env);
    rocksdb_get_options_from_string(o, texts, gentle, &text);
    if (text) panic("RocksDB refuses its options: %s", text);
    rocksdb_options_destroy(o);
    return gentle;
}

static rocksdb_options_t *make_options(const struct kvs_rocks_options *options,
                                       rocksdb_cache_t *cache, const struct rocks_cipher *cipher, u64 file_bytes)
{
    rocksdb_block_based_table_options_t *table = rocksdb_block_based_options_create();
    rocksdb_block_based_options_set_block_cache(table, cache);
    rocksdb_block_based_options_set_block_size(table, 4 * KIB);
    rocksdb_block_based_options_set_format_version(table, 5);
    rocksdb_block_based_options_set_filter_policy(table,
                                                  rocksdb_filterpolicy_create_bloom_full(10));
    /* Indexes and filters count against the cache, in small partitions, so that memory is bounded
     * however large the data is. */
    rocksdb_block_based_options_set_cache_index_and_filter_blocks(table, 1);
    rocksdb_block_based_options_set_cache_index_and_filter_blocks_with_high_priority(table, 1);
    rocksdb_block_based_options_set_pin_top_level_index_and_filter(table, 1);
    rocksdb_block_based_options_set_index_type(
        table, rocksdb_block_based_table_index_type_two_level_index_search);
    rocksdb_block_based_options_set_partition_filters(table, 1);
    rocksdb_block_based_options_set_metadata_block_size(table, 4 * KIB);

    rocksdb_options_t *o = rocksdb_options_create();
    rocksdb_options_set_block_based_table_factory(o, table);
    rocksdb_block_based_options_destroy(table);
    rocksdb_options_set_create_if_missing(o, 1);
    rocksdb_options_set_paranoid_checks(o, 1);
    rocksdb_options_set_compression(o, rocksdb_no_compression); /* CPU is scarcer than disk */
    rocksdb_options_set_compaction_style(o, rocksdb_level_compaction);
    rocksdb_options_set_level_compaction_dynamic_level_bytes(o, 1);
    /* A checkpoint in hash order overlaps all files, so level 0 is merged with all of the next level.
     * With RocksDB's 4 files and 256 MiB, a bulk load writes about a third more. */
    rocksdb_options_set_level0_file_num_compaction_trigger(o, 6);
    rocksdb_options_set_max_bytes_for_level_base(o, 8 * file_bytes);
    rocksdb_options_set_target_file_size_base(o, file_bytes);
    rocksdb_options_set_max_compaction_bytes(o, KVS_COMPACTION_FILES * file_bytes);
    rocksdb_options_set_max_open_files(o, OPEN_FILES_MAX);
    rocksdb_options_set_max_background_jobs(o, (int)options->threads);
    rocksdb_options_set_max_file_opening_threads(o, 1);
    rocksdb_options_set_write_buffer_size(o, 256 * KIB); /* never filled */
    rocksdb_options_set_max_manifest_file_size(o, ROCKS_MANIFEST_BYTES_MAX);
    /* Headers at open, nothing later: Debian builds RocksDB with its assertions, and one of them
     * stops the process at the second line logged on a full disk. Errors reach us as text. */
    rocksdb_options_set_info_log_level(o, INFO_LOG_HEADERS);
    rocksdb_options_set_keep_log_file_num(o, 2);
    rocksdb_options_set_stats_dump_period_sec(o, 0);
    rocksdb_options_set_stats_persist_period_sec(o, 0);
    return be_gentle(o, cipher);
}

/* ---- reads ---- */

static err get_row(struct rocks *r, const rocksdb_readoptions_t *read, str key, struct buf *out, bool *found)
{
    char *text = NULL;
    rocksdb_pinnableslice_t *p = rocksdb_get_pinned(r->db, read, (const char *)key.at, key.len, &text);
    *found = false;
    if (text) return rocks_err(r, text);
    if (!p) return OK;
    size_t bytes;
    const char *value = rocksdb_pinnableslice_value(p, &bytes);
    buf_append(out, value, bytes);
    rocksdb_pinnableslice_destroy(p);
    *found = true;
    return OK;
}

static err rocks_get(struct kvs *k, str key, struct buf *out, bool *found)
{
    return get_row(rocks_of(k), rocks_of(k)->read, key, out, found);
}

/* Where RocksDB would need the disk, it reports either an error or an empty value. A real error is left to the next get. */
static err rocks_get_cached(struct kvs *k, str key, struct buf *out, bool *found)
{
    struct rocks *r = rocks_of(k);
    char *text = NULL;
    size_t bytes = 0;
    rocksdb_pinnableslice_t *p = rocksdb_get_pinned(r->db, r->read_cached, (const char *)key.at, key.len, &text);
    const char *value = p ? rocksdb_pinnableslice_value(p, &bytes) : NULL;
    bool is_known = !text && (!p || bytes);

    *found = is_known && p;
    if (*found) buf_append(out, value, bytes);
    if (p) rocksdb_pinnableslice_destroy(p);
    rocksdb_free(text);
    return is_known ? OK : ERR_WOULD_BLOCK;
}

static bool rocks_is_cached(struct kvs *k, struct kvs_range range, u32 rows)
{
    rocksdb_readoptions_t *read = rocksdb_readoptions_create();
    char *text = NULL;

    rocksdb_readoptions_set_read_tier(read, 1); /* kBlockCacheTier */
    rocksdb_readoptions_set_max_skippable_internal_keys(read, 32);
    rocksdb_readoptions_set_ignore_range_deletions(read, true);
    rocksdb_readoptions_set_iterate_upper_bound(read, (const char *)range.upper.at, range.upper.len);
    rocksdb_iterator_t *it = rocksdb_create_iterator(rocks_of(k)->db, read);
    rocksdb_iter_seek(it, (const char *)range.lower.at, range.lower.len);
    for (; rows && rocksdb_iter_valid(it); rows--) rocksdb_iter_next(it);
    rocksdb_iter_get_error(it, &text);
    bool is_cached = !text;
    rocksdb_free(text);
    rocksdb_iter_destroy(it);
    rocksdb_readoptions_destroy(read);
    return is_cached;
}

static err rocks_snapshot_get(struct kvs *k, struct kvs_snapshot *s, str key, struct buf *out, bool *found)
{
    return get_row(rocks_of(k), s->read, key, out, found);
}

static struct kvs_snapshot *rocks_snapshot_new(struct kvs *k)
{
    struct rocks *r = rocks_of(k);
    struct kvs_snapshot *s = mem_zalloc(sizeof *s);
    r->snapshots++; /* before it is one */
    s->pin = rocksdb_create_snapshot(r->db);
    s->read = rocksdb_readoptions_create();
    rocksdb_readoptions_set_snapshot(s->read, s->pin);
    rocksdb_readoptions_set_fill_cache(s->read, 0); /* who reads as of a snapshot reads everything, once */
    r->open++;
    return s;
}

static void rocks_snapshot_free(struct kvs *k, struct kvs_snapshot *s)
{
    if (!s) return;
    struct rocks *r = rocks_of(k);
    rocksdb_readoptions_destroy(s->read);
    rocksdb_release_snapshot(r->db, s->pin);
    mem_free(s);
    r->snapshots--;
    r->open--;
}

static struct kvs_iter *rocks_iter_new(struct kvs *k, struct kvs_snapshot *s, enum kvs_view view, str end)
{
    struct rocks *r = rocks_of(k);
    struct kvs_iter *i = mem_zalloc(sizeof *i);
    i->rocks = r;
    buf_append_str(&i->end, end);
    i->read = rocksdb_readoptions_create();
    rocksdb_readoptions_set_iterate_upper_bound(i->read, (const char *)buf_bytes(&i->end), end.len);
    rocksdb_readoptions_set_ignore_range_deletions(i->read, view == KVS_ALL);
    if (s) {
        rocksdb_readoptions_set_snapshot(i->read, s->pin);
        rocksdb_readoptions_set_fill_cache(i->read, 0); /* it reads everything, once */
    }
    i->it = rocksdb_create_iterator(r->db, i->read);
    r->open++;
    return i;
}

/* Which files there are: each ingest and each compaction is a new one. */
static u64 rocks_version(struct kvs *k)
{
    uint64_t version = 0;
    int failed = rocksdb_property_int(rocks_of(k)->db, "rocksdb.current-super-version-number", &version);
    assert(!failed);
    return version;
}

static void rocks_iter_seek(struct kvs_iter *i, str key)
{
    rocksdb_iter_seek(i->it, (const char *)key.at, key.len);
}

static bool rocks_iter_valid(const struct kvs_iter *i) { return rocksdb_iter_valid(i->it); }
static void rocks_iter_next(struct kvs_iter *i) { rocksdb_iter_next(i->it); }

static str rocks_iter_key(const struct kvs_iter *i)
{
    size_t bytes;
    const char *key = rocksdb_iter_key(i->it, &bytes);
    return str_from(key, bytes);
}

static str rocks_iter_value(const struct kvs_iter *i)
{
    size_t bytes;
    const char *value = rocksdb_iter_value(i->it, &bytes);
    return str_from(value, bytes);
}

static err rocks_iter_error(const struct kvs_iter *i)
{
    char *text = NULL;
    rocksdb_iter_get_error(i->it, &text);
    return rocks_err(i->rocks, text);
}

static void rocks_iter_free(struct kvs_iter *i)
{
    if (!i) return;
    rocksdb_iter_destroy(i->it);
    rocksdb_readoptions_destroy(i->read);
    buf_done(&i->end);
    i->rocks->open--;
    mem_free(i);
}

static u64 rocks_bytes_on_disk(struct kvs *k)
{
    uint64_t bytes = 0;
    int failed = rocksdb_property_int(rocks_of(k)->db, "rocksdb.total-sst-files-size", &bytes);
    return failed ? 0 : bytes;
}

static u64 rocks_range_bytes(struct kvs *k, struct kvs_range range)
{
    const char *lower = (const char *)range.lower.at, *upper = (const char *)range.upper.at;
    char *problem = NULL;
    uint64_t bytes = 0;

    rocksdb_approximate_sizes(rocks_of(k)->db, 1, &lower, &range.lower.len, &upper, &range.upper.len,
                              &bytes, &problem);
    rocksdb_free(problem); /* reads and compactions report a damaged file */
    return bytes;
}

/* ---- open and close ---- */

static void rocks_close(struct kvs *k)
{
    struct rocks *r = rocks_of(k);
    rocks_garbage_stop(r);
    rocks_reclaim_end(r);
    mend_free(r);
    assert(r->open == 0); /* RocksDB would abort, or worse, not */
    if (r->db) rocksdb_close(r->db);
    if (r->nothing) rocksdb_env_destroy(r->nothing);
    sweep_end(r->sweep);
    rocksdb_envoptions_destroy(r->file_options);
    rocksdb_readoptions_destroy(r->read);
    rocksdb_readoptions_destroy(r->read_cached);
    rocksdb_options_destroy(r->options);
    rocks_garbage_done(r);
    rocks_cipher_free(r->cipher);
    rocksdb_cache_destroy(r->cache);
    mem_free(r->old);
    mem_free(r->dir);
    mem_free(r->sst_dir);
    mem_free(r);
}

static const struct kvs_loss *rocks_loss(struct kvs *k) { return mend_loss(rocks_of(k)); }

static err rocks_mend(struct kvs *k)
{
    assert(rocks_of(k)->open <= 1); /* the stage of what was read out */
    return mend_carry_out(rocks_of(k));
}

static err rocks_forget_loss(struct kvs *k) { return mend_forget(rocks_of(k)); }

static const struct kvs_ops rocks_ops = {
    .get = rocks_get,
    .get_cached = rocks_get_cached,
    .is_cached = rocks_is_cached,
    .snapshot_new = rocks_snapshot_new,
    .snapshot_free = rocks_snapshot_free,
    .snapshot_get = rocks_snapshot_get,
    .iter_new = rocks_iter_new,
    .version = rocks_version,
    .iter_seek = rocks_iter_seek,
    .iter_valid = rocks_iter_valid,
    .iter_next = rocks_iter_next,
    .iter_key = rocks_iter_key,
    .iter_value = rocks_iter_value,
    .iter_error = rocks_iter_error,
    .iter_free = rocks_iter_free,
    .ingest = rocks_ingest,
    .stage_new = rocks_stage_new,
    .stage_add = rocks_stage_add,
    .stage_hurry = rocks_stage_hurry,
    .stage_commit = rocks_stage_commit,
    .stage_abort = rocks_stage_abort,
    .loss = rocks_loss,
    .mend = rocks_mend,
    .forget_loss = rocks_forget_loss,
    .reseal = rocks_reseal,
    .drop_deleted = rocks_drop_deleted,
    .renew_manifest = rocks_renew_manifest,
    .reclaim = rocks_reclaim,
    .pass_state = rocks_pass_state,
    .begin_pass = rocks_begin_pass,
    .scrub = rocks_scrub,
    .bytes_on_disk = rocks_bytes_on_disk,
    .range_bytes = rocks_range_bytes,
    .problem = rocks_problem,
    .close = rocks_close,
};

err rocks_empty_sst_dir(const struct rocks *r)
{
    DIR *d = opendir(r->sst_dir);
    if (!d) return err_from_errno(errno);
    struct dirent *entry;
    err e = OK;
    while (!e && (entry = readdir(d)))
        if (entry->d_name[0] != '.' && unlinkat(dirfd(d), entry->d_name, 0))
            e = err_from_errno(errno);
    closedir(d);
    return e;
}

/* The names `dir` and `dir`.sst themselves: RocksDB syncs what is in its directory only. */
err rocks_sync_parent(const char *dir)
{
    const char *slash = strrchr(dir, '/');
    size_t length = slash ? (size_t)(slash - dir) : 0;
    char *parent = length ? mem_copy_of(dir, length + 1) : mem_strdup(slash ? "/" : ".");
    if (length) parent[length] = 0;
    int fd = open(parent, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    mem_free(parent);
    if (fd < 0) return err_from_errno(errno);
    err e = fsync(fd) ? err_from_errno(errno) : OK;
    close(fd);
    return e;
}

/* RocksDB numbers the first file of an empty database 0, and before its pull request 13155 a compaction under a
 * snapshot numbered 0 dropped every row numbered so: a whole partition. Two deletions of a row that nobody has
 * make the number 1, for good, before anybody can take a snapshot. */
static err leave_number_zero(struct rocks *r)
{
    struct kvs_row nothing = {.key = STR("\0"), .is_delete = true};
    err e = OK;

    for (u32 i = 0; i < 2 && !e && rocksdb_get_latest_sequence_number(r->db) == 0; i++)
        e = rocks_ingest(&r->base, NULL, 0, &nothing, 1);
    assert(e || rocksdb_get_latest_sequence_number(r->db) > 0);
    return e;
}

err rocks_open_database(struct rocks *r)
{
    char *text = NULL;

    r->db = rocksdb_open(r->options, r->dir, &text);
    if (text && room_take_back(r, text)) {
        rocksdb_free(text);
        text = NULL;
        r->db = rocksdb_open(r->options, r->dir, &text);
    }
    err e = rocks_err(r, text);
    if (!e) room_note_manifest(r);
    if (!e) e = rocks_empty_sst_dir(r); /* now that the lock of dir is ours */
    if (!e) e = rocks_sync_parent(r->dir);
    if (!e) e = leave_number_zero(r);
    if (!e) r->sweep = sweep_begin(r->dir, r->deleted_files_max);
    return e;
}

/* RocksDB would take a directory without CURRENT for a new one, and delete what is in it. */
static bool lacks_beginning(const struct rocks *r)
{
    struct buf path = {0};
    bool has_files = false;

    buf_printf(&path, "%s/CURRENT", r->dir);
    buf_append_u8(&path, 0);
    bool has_current = access((const char *)buf_bytes(&path), F_OK) == 0;
    buf_done(&path);
    DIR *d = has_current ? NULL : opendir(r->dir);
    for (struct dirent *e; d && (e = readdir(d));) has_files |= strstr(e->d_name, ".sst") || strstr(e->d_name, "MANIFEST");
    if (d) closedir(d);
    return has_files;
}

static err open_rocks(struct rocks *r)
{
    if (mkdir(r->sst_dir, 0700) && errno != EEXIST) return err_from_errno(errno);
    if (!room_to_open(r)) return ERR_NO_SPACE;
    if (manifest_is_locked(r)) return ERR_WRONG_KEY;
    err e = mend_is_due(r) || lacks_beginning(r) ? ERR_CORRUPT : rocks_open_database(r);
    if (e != ERR_CORRUPT && e != ERR_IO) return e;
    if (r->db) return e; /* it is no table that fails */
    e = mend_examine(r);
    if (e || mend_loss(r)) return e;
    e = mend_carry_out(r); /* all of it could be read in the end */
    return e ? e : mend_forget(r);
}

err kvs_rocks_open(const char *dir, const struct kvs_rocks_options *options, struct kvs **out,
                   char *problem, size_t problem_size)
{
    struct rocks *r = mem_zalloc(sizeof *r);
    r->base.ops = &rocks_ops;
    r->reclaim = rocks_reclaim_new();
    r->cache = rocksdb_cache_create_lru(options->block_cache_bytes);
    r->keys = options->keys;
    if (r->keys) r->cipher = rocks_cipher_new(r->keys);
    r->file_bytes = kvs_file_bytes(options->disk_bytes ? options->disk_bytes : UINT64_MAX);
    r->options = make_options(options, r->cache, r->cipher, r->file_bytes);
    rocks_garbage_init(r);
    r->read = rocksdb_readoptions_create();
    r->read_cached = rocksdb_readoptions_create();
    rocksdb_readoptions_set_read_tier(r->read_cached, 1); /* kBlockCacheTier */
    r->file_options = rocksdb_envoptions_create();
    r->deleted_files_max = options->deleted_files_max;
    r->dir = mem_strdup(dir);
    struct buf sst_dir = {0};
    buf_printf(&sst_dir, "%s.sst", dir);
    buf_append_u8(&sst_dir, 0);
    r->sst_dir = mem_copy_of(buf_bytes(&sst_dir), sst_dir.len);
    buf_done(&sst_dir);

    err e = open_rocks(r);
    if (e) {
        snprintf(problem, problem_size, "cannot open the store in %s: %s", dir, r->problem_is_set ? r->problem : err_text(e));
        rocks_close(&r->base);
        return e;
    }
    *out = &r->base;
    return OK;
}
