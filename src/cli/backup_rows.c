/* The rows of a group, from the node that cut it. Of registers each replica has what it accepted itself: a majority of them is read, and of each key
 * the latest is what the backup has, as a plain string. Nothing accepted by a majority is missing then, as all of them were held at one time. */
#include "base/assert.h"
#include "base/crc.h"
#include "base/mem.h"
#include "cli/backup_cut.h"
#include "cli/backup_file.h"
#include "cli/progress.h"
#include "paxos/paxos.h"

#include <errno.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum { ROWS_MS = 30000, BLOCK_BYTES = 256 * 1024 };

struct taking {
    struct backup_cut *cut;
    struct backup_writer writer;
    struct progress *progress;
};

static bool take_piece(void *context, str piece)
{
    struct taking *t = context;

    backup_cut_keep(t->cut);
    if (progress_add(t->progress, piece.len)) return backup_writer_take(&t->writer, piece);
    snprintf(t->writer.problem, sizeof t->writer.problem, "stopped");
    return false;
}

/* Those of one replica. */
static bool take_replica(struct backup_cut *c, const struct backup_group *g, u32 node,
                         const char *dir, struct progress *progress, struct backup_writer *out)
{
    struct taking t = {.cut = c, .progress = progress};
    char path[128], why[512] = "";
    struct http_request q = {.place = c->nodes[node].place,
                             .method = "GET",
                             .path = path,
                             .timeout_ms = ROWS_MS,
                             .take = take_piece,
                             .context = &t};
    struct http_answer a;

    snprintf(path, sizeof path, "/v1/groups/%lu/rows?stamp=%lu", g->id, c->stamp);
    bool ok = backup_writer_open(&t.writer, dir, g->id, (u32)g->keyspace, c->stamp, c->keys);
    if (ok) {
        http_ask(&q, &a);
        ok = a.status == 200 && a.whole;
        snprintf(why, sizeof why, "%s",
                 a.status == 200 ? a.problem : "its node has no cut any more");
        http_answer_done(&a);
    }
    t.writer.broke_off = !ok && !t.writer.problem[0];
    if (t.writer.broke_off)
        snprintf(t.writer.problem, sizeof t.writer.problem,
                 "the rows of group %lu broke off: %s; the log of that node says why", g->id, why);
    if (ok)
        ok = backup_writer_close(&t.writer);
    else
        backup_writer_abandon(&t.writer);
    *out = t.writer;
    return ok;
}

/* ---- registers ---- */

struct member {
    char dir[BACKUP_PATH_MAX];
    struct backup_reader reader;
    struct backup_row row;
    struct ballot accepted;
    bool has_row;
};

struct merge {
    struct backup_cut *cut;
    struct member at[BACKUP_MEMBERS_MAX];
    u32 count;
    struct backup_writer *out;
    struct buf key, rows; /* being compared; of a block that is not whole yet */
    u32 row_count;
    u64 all_rows, all_bytes;
};

static bool step(struct merge *m, struct member *at)
{
    const char *problem = at->reader.problem;

    at->has_row = backup_reader_next(&at->reader, &at->row);
    if (!at->has_row && !problem[0]) return true;
    struct reader r = reader_of(at->has_row ? at->row.value : STR(""));
    at->accepted.time = reader_u64(&r);
    at->accepted.actor = reader_u64(&r);
    if (at->has_row && at->row.type == BACKUP_REGISTER && !r.bad && reader_left(&r) &&
        at->row.key.len >= 8)
        return true;
    snprintf(m->out->problem, sizeof m->out->problem, "%s",
             problem[0] ? problem : "a register makes no sense");
    return false;
}

static bool put_block(struct merge *m)
{
    u32 bytes = (u32)m->rows.len;
    u8 head[12];

    backup_cut_keep(m->cut);
    put_u32(head, bytes);
    put_u32(head + 4, m->row_count);
    put_u32(head + 8, crc32c_more(crc32c(head, 8), buf_bytes(&m->rows), bytes));
    m->all_rows += m->row_count;
    m->all_bytes += bytes;
    m->row_count = 0;
    bool ok = backup_writer_take(m->out, str_from(head, sizeof head)) &&
              backup_writer_take(m->out, buf_str(&m->rows));
    buf_clear(&m->rows);
    return ok;
}

/* Behind the ballot: is it there, and its text. */
static bool put_register(struct merge *m, const struct member *at)
{
    str text = str_from(at->row.value.at + 17, at->row.value.len - 17);
    str key = str_from(at->row.key.at + 8, at->row.key.len - 8);

    if (!at->row.value.at[16]) return true;
    buf_append_u8(&m->rows, BACKUP_STRING);
    buf_append_u8(&m->rows, 0);
    buf_append_u64(&m->rows, at->row.expire_us);
    buf_append_u32(&m->rows, (u32)key.len);
    buf_append_u32(&m->rows, (u32)text.len);
    buf_append_str(&m->rows, key);
    buf_append_str(&m->rows, text);
    m->row_count++;
    return m->rows.len < BLOCK_BYTES || put_block(m);
}

static const struct member *find_first(struct merge *m)
{
    const struct member *first = NULL;

    for (u32 i = 0; i < m->count; i++) {
        const struct member *at = &m->at[i];
        if (!at->has_row) continue;
        int order = first ? str_compare(at->row.key, first->row.key) : -1;
        if (order < 0 || (order == 0 && ballot_compare(at->accepted, first->accepted) > 0))
            first = at;
    }
    return first;
}

static bool merge_all(struct merge *m)
{
    const struct member *first;
    bool ok = true;

    for (u32 i = 0; i < m->count && ok; i++) ok = step(m, &m->at[i]);
    while (ok && (first = find_first(m))) {
        buf_clear(&m->key);
        buf_append_str(&m->key, first->row.key);
        ok = put_register(m, first);
        for (u32 i = 0; i < m->count && ok; i++)
            if (m->at[i].has_row && str_equal(m->at[i].row.key, buf_str(&m->key)))
                ok = step(m, &m->at[i]);
    }
    if (ok && m->row_count) ok = put_block(m);
    u64 rows = m->all_rows, bytes = m->all_bytes;
    buf_append_u64(&m->rows, rows);
    buf_append_u64(&m->rows, bytes);
    return ok && put_block(m);
}

/* Each replica's own, in a directory of its own until they are one. */
static bool take_members(struct merge *m, struct backup_cut *c, const struct backup_group *g,
                         const char *dir, struct progress *progress)
{
    char file[64];

    snprintf(file, sizeof file, "group-%lu.rows", g->id);
    for (u32 i = 0; i < g->majority; i++) {
        struct member *at = &m->at[i];
        snprintf(at->dir, sizeof at->dir, "%s/replica-%u", dir, i);
        if (mkdir(at->dir, 0750) && errno != EEXIST) {
            snprintf(m->out->problem, sizeof m->out->problem, "cannot make %s: %s", at->dir,
                     strerror(errno));
            return false;
        }
        m->count++;
        if (!take_replica(c, g, g->at[i], at->dir, progress, m->out)) return false;
        if (!backup_reader_open(&at->reader, at->dir, str_of(file), c->keys)) {
            snprintf(m->out->problem, sizeof m->out->problem, "%s", at->reader.problem);
            return false;
        }
    }
    return true;
}

static void drop_members(struct merge *m, u64 group)
{
    char path[BACKUP_PATH_MAX + 64];

    for (u32 i = 0; i < m->count; i++) {
        backup_reader_close(&m->at[i].reader);
        snprintf(path, sizeof path, "%s/group-%lu.rows", m->at[i].dir, group);
        unlink(path);
        rmdir(m->at[i].dir);
    }
    buf_done(&m->key);
    buf_done(&m->rows);
    mem_free(m);
}

static bool take_registers(struct backup_cut *c, const struct backup_group *g, const char *dir,
                           struct progress *progress, struct backup_writer *out)
{
    struct merge *m = mem_zalloc(sizeof *m);

    m->out = out;
    m->cut = c;
    bool ok = take_members(m, c, g, dir, progress) &&
              backup_writer_open(out, dir, g->id, (u32)g->keyspace, c->stamp, c->keys);
    if (ok && merge_all(m))
        ok = backup_writer_close(out);
    else if (ok) {
        backup_writer_abandon(out);
        ok = false;
    }
    drop_members(m, g->id);
    return ok;
}

bool backup_take_rows(struct backup_cut *c, const struct backup_group *g, const char *dir,
                      struct progress *progress, struct backup_writer *out)
{
    return g->majority ? take_registers(c, g, dir, progress, out)
                       : take_replica(c, g, g->node, dir, progress, out);
}
