/* See import_replica.h. The protocol: REPLCONF, PSYNC, then the snapshot, of a known length or with a mark of 40 bytes at its end, then
 * writes, of which the replica says each second how many bytes it has. */
#include "cli/import/import_replica.h"

#include "cli/client/dial.h"
#include "cli/common/put_file.h"
#include "runtime/env/env_real.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdarg.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

enum {
    DIAL_MS = 3000,
    SILENCE_MS = 60000, /* a master says something each 10 s */
    SNAPSHOT_SILENCE_MS = 600000,
    READ_BYTES = 1 << 20,
    MARK_BYTES = 40,
    SNAPSHOT_TRIES = 3, /* each one makes the source fork */
};
#define ACK_EVERY      NANOS_SEC
#define VALKEY_VERSION "9.1.0" /* the latest whose snapshots kv/redis/rdb_file.c reads */

struct link {
    struct import_feed *f;
    struct import_replica *shared;
    struct line line;
    struct buf in;
    nanos told_at;
};

void replica_file(const struct import_feed *f, const char *name, char out[IMPORT_PATH_MAX + 32])
{
    snprintf(out, IMPORT_PATH_MAX + 32, "%s/%s", f->dir, name);
}

static bool fail(struct link *l, const char *format, ...) PRINTF_LIKE(2, 3);
static bool fail(struct link *l, const char *format, ...)
{
    va_list args;

    va_start(args, format);
    vsnprintf(l->shared->problem, sizeof l->shared->problem, format, args);
    va_end(args);
    return false;
}

/* ---- bytes ---- */

static bool send_all(struct link *l, const struct buf *out)
{
    for (size_t at = 0; at < out->len;) {
        ssize_t sent = line_ready(&l->line, POLLOUT, DIAL_MS)
                           ? line_send(&l->line, buf_bytes(out) + at, out->len - at)
                           : -1;
        if (sent <= 0) return fail(l, "the connection to the source was lost");
        at += (size_t)sent;
    }
    return true;
}

static bool send_words(struct link *l, const str *words, u32 count)
{
    struct buf out = {0};

    loader_words(&out, words, count);
    bool ok = send_all(l, &out);
    buf_done(&out);
    return ok;
}

static bool read_some(struct link *l, u32 silence_ms)
{
    if (!line_ready(&l->line, POLLIN, silence_ms)) return fail(l, "the source stopped responding");
    ssize_t got = line_receive(&l->line, buf_reserve(&l->in, READ_BYTES), READ_BYTES);
    if (got <= 0)
        return (got < 0 && errno == EAGAIN) || fail(l, "the source has closed the connection");
    buf_extend(&l->in, (size_t)got);
    atomic_store(&l->shared->heard_us, env_real_wall_us());
    return true;
}

/* Without its end; empty lines say only that the source still lives. Borrowed until the next read. */
static bool read_line(struct link *l, u32 silence_ms, char *out, size_t size)
{
    for (;;) {
        while (l->in.len && (buf_bytes(&l->in)[0] == '\n' || buf_bytes(&l->in)[0] == '\r'))
            buf_consume(&l->in, 1);
        const u8 *end = l->in.len ? memchr(buf_bytes(&l->in), '\n', l->in.len) : NULL;
        if (end) {
            size_t len = (size_t)(end - buf_bytes(&l->in));
            snprintf(out, size, "%.*s", (int)(len && end[-1] == '\r' ? len - 1 : len),
                     (const char *)buf_bytes(&l->in));
            buf_consume(&l->in, len + 1);
            return true;
        }
        if (!read_some(l, silence_ms)) return false;
    }
}

static bool ask(struct link *l, const str *words, u32 count, char *reply, size_t size)
{
    return send_words(l, words, count) && read_line(l, SNAPSHOT_SILENCE_MS, reply, size);
}

/* ---- files ---- */

static bool write_input(struct link *l, int fd, size_t count)
{
    return write_whole(fd, str_from(buf_bytes(&l->in), count)) ||
           fail(l, "cannot write into %s: %s", l->f->dir, strerror(errno));
}

/* The snapshot's end is known by its length, or by a mark. */
static bool take_bytes(struct link *l, int fd, u64 all, const char *mark)
{
    struct import_replica *s = l->shared;
    u64 taken = 0;

    while (mark[0] || taken < all) {
        size_t have = mark[0] ? l->in.len : size_min(l->in.len, all - taken);
        const u8 *end = mark[0] && have >= MARK_BYTES
                            ? memmem(buf_bytes(&l->in), have, mark, MARK_BYTES)
                            : NULL;
        if (end)
            have = (size_t)(end - buf_bytes(&l->in));
        else if (mark[0])
            have -= size_min(have, MARK_BYTES - 1); /* it may begin there */
        if (!write_input(l, fd, have)) return false;
        buf_consume(&l->in, have);
        taken += have;
        atomic_store(&s->snapshot_bytes, taken);
        if (end) {
            buf_consume(&l->in, MARK_BYTES);
            return true;
        }
        if ((mark[0] || taken < all) && !read_some(l, SNAPSHOT_SILENCE_MS)) return false;
    }
    return true;
}

static bool take_snapshot(struct link *l)
{
    char line[128], part[IMPORT_PATH_MAX + 32], path[IMPORT_PATH_MAX + 32],
        mark[MARK_BYTES + 1] = "";

    if (!read_line(l, SNAPSHOT_SILENCE_MS, line, sizeof line)) return false;
    if (line[0] != '$') return fail(l, "the source sent no snapshot: %s", line);
    if (!strncmp(line, "$EOF:", 5) && strlen(line) == 5 + MARK_BYTES)
        memcpy(mark, line + 5, MARK_BYTES);
    u64 all = mark[0] ? 0 : strtoull(line + 1, NULL, 10);
    atomic_store(&l->shared->snapshot_all, all);
    replica_file(l->f, "snapshot.part", part);
    replica_file(l->f, "snapshot.rdb", path);
    int fd = open(part, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    if (fd < 0) return fail(l, "cannot write %s: %s", part, strerror(errno));
    bool ok = take_bytes(l, fd, all, mark);
    ok = ok && fsync(fd) == 0;
    close(fd);
    return ok && (put_file(part, path) || fail(l, "cannot write %s: %s", path, strerror(errno)));
}

/* ---- writes ---- */

static bool tell_how_far(struct link *l)
{
    char number[24];
    u64 offset = l->shared->offset + atomic_load(&l->shared->end);
    int len = snprintf(number, sizeof number, "%lu", offset);

    l->told_at = env_real_mono();
    return send_words(l, (str[]){STR("REPLCONF"), STR("ACK"), str_from(number, (size_t)len)}, 3);
}

static bool follow(struct link *l)
{
    char path[IMPORT_PATH_MAX + 32];
    nanos heard = env_real_mono();

    replica_file(l->f, "writes", path);
    int fd = open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
    /* What a full disk took a part of comes again as a whole. */
    bool ok = (fd >= 0 && ftruncate(fd, (off_t)atomic_load(&l->shared->end)) == 0) ||
              fail(l, "cannot write %s: %s", path, strerror(errno));
    ok = ok && tell_how_far(l);
    atomic_store(&l->shared->phase, REPLICA_FOLLOWS);
    while (ok) {
        if (l->in.len) {
            ok = write_input(l, fd, l->in.len);
            if (ok) atomic_fetch_add(&l->shared->end, l->in.len);
            buf_clear(&l->in);
            heard = env_real_mono();
        }
        if (ok && l->told_at + ACK_EVERY <= env_real_mono()) ok = tell_how_far(l);
        if (!ok) break;
        if (line_ready(&l->line, POLLIN, 200))
            ok = read_some(l, 0);
        else if (heard + SILENCE_MS * NANOS_MS < env_real_mono())
            ok = fail(l, "the source stopped responding");
    }
    if (fd >= 0) close(fd);
    return ok;
}

/* ---- a connection ---- */

static bool shake_hands(struct link *l)
{
    const struct import_source *s = &l->f->source;
    char reply[256];
    str auth[] = {STR("AUTH"), str_of(s->user), str_of(s->password)};
    str capa[] = {STR("REPLCONF"), STR("capa"), STR("eof"), STR("capa"), STR("psync2")};

    if (s->user[0] && !ask(l, auth, 3, reply, sizeof reply)) return false;
    if (!s->user[0] && s->password[0] && !ask(l, (str[]){auth[0], auth[2]}, 2, reply, sizeof reply))
        return false;
    if (s->password[0] && reply[0] != '+') return fail(l, "%s", reply);
    /* An old server refuses capa, and gives a length. Redis refuses the version; Valkey 9 needs it
     * before it sends hashes with field deadlines. */
    if (!ask(l, capa, ARRAY_LEN(capa), reply, sizeof reply)) return false;
    if (import_is_denied(str_of(reply))) { /* PSYNC would work until the first REPLCONF ACK */
        fail(l, "%s", reply);
        atomic_store(&l->shared->phase, REPLICA_REFUSED);
        return false;
    }
    return ask(l, (str[]){STR("REPLCONF"), STR("version"), STR(VALKEY_VERSION)}, 3, reply,
               sizeof reply);
}

/* False: the connection is over; the phase says whether another one helps. */
static bool synchronize(struct link *l)
{
    struct import_replica *s = l->shared;
    char reply[256], number[24];
    bool goes_on = s->replid[0];
    int len = snprintf(number, sizeof number, "%lu", s->offset + atomic_load(&s->end) + 1);
    str psync[] = {STR("PSYNC"), goes_on ? str_of(s->replid) : STR("?"),
                   goes_on ? str_from(number, (size_t)len) : STR("-1")};
    u64 offset;

    if (!ask(l, psync, ARRAY_LEN(psync), reply, sizeof reply)) return false;
    if (!strncmp(reply, "+CONTINUE", 9)) {
        if (strlen(reply) >= 10 + 40) snprintf(s->replid, sizeof s->replid, "%.40s", reply + 10);
        return follow(l);
    }
    if (sscanf(reply, "+FULLRESYNC %40s %lu", s->replid, &offset) == 2) {
        if (goes_on) {
            atomic_store(&s->phase, REPLICA_ANEW);
            return false;
        }
        char writes[IMPORT_PATH_MAX + 32];
        replica_file(l->f, "writes", writes);
        unlink(writes); /* of an earlier try */
        atomic_store(&s->end, 0);
        s->offset = offset;
        atomic_store(&s->phase, REPLICA_TAKES_SNAPSHOT);
        if (!take_snapshot(l)) {
            s->replid[0] = 0;
            if (++s->failed_snapshots == SNAPSHOT_TRIES) atomic_store(&s->phase, REPLICA_FAILED);
            return false;
        }
        return follow(l);
    }
    fail(l, "%s", reply);
    if (!resp_is_transient(str_of(reply), LOADER_RETRIES) && strncmp(reply, "-NOMASTERLINK", 13))
        atomic_store(&s->phase, REPLICA_REFUSED);
    return false;
}

static void run(struct import_feed *f)
{
    struct import_replica *s = f->replica;

    while (atomic_load(&s->phase) < REPLICA_REFUSED) {
        struct link l = {.f = f, .shared = s};
        if (line_dial(&l.line, &f->source.place, DIAL_MS, s->problem, sizeof s->problem) &&
            shake_hands(&l))
            synchronize(&l);
        line_close(&l.line);
        buf_done(&l.in);
        if (atomic_load(&s->phase) < REPLICA_REFUSED) atomic_store(&s->phase, REPLICA_ASKS);
        tool_sleep_ms(NULL, 300 + (s->replid[0] ? 0 : 1000 * s->failed_snapshots));
    }
}

/* ---- the process ---- */

/* How much the file of writes has: what it was given and what is there may differ after a power cut. */
static u64 bytes_of(const struct import_feed *f, const char *name)
{
    char path[IMPORT_PATH_MAX + 32];
    struct stat s;

    replica_file(f, name, path);
    return stat(path, &s) ? 0 : (u64)s.st_size;
}

bool replica_start(struct import_feed *f)
{
    struct import *m = f->import;

    f->replica = mmap(NULL, sizeof *f->replica, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS,
                      -1, 0);
    if (f->replica == MAP_FAILED) return import_fail(m, "out of memory: %s", strerror(errno));
    if (f->state.replid[0]) {
        snprintf(f->replica->replid, sizeof f->replica->replid, "%s", f->state.replid);
        f->replica->offset = f->state.offset;
        atomic_store(&f->replica->end, bytes_of(f, "writes"));
    }
    f->replica_pid = import_fork(m);
    if (f->replica_pid) return f->replica_pid > 0;
    run(f);
    _exit(0);
}

bool replica_is_alive(struct import_feed *f)
{
    return f->replica_pid > 0 && waitpid(f->replica_pid, NULL, WNOHANG) == 0;
}

void replica_stop(struct import_feed *f)
{
    if (f->replica_pid > 0) {
        kill(f->replica_pid, SIGKILL);
        waitpid(f->replica_pid, NULL, 0);
    }
    if (f->replica) munmap(f->replica, sizeof *f->replica);
    f->replica = NULL;
    f->replica_pid = 0;
}
