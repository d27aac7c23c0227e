/* Writes and reads a gzip-compressed tar archive (ustar) of regular files with short names. */
#pragma once

#include "base/buf.h"

#include <zlib.h>

enum { TAR_BLOCK_BYTES = 512, TAR_NAME_BYTES = 100 };

struct tar_header {
    char name[TAR_NAME_BYTES + 1];
    u64 bytes; /* below 2^33 */
    bool is_file;
};

void tar_header_encode(const struct tar_header *h, u64 unix_seconds, u8 out[TAR_BLOCK_BYTES]);
MUST_USE err tar_header_decode(const u8 block[TAR_BLOCK_BYTES], struct tar_header *out);

struct archive_writer {
    const char *path;
    char temporary[4096];
    int fd;
    gzFile file;
    u64 unix_seconds;
    int failure; /* the first errno */
};

/* False: errno says why. Nothing appears at `path` before archive_finish, and an existing file is
 * never replaced (EEXIST). */
bool archive_create(struct archive_writer *w, const char *path, u64 unix_seconds);
void archive_add(struct archive_writer *w, const char *name, str content);
bool archive_finish(struct archive_writer *w);
void archive_done(struct archive_writer *w); /* removes an unfinished archive */

/* Where the content of the file goes; NULL skips it. */
typedef struct buf *(*archive_select_fn)(void *context, const char *name);
/* Reads to the end, and so verifies the checksum. Returns NULL, or what is wrong. */
const char *archive_read(const char *path, archive_select_fn select, void *context);
