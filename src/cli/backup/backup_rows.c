/* The rows of a group, from the node that cut it. Of registers each replica has what it accepted itself: a majority of them is read, and of each key
 * the latest is what the backup has (machine/backup.h: resolve). Nothing accepted by a majority is missing then, as all of them were held at one time. */
#include "base/assert.h"
#include "base/mem.h"
#include "cli/backup/backup_base.h"
#include "cli/backup/backup_cmd.h"
#include "cli/backup/backup_cut.h"
#include "cli/backup/backup_file.h"
#include "cli/backup/subject_keys.h"
#include "cli/backup/target.h"
#include "cli/common/progress.h"
#include "model/core/core.h"

#include <string.h>
#include <sys/stat.h>

enum { ROWS_MS = 30000, STRICT_READS = 4 };

struct taking {
    struct backup_cut *cut;
    struct backup_writer writer;
    struct backup_writer received; /* with a sealer, the blocks as the node sends them */
    struct subject_sealer *sealer;
    struct progress *progress;
};

static bool take_piece(void *context, str piece)
{
    struct taking *t = context;

    backup_cut_keep(t->cut);
    if (progress_add(t->progress, piece.len))
        return backup_writer_take(t->sealer ? &t->received : &t->writer, piece);
    snprintf(t->writer.problem, sizeof t->writer.problem, "stopped");
    return false;
}

/* False: t->writer.problem. */
static bool begin_sealing(struct taking *t, const struct backup_group *g,
                          const struct http_place *node)
{
    const struct json *j = &t->cut->keyspaces;
    u32 k = g->keyspace_item;

    if (!t->cut->keys || !k || !json_get(j, k, "subjects")) return true;
    t->sealer = subject_sealer_new(&t->writer, t->cut->keys, node, json_get_str(j, k, "name"),
                                   t->cut->stamp);
    t->received = (struct backup_writer){.divert = subject_sealer_take, .context = t->sealer};
    memcpy(t->received.path, t->writer.path, sizeof t->received.path);
    return t->sealer;
}

static bool end_sealing(struct taking *t, bool is_received)
{
    if (!t->sealer) return is_received;
    if (t->received.problem[0])
        memcpy(t->writer.problem, t->received.problem, sizeof t->writer.problem);
    bool ok = is_received && t->received.ended && backup_writer_end(&t->writer);
    subject_sealer_free(t->sealer);
    backup_writer_abandon(&t->received);
    return ok;
}

/* A replica that has met damage resigns, so a later cut reads another replica. */
static bool accepts_gaps(const struct backup_cut *c, const struct backup_group *g)
{
    return c->skips_damaged && (g->failed_reads >= STRICT_READS ||
                                json_count(&c->map, json_get(&c->map, g->item, "members")) == 1);
}

/* Those of one replica: its keys, or its scripts. */
static bool take_replica(struct backup_cut *c, const struct backup_group *g, u32 node, bool scripts,
                         const char *dir, struct progress *progress, struct backup_writer *out)
{
    struct taking t = {.cut = c, .progress = progress};
    char path[512], why[512] = "", datacentre[256] = "";
    struct http_request q = {.place = c->nodes[node].place,
                             .method = "GET",
                             .path = path,
                             .timeout_ms = ROWS_MS,
                             .take = take_piece,
                             .context = &t};
    struct http_answer a;

    if (c->datacentre && !url_put(datacentre, sizeof datacentre, c->datacentre)) datacentre[0] = 0;
    snprintf(path, sizeof path, "/v1/groups/%lu/%s?stamp=%lu&subjects=1%s%s%s", g->id,
             scripts ? "scripts" : "rows", c->stamp, datacentre[0] ? "&datacentre=" : "",
             datacentre, !scripts && accepts_gaps(c, g) ? "&skip-damaged=1" : "");
    bool ok = (scripts || g->majority
                   ? backup_writer_open(&t.writer, dir, scripts ? "scripts" : "group", g->id,
                                        (u32)g->keyspace, c->stamp, c->keys)
                   : backup_base_open_writer(c, g, dir, &t.writer)) &&
              begin_sealing(&t, g, &q.place);
    if (ok) {
        http_ask(&q, &a);
        ok = end_sealing(&t, a.status == 200 && a.whole);
        t.writer.is_unknown = a.status == 404;
        snprintf(why, sizeof why, "%s",
                 a.status == 200 || !a.status ? a.problem
                 : a.refused                  ? "its node refuses this client now"
                                              : "its node no longer has the snapshot");
        http_answer_done(&a);
    }
    t.writer.broke_off |= !ok && !t.writer.problem[0];
    if (t.writer.broke_off && !t.writer.problem[0])
        snprintf(t.writer.problem, sizeof t.writer.problem,
                 "the transfer of rows of group %lu was interrupted: %s; see the log of that node",
                 g->id, why);
    if (ok)
        ok = backup_writer_close(&t.writer);
    else
        backup_writer_abandon(&t.writer);
    *out = t.writer;
    return ok;
}

/* ---- from a majority ---- */

struct member {
    char dir[BACKUP_PATH_MAX];
    struct backup_reader reader;
    struct backup_row row;
    bool has_row;
};

struct merge {
    struct backup_cut *cut;
    struct member at[BACKUP_MEMBERS_MAX];
    u32 count;
    struct backup_writer *out;
    struct buf key; /* being compared */
};

static bool step(struct merge *m, struct member *at)
{
    const char *problem = at->reader.problem;

    at->has_row = backup_reader_next(&at->reader, &at->row);
    if (!at->has_row && !problem[0]) return true;
    if (at->has_row && at->reader.format && at->reader.format->resolve) return true;
    snprintf(m->out->problem, sizeof m->out->problem, "%s",
             problem[0] ? problem : "a replica has sent rows that cannot be merged");
    return false;
}

static bool put_newest(struct merge *m, const struct member *at)
{
    struct backup_row row;

    backup_cut_keep(m->cut);
    return !at->reader.format->resolve(&at->row, &row) || backup_writer_put(m->out, &row);
}

static const struct member *find_first(struct merge *m)
{
    const struct member *first = NULL;

    for (u32 i = 0; i < m->count; i++) {
        const struct member *at = &m->at[i];
        if (!at->has_row) continue;
        int order = first ? str_compare(at->row.key, first->row.key) : -1;
        if (order < 0 || (order == 0 && at->reader.format->is_newer(&at->row, &first->row)))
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
        ok = put_newest(m, first);
        for (u32 i = 0; i < m->count && ok; i++)
            if (m->at[i].has_row && str_equal(m->at[i].row.key, buf_str(&m->key)))
                ok = step(m, &m->at[i]);
    }
    return ok && backup_writer_end(m->out);
}

/* Each replica's own, in a directory of its own until they are one. */
static bool take_members(struct merge *m, struct backup_cut *c, const struct backup_group *g,
                         const char *dir, struct progress *progress)
{
    char file[64];

    snprintf(file, sizeof file, "group-%lu.rows", g->id);
    for (u32 i = 0; i < g->majority; i++) {
        struct member *at = &m->at[i];
        snprintf(at->dir, sizeof at->dir, "%s/replica-%lu-%u", dir, g->id, i);
        if (!target_make_dir(at->dir)) {
            snprintf(m->out->problem, sizeof m->out->problem, "cannot create %s: %s", at->dir,
                     target_problem());
            return false;
        }
        m->count++;
        if (!take_replica(c, g, g->at[i], false, at->dir, progress, m->out)) return false;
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
        target_remove(path);
        target_remove_dir(m->at[i].dir);
    }
    buf_done(&m->key);
    mem_free(m);
}

static bool take_majority(struct backup_cut *c, const struct backup_group *g, const char *dir,
                          struct progress *progress, struct backup_writer *out)
{
    struct merge *m = mem_zalloc(sizeof *m);

    *out = (struct backup_writer){0};
    m->out = out;
    m->cut = c;
    bool ok = take_members(m, c, g, dir, progress) && backup_base_open_writer(c, g, dir, out);
    if (ok && merge_all(m))
        ok = backup_writer_close(out);
    else {
        backup_writer_abandon(out);
        ok = false;
    }
    drop_members(m, g->id);
    return ok;
}

bool backup_take_rows(struct backup_cut *c, const struct backup_group *g, const char *dir,
                      struct progress *progress, struct backup_writer *out)
{
    return g->majority ? take_majority(c, g, dir, progress, out)
                       : take_replica(c, g, g->node, false, dir, progress, out);
}

bool backup_take_scripts(struct backup_cut *c, const struct backup_group *g, const char *dir,
                         struct progress *progress, struct backup_writer *out)
{
    return take_replica(c, g, g->node, true, dir, progress, out);
}

static bool put_users_of(const struct core *map, struct backup_writer *out)
{
    u32 count;
    const struct core_user *const *all = core_users(map, &count);
    bool ok = true;

    for (u32 i = 0; i < count && ok; i++)
        ok = backup_writer_put(
            out, &(struct backup_row){all[i]->is_role ? BACKUP_ROLE : BACKUP_USER,
                                      .key = core_str(&all[i]->name), .value = all[i]->rules});
    return ok;
}

bool backup_take_users(struct backup_cut *c, const char *dir, struct backup_writer *out)
{
    struct json j = {0};

    *out = (struct backup_writer){0};
    if (!backup_cut_ask(c, "/v1/backup/users", &j)) {
        snprintf(out->problem, sizeof out->problem, "%s", c->problem);
        out->is_unknown = c->status == 404;
        out->broke_off = !c->is_final;
        json_done(&j);
        return false;
    }
    mode_t mask = umask(S_IRWXO);
    umask(mask | S_IRWXO); /* the file has the hashes of passwords */
    bool ok = backup_writer_open(out, dir, "users", CORE_GROUP, CORE_KEYSPACE_DEFAULT, c->stamp,
                                 c->keys);
    umask(mask);
    u32 all = json_get(&j, 0, "users");
    if (c->replayed) ok = ok && put_users_of(c->replayed->users, out);
    for (u32 u = json_each(&j, all, 0); u && ok && !c->replayed; u = json_each(&j, all, u)) {
        struct backup_row row = {.type = json_get_true(&j, u, "role") ? BACKUP_ROLE : BACKUP_USER,
                                 .key = json_get_str(&j, u, "name"),
                                 .value = json_get_str(&j, u, "rules")};
        ok = backup_writer_put(out, &row);
    }
    json_done(&j);
    if (ok && backup_writer_end(out)) return backup_writer_close(out);
    backup_writer_abandon(out);
    return false;
}
