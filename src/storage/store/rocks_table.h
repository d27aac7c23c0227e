/* Operations on table files, which RocksDB's C interface lacks (rocks_table.cc). All block.
 * Each returns NULL, or RocksDB's words for a failure, to be freed with rocksdb_free. */
#pragma once

#include <rocksdb/c.h>
#include <stdbool.h>

#ifdef __cplusplus
extern "C" {
#endif

/* The rows of the file in order, hidden ones included, until `visit` returns false. A row that a
 * later entry of the same file hides is not visited. A walk that reaches the end adds the bytes of
 * those rows' values to *skipped_bytes. */
typedef bool (*rocks_row_fn)(void *context, const char *key, size_t key_len, const char *value,
                             size_t value_len);
char *rocks_table_read(rocksdb_t *db, const char *path, rocks_row_fn visit, void *context,
                       uint64_t *skipped_bytes);
char *rocks_table_verify(rocksdb_t *db, const char *path, size_t read_bytes); /* its checksums */
/* Compacts the file by itself, within its level and on the calling thread. */
char *rocks_table_rewrite(rocksdb_t *db, const char *path, int level);
/* Adds all of the files to the database, or none. The files are moved or copied, and not changed. */
char *rocks_table_ingest(rocksdb_t *db, char *const *paths, size_t count, bool moves);

#ifdef __cplusplus
}
#endif
