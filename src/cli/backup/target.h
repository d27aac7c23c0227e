/* Where the files of a backup are: in a directory, or below s3://BUCKET/PREFIX. After a false or
 * NULL result, target_problem says why. Several threads may work at once, each with its own files
 * and its own problem. */
#pragma once

#include "base/buf.h"

bool target_is_remote(const char *path);
const char *target_problem(void);

bool target_make_dir(const char *dir);   /* false also if it exists */
bool target_ensure_dir(const char *dir); /* durably; it may exist */
bool target_sync_dir(const char *dir);
bool target_exists(const char *path, bool *out);
void target_remove(const char *path);
void target_empty_dir(const char *dir);
bool target_remove_dir(const char *dir); /* false: files may be left */
/* Appends the names of all files or of all directories in `dir`, each followed by a NUL. Symbolic
 * links count as files. */
enum target_entries { TARGET_FILES, TARGET_DIRS };
bool target_list(const char *dir, enum target_entries entries, struct buf *names);
bool target_remove_in(const char *dir, const char *name);
bool target_remove_first(const char *dir, const char *name); /* durable before later removals */
/* Gives `to` the bytes of `from` without reading them, if that file has this size. */
bool target_share(const char *from, const char *to, u64 bytes);
/* Atomically, and durable with everything else in the directory. */
bool target_put_last(const char *dir, const char *name, str bytes);

/* The same, and safe beside another writer. With `is_taken`, an existing file with other bytes stays,
 * and sets *is_taken. An S3 server without conditional writes replaces the file. */
bool target_put(const char *dir, const char *name, str bytes, bool *is_taken);
/* One version of a remote file, and its conditional replacement: s3_client_get and s3_client_replace. */
bool target_get_version(const char *path, size_t bytes_max, struct buf *out, struct buf *etag);
bool target_replace_version(const char *path, str etag, str bytes, bool *has_changed);
/* Makes a file's bytes readable at the local path `to`, by a symbolic link or a copy. */
bool target_fetch(const char *from, const char *to);

struct target_file;

struct target_file *target_create(const char *path);
/* The file appears only at its commit, and replaces any other. */
struct target_file *target_create_whole(const char *path);
bool target_write(struct target_file *f, str bytes);
bool target_commit(struct target_file *f); /* makes it durable */

struct target_file *target_open(const char *path);
struct target_file *target_open_bytes(str bytes); /* reads a copy of them */
/* Fewer bytes: the file has ended, or target_has_failed. */
size_t target_read(struct target_file *f, void *to, size_t count);
bool target_has_failed(const struct target_file *f);

void target_close(
    struct target_file *f); /* removes a file that was not committed. NULL is accepted */
