/* Tables that are not encrypted by the newest key are written anew, one after another: plain ones, and those of an older key. */
#include "storage/store/rocks_internal.h"

#include "security/crypt/keys.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

enum { PATH_BYTES = 1024, FORCE = 3 /* BottommostLevelCompaction::kForceOptimized */ };

/* In doubt it is: a key that goes too early takes its tables with it. */
static bool is_old(const struct rocks *r, const char *dir, const char *name, u32 newest)
{
    char path[PATH_BYTES];
    struct crypt_file f;
    u64 bytes;

    snprintf(path, sizeof path, "%s/%s", dir, name);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) return errno != ENOENT; /* it has just been compacted away */
    err e = rocks_look_into(r, fd, &f, &bytes);
    close(fd);
    return e || !f.cipher || f.key_id != newest;
}

/* What is written from now on has the newest key, so a look that finds none is the last for this key. */
static void look(struct rocks *r, const rocksdb_livefiles_t *live, u32 newest)
{
    int count = rocksdb_livefiles_count(live);

    r->old = mem_resize_array(r->old, (size_t)count + 1, sizeof *r->old);
    r->old_count = 0;
    for (int i = 0; i < count; i++)
        if (is_old(r, r->dir, rocksdb_livefiles_name(live, i) + 1, newest))
            r->old[r->old_count++] = rocks_table_number(live, i);
    r->looked_for = r->old_count ? 0 : newest;
}

/* NULL: from the first key, or to the last. */
static void compact(struct rocks *r, const char *from, size_t from_len, const char *to,
                    size_t to_len)
{
    rocksdb_compactoptions_t *how = rocksdb_compactoptions_create();

    rocksdb_compactoptions_set_exclusive_manual_compaction(how, 0);
    rocksdb_compactoptions_set_bottommost_level_compaction(how, FORCE);
    rocksdb_compact_range_opt(r->db, how, from, from_len, to, to_len);
    rocksdb_compactoptions_destroy(how);
}

static void rewrite(struct rocks *r, const rocksdb_livefiles_t *live, int i)
{
    size_t from_len, to_len;
    const char *from = rocksdb_livefiles_smallestkey(live, i, &from_len),
               *to = rocksdb_livefiles_largestkey(live, i, &to_len);

    compact(r, from, from_len, to, to_len);
}

u32 rocks_reseal(struct kvs *k)
{
    struct rocks *r = rocks_of(k);

    if (!r->keys) return 0;
    u32 newest = keys_newest(r->keys)->id;
    if (r->looked_for == newest) return 0;
    const rocksdb_livefiles_t *live = rocksdb_livefiles(r->db);
    if (!r->old_count) look(r, live, newest);
    for (bool found = false; r->old_count && !found;
         r->old_count--) /* others went with the ones before them */
        for (int i = 0; i < rocksdb_livefiles_count(live) && !found; i++) {
            found = rocks_table_number(live, i) == r->old[r->old_count - 1];
            if (found) rewrite(r, live, i);
        }
    rocksdb_livefiles_destroy(live);
    return r->looked_for == newest ? 0 : r->old_count + 1; /* and a look whether it is so */
}

/* ---- Purges ---- */

static bool has_snapshot_before(struct rocks *r, u64 sequence)
{
    uint64_t count, oldest;

    if (rocksdb_property_int(r->db, "rocksdb.num-snapshots", &count) ||
        rocksdb_property_int(r->db, "rocksdb.oldest-snapshot-sequence", &oldest))
        return true;
    return count && oldest < sequence;
}

static u64 highest_table(const rocksdb_livefiles_t *live)
{
    u64 highest = 0;

    for (int i = 0; i < rocksdb_livefiles_count(live); i++)
        highest = u64_max(highest, rocks_table_number(live, i));
    return highest;
}

static bool has_table_up_to(struct rocks *r, u64 number)
{
    const rocksdb_livefiles_t *live = rocksdb_livefiles(r->db);
    bool has = false;

    for (int i = 0; i < rocksdb_livefiles_count(live); i++)
        has |= rocks_table_number(live, i) <= number;
    rocksdb_livefiles_destroy(live);
    return has;
}

/* A compaction reports no failure, but after one that succeeded none of the tables is left. */
err rocks_drop_deleted(struct kvs *k)
{
    struct rocks *r = rocks_of(k);

    if (has_snapshot_before(r, rocksdb_get_latest_sequence_number(r->db))) return ERR_WOULD_BLOCK;
    const rocksdb_livefiles_t *live = rocksdb_livefiles(r->db);
    u64 highest = highest_table(live);
    rocksdb_livefiles_destroy(live);
    compact(r, NULL, 0, NULL, 0);
    return has_table_up_to(r, highest) ? ERR_WOULD_BLOCK : OK;
}

static bool has_old_file(const struct rocks *r, const char *dir, const char *prefix, u32 newest)
{
    DIR *d = opendir(dir);
    bool has = !d;

    for (struct dirent *e; !has && (e = readdir(d));)
        has = e->d_name[0] != '.' && str_begins(str_of(e->d_name), str_of(prefix)) &&
              is_old(r, dir, e->d_name, newest);
    if (d) closedir(d);
    return has;
}

/* Two changes of the manifest, which name a key of that length and leave no table behind. No zone
 * begins with the byte ff. */
static err change_manifest(struct rocks *r, size_t key_bytes)
{
    u8 *key = mem_zalloc(key_bytes);

    key[0] = 0xff;
    err e = r->base.ops->ingest(
        &r->base, NULL, 0, &(struct kvs_row){.key = str_from(key, key_bytes), .is_delete = true},
        1);
    mem_free(key);
    if (!e) compact(r, "\xff", 1, NULL, 0);
    return e;
}

/* RocksDB has no call for this, but it replaces a manifest that is too long. A table that was begun
 * before the new key, and joins after rocks_reseal has looked, is found here too. */
err rocks_renew_manifest(struct kvs *k)
{
    struct rocks *r = rocks_of(k);
    u32 newest = keys_newest(r->keys)->id;

    if (has_old_file(r, r->sst_dir, "", newest)) return ERR_WOULD_BLOCK;
    r->looked_for = 0;
    if (rocks_reseal(k)) return ERR_WOULD_BLOCK;
    if (!has_old_file(r, r->dir, "MANIFEST-", newest)) return OK;
    err e = change_manifest(r, ROCKS_MANIFEST_BYTES_MAX / 2);
    if (!e) e = change_manifest(r, 1);
    return e ? e : ERR_WOULD_BLOCK;
}
