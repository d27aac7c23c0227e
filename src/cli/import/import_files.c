/* From files: a dump file, an append-only file, or the directory that Redis 7 keeps several of them in: import.h. */
#include "cli/import/import.h"

#include "base/crc.h"
#include "runtime/env/env_real.h"
#include "model/kv/redis/aof.h"
#include "model/kv/redis/rdb_file.h"

#include <dirent.h>
#include <errno.h>
#include <sys/stat.h>
#include <unistd.h>

enum { FILES_MAX = 64, RDB_VERSION_OF_7_0 = 10 };

struct files {
    char paths[FILES_MAX][IMPORT_PATH_MAX + 300];
    u64 begins[FILES_MAX]; /* of all bytes, one file behind the other */
    u64 writes[FILES_MAX]; /* where commands begin in it: behind a dump file */
    u64 ends[FILES_MAX];
    u32 count;
    bool has_dump;     /* the first one is one, or begins with one */
    bool is_after_6_2; /* by their manifest, their name, or their dump's version */
};

/* ---- which files ---- */

static bool read_manifest(struct import *m, const char *dir, const char *name, struct files *out)
{
    struct aof_file files[FILES_MAX];
    char path[IMPORT_PATH_MAX + 300];
    str text;

    snprintf(path, sizeof path, "%s/%s", dir, name);
    if (!import_map_file(m, path, &text)) return false;
    int count = aof_manifest_read(text, files, FILES_MAX);
    import_unmap_file(text);
    if (count < 0)
        return import_fail(m,
                           "%s is not a manifest of append-only files, or names more than %d files",
                           path, FILES_MAX);
    for (int i = 0; i < count; i++)
        snprintf(out->paths[out->count++], sizeof out->paths[0], "%s/%.255s", dir, files[i].name);
    return true;
}

static bool find_manifest(struct import *m, struct files *out)
{
    DIR *dir = opendir(m->o.path);
    char name[256] = "";
    size_t len;

    for (struct dirent *e; dir && (e = readdir(dir));)
        if ((len = strlen(e->d_name)) > 9 && !strcmp(e->d_name + len - 9, ".manifest"))
            snprintf(name, sizeof name, "%s", e->d_name);
    if (dir) closedir(dir);
    if (!name[0])
        return import_fail(
            m, "%s has no manifest of append-only files: name a file, or an appendonlydir",
            m->o.path);
    return read_manifest(m, m->o.path, name, out);
}

static bool find_files(struct import *m, struct files *out)
{
    struct stat s;

    if (stat(m->o.path, &s))
        return import_fail(m, "cannot read %s: %s", m->o.path, strerror(errno));
    const char *name = strrchr(m->o.path, '/');
    name = name ? name : m->o.path;
    out->is_after_6_2 = S_ISDIR(s.st_mode) || strstr(name, ".incr.aof") ||
                        strstr(name, ".base.aof");
    if (S_ISDIR(s.st_mode)) return find_manifest(m, out);
    snprintf(out->paths[out->count++], sizeof out->paths[0], "%s", m->o.path);
    return true;
}

/* ---- looking: nothing is written if one of them is damaged ---- */

static u64 behind_dump(struct files *s, str file)
{
    struct rdb_file f;
    struct rdb_record r;

    if (rdb_file_open(&f, file))
        while (rdb_file_next(&f, &r)) continue;
    u64 end = f.ended ? (u64)(f.r.at - file.at) : file.len;
    s->is_after_6_2 |= f.version >= RDB_VERSION_OF_7_0;
    rdb_file_done(&f);
    return end;
}

/* What the replay has to know before it begins. *db: the file's current database. */
static void preview(struct import *m, const str *words, u32 count, i64 *db)
{
    u8 here;

    if (count == 2 && str_is_word(words[0], "select")) {
        str_to_i64(words[1], db);
        return;
    }
    enum words_kind kind = import_kind_of(words[0]);
    import_note_timed_write(m, words, count);
    if (m->before.count) import_note_log_conflicts(m, (u64)*db, words, count);
    if (!import_db(m, (u64)*db, &here)) {
        m->left_writes += kind == WORDS_CALL || kind == WORDS_APART || kind == WORDS_STRANGE;
    } else if (kind == WORDS_STRANGE && !m->unknown_writes++) {
        snprintf(m->unknown_command, sizeof m->unknown_command, "%.*s", STR_ARG(words[0]));
    }
}

/* Finds where the whole commands of file i end: a crash may have left a part of a command, or of a
 * transaction. */
static bool look_at_commands(struct import *m, struct files *s, u32 i, str file, u64 *commands)
{
    struct aof_parser p;
    enum aof_status status;
    u64 at = s->writes[i];
    i64 db = 0;
    size_t consumed;
    bool in_multi = false, ok = true;

    aof_parser_init(&p);
    s->ends[i] = at;
    while ((status = aof_next(&p, str_from(file.at + at, file.len - at), &consumed)) ==
           AOF_COMMAND) {
        if (p.resp.argc) preview(m, p.resp.args, p.resp.argc, &db);
        if (p.resp.argc && str_is_word(p.resp.args[0], "multi")) in_multi = true;
        if (p.resp.argc && str_is_word(p.resp.args[0], "exec")) in_multi = false;
        at += consumed;
        ++*commands;
        if (!in_multi) s->ends[i] = at;
    }
    if (status == AOF_BAD) ok = import_fail(m, "%s, byte %lu: %s", s->paths[i], at, p.problem);
    if (ok && file.len > s->ends[i])
        import_tell(m,
                    "%s ends inside a command or transaction, as a crash leaves it: its last %lu "
                    "bytes are left out",
                    s->paths[i], file.len - s->ends[i]);
    aof_parser_done(&p);
    return ok;
}

/* Only its name tells an empty append-only file, which is valid, from a dump that was lost. */
static bool is_named_dump(const char *path)
{
    const char *name = strrchr(path, '/');

    name = name ? name : path;
    return strstr(name, ".rdb") && !strstr(strstr(name, ".rdb"), ".aof");
}

static bool look_at(struct import *m, struct files *s, u32 i, u64 *commands)
{
    str file;

    if (!import_map_file(m, s->paths[i], &file)) return false;
    bool is_dump = rdb_file_is(file), ok = true;
    if (!file.len && is_named_dump(s->paths[i]))
        ok = import_fail(m, "%s has 0 bytes and is not a dump file", s->paths[i]);
    if (is_dump && i)
        ok = import_fail(m, "%s is a dump file, but only the first file may be a dump",
                         s->paths[i]);
    if (is_dump && ok) ok = import_look(m, file);
    if (is_dump && ok) s->writes[i] = behind_dump(s, file);
    s->has_dump |= is_dump;
    s->ends[i] = file.len;
    if (i) s->begins[i] = s->begins[i - 1] + s->ends[i - 1];
    if (ok && s->writes[i] < file.len) ok = look_at_commands(m, s, i, file, commands);
    if (!ok && !strstr(m->problem, s->paths[i])) {
        char problem[sizeof m->problem];
        snprintf(problem, sizeof problem, "%s", m->problem);
        m->problem[0] = 0;
        import_fail(m, "%s, %s", s->paths[i], problem);
    }
    import_unmap_file(file);
    if (!ok) s->ends[i] = 0;
    return ok;
}

/* ---- going on ---- */

/* Of their first bytes. False: there are fewer. */
static bool sum(struct import *m, const struct files *s, u64 bytes, u64 *out)
{
    u32 crc = 0;
    str file;

    for (u32 i = 0; i < s->count && bytes; i++) {
        if (!import_map_file(m, s->paths[i], &file)) return false;
        u64 take = u64_min(bytes, u64_min(s->ends[i], file.len));
        crc = crc32c_more(crc, file.at, take);
        bytes -= take;
        import_unmap_file(file);
    }
    *out = crc;
    return !bytes;
}

/* All that is left of an import that was killed are places in its files: they have to begin as they did. */
static bool is_same_source(struct import_feed *f, const struct files *s)
{
    struct import *m = f->import;
    u64 crc, all = 0;

    if (f->state.file_bytes && (!sum(m, s, f->state.file_bytes, &crc) || crc != f->state.file_crc))
        return import_fail(
            m,
            "%s has changed since this import began, and part of it is already imported: give the "
            "original file, or empty the keyspace, remove %s and start again",
            m->o.path, m->o.dir);
    for (u32 i = 0; i < s->count; i++) all += s->ends[i];
    if (!sum(m, s, all, &f->state.file_crc))
        return import_fail(m, "%s changed while it was being read", m->o.path);
    f->state.file_bytes = all;
    return state_write(f->dir, &f->state) ||
           import_fail(m, "cannot write into %s: %s", f->dir, strerror(errno));
}

/* ---- one after the other ---- */

static bool load(struct import_feed *f, const struct files *s)
{
    str file;

    if (f->state.loaded || !s->has_dump) return true;
    if (!import_map_file(f->import, s->paths[0], &file)) return false;
    bool ok = import_load(f, file);
    import_unmap_file(file);
    return ok;
}

static bool choose_claims(struct import *m, const struct files *s)
{
    struct buf reply = {0};
    str words[] = {STR("ZRANK"), STR(""), STR(""), STR("WITHSCORE")}; /* an option of level 3 */

    if (s->is_after_6_2) return true;
    m->to.db = 0;
    bool ok = loader_ask_words(&m->to, words, ARRAY_LEN(words), &reply) ||
              import_fail(m, "%s", m->to.problem);
    m->claims_keep_deleted = true;
    m->can_keep_deleted = !str_begins(buf_str(&reply), STR("-ERR"));
    buf_done(&reply);
    return ok;
}

static bool follow_file(struct import_feed *f, const struct files *s, u32 i)
{
    struct import *m = f->import;
    bool left = true;

    if (f->state.stream_at < s->begins[i] + s->writes[i])
        f->state.stream_at = s->begins[i] + s->writes[i];
    if (s->writes[i] >= s->ends[i] || f->state.stream_at >= s->begins[i] + s->ends[i]) return true;
    f->follow = follow_new(f, s->paths[i], s->begins[i]);
    bool ok = f->follow;
    while (ok && left) {
        ok = follow_some(f->follow, s->begins[i] + s->ends[i], &left);
        import_show(m, false);
        if (ok && import_stopped(m)) ok = import_fail(m, "stopped");
    }
    ok = ok && follow_drain(f->follow);
    follow_free(f->follow);
    f->follow = NULL;
    return ok;
}

/* What a dump file says can be compared; what commands made of it nobody knows. */
static bool compare(struct import *m, const struct files *s, u64 commands)
{
    struct comparison c = {0};
    str file;

    if (!s->has_dump || commands)
        return !m->o.verify || import_fail(m, "only a dump file can be compared");
    if (!import_map_file(m, s->paths[0], &file)) return false;
    m->phase = IMPORT_COMPARES;
    bool ok = import_compare_file(m, file, &c);
    import_unmap_file(file);
    if (ok && c.other)
        ok = import_fail(m, "%lu keys are different, %lu are the same", c.other, c.same);
    m->compared = c.same;
    return ok;
}

bool import_files(struct import *m)
{
    struct files *s = mem_zalloc(sizeof *s);
    u64 commands = 0;

    m->feeds = mem_zalloc(sizeof *m->feeds);
    m->feeds->import = m;
    m->feed_count = 1;
    bool ok = find_files(m, s);
    if (ok) ok = m->o.verify ? import_check_keyspace(m) : import_note_before(m);
    snprintf(m->feeds->dir, sizeof m->feeds->dir, "%s", m->o.dir);
    if (ok && !m->o.verify && !m->o.dry_run) state_read(m->feeds->dir, &m->feeds->state);
    if (!m->o.verify) keys_read(m->feeds->dir, "aside", &m->aside);
    m->keys = m->feeds->state.keys;
    for (u32 i = 0; ok && i < s->count; i++) ok = look_at(m, s, i, &commands);
    m->holds_times = commands > 0;
    ok = ok && import_judge_conflicts(m, &m->log_conflicts);
    if (ok && m->unknown_writes && !m->o.skips_unsupported && !m->o.dry_run)
        ok = import_fail(m, "%s has commands that Quorate lacks, so nothing was written",
                         m->o.path);
    if (ok && m->o.dry_run) import_say(m, "%lu writes follow the snapshot", commands);
    if (ok && !m->o.dry_run && !m->o.verify) {
        ok = is_same_source(m->feeds, s) && (!commands || choose_claims(m, s)) &&
             import_clear_log_conflicts(m) && load(m->feeds, s);
        m->phase = IMPORT_FOLLOWS;
        for (u32 i = 0; ok && i < s->count; i++) ok = follow_file(m->feeds, s, i);
        if (ok && m->holds_times) ok = import_release_times(m, 0);
    }
    ok = ok && (m->o.dry_run || compare(m, s, commands));
    mem_free(s);
    return ok;
}
