#include "cli/sql/spool.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <unistd.h>

static const char *directory(void)
{
    const char *named = getenv("TMPDIR");

    return named && named[0] ? named : "/tmp";
}

static bool fail_file(struct problem *error)
{
    return problem_set_code(
        error, "FAILED",
        "cannot keep the result in a file in %s: %s; choose a directory with TMPDIR", directory(),
        strerror(errno));
}

static bool write_file(struct sql_spool *s, str bytes)
{
    return !bytes.len || fwrite(bytes.at, 1, bytes.len, s->file) == bytes.len;
}

static bool move_to_file(struct sql_spool *s)
{
    char path[PATH_MAX];

    snprintf(path, sizeof path, "%s/quorate-sql-XXXXXX", directory());
    int fd = mkostemp(path, O_CLOEXEC);
    if (fd < 0) return false;
    s->file = unlink(path) == 0 ? fdopen(fd, "w+") : NULL;
    if (!s->file) close(fd);
    bool ok = s->file && write_file(s, buf_str(&s->memory));
    buf_done(&s->memory);
    return ok;
}

bool sql_spool_write(struct sql_spool *s, str bytes, struct problem *error)
{
    assert(!s->bytes_read);
    s->bytes += bytes.len;
    if (s->bytes_max && s->bytes > s->bytes_max)
        return problem_set_code(error, "TOOBIG", "the result has more than %lu bytes; use LIMIT",
                                s->bytes_max);
    if (s->bytes <= SQL_SPOOL_MEMORY_BYTES) {
        buf_append_str(&s->memory, bytes);
        return true;
    }
    return ((s->file || move_to_file(s)) && write_file(s, bytes)) || fail_file(error);
}

bool sql_spool_seal(struct sql_spool *s, struct problem *error)
{
    return !s->file || (fflush(s->file) == 0 && fseek(s->file, 0, SEEK_SET) == 0) ||
           fail_file(error);
}

bool sql_spool_read(struct sql_spool *s, size_t bytes, struct buf *out, struct problem *error)
{
    bytes = u64_min(bytes, sql_spool_unread(s));
    buf_clear(out);
    if (!bytes) return true;
    u8 *to = buf_reserve(out, bytes);
    if (!s->file)
        mem_copy(to, buf_bytes(&s->memory) + s->bytes_read, bytes);
    else if (fread(to, 1, bytes, s->file) != bytes)
        return fail_file(error);
    buf_extend(out, bytes);
    s->bytes_read += bytes;
    return true;
}

void sql_spool_done(struct sql_spool *s)
{
    if (s->file) fclose(s->file);
    buf_done(&s->memory);
    *s = (struct sql_spool){0};
}
